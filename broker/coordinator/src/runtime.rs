//! The coordinator of one broker: its shards, and their writes.

use std::collections::VecDeque;

use tribunal_common::{DynIo, Fx, Io, Obs, erase, planted};
use tribunal_contract::{Disk, Effects, IndexedMap, Span, TimerId};
use tribunal_protocol::{Bytes, ErrorCode, Str};
use tribunal_replica::{Notices, Replicas};

use crate::alarms::Alarms;
use crate::partition_of;
use crate::shard::{Parked, Phase, Shard};
use crate::tenant::{At, Steps, Tenant};

/// The number of bytes of a log that are read in one step.
const LOAD_BYTES: usize = 1 << 20;
/// The time after which a read that has failed is tried again.
const READ_AGAIN: Span = Span::from_secs(1);

/// The coordinator of one broker. It has a shard for each partition of the tenant's internal topic that the broker
/// leads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Runtime<T: Tenant> {
    pub(crate) shards: IndexedMap<i32, Shard<T>>,
    alarms: Alarms<T>,
    pub(crate) shared: T::Shared,
    expires: bool,
}

impl<T: Tenant> Default for Runtime<T> {
    fn default() -> Runtime<T> {
        Runtime { shards: IndexedMap::new(), alarms: Alarms::default(), shared: Default::default(), expires: false }
    }
}

impl<T: Tenant> Runtime<T> {
    /// Each partition that is loading or loaded: its id, its leader epoch, and whether all its writes are committed.
    pub fn partitions(&self) -> impl Iterator<Item = (tribunal_common::TopicIdPartition, i32, bool)> {
        self.shards.values().map(|shard| (shard.id, shard.epoch, shard.parked.is_empty()))
    }

    /// The high watermark that a partition waits for: to commit its oldest write, or to begin serving.
    pub fn awaited_offset(&self, partition: i32) -> Option<i64> {
        let shard = self.shards.get(&partition)?;
        match shard.phase {
            Phase::Catching => Some(shard.end),
            Phase::Serving => Some(shard.parked.front()?.required),
            _ => None,
        }
    }

    /// The state that a successor would load from these segments of a partition.
    pub fn replayed(&self, partition: i32, segments: &[Bytes], bugs: tribunal_common::Bugs) -> Option<T> {
        let mut shard = Shard::<T>::new(self.shards.get(&partition)?.id, 0, 0, 0);
        segments.iter().try_for_each(|batches| shard.replay(batches.clone(), 0, bugs).map(drop)).ok()?;
        Some(shard.state)
    }

    /// The state of a partition, if this broker coordinates it now. For invariants and reports.
    pub fn state(&self, partition: i32) -> Option<&T> {
        self.shards.get(&partition).filter(|shard| shard.phase == Phase::Serving).map(|shard| &shard.state)
    }

    /// The partition and the alarm that a timer stands for. `None` for any other timer. For reports.
    pub fn alarm(&self, timer: TimerId) -> Option<&(i32, T::Alarm)> {
        self.alarms.get(timer)
    }

    /// The identity and the state of each partition that this broker coordinates now, ascending. For invariants.
    pub fn states(&self) -> impl Iterator<Item = (At, &T)> {
        self.shards.values().filter(|shard| shard.phase == Phase::Serving).map(|shard| (shard.at(), &shard.state))
    }

    /// The partition whose shard serves a group or a transactional id.
    pub(crate) fn serving(&self, key: &Str, replicas: &Replicas) -> Result<i32, ErrorCode> {
        let count = replicas.partition_count(T::TOPIC);
        if count == 0 {
            return Err(ErrorCode::NotCoordinator);
        }
        let partition = partition_of(key, count);
        self.shards.get(&partition).ok_or(ErrorCode::NotCoordinator)?.ready()?;
        Ok(partition)
    }

