//! The parts of a trace that a page shows: the starts and stops of processes, and windows of time for the space-time diagram.
//!
//! A long run stores them in `excerpts.bin`. That is a list of traces, each behind two little-endian words: its length in
//! bytes and the number of its first event. The first trace has the processes, and each other one a window.

use std::ops::RangeInclusive;
use std::path::Path;

use tribunal_sim::trace::{Trace, TraceError, TraceEvent, TraceKind};

use crate::files::trace::corrupt;
use crate::{ReportError, RunFolder, ViolationRecord};

const FILE: &str = "excerpts.bin";
/// The window that the explanation of a long run's violation has recorded, in the same format.
const VIOLATION_FILE: &str = "violation-excerpt.bin";

/// The time that a window shows before its subject, in seconds.
const BEFORE_S: f64 = 0.25;
/// The time that a window shows after the beginning of a fault, in seconds.
const AFTER_S: f64 = 1.25;
/// The longest time before a violation that its window may cover for the steps of its chain, in seconds.
const LONGEST_S: f64 = 8.0;
/// The largest number of events in a window. A busier window keeps only its end.
const MOST_EVENTS: usize = 60_000;
/// The largest number of windows on a page.
pub(crate) const MOST_WINDOWS: usize = 8;

/// A range of time, in seconds since the workload's zero.
pub(crate) type Times = RangeInclusive<f64>;

/// The window of a run that has neither a violation nor a fault.
pub(crate) const BEGINNING: Times = 0.0..=1.0;

/// The window of a fault that begins at this time.
pub(crate) fn around_fault(began_s: f64) -> Times {
    began_s - BEFORE_S..=began_s + AFTER_S
}

/// The time at which a violation has happened. For one that was seen only at the end of the run, it is the last step of its chain.
pub(crate) fn time_of_violation(violation: &ViolationRecord, end_s: f64) -> f64 {
    let last_step_s = violation.chain.iter().map(|step| step.time_s).reduce(f64::max);
    match last_step_s {
        Some(last_step_s) if violation.event.is_none() => last_step_s,
        _ => violation.time_s.clamp(0.0, end_s),
    }
}

/// The window of a violation, which begins before the first step of its chain if that is not too long ago.
pub(crate) fn around_violation(violation: &ViolationRecord, end_s: f64) -> Times {
    let time_s = time_of_violation(violation, end_s);
    let first_step_s = violation.chain.iter().map(|step| step.time_s).fold(time_s, f64::min);
    let widest = before_violation(time_s);
    widest.start().max(first_step_s - BEFORE_S)..=*widest.end()
}

/// The widest window that a violation at this time can have.
pub(crate) fn before_violation(time_s: f64) -> Times {
    (time_s - LONGEST_S - BEFORE_S).max(-0.5)..=time_s + 0.02
}

/// The time of an event in seconds since the workload's zero, which is `zero_ns` on the trace's clock.
pub(crate) fn seconds(event: &TraceEvent, zero_ns: u64) -> f64 {
    (event.at.0 as f64 - zero_ns as f64) / 1e9
}

/// Those of some consecutive events that lie in a range of time.
fn within<'e>(events: &'e [TraceEvent], times: &Times, zero_ns: u64) -> &'e [TraceEvent] {
    let events = &events[events.partition_point(|event| seconds(event, zero_ns) < *times.start())..];
    &events[..events.partition_point(|event| seconds(event, zero_ns) <= *times.end())]
}

/// As many of the last events as a window shows.
fn last_events(events: &[TraceEvent]) -> &[TraceEvent] {
    &events[events.len().saturating_sub(MOST_EVENTS)..]
}

/// The last events of a trace, with which a window that opens later may begin.
#[derive(Debug, Default)]
pub(crate) struct Recent(Vec<TraceEvent>);

impl Recent {
    /// Takes the next events of the trace.
    pub(crate) fn add(&mut self, events: &[TraceEvent]) {
        if self.0.len() > 2 * MOST_EVENTS {
            self.0.drain(..self.0.len() - MOST_EVENTS);
        }
        self.0.extend(last_events(events));
    }

    /// At least as many of the last events as a window shows, if the trace has that many.
    pub(crate) fn events(&self) -> &[TraceEvent] {
        &self.0
    }
}

/// The parts of a trace that a page shows.
#[derive(Debug)]
pub(crate) struct Excerpts {
    zero_ns: u64,
    /// The labels that events refer to by index.
    pub(crate) labels: Vec<String>,
    /// The events that start, stop, pause and resume processes.
    pub(crate) of_processes: Vec<TraceEvent>,
    pub(crate) windows: Vec<Window>,
    /// What the first window is about.
    pub(crate) focus: Focus,
}

/// What a run's main finding is about.
#[derive(Debug, Default)]
pub(crate) struct Focus {
    /// The partition of the first finding, or else of the longest outage. `None` if that has none.
    pub(crate) partition: Option<String>,
    /// The index of the shown violation in the verdict, if that has any.
    pub(crate) violation: usize,
}

/// The events in a range of time.
#[derive(Debug)]
pub(crate) struct Window {
    pub(crate) times: Times,
    events: Vec<TraceEvent>,
    /// The labels of its events, if they are not those of the other windows.
    own_labels: Option<Vec<String>>,
}

