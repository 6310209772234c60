//! `detach_disk`: a whole disk is gone for a while, as when a cloud volume is detached or its controller fails.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `detach_disk = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DetachDisk {
    /// The broker or app.
    pub broker: Target,
}

impl Default for DetachDisk {
    fn default() -> DetachDisk {
        DetachDisk { broker: Target::Any }
    }
}

impl Keys for DetachDisk {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker or app whose disk it is. A broker that has stopped over it restarts when the disk is back.",
            &mut self.broker,
        );
    }
}

inline_table!(DetachDisk, "a table such as { broker = \"leader:orders/0\" }");

impl FaultType for DetachDisk {
    const PROFILE: Profile = Profile {
        key: "detach_disk",
        summary: "A disk is gone for a while: every read, write and sync fails with EIO.",
        family: Family::Disk,
        symptom: Symptom::Errors,
        length: Length::TwoSeconds,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::DETACH_DISK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::DETACH_DISK];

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
        format!("the disk of {} is detached", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A disk is gone for a while.
    pub const DETACH_DISK: FaultKind = FaultKind {
        name: "detach_disk",
        requires: Requires::Nothing,
        draw: |draw| Some(Fault::new(DetachDisk { broker: draw.broker() }).lasting(draw.lasts)),
    };
}

impl HuntKind {
    /// A broker's disk is gone for a while.
    pub const DETACH_DISK: HuntKind = HuntKind { name: "detach_disk", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let detachment = |(broker, lasts)| Fault::new(DetachDisk { broker }).lasting(lasts);
    (space.broker(), lengths()).prop_map(detachment).boxed()
}
