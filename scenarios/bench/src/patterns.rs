//! Measures the patterns for records that fail, against a real broker in another process.

mod functions;

use std::cell::Cell;
use std::error::Error;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Instant;

use tribunal_app::{Context, NewTopic, ProducerRecord, Span};
use tribunal_app_database::OpenDatabase;
use tribunal_common::Bugs;
use tribunal_outbox::{Outbox, PollerConfig, Retries, enqueue};
use tribunal_patterns::{BackOff, Classifier, DeadLetters, ListenerConfig, Received, Recovery, RetryTopics};
use tribunal_patterns_app::{Sender, listen};

use super::process::Process;
use super::{BenchError, Figure, Goal};
use crate::error::Resource;

/// The messages in the table, and their different keys.
const STORED: u32 = 100_000;
const KEYS: u32 = 1_000;
/// The records that a listener handles in a round.
const HANDLED: u32 = 500_000;
const PARTITIONS: i32 = 3;

type Measured<T> = Result<T, Box<dyn Error>>;

pub(super) fn measure(rounds: usize, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let broker = Process::broker()?;
    let drained = (0..rounds).map(|round| against(&broker, move |ctx| drain(ctx, round))).collect::<Result<_, _>>()?;
    tell(&Figure::new("outbox, 100,000 messages sent", "s", drained, Some(Goal::AtMost(5.0))));
    let pairs = against(&broker, move |ctx| listeners(ctx, rounds))?;
    let rates = pairs.iter().map(|(plain, _)| f64::from(HANDLED) / plain).collect();
    tell(&Figure::new("listener that does not fail", "records/s", rates, None));
    let ratios = pairs.iter().map(|(plain, with_topics)| with_topics / plain).collect();
    tell(&Figure::new("… with retry topics", "× the time", ratios, Some(Goal::AtMost(1.05))));
    drop(broker);
    functions::measure(rounds, tell)
}

/// Runs an application in a temporary folder.
fn against<T: 'static, F: Future<Output = Measured<T>> + 'static>(
    broker: &Process,
    main: impl FnOnce(Context) -> F + 'static,
) -> Result<T, BenchError> {
    let run = || {
        let (folder, runtime) =
            (tempfile::tempdir()?, tokio::runtime::Builder::new_current_thread().enable_all().build()?);
        runtime.block_on(tribunal_app_tokio::run([&broker.address], folder.path(), main))?
    };
    run().map_err(|error| Resource::Application.failed(error))
}

async fn create_topic(ctx: &Context, name: &str) -> Measured<()> {
    Ok(ctx.admin().create_topic(NewTopic { partitions: Some(PARTITIONS), ..NewTopic::new(name) }).await?)
}

/// A record of 100 bytes.
fn record(topic: &str, number: u32) -> ProducerRecord {
    ProducerRecord::new(topic, format!("{number:0100}")).with_key(format!("key-{}", number % KEYS))
}

/// The seconds in which one instance sends a full table.
async fn drain(ctx: Context, round: usize) -> Measured<f64> {
    let (topic, database, config) =
        (format!("stored-{round}"), ctx.database("outbox.db").await?, ctx.producer_config());
    create_topic(&ctx, &topic).await?;
    let poller = PollerConfig {
        instance: "bench".to_owned(),
        batch: 10_000,
        lease: config.delivery_timeout.times(2),
        delivery_timeout: config.delivery_timeout,
        retries: Retries { back_off: BackOff::NONE, stops_key: false },
        bugs: Bugs::NONE,
    };
    let sender = Sender::new(&ctx, &database, &ctx.producer_with(config), poller).await?;
    let fill = database.call(|sql| {
        let transaction = sql.transaction()?;
        (0..STORED).try_for_each(|number| enqueue(&transaction, &record(&topic, number), ctx.now()).map(drop))?;
        transaction.commit()
    });
    fill.await?;
    let started = Instant::now();
    sender.send_due().await?;
    let seconds = started.elapsed().as_secs_f64();
    match database.call(|sql| Outbox::of(sql).counts()).await? {
        left if left.pending + left.failed > 0 => Err(format!("messages are left in the table: {left:?}").into()),
        _ => Ok(seconds),
    }
}

/// For each round, the seconds of a listener without retry topics and of one with four.
async fn listeners(ctx: Context, rounds: usize) -> Measured<Vec<(f64, f64)>> {
    let chain = RetryTopics::new(BackOff::exponential(Span::from_secs(2), 200, Span::from_secs(60), 4));
    let mut topics = vec!["orders".to_owned()];
    topics.extend(chain.topics("orders").into_iter().map(String::from));
    for topic in &topics {
        create_topic(&ctx, topic).await?;
    }
    let producer = ctx.producer();
    for first in (0..HANDLED).step_by(10_000) {
        let deliveries: Vec<_> =
            (first..first + 10_000).map(|number| producer.send(record("orders", number))).collect();
        for delivery in deliveries {
            delivery.await?;
        }
    }
    let read: Vec<&str> = topics[..topics.len() - 1].iter().map(String::as_str).collect();
    let plain = async || handle_all(&ctx, Recovery::DeadLetter(DeadLetters::new(PARTITIONS)), &read[..1]).await;
    let with_topics = async || handle_all(&ctx, Recovery::RetryTopics(chain.clone()), &read).await;
    let mut pairs = Vec::new();
    for _ in 0..rounds {
        // Each goes first once, so that a machine that gets slower or faster counts against both.
        let seconds = [plain().await?, with_topics().await?, with_topics().await?, plain().await?];
        pairs.push((seconds[0].midpoint(seconds[3]), seconds[1].midpoint(seconds[2])));
    }
    Ok(pairs)
}

/// The seconds from the first record of a new group to its last.
async fn handle_all(ctx: &Context, recovery: Recovery, topics: &[&str]) -> Measured<f64> {
    let member = ctx.group_config(&format!("group-{:x}", ctx.random()));
    let (group, back_off, classifier) = (member.group.clone(), BackOff::NONE, Classifier::default());
    let (handled, started) = (Cell::new(0), Cell::new(Instant::now()));
    let handler = async |_: &Received, _| {
        if handled.replace(handled.get() + 1) == 0 {
            started.set(Instant::now());
        }
        Ok(())
    };
    let config = ListenerConfig { group, back_off, classifier, recovery, bugs: Bugs::NONE };
    let mut listening = pin!(listen(ctx, member, config, topics, handler));
    let ended = poll_fn(|waker| match listening.as_mut().poll(waker) {
        Poll::Pending if handled.get() >= HANDLED => Poll::Ready(Ok(())),
        polled => polled,
    });
    ended.await.map_err(tribunal_app::Error::from)?;
    Ok(started.get().elapsed().as_secs_f64())
}
