//! The consumer.

mod answers;
mod assigned;
mod dynamic;
mod fetched;
mod read_replica;
mod requests;
mod session;

use std::collections::VecDeque;
use std::ops::ControlFlow;

use bytes::Bytes;
use tribunal_common::{ClientObs, Fx, Obs, TopicIdPartition, timers};
use tribunal_contract::{Derived, Effects, Event, NodeId, SortedMap, TimerId};
use tribunal_protocol::{ErrorCode, Message, Str};
use tribunal_records::{Header, TimestampType};

use crate::consumer::answers::{ControlCall, FetchCall};
use crate::consumer::assigned::{Activity, Announce, Assigned, Stage};
use crate::consumer::fetched::Next;
use crate::consumer::session::Session;
use crate::io::DynClientIo;
use crate::limits::MAX_PARTITIONS;
use crate::links::{Heard, Links};
use crate::metadata::Metadata;
use crate::refresh::Refresh;
use crate::{ClientIo, ConsumerConfig};

/// Reads its assigned partitions, each from its own position.
///
/// [`Consumer::assign`] sets the partitions. The machine must pass every event to [`Consumer::handle`], and then call
/// [`Consumer::poll`] until it returns no record. The records of a partition come in the order of their offsets. No
/// record is repeated, and none is left out except those that compaction removed, unless a `Reset` or `Assigned` was
/// observed.
///
/// The consumer does not fetch from a broker while records of that broker wait to be polled. So an application that
/// does not poll uses the memory of one fetch for each broker.
///
/// With `isolation.level=read_committed` the consumer reads up to the last stable offset, and leaves out the records of
/// aborted transactions. Otherwise it reads all records up to the high watermark.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Consumer {
    config: ConsumerConfig,
    metadata: Metadata,
    refresh: Refresh,
    /// The connections for metadata and offset lookups.
    control: Links<ControlCall>,
    /// The connections for fetches, which brokers park.
    fetches: Links<FetchCall>,
    /// The fetch sessions, by broker.
    sessions: SortedMap<NodeId, Session>,
    partitions: Vec<Assigned>,
    /// The partitions for which a request is due, in the order in which they were added.
    todo: VecDeque<u32>,
    /// The partitions with records to poll, in the order in which they got them.
    holding: VecDeque<u32>,
    /// Whether the metadata was updated since a group member last asked.
    renewed: bool,
    /// The number of paused partitions.
    paused: u32,
    /// How often a position has been lost or set, as opposed to moved on by records.
    pub(crate) position_changes: Derived<u64>,
    /// `client.rack`.
    rack: Option<Str>,
    /// Whether lookups and validations of positions have to wait.
    pub(crate) holds_positions: bool,
}

/// A record that was read. Key, value and headers share the memory of the fetch, so copy what is kept for long.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerRecord {
    /// The index of its partition in the list given to [`Consumer::assign`].
    pub source: u32,
    /// The topic id and number of its partition.
    pub partition: TopicIdPartition,
    /// Its offset.
    pub offset: i64,
    /// The leader epoch of its batch.
    pub leader_epoch: i32,
    /// Its timestamp, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// Who set the timestamp: the producer or the broker.
    pub timestamp_type: TimestampType,
    /// The key.
    pub key: Option<Bytes>,
    /// The value. `None` is a tombstone.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<Header>,
}

/// The target of a seek.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SeekTo {
    /// The log start offset.
    Beginning,
    /// The high watermark.
    End,
    /// This offset.
    Offset(i64),
    /// The record with the greatest timestamp (KIP-734). The high watermark if that record is not committed yet, or if there
    /// is none.
    MaxTimestamp,
    /// The first record with this timestamp or a later one, in milliseconds since the Unix epoch, found by ListOffsets
    /// (KIP-79). The high watermark if there is none.
    Time(i64),
}

impl Consumer {
    /// A consumer without assigned partitions and without connections.
    pub fn new(config: ConsumerConfig) -> Consumer {
        Consumer {
            metadata: Metadata::default(),
            refresh: Refresh::new(config.lane, &config.net),
            control: Links::new(config.lane, &config.net),
            fetches: Links::new(config.fetch_lane, &config.net),
            sessions: SortedMap::new(),
            partitions: Vec::new(),
            todo: VecDeque::new(),
            holding: VecDeque::new(),
            renewed: false,
            paused: 0,
            position_changes: Derived::default(),
            rack: None,
            holds_positions: false,
            config,
        }
    }

