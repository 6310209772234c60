//! Groups as a tenant of the coordinator runtime.

use tribunal_common::{BrokerConfig, Bugs, DynIo, Fx, Io, Obs, SaferPath, Ticket, TopicIdPartition, erase, timers};
use tribunal_contract::{Caller, ConnId, Derived, Disk, SortedMap, Span};
use tribunal_groups::{Alarm, Context, Groups, NO_TIMINGS, Out, Reply, Then, Timings, Topics, Write};
use tribunal_protocol::{Bytes, ErrorCode, GroupRecord, ResponseBody, Str, Uuid};
use tribunal_records::{BatchBuilder, BatchHeader, BatchOptions, ControlType};
use tribunal_replica::{OFFSETS_TOPIC, Replicas, WrittenMarker};

use crate::gather::Gather;
use crate::runtime::{Runtime, as_answer};
use crate::tenant::{At, Steps, Tenant, Timers};

/// The size in bytes at which a batch is given up, far above any usual `max.message.bytes`. Each record repeats the group id, so
/// a small request can ask for gigabytes.
const MAX_BATCH: usize = 16 << 20;

/// The cluster's topics, as the replicas of a broker know them.
#[derive(Debug)]
pub(crate) struct Known<'a>(pub(crate) &'a Replicas);

impl Topics for Known<'_> {
    fn version(&self) -> u64 {
        self.0.topics_version()
    }

    fn find(&self, name: &str) -> Option<(Uuid, i32)> {
        let id = self.0.topic_id(name)?;
        Some((id, self.0.partition_count(name))).filter(|(_, partitions)| *partitions > 0)
    }

    fn name(&self, topic: Uuid) -> Option<&Str> {
        self.0.topic_name(topic)
    }

    fn names(&self) -> Box<dyn Iterator<Item = &Str> + '_> {
        Box::new(self.0.topic_names())
    }
}

/// The group coordinator of one broker.
pub type Coordinator = Runtime<Groups>;

/// What groups share in a coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct GroupsShared {
    /// The answers that are collected from parts for several groups.
    pub(crate) gathers: SortedMap<ConnId, Gather>,
    /// Time limits that differ from the broker's.
    pub(crate) timings: Timings,
    pub(crate) room: Derived<crate::room::Room>,
}

impl Coordinator {
    /// The groups of a partition, if this broker coordinates them now. For invariants and reports.
    pub fn groups(&self, partition: i32) -> Option<&Groups> {
        self.state(partition)
    }

    /// Answers a request about several groups once all parts are there.
    pub(crate) fn finish_gather(&mut self, conn: ConnId, replicas: &Replicas, io: &mut DynIo<'_>) {
        finish(&mut self.shared.gathers, conn, replicas, io);
    }

    /// Replaces the time limits of the groups that have their own.
    pub fn set_timings(&mut self, timings: Timings) {
        self.shared.timings = timings;
    }

    /// The error for a marker, if the partition accepts none: until this broker coordinates the groups of the partition,
    /// it would not notice the end of their offsets. `None` for a topic without groups.
    pub fn refuses_marker(&self, topic: &str, partition: i32) -> Option<ErrorCode> {
        let serves = || self.shards.get(&partition).is_some_and(|shard| shard.ready().is_ok());
        (topic == OFFSETS_TOPIC && !serves()).then_some(ErrorCode::NotLeaderOrFollower)
    }

    /// Handles a marker in the log of a partition: the offsets of its transaction become committed, or are dropped.
    pub fn marker_written<D: Disk, F: Fx>(
        &mut self,
        marker: &WrittenMarker,
        replicas: &mut Replicas,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        if &*marker.topic != OFFSETS_TOPIC {
            return;
        }
        let Some(shard) = self.shards.get_mut(&marker.partition) else { return };
        let then = Then::Ended { counts: shard.state.end_transaction(marker.producer_id, marker.commit) };
        self.park(marker.partition, marker.end, then, io);
        self.perform(marker.partition, Steps::default(), replicas, io);
    }

    /// Forgets the collected answer for a closed connection. The client's members stay until their sessions end.
    pub fn on_conn_down(&mut self, conn: ConnId) {
        self.shared.gathers.remove(&conn);
    }
}

