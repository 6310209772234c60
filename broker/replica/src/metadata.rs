//! Applies the committed metadata: topics and partitions are created, led, followed and deleted.

use tribunal_common::{
    DynIo, Fx, Io, Obs, PartitionState, SaferPath, TopicIdPartition, TruncationMode, erase, guard, planted,
};
use tribunal_contract::{ConnId, Disk, Effects, SortedMap, SortedSet, Span};
use tribunal_log::LogConfig;
use tribunal_protocol::Uuid;
use tribunal_records::TimestampType;

use crate::checkpoints::Opened;
use crate::leader::Leading;
use crate::partition::{Following, Partition, Phase, Role, TopicSettings};
use crate::replicas::{Replicas, arm_lag_timer, start_sync};

impl Replicas {
    /// Sets a topic's name and settings. The caller must do so before it applies the topic's partitions.
    pub fn set_topic<D: Disk, F: Fx>(&mut self, topic: Uuid, settings: TopicSettings, io: &mut Io<'_, D, F>) {
        erase!(io);
        *self.unnoted_changes += 1;
        let replicas = self.replicas_of(topic);
        for &at in &replicas {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            partition.min_insync_replicas = settings.min_insync_replicas;
            partition.flush = settings.flush;
            let before = *partition.log.config();
            let config = log_config(&settings, before.index_interval_bytes);
            partition.log.set_config(LogConfig { gaps: config.gaps || before.gaps, ..config });
        }
        self.names.insert(settings.name.clone(), topic);
        self.topics.insert(topic, settings);
        for at in replicas {
            self.watch_dirt(at, io);
        }
    }

    /// The dense indexes of this broker's replicas of a topic, in the order of their partitions.
    fn replicas_of(&self, topic: Uuid) -> Vec<u32> {
        self.index.of_topic(topic).collect()
    }

    /// Applies the committed state of a partition. A state older than the known one is ignored: the answer to
    /// AlterPartition may arrive before the record.
    pub fn apply<D: Disk, F: Fx>(&mut self, state: &PartitionState, io: &mut Io<'_, D, F>) {
        erase!(io);
        let count = self.partition_counts.entry(state.partition.topic).or_default();
        if state.partition.partition >= *count {
            *count = state.partition.partition.saturating_add(1);
            self.topics_version += 1;
        }
        if self.offline {
            return;
        }
        let existing = self.index.get(&state.partition).copied();
        if !state.replicas.contains(&self.me) {
            if existing.is_some() {
                self.delete(state.partition, io);
            }
            return;
        }
        let at = match existing {
            Some(at) => at,
            None => match self.create(state.partition, io) {
                Some(at) => at,
                None => return,
            },
        };
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        if state.partition_epoch == partition.partition_epoch && state.replicas != partition.replicas {
            // The answer to AlterPartition has brought this version before, and does not name the replicas. A reassignment
            // may have begun just before it.
            partition.replicas.clone_from(&state.replicas);
            if let Role::Leader(leading) = &mut partition.role {
                leading.reassign(self.me, &state.replicas);
                self.after_isr_change(at, io);
            }
            return;
        }
        if state.partition_epoch <= partition.partition_epoch && guard!(io.cfg.bugs, OldPartitionState) {
            return;
        }
        let new_epoch = state.leader_epoch > partition.leader_epoch;
        let old_leader = partition.leader;
        partition.replicas.clone_from(&state.replicas);
        partition.isr.clone_from(&state.isr);
        partition.partition_epoch = state.partition_epoch;
        partition.leader = state.leader;
        partition.leader_epoch = state.leader_epoch;
        if !new_epoch {
            if let Role::Leader(leading) = &mut partition.role {
                // The proposal was made under an older partition epoch, so the controller has granted or refused it by
                // now.
                leading.pending = None;
                leading.reassign(self.me, &state.replicas);
                self.after_isr_change(at, io);
            }
            return;
        }
        if old_leader != self.me && old_leader >= 0 {
            self.fetcher_remove(old_leader, at);
        }
        if state.leader == self.me {
            self.lead(at, io);
        } else {
            self.follow(at, old_leader, io);
        }
        // The old leader's fetcher may have waited until this partition was durable.
        self.fetcher_run(old_leader, io);
    }

    /// Removes all replicas of a deleted topic.
    pub fn remove_topic<D: Disk, F: Fx>(&mut self, topic: Uuid, io: &mut Io<'_, D, F>) {
        erase!(io);
        let ids: Vec<_> = self.index.keys().filter(|id| id.topic == topic).copied().collect();
        for id in ids {
            self.delete(id, io);
        }
        self.partition_counts.remove(&topic);
        self.flush_intervals.remove(&topic);
        self.topics_version += 1;
        if let Some(settings) = self.topics.remove(&topic)
            && self.names.get(&settings.name) == Some(&topic)
        {
            self.names.remove(&settings.name);
            self.notices.deleted.push((settings.name, topic));
        }
    }

    fn lead(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let start = partition.log.end_offset();
        if planted!(io.cfg.bugs, LostProducers) {
            partition.log.expire_producers(io.now, i64::MIN);
        }
        partition.role = Role::Leader(Leading::new(self.me, &partition.replicas, partition.log.start_offset(), start));
        partition.log.assign_epoch(partition.leader_epoch, start);
        io.fx.observe(Obs::LeaderStarted { partition: partition.id, epoch: partition.leader_epoch, end: start });
        if (partition.must_flush() || partition.log.unsynced_cut().is_some())
            && let Err(error) = start_sync(partition, at, io)
        {
            return self.fail(&error, io);
        }
        if !self.lag_timer {
            self.lag_timer = true;
            arm_lag_timer(io);
        }
        // A consumer that fetches from a follower, or in an older epoch, may have parked a fetch here. It must learn of
        // the change.
        self.after_isr_change(at, io);
        self.recheck_all(at, io);
    }