    /// Replaces the assignment by these partitions. Each begins at the position that `auto.offset.reset` determines.
    /// Partitions with an invalid number, or beyond the limit of topics, are assigned as failed.
    pub fn assign<F: Fx>(&mut self, partitions: &[(Str, i32)], io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        self.partitions.clear();
        *self.position_changes += 1;
        self.paused = 0;
        self.todo.clear();
        self.holding.clear();
        for (topic, partition) in partitions {
            let start = match self.config.offset_reset.place(io.now) {
                Some(place) => Stage::Lookup(place),
                None => Stage::Failed(ErrorCode::OffsetOutOfRange),
            };
            let known = (0..MAX_PARTITIONS).contains(partition).then(|| self.metadata.topic_or_new(topic)).flatten();
            let mut assigned = match known {
                Some((topic, is_new)) => {
                    if is_new {
                        self.refresh.want_new_topic();
                    }
                    Assigned::new(self.metadata.slot_or_new(topic, *partition), start)
                }
                None => Assigned::new(0, Stage::Failed(ErrorCode::InvalidTopicException)),
            };
            if let Stage::Failed(_) = assigned.stage {
                assigned.activity = Activity::Stopped;
            } else {
                self.todo.push_back(self.partitions.len() as u32);
            }
            self.partitions.push(assigned);
        }
        self.pump(io);
    }

    /// Moves the position of a partition, named by its index in the assignment. Records that were fetched and not
    /// polled are dropped. A failed partition is read again. An unknown index has no effect.
    pub fn seek<F: Fx>(&mut self, source: u32, to: SeekTo, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if self
            .partitions
            .get(source as usize)
            .is_none_or(|p| matches!(p.stage, Stage::Free | Stage::Failed(ErrorCode::InvalidTopicException)))
        {
            return;
        }
        self.drop_fetched(source);
        *self.position_changes += 1;
        let partition = &mut self.partitions[source as usize];
        partition.announce = Announce::Assigned;
        partition.high_watermark = None;
        match to {
            SeekTo::Offset(offset) => {
                partition.stage = Stage::Read;
                partition.move_to(offset.max(0), -1);
            }
            SeekTo::Beginning | SeekTo::End | SeekTo::MaxTimestamp | SeekTo::Time(_) => {
                partition.stage = Stage::Lookup(to)
            }
        }
        self.enlist(source);
        self.pump(io);
    }

