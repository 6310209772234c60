//! Makes the operations of reports from the history: pairs each send with its outcome, and joins the records of a poll.

use tribunal_common::{TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::libraries::error_name;
use tribunal_model::{Excerpt, Names, Op, OpKind, OtherWait, PartitionRef, WaitLog};
use tribunal_reports::operations::{Kind, Outcome};
use tribunal_reports::{OperationRow, ReportError, RunFolder, Table};

use crate::recording::records::{seconds, set_topic};

/// A send or a wait that counts like one, from its due time to its outcome; or consecutive records that a poll has returned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientOperation {
    pub(crate) client: NodeId,
    pub(crate) kind: Kind,
    pub(crate) outcome: Outcome,
    pub(crate) since: Time,
    /// `None` if it has no outcome at the end of the run.
    pub(crate) until: Option<Time>,
    /// A record that the client has rejected has a negative partition number.
    pub(crate) partition: TopicIdPartition,
    pub(crate) offset: Option<i64>,
    pub(crate) records: u32,
    pub(crate) error: Option<i16>,
}

impl ClientOperation {
    /// An operation of one record that has succeeded at once.
    fn at(at: Time, client: NodeId, kind: Kind, partition: TopicIdPartition) -> ClientOperation {
        let outcome = Outcome::Ok;
        ClientOperation {
            client,
            kind,
            outcome,
            since: at,
            until: Some(at),
            partition,
            offset: None,
            records: 1,
            error: None,
        }
    }
}

/// A send without an outcome.
#[derive(Clone, Copy, Debug)]
struct OpenSend {
    client: NodeId,
    id: u64,
    at: Time,
    partition: TopicIdPartition,
}

impl OpenSend {
    /// The operation from the send's due time, with an unknown outcome. It ends when the client stopped, if that has.
    fn unanswered(self, waits: &WaitLog) -> ClientOperation {
        let key = (self.client, self.id, self.at);
        ClientOperation {
            outcome: Outcome::Info,
            since: waits.due.get(&key).copied().unwrap_or(self.at),
            until: waits.abandoned.get(&key).copied(),
            ..ClientOperation::at(self.at, self.client, Kind::Send, self.partition)
        }
    }
}

/// Turns the entries of a history into operations, which come out in the order of their ends.
#[derive(Debug, Default)]
pub(crate) struct Pairing {
    /// The complete operations that the caller has not taken yet.
    pub(crate) complete: Vec<ClientOperation>,
    /// By client and the record's number.
    open: SortedMap<(NodeId, u64), OpenSend>,
    /// The sends whose numbers a restarted client has used again.
    replaced: Vec<OpenSend>,
    /// The poll that the next record may belong to.
    poll: Option<ClientOperation>,
    transaction_outcomes: SortedMap<(NodeId, Time), TransactionOutcome>,
}

impl Pairing {
    /// Takes the next entry of a history, whose partitions `partition_of` knows. `waits` must be up to date until its time.
    pub(crate) fn add<V>(
        &mut self,
        op: &Op<V>,
        partition_of: impl Fn(PartitionRef) -> TopicIdPartition,
        waits: &WaitLog,
    ) {
        let (at, client) = (op.at, op.node);
        if !matches!(op.kind, OpKind::Polled { .. }) {
            self.end_poll();
        }
        match op.kind {
            OpKind::Send { id, partition, .. } => {
                let send = OpenSend { client, id, at, partition: partition_of(partition) };
                self.replaced.extend(self.open.insert((client, id), send));
            }
            OpKind::Acknowledged { id, offset, .. } => {
                let Some(send) = self.open.remove(&(client, id)) else { return };
                let offset = (offset >= 0).then_some(offset);
                self.complete.push(ClientOperation {
                    outcome: Outcome::Ok,
                    until: Some(at),
                    offset,
                    ..send.unanswered(waits)
                });
            }
            OpKind::Failed { id, error, definite } => {
                let Some(send) = self.open.remove(&(client, id)) else { return };
                let send = send.unanswered(waits);
                let outcome = if definite { Outcome::Fail } else { Outcome::Info };
                self.complete.push(ClientOperation {
                    outcome,
                    until: send.until.or(Some(at)),
                    error: Some(error),
                    ..send
                });
            }
            OpKind::Polled { partition, offset, .. } => self.add_polled(at, client, partition_of(partition), offset),
            OpKind::Assigned { partition, offset } => {
                let assignment = ClientOperation::at(at, client, Kind::Assign, partition_of(partition));
                self.complete.push(ClientOperation { offset: Some(offset), ..assignment });
            }
            OpKind::TransactionEnded { outcome, .. } => _ = self.transaction_outcomes.insert((client, at), outcome),
            OpKind::Reset { .. } | OpKind::Retried { .. } | OpKind::TransactionBegun { .. } => {}
        }
    }