    fn follow(&mut self, at: u32, old_leader: i32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let leader = partition.leader;
        io.fx.observe(Obs::FollowerStarted { partition: partition.id, epoch: partition.leader_epoch, leader });
        if planted!(io.cfg.bugs, Kip101)
            && let Err(error) = partition.truncate(partition.high_watermark, io)
        {
            return self.fail(&error, io);
        }
        // KAFKA-7164: without the bug, even a leader that has not changed is asked again, because it may have led and
        // followed others meanwhile.
        let agreed = leader == old_leader && planted!(io.cfg.bugs, Kafka7164);
        partition.role = Role::Follower(Following { phase: Phase::Fetch, agreed });
        let phase = first_phase(partition, io.cfg.truncation);
        partition.role = Role::Follower(Following { phase, agreed });
        self.recheck_all(at, io);
        if leader >= 0 {
            self.fetcher_add(leader, at, io);
        }
    }

    fn create(&mut self, id: TopicIdPartition, io: &mut DynIo<'_>) -> Option<u32> {
        let settings = self.topics.get(&id.topic)?;
        let config = log_config(settings, io.cfg.log.index_interval_bytes);
        let at = self.partitions.len() as u32;
        let opened = self.checkpoints.open_log(id, &settings.name, config, io);
        let Opened { log, high_watermark, new } = match opened {
            Ok(opened) => opened,
            Err(error) => {
                self.fail(&error, io);
                return None;
            }
        };
        io.fx.observe(Obs::HighWatermark { partition: id, value: high_watermark, leader: false });
        let written_start = self.checkpoints.written_start(&settings.name, id.partition);
        self.partitions.push(Some(Partition {
            id,
            topic: settings.name.clone(),
            internal: crate::coordinator_log::is_internal(&settings.name),
            log,
            high_watermark,
            written_start,
            writes_start_later: !io.cfg.bugs.takes(SaferPath::CrashAfterDeletion),
            replicas: Vec::new(),
            isr: Vec::new(),
            leader: -1,
            leader_epoch: -1,
            partition_epoch: -1,
            role: Role::Follower(Following { phase: Phase::Fetch, agreed: false }),
            min_insync_replicas: settings.min_insync_replicas,
            flush: settings.flush,
            flush_intervals: self.flush_intervals.get(&id.topic).copied().unwrap_or_default(),
            held_from: self.holds_writes.then_some(0),
            since_sync: Span::ZERO,
            append_watchers: Vec::new(),
            sessions: Vec::new(),
            commit_watchers: Vec::new(),
            retention_waits: false,
            guards: SortedMap::new(),
        }));
        self.index.insert(id, at);
        self.watch_dirt(at, io);
        // The file that names the folder's owner should not stay in the page cache for long.
        if let Some(partition) = self.partitions[at as usize].as_mut().filter(|_| new)
            && let Err(error) = start_sync(partition, at, io)
        {
            self.fail(&error, io);
        }
        Some(at)
    }

    fn delete(&mut self, id: TopicIdPartition, io: &mut DynIo<'_>) {
        let Some(at) = self.index.remove(&id) else { return };
        self.notice(at);
        let Some(leader) = self.partitions[at as usize].as_ref().map(|partition| partition.leader) else { return };
        self.fetcher_remove(leader, at);
        let Some(mut partition) = self.partitions[at as usize].take() else { return };
        self.alter.forget(at);
        self.checkpoints.forget(&partition.topic, id.partition);
        let watchers: SortedSet<ConnId> =
            partition.append_watchers.drain(..).chain(partition.commit_watchers.drain(..)).collect();
        partition.log.close(io.disk);
        let deleted = self.folders.delete(&partition.topic, id.partition, io);
        io.fx.observe(Obs::LogDeleted { log: id });
        self.fetcher_run(leader, io);
        for conn in watchers {
            self.recheck(conn, io);
        }
        self.recheck_deletions(io);
        self.wake_consumers(at, io);
        for conn in partition.sessions {
            self.tell_session(conn, at, io);
        }
        if let Err(error) = deleted {
            return self.fail(&format_args!("put a deleted partition's folder out of use: {error}"), io);
        }
        self.write_forgotten(io);
        // An orderly shutdown may have waited for this log.
        self.close_log(at, io);
    }
}

/// The first step of a follower in a new epoch, and the next step after an error.
pub(crate) fn first_phase(partition: &Partition, mode: TruncationMode) -> Phase {
    match mode {
        // An empty log agrees with any other.
        TruncationMode::Lookup if !partition.has_agreed() && partition.log.latest_epoch().is_some() => Phase::Lookup,
        TruncationMode::Lookup | TruncationMode::Fetch => Phase::Fetch,
    }
}

fn log_config(settings: &TopicSettings, index_interval_bytes: u32) -> LogConfig {
    LogConfig {
        segment_bytes: settings.segment_bytes,
        segment_ms: settings.segment_ms,
        index_interval_bytes,
        retention_ms: settings.retention_ms,
        retention_bytes: settings.retention_bytes,
        max_message_bytes: settings.max_message_bytes,
        timestamp_type: match settings.log_append_time {
            true => TimestampType::LogAppendTime,
            false => TimestampType::CreateTime,
        },
        compact: settings.cleanup_policy.compacts(),
        gaps: settings.may_have_gaps || settings.cleanup_policy.compacts(),
        delete: settings.cleanup_policy.deletes(),
        min_compaction_lag_ms: settings.min_lag_ms,
        max_compaction_lag_ms: settings.max_lag_ms,
        ..LogConfig::default()
    }
}
