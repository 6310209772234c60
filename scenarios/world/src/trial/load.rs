//! What the producers of a plan will write, and for how long the logs must keep it.

use tribunal_contract::Span;
use tribunal_language::{Action, Plan, Producer, Topic, Workload};

/// The records of all producers that have a rate.
pub(crate) struct Load {
    flows: Vec<Flow>,
    /// The number of partitions of their topics.
    pub(crate) partitions: u64,
    /// The times from which the logs of a topic may stop growing, for each topic with a retention that the run can reach.
    retention_times: Vec<Span>,
}

/// The records of one producer.
struct Flow {
    start_s: f64,
    end_s: f64,
    records_per_s: f64,
    value_size: f64,
}

/// A number of records.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Amount {
    pub(crate) records: f64,
    /// The bytes of their values.
    pub(crate) bytes: f64,
}

impl Load {
    pub(crate) fn of(plan: &Plan) -> Load {
        let mut load = Load { flows: Vec::new(), partitions: 0, retention_times: Vec::new() };
        for topic in &plan.topics {
            let flows = Vec::from_iter(plan.workloads.iter().filter_map(|workload| match workload {
                Workload::Producer(producer) if producer.topic == topic.name => Flow::of(producer, plan.duration),
                _ => None,
            }));
            load.retention_times.extend(retention_time(topic, &flows).filter(|time| *time < plan.duration));
            if !flows.is_empty() {
                load.partitions += u64::from(topic.partitions);
            }
            load.flows.extend(flows);
        }
        if plan.faults.iter().any(|fault| matches!(fault.action, Action::DeleteRecords(_) | Action::AlterTopic(_))) {
            load.retention_times.push(Span::ZERO);
        }
        load
    }

    /// What is sent between two times, which count from the workload's zero.
    pub(crate) fn between(&self, from: Span, to: Span) -> Amount {
        let mut amount = Amount::default();
        for flow in &self.flows {
            let active_s = to.as_secs_f64().min(flow.end_s) - from.as_secs_f64().max(flow.start_s);
            let records = active_s.max(0.0) * flow.records_per_s;
            amount.records += records;
            amount.bytes += records * flow.value_size;
        }
        amount
    }

    /// The time until which no log loses a record, so that all of them grow. `None` if they grow to the end of the run.
    pub(crate) fn first_retention(&self) -> Option<Span> {
        self.retention_times.iter().copied().min()
    }

    /// The time from which every topic with a retention may lose records. `None` if no topic has one.
    pub(crate) fn last_retention(&self) -> Option<Span> {
        self.retention_times.iter().copied().max()
    }
}

impl Flow {
    /// `None` for a producer without a rate, whose few records are listed.
    fn of(producer: &Producer, duration: Span) -> Option<Flow> {
        let rate = producer.rate?;
        let start_s = producer.start.as_secs_f64();
        let end_s = start_s + producer.lasts.unwrap_or(duration).as_secs_f64();
        let records_per_s = f64::from(rate.count) / rate.per.as_secs_f64();
        let value_size = f64::from(producer.value_size.min.midpoint(producer.value_size.max));
        Some(Flow { start_s, end_s, records_per_s, value_size })
    }
}

/// The earliest time at which retention or compaction can remove a record of a topic with these producers. `None` if they never do.
fn retention_time(topic: &Topic, flows: &[Flow]) -> Option<Span> {
    /// No record takes more of a log than this beside its value, unless it has a long key or headers.
    const MOST_OVERHEAD: f64 = 200.0;

    if topic.cleanup.compacts() {
        return Some(Span::ZERO);
    }
    let by_age = topic.retention_ms.map(|millis| Span(millis.saturating_mul(1_000_000)));
    let bytes_per_s: f64 = flows.iter().map(|flow| flow.records_per_s * (flow.value_size + MOST_OVERHEAD)).sum();
    let by_size = topic.retention_bytes.map(|bytes| {
        let seconds_to_fill = bytes as f64 * f64::from(topic.partitions) / bytes_per_s;
        Span((seconds_to_fill * 1e9) as u64)
    });
    by_age.into_iter().chain(by_size).min()
}
