//! `corrupt`: bytes of a broker's logs are corrupt from now on.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

/// `corrupt = { broker, how }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Corrupt {
    /// The broker.
    pub broker: Target,
    /// How the bytes become corrupt.
    pub how: Corruption,
}

/// How bytes of a log become corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Corruption {
    /// A write lands in another file of the broker, over its contents.
    Misdirected,
    /// A bit flips in the recovery point of each of the broker's logs.
    RecoveryPoint,
    /// A bit flips.
    #[default]
    Rot,
}

word_value! {
    Corruption, "\"misdirected\", \"recovery-point\" or \"rot\"", {
        "misdirected" => Corruption::Misdirected, "recovery-point" => Corruption::RecoveryPoint, "rot" => Corruption::Rot,
    };
}

impl Default for Corrupt {
    fn default() -> Corrupt {
        Corrupt { broker: Target::Any, how: Corruption::Rot }
    }
}

impl Keys for Corrupt {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker whose logs it is.", &mut self.broker);
        v.key(
            "how",
            "\"rot\": a bit flips; \"misdirected\": the next write lands in another file. The seed decides which. \
             \"recovery-point\": a bit flips in the recovery point of each log.",
            &mut self.how,
        );
    }
}

inline_table!(Corrupt, "a table such as { broker = \"broker 2\", how = \"rot\" }");

impl FaultType for Corrupt {
    const PROFILE: Profile = Profile {
        key: "corrupt",
        summary: "A bit of a log flips, or a write lands in another file.",
        family: Family::Disk,
        symptom: Symptom::Damage,
        length: Length::Instant,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::CORRUPT];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::CORRUPT];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.no_app(&self.broker);
        checks.broker("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::Corruption)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("bytes on the disk of {} become corrupt", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// Bytes of a log rot, or a misdirected write overwrites them.
    pub const CORRUPT: FaultKind = FaultKind { name: "corrupt", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let how = if draw.stream.percent(75) { Corruption::Rot } else { Corruption::Misdirected };
    Some(Fault::new(Corrupt { broker: draw.broker(), how }))
}

impl HuntKind {
    /// Bytes of a broker's log become corrupt.
    pub const CORRUPT: HuntKind = HuntKind { name: "corrupt", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let how = prop::sample::select(vec![Corruption::Rot, Corruption::Misdirected]);
    (space.broker(), how).prop_map(|(broker, how)| Fault::new(Corrupt { broker, how })).boxed()
}
