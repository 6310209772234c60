//! The requests of share groups as the proxy sees them, and the responses that faults put in place of a broker's.

use bytes::BytesMut;
use tribunal_common::TopicIdPartition;
use tribunal_language::KafkaApi;
use tribunal_model::share_groups::Acknowledgement;
use tribunal_protocol::messages::{
    ReadShareGroupStateRequest, ReadShareGroupStateResponse, RequestHeader, ResponseHeader, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
};
use tribunal_protocol::{Bytes, ErrorCode, Reader, Str};

/// The most offsets of one range that are followed. A broker locks far fewer records of a partition.
pub(super) const LONGEST_RANGE: usize = 1_000_000;

#[derive(Clone)]
pub(super) enum Body {
    Acknowledge(ShareAcknowledgeRequest),
    Fetch(ShareFetchRequest),
    Heartbeat(ShareGroupHeartbeatRequest),
    ReadState(ReadShareGroupStateRequest),
    WriteState(WriteShareGroupStateRequest),
}

#[derive(Clone)]
pub(super) struct ShareRequest {
    header: RequestHeader,
    pub(super) body: Body,
}

/// Each partition of a message's topics, with its entry.
macro_rules! partitions {
    ($topics:expr, $index:ident) => {
        $topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|one| (TopicIdPartition { topic: topic.topic_id, partition: one.$index }, one))
        })
    };
}
pub(super) use partitions;

/// Evaluates an expression for either request of a session. Their fields have the same names.
macro_rules! of_session {
    ($body:expr, $request:ident => $result:expr) => {
        match $body {
            Body::Acknowledge($request) => Some($result),
            Body::Fetch($request) => Some($result),
            _ => None,
        }
    };
}

/// Whether a fetch removes this partition from its session.
pub(super) fn is_forgotten(fetch: &ShareFetchRequest, id: TopicIdPartition) -> bool {
    fetch.forgotten_topics_data.iter().any(|one| one.topic_id == id.topic && one.partitions.contains(&id.partition))
}

/// The body of a response whose header has tagged fields.
pub(super) fn response_body(frame: Bytes) -> Option<Reader> {
    let mut reader = Reader::new(frame);
    ResponseHeader::decode(1, &mut reader).ok().map(|_| reader)
}

/// The same response with a throttle time, which is its first field.
pub(super) fn throttled(frame: &[u8], millis: i32) -> Option<Bytes> {
    Some([frame.get(..5)?, &millis.to_be_bytes(), frame.get(9..)?].concat().into())
}

fn new_entry<T: Default>(all: &mut Vec<T>) -> &mut T {
    all.push(T::default());
    all.last_mut().expect("it was just added")
}

impl ShareRequest {
    /// `None` for another API, or for a version that our codec lacks.
    pub(super) fn decode(api: KafkaApi, frame: Bytes) -> Option<ShareRequest> {
        let reader = &mut Reader::new(frame);
        let header = RequestHeader::decode(2, reader).ok()?;
        let version = header.request_api_version;
        macro_rules! read {
            ($type:ident) => {
                $type::VERSIONS.contains(version).then(|| $type::decode(version, reader))?.ok()?
            };
        }
        let body = match api {
            KafkaApi::ReadShareGroupState => Body::ReadState(read!(ReadShareGroupStateRequest)),
            KafkaApi::ShareAcknowledge => Body::Acknowledge(read!(ShareAcknowledgeRequest)),
            KafkaApi::ShareFetch => Body::Fetch(read!(ShareFetchRequest)),
            KafkaApi::ShareGroupHeartbeat => Body::Heartbeat(read!(ShareGroupHeartbeatRequest)),
            KafkaApi::WriteShareGroupState => Body::WriteState(read!(WriteShareGroupStateRequest)),
            KafkaApi::ControllerRegistration | KafkaApi::InitializeShareGroupState | KafkaApi::UpdateRaftVoter => {
                return None;
            }
        };
        Some(ShareRequest { header, body })
    }

    pub(super) fn version(&self) -> i16 {
        self.header.request_api_version
    }

    pub(super) fn group(&self) -> Str {
        match &self.body {
            Body::Heartbeat(request) => request.group_id.clone(),
            Body::ReadState(request) => request.group_id.clone(),
            Body::WriteState(request) => request.group_id.clone(),
            other => of_session!(other, request => request.group_id.clone()).flatten().unwrap_or_default(),
        }
    }

