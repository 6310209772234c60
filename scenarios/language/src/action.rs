//! The actions of faults.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_common::TruncationMode;
use tribunal_contract::Span;

use super::disk_action::{Corrupt, DiskFault, DiskLoss, FullDisk, SlowDisk, StallDisk};
use super::kafka_action::KafkaAction;
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::member_action::{Decommission, Join, Reassign, Unregister};
use super::network_action::{Cut, Reset, SlowLink};
use super::process_action::ProcessFault;
use super::request_action::RequestFault;
use super::service_action::ServiceAction;
use super::target::{Partition, Target};
use super::topic_action::{AlterTopic, DeleteRecords, RecreateTopic};
use super::units::{After, Offset, quote, read_str, word_value};

/// The action of a fault, and when it is undone.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Settings of a topic are altered.
    AlterTopic(AlterTopic),
    /// A machine's clock jumps or drifts.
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
    /// Something that only Apache Kafka implements.
    Kafka {
        /// The action.
        what: KafkaAction,
        /// How long it lasts; none is until the cluster is healed, or for ever for broker settings.
        lasts: Option<Span>,
    },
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
    /// Simulated processes have a fault below their requests.
    Process {
        /// The processes, and the fault.
        what: ProcessFault,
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
    /// Brokers or clients stop and start in turn.
    RollingRestart(RollingRestart),
    /// Something happens to a simulated service.
    Service {
        /// The action.
        what: ServiceAction,
        /// How long it lasts.
        lasts: Span,
    },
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

/// Whether unsynced data survives a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Power {
    /// The data survives: only the process dies, and the page cache stays.
    #[default]
    Kept,
    /// The data is lost, as by a power loss. The last unsynced write may be torn.
    Lost,
}

/// The replica that an election may choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Election {
    /// The preferred replica, if it is in sync.
    #[default]
    Preferred,
    /// Any replica that is alive.
    Unclean,
}

/// How a rolling restart stops a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Stop {
    /// By controlled shutdown.
    #[default]
    Clean,
    /// By killing the process; the page cache stays.
    Kill,
    /// By cutting power.
    PowerLoss,
}

/// `crash = { broker, power, disk, metadata, mid_step, zombie, new_address }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Crash {
    /// The broker.
    pub broker: Target,
    /// Whether unsynced data survives.
    pub power: Power,
    /// The state of the disk at the restart.
    pub disk: DiskLoss,
    /// Whether that disk also has the metadata log and the votes.
    pub metadata: bool,
    /// Whether the process dies between two effects of one step.
    pub mid_step: bool,
    /// Whether the old machine was only frozen, and goes on once another one has registered under its id.
    pub zombie: bool,
    /// Whether its host returns with another address.
    pub new_address: Option<bool>,
}

/// `pause = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pause {
    /// The broker.
    pub broker: Target,
}

/// `shutdown = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Shutdown {
    /// The broker.
    pub broker: Target,
}

/// `restart_loop = { broker, times, up, down, stop }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RestartLoop {
    /// The broker.
    pub broker: Target,
    /// The number of stops.
    pub times: u32,
    /// The time that it is up in between.
    pub up: Span,
    /// The time that it is down, each time.
    pub down: Span,
    /// How it is stopped.
    pub stop: Stop,
}

/// `slow_cpu = { broker, event }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlowCpu {
    /// The broker.
    pub broker: Target,
    /// The duration of an event.
    pub event: Span,
}

/// `rolling_restart = { of, count, every, down, stop, truncation }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RollingRestart {
    /// The processes; none is every broker.
    pub of: Option<Target>,
    /// The number of processes after which it ends; none is all.
    pub count: Option<u32>,
    /// The time from one broker's stop to the next one's.
    pub every: Span,
    /// The time that each broker is down.
    pub down: Span,
    /// How each is stopped.
    pub stop: Stop,
    /// An upgrade: the value of the cluster's `truncation` that each broker starts with; none keeps it.
    pub truncation: Option<TruncationMode>,
}

