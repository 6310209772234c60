//! no-progress: each of the workloads' own clients works again. New clients, such as the auditor, cannot show that.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};

use super::Recovery;
use crate::violation::counted;
use crate::{Property, Violation};

/// A node that has not caught up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behind {
    node: NodeId,
    partition: Option<TopicIdPartition>,
    state: String,
    timeout: Span,
}

impl Behind {
    /// `state` is the predicate of a sentence, and changes while the node makes progress. The node may wait for `timeout` for a
    /// request from before the healing.
    pub fn new(node: NodeId, partition: Option<TopicIdPartition>, state: String, timeout: Span) -> Behind {
        Behind { node, partition, state, timeout }
    }
}

impl Recovery<'_> {
    /// A consumer must have got all records before `end`. `next` follows the last one that it has got, and it may rightly have
    /// `skipped_to` a later offset.
    pub fn consumer_behind(
        self,
        node: NodeId,
        (id, end): (TopicIdPartition, i64),
        next: Option<i64>,
        skipped_to: Option<i64>,
        timeout: Span,
    ) -> Option<Behind> {
        (next.max(skipped_to) < Some(end)).then(|| {
            let place = self.names.of_partition(id);
            let state = match next {
                Some(next) => format!("has read {place} only to offset {next} of {end}"),
                None => format!("has read nothing of {place}"),
            };
            Behind::new(node, Some(id), state, timeout)
        })
    }

    /// A member must have a session. The others take over the partitions of one that never rejoins, so its group catches up
    /// without it.
    pub fn member_behind(self, node: NodeId, session_end: Option<Time>, timeout: Span) -> Option<Behind> {
        (session_end < Some(self.now))
            .then(|| Behind::new(node, None, "has no session with its coordinator".to_owned(), timeout))
    }

    /// A producer must have an outcome for every send.
    pub fn producer_behind(self, node: NodeId, pending: u64) -> Option<Behind> {
        (pending > 0)
            .then(|| Behind::new(node, None, format!("has no outcome for {}", counted(pending, "send")), Span::ZERO))
    }
}

/// Watches the first node that is behind, which may take its time while it makes progress.
#[derive(Clone, Debug)]
pub struct Standstill {
    within: Span,
    limit: Time,
    last: Option<(Behind, Time)>,
}

impl Standstill {
    /// A node must make progress `within` a time. Progress after `limit` gains it no more time.
    pub fn new(within: Span, limit: Time) -> Standstill {
        Standstill { within, limit, last: None }
    }

    /// Checks the node that is behind now.
    pub fn check(&mut self, behind: Behind, Recovery { healed, now, names }: Recovery<'_>) -> Option<Violation> {
        self.last.take_if(|(last, _)| *last != behind);
        let (behind, since) = &*self.last.get_or_insert((behind, now));
        (now >= self.limit.min(*since) + self.within + behind.timeout).then(|| {
            let (name, waited) = (names.of_node(behind.node), now.since(healed).as_secs_f64());
            let detail = format!("{name} {}, {waited:.1} s after the cluster was healed", behind.state);
            Violation { node: Some(behind.node), ..Violation::new(Property::NoProgress, behind.partition, now, detail) }
        })
    }
}
