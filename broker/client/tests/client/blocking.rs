//! Sends that wait for the buffer, and the timeouts of records.

use tribunal_client::{ProducerConfig, ProducerRecord, SendError, Sender};
use tribunal_contract::{NodeId, Span};
use tribunal_protocol::ErrorCode;

use crate::world::{Brokers, ProducerClient, World};

/// A producer that knows its topic, and whose buffer has room for two batches.
fn set_up(partitions: i32, change: impl Fn(&mut ProducerConfig)) -> (World, ProducerClient) {
    let mut config = ProducerConfig::new(vec![NodeId(0)]);
    (config.buffer_memory, config.max_block) = (2 * u64::from(config.batch_size), Span::from_secs(1));
    change(&mut config);
    let (mut world, mut client) = (World::new(Brokers::new(1, partitions, 1), 1), ProducerClient::new(config));
    client.send(&mut world, ProducerRecord::new("t", "first").to_partition(0));
    world.run(&mut client, 100);
    client.deliveries.clear();
    (world, client)
}

fn send(world: &mut World, client: &mut ProducerClient, sender: Sender, partition: i32, bytes: usize) {
    let record = ProducerRecord::new("t", vec![0; bytes]).to_partition(partition);
    client.producer.send_blocking(record, sender, &mut world.io()).expect("the record is taken");
}

fn stop_broker(world: &mut World) {
    world.down.insert(NodeId(0));
    world.reset(NodeId(0));
}

fn failed(client: &ProducerClient) -> usize {
    let errors = Vec::from_iter(client.deliveries.iter().filter_map(|delivery| delivery.result.err()));
    assert!(errors.iter().all(|error| error.code == ErrorCode::RequestTimedOut && error.definite), "{errors:?}");
    errors.len()
}

#[test]
fn blocked_records_are_sent_in_order() {
    let (mut world, mut client) = set_up(1, |_| {});
    // A small record would fit into the last batch, but must not overtake.
    [9_000, 9_000, 9_000, 1].into_iter().for_each(|bytes| send(&mut world, &mut client, Sender::Thread, 0, bytes));
    assert_eq!(client.producer.blocked(), 2);
    world.run(&mut client, 500);
    assert_eq!(client.offsets(), [1, 2, 3, 4]);
    assert!(client.deliveries.is_sorted_by_key(|delivery| delivery.id));
    assert_eq!(client.producer.buffered_bytes(), 0);
}

#[test]
fn each_partition_takes_a_whole_batch() {
    let (mut world, mut client) = set_up(3, |_| {});
    [0, 0, 1, 2].into_iter().for_each(|partition| send(&mut world, &mut client, Sender::Thread, partition, 1));
    assert_eq!(client.producer.blocked(), 1);
}

#[test]
fn sends_of_a_thread_time_out_in_turn_and_those_of_tasks_together() {
    for (sender, expected) in [(Sender::Thread, [0, 1, 2]), (Sender::Task, [0, 3, 3])] {
        let (mut world, mut client) = set_up(1, |_| {});
        stop_broker(&mut world);
        world.run(&mut client, 1);
        // Two of them fill the buffer.
        (0..2).for_each(|_| send(&mut world, &mut client, Sender::Task, 0, 9_000));
        (0..3).for_each(|_| send(&mut world, &mut client, sender, 0, 9_000));
        let counts = [990, 20, 1_000].map(|millis| {
            world.run(&mut client, millis);
            failed(&client)
        });
        assert_eq!(counts, expected, "{sender:?}");
    }
}

#[test]
fn a_record_larger_than_the_buffer_is_refused() {
    let (mut world, mut client) = set_up(1, |_| {});
    let record = ProducerRecord::new("t", vec![0; 40_000]);
    assert_eq!(client.producer.send_blocking(record, Sender::Thread, &mut world.io()), Err(SendError::RecordTooLarge));
}

#[test]
fn each_batch_has_its_whole_delivery_timeout() {
    let (mut world, mut client) = set_up(1, |config| config.delivery_timeout = Span::from_secs(8));
    stop_broker(&mut world);
    world.run(&mut client, 600);
    for _ in 0..2 {
        send(&mut world, &mut client, Sender::Task, 0, 9_000);
        world.run(&mut client, 700);
    }
    let counts = [6_590, 20, 680, 20].map(|millis| {
        world.run(&mut client, millis);
        failed(&client)
    });
    assert_eq!(counts, [0, 1, 1, 2]);
}
