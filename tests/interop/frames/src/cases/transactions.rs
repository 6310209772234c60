//! The life of idempotent and transactional producers, and of what zombies and forgers try.

use bytes::Bytes;
use tribunal_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use tribunal_protocol::messages::describe_producers_request::TopicRequest;
use tribunal_protocol::messages::fetch_request::FetchTopic;
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use tribunal_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use tribunal_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeProducersRequest, DescribeTransactionsRequest,
    EndTxnRequest, FetchRequest, InitProducerIdRequest, ListTransactionsRequest, OffsetFetchRequest, ProduceRequest,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};
use tribunal_protocol::{ApiKey, RequestBody, Str};
use tribunal_records::{BatchBuilder, BatchOptions};

use super::fetch::{TOPIC_IDS_SINCE, partition};
use super::produce::{MADE, id_of, request};
use super::story::{STEPS, Story};
use super::{Case, PRODUCER};

/// Another placeholder of a producer id, and an id that no server has given out.
const SECOND: i64 = PRODUCER + 1;
const FORGED: i64 = 77_777_777;
/// The first version of AddPartitionsToTxn about several transactions, which only brokers send.
const SEVERAL_SINCE: i16 = 4;
/// The first versions of requests that add partitions by themselves (KIP-890).
const ADDS_SINCE: i16 = 5;

pub(super) fn stories() -> Vec<Case> {
    (0..STEPS).flat_map(|step| idempotent(step).cases().chain(transactional(step).cases())).collect()
}

fn text(text: &'static str) -> Str {
    Str::from_static(text)
}

/// Two records of a producer. Their values must not contain the bytes of a placeholder.
fn record(producer_id: i64, producer_epoch: i16, base_sequence: i32, transactional: bool) -> Bytes {
    let options = BatchOptions { producer_id, producer_epoch, base_sequence, transactional, ..Default::default() };
    let mut builder = BatchBuilder::new(options);
    builder.append(MADE, None, Some(b"one"), &[]);
    builder.append(MADE, None, Some(b"two"), &[]);
    builder.build()
}

fn idempotent(step: i16) -> Story {
    let mut story = Story::new(step);
    let init = |transactional_id: Option<Str>, timeout| InitProducerIdRequest {
        transactional_id,
        transaction_timeout_ms: timeout,
        ..Default::default()
    };
    story.ask("an idempotent producer", init(None, 0)).gives_producer(PRODUCER);
    story.ask("a timeout is ignored", init(None, -5)).gives_producer(SECOND);
    story.ask("an id of no letters", init(Some(Str::new()), 1_000));
    let known =
        |producer_id, producer_epoch| InitProducerIdRequest { producer_id, producer_epoch, ..init(None, 1_000) };
    story.ask("a producer that names itself", known(PRODUCER, 0)).gives_producer(SECOND);
    story.ask("an id without an epoch", known(5, -1));
    story.ask("an epoch without an id", known(-1, 5));
    let version = story.version(ApiKey::Produce);
    let sent = |epoch, sequence| request(version, -1, "written", 0, Some(record(PRODUCER, epoch, sequence, false)));
    story.ask("a first sequence above 0", sent(0, 5));
    story.ask("the first batch", sent(0, 0));
    story.ask("the first batch again", sent(0, 0));
    story.ask("the second batch", sent(0, 2));
    story.ask("the first batch once more", sent(0, 0));
    story.ask("a part of a batch again", sent(0, 1));
    story.ask("a gap", sent(0, 6));
    story.ask("a new epoch that does not begin at 0", sent(1, 4));
    story.ask("a new epoch", sent(1, 0));
    story.ask("the old epoch", sent(0, 4));
    story.ask("a negative sequence", sent(1, -3));
    story.ask("no acknowledgement by all", request(version, 1, "written", 0, Some(record(PRODUCER, 1, 2, false))));
    for sequence in [4, 6, 8, 10, 12, 14] {
        story.ask("one more batch", sent(1, sequence));
    }
    story.ask("the fifth last batch", sent(1, 6));
    story.ask("the sixth last batch", sent(1, 4));
    story.ask(
        "transactional without a transaction",
        request(version, -1, "written", 0, Some(record(SECOND, 0, 0, true))),
    );
    story
}

