//! Feeds the recording of a run from its kernel.

use tribunal_contract::{Event, NodeId, Time};
use tribunal_model::Names;
use tribunal_protocol::Message;
use tribunal_sim::Step;

use super::SimKernel;
use crate::kernel::observer::Observer;
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};
use crate::recording::brief::Progress;
use crate::recording::explain::{Observations, listing};
use crate::recording::group_records::is_of_group;
use crate::recording::part::Part;
use crate::recording::spool::Contents;

/// What the kernel has recorded, for a run of which no part has left memory.
pub(crate) fn contents(kernel: &SimKernel) -> Contents<'_> {
    let observer = kernel.observer();
    let series = observer.records.series.as_ref();
    Contents {
        trace: kernel.trace(),
        observed: observer.records.record.as_deref().unwrap_or_default(),
        inferred: &[],
        changes: series.map_or(&[], |series| &series.changes),
        replicas: series.map_or(&[], |series| &series.replicas),
        history_length: observer.checks.history.operations(),
        may_compress: true,
    }
}

/// The number of events and changes of replicas that wait in memory.
pub(crate) fn length(kernel: &SimKernel) -> usize {
    let events = kernel.trace().map_or(0, |trace| trace.events.len());
    events + kernel.observer().records.series.as_ref().map_or(0, |series| series.changes.len())
}

/// Takes what the kernel has recorded since the part before. `zero` is the start of the workload.
pub(crate) fn take_part(kernel: &mut SimKernel, progress: Progress, names: Names, zero: Time) -> Part {
    let trace = kernel.take_trace().unwrap_or_default();
    let Observer { records, checks, .. } = kernel.observer_mut();
    let observed = records.record.as_mut().or(records.of_groups.as_mut()).map(std::mem::take).unwrap_or_default();
    let series = records.series.as_mut().map(|series| (series.take_changes(), series.replicas.clone()));
    let (changes, replicas) = series.unwrap_or_default();
    let history_length = checks.history.operations();
    Part { trace, observed, changes, replicas, history_length, progress, names, zero }
}

/// Records only what a brief folder needs from now on: the outline of the trace, and the observations of groups.
pub(crate) fn keep_outline(kernel: &mut SimKernel) {
    kernel.keep_outline_of_trace();
    let records = &mut kernel.observer_mut().records;
    let observed = records.record.take().unwrap_or_default();
    records.of_groups = Some(observed.into_iter().filter(|(.., obs)| is_of_group(obs)).collect());
}

/// Drops what has been recorded.
pub(crate) fn forget(kernel: &mut SimKernel) {
    kernel.clear_trace();
    let observer = kernel.observer_mut();
    observer.records.record.iter_mut().for_each(|record| *record = Vec::new());
}

/// The trace and the observations of a run, for explaining its violations. `zero` is the start of its workload.
pub(crate) fn observations<'r>(kernel: &'r SimKernel, names: &'r Names, zero: Time) -> Observations<'r> {
    let records = &kernel.observer().records;
    let observed = records.record.as_deref().unwrap_or_default();
    Observations::of(kernel.trace(), observed, names, zero).with_unobserved(&records.lost_files, &records.refusals)
}

/// Lists the files of a broker that a fault is about to stop, if the run explains its violations.
pub(crate) fn list_files_before_stop(kernel: &mut SimKernel, node: NodeId) {
    if kernel.observer().records.landmarks.is_some() {
        let files = listing(kernel.disk(node));
        kernel.observer_mut().records.lost_files.before_stop(node, files);
    }
}

/// Notes what neither the trace nor an observation shows of a step: a broker's files, and a response that refuses a request.
pub(crate) fn note_step(observer: &mut Observer, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>) {
    if let Node::Broker(_) = step.machine {
        observer.records.lost_files.before_step(step.at, step.node, step.disk, matches!(event, Event::Start));
    }
    if let Event::Msg { conn, msg: Packet(message), .. } = event
        && let Message::Response { body, .. } = &**message
        && observer.open
    {
        observer.records.refusals.note(step.at, *conn, body, observer.checks.invariants.truth().names());
    }
}
