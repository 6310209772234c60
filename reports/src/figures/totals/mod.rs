//! The sums of a workload's operations, which take one operation at a time.
//!
//! A long run adds its operations while it goes on, and stores the sums. For any other run they come from `operations.csv`.
//! Each sum is kept by bin of time and for the smallest unit that has it, so every coarser figure is a sum of them.
//!
//! | for | open |
//! |---|---|
//! | a distribution of latencies | `latencies.rs` |
//! | sends by partition, by client and topic, and between faults | `writes.rs` |
//! | positions and deliveries of consumers | `reads.rs` |
//! | the lag of consumers, with its peak in each bin | `lags.rs` |
//! | the first acknowledgement of each leader | `tenures.rs` |
//! | the single operations that a page draws | `samples.rs` |

mod lags;
mod latencies;
mod reads;
mod samples;
mod tenures;
mod writes;

use serde::{Deserialize, Serialize};
use tribunal_contract::IndexedMap;

use crate::figures::bins::{Binned, Bins, Widening};
use crate::figures::operations::{Kind, Labels, Operation, Outcome};
use crate::files::groups::{GroupEvent, GroupRecord};

pub(crate) use self::latencies::Latencies;
pub(crate) use self::reads::{Place, Position, Reader};
pub(crate) use self::tenures::Tenures;
pub use self::writes::{SendCounts, UNAVAILABLE_AFTER_S};

/// How the operations of a run are added up.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Frame {
    pub(crate) bins: Bins,
    /// The length of the run in seconds, or the planned one while it goes on.
    pub(crate) length_s: f64,
    /// The number of clients of the workload.
    pub(crate) clients: usize,
    /// Whether latencies are rounded to three digits, so that their number is bounded.
    pub(crate) is_rounded: bool,
    /// A send that takes longer than this many seconds is unavailable.
    #[serde(default = "usual_available_within_s")]
    pub(crate) available_within_s: f64,
}

fn usual_available_within_s() -> f64 {
    UNAVAILABLE_AFTER_S
}

/// The sums of a workload's operations.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Totals {
    pub(crate) frame: Frame,
    pub(crate) labels: Labels,
    pub(crate) writes: writes::Writes,
    pub(crate) reads: reads::Reads,
    pub(crate) longest: samples::Longest,
    /// The records of each topic, group, kind and outcome that has occurred.
    pub(crate) records: Vec<Records>,
    /// The index of each item of `records`.
    #[serde(skip)]
    record_indexes: IndexedMap<RecordClass, usize>,
}

/// What the operations that are counted together have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct RecordClass {
    pub(crate) kind: Kind,
    pub(crate) outcome: Outcome,
    /// The number of the topic.
    pub(crate) topic: Option<u32>,
    /// For polls, the number of the consumer's group, if it has one.
    pub(crate) group: Option<u32>,
}

/// The records of the operations of one class.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Records {
    #[serde(flatten)]
    pub(crate) class: RecordClass,
    /// The number of operations that have ended with each error, with the number of that error.
    #[serde(default)]
    pub(crate) errors: Vec<(u32, u64)>,
    /// An operation counts in the bin of its end, or of its start if it has none.
    pub(crate) counts: Binned<u64>,
}

impl Totals {
    pub(crate) fn new(frame: Frame) -> Totals {
        Totals {
            frame,
            labels: Labels::default(),
            writes: Default::default(),
            reads: Default::default(),
            longest: Default::default(),
            records: Vec::new(),
            record_indexes: IndexedMap::new(),
        }
    }

    /// Takes an event of a group. It must come before the operations that follow it in time.
    pub(crate) fn add_group_record(&mut self, record: &GroupRecord) {
        let group = self.labels.groups.number(&record.group);
        match record.event {
            GroupEvent::Assigned => {
                let member = self.labels.clients.number(&record.node);
                let partitions = record.partitions.iter().map(|name| self.labels.partitions.number(name));
                self.reads.assign(record.time_s, group, member, partitions);
            }
            GroupEvent::Committed => {
                let Some(offset) = record.offset else { return };
                for name in &record.partitions {
                    let partition = self.labels.partitions.number(name);
                    self.add_commit(record.time_s, group, partition, offset);
                }
            }
            GroupEvent::Lost | GroupEvent::Revoked | GroupEvent::Started | GroupEvent::Stopped => {}
        }
    }

    /// Takes the offset that a group has committed for a partition.
    pub(crate) fn add_commit(&mut self, time_s: f64, group: u32, partition: u32, offset: i64) {
        self.reads.commit(self.frame.bins.of_time(time_s), group, partition, offset);
    }

    /// Takes the next operation of the workload, in the order of their ends.
    pub(crate) fn add(&mut self, op: &Operation) {
        let frame = &self.frame;
        match op.kind {
            Kind::Assign => return self.reads.add_assignment(op, frame),
            Kind::Poll => self.reads.add_poll(op, frame),
            Kind::Send | Kind::SlowCommit | Kind::Unsent => {
                self.writes.add(op, frame);
                if op.kind == Kind::Send && op.outcome == Outcome::Ok {
                    self.reads.add_acknowledged(op, frame);
                }
            }
        }
        self.longest.add(op, frame);
        self.count(op);
    }

    /// Counts the records of an operation, and its error.
    fn count(&mut self, op: &Operation) {
        let group = if op.kind == Kind::Poll { self.reads.reader_of(op.client).group() } else { None };
        let class = RecordClass { kind: op.kind, outcome: op.outcome, topic: Some(op.topic), group };
        let index = *self.record_indexes.entry(class).or_insert(self.records.len());
        if index == self.records.len() {
            self.records.push(Records { class, errors: Vec::new(), counts: Binned::default() });
        }
        let records = &mut self.records[index];
        let time_s = if op.is_answered { op.ended_s } else { op.invoked_s };
        *records.counts.entry(self.frame.bins.of_time(time_s)) += u64::from(op.records);
        let Some(error) = op.error else { return };
        match records.errors.iter_mut().find(|(known, _)| *known == error) {
            Some((_, count)) => *count += 1,
            None => records.errors.push((error, 1)),
        }
    }

    /// Moves all sums into wider bins.
    pub(crate) fn widen(&mut self, widening: Widening) {
        self.frame.bins = widening.to;
        self.writes.widen(widening);
        self.reads.widen(widening);
        for records in &mut self.records {
            records.counts.widen(widening, |sum, more| *sum += more);
        }
    }
}
