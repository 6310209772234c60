//! The requests about a transaction: to its coordinator, and to that of a group.

use tribunal_common::timers;
use tribunal_contract::{Effects, NodeId, TimerId};
use tribunal_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use tribunal_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ApiVersionsRequest, EndTxnRequest, FindCoordinatorRequest,
    InitProducerIdRequest, TxnOffsetCommitRequest,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};

use crate::io::DynClientIo;
use crate::links::Readiness;
use crate::producer::identity::{ProducerId, reach_any};
use crate::producer::transaction::verdict::{self, Verdict};
use crate::producer::transaction::{Coordinator, Stage, Step};
use crate::producer::{Call, Producer};
use crate::{backoff, versions};

/// The feature whose level decides how transactions work (KIP-890).
const FEATURE: &str = "transaction.version";
/// The types of coordinators in FindCoordinator.
const OF_GROUPS: i8 = 0;
const OF_TRANSACTIONS: i8 = 1;

/// A request about a transaction in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum TransactionCall {
    Versions,
    Find { group: bool },
    Init,
    AddPartitions,
    AddOffsets,
    CommitOffsets,
    End { commit: bool },
}

impl TransactionCall {
    /// Whether the request opens the transaction at its coordinator, unless it is refused.
    fn adds(self) -> bool {
        matches!(self, TransactionCall::AddPartitions | TransactionCall::AddOffsets)
    }
}

impl Producer {
    /// The next request about the transaction. `None` if there is nothing to ask, or if batches are on their way.
    fn transaction_due(&self) -> Option<TransactionCall> {
        let transactor = self.transactor.as_ref()?;
        let offsets = transactor.offsets.as_ref().map(|offsets| offsets.step);
        let commit = match transactor.stage {
            Stage::New | Stage::Ready | Stage::Fatal(_) => return None,
            Stage::Initializing { .. } if transactor.implicit.is_none() => return Some(TransactionCall::Versions),
            Stage::Initializing { .. } => return Some(TransactionCall::Init),
            Stage::Failed(_) => return None,
            Stage::Open | Stage::Committing => Some(transactor.stage == Stage::Committing),
            Stage::Aborting => None,
        };
        if !transactor.adding.is_empty() || !transactor.pending.is_empty() {
            return Some(TransactionCall::AddPartitions);
        }
        match (offsets, commit) {
            (Some(Step::Add | Step::Adding), _) => return Some(TransactionCall::AddOffsets),
            (Some(Step::Commit | Step::Committing), Some(_)) => return Some(TransactionCall::CommitOffsets),
            _ => {}
        }
        let ends = commit != Some(false) && self.undelivered == 0;
        ends.then_some(TransactionCall::End { commit: commit.is_some() })
    }

    /// Sends the request about the transaction that is due.
    pub(in crate::producer) fn pump_transaction(&mut self, io: &mut DynClientIo<'_>) {
        let Some(transactor) = self.transactor.as_ref().filter(|one| !one.is_asking && !one.is_resting) else { return };
        let has_nothing_to_end = !transactor.started;
        let Some(due) = self.transaction_due() else { return };
        if let TransactionCall::End { commit } = due
            && has_nothing_to_end
        {
            return self.transaction_ended(commit, io);
        }
        let Some(transactor) = self.transactor.as_mut() else { return };
        let of_group = due == TransactionCall::CommitOffsets;
        let known = if of_group { transactor.group } else { transactor.coordinator };
        let (node, call) = match known {
            Coordinator::Known(node) if due != TransactionCall::Versions => (Some(node), due),
            _ => {
                let informant =
                    self.informant.filter(|&node| matches!(self.links.readiness(node), Readiness::Up { .. }));
                let node = informant.or_else(|| {
                    reach_any(&self.config.net, &self.metadata, &mut self.links, &mut self.next_broker, io.fx)
                });
                let call =
                    if due == TransactionCall::Versions { due } else { TransactionCall::Find { group: of_group } };
                (node, call)
            }
        };
        let Some(node) = node else { return };
        if !matches!(self.links.readiness(node), Readiness::Up { .. }) {
            if self.links.readiness(node) == Readiness::BackingOff {
                // The coordinator may have moved.
                *(if of_group { &mut transactor.group } else { &mut transactor.coordinator }) = Coordinator::Unknown;
            }
            self.links.ready(io.fx, node, usize::MAX);
            return;
        }
        transactor.is_asking = true;
        let (version, body) = self.transaction_request(call);
        self.links.send(io.fx, node, version, body, Call::Transaction(call));
    }