/// `clock = { broker, offset, drift_ppm }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Clock {
    /// The broker.
    pub broker: Target,
    /// How far the clock jumps.
    pub offset: Offset,
    /// How fast the clock runs from then on, in parts per million; negative is slow.
    pub drift_ppm: i32,
    /// The time after which the jump is undone and the drift ends; none is never.
    pub lasts: Option<Span>,
}

/// `elect = { partition, kind, broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Elect {
    /// The partition.
    pub partition: Partition,
    /// The replica that may be elected.
    pub kind: Election,
    /// The replica that becomes the preferred one first; none keeps their order.
    pub broker: Option<Target>,
}

impl Action {
    /// The key of the action in a file.
    pub fn name(&self) -> &'static str {
        match self {
            Action::AlterTopic(_) => "alter_topic",
            Action::Clock(_) => "clock",
            Action::Corrupt(_) => "corrupt",
            Action::Crash { .. } => "crash",
            Action::Decommission(_) => "decommission",
            Action::DeleteRecords(_) => "delete_records",
            Action::Disk(_) => "disk",
            Action::Elect(_) => "elect",
            Action::Join(_) => "join",
            Action::Kafka { what, .. } => what.name(),
            Action::FullDisk { .. } => "full_disk",
            Action::Partition { .. } => "partition",
            Action::Pause { .. } => "pause",
            Action::Process { .. } => "process",
            Action::Reassign(_) => "reassign",
            Action::RecreateTopic(_) => "recreate_topic",
            Action::Request(_) => "request",
            Action::Reset(_) => "reset",
            Action::RestartLoop(_) => "restart_loop",
            Action::RollingRestart(_) => "rolling_restart",
            Action::Service { what, .. } => what.name(),
            Action::Shutdown { .. } => "shutdown",
            Action::SlowCpu { .. } => "slow_cpu",
            Action::SlowDisk { .. } => "slow_disk",
            Action::SlowLink { .. } => "slow_link",
            Action::Unregister(_) => "unregister",
            Action::StallDisk { .. } => "stall_disk",
        }
    }
}

macro_rules! tables {
    ($($type:ident, $form:literal, |$this:ident, $v:ident| $keys:block;)*) => {$(
        impl Keys for $type {
            fn keys<V: Visitor>(&mut self, $v: &mut V) {
                let $this = self;
                $keys
            }
        }
        impl Value for $type {
            const FORM: &'static str = $form;
            fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<$type> {
                read_inline(cx, path, value, Self::FORM)
            }
            fn write(&self) -> Option<String> {
                Some(write_inline(self))
            }
        }
    )*};
}

macro_rules! defaults {
    ($($type:ident $default:expr;)*) => {
        $(impl Default for $type { fn default() -> $type { $default } })*
    };
}

pub(super) use {defaults, tables};

defaults! {
    Crash Crash {
        broker: Target::Any, power: Power::Kept, disk: DiskLoss::Kept, metadata: false, mid_step: false, zombie: false,
        new_address: None
    };
    Pause Pause { broker: Target::Any };
    Shutdown Shutdown { broker: Target::Any };
    RestartLoop RestartLoop {
        broker: Target::Any,
        times: 5,
        up: Span::from_millis(500),
        down: Span::from_millis(200),
        stop: Stop::Kill,
    };
    RollingRestart RollingRestart {
        of: None,
        count: None,
        every: Span::from_secs(5),
        down: Span::from_secs(1),
        stop: Stop::Clean,
        truncation: None,
    };
    SlowCpu SlowCpu { broker: Target::Any, event: Span::from_millis(1) };
    Clock Clock { broker: Target::Any, offset: Offset(0), drift_ppm: 0, lasts: None };
}

