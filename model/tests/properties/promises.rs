//! Promises to clients that need ground truth: order, resets, lookups and retention.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{Begin, Excuse, History, Kept, Names, Promises, Property, RunEvent, Violation};

const P: TopicIdPartition = crate::common::ORDERS;
const PRODUCER: NodeId = NodeId(8);
const CONSUMER: NodeId = NodeId(9);

/// A history of one producer and one consumer beside a cluster that holds ten records. Each operation takes a millisecond,
/// and the cluster is complete before the first.
struct Fixture {
    history: History,
    trial: crate::common::Trial,
    now: u64,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture { history: History::new(), trial: crate::common::Trial::with_records(10), now: 1_000_000_000 }
    }

    fn add(&mut self, node: NodeId, obs: ClientObs) {
        self.now += 1_000_000;
        self.history.record(Time(self.now), node, &obs);
    }

    fn acknowledges(&mut self, id: u64, offset: i64) {
        let value = Some(Bytes::from(format!("v{id}")));
        self.add(PRODUCER, ClientObs::Send { id, partition: P, key: Some(Bytes::from_static(b"k")), value });
        self.add(PRODUCER, ClientObs::Acknowledged { id, partition: P, offset });
    }

    /// The record at `offset` has that number, and a timestamp of ten times as much.
    fn polls(&mut self, partition: TopicIdPartition, offsets: impl IntoIterator<Item = i64>) {
        for offset in offsets {
            let (key, value) = (Some(Bytes::from_static(b"k")), Some(Bytes::from(format!("v{offset}"))));
            self.add(CONSUMER, ClientObs::Polled { partition, offset, timestamp: offset * 10, key, value });
        }
    }

    fn judged(&self, promises: &Promises) -> Vec<Violation> {
        let mut names = Names::default();
        names.topic(P.topic, "orders");
        names.node(PRODUCER, "producer");
        names.node(CONSUMER, "consumer");
        self.history.judge(promises, &names, Some(self.trial.invariants.truth())).violations
    }

    /// The violation of `offset-lookup`, if the consumer has asked for this beginning.
    fn lookup(&self, begin: Begin, promises: Promises) -> Option<String> {
        let found = self.judged(&Promises { begins: BTreeMap::from([(CONSUMER, (Time(0), begin))]), ..promises });
        found.into_iter().find(|one| one.property == Property::OffsetLookup).map(|one| one.detail)
    }

    #[track_caller]
    fn breaks(&self, promises: &Promises, property: Property, detail: &str) {
        let found = self.judged(promises);
        let fixture: Vec<_> = found.iter().map(|violation| (violation.property, &violation.detail[..])).collect();
        assert_eq!(fixture, [(property, detail)]);
    }
}

fn ordered() -> Promises {
    Promises { ordered: BTreeSet::from([PRODUCER]), ..Promises::default() }
}

#[test]
fn offsets_follow_the_order_of_sending() {
    let mut fixture = Fixture::new();
    fixture.acknowledges(0, 0);
    fixture.acknowledges(1, 1);
    assert_eq!(fixture.judged(&ordered()), []);
    fixture.acknowledges(2, 5);
    fixture.acknowledges(3, 4);
    let detail = "orders/0: producer sends \"v2\" and then \"v3\", which are acknowledged at offsets 5 and 4";
    fixture.breaks(&ordered(), Property::NonmonotonicSend, detail);
    assert_eq!(fixture.judged(&Promises::default()), []);
}

