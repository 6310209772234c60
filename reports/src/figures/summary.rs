//! `figures.jsonl.zst`: the sums that a long run computes while it goes on, and stores in place of its large files.
//!
//! The first line has the format, and the second a [`Summary`]. Stored folders depend on the fields of every type in it.

use std::io::BufRead;

use serde::{Deserialize, Serialize};
use tribunal_sim::trace::Trace;

use crate::figures::activity::{Activity, ActivityMeter};
use crate::figures::bins::{Bins, Widening};
use crate::figures::excerpts::{self, Excerpts, Recent, Times};
use crate::figures::operations::{Labels, Operation};
use crate::figures::replica_rows::{KeptRows, ReplicaName, ReplicaState};
use crate::figures::totals::{Frame, Totals};
use crate::files::folder::FIGURES;
use crate::files::stored;
use crate::{GroupRecord, JsonLines, ReportError, RunFolder, RunRecord};

/// The version of the format that this crate writes, and the only one it reads.
const FORMAT: u32 = 1;
/// The offsets of replicas stay exact at the beginnings and ends of this many faults.
pub(crate) const MOST_EXACT_FAULTS: usize = 16;

/// The first line of the file.
#[derive(Serialize, Deserialize)]
struct Header {
    format: u32,
}

/// What a long run has computed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Summary {
    pub(crate) bins: Bins,
    pub(crate) totals: Totals,
    pub(crate) replicas: KeptRows,
    pub(crate) activity: Activity,
}

impl Summary {
    /// Reads the file. `None` for a folder that has all its files instead.
    pub(crate) fn read(folder: &RunFolder) -> Result<Option<Summary>, ReportError> {
        if !folder.is_brief() {
            return Ok(None);
        }
        let plain_path = folder.path().join(FIGURES);
        let path = stored::compressed(&plain_path);
        let mut lines = stored::open(&plain_path).map_err(ReportError::io(&path))?.lines();
        let mut next_line = || lines.next().unwrap_or(Ok(String::new())).map_err(ReportError::io(&path));
        let corrupt = |why: &dyn std::fmt::Display| ReportError::Corrupt {
            path: path.clone(),
            why: format!("not the figures of a run: {why}"),
        };
        let header: Header = serde_json::from_str(&next_line()?).map_err(|error| corrupt(&error))?;
        if header.format != FORMAT {
            return Err(ReportError::Format { path: path.clone(), found: header.format.into(), known: FORMAT });
        }
        let summary: Summary = serde_json::from_str(&next_line()?).map_err(|error| corrupt(&error))?;
        if !summary.bins.are_sound() {
            return Err(corrupt(&"its bins are invalid"));
        }
        Ok(Some(summary))
    }

    fn write(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let path = folder.path().join(FIGURES);
        let mut lines = JsonLines::create(&path)?;
        lines.sink().compress().map_err(ReportError::io(&path))?;
        lines.push(&Header { format: FORMAT })?;
        lines.push(self)?;
        lines.finish()
    }
}

/// What a [`Summarizer`] must know of a run in advance.
#[derive(Clone, Copy, Debug)]
pub struct Outline {
    /// The workload's zero on the clock of the trace, in nanoseconds.
    pub zero_ns: u64,
    /// The expected length of the run in seconds, which decides the length of the bins.
    pub length_s: f64,
    /// The number of clients of the workload.
    pub clients: usize,
    /// A send that takes longer than this many seconds is unavailable.
    pub available_within_s: f64,
}

/// A fault that has begun. Times are seconds since the workload's zero.
#[derive(Clone, Copy, Debug)]
pub struct FaultTimes {
    /// The time of its beginning.
    pub began_s: f64,
    /// The time of its end, if it has ended.
    pub ended_s: Option<f64>,
    /// Whether it has changed anything.
    pub has_happened: bool,
}

/// The handle of a replica in a [`Summarizer`].
#[derive(Clone, Copy, Debug)]
pub struct ReplicaHandle {
    replica: u32,
    partition: u32,
    broker: u32,
}

/// Computes the figures of a long run while it goes on.
///
/// It takes the run in consecutive parts. Of each part it must get the faults first, then the events of groups and the states
/// of replicas, and then the operations, because the later ones are counted by what the earlier ones say.
#[derive(Debug)]
pub struct Summarizer {
    bins: Bins,
    totals: Totals,
    replicas: KeptRows,
    activity: ActivityMeter,
    excerpts: Excerpts,
    recent: Recent,
}

