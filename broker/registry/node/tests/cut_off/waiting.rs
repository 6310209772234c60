//! The bounds on requests that wait.

use tribunal_common::Bugs;
use tribunal_contract::{Event, NodeId, Span};
use tribunal_registry::Request;
use tribunal_registry_node::{Input, Registry};

use super::World;

/// A registry that has got this many changes, each with a body of this size.
fn asked(count: u64, size: usize) -> (Registry, World) {
    let (mut registry, mut world) = (Registry::new(vec![NodeId(1)], Bugs::NONE), World::default());
    registry.handle(world.time(), Event::Start, &mut world);
    let request = Request::new("DELETE", "/subjects/x", "", &vec![b' '; size]).unwrap();
    for ticket in 0..count {
        registry.handle(world.time(), Event::Input(Input { ticket, request: request.clone() }), &mut world);
    }
    (registry, world)
}

/// The tickets of the answers so far. Each must be a timeout.
fn refused(registry: &mut Registry) -> Vec<u64> {
    let all = std::iter::from_fn(|| registry.next_served());
    all.inspect(|served| assert!(served.answer.body.contains("50002"))).map(|served| served.ticket).collect()
}

#[test]
fn a_full_queue_refuses_at_once() {
    assert_eq!(refused(&mut asked(4_098, 0).0), [4_096, 4_097]);
    assert_eq!(refused(&mut asked(4, 10 << 20).0), [3]);
}

#[test]
fn no_change_waits_longer_than_thirty_seconds() {
    let (mut registry, mut world) = asked(3, 10 << 20);
    let mut until = |seconds: u64| {
        while let Some(id) = world.next_timer(Span::from_secs(seconds)) {
            registry.handle(world.time(), Event::Timer(id), &mut world);
        }
        refused(&mut registry)
    };
    assert_eq!((until(14), until(15), until(30)), (vec![], vec![0], vec![1, 2]));

    let request = Request::new("DELETE", "/subjects/x", "", &vec![b' '; 10 << 20]).unwrap();
    registry.handle(world.time(), Event::Input(Input { ticket: 3, request }), &mut world);
    assert!(refused(&mut registry).is_empty(), "their room is free again");
}