#[test]
fn offsets_of_a_topic_that_was_made_again_follow_the_order_once_its_leader_knows_the_producer() {
    let mut fixture = Fixture::new();
    for id in 0..2 {
        let value = Some(Bytes::from(format!("v{id}")));
        fixture.add(PRODUCER, ClientObs::Send { id, partition: P, key: None, value });
    }
    fixture.add(PRODUCER, ClientObs::Acknowledged { id: 1, partition: P, offset: 0 });
    fixture.add(PRODUCER, ClientObs::Acknowledged { id: 0, partition: P, offset: 1 });
    let renewed = Promises { renewed: BTreeSet::from([P.topic]), ..ordered() };
    assert_eq!(fixture.judged(&renewed), []);
    let detail = "orders/0: producer sends \"v0\" and then \"v1\", which are acknowledged at offsets 1 and 0";
    fixture.breaks(&ordered(), Property::NonmonotonicSend, detail);
    fixture.acknowledges(2, 5);
    fixture.acknowledges(3, 4);
    let detail = "orders/0: producer sends \"v2\" and then \"v3\", which are acknowledged at offsets 5 and 4";
    fixture.breaks(&renewed, Property::NonmonotonicSend, detail);
}

#[test]
fn records_of_one_key_are_in_one_partition() {
    let mut fixture = Fixture::new();
    fixture.acknowledges(0, 0);
    let other = TopicIdPartition { partition: 1, ..P };
    let value = Some(Bytes::from_static(b"v1"));
    fixture.add(PRODUCER, ClientObs::Send { id: 1, partition: other, key: Some(Bytes::from_static(b"k")), value });
    fixture.polls(P, [0]);
    fixture.polls(other, [1]);
    let promises = Promises { keyed: BTreeSet::from([PRODUCER]), auditor: Some(CONSUMER), ..Promises::default() };
    let detail = "records of producer with key \"k\" are in orders/0 (offset 0) and orders/1 (offset 1)";
    fixture.breaks(&promises, Property::SendOrder, detail);
}

#[test]
fn a_reset_excuses_only_what_was_deleted() {
    let resets = |deleted: Option<i64>, to: i64| {
        let mut fixture = Fixture::new();
        if let Some(start) = deleted {
            fixture.trial.holds(1, Obs::LogStart { log: P, start, emptied: false });
        }
        (0..10).for_each(|id| fixture.acknowledges(id, id as i64));
        fixture.polls(P, 0..3);
        fixture.add(CONSUMER, ClientObs::Reset { partition: P, offset: to, truncated: false });
        fixture.polls(P, to..10);
        fixture.judged(&Promises { to_earliest: BTreeSet::from([CONSUMER]), ..Promises::default() })
    };
    let properties = |found: Vec<Violation>| found.iter().map(|violation| violation.property).collect::<Vec<_>>();
    assert_eq!(resets(Some(5), 5), []);
    // The next leader may still have records that the last one has deleted.
    assert_eq!(resets(Some(5), 1), []);
    assert!(properties(resets(None, 5)).contains(&Property::PollSkip));
    assert!(properties(resets(Some(5), 7)).contains(&Property::PollSkip));
    let back = resets(None, 1);
    assert_eq!(back.iter().map(|violation| violation.property).collect::<Vec<_>>(), [Property::NonmonotonicPoll]);
    assert!(back[0].detail.contains("after a reset that nothing explains"), "{back:?}");
}

#[test]
fn a_consumer_begins_where_its_policy_says() {
    let begins = |begin: Begin, at: i64| {
        let mut fixture = Fixture::new();
        let asked = Time(fixture.now);
        fixture.add(CONSUMER, ClientObs::Assigned { partition: P, offset: at });
        fixture.polls(P, at..10);
        // Somebody else reads everything.
        fixture.add(CONSUMER, ClientObs::Assigned { partition: P, offset: 0 });
        fixture.polls(P, 0..10);
        fixture.judged(&Promises { begins: BTreeMap::from([(CONSUMER, (asked, begin))]), ..Promises::default() })
    };
    let details = |found: Vec<Violation>| found.into_iter().map(|violation| violation.detail).collect::<Vec<_>>();
    assert_eq!(begins(Begin::Earliest, 0), []);
    let detail = "orders/0: consumer asks for the earliest offset and begins at 3: leaves out offset 0";
    assert_eq!(details(begins(Begin::Earliest, 3)), [detail]);
    assert_eq!(begins(Begin::Latest, 10), []);
    let detail = "orders/0: consumer asks for the latest offset and begins at 4: 10 was committed before it asked";
    assert_eq!(details(begins(Begin::Latest, 4)), [detail]);
    assert_eq!(begins(Begin::Time(45), 5), []);
    let detail =
        "orders/0: consumer asks for the first offset of time 45 and begins at 6: leaves out offset 5 of time 50";
    assert_eq!(details(begins(Begin::Time(45), 6)), [detail]);
    let detail =
        "orders/0: consumer asks for the first offset of time 45 and begins at 4: the record there is of time 40";
    assert_eq!(details(begins(Begin::Time(45), 4)), [detail]);
    assert_eq!(begins(Begin::MaxTimestamp, 9), []);
    assert_eq!(begins(Begin::MaxTimestamp, 10), [], "a newer record may have been uncommitted");
    let detail = "orders/0: consumer asks for the greatest timestamp and begins at 7: the record there is of time 70, and \
                  that at offset 9 of time 90";
    assert_eq!(details(begins(Begin::MaxTimestamp, 7)), [detail]);
}

