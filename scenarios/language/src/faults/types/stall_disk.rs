//! `stall_disk`: a disk does not complete its writes and syncs.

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

/// `stall_disk = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StallDisk {
    /// The broker.
    pub broker: Target,
    /// Whether writes wait too. `None` if those of simulated processes do, and of brokers in a run that predicts Kafka.
    pub writes: Option<bool>,
}

impl Default for StallDisk {
    fn default() -> StallDisk {
        StallDisk { broker: Target::Any, writes: None }
    }
}

impl Keys for StallDisk {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker or app whose disk completes no sync until the fault ends.", &mut self.broker);
        v.key(
            "writes",
            "Whether writes wait too, which is the default. With behaviour \"safe\" it is not for Tribunal's broker, which then stands still.",
            &mut self.writes,
        );
    }
}

inline_table!(StallDisk, "a table such as { broker = \"broker 2\" }");

impl FaultType for StallDisk {
    const PROFILE: Profile = Profile {
        key: "stall_disk",
        summary: "Writes and syncs of a disk do not complete.",
        family: Family::Disk,
        symptom: Symptom::Hang,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::STALL_DISK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::STALL_DISK];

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
        format!("the disk of {} stalls", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A disk that does not complete syncs for a while.
    pub const STALL_DISK: FaultKind = FaultKind {
        name: "stall_disk",
        requires: Requires::Nothing,
        draw: |draw| Some(Fault::new(StallDisk { broker: draw.broker(), writes: None }).lasting(draw.lasts)),
    };
}

impl HuntKind {
    /// A broker's disk stalls.
    pub const STALL_DISK: HuntKind = HuntKind { name: "stall_disk", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let stall = |(broker, lasts)| Fault::new(StallDisk { broker, writes: None }).lasting(lasts);
    (space.broker(), lengths()).prop_map(stall).boxed()
}
