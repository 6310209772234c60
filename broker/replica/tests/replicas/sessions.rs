//! Fetch sessions (KIP-227): the answers say of a partition only what is new.

use tribunal_common::{PartitionState, TopicIdPartition, TruncationMode};
use tribunal_protocol::messages::FetchRequest;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use tribunal_protocol::messages::fetch_response::FetchResponse;
use tribunal_protocol::{ErrorCode, ResponseBody, Uuid};

use super::support::{PARTITION, World, settings};

const VERSION: i16 = 17;

fn world() -> World {
    let mut world = World::new(3, 2, TruncationMode::Fetch);
    world.produce(1, -1, "a");
    world.run();
    world.end_waits();
    world
}

fn from(fetch_offset: i64) -> Vec<FetchTopic> {
    let wanted = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    vec![FetchTopic { topic_id: PARTITION.topic, partitions: vec![wanted], ..Default::default() }]
}

fn request(session_id: i32, session_epoch: i32, topics: Vec<FetchTopic>) -> FetchRequest {
    FetchRequest { session_id, session_epoch, topics, max_bytes: 1 << 20, ..Default::default() }
}

fn ask(world: &mut World, request: FetchRequest) -> FetchResponse {
    let asked = world.ask(1, VERSION, request.into());
    match world.answers.remove(&asked) {
        Some(ResponseBody::Fetch(response)) => response,
        other => panic!("{other:?}"),
    }
}

/// Opens a session at the end of the log and returns its id.
fn opened(world: &mut World) -> i32 {
    let answer = ask(world, request(0, 0, from(1)));
    assert_eq!((answer.error_code, answer.responses.len()), (0, 1));
    assert_ne!(answer.session_id, 0);
    answer.session_id
}

#[test]
fn a_session_answers_only_partitions_with_news() {
    let mut world = world();
    let id = opened(&mut world);
    let quiet = ask(&mut world, request(id, 1, vec![]));
    assert_eq!((quiet.error_code, quiet.session_id, quiet.responses.len()), (0, id, 0));
    world.produce(1, -1, "b");
    world.run();
    let answer = ask(&mut world, request(id, 2, vec![]));
    assert_eq!(answer.responses[0].topic_id, PARTITION.topic);
    assert!(!answer.responses[0].partitions[0].records.as_ref().unwrap().is_empty());
    // The client moves on to its new fetch offset, which is all that this request says.
    let quiet = ask(&mut world, request(id, 3, from(2)));
    assert_eq!((quiet.error_code, quiet.responses.len()), (0, 0));
}

#[test]
fn a_session_reports_an_error_and_its_end() {
    let mut world = world();
    let id = opened(&mut world);
    for epoch in [1, 2] {
        let topics = if epoch == 1 { from(7) } else { vec![] };
        let answer = ask(&mut world, request(id, epoch, topics));
        assert_eq!(answer.responses[0].partitions[0].error_code, ErrorCode::OffsetOutOfRange.code());
    }
    let mended = ask(&mut world, request(id, 3, from(1)));
    assert_eq!(mended.responses[0].partitions[0].error_code, 0);
    assert_eq!(ask(&mut world, request(id, 4, vec![])).responses.len(), 0);
}

#[test]
fn only_the_next_request_of_an_open_session_is_served() {
    let mut world = world();
    let id = opened(&mut world);
    let refused = |error: ErrorCode| FetchResponse { error_code: error.code(), ..Default::default() };
    assert_eq!(ask(&mut world, request(id, 7, vec![])), refused(ErrorCode::InvalidFetchSessionEpoch));
    let other = id.wrapping_add(1);
    assert_eq!(ask(&mut world, request(other, 1, vec![])), refused(ErrorCode::FetchSessionIdNotFound));
    assert_eq!(ask(&mut world, request(id, 1, vec![])).session_id, id);
    // The last request is served without a session.
    let last = ask(&mut world, request(id, -1, from(0)));
    assert_eq!((last.session_id, last.responses.len()), (0, 1));
    assert_eq!(ask(&mut world, request(id, 2, vec![])), refused(ErrorCode::FetchSessionIdNotFound));
}

#[test]
fn a_session_without_partitions_is_closed() {
    let mut world = world();
    let id = opened(&mut world);
    let forgotten = ForgottenTopic { topic_id: PARTITION.topic, partitions: vec![0], ..Default::default() };
    let last = FetchRequest { forgotten_topics_data: vec![forgotten], ..request(id, 1, vec![]) };
    let answer = ask(&mut world, last);
    assert_eq!((answer.error_code, answer.session_id, answer.responses.len()), (0, 0, 0));
    assert_eq!(ask(&mut world, request(id, 2, vec![])).error_code, ErrorCode::FetchSessionIdNotFound.code());
}

