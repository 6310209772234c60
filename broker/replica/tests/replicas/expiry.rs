//! The expiry of producers.

use tribunal_common::{TruncationMode, timers};
use tribunal_contract::{Span, TimerId};
use tribunal_records::{BatchBuilder, BatchOptions};

use super::support::World;

#[test]
fn producers_expire_only_on_their_own_timer() {
    let mut world = World::new(1, 1, TruncationMode::Fetch);
    let options = BatchOptions { producer_id: 7, producer_epoch: 0, base_sequence: 0, ..Default::default() };
    let mut batch = BatchBuilder::new(options);
    batch.append(1, None, Some(b"old"), &[]);
    let batch = batch.build();
    let [retention, expiry] = [0, 1].map(|index| TimerId { class: timers::RETENTION, index });
    world.produce_bytes(1, 1, batch.clone());
    // The first retention check comes after 300 of the 600 seconds.
    for (timer, end, next_expiry) in [(retention, 1, 300), (expiry, 2, 600), (retention, 2, 600)] {
        world.with(1, |replicas, io| {
            io.now = tribunal_contract::Time(0) + Span::from_secs(2 * 86_400);
            replicas.on_timer(timer, io);
        });
        world.produce_bytes(1, 1, batch.clone());
        assert_eq!((world.end(1), world.broker(1).fx.timers[&expiry]), (end, Span::from_secs(next_expiry)));
    }
}
