//! exactly-once: the output of a pipeline has one record for each record of its input.
//!
//! Judged on what the auditor reads at the end. Values are counted, so an input that is there twice has two outputs.
//!
//! An input that retention or compaction may have deleted is left out. Where outputs may have been deleted, only a surplus counts.

use std::cell::LazyCell;

use bytes::Bytes;
use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_protocol::Uuid;

use super::analysis::Analysis;
use super::{OpKind, PackedValue, PartitionRef, Promises, ValueRef};
use crate::{Case, Property, Subject, Violation};
use tribunal_contract::Lookup;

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

impl Pipeline {
    /// Whether it reads or writes this topic.
    pub(super) fn uses(&self, topic: Uuid) -> bool {
        self.to == topic || self.from.contains(&topic)
    }

    /// The input value for which it writes `output`. `None` if it writes no such value.
    fn input_of<'v>(&self, output: &'v [u8]) -> Option<&'v [u8]> {
        output.strip_prefix(self.name.as_bytes())?.strip_prefix(b"(")?.strip_suffix(b")")
    }
}

/// The value that the pipeline `name` writes for an input value.
pub fn processed(name: &str, value: &[u8]) -> Bytes {
    [name.as_bytes(), b"(", value, b")"].concat().into()
}

/// The copies of one value that the auditor has read in one topic.
struct Copies {
    topic: Uuid,
    value: ValueRef,
    count: u64,
    /// Where it has read the first one.
    partition: PartitionRef,
    offset: i64,
}

/// The values that topics have at the end.
struct FinalValues<'a> {
    analysis: &'a Analysis<'a>,
    /// In the order of their first polls.
    all: Vec<Copies>,
    /// The index in `all` of each value of each topic.
    indices: Lookup<(Uuid, PackedValue), usize>,
    /// The values of each topic of which a record may have been deleted.
    gone: Lookup<(Uuid, PackedValue), ()>,
}

/// An input that has too few or too many outputs.
struct Mismatch<'a> {
    input: &'a Copies,
    bytes: Bytes,
    outputs: u64,
}

pub(super) fn check(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let Some(auditor) = promises.auditor else { return };
    let is_in_part = |pipeline: &&Pipeline| analysis.history.partitions.iter().any(|id| pipeline.uses(id.topic));
    let values = LazyCell::new(|| FinalValues::new(analysis, auditor));
    let at = analysis.history.whole.clients.last_poll(auditor);
    for pipeline in promises.pipelines.iter().filter(is_in_part) {
        let has_all_outputs = pipeline.reads_all && is_whole(analysis, promises, pipeline.to);
        let mut mismatches = values.mismatches(pipeline, has_all_outputs);
        mismatches.retain(|mismatch| !mismatch.is_excused(analysis, pipeline));
        if !mismatches.is_empty() {
            violations.push(tell_mismatches(analysis, pipeline, &mismatches, at));
        } else if let Some(output) = values.first_invented(pipeline)
            && !analysis.excuses(Property::ExactlyOnce, Case::Pipeline(pipeline))
        {
            let called = analysis.called(output.partition);
            let detail =
                format!("{called} offset {}: {} has written an output that has no input", output.offset, pipeline.name);
            violations.push(analysis.violation(Property::ExactlyOnce, output.partition, at, detail));
        }
    }
}

