//! A member of a group against a scripted coordinator.

use tribunal_client::group::{GroupConfig, GroupConsumer, GroupEvent};
use tribunal_client::{ClientIo, Election, ElectionConfig, SeekTo};
use tribunal_common::{Fx, lanes};
use tribunal_contract::{Event, NodeId, Span};
use tribunal_protocol::{ApiKey, ErrorCode, Message, RequestBody};

use crate::world::brokers::topic;
use crate::world::{Brokers, Client, Fault, World};

impl Client for GroupConsumer {
    fn event<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        assert_eq!(self.handle(event, io), None, "every event here is the member's");
    }
}

/// A member that owns partition 0.
fn joined() -> (World, GroupConsumer) {
    committing(None)
}

/// The same, with this `auto.commit.interval.ms`.
fn committing(auto_commit: Option<Span>) -> (World, GroupConsumer) {
    let mut world = World::new(Brokers::new(1, 1, 1), 1);
    let mut member =
        GroupConsumer::new(GroupConfig { auto_commit, ..GroupConfig::new(world.brokers.nodes(), "billing".into()) });
    member.subscribe(&[topic()], &mut world.io());
    assert_eq!(events(&mut world, &mut member, 100), [GroupEvent::Assigned(vec![(topic(), 0)])]);
    (world, member)
}

fn events(world: &mut World, member: &mut GroupConsumer, millis: u64) -> Vec<GroupEvent> {
    world.run(member, millis);
    std::iter::from_fn(|| member.next_event()).collect()
}

#[test]
fn a_member_without_a_coordinator_closes_after_its_timeout() {
    let (mut world, mut member) = joined();
    world.down.insert(NodeId(0));
    world.reset(NodeId(0));
    world.run(&mut member, 10);
    let commit = member.commit(&[((topic(), 0), 7, -1)], &mut world.io());
    member.close(&mut world.io());
    assert_eq!(events(&mut world, &mut member, 29_000), []);
    let failed = GroupEvent::Committed(commit, Err(ErrorCode::RequestTimedOut));
    let last = [GroupEvent::Lost(vec![(topic(), 0)]), failed, GroupEvent::Closed];
    assert_eq!(events(&mut world, &mut member, 2_000), last);
}

#[test]
fn a_commit_for_a_released_partition_is_not_sent_in_the_next_generation() {
    let (mut world, mut member) = joined();
    member.subscribe(&[topic(), "other".into()], &mut world.io());
    assert_eq!(events(&mut world, &mut member, 10), [GroupEvent::Revoked(vec![(topic(), 0)])]);
    member.release(&mut world.io());
    let commit = member.commit(&[((topic(), 0), 7, -1)], &mut world.io());
    let refused = GroupEvent::Committed(commit, Err(ErrorCode::RebalanceInProgress));
    assert_eq!(events(&mut world, &mut member, 1_000), [refused, GroupEvent::Assigned(vec![(topic(), 0)])]);
    assert_eq!(world.count(ApiKey::OffsetCommit), 0);
}

/// Polls for a while. Returns the offsets of the records.
fn polled(world: &mut World, member: &mut GroupConsumer, millis: u64) -> Vec<i64> {
    let mut offsets = Vec::new();
    for _ in 0..millis / 10 {
        offsets.extend(std::iter::from_fn(|| member.poll(&mut world.io())).map(|record| record.offset));
        member.begin_poll(&mut world.io());
        world.run(member, 10);
    }
    offsets
}

fn committed(world: &World) -> Vec<i64> {
    let offsets = world.requests.iter().filter_map(|(.., body)| match body {
        RequestBody::OffsetCommit(request) => Some(request.topics[0].partitions[0].committed_offset),
        _ => None,
    });
    offsets.collect()
}

#[test]
fn polled_positions_are_committed_by_time_and_before_a_revocation() {
    let (mut world, mut member) = committing(Some(Span::from_secs(5)));
    world.brokers.partitions[0].append_values(&["a", "b"]);
    assert_eq!((polled(&mut world, &mut member, 4_000), committed(&world)), (vec![0, 1], vec![]));
    polled(&mut world, &mut member, 8_000);
    assert_eq!(committed(&world), [2], "a position that has not moved is not committed again");
    world.brokers.partitions[0].append_values(&["c"]);
    polled(&mut world, &mut member, 100);
    member.subscribe(&[topic(), "other".into()], &mut world.io());
    assert!(events(&mut world, &mut member, 10).contains(&GroupEvent::Revoked(vec![(topic(), 0)])));
    assert_eq!(committed(&world), [2, 3]);
}

