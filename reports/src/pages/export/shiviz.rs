//! A log for ShiViz: two lines for each event, its text and the vector clock of its process.
//!
//! ShiViz draws at most a few thousand events, so the log covers the part of the run that the space-time diagram opens
//! with: the last events before the violation, or the first after the first fault. Its parser needs this pattern:
//! `(?<event>.*)\n(?<host>\S*) (?<clock>{.*})`.

use std::collections::{BTreeMap, VecDeque};

use tribunal_contract::NodeId;
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

use super::Output;
use crate::figures::causal::CausalGraph;
use crate::figures::data::Data;
use crate::files::trace::{self, TraceFile};
use crate::{ReportError, RunFolder};

/// The largest number of events in the log.
const MOST: usize = 3_000;

/// Writes the trace as a log for ShiViz. Each event has two lines: its time and text, and its host with that host's vector clock.
pub(super) fn write(folder: &RunFolder, out: &mut Output<'_>) -> Result<(), ReportError> {
    let data = Data::read(folder)?;
    let names = data.run.node_names();
    let part = part(&data, TraceFile::open(&folder.path().join(trace::FILE))?)?;
    let graph = CausalGraph::new(&part);
    let mut clocks: BTreeMap<NodeId, BTreeMap<String, u64>> = BTreeMap::new();
    let mut sent: BTreeMap<usize, BTreeMap<String, u64>> = BTreeMap::new();
    for (index, event) in part.events.iter().enumerate() {
        let Some(text) = told(&part.labels, event) else { continue };
        // A host's name has no spaces.
        let host = names.of(event.node).replace(|c: char| c.is_whitespace() || c.is_control(), "-");
        let clock = clocks.entry(event.node).or_default();
        // A received message brings the clock that its sender had.
        if let Some(senders_clock) = graph.sent_at(index).and_then(|from| sent.get(&from)) {
            for (host, count) in senders_clock {
                let known = clock.entry(host.clone()).or_default();
                *known = (*known).max(*count);
            }
        }
        *clock.entry(host.clone()).or_default() += 1;
        if matches!(event.kind, TraceKind::Sent { .. }) {
            sent.insert(index, clock.clone());
        }
        let time_s = (event.at.0 as f64 - data.run.zero_ns as f64) / 1e9;
        let clock = serde_json::to_string(clock).unwrap_or_default();
        out.text(&format!("{time_s:.6} {text}\n{host} {clock}\n"))?;
    }
    Ok(())
}

/// The events of the part that the log covers.
fn part(data: &Data, file: TraceFile) -> Result<Trace, ReportError> {
    let nanos = |time_s: f64| (data.run.zero_ns as f64 + time_s * 1e9).max(0.0) as u64;
    let violation_ns = data.verdict.violations.first().map(|violation| nanos(violation.time_s));
    let first_fault_ns = nanos(data.faults.first().map_or(0.0, |fault| fault.began_s));
    let labels = file.labels().to_vec();
    let mut kept = VecDeque::new();
    let hash = file.read(|events| {
        for event in events {
            let is_in_part = match violation_ns {
                Some(end_ns) => event.at.0 <= end_ns,
                None => event.at.0 >= first_fault_ns && kept.len() < MOST,
            };
            if is_in_part && told(&labels, event).is_some() {
                kept.push_back(*event);
            }
        }
        kept.drain(..kept.len().saturating_sub(MOST));
        Ok(())
    })?;
    hash?;
    Ok(Trace { labels, events: kept.into() })
}

/// The text of an event. `None` if the log leaves it out.
fn told(labels: &[String], event: &TraceEvent) -> Option<String> {
    let label = |label: u16| labels.get(usize::from(label)).map_or("message", String::as_str);
    let text = match event.kind {
        TraceKind::Sent { label: kind, .. } => format!("sends {}", label(kind)),
        TraceKind::Delivered { label: kind, .. } => format!("receives {}", label(kind)),
        TraceKind::Crashed => "crashes".to_owned(),
        TraceKind::Halted => "stops".to_owned(),
        TraceKind::PowerLost => "loses power".to_owned(),
        TraceKind::Started { .. } => "starts".to_owned(),
        TraceKind::Synced { ok, .. } => if ok { "has synced" } else { "fails to sync" }.to_owned(),
        TraceKind::Down { .. } => "loses a connection".to_owned(),
        _ => return None,
    };
    Some(text)
}
