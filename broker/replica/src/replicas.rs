//! All partition replicas of one broker.

use tribunal_common::{
    DynIo, FlushIntervals, FlushPolicy, Fx, Io, Obs, PartitionIndex, TopicIdPartition, erase, planted, syncs, timers,
};
use tribunal_contract::{
    ConnId, Derived, Disk, DiskError, Effects, IndexedMap, SortedMap, SortedSet, Span, SyncOp, TimerId,
};
use tribunal_log::LogError;
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::by_conn::ByConn;
use crate::checkpoints::Checkpoints;
use crate::coordinator_log::Notices;
use crate::deletion::ParkedDeletion;
use crate::expiry::{PRODUCER_EXPIRY, arm_retention};
use crate::fetcher::Fetcher;
use crate::flush::{FLUSH_SCHEDULER, arm_flush_scheduler};
use crate::folders::Folders;
use crate::follower_sessions::FollowerSession;
use crate::isr::AlterIsr;
use crate::parked_fetch::ParkedFetch;
use crate::partition::{Partition, Phase, Role, TopicSettings};
use crate::produce::ParkedProduce;
use crate::sessions::Sessions;

/// The part of a broker's committed metadata that the ISR depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BrokerLiveness {
    /// The epoch of its current registration.
    pub epoch: i64,
    /// Whether it is unfenced and not shutting down. A fenced or stopping broker must not join an ISR (KIP-841).
    pub active: bool,
}

/// All partition replicas of one broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replicas {
    pub(crate) me: i32,
    /// The partitions by dense index, which names the partition in syncs. An index is never reused within an
    /// incarnation, so that the sync of a deleted partition is not taken for another's.
    pub(crate) partitions: Vec<Option<Partition>>,
    pub(crate) index: PartitionIndex,
    pub(crate) topics: IndexedMap<Uuid, TopicSettings>,
    /// Those of the topics that have had any.
    pub(crate) flush_intervals: SortedMap<Uuid, FlushIntervals>,
    /// Whether appends wait for a stalled or slow disk.
    pub(crate) holds_writes: bool,
    pub(crate) names: IndexedMap<Str, Uuid>,
    /// The number of partitions of each topic, whether this broker has replicas of it or not.
    pub(crate) partition_counts: IndexedMap<Uuid, i32>,
    /// A number that changes with every topic or partition that is created or deleted.
    pub(crate) topics_version: u64,
    pub(crate) brokers: IndexedMap<i32, BrokerLiveness>,
    /// The fetchers, by the broker id of the leader.
    pub(crate) fetchers: IndexedMap<i32, Fetcher>,
    /// A number that rises whenever a followed partition may have changed without a note to its fetcher: by a sync, by retention or
    /// by a setting. While it stays, an idle fetcher need not look at its partitions.
    pub(crate) unnoted_changes: Derived<u64>,
    /// The parked fetches, boxed so that the map moves pointers and not whole requests.
    pub(crate) parked_fetches: ByConn<ParkedFetch>,
    pub(crate) parked_produces: ByConn<ParkedProduce>,
    pub(crate) parked_deletions: ByConn<ParkedDeletion>,
    pub(crate) sessions: Sessions,
    pub(crate) follower_sessions: IndexedMap<ConnId, FollowerSession>,
    pub(crate) alter: AlterIsr,
    /// The broker epoch of this broker. -1 until it is registered.
    pub(crate) broker_epoch: i64,
    /// The broker id of the active controller, if known.
    pub(crate) controller: Option<i32>,
    pub(crate) checkpoints: Checkpoints,
    /// The time from the next retention check to the first producer expiry check. Zero once that has its timer.
    pub(crate) first_expiry: Span,
    pub(crate) folders: Folders,
    pub(crate) offline: bool,
    /// What has changed since the coordinators were last told.
    pub(crate) notices: Notices,
    /// Whether the lag timer is set.
    pub(crate) lag_timer: bool,
    /// Whether the cleaner's timer is set.
    pub(crate) cleaner_timer: bool,
    /// The number of the next guard of a transaction.
    pub(crate) next_guard: u32,
}

