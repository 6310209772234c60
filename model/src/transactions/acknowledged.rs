//! What was acknowledged to producers: the records of a transaction that counts as committed stay committed.

use tribunal_common::{ClientObs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{IndexedMap, NodeId, SortedSet};

use super::ledger::Ledger;

/// A record.
type Place = (TopicIdPartition, i64);

/// The acknowledged records of transactions.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Acknowledged {
    /// The records of each producer's present transaction.
    sent: IndexedMap<NodeId, Vec<Place>>,
    /// The records of transactions that count as committed, and whose marker is not in the log yet.
    committed: SortedSet<Place>,
}

impl Acknowledged {
    /// Takes in a report of a producer. Returns a record of its committed transaction that is aborted, if there is one.
    pub(super) fn observe(
        &mut self,
        node: NodeId,
        obs: &ClientObs,
        ledgers: &IndexedMap<TopicIdPartition, Ledger>,
    ) -> Option<Place> {
        match obs {
            ClientObs::TransactionBegun { .. } => {
                self.sent.insert(node, Vec::new());
            }
            ClientObs::Acknowledged { partition, offset, .. } if *offset >= 0 => {
                if let Some(sent) = self.sent.get_mut(&node) {
                    sent.push((*partition, *offset));
                }
            }
            ClientObs::TransactionEnded { outcome, .. } => {
                let sent = self.sent.remove(&node).filter(|_| *outcome == TransactionOutcome::Committed)?;
                let mut aborted = None;
                for place in sent {
                    match ledgers.get(&place.0).and_then(|ledger| ledger.outcome(place.1)).flatten() {
                        Some(true) => {}
                        Some(false) => aborted = aborted.or(Some(place)),
                        None => {
                            self.committed.insert(place);
                        }
                    }
                }
                return aborted;
            }
            _ => {}
        }
        None
    }

    /// A transaction of this partition has ended. Returns the offset of a record that counts as committed and is aborted, if
    /// there is one.
    pub(super) fn ended(&mut self, partition: TopicIdPartition, ledger: &Ledger) -> Option<i64> {
        let waiting = self.committed.range((partition, i64::MIN)..=(partition, i64::MAX));
        let known = waiting.filter_map(|(_, offset)| Some((*offset, ledger.outcome(*offset).flatten()?)));
        let known: Vec<(i64, bool)> = known.collect();
        for (offset, _) in &known {
            self.committed.remove(&(partition, *offset));
        }
        known.iter().find(|(_, committed)| !committed).map(|(offset, _)| *offset)
    }
}