fn adds(
    story: &Story,
    id: &Str,
    (producer_id, producer_epoch): (i64, i16),
    topics: &[(&'static str, i32)],
) -> RequestBody {
    let topics = topics
        .iter()
        .map(|(name, partition)| AddPartitionsToTxnTopic { name: text(name), partitions: vec![*partition] });
    let topics = topics.collect();
    match story.version(ApiKey::AddPartitionsToTxn) {
        SEVERAL_SINCE.. => AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: id.clone(),
                producer_id,
                producer_epoch,
                verify_only: false,
                topics,
            }],
            ..Default::default()
        },
        _ => AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics,
            ..Default::default()
        },
    }
    .into()
}

fn transactional(step: i16) -> Story {
    let mut story = Story::new(step);
    let id = &Str::from(format!("transactions-{step}"));
    let group = &Str::from(format!("in-transactions-{step}"));
    let describes = |id: &Str| DescribeTransactionsRequest { transactional_ids: vec![id.clone()] };
    let init = |timeout, (producer_id, producer_epoch)| InitProducerIdRequest {
        transactional_id: Some(id.clone()),
        transaction_timeout_ms: timeout,
        producer_id,
        producer_epoch,
        ..Default::default()
    };
    let unknown = (-1, -1);
    let me = |epoch| (PRODUCER, epoch);
    let ends = |(producer_id, producer_epoch), committed| EndTxnRequest {
        transactional_id: id.clone(),
        producer_id,
        producer_epoch,
        committed,
    };
    story.ask("unknown", describes(id));
    story.ask("described without an id", describes(&Str::new()));
    story.ask("ends what is unknown", ends((FORGED, 0), true));
    let partitions = adds(&story, id, (FORGED, 0), &[("written", 0)]);
    story.ask("adds partitions to what is unknown", partitions);
    story.ask("a timeout of nothing", init(0, unknown));
    story.ask("a timeout that is too long", init(i32::MAX, unknown));
    story.ask("begins", init(60_000, unknown)).gives_producer(PRODUCER);
    story.ask("empty", describes(id));
    story.ask("ends nothing", ends(me(0), true));
    story.ask("aborts nothing", ends(me(0), false));
    // A new producer, whose epoch depends on no earlier answer.
    story.ask("begins again", init(60_000, unknown)).gives_producer(PRODUCER);
    let epoch = epoch_after_nothing(&story);
    for (name, producer, topics) in [
        ("a forger adds partitions", (FORGED, 0), &[("written", 0)][..]),
        ("adds partitions in a later epoch", me(epoch + 5), &[("written", 0)]),
        ("adds partitions in an old epoch", me(epoch - 1), &[("written", 0)]),
        ("adds a partition that is not there", me(epoch), &[("written", 0), ("nowhere", 0)]),
        ("adds partitions", me(epoch), &[("written", 0), ("plain", 2)]),
        ("adds them again", me(epoch), &[("written", 0)]),
    ] {
        let body = adds(&story, id, producer, topics);
        story.ask(name, body);
    }
    let version = story.version(ApiKey::Produce).max(3);
    let sends = |epoch, sequence, transactional| {
        let mut body = request(version, -1, "written", 0, Some(record(PRODUCER, epoch, sequence, transactional)));
        if let RequestBody::Produce(ProduceRequest { transactional_id, .. }) = &mut body {
            *transactional_id = Some(id.clone());
        }
        body
    };
    story.ask("writes", sends(epoch, 0, true));
    story.ask("writes in an old epoch", sends(epoch - 1, 2, true));
    story.ask("writes outside of its transaction", sends(epoch, 2, false));
    story.ask("is open", describes(id));
    let producers = DescribeProducersRequest {
        topics: vec![
            TopicRequest { name: text("small"), partition_indexes: vec![0, 9] },
            TopicRequest { name: text("nowhere"), partition_indexes: vec![0] },
        ],
    };
    let offsets = |(producer_id, producer_epoch), group: &Str| AddOffsetsToTxnRequest {
        transactional_id: id.clone(),
        producer_id,
        producer_epoch,
        group_id: group.clone(),
    };
    story.ask("a forger adds offsets", offsets((FORGED, 0), group));
    story.ask("adds offsets in an old epoch", offsets(me(epoch - 1), group));
    story.ask("adds offsets", offsets(me(epoch), group));
    let commits = |(producer_id, producer_epoch), generation_id, member: &'static str| TxnOffsetCommitRequest {
        transactional_id: id.clone(),
        group_id: group.clone(),
        producer_id,
        producer_epoch,
        generation_id,
        member_id: text(member),
        topics: [("plain", 1), ("nowhere", 0)]
            .map(|(name, partition_index)| TxnOffsetCommitRequestTopic {
                name: text(name),
                partitions: vec![TxnOffsetCommitRequestPartition {
                    partition_index,
                    committed_offset: 5,
                    ..Default::default()
                }],
            })
            .to_vec(),
        ..Default::default()
    };
    story.ask("commits offsets", commits(me(epoch), -1, ""));
    story.ask("commits offsets in a generation", commits(me(epoch), 3, "a-stranger"));
    story.ask("commits offsets in an old epoch", commits(me(epoch - 1), -1, ""));
    let fetched = |require_stable| {
        let group = tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup {
            group_id: group.clone(),
            topics: None,
            ..Default::default()
        };
        OffsetFetchRequest { groups: vec![group], require_stable, ..Default::default() }
    };
    if story.version(ApiKey::OffsetFetch) >= 8 {
        story.ask("offsets while it is open", fetched(false));
        story.ask("stable offsets while it is open", fetched(true));
    }
    let by_id = story.version(ApiKey::Fetch) >= TOPIC_IDS_SINCE;
    let read = |isolation_level| {
        let topic = FetchTopic {
            topic: if by_id { Str::new() } else { text("written") },
            topic_id: if by_id { id_of("written") } else { Default::default() },
            partitions: vec![partition(0, 0)],
        };
        FetchRequest {
            isolation_level,
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        }
    };
    story.ask("reads what is committed", read(1));
    story.ask("reads everything", read(0));
    story.ask("ends in a later epoch", ends(me(epoch + 5), true));
    story.ask("a forger ends it", ends((FORGED, epoch), true));
    story.ask("ends it", ends(me(epoch), true));
    story.ask("ends it again", ends(me(epoch), true));
    story.ask("aborts it afterwards", ends(me(epoch), false));
    story.ask("reads what was committed", read(1));
    story.ask("producers of partitions", producers);
    story.ask("all transactions", ListTransactionsRequest::default());
    let filtered = |states: &[&'static str], ids: &[i64]| ListTransactionsRequest {
        state_filters: states.iter().map(|state| text(state)).collect(),
        producer_id_filters: ids.to_vec(),
        ..Default::default()
    };
    story.ask("open transactions", filtered(&["Ongoing"], &[]));
    story.ask("transactions in an odd state", filtered(&["Odd", "Ongoing"], &[]));
    story.ask("transactions of nobody", filtered(&[], &[FORGED]));
    let pattern =
        |pattern| ListTransactionsRequest { transactional_id_pattern: Some(text(pattern)), ..Default::default() };
    story.ask("transactions by a pattern", pattern("transactions-[0-3]"));
    story.ask("transactions by no pattern", pattern("transactions-["));
    let marker = |topic, coordinator_epoch| WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            ends_epoch: false,
            producer_id: SECOND,
            producer_epoch: 0,
            transaction_result: false,
            topics: vec![WritableTxnMarkerTopic { name: text(topic), partition_indexes: vec![0] }],
            coordinator_epoch,
        }],
    };
    story.ask("a marker for nothing", marker("nowhere", 0));
    story.ask("a marker of no transaction", marker("trimmed", 0));
    story.ask("nobody leaves a transaction", init(60_000, me(epoch + 9)));
    story.ask("a forger begins", init(60_000, (FORGED, 0)));
    story.ask("its successor begins", init(60_000, unknown)).gives_producer(SECOND);
    story.ask("a zombie ends", ends(me(epoch), false));
    let zombie = adds(&story, id, me(epoch), &[("written", 0)]);
    story.ask("a zombie adds partitions", zombie);
    story
}

/// The epoch of the second producer. EndTxn of version 5 ends what is not open, and takes an epoch for it.
fn epoch_after_nothing(story: &Story) -> i16 {
    match story.version(ApiKey::EndTxn) {
        ADDS_SINCE.. => 2,
        _ => 1,
    }
}
