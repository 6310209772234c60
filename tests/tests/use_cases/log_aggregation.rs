//! Log aggregation: several hosts write their logs to one topic, and the collector has the lines of each host in order.

use std::collections::BTreeMap;

use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, key, lot, read_all, trials};

const HOSTS: u64 = 6;
const LINES: u64 = 60;

/// A line of a web server's log, in the common log format.
fn line(host: u64, number: u64) -> String {
    let n = host * LINES + number;
    let path = ["/", "/cart", "/login", "/search?q=tea", "/item/17"][lot(n, 5) as usize];
    let status = [200, 200, 200, 304, 404, 500][lot(n + 7, 6) as usize];
    let client = lot(n + 11, 250);
    format!(
        "10.0.{host}.{client} - - [21/Dec/2026:07:{:02}:{:02} +0000] \"GET {path} HTTP/1.1\" {status} {}",
        number / 60,
        number % 60,
        100 + lot(n, 5_000)
    )
}

async fn collect(ctx: Context, compared: Compared) -> Result<(), Error> {
    let writers: Vec<_> = (0..HOSTS)
        .map(|host| {
            let (producer, pause) = (ctx.producer(), ctx.clone());
            ctx.spawn(async move {
                for number in 0..LINES {
                    let record = ProducerRecord::new("logs", line(host, number)).with_key(format!("web-{host}"));
                    producer.send(record).await?;
                    pause.sleep(Span::from_millis(5 + host)).await;
                }
                Ok::<(), Error>(())
            })
        })
        .collect();
    for writer in writers {
        writer.await?;
    }
    let mut logs: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let partitions = [("logs", 0), ("logs", 1), ("logs", 2)];
    for record in read_all(&ctx, &ctx.reader(&partitions), &partitions).await? {
        let host = key(&record);
        logs.entry(host).or_default().push(record.text().to_owned());
    }
    let expected = (0..HOSTS).map(|host| (format!("web-{host}"), (0..LINES).map(|n| line(host, n)).collect()));
    assert_eq!(logs, expected.collect::<BTreeMap<String, Vec<String>>>());
    audit(&ctx, &[("logs", 3)], include_str!("log-aggregation.sql")).await?;
    compared.note();
    Ok(())
}

#[test]
fn the_lines_of_each_host_arrive_complete_and_in_order() {
    let compared = Compared::default();
    let count = compared.clone();
    compared.in_all_runs_of(trials("log-aggregation", move |ctx| collect(ctx, count.clone())));
}