impl Excerpts {
    /// Excerpts without events, with a window for each range of time.
    pub(crate) fn new(zero_ns: u64, windows: impl IntoIterator<Item = Times>) -> Excerpts {
        let mut excerpts = Excerpts {
            zero_ns,
            labels: Vec::new(),
            of_processes: Vec::new(),
            windows: Vec::new(),
            focus: Focus::default(),
        };
        for times in windows {
            excerpts.open_window(times, &[]);
        }
        excerpts
    }

    /// Adds a window. `past` are the last events that have been added already.
    pub(crate) fn open_window(&mut self, times: Times, past: &[TraceEvent]) {
        let events = within(past, &times, self.zero_ns).to_vec();
        self.windows.push(Window { times, events, own_labels: None });
    }

    /// Takes the next events of the trace.
    pub(crate) fn add(&mut self, events: &[TraceEvent]) {
        self.of_processes.extend(events.iter().filter(|event| is_of_process(event.kind)));
        for window in &mut self.windows {
            window.events.extend(last_events(within(events, &window.times, self.zero_ns)));
            if window.events.len() > 2 * MOST_EVENTS {
                window.events.drain(..window.events.len() - MOST_EVENTS);
            }
        }
    }

    /// The events of a window, as a trace.
    pub(crate) fn trace_of(&self, window: &Window) -> Trace {
        let labels = window.own_labels.as_ref().unwrap_or(&self.labels).clone();
        Trace { labels, events: last_events(&window.events).to_vec() }
    }

    /// Writes `excerpts.bin`.
    pub(crate) fn write(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let mut bytes = encoded(&Trace { labels: self.labels.clone(), events: self.of_processes.clone() });
        for window in &self.windows {
            bytes.extend(encoded(&self.trace_of(window)));
        }
        folder.write_bytes(FILE, &bytes)
    }

    /// Fills these excerpts from the stored ones of a long run. Each window gets the stored one that has the most of its events.
    /// If `has_violation`, the first window is that of a violation, and prefers what the explanation has recorded.
    pub(crate) fn fill_from(&mut self, folder: &RunFolder, has_violation: bool) -> Result<(), ReportError> {
        let mut stored = read_traces(&folder.path().join(FILE))?;
        if !stored.is_empty() {
            let Trace { labels, events } = stored.remove(0);
            self.labels = labels;
            self.of_processes = events;
        }
        // These windows lack timers and observations, so decoding has given their events wrong numbers.
        for event in stored.iter_mut().flat_map(|trace| &mut trace.events) {
            event.seq = u64::MAX;
        }
        let explained = read_traces(&folder.path().join(VIOLATION_FILE))?;
        for (index, window) in self.windows.iter_mut().enumerate() {
            let is_explained = index == 0 && has_violation && !explained.is_empty();
            let candidates = if is_explained { &explained } else { &stored };
            let best = candidates.iter().max_by_key(|trace| within(&trace.events, &window.times, self.zero_ns).len());
            if let Some(trace) = best {
                window.events = within(&trace.events, &window.times, self.zero_ns).to_vec();
                window.own_labels = Some(trace.labels.clone());
            }
        }
        Ok(())
    }
}

impl RunFolder {
    /// Stores the consecutive events that lead up to a violation, for the page of a run that has no `trace.bin`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_violation_window(&self, trace: &Trace) -> Result<(), ReportError> {
        if !self.is_brief() {
            return Ok(());
        }
        let end = Trace { labels: trace.labels.clone(), events: last_events(&trace.events).to_vec() };
        self.write_bytes(VIOLATION_FILE, &encoded(&end))
    }
}

fn is_of_process(kind: TraceKind) -> bool {
    use TraceKind::{Crashed, Fault, Halted, Input, PowerLost, Started};
    matches!(kind, Crashed | Fault { .. } | Halted | Input | PowerLost | Started { .. })
}

/// A trace as an item of a file of excerpts.
fn encoded(trace: &Trace) -> Vec<u8> {
    let bytes = trace.encode();
    let first_number = trace.events.first().map_or(0, |event| event.seq);
    [&(bytes.len() as u64).to_le_bytes()[..], &first_number.to_le_bytes(), &bytes].concat()
}

/// The traces in a file of excerpts. A file that does not exist has none.
fn read_traces(path: &Path) -> Result<Vec<Trace>, ReportError> {
    let bytes = if path.exists() { std::fs::read(path).map_err(ReportError::io(path))? } else { Vec::new() };
    let mut traces = Vec::new();
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        traces.push(take_trace(&mut rest).map_err(|error| corrupt(path, error))?);
    }
    Ok(traces)
}

/// Decodes the first item of a file of excerpts, and removes it from `bytes`.
fn take_trace(bytes: &mut &[u8]) -> Result<Trace, TraceError> {
    let (length, rest) = bytes.split_first_chunk().ok_or(TraceError::NotATrace)?;
    let (first_number, rest) = rest.split_first_chunk().ok_or(TraceError::NotATrace)?;
    let (item, rest) = rest.split_at_checked(u64::from_le_bytes(*length) as usize).ok_or(TraceError::NotATrace)?;
    *bytes = rest;
    let mut trace = Trace::decode(item)?;
    for event in &mut trace.events {
        event.seq = event.seq.saturating_add(u64::from_le_bytes(*first_number));
    }
    Ok(trace)
}
