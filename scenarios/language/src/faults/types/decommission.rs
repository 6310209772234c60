//! `decommission`: a broker leaves for good, once other brokers hold its partitions.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom, millis};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `decommission = { broker, look }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Decommission {
    /// The broker.
    pub broker: Target,
    /// The interval at which the admin client checks whether its partitions have moved.
    pub look: Span,
}

impl Default for Decommission {
    fn default() -> Decommission {
        Decommission { broker: Target::Any, look: Span::from_millis(500) }
    }
}

impl Keys for Decommission {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker that leaves for good: its partitions move, it shuts down, it is unregistered.",
            &mut self.broker,
        );
        v.key("look", "Interval at which the admin client checks whether its partitions have moved.", &mut self.look);
    }
}

inline_table!(Decommission, "a table such as { broker = \"broker 4\" }");

impl FaultType for Decommission {
    const PROFILE: Profile = Profile {
        key: "decommission",
        summary: "A broker leaves for good, once others hold its partitions.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::UntilDone,
        fits_start: false,
        needs_registration: true,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::DECOMMISSION];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.registered_broker("broker", &self.broker);
        checks.positive("look", self.look);
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::Decommission)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        scene.with_verb("is decommissioned", "are decommissioned")
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// A broker leaves. The hunt drops the fault if that one votes, or cannot be spared.
    pub const DECOMMISSION: HuntKind = HuntKind { name: "decommission", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let departure = |(id, look)| Fault::new(Decommission { broker: Target::Broker(id), look });
    (1..=space.brokers, millis(100..600)).prop_map(departure).boxed()
}
