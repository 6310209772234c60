//! The refused requests of a recorded run, and the few that belong in an explanation. A trace has no error codes.

use std::cmp::Reverse;
use std::collections::VecDeque;

use tribunal_common::{TopicIdPartition, lanes};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet, Span, StableSort, Time};
use tribunal_language::{Action, Plan};
use tribunal_model::{CauseStep, Entity, Names, Property, PropertyKind, Violation};
use tribunal_protocol::{ApiKey, ErrorCode, ResponseBody, Uuid};

/// Older refusals are dropped, which bounds the memory of a long run.
const MOST_KEPT: usize = 50_000;
const MOST_TOLD: usize = 2;
/// Failovers cause many refusals, so most count only this close to a step that the violation names.
const CLOSE: Span = Span::from_secs(1);

pub(crate) struct Refusals {
    /// The refusals of each partition, and those of none, oldest first.
    by_partition: SortedMap<Option<TopicIdPartition>, VecDeque<Refusal>>,
    /// The partition of each refusal that is kept, oldest first.
    order: VecDeque<Option<TopicIdPartition>>,
    /// The number of refusals so far.
    count: u64,
    brokers: u32,
    /// The errors that the plan's request faults give.
    injected: Vec<(ApiKey, ErrorCode)>,
    /// The nodes whose last response of an API had an error.
    waiting: SortedSet<(NodeId, ApiKey)>,
    /// When each node last got a response of an API without an error after one with an error.
    succeeded: SortedMap<(NodeId, ApiKey), Time>,
}

#[derive(Clone, Copy)]
struct Refusal {
    /// Its number among the refusals of the run.
    number: u64,
    /// When the response arrived.
    at: Time,
    conn: ConnId,
    api: ApiKey,
    error: ErrorCode,
    partition: Option<TopicIdPartition>,
}

impl Refusal {
    /// Whether healthy clusters give it too.
    fn is_routine(&self) -> bool {
        use ErrorCode::*;
        matches!(self.error, ConcurrentTransactions | CoordinatorLoadInProgress | MemberIdRequired)
            || (self.api, self.error) == (ApiKey::Heartbeat, RebalanceInProgress)
    }
}

impl Refusals {
    pub(crate) fn new(plan: &Plan) -> Refusals {
        let injected = plan.faults.iter().filter_map(|fault| match &fault.action {
            Action::Request(request) => Some((request.api.ours()?, request.error?)),
            _ => None,
        });
        Refusals {
            by_partition: SortedMap::new(),
            order: VecDeque::new(),
            count: 0,
            waiting: SortedSet::new(),
            brokers: plan.cluster.nodes(),
            injected: injected.collect(),
            succeeded: SortedMap::new(),
        }
    }

    pub(crate) fn note(&mut self, at: Time, conn: ConnId, response: &ResponseBody, names: &Names) {
        let mut first = None;
        response.for_each_error(&mut |code| _ = first.get_or_insert(code));
        let requester = (conn.initiator, response.api_key());
        let Some(first) = first else {
            if self.waiting.remove(&requester) {
                self.succeeded.insert(requester, at);
            }
            return;
        };
        self.waiting.insert(requester);
        let mut errors = by_partition(response, names);
        if errors.is_empty() {
            errors.push((None, first));
        }
        // Applications number their lanes as they like.
        let is_of_quorum =
            conn.initiator.0 <= self.brokers && [lanes::QUORUM, lanes::QUORUM_FETCH].contains(&conn.lane);
        for (partition, code) in errors {
            let partition = if is_of_quorum { Some(tribunal_common::METADATA_LOG) } else { partition };
            let (api, error) = (response.api_key(), ErrorCode::from_code(code));
            self.keep(Refusal { number: self.count, at, conn, api, error, partition });
        }
    }

