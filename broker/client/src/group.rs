//! A member of a consumer group, with the classic or the consumer protocol.

mod assignor;
mod commits;
mod config;
mod consumer_protocol;
mod coordinator;
mod membership;
mod owned;
mod requests;
mod sources;
mod sticky;
mod subscribe;
mod wire;

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;

use tribunal_common::{Fx, timers};
use tribunal_contract::{Effects, Event, SortedMap, SortedSet, Span, TimerId};
use tribunal_protocol::{ErrorCode, Message, Str};

use crate::io::DynClientIo;
use crate::links::{Heard, Links};
use crate::{ClientIo, Consumer, ConsumerRecord, GroupMetadata, SeekTo};

pub use assignor::{Assignment, Assignor, Subscriber};
pub use commits::CommitId;
pub use config::{GroupConfig, GroupProtocol};
pub use wire::{Subscription, decode_assignment, encode_assignment};

use commits::Commits;
use consumer_protocol::Assigned;
use coordinator::Coordinator;
use membership::{Given, Stage};
use requests::GroupCall;
use sources::Owned;

/// A topic's name and a partition number.
pub type TopicPartition = (Str, i32);

/// A consumer whose partitions a group assigns.
///
/// As with [`Consumer`], the machine must pass every event to [`GroupConsumer::handle`]. The application then takes
/// events ([`GroupConsumer::next_event`]) and records ([`GroupConsumer::poll`]). In Kafka an application blocks in
/// `poll` while there is nothing. Here the application is *busy* from the first record that it takes until it calls
/// [`GroupConsumer::begin_poll`], and its partitions change only while it is not busy. A busy application stays a
/// member for at most `max.poll.interval.ms`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupConsumer {
    config: GroupConfig,
    consumer: Consumer,
    links: Links<GroupCall>,
    coordinator: Coordinator,
    /// The topics that the member subscribes to: by their names, or those that are known to match its pattern.
    topics: SortedSet<Str>,
    /// Whether the member has ever subscribed by a pattern.
    had_pattern: bool,
    stage: Stage,
    /// The member id. Empty until the coordinator has given one.
    member: Str,
    /// The generation, or the member epoch. -1 while the member is in none.
    generation: i32,
    owned: Owned,
    /// The generation of the last assignment that was applied, and the member id in it. -1 after it was lost.
    last_generation: i32,
    last_member: Str,
    /// The partitions that an eager member has revoked since its last assignment, for the sticky assignor.
    given_up: Vec<TopicPartition>,
    /// The positions of revoked partitions, which may be committed until the application releases them.
    revoked_at: commits::Offsets,
    /// What the application has asked of owned partitions whose committed offsets are not known yet.
    wishes: SortedMap<TopicPartition, owned::Wish>,
    /// Whether an OffsetFetch is in flight.
    placing: bool,
    /// Whether the coordinator was lost, and no other has confirmed the generation since. The next one that is found may be a
    /// replaced one that does not know it yet: it refuses a newer generation, but answers OffsetFetch with old offsets.
    unconfirmed: bool,
    /// How often the member has lost its place in the group. What was sent before does not count after.
    losses: u32,
    /// The state of the consumer protocol.
    assigned: Assigned,
    /// An assignment that waits for the application.
    given: Option<Given>,
    /// The number of partitions of each topic when this member last assigned partitions as leader.
    counts: BTreeMap<Str, u32>,
    /// Whether the member must join again.
    rejoin: bool,
    /// Whether the application is processing records, or revoked partitions.
    busy: bool,
    /// Whether the application was busy for too long, so that the member has left.
    overrun: bool,
    /// Whether the member is in the backoff after a failed request.
    resting: bool,
    /// The number of failures in a row.
    failures: u8,
    heartbeat_due: bool,
    heartbeat_out: bool,
    commits: Commits,
    /// The member id to be removed from the group, if any.
    leaving: Option<Str>,
    closing: bool,
    /// See [`GroupConsumer::stall_as_java`].
    stalls_as_java: bool,
    events: VecDeque<GroupEvent>,
}

