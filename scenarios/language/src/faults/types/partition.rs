//! `partition`: nodes cannot reach each other.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::fault_type::in_words;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom, millis};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

/// `partition = { isolate | groups | shape, direction, clients, flap }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Cut {
    /// The node that is cut off from all other brokers.
    pub isolate: Option<Target>,
    /// Groups that cannot reach each other; a node in no group reaches every node.
    pub groups: Option<Vec<Vec<Target>>>,
    /// A shape for all brokers. Exactly one of this, `isolate` and `groups` is present.
    pub shape: Option<Shape>,
    /// The direction, as seen from the isolated node or the first group.
    pub direction: Direction,
    /// Whether clients are cut off from the isolated node too.
    pub clients: bool,
    /// The time after which the cut ends, and after which it returns; none does not flap.
    pub flap: Option<Span>,
}

/// The direction of a cut, as seen from the isolated node or the first group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Direction {
    /// Nothing passes in either direction.
    #[default]
    Both,
    /// The node does not receive anything, but the others hear it.
    In,
    /// The node receives messages, but the others do not hear it.
    Out,
}

/// The shapes of a cut of all brokers. The seed chooses the brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Shape {
    /// Two groups, connected only through one broker.
    Bridge,
    /// Two groups of equal size, or with a difference of one.
    Halves,
    /// Every broker reaches a majority, and no two reach the same one.
    MajoritiesRing,
}

word_value! {
    Direction, "\"both\", \"in\" or \"out\"", {
        "both" => Direction::Both, "in" => Direction::In, "out" => Direction::Out,
    };
    Shape, "\"bridge\", \"halves\" or \"majorities-ring\"", {
        "bridge" => Shape::Bridge, "halves" => Shape::Halves, "majorities-ring" => Shape::MajoritiesRing,
    };
}

impl Keys for Cut {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("isolate", "The node that is cut off from all other brokers.", &mut self.isolate);
        v.key("groups", "Or groups of nodes that cannot reach each other.", &mut self.groups);
        v.key(
            "shape",
            "Or all brokers: in \"halves\", in halves with a \"bridge\" between them, or as a \"majorities-ring\".",
            &mut self.shape,
        );
        v.key(
            "direction",
            "What the isolated node (or the first group) cannot do: receive (\"in\"), send (\"out\"), or \"both\".",
            &mut self.direction,
        );
        v.key("clients", "With `isolate`: whether clients cannot reach the node either.", &mut self.clients);
        v.key("flap", "Time after which the cut ends and after which it returns, again and again.", &mut self.flap);
    }
}

inline_table!(Cut, "a table such as { isolate = \"leader:orders/0\" }");

impl Shape {
    const ALL: [Shape; 3] = [Shape::Bridge, Shape::Halves, Shape::MajoritiesRing];
}

impl Cut {
    /// The cut that separates one node from all other brokers.
    pub fn isolating(node: Target) -> Cut {
        Cut { isolate: Some(node), ..Cut::default() }
    }

    /// The cut between two groups of nodes.
    pub fn between(one_side: Vec<Target>, other_side: Vec<Target>) -> Cut {
        Cut { groups: Some(vec![one_side, other_side]), ..Cut::default() }
    }

    /// Refuses groups that are no partition. Returns whether they are one.
    fn has_sound_groups(&self, groups: &[Vec<Target>], reading: &mut Reading<'_>) -> bool {
        if groups.len() < 2 {
            reading.refuse("groups", "a partition needs two groups", "at least two lists");
        } else if groups.iter().any(Vec::is_empty) {
            reading.refuse("groups", "a group without nodes", "leave it out");
        } else if self.clients {
            reading.refuse(
                "clients",
                "`clients` goes with `isolate`",
                "put \"clients\" or \"client producer 0\" into a group",
            );
        } else {
            return true;
        }
        false
    }
}

