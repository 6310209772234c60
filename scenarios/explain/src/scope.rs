//! The scope of a violation: its partition or group, its time, and the faults that may have caused it.

use std::ops::Range;

use tribunal_common::{METADATA_LOG, TopicIdPartition};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::Group;
use tribunal_model::{Measure, Property, PropertyKind, Violation};
use tribunal_reports::causal::ChainStep;

use crate::evidence::Happened;
use crate::finished_run::FinishedRun;
use crate::harm::LOSSES;

/// A fault can still cause a wait that begins this long after its end, while the cluster recovers.
pub(crate) const AFTERMATH: Span = Span::from_secs(3);

/// The class of a violation decides which steps explain it, and the order of findings. The worst class is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// Acknowledged records are gone.
    Loss,
    /// A client got a wrong result, or a process panicked.
    WrongResult,
    /// Something that should work does not.
    Stop,
    /// The brokers' state is wrong, and no client has noticed.
    Risk,
    /// A missed objective of producers.
    WriteWait,
    /// A missed objective of consumers.
    ReadWait,
}

impl Class {
    /// Whether it is a missed objective.
    pub(crate) fn is_wait(self) -> bool {
        matches!(self, Class::WriteWait | Class::ReadWait)
    }

    /// Whether clients have waited, for too long or for ever.
    pub(crate) fn is_wait_or_stop(self) -> bool {
        self.is_wait() || self == Class::Stop
    }
}

/// A violation with its scope.
pub(crate) struct Scope<'r> {
    pub(crate) violation: &'r Violation,
    /// The violation in a sentence.
    pub(crate) detail: &'r str,
    /// Its causal chain, if the run was recorded.
    pub(crate) chain: &'r [ChainStep],
    /// The trace event at which it was found.
    pub(crate) event: Option<u64>,
    pub(crate) class: Class,
    pub(crate) partition: Option<TopicIdPartition>,
    pub(crate) group: Option<&'r Group>,
    pub(crate) from: Time,
    pub(crate) to: Time,
    /// The indexes in [`FinishedRun::faults`] of its possible causes, the closest first.
    pub(crate) faults: Vec<usize>,
    /// The reader whose own pace explains it, if there is one.
    pub(crate) slow_reader: Option<SlowReader<'r>>,
}

/// A group or a consumer that gets through fewer records than producers write, although nothing keeps it waiting.
pub(crate) struct SlowReader<'r> {
    /// Its name in a sentence, such as `group billing`.
    pub(crate) name: String,
    /// `None` for a consumer without a group.
    pub(crate) group: Option<&'r Group>,
    /// The time in which it has fallen behind.
    pub(crate) growth: Range<Time>,
    /// The records by which it has fallen behind in that time.
    pub(crate) backlog: f64,
    /// The records per second that it gets through.
    pub(crate) read_rate: f64,
    /// The records per second that producers write for it.
    pub(crate) write_rate: f64,
    /// The members that spend nearly all their time on processing.
    pub(crate) busy_members: Vec<NodeId>,
    /// The indexes in the plan of the faults that have slowed it down further. Any other fault is harmless to it.
    pub(crate) slowing_faults: Vec<usize>,
}

impl Scope<'_> {
    pub(crate) fn property(&self) -> Property {
        self.violation.property
    }

    /// The check's sentence, with its number of cases spelled out.
    pub(crate) fn detail_in_words(&self) -> String {
        self.detail.replace(" such)", " cases)")
    }

    /// Whether the violation is a defect of the brokers, and no harm that settings allow.
    pub(crate) fn is_wrong_step(&self) -> bool {
        let kind = self.property().kind();
        self.class != Class::Loss
            && matches!(kind, PropertyKind::Invariant | PropertyKind::Program | PropertyKind::Service)
    }

    /// Whether the violated property is the specification of an API.
    pub(crate) fn is_specification(&self) -> bool {
        tribunal_oracles::SPECIFICATIONS.contains(&self.property())
    }

    /// Whether a fault is known to have no part in the violation, because a slow reader has kept its pace during it.
    pub(crate) fn rules_out(&self, fault: &Happened) -> bool {
        self.slow_reader.as_ref().is_some_and(|slow| !slow.slowing_faults.contains(&fault.fault))
    }

    /// Whether the scope has any part of the time from `since` until `until`.
    pub(crate) fn overlaps(&self, since: Time, until: Time) -> bool {
        since <= self.to && self.from <= until
    }
}

