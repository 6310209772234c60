//! Requests about transactions: each goes to the shard of its transactional id.

use tribunal_common::{Answer, DynIo, Fx, Io, Repeats, Ticket, erase};
use tribunal_contract::{ConnId, Disk, SortedSet};
use tribunal_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use tribunal_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
};
use tribunal_protocol::messages::describe_transactions_response::{DescribeTransactionsResponse, TransactionState};
use tribunal_protocol::messages::list_transactions_response::ListTransactionsResponse;
use tribunal_protocol::messages::{DescribeTransactionsRequest, ListTransactionsRequest};
use tribunal_protocol::{ErrorCode, RequestBody, Str};
use tribunal_replica::{OFFSETS_TOPIC, Replicas};
use tribunal_transactions::{Asker, Filters, Out, State, Transactions};

use crate::partition_of;
use crate::runtime::Runtime;
use crate::tenant::Tenant;
use crate::transactions::step;

/// First version of AddPartitionsToTxn about several transactions.
const SEVERAL_SINCE: i16 = 4;
/// The bound on the bytes of a compiled pattern times the bytes of all transactional ids. Kafka has none.
const MATCHING_WORK: usize = 1 << 29;
/// The size in bytes that a compiled pattern may always have, and the greatest one.
const PATTERN_BYTES: (usize, usize) = (16 << 10, 10 << 20);

/// An answer to AddPartitionsToTxn in the making.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Gather {
    missing: usize,
    results: Vec<AddPartitionsToTxnResult>,
}

impl Gather {
    /// Takes a part in. Returns whether it was the last one.
    pub(crate) fn add(&mut self, result: AddPartitionsToTxnResult) -> bool {
        self.results.push(result);
        self.missing -= 1;
        self.missing == 0
    }

    pub(crate) fn finish(self) -> AddPartitionsToTxnResponse {
        AddPartitionsToTxnResponse { results_by_transaction: self.results, ..Default::default() }
    }
}

/// The answer below version 4.
pub(crate) fn one_transaction(result: AddPartitionsToTxnResult) -> AddPartitionsToTxnResponse {
    AddPartitionsToTxnResponse { results_by_topic_v3_and_below: result.topic_results, ..Default::default() }
}

