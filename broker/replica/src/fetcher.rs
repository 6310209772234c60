//! The follower's side: one fetch at a time to each leader, for all partitions that this broker follows there.

use tribunal_common::{BrokerConfig, Bugs, DynIo, Fx, Io, Obs, TopicIdPartition, erase, guard, lanes, rare, timers};
use tribunal_contract::{Derived, Disk, Effects, NodeId, TimerId};
use tribunal_log::LogError;
use tribunal_protocol::messages::fetch_request::{FetchRequest, FetchTopic, ReplicaState};
use tribunal_protocol::messages::fetch_response::{FetchResponse, PartitionData};
use tribunal_protocol::{Bytes, ErrorCode, RequestBody};
use tribunal_records::validate;

use crate::fetcher_session::{FetcherSession, name};
use crate::metadata::first_phase;
use crate::partition::{Partition, Phase, Role};
use crate::replicas::{Replicas, start_sync};

/// The Fetch version between brokers: topic ids, replica state, divergence.
pub(crate) const FETCH_VERSION: i16 = 17;

/// The partitions followed at one leader, and the requests in flight to it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Fetcher {
    /// The dense indexes of the partitions, ordered by topic id and partition.
    pub(crate) partitions: Vec<u32>,
    /// The partitions of the fetch in flight, with the offsets that it asks from.
    fetching: Option<Vec<Asked>>,
    /// The partitions of the lookup in flight.
    pub(crate) looking_up: Option<Vec<Asked>>,
    /// Whether it is known that no partition needs a lookup. Otherwise each of thousands of changes would look at them all.
    pub(crate) no_lookups: Derived<bool>,
    /// What the leader was told, if there are so many partitions that a fetch session pays.
    pub(crate) session: FetcherSession,
    /// Whether the leader failed to answer. Nothing is sent until the backoff is over.
    backoff: bool,
}

impl Fetcher {
    /// Notes that a fetch of these partitions is in flight.
    pub(crate) fn sent(&mut self, leader: i32, asked: Vec<Asked>, io: &mut DynIo<'_>) {
        self.fetching = Some(asked);
        let timeout = io.cfg.replica_socket_timeout();
        io.fx.set_timer(call_timer(leader), timeout, timeout);
    }

    fn has_session(&self, cfg: &BrokerConfig) -> bool {
        self.session.is_open() || cfg.follows_in_session(self.partitions.len())
    }
}

/// The state of a partition at the time of a request. The answer counts only if this state has not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Asked {
    pub(crate) at: u32,
    pub(crate) leader_epoch: i32,
    pub(crate) end: i64,
    pub(crate) phase: Phase,
}

impl Replicas {
    /// Begins to follow a partition at `leader`.
    pub(crate) fn fetcher_add(&mut self, leader: i32, at: u32, io: &mut DynIo<'_>) {
        let id_of = |at: &u32| self.partitions[*at as usize].as_ref().map(|partition| partition.id);
        let fetcher = self.fetchers.entry(leader).or_default();
        if let Err(place) = fetcher.partitions.binary_search_by_key(&id_of(&at), id_of) {
            fetcher.partitions.insert(place, at);
        }
        fetcher.session.note(at);
        *fetcher.no_lookups &= !self.partitions[at as usize].as_ref().is_some_and(|one| one.is_in(Phase::Lookup));
        self.fetcher_run(leader, io);
    }

