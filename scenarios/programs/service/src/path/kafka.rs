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

use super::calls::{Call, Kind, Outcome, Partition, Reset, Tree, break_of};
use crate::visible_batches::visible;

/// What the responses on all connections have said.
#[derive(Default)]
pub(super) struct Lookups {
    topics: SortedMap<Uuid, String>,
    /// The offset that each process has last looked up for an end of a log.
    ends: SortedMap<(Tree, Partition), (i64, Reset)>,
}

/// The timestamps with which ListOffsets asks for the ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
/// Every client gets these while it starts.
const ROUTINE: [ErrorCode; 2] = [ErrorCode::None, ErrorCode::MemberIdRequired];

pub(super) struct BrokerConnection {
    requests: Frames,
    responses: Frames,
    /// By correlation id: the API and its version, and the indexes of the request's calls.
    waiting: SortedMap<i32, (ApiKey, i16, Range<usize>)>,
    /// A fetch session names a partition only when its offset changes.
    fetch_offsets: SortedMap<Partition, i64>,
    /// The offsets behind the last fetched batches.
    next_offsets: SortedMap<Partition, i64>,
    log_starts: SortedMap<Partition, i64>,
    /// What the last ListOffsets for each partition has asked for.
    asked: SortedMap<Partition, Reset>,
    reads_committed: bool,
}

impl Default for BrokerConnection {
    fn default() -> BrokerConnection {
        let ([requests, responses], (waiting, fetch_offsets, next_offsets, log_starts, asked)) =
            ([MAX_FRAME; 2].map(Frames::new), Default::default());
        BrokerConnection {
            requests,
            responses,
            waiting,
            fetch_offsets,
            next_offsets,
            log_starts,
            asked,
            reads_committed: false,
        }
    }
}

fn partition(lookups: &Lookups, (name, id): (&str, Uuid), index: i32) -> Partition {
    (lookups.topics.get(&id).filter(|_| name.is_empty()).map_or(name, String::as_str).to_owned(), index)
}

fn records(batches: impl IntoIterator<Item = Batch>) -> Vec<Record> {
    let of_batch =
        |batch: Batch| Vec::from_iter(batch.decompressed_records().into_iter().flatten().map_while(Result::ok));
    batches.into_iter().flat_map(of_batch).collect()
}

/// Their keys, values and headers, and the offset and the end of each.
fn contents(records: &[Record]) -> (Vec<u8>, Vec<(i64, usize)>) {
    let (mut data, mut offsets) = (Vec::new(), Vec::new());
    for one in records {
        for part in [&one.key, &one.value].into_iter().chain(one.headers.iter().map(|header| &header.value)).flatten() {
            data.extend(part.iter().chain(&[0]));
        }
        offsets.push((one.offset, data.len()));
    }
    (data, offsets)
}

impl BrokerConnection {
    /// `new` is the call that this transfer would begin, with the clock of its process.
    pub(super) fn take(&mut self, transfer: Transfer, new: (Call, i64), lookups: &mut Lookups, calls: &mut Vec<Call>) {
        if let Some(why) = break_of(&transfer) {
            for at in std::mem::take(&mut self.waiting).into_values().flat_map(|(.., own)| own) {
                if !matches!(calls[at].kind, Kind::OfBroker(_)) && !calls[at].is_done() {
                    (calls[at].outcome, calls[at].ended) = (Outcome::Failed(why.clone()), new.0.at);
                }
            }
        } else if let Transfer::Sent(bytes) = transfer {
            self.requests.received().extend_from_slice(&bytes);
            while let Ok(Some(frame)) = self.requests.next_frame() {
                self.request(frame, &new.0, lookups, calls);
            }
        } else if let Transfer::Received(bytes) = transfer {
            self.responses.received().extend_from_slice(&bytes);
            while let Ok(Some(frame)) = self.responses.next_frame() {
                self.response(frame, &new, lookups, calls);
            }
        }
    }

