//! Writes what a run, a recording or a counterexample has shown into its folder. A long run does that while it goes on, so that
//! memory does not hold its trace.

use std::io::{self, Write};

use tribunal_common::Obs;
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::{History, Names, WaitLog};
use tribunal_reports::stored::Sink;
use tribunal_reports::{JsonLines, ReportError, RunFolder, SeriesRow, Table};
use tribunal_sim::trace::{Trace, TraceWriter};

use crate::recording::explain::Observations;
use crate::recording::group_records::GroupLog;
use crate::recording::series::{self, ReplicaChange, ReplicaId};
use crate::recording::{operations, records};

/// A run with more events or observations writes them out as it goes. Its violations are explained by a second run.
pub(crate) const LONG_RUN: u64 = 200_000;
/// A causal chain needs the whole trace in memory, so a run with more events or observations gets none.
pub(crate) const MAX_EXPLAINED: u64 = 4_000_000;
/// The files stay plain, for users' scripts, while they have fewer bytes together.
const MAX_PLAIN: u64 = 128 << 20;
/// The usual length of a line of `history.jsonl`, which is written last.
const HISTORY_LINE: u64 = 200;

/// What has been recorded.
#[derive(Clone, Copy)]
pub(crate) struct Contents<'a> {
    pub(crate) trace: Option<&'a Trace>,
    pub(crate) observed: &'a [(Time, NodeId, Obs)],
    /// What members of groups would have reported. The trace has no event for it.
    pub(crate) inferred: &'a [(Time, NodeId, Obs)],
    pub(crate) changes: &'a [ReplicaChange],
    /// The replicas so far, by their numbers.
    pub(crate) replicas: &'a [ReplicaId],
    /// The number of entries of the history so far.
    pub(crate) history_length: u64,
    /// Whether large files may be compressed, which the verdict must then say.
    pub(crate) may_compress: bool,
}

/// What is written only at the end of a run.
#[derive(Clone, Copy)]
pub(crate) struct Ending<'a> {
    /// The trace, for its labels. `None` if the run has none.
    pub(crate) trace: Option<&'a Trace>,
    pub(crate) trace_hash: u64,
    pub(crate) history: &'a History,
    /// When the clients have ended that did so before the run.
    pub(crate) ends: &'a SortedMap<NodeId, Time>,
    /// The waits that the history does not show. `None` if the run has not measured them.
    pub(crate) waits: Option<&'a WaitLog>,
}

/// The large files of a run while they are written.
pub(crate) struct Spool {
    folder: RunFolder,
    observations: JsonLines,
    series: Table<SeriesRow>,
    groups: GroupLog,
    trace: TraceWriter,
    /// The events of `trace.bin`, whose header is known only at the end.
    events: Sink,
    pub(crate) is_compressed: bool,
}

impl Spool {
    pub(crate) fn new(folder: &RunFolder) -> Result<Spool, ReportError> {
        Ok(Spool {
            folder: folder.clone(),
            observations: folder.observations()?,
            series: folder.series()?,
            groups: GroupLog::default(),
            trace: TraceWriter::default(),
            events: Sink::create(&folder.path().join("trace.part")).map_err(failed(folder))?,
            is_compressed: false,
        })
    }

    /// Writes the next part.
    pub(crate) fn add(mut self, contents: Contents<'_>, names: &Names, zero: Time) -> Result<Spool, ReportError> {
        let folder = &self.folder;
        Observations::of(contents.trace, contents.observed, names, zero)
            .records()
            .try_for_each(|record| self.observations.push(&record))?;
        series::write_rows(&mut self.series, contents.changes, contents.replicas, names, zero)?;
        let of_groups =
            self.groups.records(contents.observed.iter().chain(contents.inferred), contents.trace, names, zero);
        self.groups.write(folder, &of_groups)?;
        let events = contents.trace.map_or(&[][..], |trace| &trace.events);
        self.events.write_all(&self.trace.events(events)).map_err(failed(folder))?;

        let mut sinks = vec![self.observations.sink(), &mut self.events];
        sinks.extend(self.groups.lines.as_mut().map(JsonLines::sink));
        let length = sinks.iter().map(|sink| sink.length()).sum::<u64>()
            + self.series.length()
            + contents.history_length * HISTORY_LINE;
        if contents.may_compress && length > MAX_PLAIN && !wants_plain_files() {
            sinks.into_iter().try_for_each(Sink::compress).map_err(failed(folder))?;
            (self.series, self.is_compressed) = (self.series.compressed().map_err(failed(folder))?, true);
        }
        Ok(self)
    }

    /// Completes the files after the last [`Spool::add`].
    pub(crate) fn finish(self, ending: Ending<'_>, names: &Names, zero: Time) -> Result<(), ReportError> {
        let folder = &self.folder;
        let header = self.trace.header(ending.trace.map_or(&[][..], |trace| &trace.labels), ending.trace_hash);
        self.events.finish_as(&folder.path().join("trace.bin"), &header).map_err(failed(folder))?;
        if ending.trace.is_none() {
            std::fs::remove_file(folder.path().join("trace.bin")).map_err(failed(folder))?;
        }
        self.observations.finish()?;
        self.series.finish()?;
        self.groups.finish()?;
        let mut history = folder.history()?;
        if self.is_compressed {
            history.sink().compress().map_err(failed(folder))?;
        }
        let unmeasured = WaitLog::default();
        let waits = ending.waits.unwrap_or(&unmeasured);
        let unpacked = ending.history.unpack();
        records::write_history(history, (&unpacked, waits), names, zero)?;
        operations::write_operations(folder, (&unpacked, waits), ending.ends, names, zero)
    }
}

/// Whether the user's scripts read the large files, so that every run must write them, uncompressed.
pub(crate) fn wants_plain_files() -> bool {
    std::env::var_os("TRIBUNAL_PLAIN_FILES").is_some_and(|value| !value.is_empty() && value != "0")
}

fn failed(folder: &RunFolder) -> impl FnOnce(io::Error) -> ReportError {
    |source| ReportError::Io { path: folder.path().to_owned(), source }
}

/// The usual size of all files of a run with this many events, in bytes.
pub(crate) fn size_of_all_files(events: u64) -> u64 {
    /// The bytes for an event in plain files, and the factor by which they are compressed.
    const PLAIN_EVENT: u64 = 200;
    const COMPRESSION: u64 = 10;

    let plain = events.saturating_mul(PLAIN_EVENT);
    if plain > MAX_PLAIN && !wants_plain_files() { plain / COMPRESSION } else { plain }
}
