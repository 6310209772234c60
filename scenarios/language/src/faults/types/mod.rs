//! The list of all faults. Each has a file here, with its keys, checks, sentence and the ways in which it is drawn.

use tribunal_contract::Span;

use super::checks::{Checks, Reading};
use super::{EachType, FaultType, Need, Profile, Scene};
use crate::cluster::Cluster;
use crate::syntax::keys::Visitor;
use crate::target::Target;

mod alter_broker;
mod alter_topic;
mod clock;
mod corrupt;
mod crash;
mod decommission;
mod delete_records;
mod detach_disk;
mod disk;
mod elect;
mod extra_instance;
mod fail_log_dir;
mod full_disk;
mod input;
mod join;
mod partition;
mod pause;
mod place;
mod process;
mod quota;
mod reassign;
mod recreate_topic;
mod request;
mod reset;
mod restart_loop;
mod rolling_restart;
mod shutdown;
mod slow_cpu;
mod slow_disk;
mod slow_link;
mod stall_disk;
mod stop;
mod unregister;
mod upgrade_features;
mod voters;

pub use alter_broker::*;
pub use alter_topic::*;
pub use clock::*;
pub use corrupt::*;
pub use crash::*;
pub use decommission::*;
pub use delete_records::*;
pub use detach_disk::*;
pub use disk::*;
pub use elect::*;
pub use extra_instance::*;
pub use fail_log_dir::*;
pub use full_disk::*;
pub use input::*;
pub use join::*;
pub use partition::*;
pub use pause::*;
pub use place::*;
pub use process::*;
pub use quota::*;
pub use reassign::*;
pub use recreate_topic::*;
pub use request::*;
pub use reset::*;
pub use restart_loop::*;
pub use rolling_restart::*;
pub use shutdown::*;
pub use slow_cpu::*;
pub use slow_disk::*;
pub use slow_link::*;
pub use stall_disk::*;
pub use stop::*;
pub use unregister::*;
pub use upgrade_features::*;
pub use voters::*;

// The reference shows the faults in this order.
super::action::actions! {
    Crash(Crash),
    Shutdown(Shutdown),
    Pause(Pause),
    RollingRestart(RollingRestart),
    RestartLoop(RestartLoop),
    SlowCpu(SlowCpu),
    Partition(Cut),
    Reset(Reset),
    SlowLink(SlowLink),
    Request(RequestFault),
    Process(ProcessFault),
    Place(PlaceFault),
    ExtraInstance(ExtraInstance),
    Input(Input),
    Disk(DiskFault),
    SlowDisk(SlowDisk),
    StallDisk(StallDisk),
    FullDisk(FullDisk),
    DetachDisk(DetachDisk),
    Corrupt(Corrupt),
    Clock(Clock),
    Elect(Elect),
    Reassign(Reassign),
    Join(Join),
    Decommission(Decommission),
    Unregister(Unregister),
    DeleteRecords(DeleteRecords),
    AlterTopic(AlterTopic),
    RecreateTopic(RecreateTopic),
    AlterBroker(AlterBroker),
    FailLogDir(FailLogDir),
    Quota(Quota),
    AddController(AddController),
    RemoveController(RemoveController),
    ReplaceController(ReplaceController),
    UpgradeFeatures(UpgradeFeatures),
}
