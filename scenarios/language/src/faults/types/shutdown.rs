//! `shutdown`: a broker asks the controller, gives up its leaderships and stops.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `shutdown = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Shutdown {
    /// The broker.
    pub broker: Target,
}

impl Default for Shutdown {
    fn default() -> Shutdown {
        Shutdown { broker: Target::Any }
    }
}

impl Keys for Shutdown {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker that leaves, with the controller's consent, or the group member, producer or app that closes.",
            &mut self.broker,
        );
    }
}

inline_table!(Shutdown, "a table such as { broker = \"broker 2\" }");

impl FaultType for Shutdown {
    const PROFILE: Profile = Profile {
        key: "shutdown",
        summary: "A broker leaves by controlled shutdown.",
        family: Family::Process,
        symptom: Symptom::Stop,
        length: Length::UntilRestart,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::SHUTDOWN];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::SHUTDOWN];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.closable("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        scene.with_verb("shuts down", "shut down")
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A controlled shutdown.
    pub const SHUTDOWN: FaultKind =
        FaultKind { name: "shutdown", requires: Requires::RoomToStop, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let broker = draw.broker();
    draw.reserve_stop(draw.down)?;
    Some(Fault::new(Shutdown { broker }).lasting(draw.down))
}

impl HuntKind {
    /// A broker shuts down, and restarts.
    pub const SHUTDOWN: HuntKind = HuntKind { name: "shutdown", weight: 5, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    (space.broker(), lengths()).prop_map(|(broker, down)| Fault::new(Shutdown { broker }).lasting(down)).boxed()
}
