//! The causes of a stall that no fault and no election shows: an open transaction, a slow poll and a saturated link.

use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_language::{Commit, Group, Isolation, Plan, Workload};
use tribunal_model::Names;
use tribunal_reports::words::{duration, spell_brokers};
use tribunal_reports::{Finding, thousands};
use tribunal_sim::Saturation;

use super::client_work::NOTICEABLE;
use super::harm::Class;
use super::steps::{Candidate, Weight};
use super::{Facts, Scoped};
use crate::build;

impl Facts<'_> {
    /// Such causes of a violation.
    pub(super) fn stall_causes(&self, one: &Scoped<'_>) -> Vec<Candidate> {
        let (wait, mut steps) = (one.from..one.to, Vec::new());
        if one.class == Class::ReadWait {
            steps.extend(self.open_transaction(one.partition, &wait));
            steps.extend(self.slow_poll(one.group, one.partition, &wait));
        } else if one.group.is_some() && !one.is_wrong_step() {
            steps.extend(self.first_overrun(one.group).filter(|step| step.at <= one.to));
        }
        if one.class.is_wait() || one.class == Class::Stop {
            let during = self.saturations.iter().filter(|own| own.since <= one.to && one.from <= own.until);
            let worst = during
                .filter(|own| own.link.iter().all(|node| self.involves(one, *node)))
                .max_by_key(|own| own.longest);
            steps.extend(worst.map(|own| step(own.since, saturated(self.plan, own, self.names))));
        }
        steps
    }

    /// Notes on the causes of the longest consumer stall, and on a member that polls too late, unless a finding has them.
    pub(crate) fn untold_causes(&self, findings: &[Finding]) -> Vec<String> {
        let stall = self.measures.waits.as_ref().and_then(|waits| waits.stall);
        let of_stall = stall.filter(|stall| stall.length >= NOTICEABLE.times(2)).and_then(|stall| {
            let (id, wait) = (Some(stall.partition), stall.since..stall.since + stall.length);
            self.open_transaction(id, &wait).or_else(|| self.slow_poll(None, id, &wait))
        });
        let causes = of_stall.into_iter().chain(self.first_overrun(None));
        let mut notes = Vec::from_iter(causes.map(|step| self.spelled(&step.text)));
        notes.dedup();
        notes.retain(|note| findings.iter().flat_map(|finding| &finding.steps).all(|step| step.text != *note));
        notes
    }

    /// The transaction that has held the last stable offset for most of a wait.
    fn open_transaction(&self, partition: Option<TopicIdPartition>, wait: &Range<Time>) -> Option<Candidate> {
        let outage = self.measures.waits.as_ref().and_then(|waits| waits.outage);
        let writes =
            self.events.work.transactions().flat_map(|open| open.writes.iter().map(move |write| (open, write)));
        writes.filter(|(_, (id, _))| partition.is_none_or(|own| own == **id)).find_map(|(open, (&id, &written))| {
            let topic = &self.topic(id).filter(|topic| self.has_committed_reader(&topic.name))?.name;
            let timeout = match self.producer(open.producer) {
                Some(producer) => producer.transaction_timeout,
                None => {
                    let group = self.group_of(open.producer)?;
                    build::transaction_timeout(group, &Workload::Group(group.clone()).client_settings())
                }
            };
            let (expires, ended) = (open.first_write()? + timeout, open.ended.unwrap_or(self.end));
            // While a partition takes no writes, its readers wait with or without a transaction.
            let is_outage = outage.is_some_and(|own| own.partition == id && covers(own.since..own.since + own.length, wait));
            (!is_outage && covers(written..ended.min(expires), wait)).then(|| {
                let until = match expires <= ended.min(wait.end + NOTICEABLE) {
                    true => format!("until the coordinator aborts it (transaction.timeout.ms={})", timeout.as_millis()),
                    false => "until it ends".to_owned(),
                };
                let who = self.names.of_node(open.producer);
                step(written, format!("an open transaction of {who} holds the last stable offset of {topic}: read_committed consumers wait {until}"))
            })
        })
    }

    fn has_committed_reader(&self, topic: &String) -> bool {
        self.plan.workloads.iter().any(|workload| match workload {
            Workload::Consumer(own) => own.topic == *topic && own.isolation == Isolation::ReadCommitted,
            Workload::Group(own) => {
                own.topics.contains(topic)
                    && own
                        .isolation
                        .map_or(own.commit == Commit::Transaction, |level| level == Isolation::ReadCommitted)
            }
            Workload::Producer(_) | Workload::Registry(_) => false,
        })
    }

    /// A poll that has taken most of a wait, or that has made its member leave during it.
    fn slow_poll(
        &self,
        group: Option<&Group>,
        partition: Option<TopicIdPartition>,
        wait: &Range<Time>,
    ) -> Option<Candidate> {
        let topic = partition.and_then(|id| self.topic(id));
        let (group, work) = self.processing(group).find(|(group, work)| {
            topic.is_none_or(|topic| group.topics.contains(&topic.name))
                && (covers(work.clone(), wait)
                    || is_overrun(group, work) && work.start <= wait.end && wait.start <= work.end)
        })?;
        Some(poll_step(group, &work))
    }

    pub(super) fn first_overrun(&self, group: Option<&Group>) -> Option<Candidate> {
        self.processing(group)
            .find(|(group, work)| is_overrun(group, work))
            .map(|(group, work)| poll_step(group, &work))
    }

    /// The times in which a member of this group, or of any, processed the records of one poll.
    fn processing(&self, of: Option<&Group>) -> impl Iterator<Item = (&Group, Range<Time>)> {
        self.events.work.polls().filter_map(move |poll| {
            let group = self.group_of(poll.member).filter(|own| of.is_none_or(|of| of.group == own.group))?;
            // A member that takes longer is paused, or waits for a commit.
            let latest = poll.at + group.processing.max.times(poll.records);
            Some((group, poll.at..poll.ended.unwrap_or(self.end).min(latest)))
        })
    }

    fn group_of(&self, member: NodeId) -> Option<&Group> {
        let (name, _) = self.members.iter().find(|(_, members)| members.contains(&member))?;
        self.plan.workloads.iter().find_map(|workload| match workload {
            Workload::Group(group) if group.group == *name => Some(group),
            _ => None,
        })
    }
}

