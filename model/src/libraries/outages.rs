//! served-in-time: a library goes on with the other brokers while some are stopped.
//!
//! The bounds after the last fault miss a client that waits for a stopped broker, because that broker has then returned.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};

use crate::ExcuseUses;
use crate::excuses::clients::SilentHost;

/// The time for back-offs, which reach 10 s in librdkafka.
const BACKOFFS: Span = Span::from_secs(15);
/// The assignments of a member that one stray rebalance explains, if it is cooperative.
const SPARE_ASSIGNMENTS: u32 = 2;

/// A time in which some brokers are stopped, no leader changes, and all other nodes are undisturbed.
#[derive(Clone, Debug, Default)]
pub struct Outage {
    /// Its start.
    pub since: Time,
    /// Its length so far.
    pub lasts: Span,
    /// The names of the stopped brokers.
    pub stopped: Vec<String>,
    /// Whether the host of one does not even refuse connections.
    pub is_silent: bool,
    /// The high watermarks of the partitions that have a leader.
    pub ends: BTreeMap<TopicIdPartition, i64>,
    /// Whether every group has a coordinator that can write.
    pub serves_groups: bool,
    /// Whether every transaction has one, and every partition accepts writes.
    pub serves_transactions: bool,
}

/// How long a client may stand still after a broker has stopped.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts(Span);

impl Timeouts {
    /// The time for a request to the stopped broker, one for metadata, and one to its successor, in whole seconds. `more` is
    /// for the client's other waits, such as the end of a session.
    pub fn new(request_timeout: Span, backoff: Span, more: Span) -> Timeouts {
        let all = request_timeout.times(3) + BACKOFFS.max(backoff.times(3)) + more;
        Timeouts(Span::from_secs(all.as_millis().div_ceil(1_000)))
    }
}

/// What a client, or all members of a group, have waited for during one outage. Times count from its start.
///
/// Each `check` returns what is wrong, and only the first violation of a run is returned.
#[derive(Debug, Default)]
pub struct OutageProgress {
    outage: Outage,
    /// The high watermark of each partition when it was first seen after the last progress there.
    unread: BTreeMap<TopicIdPartition, (i64, Span)>,
    /// When a producer was first seen to wait after its last success.
    waits_since: Option<Span>,
    /// When the members were first seen after the last one had opened, and their assignments since the group had to be stable.
    complete_since: Option<Span>,
    assignments: BTreeMap<NodeId, u32>,
    /// The part of those that came after the further time for a silent host.
    late_assignments: BTreeMap<NodeId, u32>,
    silent_host: SilentHost,
    is_reported: bool,
}

impl OutageProgress {
    /// A poll has returned a record.
    pub fn polled(&mut self, partition: TopicIdPartition) {
        self.unread.remove(&partition);
    }

    /// A client was opened, so its group may rebalance.
    pub fn opened(&mut self) {
        self.complete_since = None;
    }

    /// A member has got an assignment.
    pub fn assigned(&mut self, member: NodeId) {
        *self.assignments.entry(member).or_default() += 1;
        *self.late_assignments.entry(member).or_default() += 1;
    }

    /// A send or the end of a transaction has succeeded, or the producer waits for its next record.
    pub fn served(&mut self) {
        self.waits_since = None;
    }

    /// Takes the present state of the outage, before the checks.
    pub fn follow(&mut self, outage: &Outage) {
        if self.outage.since != outage.since {
            *self = OutageProgress { is_reported: self.is_reported, ..OutageProgress::default() };
        }
        self.outage.clone_from(outage);
    }

    /// A transactional producer must go on.
    pub fn check_transactions(&mut self, name: &str, timeouts: Timeouts, uses: &ExcuseUses) -> Option<String> {
        let now = self.outage.serves_transactions.then_some(self.outage.lasts)?;
        let waited = now - *self.waits_since.get_or_insert(now);
        let bound = self.exceeded(waited, timeouts, uses)?;
        self.report(&format!(
            "{name} has ended no transaction for {bound:?}, although its coordinator and all partitions have leaders"
        ))
    }

    /// A group must become stable.
    pub fn check_rebalances(&mut self, name: &str, timeouts: Timeouts, uses: &ExcuseUses) -> Option<String> {
        let unchanged = self.outage.lasts - *self.complete_since.get_or_insert(self.outage.lasts);
        if unchanged <= timeouts.0 {
            self.assignments.clear();
        }
        let counted = if unchanged <= SilentHost::bound(timeouts.0, self.outage.is_silent) {
            self.late_assignments.clear();
            &self.assignments
        } else {
            &self.late_assignments
        };
        counted.values().find(|count| **count > SPARE_ASSIGNMENTS)?;
        self.exceeded(unchanged, timeouts, uses)?;
        let seconds = unchanged.as_millis() / 1_000;
        self.report(&format!("{name} keeps rebalancing, although no member and no leader has changed for {seconds} s"))
    }

    /// A reader must poll some of the records that a partition has beyond its `position`.
    pub fn check_reads(
        &mut self,
        name: &str,
        (topic, id, position): (&str, TopicIdPartition, i64),
        timeouts: Timeouts,
        uses: &ExcuseUses,
    ) -> Option<String> {
        let present_end = *self.outage.ends.get(&id)?;
        let (end, since) = *self.unread.entry(id).or_insert((present_end, self.outage.lasts));
        if position >= end {
            self.unread.remove(&id);
            return None;
        }
        let (bound, index) = (self.exceeded(self.outage.lasts - since, timeouts, uses)?, id.partition);
        self.report(&format!(
            "{name} has read nothing of {topic}/{index} for {bound:?}, although its leader has new records"
        ))
    }

    /// The bound that a wait has exceeded without an excuse.
    fn exceeded(&mut self, waited: Span, timeouts: Timeouts, uses: &ExcuseUses) -> Option<Span> {
        self.silent_host.exceeded(waited, timeouts.0, self.outage.is_silent, uses)
    }

    fn report(&mut self, what: &str) -> Option<String> {
        let is_first = !std::mem::replace(&mut self.is_reported, true);
        is_first.then(|| format!("without {}, {what}", self.outage.stopped.join(" and ")))
    }
}