impl Replicas {
    /// Opens the log directory. There is no partition yet: the logs are opened as the metadata names them.
    pub fn open<D: Disk, F: Fx>(io: &mut Io<'_, D, F>) -> Replicas {
        erase!(io);
        let first_expiry = arm_retention(io.cfg.producer_id_expiration_check, io);
        arm_flush_scheduler(io);
        let checkpoints = Checkpoints::open(io);
        let folders = Folders::open(io);
        let failed = folders.as_ref().err().copied().or(checkpoints.failure());
        let mut replicas = Replicas {
            me: io.cfg.node_id,
            partitions: Vec::new(),
            index: PartitionIndex::default(),
            topics: IndexedMap::new(),
            flush_intervals: SortedMap::new(),
            holds_writes: false,
            names: IndexedMap::new(),
            partition_counts: IndexedMap::new(),
            topics_version: 1,
            brokers: IndexedMap::new(),
            fetchers: IndexedMap::new(),
            unnoted_changes: Derived::default(),
            parked_fetches: ByConn::new(),
            parked_produces: ByConn::new(),
            parked_deletions: ByConn::new(),
            sessions: Sessions::default(),
            follower_sessions: IndexedMap::new(),
            alter: AlterIsr::default(),
            broker_epoch: -1,
            controller: None,
            checkpoints,
            first_expiry,
            folders: folders.unwrap_or_default(),
            offline: false,
            notices: Notices::default(),
            lag_timer: false,
            cleaner_timer: false,
            next_guard: 0,
        };
        if let Some(error) = failed {
            replicas.fail(&format_args!("open the log directory: {error}"), io);
        }
        replicas
    }

    /// Whether the log directory has failed.
    pub fn is_offline(&self) -> bool {
        self.offline
    }

    /// Whether nothing may be written any more: the directory has failed, or a shutdown has begun.
    pub(crate) fn is_stopped(&self) -> bool {
        self.offline || self.is_closing()
    }

