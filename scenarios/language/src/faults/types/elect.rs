//! `elect`: the controller is asked to elect a leader.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom, TopicShape};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::{Partition, Target};

/// `elect = { partition, kind, broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Elect {
    /// The partition.
    pub partition: Partition,
    /// The replica that may be elected.
    pub kind: Election,
    /// The replica that becomes the preferred one first; none keeps their order.
    pub broker: Option<Target>,
}

/// The replica that an election may choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Election {
    /// The preferred replica, if it is in sync.
    #[default]
    Preferred,
    /// Any replica that is alive.
    Unclean,
}

word_value! {
    Election, "\"preferred\" or \"unclean\"", { "preferred" => Election::Preferred, "unclean" => Election::Unclean };
}

impl Keys for Elect {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("partition", "The partition.", &mut self.partition);
        v.key("kind", "\"preferred\" elects the preferred replica, \"unclean\" any that is alive.", &mut self.kind);
        v.key(
            "broker",
            "The replica that is to lead. A reassignment first makes it the preferred one.",
            &mut self.broker,
        );
    }
}

inline_table!(Elect, "a table such as { partition = \"orders/0\" }");

impl FaultType for Elect {
    const PROFILE: Profile = Profile {
        key: "elect",
        summary: "The controller is asked to elect a leader.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::ELECT];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::ELECT];

    fn targets(&self) -> Vec<&Target> {
        self.broker.iter().collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.broker.iter_mut().collect()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.partition("partition", &self.partition);
        if let Some(broker) = &self.broker {
            checks.registered_broker("broker", broker);
        }
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, _: &Scene) -> String {
        let kind = match self.kind {
            Election::Preferred => "a preferred",
            Election::Unclean => "an unclean",
        };
        format!("an administrator asks for {kind} leader election of {}", self.partition)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// An election of the preferred leader.
    pub const ELECT: FaultKind = FaultKind {
        name: "elect",
        requires: Requires::Partition,
        draw: |draw| Some(Fault::new(Elect { partition: draw.partition()?, kind: Election::Preferred, broker: None })),
    };
}

impl HuntKind {
    /// A leader election, which is unclean only if the topic allows that.
    pub const ELECT: HuntKind = HuntKind { name: "elect", weight: 3, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let election = |((partition, topic), prefers_unclean): ((Partition, TopicShape), bool)| {
        let kind = if prefers_unclean && topic.unclean { Election::Unclean } else { Election::Preferred };
        Fault::new(Elect { partition, kind, broker: None })
    };
    (space.partition_with_topic(), any::<bool>()).prop_map(election).boxed()
}
