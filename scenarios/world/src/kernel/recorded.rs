//! Feeds the recording of a run from its kernel.

use tribunal_contract::{Event, NodeId, Time};
use tribunal_model::Names;
use tribunal_protocol::Message;
use tribunal_sim::Step;

use super::SimKernel;
use crate::kernel::observer::Observer;
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};
use crate::recording::explain::{Observations, listing};
use crate::recording::series::Series;
use crate::recording::spool::Contents;

/// What the kernel has recorded since [`forget`].
pub(crate) fn contents(kernel: &SimKernel) -> Contents<'_> {
    let observer = kernel.observer();
    Contents {
        trace: kernel.trace(),
        trace_hash: kernel.trace_hash(),
        observed: observer.records.record.as_deref().unwrap_or_default(),
        inferred: &[],
        series: observer.records.series.as_ref(),
        history: &observer.checks.history,
        ends: &observer.clients.ends,
        waits: None,
        may_compress: true,
    }
}

/// Drops what has been recorded.
pub(crate) fn forget(kernel: &mut SimKernel) {
    kernel.clear_trace();
    let observer = kernel.observer_mut();
    observer.records.record.iter_mut().for_each(|record| *record = Vec::new());
    observer.records.series.iter_mut().for_each(Series::clear);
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
