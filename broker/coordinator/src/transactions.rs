//! Transactions on the runtime.

use tribunal_common::{
    BrokerConfig, Fx, Io, Obs, SaferPath, Ticket, TopicIdPartition, TransactionState, erase, timers,
};
use tribunal_contract::{ConnId, Disk, SortedMap, Span};
use tribunal_protocol::{Bytes, ErrorCode, ResponseBody, Str, TransactionRecord};
use tribunal_records::{BatchBuilder, BatchHeader, BatchOptions};
use tribunal_replica::{Replicas, TRANSACTIONS_TOPIC};
use tribunal_transactions::{Alarm, Context, Entry, Out, Reply, State, Then, Transactions, Write};

use crate::markers::Sender;
use crate::runtime::{Runtime, as_answer};
use crate::tenant::{At, Steps, Tenant, Timers};
use crate::transaction_requests::{Gather, one_transaction};

/// The transaction coordinator of one broker.
pub type TransactionCoordinator = Runtime<Transactions>;

/// The state that the shards of transactions share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TransactionsShared {
    /// Answers that are made of the parts of several transactions.
    pub(crate) gathers: SortedMap<ConnId, Gather>,
    /// Markers on their way to leaders.
    pub(crate) sender: Sender,
    /// A producer id that no producer has.
    spare_id: Option<i64>,
    /// Whether a producer needed an id and there was none.
    wants_id: bool,
    /// The cluster's level of `transaction.version`.
    level: i16,
}

impl TransactionCoordinator {
    /// Forgets the collected answer for a closed connection.
    pub fn on_conn_down(&mut self, conn: ConnId) {
        self.shared.gathers.remove(&conn);
    }

    /// Whether the coordinator has no producer id at hand. If one is missing already, `Some(true)`.
    pub fn lacks_id(&self) -> Option<bool> {
        self.shared.spare_id.is_none().then_some(self.shared.wants_id)
    }

    /// Gives the coordinator a producer id that no producer has.
    pub fn give_id(&mut self, producer_id: i64) {
        self.shared.spare_id = Some(producer_id);
        self.shared.wants_id = false;
    }

    /// Tells the coordinator the cluster's level of `transaction.version`.
    pub fn set_level(&mut self, level: i16) {
        self.shared.level = level;
    }
}

impl Tenant for Transactions {
    type Alarm = Alarm;
    type Then = Then;
    type Reply = Reply;
    type Shared = TransactionsShared;

    const TOPIC: &'static str = TRANSACTIONS_TOPIC;
    const TIMERS: Timers =
        Timers { load: timers::TRANSACTION_LOAD, write: timers::TRANSACTION_WRITE, expiry: timers::TRANSACTION_EXPIRY };
    const SAFER_TIMEOUT: Option<SaferPath> = Some(SaferPath::StalledTransactionLog);

    fn begin(_: TopicIdPartition, _: i32) -> Transactions {
        Transactions::default()
    }

    fn class(_: &Alarm) -> u8 {
        timers::TRANSACTION_TIMEOUT
    }

    fn patience(cfg: &BrokerConfig) -> Span {
        cfg.groups.commit_timeout
    }

    fn periods(then: &Then, cfg: &BrokerConfig) -> u64 {
        let Then::Move { to, .. } = then else { return 1 };
        if cfg.bugs.takes(SaferPath::StalledTransactionLog) {
            return 1;
        }
        // Kafka waits for the transaction's timeout, which is a minute by default: longer than clients wait.
        let timeout_ms = to.timeout_ms.max(1) as u64;
        timeout_ms.div_ceil(Self::patience(cfg).as_millis().max(1))
    }

    fn expiry_period(cfg: &BrokerConfig) -> Span {
        cfg.transactions.expiration_interval
    }

    fn replay(&mut self, _: &BatchHeader, key: Bytes, value: Option<Bytes>) -> Option<bool> {
        Transactions::replay(self, TransactionRecord::decode(key, value).ok()??).then_some(true)
    }

    fn replay_control(&mut self, _: &BatchHeader, _: Option<Bytes>) {}

    fn loaded_obs(&self, _: TopicIdPartition, _: i32) -> Option<Obs> {
        None
    }

    fn unloaded_obs(_: TopicIdPartition, _: i32) -> Option<Obs> {
        None
    }

