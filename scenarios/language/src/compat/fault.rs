//! The released forms of faults and their triggers.

use tribunal_common::ObsKind;
use tribunal_contract::Span;

use super::convert::{Released, Unreleased, fields, variants};
use crate::{Action, Partition, SpanRange, Target, internal};

/// A single fault.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Fault {
    /// The trigger.
    pub trigger: Trigger,
    /// The delay after the trigger.
    pub after: Span,
    /// The action.
    pub action: Action,
    /// The line of the scenario that it comes from, from 1.
    pub line: u32,
}

impl Released for Fault {
    type Working = internal::Fault;

    fn to_working(&self) -> internal::Fault {
        internal::Fault {
            trigger: self.trigger.to_working(),
            after: self.after,
            action: self.action.to_working(),
            line: self.line,
        }
    }

    fn from_working(fault: &internal::Fault) -> Result<Fault, Unreleased> {
        let (trigger, action) = (Trigger::from_working(&fault.trigger)?, Action::from_working(&fault.action)?);
        Ok(Fault { trigger, after: fault.after, action, line: fault.line })
    }
}

impl Fault {
    /// The fault as a scenario file has it, without the header, one key a line.
    pub fn text(&self) -> String {
        self.to_working().text()
    }
}

/// A `[[fault]]` of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ScenarioFault {
    /// A fault as it is written.
    Once(Fault),
    /// Faults that the seed draws.
    Random(RandomFaults),
}

variants!(ScenarioFault: Once(a), Random(a));

/// When a fault happens.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// At this time after the workload's zero.
    At(Span),
    /// The first time that this condition holds.
    When(Condition),
}

variants!(Trigger: At(a), When(a));

/// A condition on the run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Condition {
    /// Producers have received acknowledgements for a number of the partition's records.
    Acknowledged {
        /// The partition.
        partition: Partition,
        /// The number of records.
        at_least: u64,
    },
    /// Followers have fetched records of the partition a number of times. A fetch that finds no records does not count.
    Fetch {
        /// The partition.
        partition: Partition,
        /// The number of fetches.
        count: u32,
    },
    /// The leader's high watermark has reached an offset.
    HighWatermark {
        /// The partition.
        partition: Partition,
        /// The offset.
        at_least: u64,
    },
    /// The partition's ISR has grown a number of times.
    IsrExpanded {
        /// The partition.
        partition: Partition,
        /// The number of times.
        count: u32,
    },
    /// The partition's ISR has shrunk a number of times.
    IsrShrunk {
        /// The partition.
        partition: Partition,
        /// The number of times.
        count: u32,
    },
    /// The partition has had a number of new leaders since the workload began.
    LeaderElected {
        /// The partition.
        partition: Partition,
        /// The number of new leaders.
        count: u32,
    },
    /// An observation has occurred a number of times.
    Observed {
        /// The kind of observation.
        event: ObsKind,
        /// The node that makes it; none for any node.
        of: Option<Target>,
        /// The number of times.
        count: u32,
    },
}

variants! { Condition:
    Acknowledged { partition, at_least }, Fetch { partition, count }, HighWatermark { partition, at_least },
    IsrExpanded { partition, count }, IsrShrunk { partition, count }, LeaderElected { partition, count },
    Observed { event, of, count }
}

impl Condition {
    /// The partition that the condition names, if any.
    pub fn partition(&self) -> Option<&Partition> {
        match self {
            Condition::Acknowledged { partition, .. }
            | Condition::Fetch { partition, .. }
            | Condition::HighWatermark { partition, .. }
            | Condition::IsrExpanded { partition, .. }
            | Condition::IsrShrunk { partition, .. }
            | Condition::LeaderElected { partition, .. } => Some(partition),
            Condition::Observed { of, .. } => of.as_ref().and_then(Target::partition),
        }
    }
}

/// Random faults: their kinds, how often they happen, and how long they last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RandomFaults {
    /// The kinds, with equal probabilities. A kind that is named twice is twice as likely.
    pub kinds: Vec<FaultKind>,
    /// The mean time from one fault to the next. The times are exponentially distributed.
    pub mean_interval: Span,
    /// The start: no fault strikes before.
    pub from: Span,
    /// The end: no fault strikes from then on; none is the end of the safety phase.
    pub until: Option<Span>,
    /// How long a stopped broker is down.
    pub restart_after: SpanRange,
    /// How long a partition, a pause, a slow disk or a slow link lasts.
    pub heal_after: SpanRange,
    /// The maximum number of brokers that are down or paused at a time.
    pub max_down: u32,
    /// Whether each seed draws its own rate and leaves out some kinds.
    pub swarm: bool,
    /// The line of the scenario that it comes from, from 1.
    pub line: u32,
}

fields!(RandomFaults: kinds, mean_interval, from, until, restart_after, heal_after, max_down, swarm, line);

/// A kind of fault that can be drawn at random.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FaultKind {
    /// A clock jumps by up to 5 s in either direction, or drifts.
    Clock,
    /// Bytes of a log rot, or a misdirected write overwrites them.
    Corrupt,
    /// A process dies without a power loss.
    Crash,
    /// An operation of a disk fails, once or until healing.
    Disk,
    /// An election of the preferred leader.
    Elect,
    /// A cut that flaps.
    Flap,
    /// A disk has little free space.
    FullDisk,
    /// Connections are reset, and only one end notices.
    HalfOpen,
    /// A process dies between two effects of one step.
    MidStepCrash,
    /// A process dies, and restarts with the disk as it was when the workload began.
    OldDisk,
    /// A broker, a partition's leader or the controller is isolated in one direction or both; or brokers are cut into
    /// groups or a shape.
    Partition,
    /// A process stops running for a while.
    Pause,
    /// A machine loses power.
    PowerLoss,
    /// A partition is reassigned, or its reassignment is cancelled.
    Reassign,
    /// The connections between two brokers are reset.
    Reset,
    /// A process stops and starts several times.
    RestartLoop,
    /// A controlled shutdown.
    Shutdown,
    /// A slow processor.
    SlowCpu,
    /// A slow disk.
    SlowDisk,
    /// A slow link, or one with little bandwidth.
    SlowLink,
    /// A disk that does not complete syncs for a while.
    StallDisk,
    /// A process dies, and restarts with an empty disk.
    WipedDisk,
}

variants! { FaultKind:
    Clock, Corrupt, Crash, Disk, Elect, Flap, FullDisk, HalfOpen, MidStepCrash, OldDisk, Partition, Pause, PowerLoss,
    Reassign, Reset, RestartLoop, Shutdown, SlowCpu, SlowDisk, SlowLink, StallDisk, WipedDisk
}

impl FaultKind {
    /// Every kind.
    pub const ALL: [FaultKind; 22] = [
        FaultKind::Clock,
        FaultKind::Corrupt,
        FaultKind::Crash,
        FaultKind::Disk,
        FaultKind::Elect,
        FaultKind::Flap,
        FaultKind::FullDisk,
        FaultKind::HalfOpen,
        FaultKind::MidStepCrash,
        FaultKind::OldDisk,
        FaultKind::Partition,
        FaultKind::Pause,
        FaultKind::PowerLoss,
        FaultKind::Reassign,
        FaultKind::Reset,
        FaultKind::RestartLoop,
        FaultKind::Shutdown,
        FaultKind::SlowCpu,
        FaultKind::SlowDisk,
        FaultKind::SlowLink,
        FaultKind::StallDisk,
        FaultKind::WipedDisk,
    ];
}
