//! Properties of listeners: for each, a run that keeps it, and a similar one that does not.

use bytes::Bytes;
use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{ListenerPromise, Listeners, Names, Property};
use tribunal_protocol::{Str, Uuid};

const ORDERS: TopicIdPartition = TopicIdPartition { topic: Uuid(7), partition: 0 };
const LETTERS: TopicIdPartition = TopicIdPartition { topic: Uuid(8), partition: 0 };
const A: NodeId = NodeId(11);
const B: NodeId = NodeId(12);
const AUDITOR: NodeId = NodeId(20);

type Headers = Vec<(Bytes, Option<Bytes>)>;

fn header(name: &str, value: &[u8]) -> (Bytes, Option<Bytes>) {
    (Bytes::copy_from_slice(name.as_bytes()), Some(Bytes::copy_from_slice(value)))
}

/// The headers of a dead letter of the first record of `ORDERS`.
fn origin() -> Headers {
    let fields: [(&str, &[u8]); 4] =
        [("topic", b"orders"), ("partition", &[0; 4]), ("offset", &[0; 8]), ("timestamp", &[0; 8])];
    fields.map(|(field, value)| header(&format!("kafka_dlt-original-{field}"), value)).into()
}

struct Fixture(Listeners, u64);

impl Fixture {
    fn new() -> Fixture {
        Fixture::with(false)
    }

    /// A listener that tries a record once more, after 100 ms.
    fn with(in_topics: bool) -> Fixture {
        let waits = vec![Span::from_millis(100)];
        Fixture(Listeners::new(vec![ListenerPromise { group: "g".into(), in_order: true, waits, in_topics }]), 0)
    }

    fn fails(&mut self, after_ms: u64, partition: TopicIdPartition, offset: i64) {
        self.1 += after_ms * 1_000_000;
        self.add(A, ClientObs::AttemptFailed { group: "g".into(), partition, offset });
    }

    fn add(&mut self, node: NodeId, obs: ClientObs) {
        self.1 += 1;
        self.0.observe(Time(self.1), node, &Obs::Client(obs), Some(AUDITOR));
    }

    fn assigned(&mut self, node: NodeId) {
        let (group, member) = (Str::from_static("g"), Str::from_static("m"));
        self.add(node, ClientObs::PartitionsAssigned { group, member, generation: 1, partitions: Vec::new() });
    }

    fn processed(&mut self, node: NodeId, offset: i64) {
        self.add(node, ClientObs::Processed { group: "g".into(), partition: ORDERS, offset, leader_epoch: 0 });
    }

    fn given_up(&mut self, node: NodeId, offset: i64, to_offset: i64) {
        let (group, partition, to) = (Str::from_static("g"), ORDERS, LETTERS);
        self.add(node, ClientObs::GivenUp { group, partition, offset, leader_epoch: 0, to, to_offset });
    }

    fn holds(&mut self, partition: TopicIdPartition, offset: i64, key: &'static str, value: &'static str) {
        let (key, value) = (Some(Bytes::from_static(key.as_bytes())), Some(Bytes::from_static(value.as_bytes())));
        self.add(AUDITOR, ClientObs::Polled { partition, offset, timestamp: 0, key, value });
        self.has_headers(partition, offset, if partition == LETTERS { origin() } else { Vec::new() });
    }

    fn has_headers(&mut self, partition: TopicIdPartition, offset: i64, headers: Headers) {
        self.add(AUDITOR, ClientObs::Headers { partition, offset, headers });
    }

    fn end(&self) -> Vec<Property> {
        let mut names = Names::default();
        names.topic(ORDERS.topic, "orders");
        self.0.finish(&names, None).iter().map(|violation| violation.property).collect()
    }
}

#[test]
fn a_record_is_tried_neither_too_soon_nor_too_often() {
    for (waits, expected) in
        [(&[100][..], vec![]), (&[90], vec![Property::RetryDelayed]), (&[100, 100], vec![Property::AttemptsBounded])]
    {
        let (mut in_place, mut in_topics) = (Fixture::with(false), Fixture::with(true));
        in_place.fails(0, ORDERS, 0);
        in_topics.fails(0, ORDERS, 0);
        let mut from = (ORDERS, 0);
        for (to_offset, &wait) in (5..).zip(waits) {
            in_place.fails(wait, ORDERS, 0);
            let (group, (partition, offset), to) = ("g".into(), from, LETTERS);
            in_topics.add(A, ClientObs::GivenUp { group, partition, offset, leader_epoch: 0, to, to_offset });
            in_topics.fails(wait, to, to_offset);
            from = (to, to_offset);
        }
        assert_eq!((in_place.end(), in_topics.end()), (expected.clone(), expected));
    }
}

