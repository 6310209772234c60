//! Records that fail, in applications that are async functions: a listener with dead letters, and messages in a table of a
//! real database on the simulated disk.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, GroupConfig, ProducerRecord, Span};
use tribunal_app_database::OpenDatabase;
use tribunal_outbox::{PollerConfig, Retries, Schedule, create, enqueue, rusqlite};
use tribunal_patterns::{BackOff, Bugs, Classifier, DeadLetters, Failure, ListenerConfig, Origin, Recovery};
use tribunal_patterns_app::{Service, listen, send_stored};

use super::audit::audit;
use super::{Compared, read_all, trials};

const ORDERS: usize = 120;

/// Every ninth order is for an article that does not exist.
fn order(number: usize) -> String {
    format!("{number} {}", if number % 9 == 4 { "unicorn" } else { "tea" })
}

/// Ships orders. A crash may ship one twice, but the warehouse knows its number. As a static member the worker has its
/// partitions back as soon as it starts again.
async fn ship(ctx: Context) -> Result<(), Error> {
    let config = ListenerConfig {
        group: "shipping".into(),
        back_off: BackOff::fixed(Span::from_millis(50), 2),
        classifier: Classifier::default(),
        recovery: Recovery::DeadLetter(DeadLetters::new(2)),
        bugs: Bugs::NONE,
    };
    let producer = ctx.producer();
    let ship = async |record: &tribunal_patterns::Received, _| {
        let text = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
        if text.ends_with("unicorn") {
            return Err(Failure::new("NoSuchArticle", &text));
        }
        let shipped = ProducerRecord::new("shipped", text);
        producer.send(shipped).await.map(drop).map_err(|error| Failure::of(&error))
    };
    let member = GroupConfig { instance: Some("worker-0".into()), ..ctx.group_config("shipping") };
    Ok(listen(&ctx, member, config, &["orders"], ship).await?)
}

/// Takes orders, and waits until each is shipped or a dead letter.
async fn shop(ctx: Context, compared: Compared) -> Result<(), Error> {
    let producer = ctx.producer();
    for number in 0..ORDERS {
        producer
            .send(ProducerRecord::new("orders", order(number)).with_key(format!("customer-{}", number % 7)))
            .await?;
        ctx.sleep(Span::from_millis(15)).await;
    }
    let reader = ctx.reader(&[("shipped", 0), ("orders-dlt", 0), ("orders-dlt", 1)]);
    let (mut shipped, mut letters) = (BTreeSet::new(), BTreeSet::new());
    while shipped.len() + letters.len() < ORDERS {
        for record in reader.poll(Span::from_millis(500)).await? {
            let is_letter = Origin::of(&record.headers).is_some();
            if is_letter { &mut letters } else { &mut shipped }.insert(record.text().to_owned());
        }
    }
    let (bad, good): (BTreeSet<String>, BTreeSet<String>) =
        (0..ORDERS).map(order).partition(|order| order.ends_with("unicorn"));
    assert_eq!((shipped, letters), (good, bad));
    audit(&ctx, &[("orders", 2), ("shipped", 1), ("orders-dlt", 2)], include_str!("messaging.sql")).await?;
    compared.note();
    Ok(())
}

#[test]
fn every_order_is_shipped_or_a_dead_letter() {
    let compared = Compared::default();
    let count = compared.clone();
    let trials = trials("messaging", move |ctx| shop(ctx, count.clone())).app("shipping", ship);
    compared.in_all_runs_of(trials.crash_app(Span::from_millis(1_100), Span::from_millis(300)));
}

const PAYMENTS: u32 = 100;

/// Books payments. The row and its message are in one transaction, and a service sends the messages.
async fn bank(ctx: Context, compared: Compared) -> Result<(), Box<dyn std::error::Error>> {
    let database = ctx.database("bank.db").await?;
    let table = "CREATE TABLE IF NOT EXISTS payment (id INTEGER PRIMARY KEY, cents INTEGER)";
    database.call(|sql| sql.execute_batch(table).and_then(|()| create(sql))).await?;
    let poller = PollerConfig {
        instance: format!("bank-{}", ctx.random()),
        batch: 50,
        lease: Span::from_secs(3),
        delivery_timeout: Span::from_secs(2),
        retries: Retries { back_off: BackOff::fixed(Span::from_millis(200), 1_000), stops_key: true },
        bugs: Bugs::NONE,
    };
    let service = Service { poller, schedule: Schedule::FixedDelay(Span::from_millis(100)) };
    let (inner, stored) = (ctx.clone(), database.clone());
    let mut config = ctx.producer_config();
    (config.delivery_timeout, config.max_block) = (Span::from_secs(2), Span::from_secs(2));
    config.net.request_timeout = Span::from_secs(1);
    let sender = ctx.producer_with(config);
    ctx.spawn(async move { send_stored(&inner, &stored, &sender, service, async |_| true).await });
    loop {
        let now = ctx.now();
        let booked = database.call(|sql| {
            let next: u32 = sql.query_row("SELECT count(*) FROM payment", [], |row| row.get(0))?;
            if next == PAYMENTS {
                return Ok(false);
            }
            let transaction = sql.transaction()?;
            transaction.execute("INSERT INTO payment VALUES (?1, ?2)", (next, next * 7))?;
            let record = ProducerRecord::new("payments", format!("{next} {}", next * 7));
            enqueue(&transaction, &record.with_key(format!("account-{}", next % 5)), now)?;
            transaction.commit()?;
            Ok(true)
        });
        if !booked.await? {
            break;
        }
        ctx.sleep(Span::from_millis(20)).await;
    }
    let partitions = [("payments", 0), ("payments", 1)];
    let reader = ctx.reader(&partitions);
    let mut sent: BTreeMap<u32, u32> = BTreeMap::new();
    while sent.len() < PAYMENTS as usize {
        let pause = Span::from_millis(200);
        ctx.sleep(pause).await;
        for record in read_all(&ctx, &reader, &partitions).await? {
            let (id, cents) = record.text().split_once(' ').expect("a number and an amount");
            sent.insert(id.parse()?, cents.parse()?);
        }
    }
    let rows = |sql: &mut rusqlite::Connection| {
        let mut rows = sql.prepare("SELECT id, cents FROM payment")?;
        let rows = rows.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?;
        rows.collect::<Result<BTreeMap<u32, u32>, _>>()
    };
    assert_eq!(sent, database.call(rows).await?);
    compared.note();
    Ok(())
}

#[test]
fn every_payment_in_the_database_has_its_message() {
    let compared = Compared::default();
    let count = compared.clone();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/use_cases/outbox.toml");
    let trials = Trials::of_file(path).app("bank", move |ctx| bank(ctx, count.clone()));
    compared.in_all_runs_of(trials.crash_app(Span::from_millis(1_000), Span::from_millis(300)));
}
