//! Feeds the check that a library goes on with the other brokers while some are stopped.

use tribunal_client::{ConsumerConfig, Isolation, NetConfig};
use tribunal_common::TopicIdPartition;
use tribunal_contract::Span;
use tribunal_language::{Plan, Workload};
use tribunal_model::Property;
use tribunal_model::libraries::{Outage, Timeouts};
use tribunal_world::external::Work;

use super::Driver;

impl Driver {
    /// Reports the client if it has stood still for longer than its timeouts explain.
    pub(super) fn check_progress(&self) {
        if let Some((partition, detail)) = self.stall() {
            self.report(Property::ServedInTime, partition, detail);
        }
    }

    fn stall(&self) -> Option<(Option<TopicIdPartition>, String)> {
        let (cluster, name) = (self.cluster(), &self.driven.name);
        let (plan, facts, progress) =
            (cluster.plan(), cluster.facts().borrow(), &mut self.shared.progress.borrow_mut());
        let (outage, uses) = (facts.outage.as_ref()?, &facts.excused);
        progress.follow(outage);
        let (reader, client, partitions, more) = match &self.driven.work {
            Work::Producer(own) if own.transactions.is_some() => {
                let timeouts = timeouts(&own.client.net, own.client.linger + own.client.transaction_timeout);
                return Some((None, progress.check_transactions(name, timeouts, uses)?));
            }
            Work::Producer(_) => return None,
            // A library without `assign` reads in a group of one.
            Work::Consumer(_) if !outage.serves_groups && self.wire.borrow().uses_coordinator => return None,
            Work::Consumer(own) => {
                let partitions = own.partitions.iter().map(|(topic, index)| (topic.as_str(), *index));
                (name.clone(), &own.client, Vec::from_iter(partitions), Span::ZERO)
            }
            // Its records may be locked for another member.
            Work::Member(_) if self.share().is_some() => return None,
            Work::Member(own) => {
                let batch = own.processing.1.times(own.max_poll_records.into());
                // A member that processes for longer than it may is evicted again and again.
                if !outage.serves_groups || batch >= own.client.max_poll_interval {
                    return None;
                }
                let (group, more) = (format!("group {}", own.client.group), own.client.session_timeout + batch);
                if let Some(detail) = progress.check_rebalances(&group, timeouts(&own.client.consumer.net, more), uses)
                {
                    return Some((None, detail));
                }
                let topics = plan.topics.iter().filter(|topic| own.topics.iter().any(|name| **name == topic.name));
                let all =
                    topics.flat_map(|topic| (0..topic.partitions).map(|index| (topic.name.as_str(), index as i32)));
                (group, &own.client.consumer, all.collect(), more)
            }
        };
        let timeouts = timeouts(&client.net, client.max_wait + more + self.open_transactions(client, outage, plan)?);
        partitions.into_iter().find_map(|(topic, index)| {
            let id = self.partition(topic, index).ok()?;
            Some((
                Some(id),
                progress.check_reads(&reader, (topic, id, self.wire.borrow().position(id)), timeouts, uses)?,
            ))
        })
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

fn timeouts(net: &NetConfig, more: Span) -> Timeouts {
    Timeouts::new(net.request_timeout, net.retry_backoff.max(net.retry_backoff_max) + net.reconnect_backoff_max, more)
}
