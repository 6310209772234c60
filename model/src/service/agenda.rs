//! The partitions that a periodic check must visit, so that an idle partition costs it nothing.

use tribunal_contract::{SortedSet, StableSort, Time};

use crate::Truth;
use crate::truth::{QUORUM, Version};

/// A partition is visited once after each of its changes, and whenever the check has asked for it. Partitions are known by
/// their indexes in the truth. The default agenda has them all.
#[derive(Clone, Debug, Default)]
pub(super) struct Agenda {
    /// The version of the truth at the last look.
    seen: Version,
    at_next_look: Vec<usize>,
    /// The partitions to visit at the first look after a time.
    deadlines: SortedSet<(Time, usize)>,
    /// By partition: its time among `deadlines`.
    deadline_of: Vec<Option<Time>>,
}

impl Agenda {
    /// Takes the partitions to visit now, in ascending order. The metadata log is never among them.
    pub(super) fn take(&mut self, now: Time, truth: &Truth) -> Vec<usize> {
        let mut due = truth.changes.since(self.seen);
        self.seen = truth.changes.now();
        due.append(&mut self.at_next_look);
        while let Some(&(deadline, partition)) = self.deadlines.first()
            && deadline < now
        {
            self.deadlines.pop_first();
            self.deadline_of[partition] = None;
            due.push(partition);
        }
        due.retain(|partition| *partition != QUORUM);
        due.stable_sort();
        due.dedup();
        due
    }

    /// Asks for a visit at the next look.
    pub(super) fn revisit(&mut self, partition: usize) {
        self.at_next_look.push(partition);
    }

    /// Asks for a visit at the first look after `deadline`. Of two deadlines only the earlier one is kept, so the check must ask
    /// again at each visit.
    pub(super) fn revisit_after(&mut self, partition: usize, deadline: Time) {
        if self.deadline_of.len() <= partition {
            self.deadline_of.resize(partition + 1, None);
        }
        if let Some(known) = self.deadline_of[partition] {
            if known <= deadline {
                return;
            }
            self.deadlines.remove(&(known, partition));
        }
        self.deadline_of[partition] = Some(deadline);
        self.deadlines.insert((deadline, partition));
    }
}
