//! The released form of an action.

use tribunal_contract::Span;

use super::convert::{Released, Unreleased, variants};
use crate::{
    After, AlterTopic, Clock, Corrupt, Crash, Cut, Decommission, DeleteRecords, DiskFault, Elect, FullDisk, Join,
    Pause, Reassign, RecreateTopic, RequestFault, Reset, RestartLoop, RollingRestart, Shutdown, SlowCpu, SlowDisk,
    SlowLink, StallDisk, Target, Unregister,
};

/// The action of a fault, and when it is undone.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Settings of a topic are altered.
    AlterTopic(AlterTopic),
    /// A broker's clock jumps or drifts.
    Clock(Clock),
    /// A broker's process dies.
    Crash {
        /// The broker, and how it dies.
        what: Crash,
        /// When it restarts.
        restart: After,
    },
    /// A broker leaves for good, once other brokers hold its partitions.
    Decommission(Decommission),
    /// Records at the beginning of a partition are deleted.
    DeleteRecords(DeleteRecords),
    /// Bytes of a broker's logs are corrupt from now on.
    Corrupt(Corrupt),
    /// Operations of a broker's disk fail.
    Disk(DiskFault),
    /// The controller is asked to elect a leader.
    Elect(Elect),
    /// A broker starts for the first time.
    Join(Join),
    /// A broker's disk has little free space.
    FullDisk {
        /// The broker, and the free space.
        what: FullDisk,
        /// How long this lasts.
        lasts: Span,
    },
    /// Nodes cannot reach each other.
    Partition {
        /// The nodes.
        what: Cut,
        /// When the cut heals.
        heal: After,
    },
    /// A broker's process stops running for a while. Its connections stay open.
    Pause {
        /// The broker.
        what: Pause,
        /// How long this lasts.
        lasts: Span,
    },
    /// A partition is reassigned, or its reassignment is cancelled.
    Reassign(Reassign),
    /// A topic is deleted and created again.
    RecreateTopic(RecreateTopic),
    /// Requests of clients are refused, delayed, throttled or cut off.
    Request(RequestFault),
    /// Open connections are reset. Both sides may reconnect at once.
    Reset(Reset),
    /// A broker stops and starts several times.
    RestartLoop(RestartLoop),
    /// Every broker in turn stops and starts.
    RollingRestart(RollingRestart),
    /// A broker leaves by controlled shutdown: it asks the controller, gives up its leaderships and stops.
    Shutdown {
        /// The broker.
        what: Shutdown,
        /// When it restarts.
        restart: After,
    },
    /// A broker needs time for every event.
    SlowCpu {
        /// The broker, and the time for each event.
        what: SlowCpu,
        /// How long this lasts.
        lasts: Span,
    },
    /// Syncs of a broker's disk take longer.
    SlowDisk {
        /// The broker, and by how much.
        what: SlowDisk,
        /// How long this lasts.
        lasts: Span,
    },
    /// Messages between nodes take longer.
    SlowLink {
        /// The nodes, and by how much.
        what: SlowLink,
        /// How long this lasts.
        lasts: Span,
    },
    /// A broker is unregistered.
    Unregister(Unregister),
    /// A broker's disk does not complete its syncs.
    StallDisk {
        /// The broker.
        what: StallDisk,
        /// How long this lasts.
        lasts: Span,
    },
}

variants! { Action:
    AlterTopic(a), Clock(a), Crash { what, restart }, Decommission(a), DeleteRecords(a), Corrupt(a), Disk(a),
    Elect(a), Join(a), FullDisk { what, lasts }, Partition { what, heal }, Pause { what, lasts }, Reassign(a),
    RecreateTopic(a), Request(a), Reset(a), RestartLoop(a), RollingRestart(a), Shutdown { what, restart },
    SlowCpu { what, lasts }, SlowDisk { what, lasts }, SlowLink { what, lasts }, Unregister(a),
    StallDisk { what, lasts }
}

impl Action {
    /// The key of the action in a file.
    pub fn name(&self) -> &'static str {
        self.to_working().name()
    }

    /// The targets of the action.
    pub fn targets(&self) -> Vec<&Target> {
        targets!(self, iter)
    }

    /// The targets of the action, in the order of [`Action::targets`], for replacing them.
    pub fn targets_mut(&mut self) -> Vec<&mut Target> {
        targets!(self, iter_mut)
    }
}

/// The keys of all actions.
pub const ACTIONS: [&str; 24] = [
    "alter_topic",
    "clock",
    "corrupt",
    "crash",
    "decommission",
    "delete_records",
    "disk",
    "elect",
    "full_disk",
    "join",
    "partition",
    "pause",
    "reassign",
    "recreate_topic",
    "request",
    "reset",
    "restart_loop",
    "rolling_restart",
    "shutdown",
    "slow_cpu",
    "slow_disk",
    "slow_link",
    "stall_disk",
    "unregister",
];

/// The targets of an action, in a fixed order.
macro_rules! targets {
    ($action:expr, $iter:ident) => {
        match $action {
            Action::AlterTopic(_)
            | Action::DeleteRecords(_)
            | Action::RecreateTopic(_)
            | Action::Elect(_)
            | Action::Reassign(_)
            | Action::Request(_)
            | Action::RollingRestart(_) => Vec::new(),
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
            | Action::Pause { what: Pause { broker, .. }, .. }
            | Action::RestartLoop(RestartLoop { broker, .. })
            | Action::Shutdown { what: Shutdown { broker, .. }, .. }
            | Action::SlowCpu { what: SlowCpu { broker, .. }, .. }
            | Action::SlowDisk { what: SlowDisk { broker, .. }, .. }
            | Action::StallDisk { what: StallDisk { broker, .. }, .. }
            | Action::Unregister(Unregister { broker, .. }) => vec![broker],
        }
    };
}
use targets;