impl Tenant for Groups {
    type Alarm = Alarm;
    type Then = Then;
    type Reply = Reply;
    type Shared = GroupsShared;

    const TOPIC: &'static str = OFFSETS_TOPIC;
    const TIMERS: Timers =
        Timers { load: timers::COORDINATOR_LOAD, write: timers::COORDINATOR_WRITE, expiry: timers::OFFSET_EXPIRY };

    fn begin(id: TopicIdPartition, epoch: i32) -> Groups {
        // No other coordinator gives out ids with this prefix. A recreated topic has another id.
        let topic = id.topic.0 as u32;
        Groups::new(Str::from(format!("{topic:08x}-{:04x}-{epoch:08x}", id.partition)))
    }

    fn class(alarm: &Alarm) -> u8 {
        match alarm {
            Alarm::Session { .. } => timers::GROUP_SESSION,
            Alarm::Join { .. } | Alarm::Sync { .. } | Alarm::Rebalance { .. } => timers::GROUP_REBALANCE,
        }
    }

    fn patience(cfg: &BrokerConfig) -> Span {
        cfg.groups.commit_timeout
    }

    fn expiry_period(cfg: &BrokerConfig) -> Span {
        cfg.groups.offsets_retention_check
    }

    fn replay(&mut self, header: &BatchHeader, key: Bytes, value: Option<Bytes>) -> Option<bool> {
        let record = GroupRecord::decode(key, value).ok()??;
        if header.attributes.is_transactional() {
            self.replay_in_transaction(header.producer_id, record);
            return Some(true);
        }
        Some(Groups::replay(self, record))
    }

    fn replay_control(&mut self, header: &BatchHeader, key: Option<Bytes>) {
        let kind = key.and_then(|key| ControlType::from_key(&key));
        if let Some(ControlType::Commit | ControlType::Abort) = kind {
            self.end_transaction(header.producer_id, kind == Some(ControlType::Commit));
        }
    }

    fn loaded_obs(&self, partition: TopicIdPartition, epoch: i32) -> Option<Obs> {
        let (groups, static_members) = (self.iter().count() as u32, self.static_members());
        Some(Obs::CoordinatorLoaded { partition, epoch, groups, static_members })
    }

    fn unloaded_obs(partition: TopicIdPartition, epoch: i32) -> Option<Obs> {
        Some(Obs::CoordinatorUnloaded { partition, epoch })
    }

    fn loaded<D: Disk, F: Fx>(&mut self, _: At, shared: &mut GroupsShared, io: &Io<'_, D, F>) -> Steps<Groups> {
        step(io, &shared.timings, |cx, out| self.loaded(cx, out))
    }

    fn on_alarm<D: Disk, F: Fx>(
        &mut self,
        alarm: &Alarm,
        _: At,
        shared: &mut GroupsShared,
        replicas: &Replicas,
        io: &Io<'_, D, F>,
    ) -> Steps<Groups> {
        step(io, &shared.timings, |cx, out| self.on_alarm(alarm, &Known(replicas), cx, out))
    }

    fn expire<D: Disk, F: Fx>(&mut self, _: At, _: &mut GroupsShared, io: &Io<'_, D, F>) -> Steps<Groups> {
        step(io, NO_TIMINGS, |cx, out| Groups::expire(self, cx, out))
    }

    fn topics_deleted<D: Disk, F: Fx>(&mut self, topics: &[(Str, Uuid)], io: &Io<'_, D, F>) -> Steps<Groups> {
        step(io, NO_TIMINGS, |_, out| Groups::topics_deleted(self, topics, out))
    }

    fn report_safer_paths<F: Fx>(&mut self, fx: &mut F) {
        self.safer_paths().report(fx);
    }

    fn appended(&mut self, then: &Then) {
        Groups::appended(self, then);
    }

