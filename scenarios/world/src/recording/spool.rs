//! Writes the large files of a run while it goes on, so that memory does not hold its trace.

use std::io::{self, Write};

use tribunal_contract::Time;
use tribunal_model::Names;
use tribunal_reports::stored::Sink;
use tribunal_reports::{JsonLines, ReportError, RunFolder, SeriesRow, Table};
use tribunal_sim::trace::TraceWriter;

use crate::faults::SimKernel;
use crate::recording::explain::Observations;
use crate::recording::group_records::GroupLog;
use crate::recording::records;

/// A run with more events or observations writes them out as it goes. Its violations are explained by a second run.
pub(crate) const LONG_RUN: u64 = 200_000;
/// A causal chain needs the whole trace in memory, so a run with more events or observations gets none.
pub(crate) const MAX_EXPLAINED: u64 = 4_000_000;
/// The files stay plain, for users' scripts, while they have fewer bytes together.
const MAX_PLAIN: u64 = 128 << 20;
/// The usual length of a line of `history.jsonl`, which is written last.
const HISTORY_LINE: u64 = 200;

pub(crate) struct Spool {
    folder: RunFolder,
    observations: JsonLines,
    series: Table<SeriesRow>,
    groups: GroupLog,
    trace: TraceWriter,
    /// The events of `trace.bin`, whose header is known only at the end.
    pub(crate) events: Sink,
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

    /// Writes what the kernel has recorded since [`forget`].
    pub(crate) fn add(mut self, kernel: &SimKernel, names: &Names, zero: Time) -> Result<Spool, ReportError> {
        let (court, folder) = (kernel.judge(), &self.folder);
        Observations::new(kernel, names, zero).records().try_for_each(|record| self.observations.push(&record))?;
        court.series.iter().try_for_each(|series| series.write(&mut self.series, names, zero))?;
        self.groups.add(folder, court.record.iter().flatten(), kernel.trace(), names, zero)?;
        let events = kernel.trace().map_or(&[][..], |trace| &trace.events);
        self.events.write_all(&self.trace.events(events)).map_err(failed(folder))?;

        let mut sinks = vec![self.observations.sink(), &mut self.events];
        sinks.extend(self.groups.lines.as_mut().map(JsonLines::sink));
        let length = sinks.iter().map(|sink| sink.length()).sum::<u64>()
            + self.series.length()
            + court.checks.history.ops().len() as u64 * HISTORY_LINE;
        if length > MAX_PLAIN
            && std::env::var_os("TRIBUNAL_PLAIN_FILES").is_none_or(|value| value.is_empty() || value == "0")
        {
            sinks.into_iter().try_for_each(Sink::compress).map_err(failed(folder))?;
            (self.series, self.is_compressed) = (self.series.compressed().map_err(failed(folder))?, true);
        }
        Ok(self)
    }

    /// Completes the files after the last [`Spool::add`].
    pub(crate) fn finish(self, kernel: &SimKernel, names: &Names, zero: Time) -> Result<(), ReportError> {
        let (court, folder) = (kernel.judge(), &self.folder);
        let header = self.trace.header(kernel.trace().map_or(&[][..], |trace| &trace.labels), kernel.trace_hash());
        self.events.finish_as(&folder.path().join("trace.bin"), &header).map_err(failed(folder))?;
        self.observations.finish()?;
        self.series.finish()?;
        self.groups.finish()?;
        let mut history = folder.history()?;
        if self.is_compressed {
            history.sink().compress().map_err(failed(folder))?;
        }
        records::write_history(history, &court.checks.history, names, zero)?;
        records::write_operations(folder, &court.checks.history, &court.clients.ends, names, zero)
    }
}

/// Drops what has been recorded.
pub(crate) fn forget(kernel: &mut SimKernel) {
    kernel.clear_trace();
    let court = kernel.judge_mut();
    court.record.iter_mut().for_each(|record| *record = Vec::new());
    court.series.iter_mut().for_each(records::Series::clear);
}

fn failed(folder: &RunFolder) -> impl FnOnce(io::Error) -> ReportError {
    |source| ReportError::Io { path: folder.path().to_owned(), source }
}
