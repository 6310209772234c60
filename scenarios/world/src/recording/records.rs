//! Writes the history and the faults of a run into its folder.

use serde::Serialize;
use tribunal_common::{TopicIdPartition, TransactionOutcome};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Time};
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, Plan};
use tribunal_model::libraries::error_name;
use tribunal_model::{Excerpt, Names, Op, OpKind, OtherWait, WaitLog};
use tribunal_protocol::Uuid;
use tribunal_reports::{FaultRecord, ReportError, RunFolder, TurnRecord};

/// A line of `history.jsonl`: an operation of a client. Lines are in order of time.
#[derive(Debug, Default, Serialize)]
struct Line<'a> {
    time_s: f64,
    client: &'a str,
    event: &'static str,
    partition: &'a str,
    /// The number of topics of this name that were deleted before, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    deleted_before: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    record: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp_ms: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    definite: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    truncated: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<u64>,
    /// When its wait began, if that was before `time_s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    due_s: Option<f64>,
    /// When the client stopped, if this send had no outcome by then.
    #[serde(skip_serializing_if = "Option::is_none")]
    abandoned_s: Option<f64>,
}

/// Simulated seconds since the workload's zero; negative in the warm-up.
pub(crate) fn seconds(at: Time, zero: Time) -> f64 {
    if at >= zero { at.since(zero).as_secs_f64() } else { -zero.since(at).as_secs_f64() }
}

/// Writes `faults.jsonl`.
pub(crate) fn write_faults(
    folder: &RunFolder,
    plan: &Plan,
    faults: &[Happened],
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut lines = folder.faults()?;
    for fault in faults {
        let planned = &plan.faults[fault.fault];
        lines.push(&FaultRecord {
            fault: fault.fault as u32,
            kind: planned.action.name().to_owned(),
            began_s: seconds(fault.began, zero),
            ended_s: fault.ended.map(|ended| seconds(ended, zero)),
            nodes: fault.nodes.iter().map(|node| names.of_node(*node)).collect(),
            spared: match &planned.action {
                Action::Reassign(reassign) if fault.moves_nothing => vec![reassign.partition.to_string()],
                Action::RecreateTopic(again) if fault.moves_nothing => vec![again.topic.clone()],
                _ => fault.spared.iter().map(|node| names.of_node(*node)).collect(),
            },
            text: planned.text(),
            name: planned.name.clone(),
            targets: planned.action.targets().iter().map(ToString::to_string).collect(),
            turns: fault
                .turns
                .iter()
                .map(|turn| TurnRecord {
                    node: names.of_node(turn.node),
                    began_s: seconds(turn.at, zero),
                    ended_s: seconds(turn.at + turn.down, zero),
                })
                .collect(),
        })?;
    }
    lines.finish()
}

/// Replaces `topic` by the name of a partition's topic, as in [`Names::of_partition`].
pub(super) fn set_topic(topic: &mut String, names: &Names, id: TopicIdPartition) {
    match names.of_topic(id) {
        Some(name) => name.clone_into(topic),
        None => {
            *topic = names.of_partition(id);
            topic.truncate(topic.rfind('/').unwrap_or(topic.len()));
        }
    }
}

