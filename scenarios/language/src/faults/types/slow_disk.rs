//! `slow_disk`: syncs of a disk take longer.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `slow_disk = { broker, factor }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlowDisk {
    /// The broker.
    pub broker: Target,
    /// The factor by which syncs take longer.
    pub factor: u32,
}

impl Default for SlowDisk {
    fn default() -> SlowDisk {
        SlowDisk { broker: Target::Any, factor: 10 }
    }
}

impl Keys for SlowDisk {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker whose disk it is.", &mut self.broker);
        v.key("factor", "Factor by which a sync takes longer. Each append of a broker takes that long too, unless behaviour is \"safe\".", &mut self.factor);
    }
}

inline_table!(SlowDisk, "a table such as { broker = \"broker 2\", factor = 20 }");

impl FaultType for SlowDisk {
    const PROFILE: Profile = Profile {
        key: "slow_disk",
        summary: "Syncs of a disk, and a broker's writes, take longer.",
        family: Family::Disk,
        symptom: Symptom::Slowness,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::SLOW_DISK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::SLOW_DISK];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.disk_owner("broker", &self.broker);
        checks.within("factor", self.factor, 2..=1_000_000);
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::MachineFaults)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("the disk of {} becomes {} times slower", scene.who, self.factor)
    }

    fn milder(&self) -> Option<Self> {
        (self.factor >= 4).then(|| SlowDisk { factor: self.factor / 2, ..self.clone() })
    }
}

impl FaultKind {
    /// A slow disk.
    pub const SLOW_DISK: FaultKind = FaultKind { name: "slow_disk", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let disk = SlowDisk { broker: draw.broker(), factor: 5 + draw.stream.below(96) as u32 };
    Some(Fault::new(disk).lasting(draw.lasts))
}

impl HuntKind {
    /// A broker has a slow disk.
    pub const SLOW_DISK: HuntKind = HuntKind { name: "slow_disk", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let slowness = |(broker, factor, lasts)| Fault::new(SlowDisk { broker, factor }).lasting(lasts);
    (space.broker(), 5..100u32, lengths()).prop_map(slowness).boxed()
}
