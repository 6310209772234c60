//! The outcome of each property in a run.

use tribunal_common::ObsKind;
use tribunal_contract::StableSort;
use tribunal_explain::SKIPS;
use tribunal_language::{AtMost, Commit, Expect, From, Workload};
use tribunal_model::{Basis, Check, ExcuseUse, Measured, Promises, Property, PropertyKind};
use tribunal_reports::{Outcome, PropertyRecord, thousands};

use super::Run;
use crate::capabilities::{Feature, real_brokers};
use crate::trial::{Violation, counts};

/// The other properties whose checks read a broker's memory or disk.
const NEED_STATE: [Property; 4] =
    [Property::AnswersAgree, Property::FilesAgree, Property::LastStableOffset, Property::OffsetLookup];

const ORDERED: &str = "a producer that promises order: acks=all, with idempotence or one request in flight";

impl Run<'_> {
    /// A record for each property, the violated ones first.
    pub(super) fn outcomes(
        &self,
        found: &[Violation],
        promises: &Promises,
        measured: &[Measured],
    ) -> Vec<PropertyRecord> {
        let (expect, observer) = (&self.plan.expect, self.kernel.observer());
        let mut seen = observer.tallies.warm_up.clone();
        seen.add(&observer.tallies.reached);
        let excused = observer.checks.excused();
        let record = |&property: &Property| {
            let (mut subject, mut cases) = property.cases(&seen);
            let by_cluster = self.real().and_then(|real| real.facts().borrow().checked.get(&property).copied());
            let samples =
                measured.iter().filter(|one| one.objective.measure.property() == property).map(|one| one.cases).max();
            let by_cluster =
                by_cluster.or(property.name().ends_with("-objective").then(|| (samples.unwrap_or(0), "sample")));
            let by_cluster =
                by_cluster.or_else(|| Some((observer.checks.oracles.as_ref()?.cases(property)?, "comparison")));
            let uses = |of_limits: bool| {
                let own = excused
                    .iter()
                    .filter(|one| one.property == property && (one.rule.basis() == Basis::Limit) == of_limits);
                let text = |one: &ExcuseUse| format!("{} × `{}`: {}", thousands(one.cases), one.rule.name(), one.event);
                Vec::from_iter(own.map(text)).join("; ")
            };
            let (excuses, left_out) = (uses(false), uses(true));
            if !self.can().observes(subject) {
                subject = match property {
                    Property::HangingTransaction => ObsKind::TransactionBegun,
                    Property::GroupStuck | Property::StaticMemberFenced => ObsKind::PartitionsAssigned,
                    _ => ObsKind::RecordPolled,
                };
                cases = seen.count(subject);
            }
            let cases =
                by_cluster.map_or(if self.lacks(property, promises).is_none() { cases } else { 0 }, |(cases, _)| cases);
            let own = || found.iter().filter(|violation| violation.property == property);
            let failing = own().find(|violation| counts(expect, property, violation.topic.as_deref()));
            let (outcome, mut detail) = match (failing, own().next(), self.why_off(property)) {
                (Some(violation), ..) => (Outcome::Violated, violation.detail.clone()),
                (_, Some(violation), rule) => {
                    (Outcome::Excused, format!("{}: {}", rule.unwrap_or("in `allow_on`"), violation.detail))
                }
                _ if !excuses.is_empty() => (Outcome::Excused, excuses),
                _ if by_cluster.is_none()
                    && let Some(why) = self.why_not_checked(property) =>
                {
                    (Outcome::NotChecked, why.to_owned())
                }
                (.., Some(why)) => (Outcome::Off, why.to_owned()),
                _ if let Some((_, what)) = by_cluster.filter(|_| cases > 0) => {
                    (Outcome::Held, format!("{} × {what}", thousands(cases)))
                }
                _ if !self.ending.audited
                    && self.serving().is_none_or(|serving| serving.probes)
                    && matches!(property.kind(), PropertyKind::Validation | PropertyKind::Liveness) =>
                {
                    (Outcome::NotExercised, "the run did not finish its final reads".to_owned())
                }
                _ if cases == 0 => (Outcome::NotExercised, String::new()),
                _ if matches!(property, Property::AtMost | Property::OwnProperty | Property::Panic) => {
                    (Outcome::Held, "throughout the run".to_owned())
                }
                _ => (Outcome::Held, format!("{} × {}", thousands(cases), subject.name())),
            };
            if !left_out.is_empty() && matches!(outcome, Outcome::Held | Outcome::Excused) {
                detail += &format!("; left out: {left_out}");
            }
            PropertyRecord { property: property.name().to_owned(), outcome, cases, detail }
        };
        let mut records: Vec<PropertyRecord> = Property::OF_CLUSTER.iter().map(record).collect();
        records.stable_sort_by_key(|record| record.outcome);
        records
    }

    /// What a property's check needs and this run lacks.
    fn why_not_checked(&self, property: Property) -> Option<&'static str> {
        let (can, kind) = (self.can(), property.kind());
        let needs_state = kind == PropertyKind::Service && property != Property::RetainedAsSet
            || tribunal_oracles::SPECIFICATIONS.contains(&property)
            || NEED_STATE.contains(&property);
        match self.serving() {
            _ if !can.has(Feature::Internals) && !real_brokers::is_checked(property) => {
                Some("needs the brokers' internals")
            }
            _ if can.has(Feature::Internals) && !can.has(Feature::BrokerState) && needs_state => {
                Some("needs Tribunal's brokers in simulated time")
            }
            Some(serving) if !serving.checks(property) => Some("needs a workload"),
            _ => None,
        }
    }

    pub(super) fn why_off(&self, property: Property) -> Option<&'static str> {
        let (expect, observer) = (&self.plan.expect, self.kernel.observer());
        let is_only_noted = SKIPS.contains(&property) && !expect.names(property) && !self.plan.cluster.predicts_kafka();
        Some(match property {
            _ if expect.must.contains(&property) => "in `must`",
            _ if expect.allow.contains(&property) => "in `allow`",
            _ if is_only_noted || !counts(expect, property, None) => "not in `never` or `also_never`",
            Property::RefinesKip320 if observer.checks.refinement.is_none() => "needs --check-refinement",
            _ if property.kind() == PropertyKind::Service && self.embedded().is_some() => {
                "the test's faults are unknown"
            }
            _ => return None,
        })
    }

    /// The clients or settings of which a property speaks, if the run lacks them.
    pub(super) fn lacks(&self, property: Property, promises: &Promises) -> Option<&'static str> {
        let (plan, seen) = (self.plan, |kind| self.kernel.observer().tallies.reached.count(kind) > 0);
        let mut groups = plan.workloads.iter().filter_map(|workload| match workload {
            Workload::Group(group) => Some(group),
            _ => None,
        });
        let mut listeners = crate::checks::promises::listeners(plan).into_iter();
        let is_counted = |bound: &AtMost| match bound.event {
            Some(kind) => self.can().observes(kind),
            None => bound.error.is_some() || bound.records.is_some() || self.can().has(Feature::BrokerState),
        };
        let (has, needed) = match property {
            Property::AbortedRead => (
                seen(ObsKind::RecordFailed) || seen(ObsKind::TransactionAborted),
                "a failed send or an aborted transaction",
            ),
            Property::AtMost => (plan.expect.at_most.iter().any(is_counted), "a bound in `at_most`"),
            Property::AttemptsBounded | Property::DeadLetterIntact | Property::RetryDelayed => {
                (listeners.len() > 0, "a listener")
            }
            Property::DeletedKeyReturns => (!promises.compacted.is_empty(), "a compacted topic"),
            Property::Duplicate | Property::SequencesContiguous => {
                (!promises.idempotent.is_empty(), "an idempotent producer")
            }
            Property::ExactlyOnce => (!promises.pipelines.is_empty(), "a group with `to`"),
            Property::GroupMissed => (
                groups
                    .any(|group| matches!(group.commit, Commit::After | Commit::Auto) && group.from == From::Earliest),
                "a group that begins at the earliest offsets and commits after processing",
            ),
            Property::GroupRepeated => {
                (groups.any(|group| group.commit == Commit::Before), "a group that commits before processing")
            }
            Property::GroupStuck => (groups.next().is_some(), "a group"),
            Property::KeyOrder => (
                listeners.any(|listener| listener.in_order) || !self.outboxes.is_empty(),
                "an outbox, or a listener with `in_order`",
            ),
            Property::NonmonotonicSend => (!promises.ordered.is_empty() || seen(ObsKind::TransactionBegun), ORDERED),
            Property::OwnProperty => (self.test.has_watches, "a property of a Rust test"),
            Property::ReplicasSpread => (
                plan.cluster.configured_rack(1).is_some() && plan.cluster.assignment.is_none(),
                if plan.cluster.configured_rack(1).is_none() { "racks" } else { "a cluster without `assignment`" },
            ),
            Property::RetainedAsSet => (
                promises.kept.values().any(|kept| kept.age.is_some() || kept.bytes.is_some()),
                "a topic with a retention",
            ),
            Property::SendOrder => (!promises.ordered.is_empty() || !promises.idempotent.is_empty(), ORDERED),
            Property::StaticMemberFenced | Property::StaticMemberKept => {
                (groups.any(|group| group.fixed), "static members")
            }
            Property::TransactionIsolation => (!promises.read_committed.is_empty(), "a read_committed consumer"),
            _ => return None,
        };
        (!has).then_some(needed)
    }
}

/// The note on the default properties that a scenario's own `never` list turns off, if it does.
pub(super) fn narrowed(expect: &Expect) -> Option<String> {
    let off = Expect::default().never.into_iter().filter(|property| !property.always_on() && !expect.names(*property));
    let off: Vec<&str> = off.map(Property::name).collect();
    let (named, rest) = off.split_at(off.len().min(3));
    let more = if rest.is_empty() { String::new() } else { format!(" and {} more (see the report)", rest.len()) };
    (!off.is_empty()).then(|| format!("`never` turns off {}{more}; `also_never` keeps the defaults", named.join(", ")))
}
