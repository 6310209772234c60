//! What a member of a group can do under both protocols: subscribe by a pattern, and seek.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tribunal::testing::Trials;
use tribunal_app::{Consumer, Context, Error, GroupConfig, GroupProtocol, NewTopic, ProducerRecord, SeekTo, Span, Str};

const SCENARIO: &str = r#"
name = "members"
cluster = { defaults = "short", fault_atlas = true }
seeds = "0..2"
duration = "40s"

[[topic]]
name = "orders-eu"
partitions = 1
replication = 3

[[topic]]
name = "old-orders-eu"
partitions = 1
replication = 3
"#;

/// Runs a function, which must come to its end at each seed.
fn completes<F>(protocol: GroupProtocol, body: fn(Context, GroupConfig) -> F)
where
    F: Future<Output = Result<(), Error>> + 'static,
{
    let done = Arc::new(AtomicU32::new(0));
    let count = done.clone();
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            let mut config = GroupConfig { protocol, ..ctx.group_config("readers") };
            config.consumer.net.metadata_max_age =
                Span::from_secs(if protocol == GroupProtocol::Classic { 1 } else { 300 });
            body(ctx, config).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), Error>(())
        }
    };
    Trials::of_text(SCENARIO).app("member", app).run();
    assert_eq!(done.load(Ordering::Relaxed), 2, "{protocol:?}: it came to its end at each seed");
}

/// Polls until it has this many values.
async fn read(consumer: &Consumer, count: usize) -> Result<Vec<String>, Error> {
    let mut values = Vec::new();
    while values.len() < count {
        let records = consumer.poll(Span::from_secs(1)).await?;
        values.extend(records.iter().map(|record| String::from(record.text())));
    }
    Ok(values)
}

async fn follow(ctx: Context, config: GroupConfig, pattern: &str) -> Result<(), Error> {
    let (consumer, producer, admin) = (ctx.consumer_matching(config, pattern)?, ctx.producer(), ctx.admin());
    producer.send(ProducerRecord::new("old-orders-eu", "old")).await?;
    producer.send(ProducerRecord::new("orders-eu", "first")).await?;
    assert_eq!(read(&consumer, 1).await?, ["first"]);
    consumer.commit().await?;
    admin.create_topic(NewTopic { partitions: Some(1), ..NewTopic::new("orders-us") }).await?;
    producer.send(ProducerRecord::new("orders-us", "later")).await?;
    assert_eq!(read(&consumer, 1).await?, ["later"]);
    assert_eq!(consumer.assignment(), [(Str::from("orders-eu"), 0), (Str::from("orders-us"), 0)]);
    Ok(())
}

#[test]
fn a_classic_member_reads_matching_topics_old_and_new_but_no_internal_one() {
    completes(GroupProtocol::Classic, |ctx, config| follow(ctx, config, "orders-.*|__.*"));
}

#[test]
fn a_member_of_the_consumer_protocol_reads_matching_topics_old_and_new() {
    completes(GroupProtocol::Consumer, |ctx, config| follow(ctx, config, "orders-.*"));
}

async fn seek(ctx: Context, config: GroupConfig) -> Result<(), Error> {
    let (consumer, producer) = (ctx.consumer_with(config, &["orders-eu"]), ctx.producer());
    let partition = (Str::from("orders-eu"), 0);
    for value in ["a", "b", "c", "d"] {
        producer.send(ProducerRecord::new("orders-eu", value)).await?;
    }
    consumer.set_max_poll_records(1);
    assert_eq!(read(&consumer, 1).await?, ["a"]);
    consumer.seek(&partition, SeekTo::Offset(3)).await;
    assert_eq!(read(&consumer, 1).await?, ["d"], "what was fetched before the seek is dropped");
    consumer.seek(&partition, SeekTo::Beginning).await;
    assert_eq!(read(&consumer, 4).await?, ["a", "b", "c", "d"]);
    Ok(())
}

#[test]
fn a_member_reads_on_from_where_it_seeks() {
    completes(GroupProtocol::Classic, seek);
    completes(GroupProtocol::Consumer, seek);
}
