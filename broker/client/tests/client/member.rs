//! A member of a group against a scripted coordinator.

use tribunal_client::ClientIo;
use tribunal_client::group::{GroupConfig, GroupConsumer, GroupEvent};
use tribunal_common::Fx;
use tribunal_contract::{Event, NodeId};
use tribunal_protocol::{ApiKey, ErrorCode, Message};

use crate::world::brokers::topic;
use crate::world::{Brokers, Client, World};

impl Client for GroupConsumer {
    fn event<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        assert_eq!(self.handle(event, io), None, "every event here is the member's");
    }
}

/// A member that owns partition 0.
fn joined() -> (World, GroupConsumer) {
    let mut world = World::new(Brokers::new(1, 1, 1), 1);
    let mut member = GroupConsumer::new(GroupConfig::new(world.brokers.nodes(), "billing".into()));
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
