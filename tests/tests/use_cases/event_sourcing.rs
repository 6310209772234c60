//! Event sourcing: the balance of each account is the newest record of its key in a compacted topic. A process that dies
//! rebuilds its state from there, and goes on with the next event.

use std::collections::BTreeMap;

use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, key, lot, read_all, trials};

const EVENTS: u64 = 150;

/// An event: the account, and what is added to its balance in cents.
fn event(number: u64) -> (String, i64) {
    (format!("account-{}", lot(number, 12)), lot(number + 1_000, 20_000) as i64 - 8_000)
}

/// The balance of an account, and the number of its last event.
type State = BTreeMap<String, (i64, u64)>;

async fn rebuild(ctx: &Context) -> Result<State, Error> {
    let mut state = State::new();
    let partitions = [("accounts", 0), ("accounts", 1)];
    for record in read_all(ctx, &ctx.reader(&partitions), &partitions).await? {
        let (balance, last) = record.text().split_once(' ').expect("a balance and a number");
        let key = key(&record);
        state.insert(key, (balance.parse().expect("a balance"), last.parse().expect("a number")));
    }
    Ok(state)
}

async fn accounts(ctx: Context, compared: Compared) -> Result<(), Error> {
    let mut state = rebuild(&ctx).await?;
    let next = state.values().map(|(_, last)| last + 1).max().unwrap_or(0);
    let producer = ctx.producer();
    for number in next..EVENTS {
        let (account, change) = event(number);
        producer.send(ProducerRecord::new("events", format!("[{number}, {change}]")).with_key(account.clone())).await?;
        let entry = state.entry(account.clone()).or_default();
        *entry = (entry.0 + change, number);
        let value = format!("{} {number}", entry.0);
        producer.send(ProducerRecord::new("accounts", value).with_key(account)).await?;
        ctx.sleep(Span::from_millis(20)).await;
    }
    assert_eq!(rebuild(&ctx).await?, state, "another process sees the same state");
    let mut balances: BTreeMap<String, i64> = BTreeMap::new();
    for (account, change) in (0..EVENTS).map(event) {
        *balances.entry(account).or_default() += change;
    }
    let found: BTreeMap<String, i64> = state.into_iter().map(|(account, (balance, _))| (account, balance)).collect();
    assert_eq!(found, balances);
    audit(&ctx, &[("events", 1), ("accounts", 2)], include_str!("event-sourcing.sql")).await?;
    compared.note();
    Ok(())
}

#[test]
fn state_is_rebuilt_from_a_compacted_topic() {
    let compared = Compared::default();
    let count = compared.clone();
    let trials = trials("event-sourcing", move |ctx| accounts(ctx, count.clone()));
    compared.in_all_runs_of(trials.crash_app(Span::from_millis(2_500), Span::from_millis(300)));
}
