//! Limits on a scenario as a whole, whose parts may each be within their own. Plans are exempt: stored runs must replay.

use super::Setup;
use crate::syntax::keys::{Clients, Context};
use crate::workload::{Producer, Workload};

/// The maximum size of a scenario file, in bytes.
const MAX_TEXT: usize = 4 << 20;

/// Returns whether the file is small enough to be parsed.
pub(crate) fn text(cx: &mut Context) -> bool {
    let fits = cx.plan || cx.source.text().len() <= MAX_TEXT;
    if !fits {
        cx.error(0..0, "a scenario of more than 4 MiB", "put records into a CSV `file`");
    }
    fits
}

pub(super) fn check(cx: &mut Context, setup: &Setup<'_>) {
    if cx.plan || cx.clients == Clients::Real || !cx.diagnostics.0.is_empty() {
        return;
    }
    let replicas = setup.topics.iter().map(|topic| u64::from(topic.partitions) * u64::from(topic.replication));
    limit(cx, "topic", "replicas", 500_000, replicas);
    limit(cx, "workload", "clients", 20_000, setup.workloads.iter().map(|workload| workload.clients().into()));
    let sent = setup.workloads.iter().map(|workload| match workload {
        Workload::Producer(producer) => sent(producer),
        _ => (0, 0),
    });
    limit(cx, "workload", "records", 50_000_000, sent.clone().map(|(records, _)| records));
    let requests = setup.workloads.iter().map(|workload| match workload {
        Workload::Registry(one) => setup.duration.0.saturating_sub(one.start.0) / one.rate.interval().0.max(1),
        _ => 0,
    });
    limit(cx, "workload", "registry requests", 10_000_000, requests);
    limit(cx, "workload", "MiB of values", 16 << 10, sent.map(|(_, bytes)| bytes >> 20));
}

/// The number of a producer's records, and the expected bytes of generated values.
fn sent(producer: &Producer) -> (u64, u64) {
    let records = match (&producer.at, producer.rate) {
        (Some(times), _) => times.len() as u64,
        (None, Some(rate)) => producer.lasts.unwrap_or_default().0 / rate.interval().0.max(1),
        (None, None) => producer.records.len() as u64,
    };
    (records, records.saturating_mul(producer.value_size.min.midpoint(producer.value_size.max).into()))
}

/// Reports the table at which the sum passes `most`.
fn limit(cx: &mut Context, table: &str, what: &str, most: u64, counts: impl Iterator<Item = u64>) {
    let mut sum = 0_u64;
    for (index, count) in counts.enumerate() {
        sum = sum.saturating_add(count);
        if sum > most {
            let label = format!("a simulation holds them in memory: use at most {most}");
            return cx.error_at(&format!("{table}[{index}]"), format!("{sum} {what} are too many for one run"), label);
        }
    }
}