/// An event for the application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum GroupEvent {
    /// These partitions were assigned (`onPartitionsAssigned`). The list may be empty. If an assignment also takes partitions
    /// away, their revocation follows this event. In Java it comes first.
    Assigned(Vec<TopicPartition>),
    /// These partitions are being revoked (`onPartitionsRevoked`). They return no more records, and the application may
    /// commit for them until it calls [`GroupConsumer::release`], which it must.
    Revoked(Vec<TopicPartition>),
    /// These partitions are lost and may have other owners already (`onPartitionsLost`). Nothing can be committed for
    /// them.
    Lost(Vec<TopicPartition>),
    /// A commit was written, or has failed with this error.
    Committed(CommitId, Result<(), ErrorCode>),
    /// The member has left the group, or has tried to for [`GroupConfig::close_timeout`], and has ended.
    Closed,
    /// The member cannot continue, because its settings are refused or another member has its instance id.
    Failed(ErrorCode),
}

const HEARTBEAT: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 0 };
const RETRY: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 1 };
const AUTO_COMMIT: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 2 };
const POLL_INTERVAL: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 3 };
const CLOSE: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 4 };

impl GroupConsumer {
    /// A member of no group yet.
    pub fn new(config: GroupConfig) -> GroupConsumer {
        GroupConsumer {
            consumer: Consumer::new(config.consumer.clone()),
            links: Links::new(config.lane, &config.consumer.net),
            coordinator: Coordinator::Unknown,
            topics: SortedSet::new(),
            had_pattern: false,
            stage: Stage::Out,
            member: Str::new(),
            generation: -1,
            owned: Owned::default(),
            last_generation: -1,
            last_member: Str::new(),
            given_up: Vec::new(),
            revoked_at: SortedMap::new(),
            wishes: SortedMap::new(),
            placing: false,
            unconfirmed: false,
            losses: 0,
            assigned: Assigned::default(),
            given: None,
            counts: BTreeMap::new(),
            rejoin: false,
            busy: false,
            overrun: false,
            resting: false,
            failures: 0,
            heartbeat_due: false,
            heartbeat_out: false,
            commits: Commits::default(),
            leaving: None,
            closing: false,
            stalls_as_java: false,
            events: VecDeque::new(),
            config,
        }
    }

    /// Makes the member wait where Java's does. With the classic protocol, Java's `poll` updates positions only while it knows
    /// the coordinator, so without one it reads no partition whose leader has changed.
    pub fn stall_as_java(&mut self) {
        self.stalls_as_java = true;
    }