    /// Stops following a partition at `leader`. An answer in flight is then ignored.
    pub(crate) fn fetcher_remove(&mut self, leader: i32, at: u32) {
        let id_of = |at: &u32| self.partitions[*at as usize].as_ref().map(|partition| partition.id);
        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            if let Ok(place) = fetcher.partitions.binary_search_by_key(&id_of(&at), id_of) {
                fetcher.partitions.remove(place);
            }
            fetcher.session.note(at);
        }
    }

    /// Sends to this leader every request that is due, unless one of its kind is already in flight.
    pub(crate) fn fetcher_run(&mut self, leader: i32, io: &mut DynIo<'_>) {
        let Some(fetcher) = self.fetchers.get(&leader) else { return };
        if fetcher.backoff || self.is_stopped() {
            return;
        }
        let (fetch, lookup) = (fetcher.fetching.is_none(), fetcher.looking_up.is_none());
        let session = fetcher.has_session(io.cfg);
        if lookup {
            self.send_lookup(leader, io);
        }
        if fetch && session {
            self.send_changes(leader, io);
        } else if fetch {
            // The list is put back, because no flush changes it.
            let partitions = self.fetchers.get_mut(&leader).map(|fetcher| std::mem::take(&mut fetcher.partitions));
            let partitions = partitions.unwrap_or_default();
            self.flush_first(&partitions, io);
            if let Some(fetcher) = self.fetchers.get_mut(&leader) {
                fetcher.partitions = partitions;
            }
            self.send_fetch(leader, io);
        }
    }

    /// Begins the syncs that must complete before a fetch:
    ///
    /// 1. With `flush.messages=1` a fetch tells the leader that everything before the fetch offset is durable. For a
    ///    log that was recovered, or that this broker led until now, that does not hold yet.
    /// 2. A truncation must be durable before other records follow it. Otherwise a power loss could bring back some of
    ///    the truncated records among those fetched since.
    pub(crate) fn flush_first(&mut self, partitions: &[u32], io: &mut DynIo<'_>) {
        for &at in partitions {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let fetches = matches!(&partition.role, Role::Follower(following) if following.phase == Phase::Fetch);
            if fetches && !partition.may_fetch() {
                if let Err(error) = start_sync(partition, at, io) {
                    return self.fail(&error, io);
                }
                if !partition.may_fetch() {
                    set_phase(partition, Phase::Flush);
                }
            }
        }
    }

    fn send_fetch(&mut self, leader: i32, io: &mut DynIo<'_>) {
        let Some(fetcher) = self.fetchers.get(&leader) else { return };
        let mut topics: Vec<FetchTopic> = Vec::with_capacity(1);
        let mut asked = Vec::with_capacity(fetcher.partitions.len());
        for &at in &fetcher.partitions {
            let Some(partition) = self.partitions[at as usize].as_ref() else { continue };
            let Role::Follower(following) = &partition.role else { continue };
            match following.phase {
                Phase::Fetch => {}
                // All partitions wait for this sync, as in Kafka, where the fetcher thread itself flushes. If the fetch
                // left this partition out, it would wait until that fetch returned, and the leader may park the fetch.
                Phase::Flush => return,
                Phase::Backoff | Phase::FindStart | Phase::Lookup => continue,
            }
            let (state, wanted) = partition.next_fetch(at, io.cfg);
            asked.push(state);
            name(&mut topics, partition.id, wanted);
        }
        if asked.is_empty() {
            return;
        }
        let request = FetchRequest { topics, ..self.fetch_request(io.cfg) };
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        let peer = NodeId(leader as u32);
        if io.net.call(io.fx, peer, lanes::REPLICA_FETCH, FETCH_VERSION, RequestBody::Fetch(request)) {
            fetcher.sent(leader, asked, io);
        }
    }

    /// A fetch without partitions and without a session.
    pub(crate) fn fetch_request(&self, cfg: &BrokerConfig) -> FetchRequest {
        FetchRequest {
            replica_state: ReplicaState { replica_id: self.me, replica_epoch: self.broker_epoch },
            max_wait_ms: cfg.replica_fetch_wait.as_millis() as i32,
            min_bytes: cfg.replica_fetch_min_bytes,
            max_bytes: cfg.replica_response_bytes,
            ..Default::default()
        }
    }

    /// Handles the leader's answer to this follower's fetch.
    pub fn on_fetched<D: Disk, F: Fx>(&mut self, leader: i32, response: FetchResponse, io: &mut Io<'_, D, F>) {
        erase!(io);
        let is_stopped = self.is_stopped();
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        let Some(asked) = fetcher.fetching.take() else { return };
        if is_stopped {
            return;
        }
        if response.error_code != 0 {
            fetcher.session.forget();
            return self.fetcher_back_off(leader, io);
        }
        let session = fetcher.session.is_open().then_some((response.session_id, response.responses.is_empty()));
        let (mut failed, mut next) = (false, 0);
        for topic in response.responses {
            for data in topic.partitions {
                let id = TopicIdPartition { topic: topic.topic_id, partition: data.partition_index };
                let asked = if session.is_some() {
                    self.take_told(leader, id)
                } else {
                    // Leaders answer in the order of the request, so the next partition is usually the one.
                    let is_it = |asked: &Asked| self.partitions[asked.at as usize].as_ref().is_some_and(|p| p.id == id);
                    let is_next = asked.get(next).is_some_and(is_it);
                    let place = if is_next { Some(next) } else { asked.iter().position(is_it) };
                    next = place.map_or(next, |place| place + 1);
                    place.map(|place| asked[place])
                };
                if let Some(asked) = asked.filter(|asked| self.still_asked(leader, asked, io.cfg.bugs)) {
                    failed |= self.fetched(asked.at, data, io).is_err();
                }
            }
        }
        if let (Some((id, is_quiet)), Some(fetcher)) = (session, self.fetchers.get_mut(&leader)) {
            fetcher.session.answered(id, is_quiet);
        }
        if self.offline {
            return;
        }
        if failed {
            arm_backoff(leader, io);
        }
        self.fetcher_run(leader, io);
    }

    /// The state in which a session last asked for a partition.
    fn take_told(&mut self, leader: i32, id: TopicIdPartition) -> Option<Asked> {
        let at = *self.index.get(&id)?;
        self.prefetch_replica(at);
        self.fetchers.get_mut(&leader)?.session.take(at)
    }

    /// Whether the partition is still in the state in which the request was sent.
    pub(crate) fn still_asked(&self, leader: i32, asked: &Asked, bugs: Bugs) -> bool {
        self.partitions[asked.at as usize].as_ref().is_some_and(|partition| {
            let Role::Follower(following) = &partition.role else { return false };
            (following.phase == asked.phase || !guard!(bugs, AnswerInOldPhase))
                && (partition.leader == leader || !guard!(bugs, AnswerOfOldLeader))
                && (partition.leader_epoch == asked.leader_epoch || !guard!(bugs, AnswerOfOldEpoch))
                && (partition.log.end_offset() == asked.end || !guard!(bugs, AnswerForOldEnd))
        })
    }

    fn fetched(&mut self, at: u32, data: PartitionData, io: &mut DynIo<'_>) -> Result<(), Delayed> {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return Ok(()) };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => {
                set_phase(partition, Phase::FindStart);
                self.expect_lookups();
                return Ok(());
            }
            _ => {
                set_phase(partition, Phase::Backoff);
                return Err(Delayed);
            }
        }
        if data.diverging_epoch.end_offset >= 0 {
            let cut =
                partition.truncation_point(data.diverging_epoch.epoch, data.diverging_epoch.end_offset, io.cfg.bugs);
            if let Err(error) = partition.truncate(cut.offset, io) {
                self.fail(&error, io);
            }
            return Ok(());
        }
        if data.log_start_offset >= partition.log.end_offset() {
            // A power loss could bring back some of the segments that the cleaner replaces, and recovery would cut at the hole.
            if partition.log.is_swapping() {
                set_phase(partition, Phase::Backoff);
                return Err(Delayed);
            }
            match forget_all(partition, io) {
                Ok(false) => {}
                // The records of this answer are fetched again, once the truncation is durable.
                Ok(true) => return Ok(()),
                Err(error) => {
                    self.fail(&error, io);
                    return Ok(());
                }
            }
        }
        if let Some(records) = data.records.filter(|records| !records.is_empty()) {
            let segments = partition.log.segment_base_offsets().count();
            if rare!(io, TinySegment)
                && let Err(error) = partition.log.roll(io.disk)
            {
                self.fail(&error, io);
                return Ok(());
            }
            if let Err(error) = begin_within_batch(partition, &records, io) {
                self.fail(&error, io);
                return Ok(());
            }
            let id = partition.id;
            let fx = &mut *io.fx;
            let appended = partition.log.append_as_follower(records, io.disk, |header| {
                fx.observe(crate::appended(id, header));
            });
            if let Err(error) = appended {
                if partition.log.is_failed() {
                    self.fail(&error, io);
                    return Ok(());
                }
                // The leader sent bytes that are not a batch, or not the next one. Nothing was written. Ask again after
                // the backoff.
                set_phase(partition, Phase::Backoff);
                return Err(Delayed);
            }
            let rolled = partition.log.segment_base_offsets().count() != segments;
            if rolled {
                io.fx.observe(Obs::SegmentRolled { log: id });
            }
            let flushes = partition.must_flush();
            if flushes {
                // The next fetch tells the leader that these records are durable, so they must be synced first.
                set_phase(partition, Phase::Flush);
            }
            if (rolled || flushes)
                && let Err(error) = start_sync(partition, at, io)
            {
                self.fail(&error, io);
                return Ok(());
            }
            if rolled {
                self.watch_dirt(at, io);
            }
        }
        let Some(partition) = self.partitions[at as usize].as_mut() else { return Ok(()) };
        if data.log_start_offset > partition.reported_start() {
            self.follow_log_start(at, data.log_start_offset, io);
        }
        if let Some(partition) = self.partitions[at as usize].as_mut() {
            partition.follow_high_watermark(data.high_watermark, io);
        }
        Ok(())
    }

    fn follow_log_start(&mut self, at: u32, start: i64, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let start = start.min(partition.log.end_offset());
        if partition.log.delete_records_before(start) {
            io.fx.observe(Obs::LogStart { log: partition.id, start, emptied: false });
        }
        self.keep_log_start(at, io);
    }

    /// Handles a failed call to a leader.
    pub(crate) fn on_fetch_failed<D: Disk, F: Fx>(&mut self, leader: i32, io: &mut Io<'_, D, F>) {
        erase!(io);
        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            fetcher.fetching = None;
            fetcher.session.forget();
            self.fetcher_back_off(leader, io);
        }
    }

    /// Handles `FETCHER_CALL`: a leader has not answered in time.
    pub(crate) fn fetcher_timed_out(&mut self, index: i32, io: &mut DynIo<'_>) {
        let (leader, lookup) = (index / 2, index % 2 == 1);
        let peer = NodeId(leader as u32);
        if lookup {
            io.net.abandon(io.fx, peer, lanes::EPOCH_LOOKUP);
            self.on_lookup_failed(leader, io);
        } else if self.fetchers.get(&leader).is_some_and(|fetcher| fetcher.fetching.is_some()) {
            io.net.abandon(io.fx, peer, lanes::REPLICA_FETCH);
            self.on_fetch_failed(leader, io);
        }
    }

    pub(crate) fn fetcher_back_off(&mut self, leader: i32, io: &mut DynIo<'_>) {
        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            fetcher.backoff = true;
            arm_backoff(leader, io);
        }
    }

    /// Handles `FETCHER_BACKOFF`: sends again.
    pub(crate) fn fetcher_backoff_over(&mut self, leader: i32, io: &mut DynIo<'_>) {
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        (fetcher.backoff, *fetcher.no_lookups) = (false, false);
        fetcher.session.note_all();
        for &at in &fetcher.partitions {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let next = first_phase(partition, io.cfg.truncation);
            if let Some(following) = partition.following_mut()
                && following.phase == Phase::Backoff
            {
                following.phase = next;
            }
        }
        self.fetcher_run(leader, io);
    }
}