    fn loaded<D: Disk, F: Fx>(
        &mut self,
        at: At,
        shared: &mut TransactionsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Transactions> {
        let mut observed: Vec<Obs> = self.iter().map(|(id, known)| moved(id, &known.entry)).collect();
        let mut steps = step(at, shared, io, |cx, out| self.loaded(cx, out));
        steps.observed.append(&mut observed);
        steps
    }

    fn on_alarm<D: Disk, F: Fx>(
        &mut self,
        alarm: &Alarm,
        at: At,
        shared: &mut TransactionsShared,
        _: &Replicas,
        io: &Io<'_, D, F>,
    ) -> Steps<Transactions> {
        step(at, shared, io, |cx, out| self.on_alarm(alarm, cx, out))
    }

    fn expire<D: Disk, F: Fx>(
        &mut self,
        at: At,
        shared: &mut TransactionsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Transactions> {
        step(at, shared, io, |cx, out| Transactions::expire(self, cx, out))
    }

    fn report_safer_paths<F: Fx>(&mut self, fx: &mut F) {
        self.safer_paths().report(fx);
    }

    fn appended(&mut self, _: &Then) {}

    fn committed<D: Disk, F: Fx>(
        &mut self,
        then: Then,
        at: At,
        shared: &mut TransactionsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Transactions> {
        let observed = match &then {
            Then::Move { id, to, .. } => Some(moved(id, to)),
            Then::Forget { .. } => None,
        };
        let mut steps = step(at, shared, io, |cx, out| self.committed(then, cx, out));
        steps.observed.extend(observed);
        steps
    }

    fn refused<D: Disk, F: Fx>(
        &mut self,
        then: Then,
        error: ErrorCode,
        at: At,
        shared: &mut TransactionsShared,
        io: &Io<'_, D, F>,
    ) -> Steps<Transactions> {
        let error = as_answer(error);
        step(at, shared, io, |cx, out| self.refused(then, error, cx, out))
    }

    fn too_late(then: &mut Then, error: ErrorCode) -> Option<(Ticket, Reply)> {
        then.too_late(error)
    }

    fn unload(&mut self, _: ErrorCode, at: At, shared: &mut TransactionsShared) -> Steps<Transactions> {
        shared.sender.forget(at.partition);
        let mut out = Out::default();
        Transactions::unload(self, &mut out);
        Steps { alarms: out.alarms, ..Steps::default() }
    }

    fn deliver<D: Disk, F: Fx>(
        shared: &mut TransactionsShared,
        ticket: Ticket,
        reply: Reply,
        _: &Replicas,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        let body: ResponseBody = match reply {
            Reply::Init(response) => response.into(),
            Reply::Offsets(response) => response.into(),
            Reply::End(response) => response.into(),
            Reply::Partitions(result) => match shared.gathers.get_mut(&ticket.conn) {
                Some(gather) => {
                    if !gather.add(result) {
                        return;
                    }
                    let Some(gather) = shared.gathers.remove(&ticket.conn) else { return };
                    gather.finish().into()
                }
                None => one_transaction(result).into(),
            },
        };
        io.net.reply(io.fx, ticket.conn, body);
    }
}

/// The report of an entry that is committed.
fn moved(id: &Str, entry: &Entry) -> Obs {
    Obs::TransactionMoved {
        id: id.clone(),
        producer: (entry.producer_id, entry.epoch),
        state: match entry.state {
            State::Empty | State::Dead => TransactionState::Initialized,
            State::Ongoing | State::PrepareEpochFence => TransactionState::Open,
            State::PrepareCommit => TransactionState::Committing,
            State::PrepareAbort => TransactionState::Aborting,
            State::CompleteCommit | State::CompleteAbort => TransactionState::Complete,
        },
        partitions: entry.partitions.iter().cloned().collect(),
    }
}

/// One step of the machine.
pub(crate) fn step<D: Disk, F: Fx>(
    at: At,
    shared: &mut TransactionsShared,
    io: &Io<'_, D, F>,
    act: impl FnOnce(Context<'_>, &mut Out),
) -> Steps<Transactions> {
    let now_ms = io.now.as_millis();
    let (cfg, bugs) = (&io.cfg.transactions, io.cfg.bugs);
    let cx = Context { now_ms, cfg, level: shared.level, spare_id: shared.spare_id, bugs };
    let mut out = Out::default();
    act(cx, &mut out);
    if out.took_id {
        shared.spare_id = None;
    }
    shared.wants_id |= out.wants_id;
    for markers in out.markers {
        shared.sender.send(at, markers);
    }
    let writes = out.writes.into_iter().map(|write| (batch(&write, now_ms), write.then));
    Steps { observed: Vec::new(), alarms: out.alarms, replies: out.replies, writes: writes.collect() }
}

fn batch(write: &Write, now_ms: i64) -> Result<Option<Bytes>, ErrorCode> {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    for (record, version) in &write.records {
        let (key, value) = record.encode(*version).map_err(|_| ErrorCode::MessageTooLarge)?;
        builder.append(now_ms, Some(&key), value.as_deref(), &[]);
    }
    Ok(Some(builder.build()))
}