    /// Handles an event of the machine. Returns it if it does not concern the member.
    pub fn handle<I, F: Fx>(
        &mut self,
        event: Event<Message, I>,
        io: &mut ClientIo<'_, F>,
    ) -> Option<Event<Message, I>> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let is_timer = matches!(event, Event::Timer(_));
        match self.links.hear(event, io.fx) {
            ControlFlow::Break(Heard::Answered(node, call, body)) => self.answered(node, call, body, io),
            ControlFlow::Break(Heard::Refused(node)) => self.unreachable(node, VecDeque::new(), io),
            ControlFlow::Break(Heard::Lost(node, calls)) if is_timer => {
                self.unreachable(node, calls, io);
                self.choose_another_broker(io);
            }
            ControlFlow::Break(Heard::Lost(node, calls)) => self.unreachable(node, calls, io),
            ControlFlow::Break(Heard::Nothing) => {}
            ControlFlow::Continue(Event::Timer(id)) if id.class == timers::GROUP_MEMBER => self.timer(id, io),
            ControlFlow::Continue(event) => {
                let event = self.consumer.handle(event, io);
                if self.consumer.take_renewed() {
                    self.metadata_renewed(io);
                }
                if event.is_some() {
                    return event;
                }
            }
        }
        self.go_on(io);
        None
    }

    /// Notes that the application asks for records again, so it has processed those it took. Kafka's `poll` begins with
    /// this.
    pub fn begin_poll<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if std::mem::take(&mut self.overrun) {
            self.rejoin = true;
        }
        if !self.must_release() {
            self.set_busy(false, io);
        }
        self.go_on(io);
    }

    /// Notes that the application works on records which it took before its last poll, so that its partitions do not change
    /// until the next one.
    pub fn begin_work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if !self.overrun && !self.must_release() {
            self.set_busy(true, io);
        }
    }

    /// The next record. `None` until more events have arrived, and while partitions are being revoked.
    pub fn poll<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Option<ConsumerRecord> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if self.overrun || matches!(self.stage, Stage::GivingUp { .. }) {
            return None;
        }
        let record = self.consumer.poll(io)?;
        self.set_busy(true, io);
        Some(record)
    }

    /// The next event for the application, in order.
    pub fn next_event(&mut self) -> Option<GroupEvent> {
        self.events.pop_front()
    }

    /// Notes that the application is done with the partitions of [`GroupEvent::Revoked`].
    pub fn release<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if self.must_release() {
            self.stage.release();
            self.revoked_at.clear();
            self.set_busy(false, io);
            self.go_on(io);
        }
    }

    /// Commits these next offsets, each with the leader epoch of the last record before it, or -1. The outcome is a
    /// [`GroupEvent::Committed`]. A commit is retried until it is written or certainly refused. While the member joins, a
    /// commit for a partition that it has given up fails with `REBALANCE_IN_PROGRESS`.
    pub fn commit<F: Fx>(&mut self, offsets: &[(TopicPartition, i64, i32)], io: &mut ClientIo<'_, F>) -> CommitId {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        // It would be sent in the next generation, and could take back what the partition's new owner has committed.
        let is_late = offsets.iter().any(|(partition, ..)| !self.owned.contains(partition));
        if is_late && self.generation >= 0 && !self.stage.is_free() {
            let id = self.commits.next_id();
            self.events.push_back(GroupEvent::Committed(id, Err(ErrorCode::RebalanceInProgress)));
            return id;
        }
        let id =
            self.commits.add(offsets.iter().map(|(partition, offset, epoch)| (partition.clone(), (*offset, *epoch))));
        self.go_on(io);
        id
    }

    /// Commits the positions after the records polled so far, like the auto commit. That includes revoked partitions
    /// until they are released.
    pub fn commit_polled<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> CommitId {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let id = self.commits.add(self.positions());
        self.go_on(io);
        id
    }

    /// The positions after the records polled so far, for a commit in a transaction.
    pub fn polled(&self) -> Vec<(TopicPartition, i64, i32)> {
        self.positions().into_iter().map(|(partition, (offset, epoch))| (partition, offset, epoch)).collect()
    }

    /// This member, for a commit in a transaction (KIP-447).
    ///
    /// A member that has lost its generation names the one in which it got its partitions, which the coordinator refuses. A
    /// commit without a generation would count as that of a consumer outside of any group, and be accepted.
    pub fn metadata(&self) -> GroupMetadata {
        let is_lost = self.generation < 0;
        GroupMetadata {
            group: self.config.group.clone(),
            generation: if is_lost { self.last_generation } else { self.generation },
            member: if is_lost { &self.last_member } else { &self.member }.clone(),
            instance: self.config.instance.clone(),
        }
    }

    /// Reads the owned partitions again from their committed offsets, as after an aborted transaction.
    pub fn rewind<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        self.revoked_at.clear();
        for source in self.owned.take_sources() {
            self.consumer.remove(source);
        }
        self.go_on(io);
    }

    /// Revokes the partitions, as in a rebalance, and leaves the group. A static member keeps its place in the group.
    pub fn close<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if !std::mem::replace(&mut self.closing, true) && self.stage != Stage::Ended {
            io.fx.set_timer(CLOSE, self.config.close_timeout, self.config.close_timeout);
        }
        self.overrun = false;
        self.given = None;
        self.set_busy(false, io);
        self.abandon_rebalance(io);
        self.rejoin = true;
        self.go_on(io);
    }

    /// Moves the position of an owned partition. Has no effect if the partition is not owned.
    pub fn seek<F: Fx>(&mut self, partition: &TopicPartition, to: SeekTo, io: &mut ClientIo<'_, F>) {
        if let Some(source) = self.source(partition) {
            self.consumer.seek(source, to, io);
        } else if let Some(wish) = self.wish(partition) {
            wish.seek = Some(to);
        }
    }

    /// Pauses an owned partition: it returns no records until it is resumed or reassigned.
    pub fn pause(&mut self, partition: &TopicPartition) {
        if let Some(source) = self.source(partition) {
            self.consumer.pause(source);
        } else if let Some(wish) = self.wish(partition) {
            wish.pause = true;
        }
    }

    /// Resumes a paused partition.
    pub fn resume<F: Fx>(&mut self, partition: &TopicPartition, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if let Some(source) = self.source(partition) {
            self.consumer.resume(source);
            self.consumer.pump(io);
        } else if let Some(wish) = self.wish(partition) {
            wish.pause = false;
        }
    }

    /// The next offset to be polled of an owned partition. `None` until it is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<i64> {
        self.consumer.position(self.source(partition)?)
    }

    /// Whether every record of an owned partition up to its high watermark has been polled.
    pub fn is_at_end(&self, partition: &TopicPartition) -> bool {
        self.source(partition).is_some_and(|source| self.consumer.is_at_end(source))
    }

    /// The owned partitions, ascending.
    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.owned.partitions()
    }

    /// An owned partition that is not read until a seek, and why. See [`Consumer::failure`](crate::Consumer::failure).
    pub fn failure(&self) -> Option<(&TopicPartition, ErrorCode)> {
        self.owned.placed().find_map(|(partition, source)| Some((partition, self.consumer.failure(source)?)))
    }

    /// Sets `client.rack` for its fetches. See [`Consumer::set_rack`].
    pub fn set_rack(&mut self, rack: Option<Str>) {
        self.consumer.set_rack(rack);
    }

    /// The partition of a record with this `source`.
    pub fn partition_of(&self, source: u32) -> Option<&TopicPartition> {
        self.owned.partition_of(source)
    }

    /// The member id. Empty until the coordinator has given one.
    pub fn member(&self) -> &Str {
        &self.member
    }

    /// The generation, or with the consumer protocol the member epoch. -1 while the member is in none.
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// Whether the member has its assignment and no rebalance is due.
    pub fn is_stable(&self) -> bool {
        self.stage == Stage::Stable && !self.rejoin && self.given.is_none()
    }

    /// Whether the member is joining the next generation. A commit is then sent only after the rebalance, so an application that
    /// waits for it stops the partitions that a cooperative member keeps.
    pub fn is_rejoining(&self) -> bool {
        self.generation >= 0 && !self.stage.is_free() && !matches!(self.stage, Stage::Leaving | Stage::Ended)
    }

    /// Whether the member uses the consumer protocol.
    fn is_reconciled(&self) -> bool {
        self.config.protocol == GroupProtocol::Consumer
    }

    fn source(&self, partition: &TopicPartition) -> Option<u32> {
        self.owned.source(partition)
    }

    fn must_release(&self) -> bool {
        self.stage.must_release()
    }

    fn set_busy(&mut self, busy: bool, io: &mut DynClientIo<'_>) {
        match (std::mem::replace(&mut self.busy, busy), busy) {
            (false, true) => {
                io.fx.set_timer(POLL_INTERVAL, self.config.max_poll_interval, self.config.max_poll_interval)
            }
            (true, false) => io.fx.cancel_timer(POLL_INTERVAL),
            _ => {}
        }
    }

    fn timer(&mut self, id: TimerId, io: &mut DynClientIo<'_>) {
        match id {
            HEARTBEAT => self.heartbeat_due = true,
            RETRY => self.resting = false,
            AUTO_COMMIT => self.commits.auto_due = true,
            POLL_INTERVAL if self.busy => self.poll_overrun(io),
            CLOSE if self.stage != Stage::Ended => self.abandon(ErrorCode::RequestTimedOut, GroupEvent::Closed, io),
            _ => {}
        }
    }

    /// Begins the backoff before the next request.
    fn rest(&mut self, io: &mut DynClientIo<'_>) {
        let net = &self.config.consumer.net;
        if !std::mem::replace(&mut self.resting, true) {
            self.failures = crate::backoff::bump(self.failures, net.retry_backoff, net.retry_backoff_max);
            let (min, max) = crate::backoff::range(net.retry_backoff, net.retry_backoff_max, self.failures);
            io.fx.set_timer(RETRY, min, max);
        }
    }

    fn set_heartbeat(&mut self, after: Span, io: &mut DynClientIo<'_>) {
        self.heartbeat_due = false;
        io.fx.set_timer(HEARTBEAT, after, after);
    }
}
