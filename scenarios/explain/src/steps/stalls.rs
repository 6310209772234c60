//! The causes of a stall that no fault and no election shows: an open transaction, a slow poll and a saturated link.

use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Commit, Group, Isolation, Plan, Workload};
use tribunal_model::Names;
use tribunal_reports::words::{duration, spell_brokers};
use tribunal_reports::{Finding, thousands};
use tribunal_sim::Saturation;

use super::candidate::Candidate;
use super::layers::{length, overlap};
use crate::evidence::client_work::{NOTICEABLE, Transaction};
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};

impl FinishedRun<'_> {
    /// The steps for the open transaction, the slow poll and the saturated link that have a part in a violation.
    pub(super) fn stall_causes(&self, scope: &Scope<'_>) -> Vec<Candidate> {
        let mut steps = Vec::new();
        if scope.class == Class::ReadWait {
            let wait = scope.from..scope.to;
            steps.extend(self.open_transaction(scope.partition, &wait));
            steps.extend(self.slow_poll(scope.group, scope.partition, &wait));
        } else if scope.group.is_some() && !scope.is_wrong_step() {
            steps.extend(self.first_overrun(scope.group).filter(|step| step.at <= scope.to));
        }
        if scope.class.is_wait_or_stop() {
            steps.extend(self.worst_saturation(scope));
        }
        steps
    }

    /// The step for the saturation with the longest queue between nodes that have a part in a violation, during its scope.
    pub(super) fn worst_saturation(&self, scope: &Scope<'_>) -> Option<Candidate> {
        let during = self.saturations.iter().filter(|saturation| scope.overlaps(saturation.since, saturation.until));
        let involved = during.filter(|saturation| saturation.link.iter().all(|node| self.involves(scope, *node)));
        let worst = involved.max_by_key(|saturation| saturation.longest)?;
        Some(Candidate::essential(worst.since, saturation_text(self.plan, worst, self.names)))
    }

    /// Notes on the cause of the longest consumer stall, and on a member that polls too late, unless a finding has them as steps.
    pub(crate) fn untold_causes(&self, findings: &[Finding]) -> Vec<String> {
        let long_stall = self.longest_stall().filter(|stall| stall.length >= NOTICEABLE.times(2));
        let cause_of_stall = long_stall.and_then(|stall| {
            let partition = Some(stall.partition);
            let wait = stall.since..stall.since + stall.length;
            self.open_transaction(partition, &wait).or_else(|| self.slow_poll(None, partition, &wait))
        });
        let causes = cause_of_stall.into_iter().chain(self.first_overrun(None));
        let mut notes = Vec::from_iter(causes.map(|step| self.spelled(&step.text)));
        notes.dedup();
        notes.retain(|note| findings.iter().flat_map(|finding| &finding.steps).all(|step| step.text != *note));
        notes
    }

    /// The step for a transaction that has held the last stable offset of a partition, or of any, for most of a wait.
    fn open_transaction(&self, partition: Option<TopicIdPartition>, wait: &Range<Time>) -> Option<Candidate> {
        for transaction in self.events.work.transactions() {
            for (&id, &written) in &transaction.writes {
                if partition.is_none_or(|partition| partition == id)
                    && let Some(step) = self.blocking_write(transaction, id, written, wait)
                {
                    return Some(step);
                }
            }
        }
        None
    }

    /// The step for a transaction's first write to a partition, if that has kept `read_committed` consumers waiting for most of `wait`.
    fn blocking_write(
        &self,
        transaction: &Transaction,
        id: TopicIdPartition,
        written: Time,
        wait: &Range<Time>,
    ) -> Option<Candidate> {
        let topic = &self.topic(id)?.name;
        // While a partition takes no writes, its readers wait with or without a transaction.
        let is_outage = self.longest_outage().is_some_and(|outage| {
            outage.partition == id && has_most_of(outage.since..outage.since + outage.length, wait)
        });
        if is_outage || !self.has_committed_reader(topic) {
            return None;
        }
        let timeout = self.transaction_timeout(transaction.producer)?;
        let expires = transaction.first_write()? + timeout;
        let ended = transaction.ended.unwrap_or(self.end);
        if !has_most_of(written..ended.min(expires), wait) {
            return None;
        }
        let has_expired = expires <= ended.min(wait.end + NOTICEABLE);
        let until = if has_expired {
            format!("until the coordinator aborts it (transaction.timeout.ms={})", timeout.as_millis())
        } else {
            "until it ends".to_owned()
        };
        let who = self.names.of_node(transaction.producer);
        let holds = format!("an open transaction of {who} holds the last stable offset of {topic}");
        Some(Candidate::essential(written, format!("{holds}: read_committed consumers wait {until}")))
    }

    /// The `transaction.timeout.ms` of a producer, or of a member of a group.
    fn transaction_timeout(&self, client: NodeId) -> Option<Span> {
        match self.producer(client) {
            Some(producer) => Some(producer.transaction_timeout),
            None => self.transaction_timeouts.get(self.membership(client)?).copied(),
        }
    }

    /// Whether a consumer or a group reads a topic with `read_committed`.
    fn has_committed_reader(&self, topic: &String) -> bool {
        self.plan.workloads.iter().any(|workload| match workload {
            Workload::Consumer(consumer) => consumer.topic == *topic && consumer.isolation == Isolation::ReadCommitted,
            Workload::Group(group) => group.topics.contains(topic) && reads_committed(group),
            Workload::Producer(_) | Workload::Registry(_) => false,
        })
    }

    /// The step for a poll whose processing has taken most of a wait, or has made its member leave the group during that wait.
    /// `group` and `partition` narrow the search if they are given.
    fn slow_poll(
        &self,
        group: Option<&Group>,
        partition: Option<TopicIdPartition>,
        wait: &Range<Time>,
    ) -> Option<Candidate> {
        let topic = partition.and_then(|id| self.topic(id));
        let (group, work) = self.processing_times(group).find(|(group, work)| {
            let reads_topic = topic.is_none_or(|topic| group.topics.contains(&topic.name));
            let leaves_during_wait = is_overrun(group, work) && work.start <= wait.end && wait.start <= work.end;
            reads_topic && (has_most_of(work.clone(), wait) || leaves_during_wait)
        })?;
        Some(poll_step(group, &work))
    }

    /// The step for the first poll of this group, or of any, whose processing took longer than `max.poll.interval.ms`.
    pub(crate) fn first_overrun(&self, group: Option<&Group>) -> Option<Candidate> {
        let (group, work) = self.processing_times(group).find(|(group, work)| is_overrun(group, work))?;
        Some(poll_step(group, &work))
    }

    /// The times in which a member of this group, or of any, processed the records of one poll.
    fn processing_times(&self, of: Option<&Group>) -> impl Iterator<Item = (&Group, Range<Time>)> {
        self.events.work.polls().filter_map(move |poll| {
            let group = self.group_named(self.membership(poll.member)?)?;
            // A member that takes longer is paused, or waits for a commit.
            let latest = poll.at + group.processing.max.times(poll.records);
            let work = poll.at..poll.ended.unwrap_or(self.end).min(latest);
            of.is_none_or(|of| of.group == group.group).then_some((group, work))
        })
    }
}

