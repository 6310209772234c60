//! Decides whether the windows of a partition say all that the whole partition would.
//!
//! Windows share no value. So the validations compare records of two windows only where a client passes from one to the other,
//! and where they ask whether anybody has read a later record. Nothing can be found there if every producer's records are in
//! the windows in the order of their sends, every consumer goes on with the next offset, and no record is left unread.
//! Anything else is no anomaly yet: the partition is then judged whole.

use tribunal_contract::{IndexedMap, NodeId};

use super::analysis::Analysis;
use super::op::OpKind;

/// Where each client has left the windows so far.
#[derive(Default)]
pub(super) struct Seams {
    /// The number of windows that were followed.
    windows: usize,
    /// The last send of each producer, of those whose records are known to be in the log.
    sends: IndexedMap<NodeId, Last>,
    /// The last poll of each consumer, by the number of its assignments before it. An assignment starts over at any offset.
    polls: IndexedMap<(NodeId, u32), Last>,
    /// Whether a window so far has an acknowledged record that is neither read nor deleted.
    has_unread_record: bool,
}

/// The last operation of a client in the windows so far.
#[derive(Clone, Copy)]
struct Last {
    window: usize,
    /// Its number in the whole history.
    number: u64,
    /// The offset of a poll. `None` for a send.
    offset: Option<i64>,
}

impl Last {
    /// Whether a client may go on with `next` without a validation having anything to compare across two windows.
    fn leads_to(self, next: Last) -> bool {
        let is_next_offset = self.offset.map(|offset| offset + 1) == next.offset;
        self.window == next.window || self.number < next.number && is_next_offset
    }
}

impl Seams {
    /// Takes the next window. Returns whether it continues the earlier ones plainly.
    pub(super) fn follow(&mut self, analysis: &Analysis) -> bool {
        if self.has_unread_record {
            return false;
        }
        self.windows += 1;
        self.has_unread_record = analysis.acks.iter().any(|ack| !ack.is_read && !analysis.is_record_deleted(ack));
        self.follow_producers(analysis) && self.follow_consumers(analysis)
    }

    fn follow_producers(&mut self, analysis: &Analysis) -> bool {
        let values = analysis.history.values();
        let mut is_in_log = vec![false; values.len() + 1];
        for (_, _, value) in &analysis.known {
            is_in_log[values.place(*value)] = true;
        }
        for (number, op) in analysis.history.numbered_ops() {
            let OpKind::Send { value, .. } = op.kind else { continue };
            if !is_in_log[values.place(value)] {
                continue;
            }
            let send = Last { window: self.windows, number, offset: None };
            if self.sends.insert(op.node, send).is_some_and(|last| !last.leads_to(send)) {
                return false;
            }
        }
        true
    }

    fn follow_consumers(&mut self, analysis: &Analysis) -> bool {
        let mut assignments: IndexedMap<NodeId, u32> = IndexedMap::new();
        for (number, op) in analysis.history.numbered_ops() {
            match op.kind {
                OpKind::Assigned { .. } => *assignments.entry(op.node).or_default() += 1,
                OpKind::Polled { offset, .. } => {
                    let assignment = assignments.get(&op.node).copied().unwrap_or(0);
                    let poll = Last { window: self.windows, number, offset: Some(offset) };
                    if self.polls.insert((op.node, assignment), poll).is_some_and(|last| !last.leads_to(poll)) {
                        return false;
                    }
                }
                _ => {}
            }
        }
        true
    }
}
