//! Applications that are async functions: crashed and judged in the simulator, and run against real brokers.

mod foreign_client;
mod members;
mod real_brokers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use tribunal::testing::app::{Context, Error, GroupConfig, NewTopic, ProducerRecord, Span};
use tribunal::testing::{Bug, ClientObs, NodeId, Obs, Time, Trials, Watch};
use tribunal_app_database::{DatabaseError, OpenDatabase};

const SCENARIO: &str = r#"
name = "payments-are-billed"
cluster = { defaults = "short", fault_atlas = true }
seeds = "0..3"
duration = "12s"

[[topic]]
name = "payments"
partitions = 3
replication = 3
min_insync = 2

[[topic]]
name = "bills"
replication = 3
min_insync = 2

[[fault]]
at = "3s"
crash = { broker = "leader:payments/0", power = "lost" }
restart_after = "1s"

[[fault]]
at = "5s"
crash = { broker = "app:billing" }
restart_after = "500ms"

[[fault]]
at = "7s"
crash = { broker = "app:payments", power = "lost" }
restart_after = "500ms"

[expect]
sometimes = ["partitions-assigned", "commit-answered"]
"#;

/// Sends a payment every 50 ms. Its disk remembers the last one, so that a restart goes on with the next.
async fn payments(ctx: Context) -> Result<(), Error> {
    let (disk, producer) = (ctx.disk(), ctx.producer());
    let last = disk.read("last").await?.and_then(|text| std::str::from_utf8(&text).ok()?.parse().ok());
    for number in last.map_or(0, |last: u64| last + 1).. {
        disk.write("last", number.to_string()).await?;
        let payment = ProducerRecord::new("payments", format!("payment {number}")).with_key(format!("{}", number % 7));
        producer.send(payment).await?;
        ctx.sleep(Span::from_millis(50)).await;
    }
    Ok(())
}

/// Writes a bill for each payment, and commits once the bills are written. As a static member it gets its partitions back
/// when it starts again, before the session of the process that has died is over.
async fn billing(ctx: Context) -> Result<(), Error> {
    let config = GroupConfig { instance: Some("billing-0".into()), ..ctx.group_config("billing") };
    let (consumer, producer) = (ctx.consumer_with(config, &["payments"]), ctx.producer());
    loop {
        let payments = consumer.poll(Duration::from_secs(1)).await?;
        let bills = payments.iter().map(|payment| {
            producer.send(ProducerRecord::new("bills", format!("bill for {}", payment.text())).to_partition(0))
        });
        for bill in bills.collect::<Vec<_>>() {
            bill.await?;
        }
        // The group has rebalanced meanwhile if this fails; then somebody bills these payments again.
        let _ = consumer.commit().await;
    }
}

/// Requires that payments go on after the crash without a repetition, and that nearly all of them are billed.
#[derive(Debug, Default)]
struct Billed {
    paid: BTreeMap<String, Time>,
    billed: BTreeMap<String, Time>,
}