#[test]
fn the_attempts_at_a_record_begin_anew_with_an_assignment() {
    let mut fixture = Fixture::new();
    fixture.fails(0, ORDERS, 0);
    fixture.assigned(A);
    fixture.fails(0, ORDERS, 0);
    assert_eq!(fixture.end(), []);
}

#[test]
fn a_dead_letter_has_the_key_and_the_value_of_its_record() {
    for (key, value, expected) in [
        ("k", "v", vec![]),
        ("other", "v", vec![Property::DeadLetterIntact]),
        ("k", "", vec![Property::DeadLetterIntact]),
    ] {
        let mut fixture = Fixture::new();
        fixture.assigned(A);
        fixture.given_up(A, 0, 5);
        fixture.holds(ORDERS, 0, "k", "v");
        fixture.holds(LETTERS, 5, key, value);
        assert_eq!(fixture.end(), expected);
    }
}

#[test]
fn a_dead_letter_has_the_headers_and_the_coordinates_of_its_record() {
    let whole: Headers = [header("trace", b"1")].into_iter().chain(origin()).collect();
    let judged = |headers: Headers| {
        let mut fixture = Fixture::new();
        fixture.given_up(A, 0, 5);
        fixture.holds(ORDERS, 0, "k", "v");
        fixture.has_headers(ORDERS, 0, vec![header("trace", b"1")]);
        fixture.holds(LETTERS, 5, "k", "v");
        fixture.has_headers(LETTERS, 5, headers);
        fixture.end()
    };
    assert_eq!(judged(whole.clone()), []);
    for place in 0..whole.len() {
        let (mut without, mut changed) = (whole.clone(), whole.clone());
        without.remove(place);
        changed[place].1 = Some(Bytes::from_static(b"other"));
        assert_eq!([judged(without), judged(changed)], [[Property::DeadLetterIntact]; 2], "header {place}");
    }
}

#[test]
fn no_record_is_processed_after_a_dead_letter_with_its_key() {
    for (last, expected) in [("other", vec![]), ("k", vec![Property::KeyOrder])] {
        let mut fixture = Fixture::new();
        fixture.assigned(A);
        fixture.given_up(A, 0, 5);
        fixture.assigned(B);
        fixture.processed(B, 1);
        fixture.holds(ORDERS, 0, "k", "v");
        fixture.holds(LETTERS, 5, "k", "v");
        fixture.holds(ORDERS, 1, last, "w");
        assert_eq!(fixture.end(), expected);
    }
}

#[test]
fn a_member_that_has_lost_its_partition_may_end_its_work_late() {
    let mut fixture = Fixture::new();
    fixture.assigned(A);
    fixture.assigned(B);
    fixture.given_up(B, 0, 5);
    fixture.processed(A, 1);
    fixture.holds(ORDERS, 0, "k", "v");
    fixture.holds(ORDERS, 1, "k", "w");
    assert_eq!(fixture.end(), []);
}

#[test]
fn only_a_value_that_was_refused_for_its_size_can_be_excused() {
    use tribunal_protocol::ErrorCode::{MessageTooLarge, RequestTimedOut};
    for (refused, error, key, size, subjects) in [
        ("v", MessageTooLarge, "k", 1_i64, 1),
        ("w", MessageTooLarge, "k", 1, 0),
        ("v", RequestTimedOut, "k", 1, 0),
        ("v", MessageTooLarge, "other", 1, 0),
        ("v", MessageTooLarge, "k", 2, 0),
    ] {
        let (mut fixture, mut names) = (Fixture::new(), Names::default());
        names.topic(ORDERS.topic, "orders");
        fixture.assigned(A);
        fixture.0.observe(Time(0), A, &crate::excuses::sent(0, refused), None);
        fixture.add(A, ClientObs::Failed { id: 0, error: error.code(), definite: true });
        fixture.given_up(A, 0, 5);
        fixture.holds(ORDERS, 0, "k", "v");
        fixture.add(
            AUDITOR,
            ClientObs::Polled { partition: LETTERS, offset: 5, timestamp: 0, key: Some(key.into()), value: None },
        );
        fixture.has_headers(
            LETTERS,
            5,
            [origin(), vec![header("tribunal_omitted-value-size", &size.to_be_bytes())]].concat(),
        );
        assert_eq!(fixture.0.finish(&names, None)[0].subjects.len(), subjects, "{refused} {error:?} {key} {size}");
    }
}