#[test]
fn a_member_asks_once_for_its_offsets_and_reads_from_where_it_seeks() {
    let (mut world, mut member) = joined();
    world.brokers.partitions[0].append_values(&["a", "b", "c"]);
    for (to, offsets) in [(SeekTo::Offset(2), &[2][..]), (SeekTo::Beginning, &[0, 1, 2]), (SeekTo::End, &[])] {
        member.seek(&(topic(), 0), to, &mut world.io());
        assert_eq!(polled(&mut world, &mut member, 200), offsets);
    }
    assert_eq!(world.count(ApiKey::OffsetFetch), 1);
}

#[test]
fn a_paused_partition_keeps_its_records_until_it_is_resumed() {
    // The pause meets a fetch in flight, and fetched records.
    for millis in [0, 100] {
        let (mut world, mut member) = joined();
        world.brokers.partitions[0].append_values(&["a", "b"]);
        world.run(&mut member, millis);
        member.pause(&(topic(), 0));
        assert_eq!(polled(&mut world, &mut member, 200), [0; 0]);
        member.resume(&(topic(), 0), &mut world.io());
        assert_eq!(polled(&mut world, &mut member, 200), [0, 1]);
    }
}

#[test]
fn a_member_is_not_stable_while_it_rebalances() {
    let (mut world, mut member) = joined();
    assert!(member.is_stable());
    member.subscribe(&[topic(), "other".into()], &mut world.io());
    world.run(&mut member, 10);
    assert!(!member.is_stable());
    member.release(&mut world.io());
    world.run(&mut member, 1_000);
    assert!(member.is_stable());
}

#[test]
fn revoked_partitions_are_committed_by_hand_until_they_are_released() {
    let (mut world, mut member) = joined();
    world.brokers.partitions[0].append_values(&["a", "b"]);
    polled(&mut world, &mut member, 100);
    member.subscribe(&[topic(), "other".into()], &mut world.io());
    assert_eq!(events(&mut world, &mut member, 10), [GroupEvent::Revoked(vec![(topic(), 0)])]);
    member.commit_polled(&mut world.io());
    member.release(&mut world.io());
    assert_eq!(member.polled(), []);
    world.run(&mut member, 100);
    assert_eq!(committed(&world), [2]);
}

#[test]
fn a_seek_and_a_pause_count_as_soon_as_the_partition_is_assigned() {
    let mut world = World::new(Brokers::new(1, 1, 1), 1);
    world.brokers.partitions[0].append_values(&["a", "b", "c"]);
    let mut member = GroupConsumer::new(GroupConfig::new(world.brokers.nodes(), "billing".into()));
    member.subscribe(&[topic()], &mut world.io());
    assert!((0..100).any(|_| !events(&mut world, &mut member, 1).is_empty()));
    assert_eq!(member.position(&(topic(), 0)), None);
    member.seek(&(topic(), 0), SeekTo::Offset(2), &mut world.io());
    member.pause(&(topic(), 0));
    assert_eq!(polled(&mut world, &mut member, 200), [0; 0]);
    member.resume(&(topic(), 0), &mut world.io());
    assert_eq!(polled(&mut world, &mut member, 200), [2]);
}

impl Client for Election {
    fn event<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        self.handle(event, io.fx);
    }
}

#[test]
fn a_candidate_knows_the_winner_while_the_coordinator_knows_the_candidate() {
    let mut world = World::new(Brokers::new(1, 1, 1), 1);
    let (bootstrap, session_timeout) = (world.brokers.nodes(), Span::from_secs(1));
    let config = ElectionConfig {
        bootstrap,
        lane: lanes::CLIENT,
        group: "registries".into(),
        address: "here".into(),
        session_timeout,
    };
    let mut election = Election::new(config);
    election.event(Event::Start, &mut world.io());
    world.run(&mut election, 2_000);
    assert_eq!((&*election.elected().unwrap().member, world.count(ApiKey::JoinGroup)), ("another", 1));
    world.brokers.script.extend([Fault::Refuse(ErrorCode::UnknownMemberId), Fault::DoAndStall]);
    world.run(&mut election, 500);
    assert_eq!(election.elected(), None);
}