impl FaultType for Cut {
    const PROFILE: Profile = Profile {
        key: "partition",
        summary: "Nodes cannot reach each other.",
        family: Family::Network,
        symptom: Symptom::Hang,
        length: Length::UntilHeal,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::FLAP, FaultKind::PARTITION];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::CUT, HuntKind::ISOLATE];

    fn targets(&self) -> Vec<&Target> {
        self.isolate.iter().chain(self.groups.iter().flatten().flatten()).collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.isolate.iter_mut().chain(self.groups.iter_mut().flatten().flatten()).collect()
    }

    fn complete(self, reading: &mut Reading<'_>) -> Option<Self> {
        let given = Vec::from_iter(["isolate", "groups", "shape"].into_iter().filter(|key| reading.has(key)));
        match given[..] {
            [] => {
                reading.refuse_table("a partition without nodes", "needs `isolate`, `groups` or `shape`");
                return None;
            }
            [_] => {}
            [_, .., last] => {
                reading.refuse(last, "a partition has one of `isolate`, `groups` and `shape`", "the second");
                return None;
            }
        }
        if let Some(groups) = &self.groups {
            return self.has_sound_groups(groups, reading).then_some(self);
        }
        if self.shape.is_some() && (self.clients || self.direction != Direction::Both) {
            reading.refuse("shape", "a shape cuts brokers from each other, both ways", "goes with neither key");
            return None;
        }
        // Otherwise the value of the one key was wrong, which has its own message.
        (self.isolate.is_some() || self.shape.is_some()).then_some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        if let Some(flap) = self.flap
            && flap < Span::from_millis(10)
        {
            checks.refuse("flap", format!("a cut that flaps every {flap:?}"), "must be at least 10ms");
        }
        if let Some(target) = &self.isolate {
            checks.target("isolate", target);
            if *target == Target::All {
                checks.refuse("isolate", "isolating all brokers leaves no other node", "name one, or use `groups`");
            }
        }
        let mut seen: Vec<&Target> = Vec::new();
        for (group_index, group) in self.groups.iter().flatten().enumerate() {
            for (index, target) in group.iter().enumerate() {
                let key = format!("groups[{group_index}][{index}]");
                checks.target(&key, target);
                if seen.contains(&target) && *target != Target::Any {
                    checks.refuse(&key, format!("`{target}` is in two places of the partition"), "this is the second");
                }
                seen.push(target);
            }
        }
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let cut = if self.isolate.is_some() {
            let brokers = if scene.has_broker { "the other brokers" } else { "the brokers" };
            let clients = if self.clients { " and from clients" } else { "" };
            format!("{} from {brokers}{clients}", scene.with_verb("is cut off", "are cut off"))
        } else {
            format!("a network partition cuts {}", scene.sides)
        };
        let direction = match self.direction {
            Direction::Both => "",
            Direction::In | Direction::Out => ", in one direction",
        };
        let flap = match self.flap {
            Some(every) => format!(", on and off every {}", in_words(every)),
            None => String::new(),
        };
        format!("{cut}{direction}{flap}")
    }

    fn milder(&self) -> Option<Self> {
        let is_plain = self.direction == Direction::Both && !self.clients;
        (self.isolate.is_some() && !is_plain).then(|| Cut {
            direction: Direction::Both,
            clients: false,
            ..self.clone()
        })
    }
}

impl FaultKind {
    /// A cut that flaps.
    pub const FLAP: FaultKind = FaultKind { name: "flap", requires: Requires::TwoBrokers, draw: draw_flap };
    /// A broker, a partition's leader or the controller is isolated in one direction or both; or brokers are cut into
    /// groups or a shape.
    pub const PARTITION: FaultKind =
        FaultKind { name: "partition", requires: Requires::TwoBrokers, draw: draw_partition };
}

fn draw_flap(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    draw.reserve_cut()?;
    let flap = Some(Span::from_millis(20 + draw.stream.below(1_000)));
    Some(Fault::new(Cut { flap, ..draw_cut(draw) }).lasting(draw.lasts))
}

fn draw_partition(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    draw.reserve_cut()?;
    Some(Fault::new(draw_cut(draw)).lasting(draw.lasts))
}

fn draw_cut(draw: &mut RandomDraw<'_>) -> Cut {
    let direction = match draw.stream.below(4) {
        0 => Direction::In,
        1 => Direction::Out,
        _ => Direction::Both,
    };
    if draw.stream.percent(60) {
        let clients = draw.stream.percent(25);
        return Cut { direction, clients, ..Cut::isolating(draw.broker()) };
    }
    if draw.cluster.brokers > 2 && draw.stream.percent(40) {
        return Cut { shape: Some(*draw.stream.pick(&Shape::ALL)), ..Cut::default() };
    }
    let mut one_side = draw.shuffled_ids(draw.cluster.nodes());
    let size = 1 + draw.stream.below(one_side.len() as u64 - 1) as usize;
    let other_side = one_side.split_off(size);
    let group = |mut ids: Vec<u32>| {
        ids.sort_unstable();
        ids.into_iter().map(|id| draw.cluster.target_of(id)).collect()
    };
    Cut { groups: Some(vec![group(one_side), group(other_side)]), direction, ..Cut::default() }
}

impl HuntKind {
    /// All brokers are cut into a shape.
    pub const CUT: HuntKind = HuntKind { name: "cut", weight: 1, strategy: shapes };
    /// One broker is cut off.
    pub const ISOLATE: HuntKind = HuntKind { name: "isolate", weight: 8, strategy: isolations };
}

fn flaps() -> impl Strategy<Value = Option<Span>> {
    prop::option::weighted(0.3, millis(20..700))
}

fn shapes(_: &HuntSpace) -> BoxedStrategy<Fault> {
    let cut = |(shape, flap, lasts)| Fault::new(Cut { shape: Some(shape), flap, ..Cut::default() }).lasting(lasts);
    (prop::sample::select(Shape::ALL.to_vec()), flaps(), lengths()).prop_map(cut).boxed()
}

fn isolations(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let direction = prop::sample::select(vec![Direction::Both, Direction::Both, Direction::In, Direction::Out]);
    let cut = |(broker, direction, clients, flap, lasts)| {
        Fault::new(Cut { direction, clients, flap, ..Cut::isolating(broker) }).lasting(lasts)
    };
    (space.broker(), direction, any::<bool>(), flaps(), lengths()).prop_map(cut).boxed()
}
