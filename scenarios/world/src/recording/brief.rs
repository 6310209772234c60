//! The folder of a long run, which has figures in place of the large files. This file names what the run reports, and
//! [`Summarizer`] adds it up.

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, Time};
use tribunal_model::Names;
use tribunal_model::libraries::error_name;
use tribunal_protocol::Str;
use tribunal_reports::operations::Operation;
use tribunal_reports::{FaultTimes, Outline, ReplicaHandle, ReportError, RunFolder, RunRecord, Summarizer};
use tribunal_sim::trace::Trace;

use crate::recording::group_records::GroupLog;
use crate::recording::operations::ClientOperation;
use crate::recording::records::{seconds, set_topic};
use crate::recording::series::{ReplicaChange, ReplicaId};

/// What the faults and the clients of a run have done, up to the end of a part.
#[derive(Default)]
pub(crate) struct Progress {
    /// The end of the part.
    pub(crate) now: Time,
    /// All faults so far.
    pub(crate) faults: Vec<FaultTimes>,
    /// The time of the first violation, if there is one.
    pub(crate) first_violation: Option<Time>,
    /// The time from which the deliveries to each of these groups count.
    pub(crate) group_starts: Vec<(Str, Time)>,
    /// The workload's operations that have ended in the part.
    pub(crate) operations: Vec<ClientOperation>,
    /// No record that was sent before this time will still be acknowledged.
    pub(crate) settled_until: Time,
}

/// The numbers that the summarizer has given a partition and its topic.
#[derive(Clone, Copy)]
struct PartitionNumbers {
    topic: u32,
    /// `None` for the records that a client has rejected.
    partition: Option<u32>,
}

/// The figures of a long run so far.
pub(crate) struct Brief {
    folder: RunFolder,
    zero: Time,
    summarizer: Summarizer,
    groups: GroupLog,
    /// By the numbers of the replicas.
    replicas: Vec<ReplicaHandle>,
    clients: IndexedMap<NodeId, u32>,
    partitions: IndexedMap<TopicIdPartition, PartitionNumbers>,
    /// The numbers of the partitions that groups commit, which name their topics.
    committed_partitions: IndexedMap<(Str, i32), u32>,
}

impl Brief {
    pub(crate) fn new(folder: &RunFolder, outline: Outline) -> Brief {
        Brief {
            folder: folder.clone(),
            zero: Time(outline.zero_ns),
            summarizer: Summarizer::new(outline),
            groups: GroupLog::default(),
            replicas: Vec::new(),
            clients: IndexedMap::new(),
            partitions: IndexedMap::new(),
            committed_partitions: IndexedMap::new(),
        }
    }

    /// Takes the faults, the first violation and the starts of groups, by which the rest of a part is counted.
    pub(super) fn note_times(&mut self, progress: &Progress) {
        self.summarizer.note_faults(&progress.faults);
        if let Some(at) = progress.first_violation {
            self.summarizer.note_violation(seconds(at, self.zero));
        }
        for (group, at) in &progress.group_starts {
            self.summarizer.note_group_start(group, seconds(*at, self.zero));
        }
    }

    /// Takes the events of groups. Commits are only added up, and the others also go into `groups.jsonl`.
    pub(super) fn add_groups(
        &mut self,
        observed: &[(Time, NodeId, Obs)],
        trace: &Trace,
        names: &Names,
    ) -> Result<(), ReportError> {
        let mut others = Vec::new();
        for observation in observed {
            match observation {
                (at, _, Obs::OffsetCommitted { group, topic, partition, offset, .. }) => {
                    self.add_commit(*at, group, (topic.clone(), *partition), *offset);
                }
                other => others.push(other),
            }
        }
        let records = self.groups.records(others.into_iter(), Some(trace), names, self.zero);
        for record in &records {
            self.summarizer.add_group_record(record);
        }
        self.groups.write(&self.folder, &records)
    }

    /// Takes the offset that a group has committed for a topic's partition.
    fn add_commit(&mut self, at: Time, group: &str, partition: (Str, i32), offset: i64) {
        let labels = self.summarizer.labels();
        let group = labels.groups.number(group);
        let number = self.committed_partitions.get(&partition).copied().unwrap_or_else(|| {
            let number = labels.partitions.number(&format!("{}/{}", partition.0, partition.1));
            self.committed_partitions.insert(partition, number);
            number
        });
        self.summarizer.add_commit(seconds(at, self.zero), group, number, offset);
    }

    /// Takes the changes of replicas. `replicas` are all so far, by their numbers.
    pub(super) fn add_replicas(&mut self, changes: &[ReplicaChange], replicas: &[ReplicaId], names: &Names) {
        for new in &replicas[self.replicas.len()..] {
            self.replicas.push(self.summarizer.replica(names.of_partition(new.partition), new.broker.0));
        }
        for change in changes {
            let handle = self.replicas[change.replica as usize];
            self.summarizer.add_replica_state(seconds(change.at, self.zero), handle, change.state);
        }
    }

    /// Takes the operations that have ended in a part.
    pub(super) fn add_operations(&mut self, progress: &Progress, names: &Names) {
        for op in &progress.operations {
            let numbered = self.numbered(op, progress.now, names);
            self.summarizer.add_operation(&numbered);
        }
        self.summarizer.note_sends_settled(seconds(progress.settled_until, self.zero));
    }

    /// An operation with the summarizer's numbers for its names. One without an outcome lasts until `now`.
    fn numbered(&mut self, op: &ClientOperation, now: Time, names: &Names) -> Operation {
        let labels = self.summarizer.labels();
        let client = *self.clients.entry(op.client).or_insert_with(|| labels.clients.number(&names.of_node(op.client)));
        let PartitionNumbers { topic, partition } = *self.partitions.entry(op.partition).or_insert_with(|| {
            let mut topic = String::new();
            set_topic(&mut topic, names, op.partition);
            let has_partition = op.partition.partition >= 0;
            let partition = has_partition.then(|| labels.partitions.number(&names.of_partition(op.partition)));
            PartitionNumbers { topic: labels.topics.number(&topic), partition }
        });
        Operation {
            invoked_s: seconds(op.since, self.zero),
            ended_s: seconds(op.until.unwrap_or(now), self.zero),
            is_answered: op.until.is_some(),
            offset: op.offset.unwrap_or(-1),
            records: op.records,
            client,
            topic,
            partition,
            error: op.error.map(|code| labels.errors.number(error_name(code))),
            kind: op.kind,
            outcome: op.outcome,
        }
    }

    pub(super) fn add_trace(&mut self, trace: Trace) {
        self.summarizer.add_trace(trace);
    }

    /// Completes the files after the last part.
    pub(crate) fn finish(self, run: &RunRecord) -> Result<(), ReportError> {
        self.groups.finish()?;
        self.summarizer.write(&self.folder, run)
    }
}
