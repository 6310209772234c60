//! Checks producers and consumers.

use tribunal_contract::Span;

use super::Setup;
use crate::syntax::keys::Context;
use crate::syntax::limits::{bounds, milliseconds, positive};
use crate::target::Partition;
use crate::workload::{Consumer, Partitioner, Partitions, Producer, RecordKeys, Serializer};

/// The maximum number of records of a workload. The history of a run keeps all of them, at some hundred bytes each.
const MAX_SENDS: u64 = 10_000_000;

pub(super) fn check_producer(cx: &mut Context, setup: &Setup<'_>, path: &str, producer: &Producer) {
    let at = |key: &str| format!("{path}.{key}");
    if producer.idempotent == Some(true)
        && let Err((key, why)) = producer.idempotence()
    {
        let key = if cx.has(&at(key)) { at(key) } else { at("idempotent") };
        cx.error_at(&key, why, "or set idempotent = false");
    }
    // A producer survives the refusal of its own records. A pipeline would try them for ever.
    if producer.record_keys == crate::RecordKeys::None
        && producer.file.is_none()
        && let Some(end) = crate::Workload::compacted_end(setup.workloads, setup.topics, &producer.topic)
        && end != producer.topic
    {
        let message = format!("a group passes these records on to `{end}`, which is compacted and needs keys");
        cx.error_at(&at("topic"), message, "give this producer `keys`");
    }
    let lasts = producer.lasts.unwrap_or_default();
    positive(cx, &at("for"), lasts);
    let end = producer.start.0.saturating_add(lasts.0);
    if producer.start >= setup.duration {
        cx.error_at(
            &at("start"),
            "a workload that starts after the end",
            format!("the run ends at {:?}", setup.duration),
        );
    } else if end > setup.duration.0 && lasts > Span::ZERO {
        let key = if cx.has(&at("for")) { at("for") } else { at("file") };
        let message = format!("the workload ends at {:?}, after the end", Span(end));
        cx.error_at(&key, message, format!("the run ends at {:?}", setup.duration));
    }
    let sends = producer.rate.map_or(0, |rate| lasts.0 / rate.interval().0.max(1));
    if sends > MAX_SENDS {
        let message = format!("{sends} records are too many for the history of a run");
        cx.error_at(&at("rate"), message, format!("no workload may send more than {MAX_SENDS}"));
    }
    for (key, span) in [("retry_backoff", producer.retry_backoff), ("request_timeout", producer.request_timeout)] {
        positive(cx, &at(key), span);
    }
    let least = Span(producer.linger.0.saturating_add(producer.request_timeout.0));
    if producer.delivery_timeout < least {
        let label = format!("linger and request_timeout are {least:?}");
        cx.error_at(&at("delivery_timeout"), "delivery_timeout must be at least linger + request_timeout", label);
    }
    if !(1..=i32::MAX as u64).contains(&producer.max_request_size) {
        cx.error_at(&at("max_request_size"), "an invalid size of a request", format!("from 1 to {}", i32::MAX));
    }
    if producer.null_value.is_some() && producer.file.is_none() {
        cx.error_at(&at("null_value"), "`null_value` goes with `file`", "generated values are never null");
    }
    if producer.timestamp_lag.is_some() && producer.file.is_some() {
        cx.error_at(&at("timestamp_lag"), "`timestamp_lag` does not go with `file`", "the file has the timestamps");
    }
    bounds(cx, &at("headers"), producer.headers, 0..=100);
    bounds(cx, &at("max_in_flight"), producer.max_in_flight, 1..=1_000);
    if producer.batch_size > 1 << 20 {
        cx.error_at(&at("batch_size"), "a batch larger than a workload builds", "Tribunal's own limit is 1 MiB");
    }
    // A scenario that a hunt has written has every key.
    if producer.serializer == Serializer::Integer && producer.value_size != Producer::default().value_size && !cx.plan {
        cx.error_at(
            &at("value_size"),
            "`value_size` does not go with serializer \"integer\"",
            "an integer has 8 bytes",
        );
    } else if producer.value_size.max > 100_000_000 {
        cx.error_at(&at("value_size"), "a value larger than a workload generates", "Tribunal's own limit is 100 MB");
    }
    transactions(cx, &at, producer);
    partitioner(cx, setup, &at, producer);
}

