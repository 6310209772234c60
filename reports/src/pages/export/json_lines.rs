//! The contents of a report as JSON Lines. Each value has a `type`.

use serde::Serialize;
use serde_json::{Value, json};

use super::Output;
use crate::figures::operations::{Labels, OperationFile};
use crate::figures::reading::Reading;
use crate::{ReportError, RunFolder};

/// The line of an operation.
#[derive(Serialize)]
#[serde(tag = "type", rename = "operation")]
struct OperationLine<'l> {
    client: &'l str,
    operation: &'static str,
    invoked_s: f64,
    completed_s: Option<f64>,
    outcome: &'static str,
    partition: Option<&'l str>,
    offset: Option<i64>,
    records: u32,
    error: Option<&'l str>,
}

/// Writes the figures of a run, and then its operations.
pub(super) fn write(folder: &RunFolder, out: &mut Output<'_>) -> Result<(), ReportError> {
    let reading = Reading::without_trace(folder)?;
    figures(&reading).iter().try_for_each(|line| out.json_line(line))?;
    let path = folder.path().join("operations.csv");
    let mut file = OperationFile::open(&path, &reading.data.run)?;
    let mut labels = Labels::default();
    while let Some(op) = file.next_of_any_client(&mut labels)? {
        out.json_line(&OperationLine {
            client: labels.clients.name(op.client),
            operation: op.kind.name(),
            invoked_s: op.invoked_s,
            completed_s: op.is_answered.then_some(op.ended_s),
            outcome: op.outcome.name(),
            partition: op.partition.map(|partition| labels.partitions.name(partition)),
            offset: (op.offset >= 0).then_some(op.offset),
            records: op.records,
            error: op.error.map(|error| labels.errors.name(error)),
        })?;
    }
    Ok(())
}

/// The lines of everything but the operations.
fn figures(reading: &Reading) -> Vec<Value> {
    let Reading { data, series, .. } = reading;
    let mut all = vec![tagged("verdict", &data.verdict), tagged("run", &data.run)];
    for (fault, effect) in data.faults.iter().zip(&series.recovery.effects) {
        let mut line = tagged("fault", fault);
        line["elections"] = json!(effect.elections);
        line["isr_shrinks"] = json!(effect.isr_shrinks);
        line["sends_failed"] = json!(effect.failed);
        line["sends_unknown"] = json!(effect.unknown);
        line["unavailable_s"] = json!(series.whole.sends.total().map(|_| effect.unavailable_s));
        all.push(line);
    }
    all.extend(series.recovery.rows.iter().map(|row| {
        json!({"type": "recovery", "fault": row.fault, "partition": row.partition, "leader": row.leader,
               "leader_epoch": row.epoch, "to_leader_s": row.leader_s, "to_first_acknowledgement_s": row.acknowledged_s,
               "to_full_isr_s": row.full_isr_s})
    }));
    all.extend(crate::figures::series::elections(data).iter().map(|start| {
        json!({"type": "election", "time_s": start.time_s, "partition": start.partition, "leader": start.broker,
               "leader_epoch": start.epoch})
    }));
    all.extend(data.replicas.isr.iter().map(|change| {
        json!({"type": "isr", "time_s": change.time_s, "partition": change.partition, "isr_size_replicas": change.size})
    }));
    all.extend(series.availability.windows.iter().map(|window| {
        json!({"type": "unavailable", "partition": window.partition, "start_s": window.start_s, "end_s": window.end_s})
    }));
    all.extend(series.whole.latency.send.by_bin.iter().map(|bin| {
        let [p50, p95, p99, max] = bin.quantiles_ms;
        json!({"type": "latency", "start_s": data.bins.start_s(bin.bin), "sends": bin.count, "p50_ms": p50,
               "p95_ms": p95, "p99_ms": p99, "max_ms": max})
    }));
    all
}

/// A record with its type.
fn tagged(kind: &str, record: &impl Serialize) -> Value {
    let mut value = serde_json::to_value(record).unwrap_or_default();
    if let Value::Object(fields) = &mut value {
        fields.insert("type".to_owned(), json!(kind));
    }
    value
}
