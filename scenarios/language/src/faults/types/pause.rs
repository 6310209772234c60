//! `pause`: a process stops running for a while. Its connections stay open.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::fault_type::in_words;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `pause = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pause {
    /// The broker.
    pub broker: Target,
}

impl Default for Pause {
    fn default() -> Pause {
        Pause { broker: Target::Any }
    }
}

impl Keys for Pause {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker whose process is paused.", &mut self.broker);
    }
}

inline_table!(Pause, "a table such as { broker = \"controller\" }");

impl FaultType for Pause {
    const PROFILE: Profile = Profile {
        key: "pause",
        summary: "A process stops running for a while, without dying.",
        family: Family::Process,
        symptom: Symptom::Hang,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::PAUSE];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::PAUSE];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.machine("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("{} for {}", scene.with_verb("pauses", "pause"), in_words(scene.lasts.unwrap_or_default()))
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A process stops running for a while.
    pub const PAUSE: FaultKind = FaultKind { name: "pause", requires: Requires::RoomToStop, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let broker = draw.broker();
    draw.reserve_stop(draw.lasts)?;
    Some(Fault::new(Pause { broker }).lasting(draw.lasts))
}

impl HuntKind {
    /// A broker stops running for a while.
    pub const PAUSE: HuntKind = HuntKind { name: "pause", weight: 5, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    (space.broker(), lengths()).prop_map(|(broker, lasts)| Fault::new(Pause { broker }).lasting(lasts)).boxed()
}