fn transactions(cx: &mut Context, at: &dyn Fn(&str) -> String, producer: &Producer) {
    if producer.transactional_id.is_none() {
        // Written scenarios name every key.
        let usual = Producer::default();
        let differ = [
            ("transaction_records", producer.transaction_records != usual.transaction_records),
            ("abort_percent", producer.abort_percent != usual.abort_percent),
            ("transaction_timeout", producer.transaction_timeout != usual.transaction_timeout),
        ];
        for (key, differs) in differ {
            if differs && !cx.plan {
                cx.error_at(
                    &at(key),
                    format!("`{key}` goes with `transactional_id`"),
                    "name one, such as \"payments\"",
                );
            }
        }
        return;
    }
    if !producer.is_idempotent() {
        let why = producer.idempotence().err().map_or("idempotent = true", |(_, why)| why);
        cx.error_at(&at("transactional_id"), "transactions need an idempotent producer", why);
    }
    bounds(cx, &at("transaction_records"), producer.transaction_records, 1..=100_000);
    bounds(cx, &at("abort_percent"), producer.abort_percent, 0..=100);
    milliseconds(cx, &at("transaction_timeout"), producer.transaction_timeout);
}

fn partitioner(cx: &mut Context, setup: &Setup<'_>, at: &dyn Fn(&str) -> String, producer: &Producer) {
    match (producer.partitioner, producer.partition) {
        (Partitioner::Explicit, None) => {
            cx.error_at(&at("partitioner"), "no partition is named", "\"explicit\" needs `partition`");
        }
        (Partitioner::Explicit, Some(index)) => {
            let partition = Partition { topic: producer.topic.clone(), index };
            setup.declared().check_partition(cx, &at("partition"), &partition);
        }
        (_, Some(_)) => {
            cx.error_at(&at("partition"), "`partition` goes with partitioner \"explicit\"", "leave it out");
        }
        (Partitioner::Key, None) => {
            let keyed = match &producer.file {
                Some(_) => producer.records.iter().any(|record| record.key.is_some()) || producer.records.is_empty(),
                None => producer.record_keys != RecordKeys::None,
            };
            if !keyed {
                cx.error_at(&at("partitioner"), "the records have no keys", "\"key\" needs `keys`, such as keys = 100");
            }
        }
        (Partitioner::RoundRobin | Partitioner::Sticky, None) => (),
    }
}

pub(super) fn check_consumer(cx: &mut Context, setup: &Setup<'_>, path: &str, consumer: &Consumer) {
    let at = |key: &str| format!("{path}.{key}");
    if let Partitions::These(these) = &consumer.partitions {
        if these.is_empty() {
            cx.error_at(&at("partitions"), "a consumer without a partition", "name one, or \"all\"");
        }
        for (position, &index) in these.iter().enumerate() {
            let path = format!("{}[{position}]", at("partitions"));
            setup.declared().check_partition(cx, &path, &Partition { topic: consumer.topic.clone(), index });
            if these[..position].contains(&index) {
                cx.error_at(&path, format!("partition {index} twice"), "");
            }
        }
    }
    if consumer.start >= setup.duration {
        let label = format!("the run ends at {:?}", setup.duration);
        cx.error_at(&at("start"), "a workload that starts after the end", label);
    }
    match consumer.seek_every {
        Some(every) if every < Span::from_millis(10) => {
            cx.error_at(&at("seek_every"), format!("a seek every {every:?}"), "must be at least 10ms");
        }
        Some(every) if every >= setup.duration - consumer.start => {
            cx.error_at(
                &at("seek_every"),
                "the first seek is after the end",
                format!("the run ends at {:?}", setup.duration),
            );
        }
        _ => {}
    }
    positive(cx, &at("request_timeout"), consumer.request_timeout);
    if consumer.fetch_max_wait >= consumer.request_timeout && consumer.request_timeout > Span::ZERO {
        let label = format!("not below request_timeout, {:?}", consumer.request_timeout);
        cx.error_at(&at("fetch_max_wait"), "every idle fetch would time out", label);
    }
    bounds(cx, &at("max_poll_records"), consumer.max_poll_records, 1..=1_000_000);
}