#[test]
fn session_ids_are_distinct_and_sessions_are_bounded() {
    let mut world = world();
    let ids: std::collections::BTreeSet<i32> = (0..1_000).map(|_| opened(&mut world)).collect();
    assert_eq!(ids.len(), 1_000);
    // Each session has a client that may return at any time, so the next request gets no session.
    let answer = ask(&mut world, request(0, 0, from(0)));
    assert_eq!((answer.error_code, answer.session_id, answer.responses.len()), (0, 0, 1));
}

#[test]
fn a_record_wakes_a_partition_that_was_read_to_its_end() {
    for waits in [false, true] {
        let mut world = world();
        let id = opened(&mut world);
        assert_eq!(ask(&mut world, request(id, 1, Vec::new())).responses, []);
        let next = FetchRequest { max_wait_ms: 500, min_bytes: 1, ..request(id, 2, Vec::new()) };
        let parked = waits.then(|| world.ask(1, VERSION, next.clone().into()));
        assert!(parked.is_none_or(|parked| !world.answers.contains_key(&parked)));
        world.produce(1, -1, "b");
        world.run();
        let asked = parked.unwrap_or_else(|| world.ask(1, VERSION, next.into()));
        let Some(ResponseBody::Fetch(answer)) = world.answers.remove(&asked) else { panic!("no answer") };
        let data = &answer.responses[0].partitions[0];
        assert_eq!((data.high_watermark, data.records.as_ref().is_some_and(|records| !records.is_empty())), (2, true));
    }
}

#[test]
fn a_session_repeats_records_until_the_client_moves_on() {
    let mut world = world();
    let id = opened(&mut world);
    for (epoch, topics) in [(1, from(0)), (2, vec![]), (3, vec![])] {
        let answer = ask(&mut world, request(id, epoch, topics));
        assert!(!answer.responses[0].partitions[0].records.as_ref().unwrap().is_empty());
    }
}

#[test]
fn a_record_ends_the_wait_of_a_session_over_several_topics() {
    let mut world = world();
    let mut topics = from(1);
    for topic_id in [Uuid(5), Uuid(6)] {
        let mut other = FetchTopic { topic_id, ..Default::default() };
        let settings =
            tribunal_replica::TopicSettings { name: format!("other-{}", { topic_id.0 }).into(), ..settings(1) };
        world.with(1, |replicas, io| replicas.set_topic(topic_id, settings, io));
        for partition in 0..3 {
            other.partitions.push(FetchPartition { partition, fetch_offset: 2, ..topics[0].partitions[0].clone() });
            let partition = TopicIdPartition { topic: topic_id, partition };
            let state = PartitionState { partition, replicas: vec![1], isr: vec![1], ..world.state.clone() };
            world.with(1, |replicas, io| replicas.apply(&state, io));
            (0..2).for_each(|_| world.produce_to(1, partition));
        }
        topics.insert(0, other);
    }
    let parked = world.ask(1, VERSION, FetchRequest { max_wait_ms: 500, min_bytes: 1, ..request(0, 0, topics) }.into());
    assert!(!world.answers.contains_key(&parked));
    world.produce(1, -1, "b");
    world.run();
    assert!(world.answers.contains_key(&parked));
}

#[test]
fn a_fetch_waits_for_its_minimum_of_bytes_only_if_it_may_wait() {
    for (min_bytes, max_wait_ms, waits) in [(10, 500, false), (1_000, 500, true), (1_000, 0, false)] {
        let mut world = world();
        let asked = world.ask(1, VERSION, FetchRequest { min_bytes, max_wait_ms, ..request(0, 0, from(0)) }.into());
        assert_eq!(!world.answers.contains_key(&asked), waits, "{min_bytes} bytes within {max_wait_ms} ms");
    }
}

#[test]
fn a_partition_for_which_an_answer_had_no_room_is_in_the_next_one() {
    let mut world = world();
    let partition = TopicIdPartition { partition: 1, ..PARTITION };
    let state = PartitionState { partition, replicas: vec![1], isr: vec![1], ..world.state.clone() };
    world.with(1, |replicas, io| replicas.apply(&state, io));
    world.produce_to(1, partition);
    let (id, mut both) = (opened(&mut world), from(0));
    let second = FetchPartition { partition: 1, ..both[0].partitions[0].clone() };
    both[0].partitions.push(second);
    for (epoch, topics, served) in [(1, both, 0), (2, from(1), 1)] {
        let answer = ask(&mut world, FetchRequest { max_bytes: 1, ..request(id, epoch, topics) });
        let with_records =
            answer.responses[0].partitions.iter().filter(|data| !data.records.as_ref().unwrap().is_empty());
        assert_eq!(with_records.map(|data| data.partition_index).collect::<Vec<_>>(), [served]);
    }
}
