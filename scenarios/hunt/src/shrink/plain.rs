//! Simplifies a plan. That does not make it smaller, but easier to understand.

use tribunal_contract::Span;
use tribunal_language::{Cluster, Fault, Plan, Trigger, Workload};
use tribunal_world::run::RunError;

use super::Search;
use super::ddmin::ddmin;

/// Simplifies everything except faults and records.
pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.kept_topics.is_some() {
        return lengths(search);
    }
    cluster(search)?;
    lengths(search)?;
    settings(search)
}

/// Reduces brokers, controllers, partitions and replicas.
fn cluster(search: &mut Search<'_>) -> Result<(), RunError> {
    for brokers in 1..search.best.cluster.brokers {
        let fewer = |plan: &mut Plan| {
            plan.cluster.brokers = brokers;
            plan.cluster.controllers = plan.cluster.controllers.min(if brokers >= 3 { 3 } else { 1 });
            plan.clock_offsets.truncate(brokers as usize);
            for topic in &mut plan.topics {
                topic.replication = topic.replication.min(brokers);
                topic.min_insync = topic.min_insync.min(topic.replication);
            }
        };
        if search.change(fewer)? {
            break;
        }
    }
    search.change(|plan| {
        let cluster = &mut plan.cluster;
        (cluster.controllers, cluster.dedicated_controllers, cluster.controller_racks) = (1, None, None);
    })?;
    for topic in 0..search.best.topics.len() {
        search.change(|plan| plan.topics[topic].partitions = 1)?;
        search.change(|plan| {
            let topic = &mut plan.topics[topic];
            topic.replication = topic.replication.min(2);
            topic.min_insync = topic.min_insync.min(2);
        })?;
        search.change(|plan| plan.topics[topic].min_insync = 1)?;
    }
    let topics = search.best.topics.clone();
    if topics.len() > 1 {
        ddmin(topics, |some| {
            search.change(|plan| {
                plan.topics = some.to_vec();
                plan.expect.allow_on.retain(|on| some.iter().any(|topic| topic.name == on.topic));
            })
        })?;
    }
    Ok(())
}

/// Simplifies faults: without delay, shorter, at round times.
pub(super) fn lengths(search: &mut Search<'_>) -> Result<(), RunError> {
    for place in 0..search.best.faults.len() {
        search.change(|plan| plan.faults[place].after = Span::ZERO)?;
        while let Some(milder) = search.best.faults[place].action.milder() {
            if !search.change(|plan| plan.faults[place].action = milder)? {
                break;
            }
        }
        for step in [1_000, 100, 10] {
            if search.change(|plan| round(&mut plan.faults[place], step))? {
                break;
            }
        }
        for _ in 0..3 {
            if !search.change(|plan| halve(&mut plan.faults[place]))? {
                break;
            }
        }
    }
    Ok(())
}

fn round(fault: &mut Fault, step: u64) {
    if let Trigger::At(at) = &mut fault.trigger {
        *at = Span::from_millis((at.as_millis() / step * step).max(1));
    }
}

/// Halves the length of a fault, down to a millisecond.
fn halve(fault: &mut Fault) {
    for span in fault.spans_mut() {
        *span = Span::from_millis((span.as_millis() / 2).max(1));
    }
}

/// Resets settings to their defaults, one at a time. The flush policy stays, because it decides what a power loss may
/// take.
fn settings(search: &mut Search<'_>) -> Result<(), RunError> {
    type Setting = fn(&mut Cluster, &Cluster);
    const SETTINGS: [Setting; 15] = [
        |ours, default| ours.truncation = default.truncation,
        |ours, default| ours.segment_bytes = default.segment_bytes,
        |ours, default| ours.snapshot_every = default.snapshot_every,
        |ours, default| {
            (ours.session_timeout, ours.heartbeat_interval) = (default.session_timeout, default.heartbeat_interval);
        },
        |ours, default| ours.replica_lag = default.replica_lag,
        |ours, default| ours.replica_fetch_wait = default.replica_fetch_wait,
        |ours, default| ours.fetch_sessions_from = default.fetch_sessions_from,
        |ours, default| ours.consumer_sessions_from = default.consumer_sessions_from,
        |ours, default| {
            (ours.election_timeout, ours.fetch_timeout) = (default.election_timeout, default.fetch_timeout);
        },
        |ours, default| ours.request_timeout = default.request_timeout,
        |ours, default| ours.leader_rebalance = default.leader_rebalance,
        |ours, default| ours.latency = default.latency,
        |ours, default| ours.sync_latency = default.sync_latency,
        |ours, default| ours.clock_skew = default.clock_skew,
        |ours, default| ours.bandwidth = default.bandwidth,
    ];
    let rare = search.best.cluster.rare_paths.clone();
    ddmin(rare, |some| search.change(|plan| plan.cluster.rare_paths = some.to_vec()))?;
    let defaults = search.best.cluster.defaults;
    let default = defaults.cluster();
    for set in SETTINGS {
        search.change(|plan| {
            set(&mut plan.cluster, &default);
            for topic in &mut plan.topics {
                topic.flush = Some(plan.cluster.flush);
                topic.segment_bytes = Some(plan.cluster.segment_bytes);
            }
        })?;
    }
    search.change(|plan| plan.clock_offsets.iter_mut().for_each(|offset| offset.0 = 0))?;
    for place in 0..search.best.workloads.len() {
        search.change(|plan| {
            if let Workload::Producer(producer) = &mut plan.workloads[place] {
                let plain = defaults.producer();
                (producer.linger, producer.request_timeout) = (plain.linger, plain.request_timeout);
            }
        })?;
    }
    Ok(())
}