    /// Handles the replicas' notices: shards begin, end and advance, and forget deleted topics.
    pub fn follow<D: Disk, F: Fx>(&mut self, notices: &Notices, replicas: &mut Replicas, io: &mut Io<'_, D, F>) {
        erase!(io);
        for &id in &notices.partitions {
            let mine = replicas.topic_name(id.topic).is_some_and(|name| &**name == T::TOPIC);
            let found =
                replicas.get(id).filter(|partition| mine && partition.leading().is_some() && !replicas.is_offline());
            let leads = found.map(|partition| {
                // A new leader's own high watermark may be behind that of the last one.
                let stale = planted!(io.cfg.bugs, Redpanda5090);
                let end = if stale { partition.high_watermark } else { partition.log.end_offset() };
                (partition.leader_epoch, partition.log.start_offset(), end)
            });
            let current = self.shards.get(&id.partition).map(|shard| (shard.id, shard.epoch));
            if current.is_some() && current != leads.map(|(epoch, ..)| (id, epoch)) {
                // A notice about a deleted topic must not end the shard of its successor.
                if current.is_some_and(|(shard, _)| shard == id) || leads.is_some() {
                    self.unload(id.partition, replicas, io);
                }
            }
            match leads {
                None => {}
                Some((epoch, start, end)) if !self.shards.contains_key(&id.partition) => {
                    self.shards.insert(id.partition, Shard::new(id, epoch, start, end));
                    self.load(id.partition, replicas, io);
                }
                Some(_) => self.advance(id.partition, replicas, io),
            }
        }
        if notices.deleted.is_empty() {
            return;
        }
        for partition in self.all_serving() {
            if let Some(shard) = self.shards.get_mut(&partition) {
                let steps = shard.state.topics_deleted(&notices.deleted, io);
                self.perform(partition, steps, replicas, io);
            }
        }
    }

    /// The partitions whose shards serve.
    fn all_serving(&self) -> Vec<i32> {
        let serving = self.shards.iter().filter(|(_, shard)| shard.phase == Phase::Serving);
        serving.map(|(&partition, _)| partition).collect()
    }

    /// Reads a part of a shard's log.
    fn load(&mut self, partition: i32, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        let Some(shard) = self.shards.get_mut(&partition) else { return };
        let before = shard.phase;
        let (Phase::Loading(from) | Phase::Unread(from)) = before else { return };
        if from < shard.end {
            let read = replicas.read_internal(shard.id, (from, shard.end), LOAD_BYTES, io);
            let replayed = read.and_then(|batches| shard.replay(batches, from, io.cfg.bugs));
            shard.phase = match replayed {
                Ok((next, _)) if next > from => Phase::Loading(next),
                // No other replica takes over from the only one, and its disk may recover.
                Err(ErrorCode::KafkaStorageError) if !replicas.is_offline() => Phase::Unread(from),
                // The log has records here, but none can be read, so the log is damaged.
                Ok(_) | Err(_) => Phase::Failed,
            };
            let why = match (shard.phase, replayed) {
                (Phase::Failed, _) => {
                    Some("it is damaged, so this broker does not coordinate what is in it".to_owned())
                }
                (Phase::Unread(_), _) if shard.phase != before => Some(
                    "a read has failed, so this broker does not coordinate what is in it until one succeeds".to_owned(),
                ),
                (_, Ok((next, odd @ 1..))) => {
                    Some(format!("{odd} rotten or unknown records before offset {next} are skipped"))
                }
                _ => None,
            };
            if let Some(why) = why {
                io.fx.observe(tribunal_common::Obs::RecordsUnread { log: shard.id, from, why: Str::from(why) });
            }
            let timer = TimerId { class: T::TIMERS.load, index: partition as u32 };
            let pause = if matches!(shard.phase, Phase::Unread(_)) { READ_AGAIN } else { Span::from_nanos(1) };
            return io.fx.set_timer(timer, pause, pause);
        }
        shard.phase = Phase::Catching;
        self.advance(partition, replicas, io);
    }