impl Watch for Billed {
    fn observe(&mut self, at: Time, _: NodeId, obs: &Obs) -> Result<(), String> {
        let Obs::Client(ClientObs::Send { value: Some(value), .. }) = obs else { return Ok(()) };
        let value = String::from_utf8_lossy(value).into_owned();
        if let Some(payment) = value.strip_prefix("bill for ") {
            self.billed.entry(payment.to_owned()).or_insert(at);
        } else if value.starts_with("payment ") && self.paid.insert(value.clone(), at).is_some() {
            return Err(format!("{value} is sent twice"));
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        // Both applications end with the faults, so the last payments may have no bill yet.
        let (paid, billed) = (self.paid.len(), self.billed.len());
        if paid < 100 || billed + 60 < paid || billed > paid {
            Err(format!("{billed} of {paid} are billed"))
        } else {
            Ok(())
        }
    }
}

fn trials() -> Trials {
    Trials::of_text(SCENARIO).app("payments", payments).app("billing", billing)
}

#[test]
fn applications_go_on_after_the_scenarios_crashes() {
    trials().property("billed", Billed::default).run();
}

#[test]
fn equal_seeds_give_equal_runs_of_applications() {
    trials().seeds(0..2).twice().run();
}

#[test]
fn an_application_with_a_source_of_its_own_is_found_out() {
    let calls = Arc::new(AtomicU64::new(0));
    let app = move |ctx: Context| {
        let started = calls.fetch_add(1, Ordering::Relaxed);
        async move { ctx.sleep(Span::from_millis(started)).await }
    };
    let failed = Trials::of_text(SCENARIO).app("payments", app).app("billing", billing).twice().outcome();
    let message = failed.expect_err("it differs from run to run").message;
    assert!(message.contains("two runs differ"), "{message}");
}

/// A wrong property, which holds until the application has sent 150 payments, after its crash.
#[derive(Debug, Default)]
struct FewPayments(u32);

impl Watch for FewPayments {
    fn observe(&mut self, _: Time, _: NodeId, obs: &Obs) -> Result<(), String> {
        if let Obs::Client(ClientObs::Send { value: Some(value), .. }) = obs {
            self.0 += u32::from(value.starts_with(b"payment "));
        }
        if self.0 > 150 { Err("more than 150 payments".to_owned()) } else { Ok(()) }
    }
}

#[test]
fn a_violation_tells_what_the_application_did() {
    let failed = trials().property("few", FewPayments::default).outcome().expect_err("there are more");
    let chain = failed.violation.expect("a run did not hold").chain;
    assert!(chain.iter().any(|step| step.node == "payments"), "{}", failed.message);
}

/// Answers are lost and leaders change, so that producers send batches again.
const RETRIES: &str = r#"
name = "orders-are-sent-again"
seeds = "0..30"
duration = "20s"

[cluster]
defaults = "short"
fault_atlas = true
session_timeout = "800ms"
heartbeat_interval = "150ms"
replica_lag = "1s"

[[topic]]
name = "orders"
partitions = 2
replication = 3
min_insync = 2

[[fault]]
random = { kinds = ["reset", "elect", "slow_link", "crash"], mean_interval = "200ms", from = "1s", until = "18s", restart_after = "20ms..1500ms", heal_after = "50ms..1s", max_down = 1 }
"#;

/// Sends an order every 3 ms without waiting for the one before.
async fn orders(ctx: Context) {
    let mut config = ctx.producer_config();
    (config.linger, config.batch_size) = (Span::ZERO, 400);
    (config.net.request_timeout, config.net.retry_backoff) = (Span::from_millis(700), Span::from_millis(20));
    let producer = ctx.producer_with(config);
    for number in 0..=i32::MAX {
        drop(producer.send(ProducerRecord::new("orders", format!("order {number}"))));
        ctx.sleep(Span::from_millis(3)).await;
    }
}

#[test]
fn a_planted_bug_is_found_by_an_application_alone() {
    let trials = || Trials::of_text(RETRIES).app("orders", orders);
    trials().seeds(0..5).run();
    let failed = trials().bug(Bug::LostProducers).outcome().expect_err("batches are appended twice");
    assert!(failed.violation.is_some(), "{}", failed.message);
}

#[test]
#[should_panic(expected = "the application has failed: ")]
fn an_error_of_an_application_fails_the_run() {
    let app = |ctx: Context| async move {
        ctx.admin().create_topic(NewTopic::new("payments")).await?;
        Ok::<(), Error>(())
    };
    Trials::of_text(SCENARIO).app("payments", app).app("billing", billing).run();
}

/// One body for both worlds: it makes a topic, writes to it, reads it as a group, commits, and reads on with another member.
async fn round_trip(ctx: Context) -> Result<(), Error> {
    let admin = ctx.admin();
    admin.create_topic(NewTopic { partitions: Some(2), ..NewTopic::new("round-trip") }).await?;
    while admin.partitions("round-trip").await? != Some(2) {
        ctx.sleep(Span::from_millis(50)).await;
    }
    let producer = ctx.producer();
    let sent: Vec<_> = (0..100)
        .map(|n| producer.send(ProducerRecord::new("round-trip", format!("{n}")).with_key(format!("{}", n % 5))))
        .collect();
    for delivery in sent {
        delivery.await?;
    }
    let mut read: BTreeMap<Vec<u8>, Vec<u32>> = BTreeMap::new();
    for half in [50, 100] {
        let consumer = ctx.consumer("readers", &["round-trip"]);
        consumer.set_max_poll_records(10);
        while read.values().map(Vec::len).sum::<usize>() < half {
            for record in consumer.poll(Duration::from_secs(10)).await? {
                let key = record.key.as_deref().unwrap_or_default().to_vec();
                read.entry(key).or_default().push(record.text().parse().expect("a number"));
            }
            consumer.commit().await?;
        }
    }
    assert_eq!(read.len(), 5);
    for (key, numbers) in &read {
        assert!(numbers.len() == 20 && numbers.is_sorted(), "key {key:?}: {numbers:?}");
    }
    ctx.disk().write("done", "yes").await?;
    assert_eq!(ctx.disk().read("done").await?.as_deref(), Some(&b"yes"[..]));
    Ok(())
}

#[test]
fn a_function_does_the_same_in_the_simulator() {
    let done = Arc::new(AtomicU64::new(0));
    let count = done.clone();
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            round_trip(ctx).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), Error>(())
        }
    };
    let text = "name = \"round-trip\"\ncluster = { defaults = 'short', fault_atlas = true }\nseeds = \"0..3\"\nduration = \"20s\"\n[[topic]]\nname = \"other\"\nreplication = 3\n";
    Trials::of_text(text).app("round trip", app).run();
    assert_eq!(done.load(Ordering::Relaxed), 3, "it came to its end at each seed");
}