    fn committed<D: Disk, F: Fx>(
        &mut self,
        then: Then,
        _: At,
        _: &mut GroupsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Groups> {
        step(io, NO_TIMINGS, |cx, out| self.committed(then, cx, out))
    }

    fn refused<D: Disk, F: Fx>(
        &mut self,
        then: Then,
        error: ErrorCode,
        _: At,
        shared: &mut GroupsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Groups> {
        step(io, &shared.timings, |cx, out| self.refused(then, as_answer(error), cx, out))
    }

    fn too_late(then: &mut Then, error: ErrorCode) -> Option<(Ticket, Reply)> {
        then.too_late(error)
    }

    fn unload(&mut self, error: ErrorCode, _: At, _: &mut GroupsShared) -> Steps<Groups> {
        let mut out = Out::default();
        Groups::unload(self, error, &mut out);
        steps(out, 0, Bugs::NONE)
    }

    fn deliver<D: Disk, F: Fx>(
        shared: &mut GroupsShared,
        ticket: Ticket,
        reply: Reply,
        replicas: &Replicas,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        let body: ResponseBody = match reply {
            Reply::Join(response) => response.into(),
            Reply::Sync(response) => response.into(),
            Reply::Heartbeat(response) => response.into(),
            Reply::Leave(response) => response.into(),
            Reply::ConsumerHeartbeat(response) => response.into(),
            Reply::Commit(response) => response.into(),
            Reply::TransactionalCommit(response) => response.into(),
            Reply::OffsetDelete(response) => response.into(),
            part @ (Reply::Fetch(_) | Reply::Delete(_)) => {
                let Some(gather) = shared.gathers.get_mut(&ticket.conn) else { return };
                gather.add(ticket.part, part);
                return finish(&mut shared.gathers, ticket.conn, replicas, io);
            }
        };
        io.net.reply(io.fx, ticket.conn, body);
    }
}

fn finish(gathers: &mut SortedMap<ConnId, Gather>, conn: ConnId, replicas: &Replicas, io: &mut DynIo<'_>) {
    if gathers.get(&conn).is_some_and(|gather| gather.missing == 0)
        && let Some(gather) = gathers.remove(&conn)
    {
        io.net.reply(io.fx, conn, gather.finish(replicas));
    }
}

/// Performs one step of the machine.
fn step<'a, D: Disk, F: Fx>(
    io: &Io<'a, D, F>,
    timings: &'a Timings,
    act: impl FnOnce(Context<'a>, &mut Out),
) -> Steps<Groups> {
    let mut out = Out::default();
    act(context(io, timings), &mut out);
    steps(out, io.now.as_millis(), io.cfg.bugs)
}

/// The input of every step of the machine.
pub(crate) fn context<'a, D: Disk, F: Fx>(io: &Io<'a, D, F>, timings: &'a Timings) -> Context<'a> {
    let (now_ms, cfg, bugs) = (io.now.as_millis(), &io.cfg.groups, io.cfg.bugs);
    Context { now_ms, cfg, timings, bugs, caller: Caller::default() }
}

/// The outputs of a step of the machine, with its records as batches.
pub(crate) fn steps(mut out: Out, now_ms: i64, bugs: Bugs) -> Steps<Groups> {
    if !bugs.takes(SaferPath::FencedByDeposed) {
        out.fence_at_once();
    }
    let writes = out.writes.into_iter().map(|write| (batch(&write, now_ms), write.then));
    Steps { observed: out.observed, alarms: out.alarms, replies: out.replies, writes: writes.collect() }
}

fn batch(write: &Write, now_ms: i64) -> Result<Option<Bytes>, ErrorCode> {
    if write.records.is_empty() {
        return Ok(None);
    }
    let options = match write.then {
        // Without sequence numbers, as Kafka's coordinator writes them.
        Then::TransactionalCommit { producer: (producer_id, producer_epoch), .. } => {
            BatchOptions { transactional: true, producer_id, producer_epoch, ..BatchOptions::default() }
        }
        _ => BatchOptions::default(),
    };
    let mut builder = BatchBuilder::new(options);
    for record in &write.records {
        let (key, value) = record.encode().map_err(|_| ErrorCode::MessageTooLarge)?;
        builder.append(now_ms, Some(&key), value.as_deref(), &[]);
        if builder.size() > MAX_BATCH {
            return Err(ErrorCode::MessageTooLarge);
        }
    }
    Ok(Some(builder.build()))
}
