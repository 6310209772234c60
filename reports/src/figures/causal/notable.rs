//! The few events of a trace that can be steps of a chain, by partition.

use std::collections::BTreeMap;

use tribunal_sim::trace::{Trace, TraceKind};

use super::graph::index_of;
use crate::files::observations::ObservationRecord;

/// An event that can be a step of a chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Notable<'t> {
    /// Its index in the trace.
    pub(super) index: usize,
    /// The kind of the step in one word.
    pub(super) kind: &'static str,
    /// The step as a predicate to its node's name.
    pub(super) text: &'t str,
}

/// The notable events of a trace. They are found once, so that a violation costs only the events of its partition.
#[derive(Debug, Default)]
pub(super) struct NotableEvents<'t> {
    /// The events that concern no partition.
    general: Vec<Notable<'t>>,
    of_partition: BTreeMap<&'t str, Vec<Notable<'t>>>,
}

impl<'t> NotableEvents<'t> {
    /// Finds the notable events among a trace's own events and its observations.
    pub(super) fn of(trace: &'t Trace, observations: &'t [ObservationRecord]) -> NotableEvents<'t> {
        let mut all = NotableEvents::default();
        for (index, event) in trace.events.iter().enumerate() {
            if let Some((kind, text)) = told_by_trace(event.kind, trace) {
                all.general.push(Notable { index, kind, text });
            }
        }
        for record in observations {
            let Some(kind) = step_kind(&record.observation) else { continue };
            let Some(index) = index_of(trace, record.event) else { continue };
            let list = match &record.partition {
                Some(partition) => all.of_partition.entry(partition).or_default(),
                None => &mut all.general,
            };
            list.push(Notable { index, kind, text: &record.text });
        }
        all
    }

    /// The events that concern this partition or none, in no particular order. Without a partition, all events.
    pub(super) fn about(&self, partition: Option<&str>) -> Vec<Notable<'t>> {
        let mut events = self.general.clone();
        match partition {
            Some(partition) => events.extend(self.of_partition.get(partition).into_iter().flatten()),
            None => events.extend(self.of_partition.values().flatten()),
        }
        events
    }
}

/// The kind of the step of a chain that an observation of this name makes. `None` if it makes none.
pub fn step_kind(observation: &str) -> Option<&'static str> {
    Some(match observation {
        "controller-active" => "controller",
        "follower-truncated" => "truncated",
        "isr-expanded" => "isr-expanded",
        "isr-shrunk" => "isr-shrunk",
        "leader-elected" => "elected",
        "log-dir-offline" => "offline",
        "quorum-leader-elected" => "quorum-elected",
        "record-acknowledged" => "acknowledged",
        "snapshot-installed" => "snapshot",
        "unclean-leader-elected" => "unclean",
        "vote-granted" => "voted",
        _ => return None,
    })
}

/// The kind and the text of the step that a start, a stop or a fault makes. `None` for every other event.
fn told_by_trace(kind: TraceKind, trace: &Trace) -> Option<(&'static str, &'static str)> {
    let (kind, text) = match kind {
        TraceKind::Crashed => ("crashed", "crashes"),
        TraceKind::Halted => ("halted", "stops"),
        TraceKind::PowerLost => ("power-lost", "loses power"),
        TraceKind::Started { incarnation } if incarnation > 0 => ("restarted", "starts again"),
        TraceKind::Fault { label, .. } => {
            let label = trace.labels.get(usize::from(label)).map_or("", String::as_str);
            match label {
                // The trace has both ends of each link, also those on the side of the majority.
                "Partition" => ("cut-off", "loses a network link"),
                "Pause" => ("paused", "pauses"),
                "Reset" => ("reset", "has its connections reset"),
                // A snapshot and the end of a fault do no harm, so neither is a step.
                "DiskHeal" | "DiskSnapshot" => return None,
                label if label.starts_with("Disk") => ("disk", "has a disk fault"),
                _ => return None,
            }
        }
        _ => return None,
    };
    Some((kind, text))
}
