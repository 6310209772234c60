//! Website activity tracking: the clicks of each visitor become a session. A session says up to which offset it counts, so an
//! application that starts again counts no click twice.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, assert_found, key, read_all, trials};

/// The clicks of the catalog's shop: a session's id, and the event in JSON.
fn clicks() -> impl Iterator<Item = (String, String)> {
    let file = csv::Reader::from_reader(&include_bytes!("../../../scenarios/catalog/clickstream.csv")[..]);
    let rows = file.into_records().map(|row| row.expect("a row"));
    rows.map(|row| (row[0].to_owned(), row[1].to_owned())).filter(|(id, event)| !id.is_empty() && !event.is_empty())
}

#[derive(Default, Deserialize, Serialize)]
struct Session {
    clicks: usize,
    /// The page of the first click, if it has one.
    entry: Option<String>,
    /// The offset after the last click that is counted.
    next: i64,
}

async fn website(ctx: Context) -> Result<(), Error> {
    let producer = ctx.producer();
    for (session, event) in clicks() {
        producer.send(ProducerRecord::new("clicks", event).with_key(session)).await?;
    }
    Ok(())
}

async fn track(ctx: Context, skips_counted: bool, compared: Compared) -> Result<(), Box<dyn std::error::Error>> {
    let mut sessions: BTreeMap<String, Session> = BTreeMap::new();
    for record in read_all(&ctx, &ctx.reader(&[("sessions", 0)]), &[("sessions", 0)]).await? {
        sessions.insert(key(&record), serde_json::from_str(record.text())?);
    }
    let (reader, producer) = (ctx.reader(&[("clicks", 0), ("clicks", 1)]), ctx.producer());
    let mut left = clicks().count();
    while left > 0 {
        for click in reader.poll(Span::from_millis(500)).await? {
            left -= 1;
            let session = sessions.entry(key(&click)).or_default();
            if skips_counted && click.offset < session.next {
                continue;
            }
            if session.clicks == 0 {
                session.entry =
                    serde_json::from_str::<serde_json::Value>(click.text())?["page"].as_str().map(str::to_owned);
            }
            (session.clicks, session.next) = (session.clicks + 1, click.offset + 1);
            producer
                .send(ProducerRecord::new("sessions", serde_json::to_string(session)?).with_key(key(&click)))
                .await?;
        }
    }
    audit(&ctx, &[("clicks", 2), ("sessions", 1)], include_str!("activity.sql")).await?;
    assert_eq!(sessions.values().map(|session| session.clicks).sum::<usize>(), clicks().count());
    compared.note();
    Ok(())
}

fn tracked(skips_counted: bool, compared: Compared) -> Trials {
    let trials = trials("activity", website).app("tracker", move |ctx| track(ctx, skips_counted, compared.clone()));
    trials.crash_app(Span::from_millis(1_000), Span::from_millis(300))
}

#[test]
fn sessions_count_each_click_once() {
    let compared = Compared::default();
    compared.in_all_runs_of(tracked(true, compared.clone()));
}

#[test]
fn a_tracker_that_counts_again_after_a_crash_is_found() {
    assert_found(tracked(false, Compared::default()), "the script expects");
}