#[test]
fn a_leader_that_does_not_know_of_its_successor_answers_from_its_own_log() {
    let begins = |knows: bool| {
        let mut fixture = Fixture::new();
        let trial = &mut fixture.trial;
        trial.holds(2, crate::common::committed(2, 2, 2, &[2, 3]));
        trial.holds(2, crate::common::leads(2, 10));
        trial.holds(3, crate::common::follows(2, 2));
        if knows {
            trial.holds(1, crate::common::follows(2, 2));
        }
        (2..=3).for_each(|node| trial.holds(node, crate::common::append(10, 2)));
        trial.holds(2, crate::common::exposes(11));
        let asked = Time(fixture.now);
        fixture.add(CONSUMER, ClientObs::Assigned { partition: P, offset: 10 });
        fixture
            .judged(&Promises { begins: BTreeMap::from([(CONSUMER, (asked, Begin::Latest))]), ..Promises::default() })
    };
    assert_eq!(begins(false), []);
    let properties: Vec<_> = begins(true).iter().map(|violation| violation.property).collect();
    assert_eq!(properties, [Property::OffsetLookup]);
}

#[test]
fn no_record_is_deleted_before_its_time() {
    let mut fixture = Fixture::new();
    fixture.acknowledges(0, 0);
    let at = Time(fixture.now + 1_000_000_000);
    let start = Obs::LogStart { log: P, start: 1, emptied: false };
    assert_eq!(fixture.trial.invariants.observe(at, NodeId(1), &start), Ok(()));
    let kept = |secs: u64, bytes: Option<u64>| {
        let kept = Kept { age: Some(Span::from_secs(secs)), bytes, ..Kept::default() };
        Promises { kept: BTreeMap::from([(P.topic, kept)]), ..Promises::default() }
    };
    let detail = "orders/0 offset 0 is deleted by b1 1001ms after it was sent, and retention.ms is 5s";
    fixture.breaks(&kept(5, None), Property::RetainedAsSet, detail);
    assert_eq!(fixture.judged(&kept(1, None)), []);
    assert_eq!(fixture.judged(&kept(5, Some(100))), [], "its size may have been the reason");
    let too_small = Promises { by_age: BTreeSet::from([(P, at)]), ..kept(5, Some(100)) };
    fixture.breaks(&too_small, Property::RetainedAsSet, detail);
    let later = Promises { by_age: BTreeSet::from([(P, at + Span::from_secs(9))]), ..kept(5, Some(100)) };
    assert_eq!(fixture.judged(&later), [], "that is the deletion of another leader");
}

