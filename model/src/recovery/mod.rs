//! What must be true again some time after the cluster was healed. The world keeps the run going until these checks are decided.

mod clients;
mod groups;

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, Span, Time};

pub use self::clients::{Behind, Standstill};
pub use self::groups::{GroupReader, Lag};
use crate::{Names, Property, Violation};

/// The time that a coordinator gets to abort a transaction after it has found that its timeout is over.
const ABORTS_WITHIN: Span = Span::from_secs(5);

/// Whether every replica of a partition is in its ISR, except for those on brokers that are meant to be `down`.
pub fn is_in_sync(state: Option<&PartitionState>, down: &[NodeId]) -> bool {
    state.is_some_and(|state| out_of_sync(state).all(|id| down.contains(&NodeId(id as u32))))
}

fn out_of_sync(state: &PartitionState) -> impl Iterator<Item = i32> {
    state.replicas.iter().copied().filter(|id| !state.isr.contains(id))
}

/// A moment after the healing.
#[derive(Clone, Copy, Debug)]
pub struct Recovery<'a> {
    healed: Time,
    now: Time,
    names: &'a Names,
}

impl<'a> Recovery<'a> {
    /// The moment `now`.
    pub fn new(healed: Time, now: Time, names: &'a Names) -> Recovery<'a> {
        Recovery { healed, now, names }
    }

    /// The violation of a partition that was not [in sync](is_in_sync) within its bound.
    pub fn not_in_sync(self, id: TopicIdPartition, state: Option<&PartitionState>, within: Span) -> Violation {
        let missing = Vec::from_iter(state.into_iter().flat_map(out_of_sync));
        let (called, who) = (self.names.of_partition(id), self.names.of_brokers(&missing));
        let detail = format!("{called}: not in sync {within:?} after the cluster was healed: {who}");
        Violation::new(Property::NoProgress, Some(id), self.now, detail)
    }

    /// Checks an outbox that still has messages.
    pub fn check_outbox(self, node: NodeId, within: Span) -> Option<Violation> {
        (self.now >= self.healed + within).then(|| {
            let what = format!("{} has messages to send or report", self.names.of_node(node));
            Violation { node: Some(node), ..self.overdue(Property::OutboxStuck, &what, within) }
        })
    }

    /// Checks a polled last stable offset. No transaction has begun after `idle_since`, and coordinators look for expired ones
    /// at every `abort_interval`.
    pub fn check_stable_offset(
        self,
        (id, stable, high_watermark): (TopicIdPartition, i64, i64),
        idle_since: Time,
        timeout: Span,
        abort_interval: Span,
    ) -> Option<Violation> {
        (stable < high_watermark && self.now > idle_since + timeout + abort_interval + ABORTS_WITHIN).then(|| {
            let detail = format!(
                "{}: the last stable offset stays at {stable} of {high_watermark} for longer than the transaction timeout of {timeout:?}",
                self.names.of_partition(id)
            );
            Violation::new(Property::HangingTransaction, Some(id), self.now, detail)
        })
    }

    fn overdue(self, property: Property, what: &str, within: Span) -> Violation {
        let detail =
            format!("{what}, {within:?} after the cluster was healed at {} s", self.names.seconds(self.healed));
        Violation::new(property, None, self.now, detail)
    }
}
