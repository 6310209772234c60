//! A request with its response, and with what the specifications predict of it.

use tribunal_contract::{ConnId, Time};
use tribunal_model::Entity;
use tribunal_protocol::messages::{FetchRequest, ProduceRequest};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody};

use crate::producers::SentBatch;
use crate::{Finding, View, causes, fetch, groups};

#[derive(Clone)]
pub(crate) struct Exchange {
    pub(crate) conn: ConnId,
    pub(crate) asked: Time,
    pub(crate) version: i16,
    /// A Produce or a Fetch lacks its partitions here. They are in `batches` and in [`Predicted::wanted`].
    pub(crate) request: RequestBody,
    /// `None` while the request waits, and for a Produce without an error.
    pub(crate) response: Option<ResponseBody>,
    pub(crate) entity: Option<Entity>,
    /// The batches of a Produce, each with its result.
    pub(crate) batches: Vec<SentBatch>,
    /// Whether it waited behind no other request, so that it met the state from which it was predicted.
    pub(crate) is_exact: bool,
    /// Whether it has arrived in this step.
    pub(crate) is_new: bool,
    /// Whether the broker has reported nothing since the response, so that its state is still that of the response.
    pub(crate) is_last: bool,
    /// Whether the broker's metadata or roles have changed since it arrived.
    pub(crate) is_disturbed: bool,
    /// Whether the coordinator of its transaction has said since that it does not know a partition.
    pub(crate) is_unknown: bool,
    /// The number of observations before the response.
    pub(crate) observed: u64,
    pub(crate) predicted: Predicted,
}

#[derive(Clone, Default)]
pub(crate) struct Predicted {
    /// None if the broker did not coordinate the entity, or if the specification leaves it open.
    pub(crate) error: Option<ErrorCode>,
    /// The end of the coordinator's log before the request.
    pub(crate) log_end: Option<i64>,
    /// The high watermark that a successful response needs.
    pub(crate) durable: i64,
    pub(crate) epoch: Option<i16>,
    pub(crate) offsets: Option<groups::Stored>,
    pub(crate) wanted: Option<fetch::Wanted>,
    /// The number of fetches that had named the session of this one when it arrived, including itself.
    pub(crate) session_turn: u64,
}

impl Exchange {
    /// An exchange whose request arrives now. `is_exact` says that no other request of its connection waits.
    pub(crate) fn new(asked: Time, conn: ConnId, version: i16, request: &RequestBody, is_exact: bool) -> Exchange {
        Exchange {
            conn,
            asked,
            version,
            request: without_partitions(request),
            response: None,
            entity: entity(request),
            batches: Vec::new(),
            is_exact,
            is_new: is_exact,
            is_last: false,
            is_disturbed: false,
            is_unknown: false,
            observed: 0,
            predicted: Predicted::default(),
        }
    }

    /// Takes the response. That to a Produce is kept only if it has an error, since `batches` gets all else that is checked.
    pub(crate) fn respond(&mut self, response: &ResponseBody, observed: u64) {
        self.observed = observed;
        if let ResponseBody::Produce(produced) = response {
            self.batches.iter_mut().for_each(|batch| batch.note_result(produced));
            if crate::error_of(response).is_none() {
                return;
            }
        }
        self.response = Some(response.clone());
    }
}

/// A copy of a request. Produce and Fetch are most of all requests, so their partitions are not copied: the specifications
/// take what they need of those when the request arrives.
fn without_partitions(request: &RequestBody) -> RequestBody {
    match request {
        RequestBody::Produce(produce) => RequestBody::Produce(ProduceRequest {
            transactional_id: produce.transactional_id.clone(),
            topic_data: Vec::new(),
            ..*produce
        }),
        RequestBody::Fetch(fetch) => RequestBody::Fetch(FetchRequest {
            replica_id: fetch.replica_id,
            replica_state: fetch.replica_state.clone(),
            min_bytes: fetch.min_bytes,
            max_bytes: fetch.max_bytes,
            isolation_level: fetch.isolation_level,
            session_id: fetch.session_id,
            session_epoch: fetch.session_epoch,
            ..FetchRequest::default()
        }),
        other => other.clone(),
    }
}

/// The one group or transactional id that a request is about.
fn entity(request: &RequestBody) -> Option<Entity> {
    use {
        Entity::{Group, Transaction},
        RequestBody as R,
    };
    let (kind, id): (fn(_) -> Entity, _) = match request {
        R::JoinGroup(request) => (Group, &request.group_id),
        R::SyncGroup(request) => (Group, &request.group_id),
        R::Heartbeat(request) => (Group, &request.group_id),
        R::LeaveGroup(request) => (Group, &request.group_id),
        R::ConsumerGroupHeartbeat(request) => (Group, &request.group_id),
        R::OffsetCommit(request) => (Group, &request.group_id),
        R::TxnOffsetCommit(request) => (Group, &request.group_id),
        R::OffsetDelete(request) => (Group, &request.group_id),
        R::OffsetFetch(request) if request.groups.len() == 1 => (Group, &request.groups[0].group_id),
        R::DeleteGroups(request) if request.groups_names.len() == 1 => (Group, &request.groups_names[0]),
        R::InitProducerId(request) => (Transaction, request.transactional_id.as_ref()?),
        R::AddOffsetsToTxn(request) => (Transaction, &request.transactional_id),
        R::EndTxn(request) => (Transaction, &request.transactional_id),
        R::AddPartitionsToTxn(request) if request.transactions.len() == 1 => {
            (Transaction, &request.transactions[0].transactional_id)
        }
        R::AddPartitionsToTxn(request) => (Transaction, &request.v3_and_below_transactional_id),
        _ => return None,
    };
    (!id.is_empty()).then(|| kind(id.clone()))
}

