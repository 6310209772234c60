//! Writes the trace, observations and series of a run, in parts if it is long, so that they need not fit in memory.

use std::fs::File;
use std::io::{self, Seek, Write};

use tribunal_common::Obs;
use tribunal_contract::{NodeId, Time};
use tribunal_model::Names;
use tribunal_reports::{JsonLines, ReportError, RunFolder, SeriesRow, Table};
use tribunal_sim::trace::{Trace, TraceWriter};

use crate::explain::Observations;
use crate::faults::SimKernel;
use crate::{group_records, records};

/// A run with more events is written in parts. It is then run again to explain a violation.
pub(super) const LONG_RUN: u64 = 200_000;
/// An explanation needs the whole trace in memory, so a run with more events gets none.
pub(super) const MAX_EXPLAINED: u64 = 4_000_000;

pub(super) struct Spool {
    folder: RunFolder,
    observations: JsonLines,
    series: Table<SeriesRow>,
    trace: TraceWriter,
    /// The trace's events. Its header comes before them and is known last.
    events: File,
    /// The observations and events that `groups.jsonl` needs.
    of_groups: Vec<(Time, NodeId, Obs)>,
    stops: Trace,
}

impl Spool {
    pub(super) fn new(folder: &RunFolder) -> Result<Spool, ReportError> {
        Ok(Spool {
            folder: folder.clone(),
            observations: folder.observations()?,
            series: folder.series()?,
            trace: TraceWriter::default(),
            events: tempfile::tempfile_in(folder.path()).map_err(|error| failed(folder, error))?,
            of_groups: Vec::new(),
            stops: Trace::default(),
        })
    }

    /// Writes what the kernel has recorded since [`forget`].
    pub(super) fn add(&mut self, kernel: &SimKernel, names: &Names, zero: Time) -> Result<(), ReportError> {
        let court = kernel.judge();
        Observations::new(kernel, names, zero).records().try_for_each(|record| self.observations.push(&record))?;
        court.series.iter().try_for_each(|series| series.write(&mut self.series, names, zero))?;
        self.of_groups.extend(court.record.iter().flatten().filter(|(.., obs)| group_records::needs(obs)).cloned());
        let events = kernel.trace().map_or(&[][..], |trace| &trace.events);
        self.stops.events.extend(events.iter().filter(|event| group_records::is_stop(event)));
        self.events.write_all(&self.trace.events(events)).map_err(|error| failed(&self.folder, error))
    }

    /// Writes the rest, and the history.
    pub(super) fn finish(mut self, kernel: &SimKernel, names: &Names, zero: Time) -> Result<(), ReportError> {
        self.add(kernel, names, zero)?;
        let (court, folder) = (kernel.judge(), &self.folder);
        let labels = kernel.trace().map_or(&[][..], |trace| &trace.labels);
        let written = File::create(folder.path().join("trace.bin")).and_then(|mut file| {
            file.write_all(&self.trace.header(labels, kernel.trace_hash()))?;
            self.events.rewind()?;
            io::copy(&mut self.events, &mut file)
        });
        written.map_err(|error| failed(folder, error))?;
        self.observations.finish()?;
        self.series.finish()?;
        group_records::write(folder, self.of_groups.iter(), Some(&self.stops), names, zero)?;
        records::write_history(folder, &court.history, names, zero)?;
        records::write_operations(folder, &court.history, &court.clients.ends, names, zero)
    }
}

/// Drops what the kernel has recorded so far.
pub(super) fn forget(kernel: &mut SimKernel) {
    kernel.clear_trace();
    let court = kernel.judge_mut();
    court.record.iter_mut().for_each(Vec::clear);
    court.series.iter_mut().for_each(records::Series::clear);
}

fn failed(folder: &RunFolder, source: io::Error) -> ReportError {
    ReportError::Io { path: folder.path().join("trace.bin"), source }
}