    /// Handles an event of the machine. Returns it if it does not concern the consumer.
    pub fn handle<I, F: Fx>(
        &mut self,
        event: Event<Message, I>,
        io: &mut ClientIo<'_, F>,
    ) -> Option<Event<Message, I>> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let event = match self.control.hear(event, io.fx) {
            ControlFlow::Break(heard) => {
                self.control_heard(heard, io);
                self.pump(io);
                return None;
            }
            ControlFlow::Continue(other) => other,
        };
        let is_timer = matches!(event, Event::Timer(_));
        match self.fetches.hear(event, io.fx) {
            // Java has one connection for both. Left open, the other would be asked for metadata and time out in its turn.
            ControlFlow::Break(Heard::Lost(peer, calls)) if is_timer => {
                self.fetch_lost(peer, calls);
                let lookups = self.control.abandon(io.fx, peer);
                self.control_lost(peer, lookups, io);
            }
            ControlFlow::Break(heard) => self.fetch_heard(heard, io),
            ControlFlow::Continue(Event::Timer(id)) if self.owns_timer(id) => self.timer(id, io),
            ControlFlow::Continue(other) => return Some(other),
        }
        self.pump(io);
        None
    }

    /// The next record, in the order of offsets within a partition. `None` until more events have arrived.
    pub fn poll<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Option<ConsumerRecord> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let mut drained = false;
        while let Some(&source) = self.holding.front() {
            let partition = &mut self.partitions[source as usize];
            match partition.fetched.next(&mut partition.offset, &mut partition.epoch) {
                Next::Record(record, leader_epoch) => {
                    let id = TopicIdPartition { topic: partition.topic, ..self.metadata.id_partition(partition.slot) };
                    io.fx.observe(Obs::Client(ClientObs::Polled {
                        partition: id,
                        offset: record.offset,
                        timestamp: record.timestamp,
                        key: record.key.clone(),
                        value: record.value.clone(),
                    }));
                    return Some(ConsumerRecord {
                        source,
                        partition: id,
                        offset: record.offset,
                        leader_epoch,
                        timestamp: record.timestamp,
                        timestamp_type: partition.fetched.timestamp_type(),
                        key: record.key,
                        value: record.value,
                        headers: record.headers,
                    });
                }
                Next::End { progress: true } => {
                    self.holding.pop_front();
                    self.enlist(source);
                    drained = true;
                }
                Next::End { progress: false } => {
                    self.holding.pop_front();
                    self.back_off(source, io);
                }
                Next::Bad(error) => {
                    self.holding.pop_front();
                    self.fail(source, error);
                }
            }
        }
        if drained {
            self.pump(io);
        }
        None
    }

    /// The next offset to read of a partition, named by its index in the assignment. `None` until it is known.
    pub fn position(&self, source: u32) -> Option<i64> {
        let partition = self.partitions.get(source as usize)?;
        matches!(partition.stage, Stage::Read | Stage::Validate).then_some(partition.offset)
    }

    /// The end of the readable records of a partition in the last answer to a fetch: the high watermark, or the last stable
    /// offset with `isolation.level=read_committed`. `None` if there was no such answer since the
    /// last seek or [`Consumer::forget_ends`].
    pub fn high_watermark(&self, source: u32) -> Option<i64> {
        self.partitions.get(source as usize)?.high_watermark
    }

    /// Whether every record up to the high watermark has been polled.
    pub fn is_at_end(&self, source: u32) -> bool {
        match (self.position(source), self.high_watermark(source)) {
            (Some(position), Some(end)) => position >= end,
            _ => false,
        }
    }

    /// Forgets the high watermarks, so that [`Consumer::is_at_end`] refers to fetches answered from now on.
    pub fn forget_ends(&mut self) {
        self.sessions.values_mut().for_each(|session| session.renews = true);
        for partition in &mut self.partitions {
            partition.high_watermark = None;
        }
    }

    /// The error for which a partition is not read any more, until a seek: its position is outside the log and
    /// `auto.offset.reset` is `none`, its records cannot be read, or the broker forbids to read it.
    pub fn failure(&self, source: u32) -> Option<ErrorCode> {
        match self.partitions.get(source as usize)?.stage {
            Stage::Failed(error) => Some(error),
            _ => None,
        }
    }

    /// The number of assigned partitions.
    pub fn assigned(&self) -> u32 {
        self.partitions.len() as u32
    }

    fn control_heard(&mut self, heard: Heard<ControlCall>, io: &mut DynClientIo<'_>) {
        match heard {
            Heard::Answered(peer, call, body) => self.control_answered(peer, call, body, io),
            Heard::Refused(peer) => self.unreachable(peer, io),
            Heard::Lost(peer, calls) => self.control_lost(peer, calls, io),
            Heard::Nothing => {}
        }
    }

    fn fetch_heard(&mut self, heard: Heard<FetchCall>, io: &mut DynClientIo<'_>) {
        match heard {
            Heard::Answered(peer, call, body) => self.fetch_answered(peer, call, body, io),
            Heard::Refused(peer) => self.fetch_lost(peer, VecDeque::new()),
            Heard::Lost(peer, calls) => self.fetch_lost(peer, calls),
            Heard::Nothing => {}
        }
    }

    fn owns_timer(&self, id: TimerId) -> bool {
        id.class == timers::CONSUMER_FETCH || self.refresh.owns_timer(id)
    }

    fn timer(&mut self, id: TimerId, io: &mut DynClientIo<'_>) {
        match id.class {
            timers::CONSUMER_FETCH => self.end_backoff(id.index),
            _ => self.refresh.timer_fired(&self.config.net, io.fx),
        }
    }
}
