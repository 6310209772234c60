//! The transactions and polls of clients that took long enough to explain a stall.

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, Time};

use super::pace::Pace;

/// Shorter ones are forgotten when they end.
pub(crate) const NOTICEABLE: Span = Span::from_millis(500);

pub(crate) struct Transaction {
    pub(crate) producer: NodeId,
    /// When it sent its first record to each partition.
    pub(crate) writes: SortedMap<TopicIdPartition, Time>,
    /// When its producer learned of its end, or began the next one.
    pub(crate) ended: Option<Time>,
}

impl Transaction {
    pub(crate) fn first_write(&self) -> Option<Time> {
        self.writes.values().copied().min()
    }
}

/// A member's work on the records of one poll.
#[derive(Clone, Copy)]
pub(crate) struct Poll {
    pub(crate) member: NodeId,
    pub(crate) at: Time,
    pub(crate) records: u64,
    pub(crate) ended: Option<Time>,
}

#[derive(Default)]
pub(crate) struct ClientWork {
    open: IndexedMap<NodeId, Transaction>,
    long_transactions: Vec<Transaction>,
    /// Each member of a group, with the poll that it works on.
    members: IndexedMap<NodeId, Option<Poll>>,
    long_polls: Vec<Poll>,
    /// The totals of all polls and writes, however short.
    pub(crate) pace: Pace,
}

impl ClientWork {
    /// Follows a client's observations, to know when each of its polls and transactions begins and ends.
    pub(crate) fn observe(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        match obs {
            ClientObs::PartitionsAssigned { .. } => _ = self.members.entry(node).or_default(),
            ClientObs::Acknowledged { partition, .. } => self.pace.acknowledged(at, *partition),
            ClientObs::Assigned { partition, .. } if !self.members.contains_key(&node) => {
                self.pace.assigned(node, *partition);
            }
            ClientObs::Polled { .. } => match self.members.get_mut(&node) {
                Some(Some(poll)) if poll.at == at => poll.records += 1,
                Some(poll) => {
                    let unfinished = poll.replace(Poll { member: node, at, records: 1, ended: None });
                    if let Some(unfinished) = unfinished {
                        self.pace.processed(unfinished.at..unfinished.at, node, unfinished.records);
                    }
                }
                None => self.pace.polled(at, node),
            },
            ClientObs::Processed { .. } => self.end_poll(at, node),
            ClientObs::Send { partition, .. } => {
                if let Some(open) = self.open.get_mut(&node) {
                    open.writes.entry(*partition).or_insert(at);
                }
            }
            ClientObs::TransactionBegun { .. } => {
                self.end_poll(at, node);
                self.end_transaction(at, node);
                self.open.insert(node, Transaction { producer: node, writes: SortedMap::new(), ended: None });
            }
            ClientObs::TransactionEnded { .. } => self.end_transaction(at, node),
            _ => {}
        }
    }

    pub(crate) fn end_poll(&mut self, at: Time, node: NodeId) {
        let Some(poll) = self.members.get_mut(&node).and_then(Option::take) else { return };
        self.pace.processed(poll.at..at, node, poll.records);
        if poll.at + NOTICEABLE <= at {
            self.long_polls.push(Poll { ended: Some(at), ..poll });
        }
    }

    fn end_transaction(&mut self, at: Time, node: NodeId) {
        let long =
            self.open.remove(&node).filter(|open| open.first_write().is_some_and(|first| first + NOTICEABLE <= at));
        self.long_transactions.extend(long.map(|open| Transaction { ended: Some(at), ..open }));
    }

    pub(crate) fn transactions(&self) -> impl Iterator<Item = &Transaction> {
        self.long_transactions.iter().chain(self.open.values())
    }

    pub(crate) fn polls(&self) -> impl Iterator<Item = &Poll> {
        self.long_polls.iter().chain(self.members.values().flatten())
    }
}
