//! Checks that a library goes on with the other brokers while some are stopped.
//!
//! The bounds after the last fault miss a client that waits for a stopped broker, because that broker has then returned.

use std::collections::BTreeMap;

use tribunal_client::{ConsumerConfig, Isolation};
use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::internal::{Plan, Workload};
use tribunal_model::Property;
use tribunal_world::real::{Outage, Work};

use super::Driver;

/// The time for back-offs, which reach 10 s in librdkafka.
const BACKOFFS: Span = Span::from_secs(15);
/// The further time in which a client gives up connections to a host that does not answer.
const CONNECTS: Span = Span::from_secs(90);
/// The assignments of a member that one stray rebalance explains, if it is cooperative.
const SPARE_ASSIGNMENTS: u32 = 2;

/// What a client, or all members of a group, have waited for during one outage. Times count from its start.
#[derive(Debug, Default)]
pub(super) struct Progress {
    outage: Time,
    /// The high watermark of each partition when it was first seen after the last progress there.
    unread: BTreeMap<TopicIdPartition, (i64, Span)>,
    /// When a producer was first seen to wait after its last success.
    waits_since: Option<Span>,
    /// When the members were first seen after the last one had opened, and their assignments since the group had to be stable.
    complete_since: Option<Span>,
    assignments: BTreeMap<NodeId, u32>,
    is_reported: bool,
}

impl Progress {
    pub(super) fn polled(&mut self, partition: TopicIdPartition) {
        self.unread.remove(&partition);
    }

    pub(super) fn opened(&mut self) {
        self.complete_since = None;
    }

    pub(super) fn assigned(&mut self, member: NodeId) {
        *self.assignments.entry(member).or_default() += 1;
    }

    /// A send or the end of a transaction has succeeded, or the producer waits for its next record.
    pub(super) fn served(&mut self) {
        self.waits_since = None;
    }

    fn follow(&mut self, outage: &Outage) {
        if self.outage != outage.since {
            *self = Progress { outage: outage.since, is_reported: self.is_reported, ..Progress::default() };
        }
    }

    /// How long a partition has had records beyond `position` without a poll of any.
    fn wait(&mut self, id: TopicIdPartition, position: i64, outage: &Outage) -> Span {
        let Some(&now) = outage.ends.get(&id) else { return Span::ZERO };
        let (end, since) = *self.unread.entry(id).or_insert((now, outage.lasts));
        if position >= end {
            self.unread.remove(&id);
            return Span::ZERO;
        }
        outage.lasts - since
    }
}

impl Driver {
    /// Reports the client if it has stood still for longer than its timeouts explain.
    pub(super) fn check_progress(&self) {
        let cluster = self.cluster();
        let Some(outage) = cluster.facts().borrow().outage.clone() else { return };
        let progress = &mut *self.shared.progress.borrow_mut();
        progress.follow(&outage);
        if let Some((partition, what)) = self.stall(progress, &outage, cluster.plan())
            && !std::mem::replace(&mut progress.is_reported, true)
        {
            let stopped = outage.stopped.join(" and ");
            self.report(Property::ServedInTime, partition, format!("without {stopped}, {what}"));
        }
    }