impl<'a> FinalValues<'a> {
    fn new(analysis: &'a Analysis<'a>, auditor: NodeId) -> FinalValues<'a> {
        let mut values = FinalValues { analysis, all: Vec::new(), indices: Lookup::default(), gone: Lookup::default() };
        let mut counted = Lookup::default();
        for op in analysis.history.ops().iter().filter(|op| op.node == auditor) {
            let OpKind::Polled { partition, offset, value, .. } = op.kind else { continue };
            if value != ValueRef::NULL && counted.insert((partition, offset), ()).is_none() {
                values.add(partition, offset, value);
            }
        }
        for &(partition, offset, value) in &analysis.known {
            if analysis.is_deleted(partition, offset) {
                values.gone.insert(values.key(analysis.history.partition(partition).topic, value), ());
            }
        }
        values
    }

    fn add(&mut self, partition: PartitionRef, offset: i64, value: ValueRef) {
        let topic = self.analysis.history.partition(partition).topic;
        let index = *self.indices.entry(self.key(topic, value)).or_insert_with(|| {
            self.all.push(Copies { topic, value, count: 0, partition, offset });
            self.all.len() - 1
        });
        self.all[index].count += 1;
    }

    fn key(&self, topic: Uuid, value: ValueRef) -> (Uuid, PackedValue) {
        (topic, self.analysis.history.values().packed(value))
    }

    fn bytes(&self, copies: &Copies) -> Bytes {
        self.analysis.history.values().get(copies.value).unwrap_or_default()
    }

    /// The number of records of a topic that have this value.
    fn count(&self, topic: Uuid, value: &[u8]) -> u64 {
        let packed = self.analysis.history.whole.templates.find(value);
        let index = packed.and_then(|packed| self.indices.get(&(topic, packed)));
        index.map_or(0, |index| self.all[*index].count)
    }

    /// The inputs with too many outputs, and with `has_all_outputs` those with too few. Sorted by topic and value.
    fn mismatches(&self, pipeline: &Pipeline, has_all_outputs: bool) -> Vec<Mismatch<'_>> {
        let mut mismatches = Vec::new();
        for input in self.all.iter().filter(|copies| pipeline.from.contains(&copies.topic)) {
            if self.gone.contains_key(&self.key(input.topic, input.value)) {
                continue;
            }
            let bytes = self.bytes(input);
            let outputs = self.count(pipeline.to, &processed(&pipeline.name, &bytes));
            if outputs > input.count || outputs < input.count && has_all_outputs {
                mismatches.push(Mismatch { input, bytes, outputs });
            }
        }
        mismatches.sort_unstable_by(|one, other| (one.input.topic, &one.bytes).cmp(&(other.input.topic, &other.bytes)));
        mismatches
    }

    /// The output with the lowest value, of those that have no input. Others may write to the pipeline's topic too.
    fn first_invented(&self, pipeline: &Pipeline) -> Option<&Copies> {
        let outputs = self.all.iter().filter(|copies| copies.topic == pipeline.to);
        let has_no_input = |output: &&Copies| {
            let bytes = self.bytes(output);
            pipeline.input_of(&bytes).is_some_and(|input| !self.has_had(&pipeline.from, input))
        };
        outputs.filter(has_no_input).min_by_key(|output| self.bytes(output))
    }

    /// Whether one of these topics has a record with this value, or may have deleted one.
    fn has_had(&self, topics: &[Uuid], value: &[u8]) -> bool {
        let Some(packed) = self.analysis.history.whole.templates.find(value) else { return false };
        let mut keys = topics.iter().map(|topic| (*topic, packed));
        keys.any(|key| self.indices.contains_key(&key) || self.gone.contains_key(&key))
    }
}

impl Mismatch<'_> {
    fn is_excused(&self, analysis: &Analysis, pipeline: &Pipeline) -> bool {
        let Copies { partition, offset, count, .. } = *self.input;
        let is_surplus = self.outputs > count;
        let case = match only_send(analysis, partition, offset) {
            Some((id, sent)) if count == 1 => Case::PipelineRecord { pipeline, place: (id, offset), sent, is_surplus },
            _ => Case::PipelineInput { pipeline, sent: None, is_surplus },
        };
        analysis.excuses(Property::ExactlyOnce, case)
    }
}

/// The violation that tells the first of a pipeline's mismatches, and has a subject for each.
fn tell_mismatches(analysis: &Analysis, pipeline: &Pipeline, mismatches: &[Mismatch<'_>], at: Time) -> Violation {
    let Mismatch { input, outputs, .. } = &mismatches[0];
    let times = |count: u64| if count == 1 { "once".to_owned() } else { format!("{count} times") };
    let mut detail = format!(
        "{} offset {}: the input has the value {}, and the output of {} has it {}",
        analysis.called(input.partition),
        input.offset,
        times(input.count),
        pipeline.name,
        times(*outputs)
    );
    if mismatches.len() > 1 {
        detail.push_str(&format!(" ({} such)", mismatches.len()));
    }
    let group = pipeline.name.as_str().into();
    let subject = |input: &Copies| Subject::read_by(&group, analysis.history.partition(input.partition), input.offset);
    let subjects = mismatches.iter().map(|mismatch| subject(mismatch.input)).collect();
    Violation { subjects, ..analysis.violation(Property::ExactlyOnce, input.partition, at, detail) }
}

/// The partition of a record and the time of its send, if no other send has its offset or its value.
fn only_send(analysis: &Analysis, partition: PartitionRef, offset: i64) -> Option<(TopicIdPartition, Time)> {
    let [ack] = analysis.acks_in(partition, offset..offset + 1) else { return None };
    analysis.identifies(ack.value).then(|| (analysis.history.partition(partition), ack.sent))
}

/// Whether a topic still has every record that was written to it.
fn is_whole(analysis: &Analysis, promises: &Promises, topic: Uuid) -> bool {
    let mut partitions = (0..).map(PartitionRef).zip(&analysis.history.partitions).filter(|(_, id)| id.topic == topic);
    !promises.compacted.contains_key(&topic)
        && !promises.renewed.contains(&topic)
        && !partitions.any(|(partition, _)| analysis.is_below_start(partition, 0))
}
