//! `reset`: open connections are reset. Both sides may reconnect at once.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `reset = { between, half_open }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reset {
    /// The two nodes whose connections are reset.
    pub between: [Target; 2],
    /// Whether only the first node notices the reset; the second finds out when it sends.
    pub half_open: bool,
}

impl Default for Reset {
    fn default() -> Reset {
        Reset { between: [Target::Any, Target::Any], half_open: false }
    }
}

impl Keys for Reset {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("between", "Two nodes whose connections with each other are reset.", &mut self.between);
        v.key(
            "half_open",
            "Only the first node learns of it; the second finds out when it sends, or in the end.",
            &mut self.half_open,
        );
    }
}

inline_table!(Reset, "a table such as { between = [\"broker 1\", \"broker 2\"] }");

impl FaultType for Reset {
    const PROFILE: Profile = Profile {
        key: "reset",
        summary: "Open connections are reset; everything else stays alive.",
        family: Family::Network,
        symptom: Symptom::Errors,
        length: Length::Instant,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::HALF_OPEN, FaultKind::RESET];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::RESET];

    fn targets(&self) -> Vec<&Target> {
        self.between.iter().collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.between.iter_mut().collect()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.pair("between", &self.between);
    }

    fn needs(&self) -> Vec<Need> {
        if self.half_open { vec![Need::of_key("half_open", Feature::HalfOpen)] } else { Vec::new() }
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("the connections between {} are reset", scene.sides)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// Connections are reset, and only one end notices.
    pub const HALF_OPEN: FaultKind = FaultKind {
        name: "half_open",
        requires: Requires::TwoBrokers,
        draw: |draw| Some(Fault::new(Reset { between: draw.pair(), half_open: true })),
    };
    /// The connections between two brokers are reset.
    pub const RESET: FaultKind = FaultKind {
        name: "reset",
        requires: Requires::TwoBrokers,
        draw: |draw| Some(Fault::new(Reset { between: draw.pair(), half_open: false })),
    };
}

impl HuntKind {
    /// The connections between two nodes are reset.
    pub const RESET: HuntKind = HuntKind { name: "reset", weight: 3, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let reset = |(between, half_open)| Fault::new(Reset { between, half_open });
    (space.pair(), prop::bool::weighted(0.2)).prop_map(reset).boxed()
}