    fn request(&mut self, frame: Bytes, new: &Call, lookups: &Lookups, calls: &mut Vec<Call>) -> Option<()> {
        let ((header, body), first) = (decode_request(frame).ok()?, calls.len());
        let mut seeks = Vec::new();
        let mut add = |kind| calls.push(Call { kind, ..new.clone() });
        match &body {
            RequestBody::DeleteRecords(request) => {
                for topic in &request.topics {
                    for one in &topic.partitions {
                        add(Kind::Delete {
                            topic: topic.name.to_string(),
                            below: Some((one.partition_index, one.offset)),
                        });
                    }
                }
            }
            RequestBody::DeleteTopics(request) => {
                let named = request
                    .topics
                    .iter()
                    .map(|one| partition(lookups, (one.name.as_deref().unwrap_or_default(), one.topic_id), 0).0);
                for topic in named.chain(request.topic_names.iter().map(ToString::to_string)) {
                    add(Kind::Delete { topic, below: None });
                }
            }
            RequestBody::EndTxn(request) => add(Kind::EndTransaction { commits: request.committed }),
            RequestBody::Fetch(request) => {
                self.reads_committed = request.isolation_level == 1;
                for topic in &request.topics {
                    for one in &topic.partitions {
                        let own = partition(lookups, (&topic.topic, topic.topic_id), one.partition);
                        seeks.extend(self.seek(own, one.fetch_offset, new, lookups));
                    }
                }
                add(Kind::OfBroker("Fetch".to_owned()));
            }
            RequestBody::LeaveGroup(_) => add(Kind::LeaveGroup),
            RequestBody::ListOffsets(request) => {
                for topic in &request.topics {
                    for one in &topic.partitions {
                        let own = (topic.name.to_string(), one.partition_index);
                        match one.timestamp {
                            EARLIEST => self.asked.insert(own, Reset::ToStart),
                            LATEST => self.asked.insert(own, Reset::ToEnd),
                            _ => self.asked.remove(&own),
                        };
                    }
                }
            }
            RequestBody::OffsetCommit(request) => {
                for (topic, one) in
                    request.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let partition = partition(lookups, (&topic.name, topic.topic_id), one.partition_index);
                    add(Kind::Commit { partition, offset: one.committed_offset, in_transaction: false });
                }
            }
            RequestBody::Produce(request) => {
                for (topic, one) in
                    request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |one| (topic, one)))
                {
                    let partition = partition(lookups, (&topic.name, topic.topic_id), one.index);
                    let kind = Kind::Produce {
                        partition,
                        acks: request.acks,
                        in_transaction: request.transactional_id.is_some(),
                    };
                    let (sent, offsets) =
                        contents(&records(Batches::new(one.records.clone().unwrap_or_default()).map_while(Result::ok)));
                    let outcome = if request.acks == 0 { Outcome::Done(String::new()) } else { Outcome::Open };
                    calls.push(Call { kind, sent, offsets, outcome, ..new.clone() });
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
        calls.append(&mut seeks);
        Some(())
    }

    /// Notes the offset of a fetch. Returns a call unless it continues the last one.
    fn seek(&mut self, partition: Partition, offset: i64, new: &Call, lookups: &Lookups) -> Option<Call> {
        let last = self.fetch_offsets.insert(partition.clone(), offset);
        let next = self.next_offsets.get(&partition).copied().max(last);
        last.zip(next).is_none_or(|(last, next)| !(last..=next).contains(&offset)).then_some(())?;
        self.next_offsets.remove(&partition);
        let end = lookups.ends.get(&(new.tree, partition.clone())).filter(|(end, _)| *end == offset);
        let kind = Kind::Seek { partition, offset, reset: end.map(|(_, reset)| *reset), last };
        Some(Call { kind, outcome: Outcome::Done(String::new()), ..new.clone() })
    }