impl Runtime<Transactions> {
    /// Serves a request about transactions.
    pub fn on_request<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        replicas: &mut Replicas,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        let ticket = Ticket { conn, part: 0 };
        match body {
            RequestBody::InitProducerId(request) => {
                let id = request.transactional_id.clone().unwrap_or_default();
                let asker = Asker::Init(ticket, version);
                self.of_one(&id, asker, replicas, io, |state, _, cx, out| {
                    state.init(ticket, version, &request, cx, out)
                })
            }
            RequestBody::AddOffsetsToTxn(request) => {
                let id = request.transactional_id.clone();
                let asker = Asker::Offsets(ticket, version);
                // The topic does not exist before the first lookup of a group coordinator, which may follow this request.
                let count = match replicas.partition_count(OFFSETS_TOPIC) {
                    0 => io.cfg.groups.topic_partitions.max(1),
                    count => count,
                };
                self.of_one(&id, asker, replicas, io, |state, _, cx, out| {
                    let partition = (Str::from_static(OFFSETS_TOPIC), partition_of(&request.group_id, count));
                    state.add_offsets(ticket, version, &request, partition, cx, out);
                })
            }
            RequestBody::EndTxn(request) => {
                let id = request.transactional_id.clone();
                let asker = Asker::End(ticket, version);
                self.of_one(&id, asker, replicas, io, |state, _, cx, out| state.end(ticket, version, &request, cx, out))
            }
            RequestBody::AddPartitionsToTxn(request) => self.add_partitions(conn, version, request, replicas, io),
            RequestBody::DescribeTransactions(request) => Answer::Now(self.describe(&request, replicas).into()),
            RequestBody::ListTransactions(request) => Answer::Now(self.list(&request, io.now.as_millis()).into()),
            _ => Answer::Close,
        }
    }

    /// Serves a request about one transactional id. `asker` is for the answer if the id has no shard here.
    fn of_one(
        &mut self,
        id: &Str,
        asker: Asker,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
        act: impl FnOnce(&mut Transactions, &Replicas, tribunal_transactions::Context<'_>, &mut Out),
    ) -> Answer {
        // Kafka looks at the request first, and at partitions before it looks at the id.
        let is_invalid = id.is_empty() && !matches!(asker, Asker::Partitions(..));
        let refusal = if is_invalid { Err(ErrorCode::InvalidRequest) } else { self.serving(id, replicas) };
        let found = refusal.map(|partition| (partition, self.shards.get_mut(&partition)));
        let (partition, shard) = match found {
            Ok((partition, Some(shard))) => (partition, shard),
            Ok((_, None)) => return Answer::Close,
            Err(error) => {
                let (ticket, reply) = asker.answer(Err(error));
                Transactions::deliver(&mut self.shared, ticket, reply, replicas, io);
                return Answer::Later;
            }
        };
        let at = shard.at();
        let state = &mut shard.state;
        let steps = step(at, &mut self.shared, io, |cx, out| act(state, replicas, cx, out));
        self.perform(partition, steps, replicas, io);
        Answer::Later
    }

    fn add_partitions(
        &mut self,
        conn: ConnId,
        version: i16,
        request: AddPartitionsToTxnRequest,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Answer {
        let transactions = match version {
            SEVERAL_SINCE.. => {
                let gather = Gather { missing: request.transactions.len(), results: Vec::new() };
                if gather.missing == 0 {
                    return Answer::Now(gather.finish().into());
                }
                self.shared.gathers.insert(conn, gather);
                request.transactions
            }
            _ => vec![AddPartitionsToTxnTransaction {
                transactional_id: request.v3_and_below_transactional_id,
                producer_id: request.v3_and_below_producer_id,
                producer_epoch: request.v3_and_below_producer_epoch,
                verify_only: false,
                topics: request.v3_and_below_topics,
            }],
        };
        for (part, transaction) in transactions.into_iter().enumerate() {
            let ticket = Ticket { conn, part: part as u32 };
            let id = transaction.transactional_id.clone();
            let asker = Asker::Partitions(ticket, version, id.clone(), transaction.topics.clone());
            self.of_one(&id, asker, replicas, io, |state, replicas, cx, out| {
                let exists = |topic: &Str, partition: i32| (0..replicas.partition_count(topic)).contains(&partition);
                state.add_partitions(ticket, version, &transaction, exists, cx, out);
            });
        }
        Answer::Later
    }

    fn describe(&self, request: &DescribeTransactionsRequest, replicas: &Replicas) -> DescribeTransactionsResponse {
        let refused = |id: &Str, error: ErrorCode| TransactionState {
            error_code: error.code(),
            transactional_id: id.clone(),
            ..Default::default()
        };
        let mut repeats = Repeats::default();
        let ids = request.transactional_ids.iter().filter(|id| repeats.admits(*id));
        let states = ids.map(|id| match self.serving(id, replicas) {
            _ if id.is_empty() => refused(id, ErrorCode::InvalidRequest),
            Ok(partition) => self.shards[&partition].state.describe(id),
            Err(error) => refused(id, error),
        });
        DescribeTransactionsResponse { transaction_states: states.collect(), ..Default::default() }
    }

    /// The pattern of ListTransactions. Matching takes its size times the length of the ids, so many ids need a small one.
    fn compile(&self, pattern: &str) -> Result<regex_lite::Regex, regex_lite::Error> {
        let ids = self.shards.values().flat_map(|shard| shard.state.iter());
        let limit = MATCHING_WORK / ids.map(|(id, _)| id.len()).sum::<usize>().max(1);
        let limit = limit.clamp(PATTERN_BYTES.0, PATTERN_BYTES.1);
        regex_lite::RegexBuilder::new(&format!("^(?:{pattern})$")).size_limit(limit).build()
    }

    fn list(&self, request: &ListTransactionsRequest, now_ms: i64) -> ListTransactionsResponse {
        let refused = |error: ErrorCode| ListTransactionsResponse { error_code: error.code(), ..Default::default() };
        if self.shards.values().any(|shard| shard.ready() == Err(ErrorCode::CoordinatorLoadInProgress)) {
            return refused(ErrorCode::CoordinatorLoadInProgress);
        }
        let pattern = request.transactional_id_pattern.as_ref().filter(|pattern| !pattern.is_empty());
        let Ok(pattern) = pattern.map(|pattern| self.compile(pattern)).transpose() else {
            return refused(ErrorCode::InvalidRegularExpression);
        };
        let known = |name: &&Str| State::from_name(name).is_some();
        let states = request.state_filters.iter().filter_map(|name| State::from_name(name)).collect();
        let filters = Filters {
            states: (!request.state_filters.is_empty()).then_some(states),
            producer_ids: request.producer_id_filters.clone(),
            longer_than_ms: request.duration_filter,
        };
        let shards = self.shards.values().filter(|shard| shard.ready().is_ok());
        let listed = shards.flat_map(|shard| shard.state.list(&filters, now_ms));
        let listed =
            listed.filter(|one| pattern.as_ref().is_none_or(|pattern| pattern.is_match(&one.transactional_id)));
        let mut unknown = SortedSet::new();
        let unknown_filters = request.state_filters.iter().filter(|name| !known(name) && unknown.insert(*name));
        ListTransactionsResponse {
            unknown_state_filters: unknown_filters.cloned().collect(),
            transaction_states: listed.collect(),
            ..Default::default()
        }
    }
}