pub(crate) fn write_history(
    mut lines: tribunal_reports::JsonLines,
    (history, waits): (&Excerpt<'_>, &WaitLog),
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut clients: SortedMap<NodeId, String> = SortedMap::new();
    let has_secrets = tribunal_reports::secrets::are_known();
    let masked = |text: String| if has_secrets { tribunal_reports::secrets::mask(&text).into_owned() } else { text };
    let text = |value| history.values().get(value).map(|bytes| masked(String::from_utf8_lossy(&bytes).into_owned()));
    let mut partitions = PartitionNames::default();
    // The partition of each send without an acknowledgement.
    let mut partition_of: SortedMap<(NodeId, u64), TopicIdPartition> = SortedMap::new();
    let mut others = waits.others.iter().peekable();
    let push_other = |lines: &mut tribunal_reports::JsonLines, wait: &OtherWait| {
        lines.push(&Line {
            time_s: seconds(wait.until, zero),
            client: &names.of_node(wait.node),
            event: if wait.is_commit { "slow-commit" } else { "unsent" },
            partition: &names.of_partition(wait.partition),
            due_s: Some(seconds(wait.since, zero)),
            ..Line::default()
        })
    };
    for Op { at, node, kind } in history.ops() {
        while let Some(wait) = others.next_if(|wait| wait.until < *at) {
            push_other(&mut lines, wait)?;
        }
        let client = clients.entry(*node).or_insert_with(|| names.of_node(*node)).as_str();
        let place = match *kind {
            OpKind::Acknowledged { partition, .. }
            | OpKind::Assigned { partition, .. }
            | OpKind::Polled { partition, .. }
            | OpKind::Reset { partition, .. }
            | OpKind::Retried { partition, .. }
            | OpKind::Send { partition, .. } => Some(history.partition(partition)),
            OpKind::Failed { id, .. } => partition_of.get(&(*node, id)).copied(),
            OpKind::TransactionBegun { .. } | OpKind::TransactionEnded { .. } => None,
        };
        let partition = place.map(|id| partitions.of(id, names));
        let mut line = Line {
            time_s: seconds(*at, zero),
            client,
            partition: partition.map_or("", |partition| &partition.name),
            deleted_before: partition.and_then(|partition| partition.deleted_before),
            ..Line::default()
        };
        match *kind {
            OpKind::Send { id, partition, key, value } => {
                line.event = "send";
                [line.due_s, line.abandoned_s] = [&waits.due, &waits.abandoned]
                    .map(|times| times.get(&(*node, id, *at)).map(|time| seconds(*time, zero)));
                partition_of.insert((*node, id), history.partition(partition));
                (line.record, line.key, line.value) = (Some(id), text(key), text(value));
            }
            OpKind::Acknowledged { id, offset, .. } => {
                line.event = "acknowledged";
                partition_of.remove(&(*node, id));
                (line.record, line.offset) = (Some(id), Some(offset));
            }
            OpKind::Failed { id, error, definite } => {
                line.event = "failed";
                line.deleted_before = None;
                (line.record, line.definite) = (Some(id), Some(definite));
                line.error = Some(error_name(error));
            }
            OpKind::Retried { error, .. } => {
                line.event = "retried";
                line.error = Some(error_name(error));
            }
            OpKind::Assigned { offset, .. } => {
                line.event = "assigned";
                line.offset = Some(offset);
            }
            OpKind::Reset { offset, truncated, .. } => {
                line.event = "reset";
                (line.offset, line.truncated) = (Some(offset), Some(truncated));
            }
            OpKind::TransactionBegun { number } => {
                line.event = "transaction-begun";
                line.transaction = Some(number);
            }
            OpKind::TransactionEnded { number, outcome } => {
                line.event = match outcome {
                    TransactionOutcome::Committed => "transaction-committed",
                    TransactionOutcome::Aborted => "transaction-aborted",
                };
                line.transaction = Some(number);
            }
            OpKind::Polled { offset, timestamp, key, value, .. } => {
                line.event = "polled";
                (line.offset, line.timestamp_ms) = (Some(offset), Some(timestamp));
                (line.key, line.value) = (text(key), text(value));
            }
        }
        lines.push(&line)?;
    }
    others.try_for_each(|wait| push_other(&mut lines, wait))?;
    lines.finish()
}

/// How `history.jsonl` names a partition.
struct PartitionName {
    name: String,
    /// The number of topics with the same name that clients used before this one. `None` if there are none.
    deleted_before: Option<usize>,
}

/// The names of the partitions that a history has used so far.
#[derive(Default)]
struct PartitionNames {
    known: IndexedMap<TopicIdPartition, PartitionName>,
    /// The ids that each name of a topic has had, in the order of their first use.
    topics: SortedMap<String, Vec<Uuid>>,
}

impl PartitionNames {
    fn of(&mut self, id: TopicIdPartition, names: &Names) -> &PartitionName {
        self.known.entry(id).or_insert_with(|| PartitionName {
            name: names.of_partition(id),
            deleted_before: deleted_before(&mut self.topics, names, id),
        })
    }
}

/// The number of topics with the same name that clients used before this one. `None` if there are none.
fn deleted_before(topics: &mut SortedMap<String, Vec<Uuid>>, names: &Names, id: TopicIdPartition) -> Option<usize> {
    let known = topics.entry(names.of_topic(id)?.to_owned()).or_default();
    let before = known.iter().position(|topic| *topic == id.topic).unwrap_or_else(|| {
        known.push(id.topic);
        known.len() - 1
    });
    (before > 0).then_some(before)
}

pub(crate) fn objective(measured: &tribunal_model::Measured, zero: Time) -> tribunal_reports::ObjectiveRecord {
    let measure = measured.objective.measure;
    let (allowed, unit) = measure.shown(measured.objective.allowed);
    tribunal_reports::ObjectiveRecord {
        name: measured.objective.name(),
        topic: measured.objective.focus.topic.as_ref().map(ToString::to_string),
        unit: unit.to_owned(),
        allowed,
        measured: (measured.cases > 0).then(|| measure.shown(measured.value).0),
        missed: measured.violation.is_some(),
        series: measured.series.iter().map(|(at, value)| (seconds(*at, zero), measure.shown(*value).0)).collect(),
    }
}

pub(crate) fn reader(account: &tribunal_model::Account) -> tribunal_reports::ReaderRecord {
    let [repeated, missed] = [&account.repeated, &account.missed]
        .map(|causes| causes.iter().map(|(cause, count)| ((*cause).to_owned(), *count)).collect());
    tribunal_reports::ReaderRecord {
        reader: account.reader.clone(),
        once: account.once - account.probes,
        repeated,
        missed,
    }
}
