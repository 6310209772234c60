//! A partition of several segments whose small files matter: it has an aborted transaction and an idempotent producer.

use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::FetchRequest;
use tribunal_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use tribunal_records::{BatchBuilder, BatchOptions};

use crate::common::{Client, fetch, produce};

const TOPIC: &str = "payments";
/// The ids of the producers, and the offsets of their batches.
const ABORTING: (i64, i64) = (7, 1);
const IDEMPOTENT: (i64, i64) = (8, 3);
/// `segment.bytes`.
pub(super) const SEGMENT: u32 = 1_024;

/// Sends the first batch of a producer. Returns its offset, or -1.
fn send(client: &mut Client, producer_id: i64, transactional: bool) -> i64 {
    let options =
        BatchOptions { producer_id, producer_epoch: 0, base_sequence: 0, transactional, ..Default::default() };
    let mut batch = BatchBuilder::new(options);
    // A producer with an old timestamp would expire.
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    batch.append(now, None, Some(b"paid"), &[]);
    let mut request = produce(TOPIC, -1, batch.build());
    request.transactional_id = transactional.then(|| "shop".into());
    let ResponseBody::Produce(answer) = client.call(9, request) else { panic!("another answer") };
    answer.responses[0].partition_responses[0].base_offset
}

/// Creates and fills the partition, at a broker that does not verify transactions.
pub(super) fn write(client: &mut Client) {
    client.create(TOPIC, 1, 1);
    client.produce_at_last(TOPIC, &["first"]);
    assert_eq!(send(client, ABORTING.0, true), ABORTING.1);
    let topics = vec![WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![0] }];
    let abort = WritableTxnMarker { producer_id: ABORTING.0, transaction_result: false, topics, ..Default::default() };
    client.call(1, WriteTxnMarkersRequest { markers: vec![abort] });
    assert_eq!(send(client, IDEMPOTENT.0, false), IDEMPOTENT.1);
    for _ in 0..3 {
        client.produce_at_last(TOPIC, &[&"x".repeat(SEGMENT as usize * 3 / 4)]);
    }
}

/// Checks that the broker still knows the transaction and the producer.
pub(super) fn check(client: &mut Client) -> Result<(), String> {
    // On a busy machine, a broker with a short session may be fenced for a moment.
    for _ in 0..5 {
        client.produce_at_last(TOPIC, &["after"]);
        let again = send(client, IDEMPOTENT.0, false);
        let committed = FetchRequest { isolation_level: 1, ..fetch(TOPIC, ABORTING.1, 1 << 20) };
        let ResponseBody::Fetch(answer) = client.call(11, committed) else { panic!("another answer") };
        let read = &answer.responses[0].partitions[0];
        if again < 0 || read.error_code != 0 {
            continue;
        }
        let aborted: Vec<_> =
            read.aborted_transactions.iter().flatten().map(|one| (one.producer_id, one.first_offset)).collect();
        return match again == IDEMPOTENT.1 && aborted == [ABORTING] {
            true => Ok(()),
            false => Err(format!("a repeated batch is at {again}, and the aborted transactions are {aborted:?}")),
        };
    }
    Err(format!("it does not serve {TOPIC}"))
}