    fn transaction_request(&mut self, call: TransactionCall) -> (i16, RequestBody) {
        let ProducerId { id: producer_id, epoch: producer_epoch } =
            self.identity.known().unwrap_or(ProducerId { id: -1, epoch: -1 });
        let names: Vec<(Str, i32)> = match &mut self.transactor {
            Some(transactor) if call == TransactionCall::AddPartitions => {
                transactor.adding.append(&mut transactor.pending);
                let slots = transactor.adding.iter().map(|&slot| self.metadata.slot(slot));
                slots.map(|slot| (self.metadata.topic(slot.topic).name.clone(), slot.partition)).collect()
            }
            _ => Vec::new(),
        };
        let Some(transactor) = &mut self.transactor else { return (0, ApiVersionsRequest::default().into()) };
        let (id, implicit) = (transactor.id.clone(), transactor.is_implicit());
        match call {
            TransactionCall::Versions => {
                let name = Str::from_static("tribunal-client");
                let version = Str::from_static(env!("CARGO_PKG_VERSION"));
                let request = ApiVersionsRequest { client_software_name: name, client_software_version: version };
                (versions::API_VERSIONS, request.into())
            }
            TransactionCall::Find { group } => {
                let of_group = transactor.offsets.as_ref().map(|offsets| offsets.group.group.clone());
                let (key_type, key) = match of_group.filter(|_| group) {
                    Some(group) => (OF_GROUPS, group),
                    None => (OF_TRANSACTIONS, id),
                };
                let request = FindCoordinatorRequest { key_type, coordinator_keys: vec![key], ..Default::default() };
                (versions::FIND_COORDINATOR, request.into())
            }
            TransactionCall::Init => {
                let request = InitProducerIdRequest {
                    transactional_id: Some(id),
                    transaction_timeout_ms: i32::try_from(transactor.timeout.as_millis()).unwrap_or(i32::MAX),
                    producer_id,
                    producer_epoch,
                    ..Default::default()
                };
                (versions::INIT_PRODUCER_ID, request.into())
            }
            TransactionCall::AddPartitions => {
                let mut topics: Vec<AddPartitionsToTxnTopic> = Vec::new();
                for (name, partition) in names {
                    match topics.iter_mut().find(|topic| topic.name == name) {
                        Some(topic) => topic.partitions.push(partition),
                        None => topics.push(AddPartitionsToTxnTopic { name, partitions: vec![partition] }),
                    }
                }
                let request = AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: id,
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_producer_epoch: producer_epoch,
                    v3_and_below_topics: topics,
                    ..Default::default()
                };
                (versions::ADD_PARTITIONS_TO_TXN, request.into())
            }
            TransactionCall::AddOffsets => {
                let group_id = transactor.offsets.as_mut().map(|offsets| {
                    offsets.step = Step::Adding;
                    offsets.group.group.clone()
                });
                let request = AddOffsetsToTxnRequest {
                    transactional_id: id,
                    producer_id,
                    producer_epoch,
                    group_id: group_id.unwrap_or_default(),
                };
                (versions::ADD_OFFSETS_TO_TXN, request.into())
            }
            TransactionCall::CommitOffsets => {
                transactor.started = true;
                let Some(offsets) = &mut transactor.offsets else { return (0, ApiVersionsRequest::default().into()) };
                offsets.step = Step::Committing;
                let request = TxnOffsetCommitRequest {
                    transactional_id: id,
                    group_id: offsets.group.group.clone(),
                    producer_id,
                    producer_epoch,
                    generation_id: offsets.group.generation,
                    member_id: offsets.group.member.clone(),
                    group_instance_id: offsets.group.instance.clone(),
                    topics: offsets.topics(),
                };
                (if implicit { versions::TXN_OFFSET_COMMIT_ADDS } else { versions::TXN_OFFSET_COMMIT }, request.into())
            }
            TransactionCall::End { commit } => {
                let request = EndTxnRequest { transactional_id: id, producer_id, producer_epoch, committed: commit };
                (if implicit { versions::END_TXN_BUMPS } else { versions::END_TXN }, request.into())
            }
        }
    }

    /// Handles the answer to a request about the transaction. Returns false if it is none.
    pub(in crate::producer) fn transaction_answered(
        &mut self,
        call: TransactionCall,
        body: &ResponseBody,
        io: &mut DynClientIo<'_>,
    ) -> bool {
        let Some(transactor) = &mut self.transactor else { return false };
        transactor.is_asking = false;
        let code = match (call, body) {
            (TransactionCall::Versions, ResponseBody::ApiVersions(response)) => {
                let level = response.finalized_features.iter().find(|feature| feature.name.as_str() == FEATURE);
                transactor.implicit = Some(level.is_some_and(|level| level.max_version_level >= 2));
                return true;
            }
            (TransactionCall::Find { group }, ResponseBody::FindCoordinator(response)) => {
                let found = response.coordinators.first();
                let error = found.map_or(ErrorCode::UnknownServerError.code(), |found| found.error_code);
                if let Some(node) = found.filter(|_| error == 0).and_then(|found| u32::try_from(found.node_id).ok()) {
                    let known = if group { &mut transactor.group } else { &mut transactor.coordinator };
                    *known = Coordinator::Known(NodeId(node));
                }
                error
            }
            (TransactionCall::Init, ResponseBody::InitProducerId(response)) => {
                if response.error_code == 0 {
                    let producer = ProducerId { id: response.producer_id, epoch: response.producer_epoch };
                    self.initialized(producer, io);
                    return true;
                }
                response.error_code
            }
            (TransactionCall::AddPartitions, ResponseBody::AddPartitionsToTxn(response)) => {
                let topics = response.results_by_topic_v3_and_below.iter();
                let codes = topics.flat_map(|topic| &topic.results_by_partition).map(|p| p.partition_error_code);
                codes
                    .filter(|code| *code != 0)
                    .min_by_key(|code| *code == ErrorCode::OperationNotAttempted.code())
                    .unwrap_or(0)
            }
            (TransactionCall::AddOffsets, ResponseBody::AddOffsetsToTxn(response)) => response.error_code,
            (TransactionCall::CommitOffsets, ResponseBody::TxnOffsetCommit(response)) => {
                let codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|p| p.error_code);
                codes.into_iter().find(|code| *code != 0).unwrap_or(0)
            }
            (TransactionCall::End { commit }, ResponseBody::EndTxn(response)) => {
                if response.error_code == 0 {
                    let next = ProducerId { id: response.producer_id, epoch: response.producer_epoch };
                    self.ended(commit, next, io);
                    return true;
                }
                response.error_code
            }
            _ => return false,
        };
        match ErrorCode::from_code(code) {
            ErrorCode::None => self.transaction_step_done(call),
            error => self.transaction_refused(call, error, io),
        }
        true
    }

    fn transaction_step_done(&mut self, call: TransactionCall) {
        let Some(transactor) = &mut self.transactor else { return };
        transactor.failures = 0;
        transactor.started |= call.adds();
        match call {
            TransactionCall::AddPartitions => {
                transactor.partitions.append(&mut transactor.adding);
                self.open_all();
            }
            TransactionCall::AddOffsets => {
                if let Some(offsets) = &mut transactor.offsets {
                    offsets.step = Step::Commit;
                }
                if transactor.stage == Stage::Aborting {
                    transactor.offsets = None;
                }
            }
            TransactionCall::CommitOffsets => {
                // Offsets that were added meanwhile need another request.
                if let Some(offsets) = transactor.offsets.as_mut().filter(|offsets| offsets.step == Step::Committing) {
                    offsets.step = Step::Done;
                }
            }
            _ => {}
        }
    }

    fn transaction_refused(&mut self, call: TransactionCall, error: ErrorCode, io: &mut DynClientIo<'_>) {
        let Some(transactor) = &mut self.transactor else { return };
        let (base, max) = (self.config.net.retry_backoff, self.config.net.retry_backoff_max);
        let has_waited_longest = backoff::bump(transactor.failures, base, max) == transactor.failures;
        let verdict = match error {
            // The topic is deleted, and neither a commit nor an abort would ever end.
            ErrorCode::UnknownTopicOrPartition if has_waited_longest => Verdict::Abortable,
            error => verdict::of_request(error),
        };
        match verdict {
            Verdict::Retry { find } => {
                // The request may have taken effect.
                transactor.started |= find && call.adds();
                // A coordinator that is cut off from the cluster cannot write, and still names itself.
                let cannot_write =
                    call == TransactionCall::CommitOffsets && error == ErrorCode::CoordinatorNotAvailable;
                if has_waited_longest || cannot_write {
                    let brokers = self.metadata.brokers.iter().copied();
                    self.informant = brokers.min_by_key(|&node| (Some(node) <= self.informant, node));
                    if let Some(node) = self.informant {
                        self.links.ready(io.fx, node, usize::MAX);
                    }
                }
                if find || has_waited_longest {
                    let group = matches!(call, TransactionCall::CommitOffsets | TransactionCall::Find { group: true });
                    *(if group { &mut transactor.group } else { &mut transactor.coordinator }) = Coordinator::Unknown;
                }
                self.rest_transaction(io);
            }
            Verdict::Abortable if transactor.stage != Stage::Aborting => {
                transactor.adding.clear();
                transactor.fail_transaction(error);
                self.give_up_waiting(io);
            }
            // The abort is under way already.
            Verdict::Abortable if !matches!(call, TransactionCall::End { .. }) => {
                transactor.adding.clear();
                transactor.offsets = None;
            }
            Verdict::Abortable | Verdict::Fatal => {
                transactor.fail(error);
                self.give_up_waiting(io);
            }
        }
    }

    /// Handles the loss of a request about the transaction.
    pub(in crate::producer) fn transaction_lost(&mut self, call: TransactionCall, io: &mut DynClientIo<'_>) {
        if let Some(transactor) = &mut self.transactor {
            transactor.is_asking = false;
        }
        self.transaction_refused(call, ErrorCode::NetworkException, io);
    }

    fn rest_transaction(&mut self, io: &mut DynClientIo<'_>) {
        let Some(transactor) = &mut self.transactor else { return };
        let (base, max) = (self.config.net.retry_backoff, self.config.net.retry_backoff_max);
        transactor.is_resting = true;
        transactor.failures = backoff::bump(transactor.failures, base, max);
        let (min, max) = backoff::range(base, max, transactor.failures);
        let timer = TimerId { class: timers::PRODUCER_ID, index: u32::from(self.config.lane.0) };
        io.fx.set_timer(timer, min, max);
    }

    /// Handles the end of the backoff.
    pub(in crate::producer) fn transaction_rested(&mut self) {
        if let Some(transactor) = &mut self.transactor {
            transactor.is_resting = false;
        }
    }

    /// The producer has its id and epoch. All sequence numbers begin anew.
    fn initialized(&mut self, producer: ProducerId, io: &mut DynClientIo<'_>) {
        self.begin_epoch(producer);
        let Some(transactor) = &mut self.transactor else { return };
        transactor.failures = 0;
        transactor.must_bump = false;
        if transactor.stage == (Stage::Initializing { after_abort: true }) {
            return self.transaction_ended(false, io);
        }
        transactor.stage = Stage::Ready;
        transactor.events.push_back(super::TransactionEvent::Ready);
    }

    /// The coordinator has ended the transaction. Since `transaction.version` 2 it has also begun another epoch.
    fn ended(&mut self, commit: bool, next: ProducerId, io: &mut DynClientIo<'_>) {
        if next.id >= 0 {
            self.begin_epoch(next);
        }
        let Some(transactor) = &mut self.transactor else { return };
        transactor.failures = 0;
        if next.id < 0 && transactor.must_bump {
            transactor.stage = Stage::Initializing { after_abort: true };
            return;
        }
        self.transaction_ended(commit, io);
    }
}