    /// Checks whether the high watermark has moved: loading may be complete, and writes may be committed.
    fn advance(&mut self, partition: i32, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        let Some(shard) = self.shards.get_mut(&partition) else { return };
        let mut steps = Steps::default();
        if shard.phase == Phase::Catching && high_watermark(shard, replicas) >= shard.end {
            shard.phase = Phase::Serving;
            steps = shard.state.loaded(shard.at(), &mut self.shared, io);
            if let Some(loaded) = shard.state.loaded_obs(shard.id, shard.epoch) {
                io.fx.observe(loaded);
            }
            if !self.expires {
                self.expires = true;
                arm_expiry::<T>(io);
            }
        }
        if shard.phase == Phase::Serving {
            self.perform(partition, steps, replicas, io);
        }
    }

    fn unload(&mut self, partition: i32, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        let Some(mut shard) = self.shards.remove(&partition) else { return };
        let mut replies = Vec::new();
        for mut parked in shard.parked.drain(..) {
            replies.extend(T::too_late(&mut parked.then, ErrorCode::NotCoordinator));
        }
        let steps = shard.state.unload(ErrorCode::NotCoordinator, shard.at(), &mut self.shared);
        shard.state.report_safer_paths(io.fx);
        replies.extend(steps.replies);
        for class in [T::TIMERS.load, T::TIMERS.write] {
            io.fx.cancel_timer(TimerId { class, index: partition as u32 });
        }
        if shard.phase == Phase::Serving
            && let Some(unloaded) = T::unloaded_obs(shard.id, shard.epoch)
        {
            io.fx.observe(unloaded);
        }
        for (alarm, _) in steps.alarms {
            self.alarms.set(partition, alarm, None, io);
        }
        for (ticket, reply) in replies {
            T::deliver(&mut self.shared, ticket, reply, replicas, io);
        }
    }

    /// Performs the outputs of a step of a shard's state, and of the steps that follow from it.
    pub(crate) fn perform(&mut self, partition: i32, steps: Steps<T>, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        self.emit(partition, steps, replicas, io);
        loop {
            let Some(shard) = self.shards.get_mut(&partition) else { return };
            shard.state.report_safer_paths(io.fx);
            if shard.parked.is_empty() {
                return io.fx.cancel_timer(TimerId { class: T::TIMERS.write, index: partition as u32 });
            }
            let committed = high_watermark(shard, replicas);
            let Some(parked) = shard.parked.pop_front_if(|parked| parked.required <= committed) else { return };
            let mut steps = shard.state.committed(parked.then, shard.at(), &mut self.shared, io);
            steps.observed.iter_mut().for_each(|observed| place(observed, parked.required));
            self.emit(partition, steps, replicas, io);
        }
    }

    /// Performs the outputs of a step, and then those that handle the refusal of its writes.
    fn emit(&mut self, partition: i32, first: Steps<T>, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        let mut refusals = VecDeque::new();
        let mut next = Some(first);
        while let Some(steps) = next {
            for observed in steps.observed {
                io.fx.observe(observed);
            }
            for (alarm, after) in steps.alarms {
                self.alarms.set(partition, alarm, after, io);
            }
            for (ticket, reply) in steps.replies {
                T::deliver(&mut self.shared, ticket, reply, replicas, io);
            }
            for (batch, then) in steps.writes {
                refusals.extend(self.write(partition, batch, then, replicas, io));
            }
            next = refusals.pop_front();
        }
    }