    /// The member and the epoch of its session.
    pub(super) fn session(&self) -> Option<(Str, i32)> {
        of_session!(&self.body, request => (request.member_id.clone()?, request.share_session_epoch))
    }

    pub(super) fn partitions(&self) -> Vec<TopicIdPartition> {
        match &self.body {
            Body::ReadState(request) => partitions!(request.topics, partition).map(|(id, _)| id).collect(),
            Body::WriteState(request) => partitions!(request.topics, partition).map(|(id, _)| id).collect(),
            other => {
                of_session!(other, request => partitions!(request.topics, partition_index).map(|(id, _)| id).collect())
                    .unwrap_or_default()
            }
        }
    }

    /// Gaps, which have no record, and renewals of locks are left out.
    pub(super) fn acknowledgements(&self) -> Vec<(TopicIdPartition, i64, Acknowledgement)> {
        let batches = of_session!(&self.body, request => {
            Vec::from_iter(partitions!(request.topics, partition_index).flat_map(|(id, one)| {
                one.acknowledgement_batches.iter().map(move |own| (id, own.first_offset..=own.last_offset, &own.acknowledge_types))
            }))
        });
        let kinds =
            [None, Some(Acknowledgement::Accept), Some(Acknowledgement::Release), Some(Acknowledgement::Reject)];
        Vec::from_iter(batches.into_iter().flatten().flat_map(|(id, offsets, types)| {
            let each = offsets.take(LONGEST_RANGE).zip(types.iter().cycle());
            each.filter_map(move |(offset, kind)| Some((id, offset, (*kinds.get(*kind as usize)?)?)))
        }))
    }

    /// What a broker must get of a request that fails without effect, because the client goes on to its session's next epoch.
    pub(super) fn without_effect(&self) -> Option<(ShareRequest, Bytes)> {
        let (mut rest, mut frame) = (self.clone(), BytesMut::new());
        if let Body::Fetch(fetch) = &mut rest.body {
            (fetch.max_wait_ms, fetch.max_records) = (0, 0);
        }
        rest.header.encode(2, &mut frame).ok()?;
        of_session!(&mut rest.body, request => {
            request.topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|one| one.acknowledgement_batches.clear());
            request.encode(self.version(), &mut frame)
        })?.ok()?;
        Some((rest, frame.freeze()))
    }

    /// A response with an error for these partitions, or for the whole session if it is about that.
    pub(super) fn refusal(&self, error: ErrorCode, ids: &[TopicIdPartition]) -> Option<Bytes> {
        use ErrorCode::{
            GroupAuthorizationFailed, InvalidShareSessionEpoch, ShareSessionLimitReached, ShareSessionNotFound,
        };
        let is_whole = self.session().is_some()
            && matches!(
                error,
                GroupAuthorizationFailed | InvalidShareSessionEpoch | ShareSessionLimitReached | ShareSessionNotFound
            );
        let (error_code, ids) = if is_whole { (error.code(), &[][..]) } else { (0, ids) };
        let mut frame = BytesMut::new();
        ResponseHeader { correlation_id: self.header.correlation_id }.encode(1, &mut frame).ok()?;
        macro_rules! with_errors {
            ($response:expr, $topics:ident, $index:ident, $($code:ident),*) => {{
                let mut response = $response;
                for same in ids.chunk_by(|a, b| a.topic == b.topic) {
                    let topic = new_entry(&mut response.$topics);
                    topic.topic_id = same[0].topic;
                    for id in same {
                        let one = new_entry(&mut topic.partitions);
                        one.$index = id.partition;
                        $(one.$code = error.code();)*
                    }
                }
                response.encode(self.version(), &mut frame)
            }};
        }
        let encoded = match &self.body {
            Body::Acknowledge(_) => with_errors!(
                ShareAcknowledgeResponse { error_code, ..Default::default() },
                responses,
                partition_index,
                error_code
            ),
            Body::Fetch(_) => with_errors!(
                ShareFetchResponse { error_code, ..Default::default() },
                responses,
                partition_index,
                error_code,
                acknowledge_error_code
            ),
            Body::Heartbeat(_) => ShareGroupHeartbeatResponse { error_code: error.code(), ..Default::default() }
                .encode(self.version(), &mut frame),
            Body::ReadState(_) => with_errors!(ReadShareGroupStateResponse::default(), results, partition, error_code),
            Body::WriteState(_) => {
                with_errors!(WriteShareGroupStateResponse::default(), results, partition, error_code)
            }
        };
        encoded.ok().map(|()| frame.freeze())
    }
}