/// Books an entry every 10 ms. Each start must find every entry whose transaction has returned before.
async fn bookkeeper(ctx: Context, booked: Arc<AtomicU32>) -> Result<(), DatabaseError> {
    let database = ctx.database("book.db").await?;
    let table = "CREATE TABLE IF NOT EXISTS entry (id INTEGER PRIMARY KEY, text TEXT)";
    database.call(|sql| sql.execute_batch(table)).await?;
    let found = "SELECT count(*), coalesce(max(id), 0) FROM entry";
    let (count, last): (u32, u32) =
        database.call(|sql| sql.query_row(found, [], |row| Ok((row.get(0)?, row.get(1)?)))).await?;
    let known = booked.load(Ordering::Relaxed);
    assert!(count == last && (known..=known + 1).contains(&last), "{count} entries up to {last}, {known} were booked");
    for id in last + 1.. {
        let text = format!("{id}").repeat(100);
        database.call(|sql| sql.execute("INSERT INTO entry VALUES (?1, ?2)", (id, text))).await?;
        booked.store(id, Ordering::Relaxed);
        ctx.sleep(Span::from_millis(10)).await;
    }
    Ok(())
}

#[test]
fn a_database_keeps_its_transactions_through_power_losses() {
    for seed in 0..20 {
        let booked = Arc::new(AtomicU32::new(0));
        let count = booked.clone();
        let fault = |at: &str| {
            format!(
                "[[fault]]\nat = \"{at}\"\ncrash = {{ broker = \"app:book\", power = \"lost\" }}\nrestart_after = \"100ms\"\n"
            )
        };
        let text = format!(
            "name = \"book\"\ncluster = {{ defaults = 'short', fault_atlas = true }}\nduration = \"4s\"\n[[topic]]\nname = \"other\"\n{}{}{}",
            fault("701ms"),
            fault("1507ms"),
            fault("2811ms")
        );
        Trials::of_text(&text).seeds(seed..seed + 1).app("book", move |ctx| bookkeeper(ctx, count.clone())).run();
        assert!(booked.load(Ordering::Relaxed) > 100, "it goes on after each crash");
    }
}
