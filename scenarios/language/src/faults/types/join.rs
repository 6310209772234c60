//! `join`: a broker starts for the first time.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, Fault, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `join = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Join {
    /// The broker.
    pub broker: Target,
}

impl Default for Join {
    fn default() -> Join {
        Join { broker: Target::Any }
    }
}

impl Keys for Join {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker that starts for the first time; one of the last `join_later` brokers.",
            &mut self.broker,
        );
    }
}

inline_table!(Join, "a table such as { broker = \"broker 4\" }");

impl FaultType for Join {
    const PROFILE: Profile = Profile {
        key: "join",
        summary: "A broker of `join_later` starts for the first time.",
        family: Family::Admin,
        symptom: Symptom::Change,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::JOIN];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.no_app(&self.broker);
        checks.broker("broker", &self.broker);
        let (at_start, in_all) = (checks.cluster().first_brokers(), checks.cluster().brokers);
        let joins_later = matches!(self.broker, Target::Broker(id) if id > at_start);
        if joins_later {
            return;
        }
        let label = match in_all - at_start {
            0 => "set `join_later` of the cluster".to_owned(),
            1 => format!("broker {in_all} joins later"),
            _ => format!("brokers {} to {in_all} join later", at_start + 1),
        };
        checks.refuse("broker", format!("`{}` is not a broker that joins later", self.broker), label);
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::Join)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        scene.with_verb("joins the cluster", "join the cluster")
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl HuntKind {
    /// The last broker joins. The hunt drops the fault if that one is there from the start.
    pub const JOIN: HuntKind = HuntKind {
        name: "join",
        weight: 1,
        strategy: |space| Just(Fault::new(Join { broker: Target::Broker(space.brokers) })).boxed(),
    };
}
