//! The targets that an action names.

use super::action::{Action, Clock, Crash, Pause, RestartLoop, Shutdown, SlowCpu};
use super::disk_action::{Corrupt, DiskFault, FullDisk, SlowDisk, StallDisk};
use super::kafka_action::{Controller, FailLogDir, KafkaAction};
use super::member_action::{Decommission, Join, Unregister};
use super::network_action::{Reset, SlowLink};
use super::process_action::ProcessFault;
use super::service_action::{ExtraInstance, PlaceFault, ServiceAction};
use super::target::Target;

/// The targets of an action, in a fixed order.
macro_rules! targets {
    ($action:expr, $iter:ident) => {
        match $action {
            Action::AlterTopic(_)
            | Action::DeleteRecords(_)
            | Action::Kafka { what: KafkaAction::UpgradeFeatures(_), .. }
            | Action::RecreateTopic(_)
            | Action::Reassign(_)
            | Action::Service { what: ServiceAction::Input(_), .. }
            | Action::Request(_) => Vec::new(),
            Action::Elect(elect) => elect.broker.$iter().collect(),
            Action::Kafka { what: KafkaAction::AlterBroker(alter), .. } => alter.broker.$iter().collect(),
            Action::Kafka { what: KafkaAction::Quota(quota), .. } => quota.of.$iter().collect(),
            Action::RollingRestart(rolling) => rolling.of.$iter().collect(),
            Action::Partition { what, .. } => {
                what.isolate.$iter().chain(what.groups.$iter().flatten().flatten()).collect()
            }
            Action::Reset(Reset { between, .. }) | Action::SlowLink { what: SlowLink { between, .. }, .. } => {
                between.$iter().collect()
            }
            Action::Clock(Clock { broker, .. })
            | Action::Corrupt(Corrupt { broker, .. })
            | Action::Crash { what: Crash { broker, .. }, .. }
            | Action::Decommission(Decommission { broker, .. })
            | Action::Disk(DiskFault { broker, .. })
            | Action::FullDisk { what: FullDisk { broker, .. }, .. }
            | Action::Join(Join { broker, .. })
            | Action::Kafka { what: KafkaAction::FailLogDir(FailLogDir { broker, .. }), .. }
            | Action::Kafka { what: KafkaAction::Voters(_, Controller { controller: broker }), .. }
            | Action::Pause { what: Pause { broker, .. }, .. }
            | Action::Process { what: ProcessFault { of: broker, .. }, .. }
            | Action::RestartLoop(RestartLoop { broker, .. })
            | Action::Service { what: ServiceAction::ExtraInstance(ExtraInstance { of: broker }), .. }
            | Action::Service { what: ServiceAction::Place(PlaceFault { of: broker, .. }), .. }
            | Action::Shutdown { what: Shutdown { broker, .. }, .. }
            | Action::SlowCpu { what: SlowCpu { broker, .. }, .. }
            | Action::SlowDisk { what: SlowDisk { broker, .. }, .. }
            | Action::StallDisk { what: StallDisk { broker, .. }, .. }
            | Action::Unregister(Unregister { broker, .. }) => vec![broker],
        }
    };
}

impl Action {
    /// The targets of the action.
    pub fn targets(&self) -> Vec<&Target> {
        targets!(self, iter)
    }

    /// The targets of the action, in the order of [`Action::targets`], for replacing them.
    pub fn targets_mut(&mut self) -> Vec<&mut Target> {
        targets!(self, iter_mut)
    }
}