    /// All replicas, for invariants and reports.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.partitions.iter().flatten()
    }

    /// The replica of a partition, if this broker has it.
    #[inline]
    pub fn get(&self, id: TopicIdPartition) -> Option<&Partition> {
        self.index.get(&id).and_then(|&at| self.partitions[at as usize].as_ref())
    }

    /// The id of the topic with this name.
    pub fn topic_id(&self, name: &str) -> Option<Uuid> {
        self.names.get(name).copied()
    }

    /// The broker epoch of this broker's registration. -1 until it is registered.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch
    }

    /// Notes that this broker was registered under `epoch`.
    pub fn set_broker_epoch(&mut self, epoch: i64) {
        self.broker_epoch = epoch;
    }

    /// Notes the current controller. `None` if it is unknown.
    pub fn set_controller<D: Disk, F: Fx>(&mut self, controller: Option<i32>, io: &mut Io<'_, D, F>) {
        erase!(io);
        if self.controller != controller {
            self.controller = controller;
            self.alter_send(io);
        }
    }

    /// Notes the committed state of a broker. `None` if it is not registered.
    pub fn set_broker(&mut self, broker: i32, liveness: Option<BrokerLiveness>) {
        match liveness {
            Some(liveness) => self.brokers.insert(broker, liveness),
            None => self.brokers.remove(&broker),
        };
    }

    /// The error for a partition that this broker does not have: another broker has it, or there is none. `unknown` is
    /// the error for topics that do not exist.
    pub(crate) fn not_here(&self, topic: Option<Uuid>, partition: i32, unknown: ErrorCode) -> ErrorCode {
        match topic.and_then(|topic| self.partition_counts.get(&topic)) {
            Some(&count) if (0..count).contains(&partition) => ErrorCode::NotLeaderOrFollower,
            Some(_) => ErrorCode::UnknownTopicOrPartition,
            None => unknown,
        }
    }

    /// Handles a change of the ISR, the pending ISR or the assignment: the high watermark may advance, and parked
    /// produces may end.
    pub(crate) fn after_isr_change(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        partition.advance_high_watermark(io);
        self.recheck_commit(at, io);
    }

    /// Takes the log directory offline after a write or sync of a log has failed. It is unknown which of the data is on
    /// disk, so nothing more is written, served or acknowledged from this directory (KAFKA-10778).
    pub(crate) fn fail(&mut self, why: &dyn core::fmt::Display, io: &mut DynIo<'_>) {
        if !self.offline && !planted!(io.cfg.bugs, Kafka10778) {
            self.offline = true;
            self.notices.partitions.extend(self.partitions.iter().flatten().filter(|p| p.internal).map(|p| p.id));
            self.partitions.iter_mut().flatten().for_each(|partition| partition.unreadable(io));
            io.fx.observe(Obs::LogDirOffline { why: Str::from(why.to_string()) });
            let waiting: SortedSet<ConnId> =
                self.parked_fetches.keys().chain(self.parked_produces.keys()).copied().collect();
            for conn in waiting {
                self.recheck(conn, io);
            }
            self.recheck_deletions(io);
            self.fail_sessions(io);
        }
    }

    /// Handles `Event::Synced` of class `PARTITION_LOG`, `CHECKPOINT` or `LOG_DIRECTORY`.
    pub fn on_synced<D: Disk, F: Fx>(&mut self, op: SyncOp, result: Result<(), DiskError>, io: &mut Io<'_, D, F>) {
        erase!(io);
        match op.class {
            syncs::CHECKPOINT => return self.on_checkpoint_synced(op, result, io),
            syncs::LOG_DIRECTORY => return self.on_directory_synced(result, io),
            _ => {}
        }
        *self.unnoted_changes += 1;
        let at = op.index;
        let Some(partition) = self.partitions.get_mut(at as usize).and_then(Option::as_mut) else { return };
        let start = partition.log.synced_start();
        match partition.log.synced(op, result, io.disk) {
            Err(error) => self.fail(&error, io),
            Ok(None) => {}
            Ok(Some(_)) => {
                if (partition.must_flush()
                    || partition.log.unsynced_cut().is_some()
                    || partition.log.synced_start() != partition.log.start()
                    || partition.log.cleaning_awaits_sync())
                    && let Err(error) = start_sync(partition, at, io)
                {
                    return self.fail(&error, io);
                }
                if partition.log.synced_start() != start {
                    self.log_start_kept(at, io);
                }
                if io.cfg.flushes_indexes() {
                    self.recheck_append(at, io);
                }
                self.flushed(at, io);
                self.clean_on(at, io);
                self.close_log(at, io);
            }
        }
    }

    fn flushed(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let durable = partition.may_fetch();
        match &mut partition.role {
            Role::Leader(_)
                if partition.flush == FlushPolicy::EveryWrite || partition.flush_intervals.messages.is_some() =>
            {
                self.after_isr_change(at, io)
            }
            Role::Leader(_) if partition.held_from.is_some() => self.after_isr_change(at, io),
            Role::Leader(_) => {}
            Role::Follower(following) if following.phase == Phase::Flush && durable => {
                following.phase = Phase::Fetch;
                let leader = partition.leader;
                self.fetcher_run(leader, io);
            }
            Role::Follower(_) => {}
        }
    }

    /// Handles timers of classes `REPLICA_LAG`, `*_PARKED`, `FETCHER_*`, `ALTER_PARTITION`,
    /// `CHECKPOINT`, `LOG_STARTS`, `FOLDER_DELETE` and `RETENTION`.
    pub fn on_timer<D: Disk, F: Fx>(&mut self, id: TimerId, io: &mut Io<'_, D, F>) {
        erase!(io);
        match id.class {
            timers::REPLICA_LAG => self.check_lag(io),
            timers::FETCH_PARKED => self.fetch_waited(id.index, io),
            timers::PRODUCE_PARKED => self.produce_waited(id.index, io),
            timers::FETCHER_BACKOFF => self.fetcher_backoff_over(id.index as i32, io),
            timers::FETCHER_CALL => self.fetcher_timed_out(id.index as i32, io),
            timers::ALTER_PARTITION => self.alter_timer(io),
            timers::CHECKPOINT => self.write_checkpoints(io),
            timers::LOG_STARTS => self.log_starts_due(io),
            timers::DELETION_PARKED => self.answer_deletions(Some(id), io),
            timers::FOLDER_DELETE => self.remove_folder(id.index, io),
            timers::CLEANER => self.clean(io),
            timers::RETENTION if id == PRODUCER_EXPIRY => self.expire_producers(io),
            timers::RETENTION if id == FLUSH_SCHEDULER => self.flush_old_logs(io),
            timers::RETENTION => self.apply_retention(io),
            _ => {}
        }
    }

    fn check_lag(&mut self, io: &mut DynIo<'_>) {
        self.count_sessions();
        let mut leads = false;
        for at in 0..self.partitions.len() as u32 {
            let Some(Role::Leader(leading)) =
                self.partitions[at as usize].as_mut().map(|partition| &mut partition.role)
            else {
                continue;
            };
            leads = true;
            for follower in &mut leading.followers {
                follower.ticks = follower.ticks.saturating_add(1).min(8);
            }
            self.maybe_shrink(at, io);
        }
        self.lag_timer = leads;
        if leads {
            arm_lag_timer(io);
        }
    }
}

/// Begins a sync round of the partition's log, if none is in flight and there is unsynced data. The leader epochs are
/// written first. If that fails, the log directory has failed.
pub(crate) fn start_sync(partition: &mut Partition, at: u32, io: &mut DynIo<'_>) -> Result<(), LogError> {
    if !partition.log.is_syncing() && partition.log.unsynced() {
        partition.since_sync = Span::ZERO;
        partition.log.start_sync(SyncOp { class: syncs::PARTITION_LOG, index: at }, io.disk)?;
        if partition.has_reached_flush_messages() && io.cfg.flushes_indexes() {
            partition.log.sync_indexes_in_turn();
        }
    }
    Ok(())
}

pub(crate) fn arm_lag_timer(io: &mut DynIo<'_>) {
    let period = tribunal_contract::Span::from_nanos(io.cfg.replica_lag.as_nanos() / 2);
    io.fx.set_timer(TimerId { class: timers::REPLICA_LAG, index: 0 }, period, period);
}