    /// Adds a polled record to the current poll if it continues that, or else begins the next poll with it.
    fn add_polled(&mut self, at: Time, client: NodeId, partition: TopicIdPartition, offset: i64) {
        if let Some(poll) = &mut self.poll
            && (poll.client, poll.since, poll.partition) == (client, at, partition)
            && poll.offset == Some(offset - i64::from(poll.records))
        {
            poll.records += 1;
            return;
        }
        self.end_poll();
        self.poll =
            Some(ClientOperation { offset: Some(offset), ..ClientOperation::at(at, client, Kind::Poll, partition) });
    }

    /// Completes the current poll, if there is one.
    pub(crate) fn end_poll(&mut self) {
        self.complete.extend(self.poll.take());
    }

    /// The time of the oldest send that its client still waits for.
    pub(crate) fn oldest_awaited(&self, waits: &WaitLog) -> Option<Time> {
        let awaited = self.open.values().filter(|send| !waits.abandoned.contains_key(&(send.client, send.id, send.at)));
        awaited.map(|send| send.at).min()
    }

    /// Completes what is left at the end of the run: the waits that count like a send, and the sends without an outcome.
    /// `ends` says when the clients have ended that did so before the run.
    pub(crate) fn finish(&mut self, waits: &WaitLog, ends: &SortedMap<NodeId, Time>) {
        self.end_poll();
        for wait in &waits.others {
            self.complete.push(self.of_wait(wait));
        }
        for send in self.replaced.drain(..).chain(std::mem::take(&mut self.open).into_values()) {
            let send = send.unanswered(waits);
            // Nobody waits for the sends of a process that has ended.
            let until = send.until.or(ends.get(&send.client).copied());
            self.complete.push(ClientOperation { until, ..send });
        }
    }

    /// The operation of a slow commit, or of a record that was never sent.
    fn of_wait(&self, wait: &OtherWait) -> ClientOperation {
        let &OtherWait { node, is_commit, partition, since, until, .. } = wait;
        let unsent = ClientOperation::at(since, node, Kind::Unsent, partition);
        let unsent = ClientOperation { outcome: Outcome::Fail, until: Some(until), ..unsent };
        if !is_commit {
            return unsent;
        }
        let outcome = match self.transaction_outcomes.range((node, since)..=(node, until)).next_back() {
            Some((_, TransactionOutcome::Committed)) => Outcome::Ok,
            Some((_, TransactionOutcome::Aborted)) => Outcome::Fail,
            None => Outcome::Info,
        };
        ClientOperation { kind: Kind::SlowCommit, outcome, ..unsent }
    }
}

/// Writes `operations.csv`. `ends` says when the clients have ended that did so before the run.
pub(crate) fn write_operations(
    folder: &RunFolder,
    (history, waits): (&Excerpt<'_>, &WaitLog),
    ends: &SortedMap<NodeId, Time>,
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut rows =
        Rows { table: folder.operations()?, row: OperationRow::default(), clients: SortedMap::new(), names, zero };
    let mut pairing = Pairing::default();
    for op in history.ops() {
        pairing.add(op, |place| history.partition(place), waits);
        pairing.complete.drain(..).try_for_each(|op| rows.push(op))?;
    }
    pairing.finish(waits, ends);
    pairing.complete.drain(..).try_for_each(|op| rows.push(op))?;
    rows.table.finish()
}

/// The table of operations while it is written.
struct Rows<'n> {
    table: Table<OperationRow>,
    /// The last row. Using its texts again saves five allocations for each row.
    row: OperationRow,
    clients: SortedMap<NodeId, String>,
    names: &'n Names,
    zero: Time,
}

impl Rows<'_> {
    fn push(&mut self, op: ClientOperation) -> Result<(), ReportError> {
        let row = &mut self.row;
        row.client.clone_from(self.clients.entry(op.client).or_insert_with(|| self.names.of_node(op.client)));
        op.kind.name().clone_into(&mut row.operation);
        row.invoked_s = seconds(op.since, self.zero);
        row.completed_s = op.until.map(|until| seconds(until, self.zero));
        row.latency_ms = op.until.map(|until| until.since(op.since).as_secs_f64() * 1e3);
        op.outcome.name().clone_into(&mut row.outcome);
        set_topic(&mut row.topic, self.names, op.partition);
        row.partition = u32::try_from(op.partition.partition).ok();
        row.offset = op.offset;
        row.records = op.records.into();
        op.error.map_or("", error_name).clone_into(&mut row.error);
        self.table.push(row)
    }
}
