//! `fail_log_dir`: one log directory of a broker fails. Only Apache Kafka implements it.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::types::DiskLoss;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::{Partition, Target};

/// `fail_log_dir = { broker, dir, partition, disk }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FailLogDir {
    /// The broker.
    pub broker: Target,
    /// The number of the directory, from 1; none is that of `partition`, or else the first.
    pub dir: Option<u32>,
    /// A partition in the directory.
    pub partition: Option<Partition>,
    /// The state of the directory after its repair.
    pub disk: DiskLoss,
}

impl Default for FailLogDir {
    fn default() -> FailLogDir {
        FailLogDir { broker: Target::Any, dir: None, partition: None, disk: DiskLoss::Kept }
    }
}

impl Keys for FailLogDir {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "broker",
            "The broker. When the fault ends, it restarts with the directory repaired.",
            &mut self.broker,
        );
        v.key("dir", "Number of the directory, up to `log_dirs` of the cluster; 1 if left out.", &mut self.dir);
        v.key("partition", "Instead of `dir`: the directory that holds this partition.", &mut self.partition);
        v.key(
            "disk",
            "State of the directory after the repair: \"kept\", or \"wiped\" for a new disk.",
            &mut self.disk,
        );
    }
}

inline_table!(FailLogDir, "a table such as { broker = \"leader:orders/0\", partition = \"orders/0\" }");

impl FaultType for FailLogDir {
    const PROFILE: Profile = Profile {
        key: "fail_log_dir",
        summary: "On Kafka: one of a broker's `log_dirs` fails.",
        family: Family::Kafka,
        symptom: Symptom::Errors,
        length: Length::UntilHealed,
        fits_start: false,
        needs_registration: true,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.registered_broker("broker", &self.broker);
        match (checks.cluster().log_dirs, self.dir, &self.partition) {
            (None, ..) => {
                checks.refuse_table("the brokers have no separate log directories", "add `log_dirs = 2` to [cluster]")
            }
            (_, Some(_), Some(_)) => checks.refuse("dir", "`dir` does not go with `partition`", "leave one out"),
            (_, None, Some(partition)) => checks.partition("partition", partition),
            (Some(log_dirs), dir, None) => checks.within("dir", dir.unwrap_or(1), 1..=log_dirs.max(1)),
        }
        if self.disk == DiskLoss::Old {
            checks.refuse("disk", "a log directory cannot return in an old state", "use \"kept\" or \"wiped\"");
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::KafkaFiles)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("a log directory of {} fails", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
