//! What the producer remembers of a long list of partitions that all wait for their brokers.

use tribunal_contract::NodeId;

/// The beginning of the list of ready partitions, in which no partition could be sent when it was last examined.
///
/// Thousands of partitions may wait for a few brokers while further records come. Only those brokers have to be asked again then.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(super) struct Examined {
    /// The number of partitions.
    pub(super) len: usize,
    /// Their leaders, each once, in the order of the list.
    pub(super) leaders: Vec<NodeId>,
    /// Whether one of them has no leader.
    pub(super) lacks_leader: bool,
    /// The leader that was last found to take no request.
    pub(super) busy_leader: Option<NodeId>,
}

impl Examined {
    /// Notes that a partition waits for this broker.
    pub(super) fn waits_for(&mut self, leader: NodeId) {
        self.busy_leader = Some(leader);
        if !self.leaders.contains(&leader) {
            self.leaders.push(leader);
        }
    }
}
