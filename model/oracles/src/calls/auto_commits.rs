//! `enable.auto.commit`: a client commits what its application has processed, no more and no less, and before it gives up a partition.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, SortedMap, Span, Time};

/// A late timer has fired before so many further heartbeats are answered, and a commit that waited behind another is answered too.
const HEARTBEATS: u8 = 4;

/// What the application of a member with automatic commits does or learns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AutoCommitCall {
    /// The commit with this id has begun.
    Begun(u32),
    /// A commit has failed.
    Failed,
    /// The member has lost this partition, or its position in it.
    Lost(TopicIdPartition),
    /// The application has processed the records that it took, and polls again.
    Processed,
    /// The member is in a rebalance, after which its interval begins anew.
    Rebalancing,
    /// The member gives up this partition.
    Revoked(TopicIdPartition),
    /// The commit with this id has succeeded.
    Succeeded(u32),
    /// The application has taken the records of a partition below this offset.
    Taken(TopicIdPartition, i64),
}

type Offsets = IndexedMap<TopicIdPartition, i64>;
/// A partition, an offset, and the predicate of a sentence about the member.
type Finding = Result<(), (TopicIdPartition, i64, String)>;

#[derive(Default)]
pub(super) struct AutoCommits {
    /// The ends of the records that the application works on, and of those that it has processed.
    taken: Offsets,
    processed: Offsets,
    /// What was processed since the last failed commit.
    untried: Offsets,
    /// What each commit without an outcome must store.
    begun: SortedMap<u32, Offsets>,
    due: Option<Due>,
    /// Whether a commit has no response yet. It may be at a former coordinator, while the new one answers heartbeats.
    pub(super) is_in_flight: bool,
}

/// What the next periodic commit must store.
struct Due {
    offsets: Offsets,
    since: Time,
    /// The heartbeats that were answered after the interval. Those beyond [`HEARTBEATS`] count only after a poll.
    heartbeats: u8,
}

fn require_stored(offsets: &Offsets, stored: &impl Fn(TopicIdPartition) -> Option<i64>, occasion: &str) -> Finding {
    let Some((&id, &offset)) = offsets.iter().find(|(id, offset)| stored(**id) < Some(**offset)) else { return Ok(()) };
    let acknowledged = stored(id).map_or("none".to_owned(), |stored| format!("offset {stored}"));
    Err((
        id,
        offset,
        format!(
            "{occasion}: it has processed the records below offset {offset}, and the coordinator has acknowledged {acknowledged}"
        ),
    ))
}

impl AutoCommits {
    /// `stored` gives the last offset that a coordinator has acknowledged to the member.
    pub(super) fn call(&mut self, call: AutoCommitCall, stored: &impl Fn(TopicIdPartition) -> Option<i64>) -> Finding {
        match call {
            AutoCommitCall::Begun(id) => {
                self.begun.insert(id, self.processed.clone());
                if let Some((&id, &offset)) = self.taken.iter().next() {
                    return Err((
                        id,
                        offset,
                        format!(
                            "commits automatically while its application works on the records below offset {offset}"
                        ),
                    ));
                }
            }
            // A commit leaves out what an earlier one has, so it depends on that one's success.
            AutoCommitCall::Failed => (self.begun, self.untried, self.due) = Default::default(),
            AutoCommitCall::Lost(id) => self.forget(id),
            AutoCommitCall::Processed => {
                for (&id, &offset) in &self.taken {
                    self.untried.insert(id, offset);
                    self.processed.insert(id, offset);
                }
                // Unlike `clear`, this keeps the map's memory for the next poll.
                self.taken.retain(|_, _| false);
                self.note_poll();
            }
            AutoCommitCall::Rebalancing => self.due = None,
            AutoCommitCall::Revoked(id) => {
                let own = Offsets::from_iter(self.untried.get(&id).map(|offset| (id, *offset)));
                self.forget(id);
                require_stored(&own, stored, "gives up the partition without an automatic commit")?;
            }
            AutoCommitCall::Succeeded(id) => {
                require_stored(
                    &self.begun.remove(&id).unwrap_or_default(),
                    stored,
                    "is told that an automatic commit has succeeded",
                )?;
            }
            AutoCommitCall::Taken(id, offset) => _ = self.taken.insert(id, offset),
        }
        Ok(())
    }

