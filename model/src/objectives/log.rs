//! What the objectives have measured and the history does not show. A run's files take it from here, so that each figure has
//! one value.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_protocol::Str;

use super::{Objectives, PROMPT, Wait};

/// A client, the number of a record within it, and the time at which that entered a batch. A restarted client repeats its numbers.
type Send = (NodeId, u64, Time);

/// The waits of a run that are no difference of two times in its history.
#[derive(Clone, Debug, Default)]
pub struct WaitLog {
    /// Since when each record has waited that was due before it entered a batch.
    pub due: SortedMap<Send, Time>,
    /// When the client stopped, for each send that had no outcome by then.
    pub abandoned: SortedMap<Send, Time>,
    /// The waits that count like a send, in the order of their ends.
    pub others: Vec<OtherWait>,
    /// The outages of at least 0.5 s. Those of one partition may overlap.
    pub outages: Vec<Wait>,
    /// The time from which the deliveries to each of these groups are measured.
    pub group_starts: SortedMap<Str, Time>,
}

/// A wait that is no send, and that is too long to be prompt or available.
#[derive(Clone, Copy, Debug)]
pub struct OtherWait {
    /// The client.
    pub node: NodeId,
    /// Whether it waited for the commit of a transaction. Otherwise a record was due and was never sent.
    pub is_commit: bool,
    /// The partition of the client's last send.
    pub partition: TopicIdPartition,
    /// When the wait began.
    pub since: Time,
    /// When it ended.
    pub until: Time,
}

impl WaitLog {
    #[inline]
    pub(super) fn add_outage(&mut self, partition: TopicIdPartition, since: Time, until: Time) {
        let length = until.since(since);
        if length >= PROMPT {
            // Each send that fails during an outage reports it again.
            self.outages.pop_if(|last| (last.partition, last.since) == (partition, since));
            self.outages.push(Wait { partition, since, length });
        }
    }
}

impl Objectives {
    /// The log so far, without the starts of groups.
    pub fn log_so_far(&self) -> &WaitLog {
        &self.log
    }

    /// The time from which the deliveries to each of these groups are measured.
    pub fn group_starts(&self) -> &SortedMap<Str, Time> {
        &self.formed
    }

    /// Takes the log of a run that ends at `end`.
    pub fn take_log(&mut self, end: Time) -> WaitLog {
        self.complete_all(end);
        self.log.others.sort_unstable_by_key(|wait| (wait.until, wait.since, wait.node, wait.is_commit));
        WaitLog { group_starts: self.formed.clone(), ..std::mem::take(&mut self.log) }
    }
}
