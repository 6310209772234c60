//! Finds the partition, the group and the time that a violation is about.

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::Time;
use tribunal_language::Group;
use tribunal_model::{Entity, LostRecords, Measure, Measured, Property, PropertyKind, Violation};

use crate::evidence::{Failure, LOST_FILE, REFUSED, Timeout};
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope, SlowReader};

/// The properties that are about a group, even if their violation names none.
const OF_READERS: [Property; 5] = [
    Property::CommittedOffsetsKept,
    Property::GroupSkipped,
    Property::GroupStuck,
    Property::LateCommitsRefused,
    Property::OneOwnerPerGeneration,
];

/// Where and when a violation has come about.
struct Bounds {
    partition: Option<TopicIdPartition>,
    from: Time,
    to: Time,
}

impl<'r> FinishedRun<'r> {
    /// Works out the scope of a violation: its partition, group and time, and then the faults that may have caused it.
    /// With `reads_record`, the recorded observations of its partition may narrow its time.
    pub(super) fn scope(&self, failure: Failure<'r>, reads_record: bool) -> Scope<'r> {
        let Failure { violation, detail, chain, event } = failure;
        let class = self.class(violation);
        let Bounds { partition, from, to } = self.bounds(failure, class);
        let group = self.group(violation, class, partition);
        let mut scope = Scope {
            violation,
            detail,
            chain,
            event,
            class,
            partition,
            group,
            from,
            to,
            faults: Vec::new(),
            slow_reader: None,
        };
        if let Some(slow) = self.slow_reader(&scope) {
            return self.scope_of_slow_reader(scope, slow);
        }

        // The story of one record bounds the scope better than a chain that may go back to the start.
        let story = if reads_record { self.log_steps(&scope) } else { Vec::new() };
        let story_begins = story.iter().map(|step| step.at).min().filter(|at| *at < to);
        scope.from = story_begins.unwrap_or(from);

        // A history's anomaly is found at the end of the run, whereas most invariants break soon after their fault.
        let is_found_late =
            class == Class::Loss || class.is_wait() || violation.property.kind() == PropertyKind::Validation;
        let outlasts_violation = self.end_of_abandoned_session(violation).is_some();
        let likely_time_of_cause = story_begins.unwrap_or(if is_found_late || outlasts_violation { from } else { to });
        scope.faults = self.possible_causes(&scope, likely_time_of_cause);
        scope
    }

    /// The scope of a violation that a slow reader explains. It has the time in which that reader fell behind, and no partition
    /// unless the violation names one.
    fn scope_of_slow_reader(&self, scope: Scope<'r>, slow: SlowReader<'r>) -> Scope<'r> {
        let from = slow.growth.start;
        let (partition, to) = (scope.violation.partition, scope.violation.at);
        let mut scope = Scope { partition, group: slow.group, from, to, slow_reader: Some(slow), ..scope };
        scope.faults = self.possible_causes(&scope, from);
        scope
    }

    /// The partition and time of a violation. A loss and a missed objective have their own times; any other has that of its chain.
    fn bounds(&self, failure: Failure<'_>, class: Class) -> Bounds {
        let violation = failure.violation;
        let of_chain = self.bounds_of_chain(failure);
        if class == Class::Loss
            && let Some((id, lost)) = self.loss(violation)
        {
            let to = self.end_of_loss(id, lost).unwrap_or(of_chain.to);
            return Bounds { from: lost.acknowledged[0], to, ..of_chain };
        }
        match self.missed(violation) {
            Some(missed) => self.bounds_of_missed_objective(violation, missed),
            None => match self.end_of_abandoned_session(violation) {
                Some(expired) => Bounds { from: violation.at, to: expired, ..of_chain },
                None => of_chain,
            },
        }
    }

    /// For a member that has closed without leaving its group: when the coordinator has ended its session. The harm lasts until then.
    fn end_of_abandoned_session(&self, violation: &Violation) -> Option<Time> {
        if violation.property != Property::ServedInTime {
            return None;
        }
        let node = violation.node?;
        let group = self.group_named(self.membership(node)?)?;
        let members = &self.events.members;
        let mut later = members.removals.iter().filter(|removal| removal.at >= violation.at);
        let removal = later.find(|removal| members.node(&removal.member) == Some(node))?;
        let session = match removal.timeout {
            Timeout::ClassicSession(timeout) => timeout,
            Timeout::ConsumerSession | Timeout::Rebalance => group.session_timeout,
        };
        (removal.at <= violation.at + session).then_some(removal.at)
    }

