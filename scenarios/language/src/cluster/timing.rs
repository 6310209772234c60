//! The key `timing`, by which stored plans keep their traces.

use crate::cluster::Cluster;
use crate::syntax::units::word_value;

/// How a run starts, and how its clients wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Timing {
    /// As in plans without the key: topics may be placed before every broker is up, periodic timers count from the start of
    /// their process, and group members read on without their coordinator.
    Legacy,
    /// As in a cluster that has been running for a while, with members that stall where Java's do.
    Settled,
}

word_value! {
    Timing, "\"settled\" or \"legacy\"", { "legacy" => Timing::Legacy, "settled" => Timing::Settled };
}

impl Cluster {
    /// Whether its timing is [`Timing::Settled`].
    pub fn is_settled(&self) -> bool {
        self.timing != Some(Timing::Legacy)
    }
}
