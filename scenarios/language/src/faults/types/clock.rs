//! `clock`: a machine's clock jumps or drifts. At the fault's end the jump is undone.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::Offset;
use crate::target::Target;

/// The maximum drift. A clock that is off by a tenth is broken rather than drifting.
const MAX_DRIFT_PPM: i32 = 100_000;
const NANOS_PER_MILLI: i64 = 1_000_000;

/// `clock = { broker, offset, drift_ppm }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Clock {
    /// The broker.
    pub broker: Target,
    /// How far the clock jumps.
    pub offset: Offset,
    /// How fast the clock runs from then on, in parts per million; negative is slow.
    pub drift_ppm: i32,
}

impl Default for Clock {
    fn default() -> Clock {
        Clock { broker: Target::Any, offset: Offset(0), drift_ppm: 0 }
    }
}

impl Keys for Clock {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker, producer, consumer or group member whose clock it is.", &mut self.broker);
        v.key("offset", "How far it jumps, forward or back.", &mut self.offset);
        v.key(
            "drift_ppm",
            "How fast it runs from then on, in parts per million; negative is slow.",
            &mut self.drift_ppm,
        );
    }
}

inline_table!(Clock, "a table such as { broker = \"broker 2\", offset = \"-2s\" }");

impl FaultType for Clock {
    const PROFILE: Profile = Profile {
        key: "clock",
        summary: "A clock jumps or drifts.",
        family: Family::Host,
        symptom: Symptom::Change,
        length: Length::Lasting,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::CLOCK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::CLOCK];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        // A command has no name of its own, so "clients" means it.
        let is_of_command = self.broker == Target::Clients && checks.has_programs();
        if !is_of_command {
            checks.machine("broker", &self.broker);
        }
        if self.offset.0 == 0 && self.drift_ppm == 0 {
            checks.refuse("offset", "a clock fault that changes nothing", "");
        }
        if !(-MAX_DRIFT_PPM..=MAX_DRIFT_PPM).contains(&self.drift_ppm) {
            let label = format!("from -{MAX_DRIFT_PPM} to {MAX_DRIFT_PPM}");
            checks.refuse("drift_ppm", format!("a drift of {}", self.drift_ppm), label);
        }
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::MachineFaults)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        match self.offset.0 {
            0 => format!("the clock of {} begins to drift", scene.who),
            nanos => format!("the clock of {} jumps by {:+} ms", scene.who, nanos / NANOS_PER_MILLI),
        }
    }

    fn milder(&self) -> Option<Self> {
        (self.drift_ppm != 0).then(|| Clock { drift_ppm: self.drift_ppm / 2, ..self.clone() })
    }
}

impl FaultKind {
    /// A clock jumps by up to 5 s in either direction, or drifts.
    pub const CLOCK: FaultKind = FaultKind { name: "clock", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let drift_ppm = if draw.stream.percent(25) { draw.stream.below(100_001) as i32 - 50_000 } else { 0 };
    let jump_millis = 1 + draw.stream.below(5_000) as i64;
    let sign = if draw.stream.percent(50) { 1 } else { -1 };
    let offset = Offset(sign * jump_millis * NANOS_PER_MILLI);
    Some(Fault::new(Clock { broker: draw.broker(), offset, drift_ppm }))
}

impl HuntKind {
    /// A broker's clock jumps, and may drift.
    pub const CLOCK: HuntKind = HuntKind { name: "clock", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    // A clock fault without jump and drift would be no fault.
    let jump_millis = (-5_000i64..5_000).prop_map(|millis| if millis == 0 { 1 } else { millis });
    let offset = jump_millis.prop_map(|millis| Offset(millis * NANOS_PER_MILLI));
    let drift_ppm = prop_oneof![2 => Just(0), 1 => -20_000..20_000i32];
    let jump = |(broker, offset, drift_ppm)| Fault::new(Clock { broker, offset, drift_ppm });
    (space.broker(), offset, drift_ppm).prop_map(jump).boxed()
}