    /// A commit was refused or has lost its connection, so it may be stored late.
    pub(super) fn disturb(&mut self) {
        (self.due, self.is_in_flight) = (None, false);
    }

    /// A heartbeat was answered. Heartbeats share their connection with commits, so they show that a commit could have been made,
    /// however long the member or its coordinator was paused.
    pub(super) fn heartbeat(
        &mut self,
        at: Time,
        interval: Span,
        stored: &impl Fn(TopicIdPartition) -> Option<i64>,
    ) -> Finding {
        if self.is_in_flight {
            return Ok(());
        }
        let due = self.due.get_or_insert_with(|| Due { offsets: self.processed.clone(), since: at, heartbeats: 0 });
        due.heartbeats += u8::from(at.since(due.since) > interval && due.heartbeats != HEARTBEATS);
        if self.taken.is_empty() {
            self.note_poll();
        }
        let Some(due) = self.due.take_if(|due| due.heartbeats > 2 * HEARTBEATS) else { return Ok(()) };
        require_stored(&due.offsets, stored, "does not commit after auto.commit.interval.ms")
    }

    fn note_poll(&mut self) {
        self.due.iter_mut().filter(|due| due.heartbeats == HEARTBEATS).for_each(|due| due.heartbeats += 1);
    }

    fn forget(&mut self, id: TopicIdPartition) {
        let all = [&mut self.taken, &mut self.processed, &mut self.untried].into_iter().chain(self.begun.values_mut());
        all.chain(self.due.as_mut().map(|due| &mut due.offsets)).for_each(|offsets| _ = offsets.remove(&id));
    }
}

#[cfg(test)]
mod tests {
    use tribunal_common::METADATA_LOG as ID;

    use super::AutoCommitCall::*;
    use super::*;

    /// Whether all holds if the application has processed the records below 5, and then come these calls and heartbeats.
    fn holds(stored: i64, calls: &[AutoCommitCall], heartbeats: u64) -> bool {
        let (mut commits, stored) = (AutoCommits::default(), &|_| Some(stored));
        [Taken(ID, 5), Processed].iter().chain(calls).all(|call| commits.call(*call, stored).is_ok())
            && (0..heartbeats).all(|at| commits.heartbeat(Time(at), Span(10), stored).is_ok())
    }

    #[test]
    fn a_retried_commit_does_not_replace_a_newer_one() {
        let calls = [Begun(0), Taken(ID, 8), Processed, Begun(1), Succeeded(0), Succeeded(1)];
        assert!(holds(8, &calls, 0) && holds(5, &calls[..5], 0) && !holds(5, &calls, 0));
    }

    #[test]
    fn no_commit_begins_while_the_application_works() {
        assert!(!holds(8, &[Taken(ID, 8), Begun(0)], 0));
    }

    #[test]
    fn a_revocation_follows_a_commit_unless_that_has_failed() {
        assert!(holds(5, &[Revoked(ID)], 0) && holds(4, &[Failed, Revoked(ID)], 0) && holds(4, &[Lost(ID)], 99));
        assert!(!holds(4, &[Revoked(ID)], 0) && !holds(5, &[Failed, Taken(ID, 8), Processed, Revoked(ID)], 0));
    }

    #[test]
    fn a_member_that_polls_commits_after_its_interval_even_if_an_earlier_commit_has_failed() {
        assert!(holds(4, &[], 18) && holds(5, &[], 99) && holds(4, &[Taken(ID, 8)], 99));
        assert!(!holds(4, &[], 19) && !holds(4, &[Failed], 19));
    }
}
