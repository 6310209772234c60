//! `full_disk`: a disk has little free space.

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

/// `full_disk = { broker, free }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FullDisk {
    /// The broker.
    pub broker: Target,
    /// The free space, in bytes.
    pub free: u64,
}

impl Default for FullDisk {
    fn default() -> FullDisk {
        FullDisk { broker: Target::Any, free: 4_096 }
    }
}

impl Keys for FullDisk {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker whose disk it is.", &mut self.broker);
        v.key("free", "Free space, in bytes.", &mut self.free);
    }
}

inline_table!(FullDisk, "a table such as { broker = \"broker 2\", free = \"4KiB\" }");

impl FaultType for FullDisk {
    const PROFILE: Profile = Profile {
        key: "full_disk",
        summary: "A disk has little space left.",
        family: Family::Disk,
        symptom: Symptom::Errors,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::FULL_DISK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::FULL_DISK];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.disk_owner("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::MachineFaults)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("the disk of {} fills up", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        // The less space is left, the sooner the harm shows.
        (self.free > 0).then(|| FullDisk { free: self.free / 2, ..self.clone() })
    }
}

impl FaultKind {
    /// A disk has little free space.
    pub const FULL_DISK: FaultKind = FaultKind { name: "full_disk", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let disk = FullDisk { broker: draw.broker(), free: draw.stream.below(16_384) };
    Some(Fault::new(disk).lasting(draw.lasts))
}

impl HuntKind {
    /// A broker's disk fills up.
    pub const FULL_DISK: HuntKind = HuntKind { name: "full_disk", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let filling = |(broker, free, lasts)| Fault::new(FullDisk { broker, free }).lasting(lasts);
    (space.broker(), 0u64..32_768, lengths()).prop_map(filling).boxed()
}
