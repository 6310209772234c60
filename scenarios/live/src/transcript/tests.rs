//! Conversations of a client with a broker that is right, and with one that is not.

use tribunal_common::lanes;
use tribunal_protocol::Bytes;
use tribunal_protocol::messages::end_txn_request::EndTxnRequest;
use tribunal_protocol::messages::end_txn_response::EndTxnResponse;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::fetch_response::{
    AbortedTransaction, FetchResponse, FetchableTopicResponse, PartitionData,
};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::messages::produce_response::{PartitionProduceResponse, ProduceResponse, TopicProduceResponse};
use tribunal_records::{BatchBuilder, BatchOptions};

use super::*;

const BROKER: NodeId = NodeId(1);
const CONN: ConnId = ConnId { initiator: NodeId(1 << 20), acceptor: BROKER, lane: lanes::CLIENT, attempt: 0 };

struct Talk {
    transcript: Transcript,
    options: BatchOptions,
    acks: i16,
}

impl Talk {
    fn new(options: BatchOptions) -> Talk {
        let mut talk = Talk { transcript: Transcript::of(&[1]), options, acks: -1 };
        talk.hear(&Event::Up { conn: CONN, peer: CONN.initiator, inbound: true });
        talk
    }

    fn hear(&mut self, event: &Event<Message, BrokerInput>) {
        let at = Time(self.transcript.now().0 + 1);
        self.transcript.heard((at, BROKER), event, &"shop".into(), &BTreeMap::new());
    }

    fn call(&mut self, version: i16, request: impl Into<RequestBody>, answer: impl Into<ResponseBody>) {
        let msg = Message::Request { version, body: request.into() };
        self.hear(&Event::Msg { conn: CONN, peer: CONN.initiator, msg });
        self.transcript.sent(BROKER, &(CONN, Message::Response { version, body: answer.into() }), &BTreeMap::new());
    }

    fn batch(&self, value: &str, base_offset: i64) -> Option<Bytes> {
        let mut builder = BatchBuilder::new(BatchOptions { base_offset, ..self.options });
        builder.append(0, None, Some(value.as_bytes()), &[]);
        Some(builder.build())
    }

    fn produce(mut self, value: &str, base_offset: i64) -> Talk {
        let partition_data = vec![PartitionProduceData { records: self.batch(value, 0), ..Default::default() }];
        let topic_data = vec![TopicProduceData { partition_data, ..Default::default() }];
        let partition_responses = vec![PartitionProduceResponse { base_offset, ..Default::default() }];
        let responses = vec![TopicProduceResponse { partition_responses, ..Default::default() }];
        let request = ProduceRequest { acks: self.acks, topic_data, ..Default::default() };
        self.call(13, request, ProduceResponse { responses, ..Default::default() });
        self
    }

    fn fetch(mut self, fetch_offset: i64, (value, offset): (&str, i64), aborted: &[AbortedTransaction]) -> Talk {
        let partitions = vec![FetchPartition { fetch_offset, ..Default::default() }];
        let topics = vec![FetchTopic { partitions, ..Default::default() }];
        let (records, aborted_transactions) = (self.batch(value, offset), Some(aborted.to_vec()));
        let partitions = vec![PartitionData { records, aborted_transactions, ..Default::default() }];
        let responses = vec![FetchableTopicResponse { partitions, ..Default::default() }];
        let request = FetchRequest { isolation_level: 1, topics, ..Default::default() };
        self.call(13, request, FetchResponse { responses, ..Default::default() });
        self
    }

    fn broken(self) -> Vec<Property> {
        self.transcript.validate(&Names::default(), None).iter().map(|violation| violation.property).collect()
    }
}

fn idempotent() -> BatchOptions {
    BatchOptions { producer_id: 7, producer_epoch: 0, base_sequence: 0, ..BatchOptions::default() }
}

#[test]
fn a_retry_at_another_offset_is_a_duplicate_if_its_producer_is_idempotent() {
    assert_eq!(Talk::new(idempotent()).produce("a", 0).produce("a", 0).broken(), []);
    assert_eq!(Talk::new(idempotent()).produce("a", 0).produce("a", 1).broken(), [Property::Duplicate]);
    assert_eq!(Talk::new(BatchOptions::default()).produce("a", 0).produce("a", 1).broken(), []);
}

#[test]
fn an_offset_keeps_the_value_that_all_replicas_acknowledged() {
    let replaced = |acks| Talk { acks, ..Talk::new(BatchOptions::default()) }.produce("a", 0).fetch(0, ("b", 0), &[]);
    assert_eq!(replaced(-1).broken(), [Property::InconsistentOffsets]);
    assert_eq!(replaced(1).broken(), []);
}

#[test]
fn a_consumer_may_seek_and_a_broker_may_not_skip() {
    let written = || Talk::new(BatchOptions::default()).produce("a", 0).produce("b", 1).produce("c", 2);
    assert_eq!(written().fetch(0, ("a", 0), &[]).fetch(2, ("c", 2), &[]).broken(), []);
    assert_eq!(written().fetch(0, ("a", 0), &[]).fetch(1, ("c", 2), &[]).broken(), [Property::PollSkip]);
}

#[test]
fn an_answer_lists_the_aborted_transactions_in_it() {
    let aborted = || {
        let mut talk = Talk::new(BatchOptions { transactional: true, ..idempotent() }).produce("a", 0);
        talk.call(4, EndTxnRequest { producer_id: 7, ..Default::default() }, EndTxnResponse::default());
        talk
    };
    let listed = [AbortedTransaction { producer_id: 7, ..Default::default() }];
    assert_eq!(aborted().fetch(0, ("a", 0), &listed).broken(), []);
    assert_eq!(aborted().fetch(0, ("a", 0), &[]).broken(), [Property::AbortedRead]);
}
