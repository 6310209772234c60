//! Conversations of a client with a broker that is right, and with one that is not.

use proptest::prelude::*;
use tribunal_common::lanes;
use tribunal_model::Property;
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
        self.transcript.heard((at, BROKER), event, &"shop".into(), &SortedMap::new());
    }

    fn call(&mut self, version: i16, request: impl Into<RequestBody>, answer: impl Into<ResponseBody>) {
        let msg = Message::Request { version, body: request.into() };
        self.hear(&Event::Msg { conn: CONN, peer: CONN.initiator, msg });
        self.transcript.sent(
            BROKER,
            &(CONN, Message::Response { version, body: answer.into() }),
            &SortedMap::new(),
            |_, _, _, _| (),
        );
    }

    /// A batch with a record for each letter.
    fn batch(&self, value: &str, base_offset: i64) -> Option<Bytes> {
        let mut builder = BatchBuilder::new(BatchOptions { base_offset, ..self.options });
        for letter in value.bytes() {
            builder.append(0, None, Some(&[letter]), &[]);
        }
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
        let (found, clients) = (self.transcript.validate(&Names::default(), None), self.transcript.clients());
        found.violations.iter().filter(|one| clients.blames_brokers(one)).map(|violation| violation.property).collect()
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

#[test]
fn whole_batches_need_no_history_of_their_records() {
    let written = || Talk::new(BatchOptions::default()).produce("abc", 0).produce("de", 3);
    assert!(written().fetch(1, ("abc", 0), &[]).fetch(3, ("de", 3), &[]).transcript.batches_hold());
    // A cleaner has removed the last record.
    assert_eq!(written().fetch(0, ("ab", 0), &[]).broken(), []);
    assert_eq!(written().produce("fg", 4).broken(), [Property::InconsistentOffsets]);
    let again = Talk::new(idempotent()).produce("abc", 0).fetch(3, ("c", 3), &[]);
    assert_eq!(again.broken(), [Property::Duplicate]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3_000))]

    /// The broker is right but for a few slips: another offset, another batch, a part of a batch.
    #[test]
    fn records_hold_wherever_their_batches_do(
        writes in prop::collection::vec(("[a-h]{1,3}", 0..4_u8, slip()), 1..5),
        reads in prop::collection::vec((slip(), slip(), slip(), 0..12_usize), 0..5),
    ) {
        let (mut talk, mut log, mut end) = (Talk::new(idempotent()), Vec::new(), 2);
        for (value, kind, slip) in &writes {
            talk.options = [BatchOptions::default(), idempotent()][usize::from(*kind > 0)];
            talk.options.transactional = *kind > 1;
            talk = talk.produce(value, end + slip);
            if *kind > 1 {
                let request = EndTxnRequest { producer_id: 7, committed: *kind == 2, ..Default::default() };
                talk.call(4, request, EndTxnResponse::default());
            }
            log.push((talk.options, value.as_str(), end));
            end += value.len() as i64;
        }
        for (turn, (sought, other, moved, kept)) in (0..).zip(reads) {
            let at = |place: i64| log[place.rem_euclid(log.len() as i64) as usize];
            let (options, value, base) = at(turn + other);
            talk.options = options;
            talk = talk.fetch(at(turn).2 + sought, (&value[..value.len().min(kept + 1)], base + moved), &[]);
        }
        let names = Names::default();
        prop_assert_eq!(talk.transcript.validate(&names, None).violations, talk.transcript.validate_records(&names, None).violations);
    }
}

fn slip() -> impl Strategy<Value = i64> {
    prop_oneof![6 => Just(0), 1 => -2..=2_i64]
}