tables! {
    Crash, "a table such as { broker = \"leader:orders/0\", power = \"lost\" }", |this, v| {
        v.required("broker", "The broker, group member, producer or app whose process dies.", &mut this.broker);
        v.key("power", "\"kept\": the page cache survives; \"lost\": unsynced data is lost, as by a power loss.", &mut this.power);
        v.key(
            "disk",
            "State of the disk at the restart: \"kept\", \"wiped\", or \"old\", as it was when the workload began.",
            &mut this.disk,
        );
        v.key(
            "metadata",
            "Whether that disk also has the metadata log and the votes; otherwise they are on a disk of their own.",
            &mut this.metadata,
        );
        v.key("mid_step", "Whether the process dies between two effects of one step.", &mut this.mid_step);
        v.key(
            "zombie",
            "Whether the old machine was only frozen, and goes on once another one has registered under its id.",
            &mut this.zombie,
        );
        v.key(
            "new_address",
            "With --deterministic: whether the host's name gets another address. Nothing answers at the old one.",
            &mut this.new_address,
        );
    };
    Pause, "a table such as { broker = \"controller\" }", |this, v| {
        v.required("broker", "The broker whose process is paused.", &mut this.broker);
    };
    Shutdown, "a table such as { broker = \"broker 2\" }", |this, v| {
        v.required("broker", "The broker that leaves, with the controller's consent, or the group member, producer or app that closes.", &mut this.broker);
    };
    RestartLoop, "a table such as { broker = \"broker 2\", times = 5 }", |this, v| {
        v.required("broker", "The broker, group member or producer that stops and starts.", &mut this.broker);
        v.key("times", "Number of stops.", &mut this.times);
        v.key("up", "Time that it is up in between.", &mut this.up);
        v.key("down", "Time that it is down, each time.", &mut this.down);
        v.key("stop", "How it is stopped: \"clean\", \"kill\" or \"power-loss\".", &mut this.stop);
    };
    SlowCpu, "a table such as { broker = \"broker 2\", event = \"1ms\" }", |this, v| {
        v.required("broker", "The broker that is slow.", &mut this.broker);
        v.key("event", "Time that it needs for every event.", &mut this.event);
    };
    RollingRestart, "a table such as { every = \"5s\", stop = \"clean\" }", |this, v| {
        v.key("of", "The processes, such as \"members:billing\", \"producers\", \"app:billing\" or \"rack:a\"; every broker if left out.", &mut this.of);
        v.key("count", "Number of processes after which it ends; all if left out.", &mut this.count);
        v.key("every", "Time from one process's stop to the next one's.", &mut this.every);
        v.key("down", "Time that each process is down.", &mut this.down);
        v.key("stop", "How each process is stopped: \"clean\", \"kill\" or \"power-loss\".", &mut this.stop);
        v.key("truncation", "An upgrade: value of the cluster's `truncation` that each broker starts with.", &mut this.truncation);
    };
    Clock, "a table such as { broker = \"broker 2\", offset = \"-2s\" }", |this, v| {
        v.required("broker", "The broker, producer, consumer or group member whose clock it is.", &mut this.broker);
        v.key("offset", "How far it jumps, forward or back.", &mut this.offset);
        v.key("drift_ppm", "How fast it runs from then on, in parts per million; negative is slow.", &mut this.drift_ppm);
    };
    Elect, "a table such as { partition = \"orders/0\" }", |this, v| {
        v.required("partition", "The partition.", &mut this.partition);
        v.key("kind", "\"preferred\" elects the preferred replica, \"unclean\" any that is alive.", &mut this.kind);
        v.key("broker", "The replica that is to lead. A reassignment first makes it the preferred one.", &mut this.broker);
    };
}

word_value! {
    Power, "\"kept\" or \"lost\"", { "kept" => Power::Kept, "lost" => Power::Lost };
    Election, "\"preferred\" or \"unclean\"", { "preferred" => Election::Preferred, "unclean" => Election::Unclean };
    Stop, "\"clean\", \"kill\" or \"power-loss\"", {
        "clean" => Stop::Clean, "kill" => Stop::Kill, "power-loss" => Stop::PowerLoss,
    };
}