impl Exchange {
    /// A coordinator's error for the request as a whole. Errors about one partition alone do not count.
    pub(crate) fn error(&self) -> Option<ErrorCode> {
        use {ErrorCode as E, ResponseBody as R};
        let whole = |codes: &mut dyn Iterator<Item = i16>| {
            let own =
                [E::UnknownTopicOrPartition, E::UnknownTopicId, E::OffsetMetadataTooLarge, E::OperationNotAttempted];
            codes.filter(|code| !own.contains(&E::from_code(*code))).max_by_key(|code| *code != 0)
        };
        Some(E::from_code(match self.response.as_ref()? {
            R::JoinGroup(response) => response.error_code,
            R::SyncGroup(response) => response.error_code,
            R::Heartbeat(response) => response.error_code,
            R::LeaveGroup(response) => response
                .members
                .first()
                .filter(|_| response.error_code == 0)
                .map_or(response.error_code, |first| first.error_code),
            R::ConsumerGroupHeartbeat(response) => response.error_code,
            R::OffsetCommit(response) => {
                whole(&mut response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code))?
            }
            R::TxnOffsetCommit(response) => {
                whole(&mut response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code))?
            }
            R::OffsetDelete(response) => response.error_code,
            R::OffsetFetch(response) => response.groups.first()?.error_code,
            R::DeleteGroups(response) => response.results.first()?.error_code,
            R::InitProducerId(response) => response.error_code,
            R::AddOffsetsToTxn(response) => response.error_code,
            R::EndTxn(response) => response.error_code,
            R::AddPartitionsToTxn(response) => {
                let topics = response
                    .results_by_transaction
                    .iter()
                    .flat_map(|one| &one.topic_results)
                    .chain(&response.results_by_topic_v3_and_below);
                whole(&mut topics.flat_map(|topic| &topic.results_by_partition).map(|one| one.partition_error_code))?
            }
            _ => return None,
        }))
    }

    /// Whether the request names this group or transactional id.
    pub(crate) fn is_about(&self, entity: &Entity) -> bool {
        match (&self.request, entity) {
            (RequestBody::DeleteGroups(request), Entity::Group(id)) => request.groups_names.contains(id),
            _ => self.entity.as_ref() == Some(entity),
        }
    }

    /// Whether a coordinator has carried out the request in an earlier step, so that it only waits for its response. A
    /// TxnOffsetCommit may be carried out later, after its verification.
    pub(crate) fn is_dormant(&self) -> bool {
        let was_predicted = self.is_exact && self.predicted.error.is_some();
        was_predicted && !self.is_new && !matches!(self.request, RequestBody::TxnOffsetCommit(_))
    }

    /// Whether it was accepted in this step, as predicted.
    pub(crate) fn takes_effect(&self) -> bool {
        self.is_new
            && self.predicted.error == Some(ErrorCode::None)
            && (self.response.is_none() || self.error() == Some(ErrorCode::None))
    }

    /// Notes that the step in which the request arrived has written to the coordinator's log.
    pub(crate) fn note_write(&mut self, view: &View<'_>) {
        // A classic group responds to LeaveGroup before it stores that it is empty.
        if let (Some(entity), Some(before), true) = (&self.entity, self.predicted.log_end, self.is_new)
            && !matches!(self.request, RequestBody::LeaveGroup(_))
            && view.led(view.log_of(entity)).is_some_and(|led| led.log.end_offset() > before)
        {
            self.predicted.durable = before + 1;
        }
    }

    /// Compares a coordinator's error with the predicted one. `later` are the errors that can end a request that waits.
    pub(crate) fn compare(&self, later: &[ErrorCode]) -> Finding {
        let (Some(error), Some(predicted)) = (self.error(), self.predicted.error) else {
            return Ok(());
        };
        let api = self.request.api_key().name();
        // Old versions lack these errors.
        let is_renamed = matches!((predicted, error), (ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch) if self.version < 4);
        require!(
            error == predicted || is_renamed || causes::is_of_coordinator(error) || later.contains(&error),
            "responds {} to {api}, where the specification says {}",
            error.name(),
            predicted.name()
        );
        Ok(())
    }

    /// A successful response waits until what it tells is committed.
    pub(crate) fn is_durable(&self, view: &View<'_>) -> Finding {
        let (Some(entity), Some(error), api) = (&self.entity, self.error(), self.request.api_key().name()) else {
            return Ok(());
        };
        let committed = view.led(view.log_of(entity)).map_or(i64::MAX, |led| led.high_watermark);
        require!(
            error != ErrorCode::None || committed >= self.predicted.durable,
            "responds to {api} before offset {} of its log is committed",
            self.predicted.durable - 1
        );
        Ok(())
    }
}