#[test]
fn a_record_that_another_leader_replaced_is_not_missed() {
    let deleted = |replaced: bool| {
        let mut fixture = Fixture::new();
        fixture.acknowledges(0, 10);
        let at = Time(fixture.now + 1_000_000_000);
        let mut seen = vec![(2, crate::common::committed(2, 2, 2, &[2, 3]))];
        seen.extend(replaced.then(|| (2, crate::common::leads(2, 10))));
        seen.extend([
            (3, crate::common::follows(2, 2)),
            (2, crate::common::append(10, 2)),
            (3, crate::common::append(10, 2)),
        ]);
        seen.extend([(2, crate::common::exposes(11)), (2, Obs::LogStart { log: P, start: 11, emptied: false })]);
        for (node, obs) in seen {
            assert_eq!(fixture.trial.invariants.observe(at, NodeId(node), &obs), Ok(()), "{obs:?}");
        }
        let kept = Kept { age: Some(Span::from_secs(5)), ..Kept::default() };
        fixture.judged(&Promises { kept: BTreeMap::from([(P.topic, kept)]), ..Promises::default() }).len()
    };
    assert_eq!((deleted(false), deleted(true)), (1, 0));
}

/// A consumer begins at `offset` while the transaction of offset 4 is open.
fn behind_open_transaction(offset: i64) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.add(PRODUCER, ClientObs::TransactionBegun { number: 0 });
    fixture.acknowledges(0, 4);
    fixture.add(CONSUMER, ClientObs::Assigned { partition: P, offset });
    fixture.acknowledges(1, 5);
    fixture.add(PRODUCER, ClientObs::TransactionEnded { number: 0, outcome: TransactionOutcome::Committed });
    fixture
}

#[test]
fn a_reader_of_committed_records_begins_before_an_open_transaction() {
    let begins = |offset| behind_open_transaction(offset).lookup(Begin::Stable, Promises::default());
    assert_eq!(begins(4), None);
    assert!(begins(5).unwrap().ends_with("begins at 5: the transaction of offset 4 is open"));
}

#[test]
fn a_consumer_of_a_deleted_topic_reads_its_successor_from_the_beginning() {
    let begins = |offset: i64| {
        let mut fixture = Fixture::new();
        let deleted = TopicIdPartition { topic: tribunal_protocol::Uuid(999), ..P };
        fixture.add(CONSUMER, ClientObs::Assigned { partition: deleted, offset: 0 });
        fixture.add(CONSUMER, ClientObs::Assigned { partition: P, offset });
        fixture.polls(P, 0..10);
        fixture.lookup(Begin::Earliest, Promises { renewed: BTreeSet::from([P.topic]), ..Promises::default() })
    };
    assert_eq!(begins(0), None);
    assert!(begins(3).unwrap().ends_with("begins at 3: leaves out offset 0"));
}

#[test]
fn after_an_unclean_election_a_consumer_goes_back_to_the_divergence() {
    use crate::common::{append, committed, exposes, leads, with};
    let resets = |offset: i64| {
        let mut fixture = Fixture::new();
        for obs in [committed(2, 1, 1, &[1]), append(10, 1), exposes(11)] {
            fixture.trial.holds(1, obs);
        }
        fixture.trial.holds(2, with(committed(3, 2, 2, &[2]), |state| state.unclean = true));
        fixture.trial.holds(2, leads(2, 10));
        fixture.add(CONSUMER, ClientObs::Reset { partition: P, offset, truncated: true });
        fixture.lookup(Begin::Earliest, Promises::default())
    };
    assert_eq!(resets(10), None);
    assert!(resets(0).unwrap().ends_with("goes back to 0 after a truncation, and the logs diverge at 10"));
}

/// The old protocol excuses a position behind an open transaction, and no other wrong position.
pub(crate) fn old_transaction_protocol(inside: bool) {
    let mut fixture = behind_open_transaction(5);
    fixture.trial.invariants.note(Time(0), RunEvent::OldTransactionProtocol);
    fixture.polls(P, 0..1);
    let begins = BTreeMap::from([(CONSUMER, (Time(0), if inside { Begin::Stable } else { Begin::Earliest }))]);
    let (found, truth) =
        (fixture.judged(&Promises { begins, ..Promises::default() }), fixture.trial.invariants.truth());
    crate::excuse_rows::expect(Excuse::OldTransactionProtocol, inside, truth, Property::OffsetLookup, &found);
}