    /// From the first until the last known step that led to a violation.
    fn bounds_of_chain(&self, Failure { violation, chain, .. }: Failure<'_>) -> Bounds {
        let traced = chain.iter().filter(|step| ![LOST_FILE, REFUSED].contains(&&*step.kind));
        let times = violation.cause.iter().map(|step| step.at).chain(traced.map(|step| self.time(step.time_s)));
        Bounds {
            partition: violation.partition,
            from: times.clone().fold(violation.at, Time::min),
            to: times.fold(violation.at, Time::max),
        }
    }

    /// The wait that best explains a missed objective: the longest one of its topic or group, a typical slow send, or the objective's own time.
    fn bounds_of_missed_objective(&self, violation: &Violation, missed: &Measured) -> Bounds {
        let own = Bounds { partition: violation.partition, from: missed.onset, to: violation.at };
        let own_length = own.to.since(own.from);
        if let Some(wait) = missed.longest_wait {
            let end = wait.since + wait.length;
            // A share or a lag has no wait of its own, but the longest wait explains it if it is a part of it.
            let explains_it = match missed.objective.measure {
                Measure::Availability => wait.length > own_length,
                Measure::Lag => wait.since <= own.to && own.from <= end && wait.length.times(2) >= own_length,
                Measure::Delivery(_) | Measure::Latency(_) | Measure::Outage | Measure::Rebalance | Measure::Stall => {
                    false
                }
            };
            if explains_it {
                return Bounds { partition: Some(wait.partition), from: wait.since, to: end };
            }
        }
        match self.typical_send(missed, own.from..own.to) {
            Some(send) => Bounds { partition: Some(send.partition), from: send.since, to: send.until },
            None => own,
        }
    }

    /// When the first lost record of a partition has left the last log that had it: at a truncation or at an election.
    fn end_of_loss(&self, id: TopicIdPartition, lost: &LostRecords) -> Option<Time> {
        let first_acknowledged = lost.acknowledged[0];
        if self.libraries.unstored.contains(&id) {
            return Some(first_acknowledged);
        }
        let lacks_record = |end: i64| end <= lost.offsets[0] || !self.has_truth;
        let truncates_it = |obs: &Obs| matches!(*obs, Obs::Truncated { end, .. } if lacks_record(end));
        let leads_without_it = |obs: &Obs| matches!(*obs, Obs::LeaderStarted { end, .. } if lacks_record(end));
        let truncated = self.events.first_since(id, first_acknowledged, truncates_it);
        let elected = self.events.first_since(id, first_acknowledged, leads_without_it);
        let latest = truncated.max(elected);
        if self.has_truth {
            return latest;
        }

        // Polls of real brokers do not show which election has lost the records. None before the last acknowledgement has lost all.
        let last_acknowledged = lost.acknowledged.iter().copied().fold(first_acknowledged, Time::max);
        if latest >= Some(last_acknowledged) {
            return latest;
        }
        let is_election = |obs: &Obs| matches!(*obs, Obs::LeaderStarted { .. });
        self.events.first_since(id, last_acknowledged, is_election).or(latest)
    }

    /// The group that a violation names, or that of its node, or else the only one that reads its partition.
    fn group(&self, violation: &Violation, class: Class, partition: Option<TopicIdPartition>) -> Option<&'r Group> {
        if let Some(Entity::Group(name)) = violation.subjects.first().and_then(|subject| subject.entity.as_ref()) {
            return self.group_named(name);
        }
        if let Some(name) = violation.node.and_then(|node| self.membership(node)) {
            return self.group_named(name);
        }
        let is_about_readers = class == Class::ReadWait || OF_READERS.contains(&violation.property);
        if !is_about_readers {
            return None;
        }
        let topic = partition.and_then(|id| self.topic(id));
        let readers = self.groups().filter(|group| topic.is_none_or(|topic| group.topics.contains(&topic.name)));
        match Vec::from_iter(readers)[..] {
            [only] => Some(only),
            _ => None,
        }
    }
}
