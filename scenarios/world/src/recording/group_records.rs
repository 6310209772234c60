//! Writes what happened to consumer groups into a run's folder.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{NodeId, SortedSet, StableSort, Time};
use tribunal_model::Names;
use tribunal_protocol::Str;
use tribunal_reports::{GroupEvent, GroupRecord, JsonLines, ReportError, RunFolder};
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

use crate::recording::records::seconds;

/// Writes `groups.jsonl`, if the run has groups.
#[derive(Default)]
pub(crate) struct GroupLog {
    pub(crate) lines: Option<JsonLines>,
    members: SortedSet<(NodeId, Str)>,
}

impl GroupLog {
    /// The records of the next part of a run, in the order of time. The trace tells when members stopped.
    pub(crate) fn records<'o>(
        &mut self,
        observed: impl Iterator<Item = &'o (Time, NodeId, Obs)>,
        trace: Option<&Trace>,
        names: &Names,
        zero: Time,
    ) -> Vec<GroupRecord> {
        let mut records = Vec::new();
        for (at, node, obs) in observed.filter(|(.., obs)| is_of_group(obs)) {
            let record = record(seconds(*at, zero), String::new(), obs);
            records.extend(record.map(|record| (*at, GroupRecord { node: names.of_node(*node), ..record })));
            if let Obs::Client(ClientObs::PartitionsAssigned { group, .. }) = obs {
                self.members.insert((*node, group.clone()));
            }
        }
        for event in trace.iter().flat_map(|trace| &trace.events).filter(|event| is_stop(event)) {
            let stopped = self.members.iter().filter(|(node, _)| *node == event.node);
            records.extend(stopped.map(|(node, group)| {
                (
                    event.at,
                    of(seconds(event.at, zero), group, -1, GroupEvent::Stopped, names.of_node(*node), Vec::new()),
                )
            }));
        }
        records.stable_sort_by_key(|(at, _)| *at);
        records.into_iter().map(|(_, record)| record).collect()
    }

    /// Adds records to the file, which begins with the first of them.
    pub(crate) fn write(&mut self, folder: &RunFolder, records: &[GroupRecord]) -> Result<(), ReportError> {
        if self.lines.is_none() && !records.is_empty() {
            self.lines = Some(folder.groups()?);
        }
        self.lines.iter_mut().try_for_each(|lines| records.iter().try_for_each(|record| lines.push(record)))
    }

    pub(crate) fn finish(self) -> Result<(), ReportError> {
        self.lines.map_or(Ok(()), JsonLines::finish)
    }
}

/// Whether an observation has a line in `groups.jsonl`.
#[inline]
pub(crate) fn is_of_group(obs: &Obs) -> bool {
    use ClientObs::{PartitionsAssigned, PartitionsLost, PartitionsRevoked};
    matches!(
        obs,
        Obs::GenerationStarted { .. }
            | Obs::OffsetCommitted { .. }
            | Obs::Client(PartitionsAssigned { .. } | PartitionsLost { .. } | PartitionsRevoked { .. })
    )
}

fn is_stop(event: &TraceEvent) -> bool {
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