    /// Keeps a refusal, and drops the oldest one if there are too many.
    fn keep(&mut self, refusal: Refusal) {
        self.count += 1;
        self.order.push_back(refusal.partition);
        self.by_partition.entry(refusal.partition).or_default().push_back(refusal);
        if self.order.len() > MOST_KEPT
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_partition.entry(oldest).or_default().pop_front();
        }
    }

    /// The refusals of a partition and those of none, in no particular order. Without a partition, all refusals.
    fn about(&self, partition: Option<TopicIdPartition>) -> impl Iterator<Item = &Refusal> {
        let lists = match partition {
            Some(_) => Vec::from_iter([partition, None].iter().filter_map(|key| self.by_partition.get(key))),
            None => Vec::from_iter(self.by_partition.values()),
        };
        lists.into_iter().flatten()
    }

    /// The last refusal of each kind on the way to a violation. Injected ones come first, and then those of the nodes that it names.
    pub(super) fn behind(
        &self,
        violation: &Violation,
        is_before: impl Fn(Time, NodeId) -> bool,
        names: &Names,
    ) -> Vec<CauseStep> {
        let is_named = |node| violation.node == Some(node) || violation.cause.iter().any(|step| step.node == node);
        let is_injected = |one: &Refusal| self.injected.contains(&(one.api, one.error));
        let is_stall = matches!(violation.property.kind(), PropertyKind::Liveness | PropertyKind::Service);
        let times = || violation.cause.iter().map(|step| step.at).chain([violation.at]);
        let is_related = |one: &&Refusal| {
            let (sender, is_close) = (one.conn.initiator, times().any(|at| at.0.abs_diff(one.at.0) <= CLOSE.0));
            let is_stuck = is_stall && self.succeeded.get(&(sender, one.api)) < Some(&one.at);
            match (one.partition, violation.partition) {
                _ if is_injected(one) => true,
                _ if one.conn.lane == lanes::FORWARD => false,
                _ if is_stuck
                    && (is_named(sender) || one.conn.lane == lanes::LIFECYCLE || is_about(one.api, violation)) =>
                {
                    true
                }
                _ if one.is_routine() => false,
                (Some(_), Some(_)) => is_close || is_stall && is_named(sender),
                _ => is_about(one.api, violation) && (is_close || is_named(sender)),
            }
        };
        let mut related = Vec::from_iter(
            self.about(violation.partition).filter(is_related).filter(|one| is_before(one.at, one.conn.initiator)),
        );
        related.stable_sort_by_key(|one| (!is_injected(one), !is_named(one.conn.initiator), Reverse(one.number)));
        let mut steps = Vec::new();
        while let Some(&&last) = related.first().filter(|_| steps.len() < MOST_TOLD) {
            let alike = related.extract_if(.., |one| (one.api, one.error) == (last.api, last.error));
            let ends = |one: &Refusal| (one.conn.initiator, one.conn.acceptor, one.partition);
            let times = match alike.filter(|one| ends(one) == ends(&last)).count() {
                1 => String::new(),
                times => format!(" ({times} times so far)"),
            };
            let place = last.partition.map_or(String::new(), |id| format!(" of {}", names.of_partition(id)));
            let (error, broker) = (last.error.name(), names.of_node(last.conn.acceptor));
            let text = format!("gets {error} from {broker} for its {}{place}{times}", last.api.name());
            steps.push(CauseStep { at: last.at, node: last.conn.initiator, text });
        }
        steps
    }
}

/// Whether a violation is about what this API changes: a group, a transaction, or an ISR.
fn is_about(api: ApiKey, violation: &Violation) -> bool {
    use ApiKey::*;
    use Property as P;
    let (entity, property) =
        (violation.subjects.first().and_then(|subject| subject.entity.as_ref()), violation.property);
    match api {
        ConsumerGroupHeartbeat | Heartbeat | JoinGroup | LeaveGroup | OffsetCommit | OffsetFetch | SyncGroup => {
            matches!(entity, Some(Entity::Group(_)))
                || matches!(
                    property,
                    P::CommittedOffsetsKept | P::GroupMissed | P::GroupRepeated | P::GroupStuck | P::MembershipSpec
                )
        }
        AddOffsetsToTxn | AddPartitionsToTxn | EndTxn | InitProducerId | TxnOffsetCommit | WriteTxnMarkers => {
            matches!(entity, Some(Entity::Transaction(_)))
                || matches!(
                    property,
                    P::AbortedRead
                        | P::ExactlyOnce
                        | P::TransactionAtomicity
                        | P::TransactionMarkers
                        | P::TransactionalOffsets
                )
        }
        AlterPartition => matches!(property, P::NoProgress | P::StrongIsr),
        _ => false,
    }
}

/// The errors of single partitions, for the APIs that read or change a partition.
fn by_partition(response: &ResponseBody, names: &Names) -> Vec<(Option<TopicIdPartition>, i16)> {
    let mut all = Vec::new();
    macro_rules! add {
        ($topic:ident in $topics:expr => $id:expr, $partitions:ident.$index:ident) => {
            for $topic in $topics {
                let refused = $topic.$partitions.iter().filter(|one| one.error_code != 0);
                all.extend(
                    refused.map(|one| (Some(TopicIdPartition { topic: $id, partition: one.$index }), one.error_code)),
                );
            }
        };
    }
    let id = |name: &str, given: Uuid| names.id_of(name).unwrap_or(given);
    match response {
        ResponseBody::AlterPartition(body) => add!(t in &body.topics => t.topic_id, partitions.partition_index),
        ResponseBody::DeleteRecords(body) => {
            add!(t in &body.topics => id(&t.name, Uuid::ZERO), partitions.partition_index)
        }
        ResponseBody::Fetch(body) => add!(t in &body.responses => id(&t.topic, t.topic_id), partitions.partition_index),
        ResponseBody::ListOffsets(body) => {
            add!(t in &body.topics => id(&t.name, Uuid::ZERO), partitions.partition_index)
        }
        ResponseBody::OffsetForLeaderEpoch(body) => {
            add!(t in &body.topics => id(&t.topic, Uuid::ZERO), partitions.partition)
        }
        ResponseBody::Produce(body) => add!(t in &body.responses => id(&t.name, t.topic_id), partition_responses.index),
        ResponseBody::WriteTxnMarkers(body) => {
            let topics = body.markers.iter().flat_map(|marker| &marker.topics);
            add!(t in topics => id(&t.name, Uuid::ZERO), partitions.partition_index)
        }
        _ => {}
    }
    all
}
