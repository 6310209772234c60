//! Metrics: sensors send measurements, some of them late, and an application aggregates them in windows of
//! ten seconds. A window is written when it changes, so the newest record of its key counts.

use std::collections::BTreeMap;

use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, key, lot, read_all, trials};

const MEASUREMENTS: u64 = 300;

/// A measurement: the sensor, its time in seconds, and a temperature in tenths of a degree.
fn measurement(number: u64) -> (String, u64, i64) {
    let late = if lot(number, 10) == 0 { 12 } else { 0 };
    (format!("sensor-{}", number % 5), (number / 5 + 20) - late, 180 + lot(number + 3, 90) as i64)
}

/// Number, sum and maximum of the measurements of each sensor and window.
type Windows = BTreeMap<String, (u64, i64, i64)>;

fn add(windows: &mut Windows, sensor: &str, second: u64, value: i64) -> String {
    let key = format!("{sensor}@{}", second / 10 * 10);
    let window = windows.entry(key.clone()).or_insert((0, 0, i64::MIN));
    *window = (window.0 + 1, window.1 + value, window.2.max(value));
    key
}

async fn send(ctx: Context) -> Result<(), Error> {
    let producer = ctx.producer();
    for (sensor, second, value) in (0..MEASUREMENTS).map(measurement) {
        producer.send(ProducerRecord::new("measurements", format!("{second} {value}")).with_key(sensor)).await?;
        ctx.sleep(Span::from_millis(10)).await;
    }
    Ok(())
}

/// Aggregates the measurements. It reads them from the beginning, so it needs no state but the topic.
async fn aggregate(ctx: Context) -> Result<(), Error> {
    let mut windows = Windows::new();
    let (reader, producer) = (ctx.reader(&[("measurements", 0), ("measurements", 1)]), ctx.producer());
    let mut seen = 0;
    while seen < MEASUREMENTS {
        for record in reader.poll(Span::from_millis(500)).await? {
            seen += 1;
            let sensor = key(&record);
            let (second, value) = record.text().split_once(' ').expect("a time and a value");
            let (second, value) = (second.parse().expect("a time"), value.parse().expect("a value"));
            let key = add(&mut windows, &sensor, second, value);
            let (count, sum, max) = windows[&key];
            producer.send(ProducerRecord::new("windows", format!("{count} {sum} {max}")).with_key(key)).await?;
        }
    }
    Ok(())
}

async fn metrics(ctx: Context, compared: Compared) -> Result<(), Error> {
    let sending = ctx.spawn(send(ctx.clone()));
    aggregate(ctx.clone()).await?;
    sending.await?;
    let mut found = Windows::new();
    for record in read_all(&ctx, &ctx.reader(&[("windows", 0)]), &[("windows", 0)]).await? {
        let numbers: Vec<i64> = record.text().split(' ').map(|number| number.parse().expect("a number")).collect();
        let key = key(&record);
        found.insert(key, (numbers[0] as u64, numbers[1], numbers[2]));
    }
    let mut expected = Windows::new();
    for (sensor, second, value) in (0..MEASUREMENTS).map(measurement) {
        add(&mut expected, &sensor, second, value);
    }
    assert_eq!(found, expected);
    audit(&ctx, &[("measurements", 2), ("windows", 1)], include_str!("metrics.sql")).await?;
    compared.note();
    Ok(())
}

#[test]
fn windows_have_every_measurement_once() {
    let compared = Compared::default();
    let count = compared.clone();
    compared.in_all_runs_of(trials("metrics", move |ctx| metrics(ctx, count.clone())));
}
