//! The requests of one connection to a broker, as a call for each partition.

use std::ops::Range;

use tribunal_contract::SortedMap;
use tribunal_process::Transfer;
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::messages::FetchResponse;
use tribunal_protocol::{
    ApiKey, Bytes, ErrorCode, Frames, RequestBody, ResponseBody, Uuid, decode_request, decode_response,
};
use tribunal_records::{Batch, Batches, Record};

use super::calls::{Call, Kind, Outcome, Partition, break_of};
use crate::transcript::visible;

/// What the responses to Metadata have said.
pub(super) type TopicNames = SortedMap<Uuid, String>;

/// The timestamp with which ListOffsets asks for the log end.
const LATEST: i64 = -1;
/// Every client gets these while it starts.
const ROUTINE: [ErrorCode; 2] = [ErrorCode::None, ErrorCode::MemberIdRequired];

pub(super) struct BrokerConnection {
    requests: Frames,
    responses: Frames,
    /// By correlation id: the API and its version, and the indexes of the request's calls.
    waiting: SortedMap<i32, (ApiKey, i16, Range<usize>)>,
    /// A fetch session names a partition only when its offset changes.
    fetch_offsets: SortedMap<Partition, i64>,
    reads_committed: bool,
}

impl Default for BrokerConnection {
    fn default() -> BrokerConnection {
        let ([requests, responses], (waiting, fetch_offsets)) = ([MAX_FRAME; 2].map(Frames::new), Default::default());
        BrokerConnection { requests, responses, waiting, fetch_offsets, reads_committed: false }
    }
}

fn partition(topics: &TopicNames, (name, id): (&str, Uuid), index: i32) -> Partition {
    (topics.get(&id).filter(|_| name.is_empty()).map_or(name, String::as_str).to_owned(), index)
}

fn records(batches: impl IntoIterator<Item = Batch>) -> Vec<Record> {
    let of_batch =
        |batch: Batch| Vec::from_iter(batch.decompressed_records().into_iter().flatten().map_while(Result::ok));
    batches.into_iter().flat_map(of_batch).collect()
}

fn contents(records: &[Record]) -> Vec<u8> {
    let parts = records
        .iter()
        .flat_map(|one| [&one.key, &one.value].into_iter().chain(one.headers.iter().map(|header| &header.value)));
    Vec::from_iter(parts.filter_map(Option::as_deref)).join(&0)
}

impl BrokerConnection {
    /// `new` is the call that this transfer would begin, with the clock of its process.
    pub(super) fn take(
        &mut self,
        transfer: Transfer,
        new: (Call, i64),
        topics: &mut TopicNames,
        calls: &mut Vec<Call>,
    ) {
        if let Some(why) = break_of(&transfer) {
            for at in std::mem::take(&mut self.waiting).into_values().flat_map(|(.., own)| own) {
                if !matches!(calls[at].kind, Kind::OfBroker(_)) && !calls[at].is_done() {
                    (calls[at].outcome, calls[at].ended) = (Outcome::Failed(why.clone()), new.0.at);
                }
            }
        } else if let Transfer::Sent(bytes) = transfer {
            self.requests.received().extend_from_slice(&bytes);
            while let Ok(Some(frame)) = self.requests.next_frame() {
                self.request(frame, &new.0, topics, calls);
            }
        } else if let Transfer::Received(bytes) = transfer {
            self.responses.received().extend_from_slice(&bytes);
            while let Ok(Some(frame)) = self.responses.next_frame() {
                self.response(frame, &new, topics, calls);
            }
        }
    }