/// Whether a group reads with `read_committed`, which is the default of one that commits in transactions.
fn reads_committed(group: &Group) -> bool {
    group.isolation.map_or(group.commit == Commit::Transaction, |level| level == Isolation::ReadCommitted)
}

/// Whether a time has more than half of a wait.
fn has_most_of(time: Range<Time>, wait: &Range<Time>) -> bool {
    length(&overlap(&time, wait)).times(2) > length(wait)
}

fn is_overrun(group: &Group, work: &Range<Time>) -> bool {
    work.start + group.max_poll_interval < work.end
}

/// The step for a member that processes the records of one poll for the time of `work`.
fn poll_step(group: &Group, work: &Range<Time>) -> Candidate {
    let name = &group.group;
    let poll = format!(
        "the records of one poll (max.poll.records={}, up to {:?} each)",
        group.max_poll_records, group.processing.max
    );
    let text = if is_overrun(group, work) {
        let interval = group.max_poll_interval.as_millis();
        format!(
            "a member of {name} needs longer than max.poll.interval.ms={interval} for {poll}, so it loses its partitions"
        )
    } else {
        format!("a member of {name} neither polls nor rebalances while it processes {poll}")
    };
    Candidate::essential(work.start, text)
}

/// The sentence for a machine or a link that has used all its bandwidth.
fn saturation_text(plan: &Plan, saturation: &Saturation, names: &Names) -> String {
    let name = |node: NodeId| {
        let is_broker = (1..=plan.cluster.brokers).contains(&node.0);
        if is_broker { spell_brokers(&names.of_node(node), &[]) } else { names.of_node(node) }
    };
    let [from, to] = saturation.link;
    let (what, key, limit) = match saturation.machine {
        Some(node) => (name(node), "machine_bandwidth", plan.cluster.machine_bandwidth),
        None => (format!("the link from {} to {}", name(from), name(to)), "bandwidth", plan.cluster.bandwidth),
    };
    let limit = thousands(limit.unwrap_or_default());
    let wait = duration(saturation.longest.as_secs_f64());
    format!(
        "the network is saturated: {what} uses all its {key} of {limit} bytes/s, and messages queue for up to {wait}"
    )
}

/// The note on the worst saturation of a run.
pub fn saturation_note<'k>(plan: &Plan, all: impl Iterator<Item = &'k Saturation>, names: &Names) -> Option<String> {
    let worst = all.max_by_key(|saturation| saturation.longest)?;
    let text = saturation_text(plan, worst, names);
    let [since, until] = [worst.since, worst.until].map(|at| names.seconds(at));
    Some(format!("{text} ({since} s to {until} s); checks treat that like a slow link"))
}
