//! An assigned partition and the transitions between its states.

use tribunal_common::{ClientObs, Obs, timers};
use tribunal_contract::{Effects, NodeId, Time, TimerId};
use tribunal_protocol::{ErrorCode, Uuid};

use crate::consumer::Consumer;
use crate::consumer::fetched::Fetched;
use crate::consumer::read_replica::ReadReplica;
use crate::io::DynClientIo;
use crate::{SeekTo, backoff};

/// An assigned partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Assigned {
    pub(crate) slot: u32,
    /// The id of the topic that the position belongs to. Zero until it is known.
    pub(crate) topic: Uuid,
    pub(crate) stage: Stage,
    pub(crate) activity: Activity,
    pub(crate) announce: Announce,
    /// The next offset to poll.
    pub(crate) offset: i64,
    /// The leader epoch of the last record before the position. -1 if there is none.
    pub(crate) epoch: i32,
    /// The leader epoch in which the position is known to be in the leader's log.
    pub(crate) validated: i32,
    pub(crate) high_watermark: Option<i64>,
    /// Whether the application has paused the partition.
    pub(crate) paused: bool,
    pub(crate) fetched: Fetched,
    pub(crate) read_replica: Option<ReadReplica>,
}

/// The next step for the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    /// Look up the offset of this position.
    Lookup(SeekTo),
    /// Validate that the leader's log contains the records read before the position (KIP-320).
    Validate,
    /// Fetch records.
    Read,
    /// Do nothing until a seek.
    Failed(ErrorCode),
    /// Do nothing: the partition was removed, and another one may take its place.
    Free,
}

/// The progress of that step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Activity {
    /// The partition is in the list of those for which a request is due.
    Todo,
    /// A request to this broker is in flight.
    Asked(NodeId),
    /// The partition waits after an error, or an empty answer, of this broker.
    BackingOff(NodeId),
    /// No leader is known.
    NoLeader,
    /// Fetched records wait to be polled.
    Holding,
    /// The partition has failed, was removed, or is paused.
    Stopped,
}

/// The report that is due once the position is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Announce {
    Nothing,
    Assigned,
    Reset { truncated: bool },
}

impl Assigned {
    pub(crate) fn new(slot: u32, stage: Stage) -> Assigned {
        Assigned {
            slot,
            topic: Uuid::ZERO,
            stage,
            activity: Activity::Todo,
            announce: Announce::Assigned,
            offset: 0,
            epoch: -1,
            validated: -1,
            high_watermark: None,
            paused: false,
            fetched: Fetched::default(),
            read_replica: None,
        }
    }

    /// Sets the position.
    pub(crate) fn move_to(&mut self, offset: i64, epoch: i32) {
        (self.offset, self.epoch) = (offset, epoch);
        self.fetched.clear();
    }
}

impl Consumer {
    /// Adds a partition to the list of those for which a request is due.
    pub(super) fn enlist(&mut self, source: u32) {
        let partition = &mut self.partitions[source as usize];
        let listed = std::mem::replace(&mut partition.activity, Activity::Todo) == Activity::Todo;
        if !listed {
            self.todo.push_back(source);
        }
    }

    /// Drops fetched records that were not polled.
    pub(super) fn drop_fetched(&mut self, source: u32) {
        let partition = &mut self.partitions[source as usize];
        partition.fetched.clear();
        if partition.activity == Activity::Holding {
            self.holding.retain(|&other| other != source);
        }
    }

    /// Begins the backoff of this partition, after which a request is due again.
    pub(super) fn back_off(&mut self, source: u32, io: &mut DynClientIo<'_>) {
        let partition = &mut self.partitions[source as usize];
        let Some(leader) = self.metadata.slot(partition.slot).leader else {
            partition.activity = Activity::NoLeader;
            return;
        };
        partition.activity = Activity::BackingOff(leader);
        let net = &self.config.net;
        let (min, max) = backoff::range(net.retry_backoff, net.retry_backoff_max, 1);
        io.fx.set_timer(TimerId { class: timers::CONSUMER_FETCH, index: leader.0 }, min, max);
    }

    /// Ends the backoff at a broker.
    pub(super) fn end_backoff(&mut self, broker: u32) {
        for source in 0..self.partitions.len() as u32 {
            if self.partitions[source as usize].activity == Activity::BackingOff(NodeId(broker)) {
                self.enlist(source);
            }
        }
    }

    /// Continues the partitions that wait for a leader, or that wait for an answer of a broker that no longer leads.
    pub(super) fn leaders_changed(&mut self) {
        for source in 0..self.partitions.len() as u32 {
            let Assigned { slot, activity, .. } = self.partitions[source as usize];
            match activity {
                Activity::NoLeader => self.enlist(source),
                Activity::Asked(node) | Activity::BackingOff(node) => {
                    if self.metadata.slot(slot).leader != Some(node) && self.fetched_from(source) != Some(node) {
                        self.enlist(source);
                    }
                }
                Activity::Todo | Activity::Holding | Activity::Stopped => {}
            }
        }
    }

    /// Fails a partition until a seek.
    pub(super) fn fail(&mut self, source: u32, error: ErrorCode) {
        *self.position_changes += 1;
        let partition = &mut self.partitions[source as usize];
        partition.fetched.clear();
        partition.stage = Stage::Failed(error);
        partition.activity = Activity::Stopped;
    }

    /// Resets the position, which is outside the log or was truncated at an unknown point.
    pub(super) fn reset(&mut self, source: u32, truncated: bool, now: Time) {
        let Some(to) = self.config.offset_reset.place(now) else {
            return self.fail(source, ErrorCode::OffsetOutOfRange);
        };
        *self.position_changes += 1;
        let partition = &mut self.partitions[source as usize];
        partition.stage = Stage::Lookup(to);
        if partition.announce == Announce::Nothing {
            partition.announce = Announce::Reset { truncated };
        }
        self.enlist(source);
    }

    /// Reports the position if a report is due.
    pub(super) fn announce(&mut self, source: u32, io: &mut DynClientIo<'_>) {
        let partition = &mut self.partitions[source as usize];
        let id = self.metadata.id_partition(partition.slot);
        let offset = partition.offset;
        match std::mem::replace(&mut partition.announce, Announce::Nothing) {
            Announce::Nothing => {}
            Announce::Assigned => io.fx.observe(Obs::Client(ClientObs::Assigned { partition: id, offset })),
            Announce::Reset { truncated } => {
                io.fx.observe(Obs::Client(ClientObs::Reset { partition: id, offset, truncated }));
            }
        }
    }
}