impl Summarizer {
    /// A summarizer that has seen nothing.
    pub fn new(Outline { zero_ns, length_s, clients, available_within_s }: Outline) -> Summarizer {
        let bins = Bins::endless(Bins::of(length_s).width_s);
        Summarizer {
            bins,
            totals: Totals::new(Frame { bins, length_s, clients, is_rounded: true, available_within_s }),
            replicas: KeptRows::default(),
            activity: ActivityMeter::new(zero_ns, bins),
            excerpts: Excerpts::new(zero_ns, [excerpts::BEGINNING]),
            recent: Recent::default(),
        }
    }

    /// The names that operations and commits refer to by number.
    pub fn labels(&mut self) -> &mut Labels {
        &mut self.totals.labels
    }

    /// Takes all faults that have begun so far.
    pub fn note_faults(&mut self, faults: &[FaultTimes]) {
        let times_s = |fault: &FaultTimes| [Some(fault.began_s), fault.ended_s].into_iter().flatten();
        for time_s in faults.iter().flat_map(times_s) {
            self.totals.writes.note_fault_time(time_s);
        }
        let happened = faults.iter().filter(|fault| fault.has_happened);
        for time_s in happened.clone().take(MOST_EXACT_FAULTS).flat_map(times_s) {
            self.replicas.keep_exact_at(time_s);
        }
        for fault in happened.take(excerpts::MOST_WINDOWS) {
            self.keep_window(excerpts::around_fault(fault.began_s));
        }
    }

    /// Takes the time of the run's first violation.
    pub fn note_violation(&mut self, time_s: f64) {
        self.keep_window(excerpts::before_violation(time_s));
    }

    /// Keeps the events in a range of time for the space-time diagram, unless that is done already.
    fn keep_window(&mut self, times: Times) {
        if !self.excerpts.windows.iter().any(|window| window.times == times) {
            self.excerpts.open_window(times, self.recent.events());
        }
    }

    /// Takes the next events of the trace. Timers and observations may be missing.
    pub fn add_trace(&mut self, Trace { labels, events }: Trace) {
        self.activity.add(&events);
        self.excerpts.add(&events);
        self.excerpts.labels = labels;
        self.recent.add(&events);
    }

    /// Takes an event of a group.
    pub fn add_group_record(&mut self, record: &GroupRecord) {
        self.totals.add_group_record(record);
    }

    /// Takes the offset that a group has committed for a partition. Both are numbers of the [labels](Self::labels).
    pub fn add_commit(&mut self, time_s: f64, group: u32, partition: u32, offset: i64) {
        self.totals.add_commit(time_s, group, partition, offset);
    }

    /// Notes the time from which the deliveries to a group count.
    pub fn note_group_start(&mut self, group: &str, time_s: f64) {
        let group = self.totals.labels.groups.number(group);
        self.totals.reads.note_group_start(group, time_s);
    }

    /// The handle of a broker's replica of a partition, such as `orders/0`.
    pub fn replica(&mut self, partition: String, broker: u32) -> ReplicaHandle {
        let number = self.totals.labels.partitions.number(&partition);
        ReplicaHandle {
            replica: self.replicas.names.number(&ReplicaName { partition, broker }),
            partition: number,
            broker,
        }
    }

    /// Takes the next state of a replica, in the order of time.
    pub fn add_replica_state(&mut self, time_s: f64, handle: ReplicaHandle, state: ReplicaState) {
        self.replicas.add(time_s, handle.replica, state, self.bins);
        if state.leader {
            self.totals.writes.tenures(handle.partition).note_leader(time_s, handle.broker, state);
        }
    }

    /// Takes the next operation of the workload, in the order of their ends.
    pub fn add_operation(&mut self, op: &Operation) {
        self.totals.add(op);
    }

    /// Notes that no record that was sent before this time will still be acknowledged.
    pub fn note_sends_settled(&mut self, time_s: f64) {
        self.totals.reads.forget_polls_before(time_s);
    }

    /// Writes the figures and the excerpts of the trace into the folder of the run, which has ended.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(self, folder: &RunFolder, run: &RunRecord) -> Result<(), ReportError> {
        let Summarizer { bins, mut totals, replicas, activity, excerpts, .. } = self;
        let widening = Widening { from: bins, to: bins.ending_at(run.end_s) };
        let mut activity = activity.finish(run);
        activity.widen(widening);
        totals.widen(widening);
        excerpts.write(folder)?;
        Summary { bins: widening.to, totals, replicas, activity }.write(folder)
    }
}