/// An error: the partition waits for the backoff.
pub(crate) struct Delayed;

pub(crate) fn set_phase(partition: &mut Partition, phase: Phase) {
    if let Some(following) = partition.following_mut() {
        following.phase = phase;
    }
}

/// The timer of a call to a leader. Fetches have even indexes and lookups odd ones, because both may be in flight.
fn call_timer(leader: i32) -> TimerId {
    TimerId { class: timers::FETCHER_CALL, index: leader as u32 * 2 }
}

pub(crate) fn lookup_timer(leader: i32) -> TimerId {
    TimerId { class: timers::FETCHER_CALL, index: leader as u32 * 2 + 1 }
}

pub(crate) fn arm_backoff(leader: i32, io: &mut DynIo<'_>) {
    let backoff = io.cfg.replica_fetch_backoff;
    io.fx.set_timer(TimerId { class: timers::FETCHER_BACKOFF, index: leader as u32 }, backoff, backoff);
}

/// Discards the whole log if the leader's log begins at or after its end. A leader answers for no epoch below its first
/// offset, so nobody can tell whether these records agree with the leader's. A crash must not bring back records that
/// differ. Returns whether anything was discarded.
fn forget_all(partition: &mut Partition, io: &mut DynIo<'_>) -> Result<bool, LogError> {
    // A log whose last records are from the present leader agrees with it to the end.
    let is_current = partition.log.latest_epoch() == Some(partition.leader_epoch);
    let agreed = if is_current { partition.log.end_offset() } else { partition.high_watermark };
    let forgotten = partition.log.forget_all(agreed, io.disk)?;
    if forgotten {
        let start = partition.log.start_offset();
        io.fx.observe(Obs::LogStart { log: partition.id, start, emptied: true });
        partition.follow_high_watermark(start, io);
    }
    Ok(forgotten)
}

/// Moves the start of an empty log back to the base offset of the first batch that the leader sends. DeleteRecords may
/// have moved the leader's log start into a batch, and a batch is always sent whole (KIP-107).
/// [`Replicas::follow_log_start`] then moves the start forward again.
fn begin_within_batch(partition: &mut Partition, records: &Bytes, io: &mut DynIo<'_>) -> Result<(), LogError> {
    let end = partition.log.end_offset();
    if partition.log.start_offset() != end {
        return Ok(());
    }
    let Ok(first) = validate(records) else { return Ok(()) };
    let base = first.base_offset;
    if base >= end || first.next_offset() <= end {
        return Ok(());
    }
    partition.log.truncate_fully_and_start_at(base, io.disk)?;
    if partition.high_watermark > base {
        partition.high_watermark = base;
        io.fx.observe(Obs::HighWatermark { partition: partition.id, value: base, leader: false });
    }
    io.fx.observe(Obs::LogStart { log: partition.id, start: base, emptied: true });
    Ok(())
}