    fn request(&mut self, frame: Bytes, new: &Call, topics: &TopicNames, calls: &mut Vec<Call>) -> Option<()> {
        let ((header, body), first) = (decode_request(frame).ok()?, calls.len());
        let mut add = |kind| calls.push(Call { kind, ..new.clone() });
        match &body {
            RequestBody::EndTxn(request) => add(Kind::EndTransaction { commits: request.committed }),
            RequestBody::Fetch(request) => {
                self.reads_committed = request.isolation_level == 1;
                for topic in &request.topics {
                    let own = |index| partition(topics, (&topic.topic, topic.topic_id), index);
                    self.fetch_offsets
                        .extend(topic.partitions.iter().map(|one| (own(one.partition), one.fetch_offset)));
                }
                add(Kind::OfBroker("Fetch".to_owned()));
            }
            RequestBody::LeaveGroup(_) => add(Kind::LeaveGroup),
            RequestBody::ListOffsets(request) => {
                for topic in &request.topics {
                    for one in topic.partitions.iter().filter(|one| one.timestamp == LATEST) {
                        add(Kind::StartAtEnd { partition: (topic.name.to_string(), one.partition_index), offset: -1 });
                    }
                }
            }
            RequestBody::OffsetCommit(request) => {
                for (topic, one) in
                    request.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let partition = partition(topics, (&topic.name, topic.topic_id), one.partition_index);
                    add(Kind::Commit { partition, offset: one.committed_offset, in_transaction: false });
                }
            }
            RequestBody::Produce(request) => {
                for (topic, one) in
                    request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |one| (topic, one)))
                {
                    let partition = partition(topics, (&topic.name, topic.topic_id), one.index);
                    let kind = Kind::Produce {
                        partition,
                        acks: request.acks,
                        in_transaction: request.transactional_id.is_some(),
                    };
                    let sent =
                        contents(&records(Batches::new(one.records.clone().unwrap_or_default()).map_while(Result::ok)));
                    let outcome = if request.acks == 0 { Outcome::Done(String::new()) } else { Outcome::Open };
                    calls.push(Call { kind, sent, outcome, ..new.clone() });
                }
            }
            RequestBody::TxnOffsetCommit(request) => {
                for (topic, one) in
                    request.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    add(Kind::Commit {
                        partition: (topic.name.to_string(), one.partition_index),
                        offset: one.committed_offset,
                        in_transaction: true,
                    });
                }
            }
            RequestBody::ApiVersions(_) => {}
            _ => add(Kind::OfBroker(body.api_key().name().to_owned())),
        }
        self.waiting.insert(header.correlation_id, (body.api_key(), header.request_api_version, first..calls.len()));
        Some(())
    }

    fn response(
        &mut self,
        frame: Bytes,
        new: &(Call, i64),
        topics: &mut TopicNames,
        calls: &mut Vec<Call>,
    ) -> Option<()> {
        let (api, version, own) = self.waiting.remove(&i32::from_be_bytes(*frame.first_chunk()?))?;
        let ((_, body), mut errors) = (decode_response(frame, api, version).ok()?, Vec::new());
        body.for_each_error(&mut |code| errors.push(ErrorCode::from_code(code)));
        for call in &mut calls[own] {
            let mut error = errors.iter().copied().find(|error| !ROUTINE.contains(error));
            match (&mut call.kind, &body) {
                (Kind::Produce { partition: own, .. }, ResponseBody::Produce(response)) => {
                    let topic = response
                        .responses
                        .iter()
                        .find(|one| partition(topics, (&one.name, one.topic_id), own.1) == *own)?;
                    let code = topic.partition_responses.iter().find(|one| one.index == own.1)?.error_code;
                    error = (code != 0).then(|| ErrorCode::from_code(code));
                }
                (Kind::StartAtEnd { partition: own, offset }, ResponseBody::ListOffsets(response)) => {
                    let topic = response.topics.iter().find(|topic| *topic.name == *own.0)?;
                    *offset = topic.partitions.iter().find(|one| one.partition_index == own.1)?.offset;
                }
                _ => {}
            }
            (call.outcome, call.ended) = (error.map_or(Outcome::Done(String::new()), Outcome::Refused), new.0.at);
        }
        match &body {
            ResponseBody::Fetch(response) => self.fetched(response, new, topics, calls),
            ResponseBody::Metadata(all) => {
                topics.extend(all.topics.iter().filter_map(|one| Some((one.topic_id, one.name.as_ref()?.to_string()))))
            }
            _ => {}
        }
        Some(())
    }

    fn fetched(
        &self,
        response: &FetchResponse,
        (new, clock_ms): &(Call, i64),
        topics: &TopicNames,
        calls: &mut Vec<Call>,
    ) {
        for (topic, data) in
            response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
        {
            let partition = partition(topics, (&topic.topic, topic.topic_id), data.partition_index);
            let from = self.fetch_offsets.get(&partition).copied().unwrap_or(0);
            let mut all = records(visible(data, from, self.reads_committed).0);
            all.retain(|record| record.offset >= from);
            if let Some((first, last)) = all.first().zip(all.last()) {
                let kind = Kind::Fetch {
                    partition,
                    offsets: first.offset..last.offset + 1,
                    waited_s: clock_ms.saturating_sub(first.timestamp) / 1_000,
                };
                calls.push(Call {
                    kind,
                    received: contents(&all),
                    outcome: Outcome::Done(String::new()),
                    ..new.clone()
                });
            }
        }
    }
}
