//! The links that a fault of the network concerns.

use tribunal_contract::NodeId;
use tribunal_language::internal::{Cut, Direction, Target};
use tribunal_server::faults::End;
use tribunal_world::shaped;

use crate::judge::Judge;

impl Judge {
    /// The ends that a target means. All clients are one end, and so are those with one `client.id`.
    pub(crate) fn ends(&self, target: &Target, subject: Option<i32>, chance: u64) -> Vec<End> {
        match target {
            Target::Clients => vec![End::Clients],
            Target::App(id) => vec![End::client(id.as_bytes())],
            target => self.resolve(target, subject, chance).into_iter().map(End::Broker).collect(),
        }
    }

    /// The directions that a cut severs.
    pub(crate) fn severed(&self, cut: &Cut, subject: Option<i32>, chance: u64) -> Vec<(End, End)> {
        let groups: Vec<Vec<End>> = match (&cut.isolate, &cut.groups) {
            (Some(target), _) => {
                let isolated = self.ends(target, subject, chance);
                let clients = cut.clients.then_some(End::Clients);
                let others = self.brokers.iter().copied().map(End::Broker).chain(clients);
                let others = others.filter(|end| !isolated.contains(end)).collect();
                vec![isolated, others]
            }
            (None, Some(groups)) => groups
                .iter()
                .map(|group| group.iter().flat_map(|target| self.ends(target, subject, chance)).collect())
                .collect(),
            (None, None) => {
                let Some(shape) = cut.shape else { return Vec::new() };
                let mut brokers: Vec<NodeId> = self.brokers.iter().map(|id| NodeId(*id as u32)).collect();
                let turn = (chance % brokers.len().max(1) as u64) as usize;
                brokers.rotate_left(turn);
                let end = |node: NodeId| End::Broker(node.0 as i32);
                return shaped(shape, brokers).into_iter().map(|(from, to)| (end(from), end(to))).collect();
            }
        };
        let mut links = Vec::new();
        for (i, group) in groups.iter().enumerate() {
            for (j, other) in groups.iter().enumerate() {
                let passes = match cut.direction {
                    Direction::Both => false,
                    // The first group can still send to the others.
                    Direction::In => i == 0 || j != 0,
                    Direction::Out => i != 0,
                };
                if i != j && !passes {
                    links.extend(group.iter().flat_map(|&from| other.iter().map(move |&to| (from, to))));
                }
            }
        }
        links.retain(|(from, to)| from != to);
        links.sort_unstable();
        links.dedup();
        links
    }
}

/// The directions between each of one list and each of another, both ways.
pub(crate) fn between(a: &[End], b: &[End]) -> Vec<(End, End)> {
    let pairs = a.iter().flat_map(|&a| b.iter().map(move |&b| (a, b))).filter(|(a, b)| a != b);
    let mut links: Vec<(End, End)> = pairs.flat_map(|(a, b)| [(a, b), (b, a)]).collect();
    links.sort_unstable();
    links.dedup();
    links
}