    /// Appends the records of a write. If they are refused, handles the refusal at once.
    fn write(
        &mut self,
        partition: i32,
        batch: Result<Option<Bytes>, ErrorCode>,
        then: T::Then,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Option<Steps<T>> {
        let shard = self.shards.get_mut(&partition)?;
        let appended = match batch {
            Ok(None) => Ok(shard.end),
            Ok(Some(batch)) => replicas.append_internal(shard.id, shard.epoch, batch, io),
            Err(error) => Err(error),
        };
        match appended {
            Ok(required) => {
                self.park(partition, required, then, io);
                None
            }
            Err(error) => Some(shard.state.refused(then, error, shard.at(), &mut self.shared, io)),
        }
    }

    /// Notes that the records of a write are in the log. They are committed when the high watermark is `required`.
    pub(crate) fn park(&mut self, partition: i32, required: i64, then: T::Then, io: &mut DynIo<'_>) {
        let Some(shard) = self.shards.get_mut(&partition) else { return };
        shard.end = required;
        shard.state.appended(&then);
        if shard.parked.is_empty() {
            arm_write::<T>(partition, io);
        }
        let periods_left = T::periods(&then, io.cfg);
        shard.parked.push_back(Parked { required, then, periods_left });
    }

    /// Handles timers of the tenant's classes.
    pub fn on_timer<D: Disk, F: Fx>(&mut self, id: TimerId, replicas: &mut Replicas, io: &mut Io<'_, D, F>) {
        erase!(io);
        if id.class == T::TIMERS.load {
            return self.load(id.index as i32, replicas, io);
        }
        if id.class == T::TIMERS.write {
            return self.write_waited(id.index as i32, replicas, io);
        }
        if id.class == T::TIMERS.expiry {
            return self.expire(replicas, io);
        }
        let Some((partition, alarm)) = self.alarms.take(id.index) else { return };
        let Some(shard) = self.shards.get_mut(&partition) else { return };
        let steps = shard.state.on_alarm(&alarm, shard.at(), &mut self.shared, replicas, io);
        self.perform(partition, steps, replicas, io);
    }

    fn expire(&mut self, replicas: &mut Replicas, io: &mut DynIo<'_>) {
        self.expires = !self.shards.is_empty();
        if self.expires {
            arm_expiry::<T>(io);
        }
        for partition in self.all_serving() {
            if let Some(shard) = self.shards.get_mut(&partition) {
                let steps = shard.state.expire(shard.at(), &mut self.shared, io);
                self.perform(partition, steps, replicas, io);
            }
        }
    }

    /// Handles slow writes: a client that has waited for all its periods gets an error.
    fn write_waited(&mut self, partition: i32, replicas: &Replicas, io: &mut DynIo<'_>) {
        let Some(shard) = self.shards.get_mut(&partition) else { return };
        let mut late = Vec::new();
        for parked in &mut shard.parked {
            match parked.periods_left {
                0 => late.extend(T::too_late(&mut parked.then, ErrorCode::CoordinatorNotAvailable)),
                _ => parked.periods_left -= 1,
            }
        }
        if !shard.parked.is_empty() {
            arm_write::<T>(partition, io);
        }
        if let Some(path) = T::SAFER_TIMEOUT.filter(|path| !late.is_empty() && io.cfg.bugs.takes(*path)) {
            path.report(io.fx);
        }
        for (ticket, reply) in late {
            T::deliver(&mut self.shared, ticket, reply, replicas, io);
        }
    }
}

/// Adds the log end offset of the coordinator's partition to an observation about a record.
fn place(observed: &mut Obs, log_end: i64) {
    if let Obs::GenerationStarted { end, .. } | Obs::OffsetCommitted { end, .. } = observed {
        *end = log_end;
    }
}

fn high_watermark<T: Tenant>(shard: &Shard<T>, replicas: &Replicas) -> i64 {
    let led = replicas.get(shard.id).filter(|partition| partition.leader_epoch == shard.epoch);
    led.map_or(-1, |partition| partition.high_watermark)
}

/// The error for a client whose records the log refuses.
pub(crate) fn as_answer(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::NotEnoughReplicas | ErrorCode::UnknownTopicOrPartition | ErrorCode::RequestTimedOut => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError | ErrorCode::UnknownTopicId => {
            ErrorCode::NotCoordinator
        }
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => ErrorCode::UnknownServerError,
        // Such as the error for the epoch of a fenced producer.
        error => error,
    }
}

fn arm_write<T: Tenant>(partition: i32, io: &mut DynIo<'_>) {
    let timeout = T::patience(io.cfg);
    io.fx.set_timer(TimerId { class: T::TIMERS.write, index: partition as u32 }, timeout, timeout);
}

fn arm_expiry<T: Tenant>(io: &mut DynIo<'_>) {
    let period = T::expiry_period(io.cfg);
    io.fx.set_timer(TimerId { class: T::TIMERS.expiry, index: 0 }, period, period);
}
