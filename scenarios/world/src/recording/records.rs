//! Writes the history, the operations and the faults of a run into its folder.

use serde::Serialize;
use tribunal_common::{TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, Plan};
use tribunal_model::libraries::error_name;
use tribunal_model::{Excerpt, Names, Op, OpKind, OtherWait, WaitLog};
use tribunal_protocol::Uuid;
use tribunal_reports::{FaultRecord, OperationRow, ReportError, RunFolder};

/// A line of `history.jsonl`: an operation of a client. Lines are in order of time.
#[derive(Debug, Default, Serialize)]
struct Line<'a> {
    time_s: f64,
    client: &'a str,
    event: &'static str,
    partition: String,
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
        })?;
    }
    lines.finish()
}

pub(super) fn topic_and_partition(names: &Names, id: TopicIdPartition) -> (String, u32) {
    let called = names.of_partition(id);
    let topic = called.rsplit_once('/').map_or(called.as_str(), |(topic, _)| topic).to_owned();
    (topic, id.partition as u32)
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
    let mut topics: SortedMap<String, Vec<Uuid>> = SortedMap::new();
    let mut partition_of: SortedMap<(NodeId, u64), String> = SortedMap::new();
    let mut others = waits.others.iter().peekable();
    let push_other = |lines: &mut tribunal_reports::JsonLines, wait: &OtherWait| {
        lines.push(&Line {
            time_s: seconds(wait.until, zero),
            client: &names.of_node(wait.node),
            event: if wait.is_commit { "slow-commit" } else { "unsent" },
            partition: names.of_partition(wait.partition),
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
            OpKind::Failed { .. } | OpKind::TransactionBegun { .. } | OpKind::TransactionEnded { .. } => None,
        };
        let mut line = Line {
            time_s: seconds(*at, zero),
            client,
            partition: place.map_or_else(String::new, |id| names.of_partition(id)),
            deleted_before: place.and_then(|id| deleted_before(&mut topics, names, id)),
            ..Line::default()
        };
        match *kind {
            OpKind::Send { id, key, value, .. } => {
                line.event = "send";
                [line.due_s, line.abandoned_s] = [&waits.due, &waits.abandoned]
                    .map(|times| times.get(&(*node, id, *at)).map(|time| seconds(*time, zero)));
                partition_of.insert((*node, id), line.partition.clone());
                (line.record, line.key, line.value) = (Some(id), text(key), text(value));
            }
            OpKind::Acknowledged { id, offset, .. } => {
                line.event = "acknowledged";
                partition_of.remove(&(*node, id));
                (line.record, line.offset) = (Some(id), Some(offset));
            }
            OpKind::Failed { id, error, definite } => {
                line.event = "failed";
                line.partition = partition_of.get(&(*node, id)).cloned().unwrap_or_default();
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

/// The number of topics with the same name that clients used before this one. `None` if there are none.
fn deleted_before(topics: &mut SortedMap<String, Vec<Uuid>>, names: &Names, id: TopicIdPartition) -> Option<usize> {
    let known = topics.entry(names.of_topic(id)?.to_owned()).or_default();
    let before = known.iter().position(|topic| *topic == id.topic).unwrap_or_else(|| {
        known.push(id.topic);
        known.len() - 1
    });
    (before > 0).then_some(before)
}

/// Writes a row for each send and each wait that counts like one, from its due time to its outcome, and a row for each run of
/// consecutive records that a poll returned.
pub(crate) fn write_operations(
    folder: &RunFolder,
    (history, waits): (&Excerpt<'_>, &WaitLog),
    ends: &SortedMap<NodeId, Time>,
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut table = folder.operations()?;
    // The due time and the partition of each send without an outcome, and when its client stopped waiting for one.
    let mut sends: SortedMap<(NodeId, u64), (Time, TopicIdPartition, Option<Time>)> = SortedMap::new();
    let mut unanswered = Vec::new();
    let row = |node: NodeId, operation: &str, from: Time, id: TopicIdPartition| {
        let (topic, partition) = topic_and_partition(names, id);
        // Records that the client rejected have no partition.
        let partition = (id.partition >= 0).then_some(partition);
        OperationRow {
            client: names.of_node(node),
            operation: operation.to_owned(),
            invoked_s: seconds(from, zero),
            completed_s: None,
            latency_ms: None,
            outcome: "info".to_owned(),
            topic,
            partition,
            offset: None,
            records: 1,
            error: String::new(),
        }
    };
    let completed = |mut row: OperationRow, from: Time, at: Time, outcome: &str| {
        row.completed_s = Some(seconds(at, zero));
        row.latency_ms = Some(at.since(from).as_secs_f64() * 1e3);
        row.outcome = outcome.to_owned();
        row
    };
    let mut outcomes: SortedMap<(NodeId, Time), TransactionOutcome> = SortedMap::new();
    let mut poll: Option<(OperationRow, (NodeId, Time, TopicIdPartition))> = None;
    for Op { at, node, kind } in history.ops() {
        if let OpKind::Polled { partition, offset, .. } = *kind {
            let key = (*node, *at, history.partition(partition));
            match &mut poll {
                Some((row, of)) if *of == key && row.offset == Some(offset - row.records as i64) => row.records += 1,
                open => {
                    let mut next = completed(row(*node, "poll", *at, key.2), *at, *at, "ok");
                    next.offset = Some(offset);
                    if let Some((done, _)) = open.replace((next, key)) {
                        table.push(&done)?;
                    }
                }
            }
            continue;
        }
        match *kind {
            OpKind::Send { id, partition, .. } => {
                let (key, partition) = ((*node, id, *at), history.partition(partition));
                let from = waits.due.get(&key).copied().unwrap_or(*at);
                let earlier = sends.insert((*node, id), (from, partition, waits.abandoned.get(&key).copied()));
                unanswered.extend(earlier.map(|send| (*node, send)));
            }
            OpKind::TransactionEnded { outcome, .. } => _ = outcomes.insert((*node, *at), outcome),
            OpKind::Acknowledged { id, offset, .. } => {
                if let Some((from, partition, _)) = sends.remove(&(*node, id)) {
                    let mut row = completed(row(*node, "send", from, partition), from, *at, "ok");
                    row.offset = (offset >= 0).then_some(offset);
                    table.push(&row)?;
                }
            }
            OpKind::Failed { id, error, definite } => {
                if let Some((from, partition, abandoned)) = sends.remove(&(*node, id)) {
                    let outcome = if definite { "fail" } else { "info" };
                    let mut row =
                        completed(row(*node, "send", from, partition), from, abandoned.unwrap_or(*at), outcome);
                    row.error = error_name(error).to_owned();
                    table.push(&row)?;
                }
            }
            OpKind::Assigned { partition, offset } => {
                poll.take().iter().try_for_each(|(earlier, _)| table.push(earlier))?;
                let mut row = completed(row(*node, "assign", *at, history.partition(partition)), *at, *at, "ok");
                row.offset = Some(offset);
                table.push(&row)?;
            }
            _ => {}
        }
    }
    if let Some((row, _)) = poll {
        table.push(&row)?;
    }
    for &OtherWait { node, is_commit, partition, since, until, .. } in &waits.others {
        let (operation, outcome) = match outcomes.range((node, since)..=(node, until)).next_back() {
            _ if !is_commit => ("unsent", "fail"),
            Some((_, TransactionOutcome::Committed)) => ("slow-commit", "ok"),
            Some((_, TransactionOutcome::Aborted)) => ("slow-commit", "fail"),
            None => ("slow-commit", "info"),
        };
        table.push(&completed(row(node, operation, since, partition), since, until, outcome))?;
    }
    // Sends whose outcome is still unknown at the end. Nobody waits for those of a process that has ended.
    unanswered.extend(sends.into_iter().map(|((node, _), send)| (node, send)));
    for (node, (from, partition, abandoned)) in unanswered {
        let open = row(node, "send", from, partition);
        table.push(&match abandoned.as_ref().or(ends.get(&node)) {
            Some(end) => completed(open, from, *end, "info"),
            None => open,
        })?;
    }
    table.finish()
}

pub(crate) fn objective(measured: &tribunal_model::Measured, zero: Time) -> tribunal_reports::ObjectiveRecord {
    let measure = measured.objective.measure;
    let (allowed, unit) = measure.shown(measured.objective.allowed);
    tribunal_reports::ObjectiveRecord {
        name: measure.name(),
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
    tribunal_reports::ReaderRecord { reader: account.reader.clone(), once: account.once, repeated, missed }
}
