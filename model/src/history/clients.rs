//! What is known of each client from all its operations, whichever partitions they are about.

use tribunal_common::TransactionOutcome;
use tribunal_contract::{IndexedMap, NodeId, Time};

use super::op::OpKind;
use super::packed::Entry;

/// The clients of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients(IndexedMap<NodeId, Client>);

#[derive(Clone, Debug, Default)]
struct Client {
    last_send: Option<LastSend>,
    /// The number of operations in the history when its process last ended.
    stopped: Option<u64>,
    /// The numbers of the sends whose id is below that of the send before.
    renumbered: Vec<u64>,
    /// The numbers of those sends, and of each first send after the end of a process.
    restarted: Vec<u64>,
    /// Whether its open transaction has an acknowledged record. `None` if it has no open transaction.
    transaction_has_record: Option<bool>,
    /// Whether a record of it was acknowledged, outside of a transaction or in one that has committed.
    has_acknowledgement: bool,
    last_poll: Time,
}

#[derive(Clone, Copy, Debug)]
struct LastSend {
    id: u64,
    /// Its number in the history.
    number: u64,
}

impl Clients {
    #[inline]
    pub(super) fn observe(&mut self, Entry { number, op }: &Entry) {
        let client = self.0.entry(op.node).or_default();
        match op.kind {
            OpKind::Send { id, .. } => client.send(LastSend { id, number: *number }),
            OpKind::Acknowledged { .. } => match &mut client.transaction_has_record {
                Some(has_record) => *has_record = true,
                None => client.has_acknowledgement = true,
            },
            OpKind::Polled { .. } => client.last_poll = op.at,
            OpKind::TransactionBegun { .. } => client.transaction_has_record = Some(false),
            OpKind::TransactionEnded { outcome, .. } => {
                let has_record = client.transaction_has_record.take() == Some(true);
                client.has_acknowledgement |= has_record && outcome == TransactionOutcome::Committed;
            }
            OpKind::Assigned { .. } | OpKind::Failed { .. } | OpKind::Reset { .. } | OpKind::Retried { .. } => {}
        }
    }

    /// The process of a client has ended when the history had so many operations.
    pub(super) fn note_stop(&mut self, node: NodeId, operations: u64) {
        self.0.entry(node).or_default().stopped = Some(operations);
    }

    pub(super) fn has_send(&self, except: NodeId) -> bool {
        self.0.iter().any(|(node, client)| *node != except && client.last_send.is_some())
    }

    pub(super) fn has_acknowledgement(&self, except: NodeId) -> bool {
        self.0.iter().any(|(node, client)| *node != except && client.has_acknowledgement)
    }

    /// The time of a client's last poll that returned a record. The time 0 if it has none.
    pub(super) fn last_poll(&self, node: NodeId) -> Time {
        self.0.get(&node).map_or(Time(0), |client| client.last_poll)
    }

    /// How often the ids of a producer have begun again, up to the operation with this number.
    pub(super) fn renumberings(&self, node: NodeId, number: u64) -> u32 {
        self.0.get(&node).map_or(0, |client| count_up_to(&client.renumbered, number))
    }

    /// How often a producer has sent with ids that began again or from a new process, up to the operation with this number.
    pub(super) fn restarts(&self, node: NodeId, number: u64) -> u32 {
        self.0.get(&node).map_or(0, |client| count_up_to(&client.restarted, number))
    }
}

impl Client {
    fn send(&mut self, send: LastSend) {
        let is_renumbered = self.last_send.is_some_and(|last| send.id < last.id);
        let after_last_send = self.last_send.map_or(send.number, |last| last.number + 1);
        let has_stopped = self.stopped.is_some_and(|stopped| after_last_send <= stopped);
        if is_renumbered {
            self.renumbered.push(send.number);
        }
        if is_renumbered || has_stopped {
            self.restarted.push(send.number);
        }
        self.last_send = Some(send);
    }
}

fn count_up_to(ascending: &[u64], last: u64) -> u32 {
    ascending.partition_point(|number| *number <= last) as u32
}
