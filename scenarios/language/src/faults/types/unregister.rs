//! `unregister`: a broker is unregistered.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, Fault, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `unregister = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Unregister {
    /// The broker.
    pub broker: Target,
}

impl Default for Unregister {
    fn default() -> Unregister {
        Unregister { broker: Target::Any }
    }
}

impl Keys for Unregister {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker that is unregistered, whether its partitions have moved or not. A running broker registers again.",
            &mut self.broker,
        );
    }
}

inline_table!(Unregister, "a table such as { broker = \"broker 4\" }");

impl FaultType for Unregister {
    const PROFILE: Profile = Profile {
        key: "unregister",
        summary: "A broker is unregistered, whatever partitions it holds.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: true,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::UNREGISTER];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.registered_broker("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        scene.with_verb("is unregistered", "are unregistered")
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// A broker is unregistered.
    pub const UNREGISTER: HuntKind = HuntKind {
        name: "unregister",
        weight: 1,
        strategy: |space| space.broker().prop_map(|broker| Fault::new(Unregister { broker })).boxed(),
    };
}