fn step(at: Time, text: String) -> Candidate {
    Candidate::new(at, Weight::Essential, text)
}

/// Whether a time has more than half of a wait.
fn covers(time: Range<Time>, wait: &Range<Time>) -> bool {
    let (start, end) = (time.start.max(wait.start), time.end.min(wait.end));
    start < end && end.since(start).times(2) > wait.end.since(wait.start)
}

fn is_overrun(group: &Group, work: &Range<Time>) -> bool {
    work.start + group.max_poll_interval < work.end
}

fn poll_step(group: &Group, work: &Range<Time>) -> Candidate {
    let (name, interval) = (&group.group, group.max_poll_interval.as_millis());
    let poll = format!(
        "the records of one poll (max.poll.records={}, up to {:?} each)",
        group.max_poll_records, group.processing.max
    );
    let text = match is_overrun(group, work) {
        true => format!(
            "a member of {name} needs longer than max.poll.interval.ms={interval} for {poll}, so it loses its partitions"
        ),
        false => format!("a member of {name} neither polls nor rebalances while it processes {poll}"),
    };
    step(work.start, text)
}

fn saturated(plan: &Plan, one: &Saturation, names: &Names) -> String {
    let name = |node: NodeId| match (1..=plan.cluster.brokers).contains(&node.0) {
        true => spell_brokers(&names.of_node(node), &[]),
        false => names.of_node(node),
    };
    let (what, key, limit) = match one.machine {
        Some(node) => (name(node), "machine_bandwidth", plan.cluster.machine_bandwidth),
        None => (
            format!("the link from {} to {}", name(one.link[0]), name(one.link[1])),
            "bandwidth",
            plan.cluster.bandwidth,
        ),
    };
    let (limit, wait) = (thousands(limit.unwrap_or_default()), duration(one.longest.as_secs_f64()));
    format!(
        "the network is saturated: {what} uses all its {key} of {limit} bytes/s, and messages queue for up to {wait}"
    )
}

/// The note on the worst saturation of a run.
pub(crate) fn saturation_note<'k>(
    plan: &Plan,
    all: impl Iterator<Item = &'k Saturation>,
    names: &Names,
) -> Option<String> {
    let worst = all.max_by_key(|one| one.longest)?;
    let (text, since, until) = (saturated(plan, worst, names), names.seconds(worst.since), names.seconds(worst.until));
    Some(format!("{text} ({since} s to {until} s); checks treat that like a slow link"))
}
