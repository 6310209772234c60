//! Writes what happened to consumer groups into a run's folder.

use std::collections::BTreeSet;

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{NodeId, Time};
use tribunal_model::Names;
use tribunal_protocol::Str;
use tribunal_reports::{GroupEvent, GroupRecord, ReportError, RunFolder};
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

use super::records::seconds;

/// Writes `groups.jsonl`, unless the run has no group.
pub(super) fn write<'o>(
    folder: &RunFolder,
    observed: impl Iterator<Item = &'o (Time, NodeId, Obs)> + Clone,
    trace: Option<&Trace>,
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut records: Vec<(Time, GroupRecord)> = observed
        .clone()
        .filter_map(|(at, node, obs)| Some((*at, record(seconds(*at, zero), names.of_node(*node), obs)?)))
        .collect();
    if records.is_empty() {
        return Ok(());
    }
    let of_member = |(_, node, obs): &(Time, NodeId, Obs)| match obs {
        Obs::Client(ClientObs::PartitionsAssigned { group, .. }) => Some((*node, group.clone())),
        _ => None,
    };
    let members: BTreeSet<(NodeId, Str)> = observed.filter_map(of_member).collect();
    for event in trace.iter().flat_map(|trace| &trace.events) {
        if is_stop(event) {
            let stopped = members.iter().filter(|(node, _)| *node == event.node);
            records.extend(stopped.map(|(node, group)| {
                let time_s = seconds(event.at, zero);
                (event.at, of(time_s, group, -1, GroupEvent::Stopped, names.of_node(*node), Vec::new()))
            }));
        }
    }
    records.sort_by_key(|(at, _)| *at);
    let mut lines = folder.groups()?;
    for (_, record) in &records {
        lines.push(record)?;
    }
    lines.finish()
}

/// Whether an observation has a line in the file.
pub(super) fn needs(obs: &Obs) -> bool {
    record(0.0, String::new(), obs).is_some()
}

pub(super) fn is_stop(event: &TraceEvent) -> bool {
    matches!(event.kind, TraceKind::Crashed | TraceKind::Halted | TraceKind::PowerLost)
}

fn of(
    time_s: f64,
    group: &Str,
    generation: i32,
    event: GroupEvent,
    node: String,
    partitions: Vec<String>,
) -> GroupRecord {
    GroupRecord { time_s, group: group.to_string(), generation, event, node, members: None, partitions, offset: None }
}

fn record(time_s: f64, node: String, obs: &Obs) -> Option<GroupRecord> {
    let called = |partitions: &[(Str, i32)]| partitions.iter().map(|(topic, n)| format!("{topic}/{n}")).collect();
    Some(match obs {
        Obs::GenerationStarted { group, generation, members, .. } => GroupRecord {
            members: Some(members.len() as u32),
            ..of(time_s, group, *generation, GroupEvent::Started, node, Vec::new())
        },
        Obs::OffsetCommitted { group, topic, partition, offset, generation, .. } => GroupRecord {
            offset: Some(*offset),
            ..of(time_s, group, *generation, GroupEvent::Committed, node, vec![format!("{topic}/{partition}")])
        },
        Obs::Client(ClientObs::PartitionsAssigned { group, generation, partitions, .. }) => {
            of(time_s, group, *generation, GroupEvent::Assigned, node, called(partitions))
        }
        Obs::Client(ClientObs::PartitionsRevoked { group, generation, partitions, .. }) => {
            of(time_s, group, *generation, GroupEvent::Revoked, node, called(partitions))
        }
        Obs::Client(ClientObs::PartitionsLost { group, generation, partitions, .. }) => {
            of(time_s, group, *generation, GroupEvent::Lost, node, called(partitions))
        }
        _ => return None,
    })
}
