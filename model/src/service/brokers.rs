//! A part of follower-rejoins: a broker that the controller can reach does not stay fenced. Its replicas would stay out of
//! every ISR, and nobody could ask why.

use tribunal_contract::{NodeId, SortedMap, Time};

use super::{Limits, Look, Scene, ending, rounded, violation};
use crate::{Property, Violation};

#[derive(Clone, Debug, Default)]
pub(super) struct Brokers {
    /// The brokers that are fenced, each with the first look that found it so.
    fenced: SortedMap<NodeId, Time>,
}

impl Brokers {
    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits) -> Option<Violation> {
        let mut late = None;
        for (broker, node) in (0..).map(NodeId).zip(&look.truth.nodes) {
            if !node.inactive || node.stopping {
                self.fenced.remove(&broker);
                continue;
            }
            let found = *self.fenced.entry(broker).or_insert(look.now);
            let Some(calm) = look.calm_with_controller([broker]) else { continue };
            let lasts = look.now.since(calm.max(found));
            if lasts > limits.unfence {
                late = late.or(Some((broker, calm.max(found), rounded(lasts))));
            }
        }
        late.map(|(broker, since, lasts)| {
            let who = look.truth.names.of_node(broker);
            let detail = format!("{who} is still fenced, and nothing has kept it from the controller for {lasts:?}");
            ending(
                violation(Property::FollowerRejoins, None, look.now, broker, detail),
                since,
                "can reach the controller, and stays fenced",
            )
        })
    }
}