impl<'r> FinishedRun<'r> {
    /// The faults that may have caused a violation, the closest first.
    pub(crate) fn faults_in(&self, scope: &Scope<'_>) -> impl Iterator<Item = &'r Happened> {
        scope.faults.iter().map(|index| &self.faults[*index])
    }

    /// The fault that has most likely caused a violation.
    pub(crate) fn closest_fault(&self, scope: &Scope<'_>) -> Option<&'r Happened> {
        self.faults_in(scope).next()
    }

    /// The time in which a fault can hold up a reader: until the cluster has recovered, or the group has replaced a member.
    pub(crate) fn time_of_effect(&self, fault: &Happened, group: Option<&Group>) -> Range<Time> {
        let is_hit = |group: &&Group| fault.nodes.iter().any(|node| self.membership(*node) == Some(&group.group));
        let replaced = group.filter(is_hit).map_or(fault.began, |group| fault.began + group.session_timeout);
        fault.began..fault.ended.unwrap_or(fault.began).max(replaced) + AFTERMATH
    }

    /// The class of a violation, which says what it means to the users of the cluster.
    pub(crate) fn class(&self, violation: &Violation) -> Class {
        if let Some(missed) = self.missed(violation) {
            return match missed.objective.measure {
                Measure::Availability | Measure::Latency(_) | Measure::Outage => Class::WriteWait,
                Measure::Delivery(_) | Measure::Lag | Measure::Rebalance | Measure::Stall => Class::ReadWait,
            };
        }
        let may_be_loss = LOSSES.contains(&violation.property) || violation.property == Property::AtMost;
        if may_be_loss && self.loss(violation).is_some() {
            return Class::Loss;
        }
        class_of_property(violation.property)
    }

    /// Whether a node can have had a part in a violation.
    pub(crate) fn involves(&self, scope: &Scope<'_>, node: NodeId) -> bool {
        if let Some(own_group) = self.membership(node) {
            return match scope.group {
                Some(group) => group.group == own_group,
                // Consumers neither lose records nor hold up writes.
                None => !matches!(scope.class, Class::Loss | Class::WriteWait),
            };
        }
        let Some(id) = scope.partition.filter(|id| *id != METADATA_LOG) else { return true };
        if let Some(producer) = self.producer(node) {
            return self.topic(id).is_none_or(|topic| topic.name == producer.topic);
        }
        // Any broker may be the coordinator of a group or a transaction.
        let may_be_coordinator = scope.group.is_some() || self.has_transactions;
        !self.is_broker(node)
            || may_be_coordinator
            || self.may_have_replica(node, id, scope.from)
            || self.may_have_replica(node, id, scope.to)
    }
}

/// The class of a violation that is neither a loss nor a missed objective. A few properties are worse or milder than their kind.
fn class_of_property(property: Property) -> Class {
    use Property as P;
    match property {
        P::ConsistentRead
        | P::OwnProperty
        | P::Panic
        | P::RetainedAsSet
        | P::TransactionAtomicity
        | P::TransactionIsolation => Class::WrongResult,
        P::AnswersAgree | P::AtMost | P::FilesAgree | P::MinInsyncHeld | P::ReplicasSpread => Class::Risk,
        other => match other.kind() {
            PropertyKind::Invariant => Class::Risk,
            PropertyKind::Liveness | PropertyKind::Service => Class::Stop,
            PropertyKind::Program | PropertyKind::Validation => Class::WrongResult,
        },
    }
}
