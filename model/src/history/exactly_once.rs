//! exactly-once: the output of a pipeline has one record for each record of its input.
//!
//! Judged on what the auditor reads at the end. Values are counted, so an input that is there twice has two outputs.
//!
//! An input that retention or compaction may have deleted is left out. Where outputs may have been deleted, only a surplus counts.

use bytes::Bytes;
use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, SortedSet, Time};
use tribunal_protocol::Uuid;

use super::analysis::Analysis;
use super::{OpKind, PartitionRef, Promises};
use crate::{Case, Property, Violation};

/// An application that writes a record for each record that it reads, in the same transaction as the offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pipeline {
    /// Its name, which is in the values that it writes.
    pub name: String,
    /// The topics that it reads.
    pub from: Vec<Uuid>,
    /// The topic that it writes.
    pub to: Uuid,
    /// Whether it begins at the earliest offsets. Otherwise it may leave out inputs.
    pub reads_all: bool,
}

/// The value that the pipeline `name` writes for an input value.
pub fn processed(name: &str, value: &[u8]) -> Bytes {
    [name.as_bytes(), b"(", value, b")"].concat().into()
}

/// For each value of a topic, how often the auditor has read it, and where it did so first.
type Read = SortedMap<(Uuid, Bytes), (u64, PartitionRef, i64)>;

/// The values of each topic of which a record may have been deleted.
type Gone<'a> = SortedSet<(Uuid, &'a [u8])>;

pub(super) fn check(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let Some(auditor) = promises.auditor.filter(|_| !promises.pipelines.is_empty()) else { return };
    let (mut read, mut seen) = (Read::new(), SortedSet::new());
    let mut at = Default::default();
    for op in analysis.history.ops().iter().filter(|op| op.node == auditor) {
        if let OpKind::Polled { partition, offset, value, .. } = op.kind
            && let Some(value) = analysis.history.values().get(value)
            && seen.insert((partition, offset))
        {
            let topic = analysis.history.partition(partition).topic;
            read.entry((topic, value.clone())).or_insert((0, partition, offset)).0 += 1;
            at = op.at;
        }
    }
    let gone = analysis.known.iter().filter(|(partition, offset, _)| analysis.is_deleted(*partition, *offset));
    let gone: Gone<'_> = gone
        .filter_map(|(partition, _, value)| {
            Some((analysis.history.partition(*partition).topic, &analysis.history.values().get(*value)?[..]))
        })
        .collect();
    for pipeline in &promises.pipelines {
        let has_all_outputs = pipeline.reads_all && is_whole(analysis, promises, pipeline.to);
        let mut subjects = Vec::new();
        let mut first = None;
        for ((topic, value), (inputs, partition, offset)) in &read {
            if !pipeline.from.contains(topic) || gone.contains(&(*topic, value)) {
                continue;
            }
            let outputs = read.get(&(pipeline.to, processed(&pipeline.name, value))).map_or(0, |(count, ..)| *count);
            let is_excused = || {
                let is_surplus = outputs > *inputs;
                let case = match only_send(analysis, *partition, *offset).filter(|_| *inputs == 1) {
                    Some((id, at)) => Case::PipelineRecord { pipeline, place: (id, *offset), sent: at, is_surplus },
                    None => Case::PipelineInput { pipeline, sent: None, is_surplus },
                };
                analysis.excuses(Property::ExactlyOnce, case)
            };
            if (outputs > *inputs || outputs < *inputs && has_all_outputs) && !is_excused() {
                subjects.push(crate::Subject::read_by(
                    &pipeline.name.as_str().into(),
                    analysis.history.partition(*partition),
                    *offset,
                ));
                first.get_or_insert((*partition, *offset, *inputs, outputs));
            }
        }
        let Some((partition, offset, inputs, outputs)) = first else {
            let is_excused = || analysis.excuses(Property::ExactlyOnce, Case::Pipeline(pipeline));
            violations.extend(invented(analysis, pipeline, &read, &gone, at).filter(|_| !is_excused()));
            continue;
        };
        let times = |count: u64| if count == 1 { "once".to_owned() } else { format!("{count} times") };
        let mut detail = format!(
            "{} offset {offset}: the input has the value {}, and the output of {} has it {}",
            analysis.called(partition),
            times(inputs),
            pipeline.name,
            times(outputs)
        );
        if let wrong @ 2.. = subjects.len() {
            detail.push_str(&format!(" ({wrong} such)"));
        }
        violations.push(Violation { subjects, ..analysis.violation(Property::ExactlyOnce, partition, at, detail) });
    }
}

/// The partition of a record and the time of its send, if no other send has its offset or its value.
fn only_send(analysis: &Analysis, partition: PartitionRef, offset: i64) -> Option<(TopicIdPartition, Time)> {
    let first = analysis.acks.partition_point(|ack| (ack.partition, ack.offset) < (partition, offset));
    let mut acks = analysis.acks[first..].iter().take_while(|ack| (ack.partition, ack.offset) == (partition, offset));
    let ack = acks.next().filter(|ack| acks.next().is_none() && analysis.identifies(ack.value))?;
    Some((analysis.history.partition(partition), ack.sent))
}

/// Whether a topic still has every record that was written to it.
fn is_whole(analysis: &Analysis, promises: &Promises, topic: Uuid) -> bool {
    let mut partitions = analysis.history.places.iter().filter(|(id, _)| id.topic == topic);
    !promises.compacted.contains_key(&topic)
        && !promises.renewed.contains(&topic)
        && !partitions.any(|(_, partition)| analysis.is_below_start(*partition, 0))
}

/// The first output of a pipeline that has no input. Others may write to its topic too.
fn invented(analysis: &Analysis, pipeline: &Pipeline, read: &Read, gone: &Gone<'_>, at: Time) -> Option<Violation> {
    let has_no_input = |output: &Bytes| {
        let input = output.strip_prefix(pipeline.name.as_bytes()).and_then(|rest| rest.strip_prefix(b"("));
        let Some(input) = input.and_then(|rest| rest.strip_suffix(b")")) else { return false };
        !pipeline
            .from
            .iter()
            .any(|topic| read.contains_key(&(*topic, output.slice_ref(input))) || gone.contains(&(*topic, input)))
    };
    let (_, &(_, partition, offset)) =
        read.iter().find(|((topic, value), _)| *topic == pipeline.to && has_no_input(value))?;
    let detail = format!(
        "{} offset {offset}: {} has written an output that has no input",
        analysis.called(partition),
        pipeline.name
    );
    Some(analysis.violation(Property::ExactlyOnce, partition, at, detail))
}