    fn response(
        &mut self,
        frame: Bytes,
        new: &(Call, i64),
        lookups: &mut Lookups,
        calls: &mut Vec<Call>,
    ) -> Option<()> {
        let (api, version, own) = self.waiting.remove(&i32::from_be_bytes(*frame.first_chunk()?))?;
        let ((_, body), mut errors) = (decode_response(frame, api, version).ok()?, Vec::new());
        body.for_each_error(&mut |code| errors.push(ErrorCode::from_code(code)));
        for call in &mut calls[own] {
            // A fetch that is out of range gets a call for its partition.
            let has_own_call = |error: &ErrorCode| api == ApiKey::Fetch && *error == ErrorCode::OffsetOutOfRange;
            let mut error = errors.iter().copied().find(|error| !ROUTINE.contains(error) && !has_own_call(error));
            match (&mut call.kind, &body) {
                (Kind::Produce { partition: own, .. }, ResponseBody::Produce(response)) => {
                    let topic = response
                        .responses
                        .iter()
                        .find(|one| partition(lookups, (&one.name, one.topic_id), own.1) == *own)?;
                    let result = topic.partition_responses.iter().find(|one| one.index == own.1)?;
                    error = (result.error_code != 0).then(|| ErrorCode::from_code(result.error_code));
                    let first = call.offsets.first().map_or(0, |(offset, _)| *offset);
                    call.offsets.iter_mut().for_each(|(offset, _)| *offset += result.base_offset - first);
                }
                (Kind::Delete { topic, below: Some((index, offset)) }, ResponseBody::DeleteRecords(response)) => {
                    let topic = response.topics.iter().find(|one| *one.name == **topic)?;
                    let result = topic.partitions.iter().find(|one| one.partition_index == *index)?;
                    error = (result.error_code != 0).then(|| ErrorCode::from_code(result.error_code));
                    *offset = result.low_watermark.max(*offset);
                }
                _ => {}
            }
            (call.outcome, call.ended) = (error.map_or(Outcome::Done(String::new()), Outcome::Refused), new.0.at);
        }
        match &body {
            ResponseBody::Fetch(response) => self.fetched(response, new, lookups, calls),
            ResponseBody::ListOffsets(response) => {
                for (topic, one) in
                    response.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let own = (topic.name.to_string(), one.partition_index);
                    let Some(reset) = self.asked.remove(&own) else { continue };
                    lookups.ends.insert((new.0.tree, own.clone()), (one.offset, reset));
                    let (kind, outcome) =
                        (Kind::EndLookup { partition: own, offset: one.offset }, Outcome::Done(String::new()));
                    calls.extend((reset == Reset::ToEnd).then(|| Call { kind, outcome, ..new.0.clone() }));
                }
            }
            ResponseBody::Metadata(all) => lookups
                .topics
                .extend(all.topics.iter().filter_map(|one| Some((one.topic_id, one.name.as_ref()?.to_string())))),
            _ => {}
        }
        Some(())
    }

    fn fetched(
        &mut self,
        response: &FetchResponse,
        (new, clock_ms): &(Call, i64),
        lookups: &Lookups,
        calls: &mut Vec<Call>,
    ) {
        for (topic, data) in
            response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
        {
            let partition = partition(lookups, (&topic.topic, topic.topic_id), data.partition_index);
            let from = self.fetch_offsets.get(&partition).copied().unwrap_or(0);
            if ErrorCode::from_code(data.error_code) == ErrorCode::OffsetOutOfRange {
                let (kind, outcome) =
                    (Kind::OutOfRange { partition, offset: from }, Outcome::Refused(ErrorCode::OffsetOutOfRange));
                calls.push(Call { kind, outcome, ..new.clone() });
                continue;
            }
            if data.log_start_offset > self.log_starts.get(&partition).copied().unwrap_or(0) {
                self.log_starts.insert(partition.clone(), data.log_start_offset);
                let kind = Kind::LogStart { partition: partition.clone(), offset: data.log_start_offset };
                calls.push(Call { kind, outcome: Outcome::Done(String::new()), ..new.clone() });
            }
            let (batches, next) = visible(data, from, self.reads_committed);
            self.next_offsets.insert(partition.clone(), next);
            let mut all = records(batches);
            all.retain(|record| record.offset >= from);
            if let Some((first, last)) = all.first().zip(all.last()) {
                let kind = Kind::Fetch {
                    partition,
                    offsets: first.offset..last.offset + 1,
                    waited_s: clock_ms.saturating_sub(first.timestamp) / 1_000,
                };
                let (received, offsets) = contents(&all);
                calls.push(Call { kind, received, offsets, outcome: Outcome::Done(String::new()), ..new.clone() });
            }
        }
    }
}
