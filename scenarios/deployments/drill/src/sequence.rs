//! What the search of the whole cluster has found, in the form in which a row repeats it.

use tribunal_explain::Harm;
use tribunal_language::{Cluster, Target as Nodes};

use crate::placement::Internal;
use crate::search::Action;

/// Faults, which all last until the last one has happened.
#[derive(Clone, PartialEq)]
pub(crate) struct Sequence {
    pub(crate) faults: Vec<(Action, Hit)>,
    /// Whether the first zone to fail also returns first.
    pub(crate) returns_in_order: bool,
    /// Whether the dedicated controllers stay up, because their zones are not known.
    pub(crate) spares_controllers: bool,
    /// Whether the row's groups are down during the faults, so that they ask for their offsets afterwards.
    pub(crate) restarts_groups: bool,
}

impl Sequence {
    /// One with each kind of fault, which stands for the search until it has run.
    pub(crate) fn example(cluster: &Cluster) -> Sequence {
        let faults = match cluster.racks.first().cloned().map(Hit::Zone) {
            Some(zone) => vec![(Action::Isolation, zone.clone()), (Action::PowerLoss, zone)],
            None => vec![(Action::PowerLoss, Hit::Broker { id: 1, target: Nodes::Broker(1) })],
        };
        Sequence { faults, returns_in_order: false, spares_controllers: false, restarts_groups: false }
    }
}

/// What a fault hits.
#[derive(Clone, PartialEq)]
pub(crate) enum Hit {
    /// The broker with this id in the search, and the target that stands for it in a scenario.
    Broker {
        id: u32,
        target: Nodes,
    },
    Zone(String),
}

impl Hit {
    pub(crate) fn zone(&self) -> Option<&str> {
        match self {
            Hit::Broker { .. } => None,
            Hit::Zone(zone) => Some(zone),
        }
    }
}

/// How a row of the search differs from the others.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Sought {
    /// The only harm that counts in it.
    pub(crate) harm: Harm,
    /// The internal topic that it asks about. Its probes then replace the user's topics, whose own harm would hide theirs.
    pub(crate) internal: Option<Internal>,
    /// Whether the user's release has eligible leader replicas (KIP-966).
    pub(crate) has_eligible_leaders: bool,
}