    fn stall(
        &self,
        progress: &mut Progress,
        outage: &Outage,
        plan: &Plan,
    ) -> Option<(Option<TopicIdPartition>, String)> {
        let name = &self.driven.name;
        let (reader, client, partitions, more) = match &self.driven.work {
            Work::Producer(own) if own.transactions.is_some() && outage.serves_transactions => {
                let waited = outage.lasts - *progress.waits_since.get_or_insert(outage.lasts);
                let bound = bound(&own.client.net, outage, own.client.linger + own.client.transaction_timeout);
                let what = "although its coordinator and all partitions have leaders";
                return (waited > bound)
                    .then(|| (None, format!("{name} has ended no transaction for {bound:?}, {what}")));
            }
            Work::Producer(_) => return None,
            // A library without `assign` reads in a group of one.
            Work::Consumer(_) if !outage.serves_groups && self.wire.borrow().uses_coordinator => return None,
            Work::Consumer(own) => {
                let partitions = own.partitions.iter().filter_map(|(topic, index)| self.partition(topic, *index).ok());
                (name.clone(), &own.client, Vec::from_iter(partitions), Span::ZERO)
            }
            Work::Member(own) => {
                let batch = own.processing.1.times(own.max_poll_records.into());
                // A member that processes for longer than it may is evicted again and again.
                if !outage.serves_groups || batch >= own.client.max_poll_interval {
                    return None;
                }
                let group = format!("group {}", own.client.group);
                let unchanged = outage.lasts - *progress.complete_since.get_or_insert(outage.lasts);
                if unchanged <= bound(&own.client.consumer.net, outage, own.client.session_timeout + batch) {
                    progress.assignments.clear();
                }
                if progress.assignments.values().any(|count| *count > SPARE_ASSIGNMENTS) {
                    let seconds = unchanged.as_millis() / 1_000;
                    return Some((
                        None,
                        format!(
                            "{group} keeps rebalancing, although no member and no leader has changed for {seconds} s"
                        ),
                    ));
                }
                let topics = plan.topics.iter().filter(|topic| own.topics.iter().any(|name| **name == topic.name));
                let all = topics
                    .flat_map(|topic| (0..topic.partitions).map(|index| self.partition(&topic.name, index as i32)));
                (group, &own.client.consumer, all.flatten().collect(), own.client.session_timeout + batch)
            }
        };
        let bound = bound(&client.net, outage, client.max_wait + more + self.open_transactions(client, outage, plan)?);
        let wire = self.wire.borrow();
        let id = partitions.into_iter().find(|id| progress.wait(*id, wire.position(*id), outage) > bound)?;
        let place = format!("{}/{}", self.cluster().topic_name(id.topic)?, id.partition);
        Some((
            Some(id),
            format!("{reader} has read nothing of {place} for {bound:?}, although its leader has new records"),
        ))
    }

    /// How long transactions can hold up a reader. `None` if they cannot end.
    fn open_transactions(&self, client: &ConsumerConfig, outage: &Outage, plan: &Plan) -> Option<Span> {
        let writes = matches!(&self.driven.work, Work::Member(own) if own.output.is_some());
        let timeouts = plan.workloads.iter().filter_map(|workload| match workload {
            Workload::Group(own) => own.to.as_ref().map(|_| own.transaction_timeout.unwrap_or(own.max_poll_interval)),
            Workload::Producer(own) => own.transactional_id.as_ref().map(|_| own.transaction_timeout),
            Workload::Consumer(_) | Workload::Registry(_) => None,
        });
        match timeouts.max().filter(|_| writes || client.isolation == Isolation::ReadCommitted) {
            Some(timeout) => outage.serves_transactions.then_some(timeout),
            None => Some(Span::ZERO),
        }
    }
}

/// The time for a request to the stopped broker, one for metadata, and one to its successor, in whole seconds.
fn bound(net: &tribunal_client::NetConfig, outage: &Outage, more: Span) -> Span {
    let backoffs = BACKOFFS.max((net.retry_backoff.max(net.retry_backoff_max) + net.reconnect_backoff_max).times(3));
    let all = net.request_timeout.times(3) + backoffs + more + if outage.is_silent { CONNECTS } else { Span::ZERO };
    Span::from_secs(all.as_millis().div_ceil(1_000))
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::Uuid;

    use super::*;

    #[test]
    fn a_reader_waits_only_for_records_that_it_lacks_during_one_outage() {
        let (id, mut progress) = (TopicIdPartition { topic: Uuid::ZERO, partition: 0 }, Progress::default());
        let mut wait = |since, seconds, position| {
            let mut outage = Outage::default();
            (outage.since, outage.lasts, outage.ends) = (Time(since), Span::from_secs(seconds), [(id, 5)].into());
            progress.follow(&outage);
            progress.wait(id, position, &outage).as_millis() / 1_000
        };
        assert_eq!([wait(1, 1, 4), wait(1, 9, 4), wait(2, 10, 4), wait(2, 12, 4), wait(2, 30, 5)], [0, 8, 0, 2, 0]);
    }
}
