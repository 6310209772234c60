//! Where the cursor of a run's page opens, and what it says there.

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet};

use super::Part;
use crate::figures::cluster::{Cluster, Detail, Millis, millis};
use crate::figures::data::Data;
use crate::figures::selection::Worst;
use crate::figures::series::Series;
use crate::figures::summary::MOST_EXACT_FAULTS;
use crate::{Answer, Finding, PathRow, Reading, ReportError, Scope, ViolationRecord};

/// The page has the replicas of this many partitions, besides those that its findings name.
const MOST_PARTITIONS: usize = 300;

/// What `cluster.js` and `lanes.js` show.
#[derive(Debug, Serialize)]
pub(crate) struct Cursor {
    #[serde(flatten)]
    cluster: Cluster,
    at: Millis,
    partition: Option<String>,
    wrong_steps: Vec<WrongStep>,
    /// The number of partitions that the page does not have.
    left_out: usize,
}

/// An event that has violated an invariant.
#[derive(Debug, Serialize)]
struct WrongStep {
    at: Millis,
    /// The broker whose state is wrong. Another one may have taken the step that has shown it.
    broker: Option<u32>,
    partition: Option<String>,
    property: String,
    detail: String,
}

impl Cursor {
    /// Reads the cluster over time, and opens the cursor at the step that decided the main finding. Without such a step it opens
    /// at the first violation, else at the first fault, else at the end. `None` for a run without nodes.
    pub(crate) fn read(
        Reading { data, series, excerpts }: &Reading,
        answer: &Answer,
    ) -> Result<Option<Cursor>, ReportError> {
        let findings = super::answer::findings(data, answer);
        let main_finding = findings.first().or(answer.outage.as_ref());
        let wrong_steps = Vec::from_iter(violations(data).filter_map(|violation| WrongStep::of(violation, data)));
        let times = exact_times(findings.iter().chain(&answer.outage), data);
        let harm = main_finding.map_or("", |finding| &finding.harm);
        let partition = main_finding
            .and_then(|finding| finding.partition.clone())
            .or_else(|| super::spacetime::partition_in(harm, data))
            .or_else(|| worst_partition(series, &Scope::Cluster).cloned());
        let named = findings.iter().filter_map(|finding| finding.partition.as_ref()).take(MOST_PARTITIONS);
        let left_out = left_out(data, series, named.chain(&partition));
        let detail = Detail { times, main_partition: partition.clone(), left_out };
        let cluster = Cluster::read(data, excerpts.as_ref(), &detail)?;
        if cluster.lanes.is_empty() {
            return Ok(None);
        }
        let decided = main_finding.and_then(|finding| deciding_step(finding, data, &cluster, &wrong_steps));
        let first_violation = violations(data).next().map(|violation| millis(violation.time_s));
        let first_fault = data.faults.iter().find(|fault| fault.happened()).map(|fault| millis(fault.began_s));
        let opens_at = decided.or(first_violation).or(first_fault).unwrap_or(cluster.end);
        Ok(Some(Cursor {
            at: opens_at.min(cluster.end),
            cluster,
            partition,
            wrong_steps,
            left_out: detail.left_out.len(),
        }))
    }

    /// The names of the partitions that the reader can choose.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = &str> {
        self.cluster.partitions.iter().map(|partition| partition.name.as_str())
    }
}

/// The name of the worst partition of a topic or of the cluster.
fn worst_partition<'s>(series: &'s Series, scope: &Scope) -> Option<&'s String> {
    let own = scope.partitions_of(&series.harms, |harm| &harm.partition);
    Worst::of(own, 1, |harm| harm.badness()).shown.first().map(|harm| &harm.partition)
}

/// The partitions that are neither `named`, nor the worst of a topic with charts, nor among the worst of all.
fn left_out<'n>(data: &'n Data, series: &'n Series, named: impl Iterator<Item = &'n String>) -> SortedSet<String> {
    let mut shown = SortedSet::from_iter(named);
    shown.extend(Part::chosen(&series.parts).into_iter().filter_map(|(scope, _)| worst_partition(series, scope)));
    let badness = SortedMap::from_iter(series.harms.iter().map(|harm| (&harm.partition, harm.badness())));
    // A partition of an internal topic has no badness, so it comes last.
    let all = &data.replicas.partitions;
    shown.extend(Worst::of(all, MOST_PARTITIONS, |partition| badness.get(partition).copied()).shown);
    all.iter().filter(|partition| !shown.contains(partition)).cloned().collect()
}

/// The violations of a run, the expected ones last.
fn violations(data: &Data) -> impl Iterator<Item = &ViolationRecord> {
    data.verdict.violations.iter().chain(&data.verdict.expected)
}

/// The times at which the page shows exact offsets, ascending: the steps and calls of findings, the beginnings and ends of the
/// first faults, and the violations.
fn exact_times<'f>(findings: impl Iterator<Item = &'f Finding>, data: &Data) -> Vec<Millis> {
    let mut times_s: Vec<f64> = Vec::new();
    for finding in findings {
        times_s.extend(finding.steps.iter().map(|step| step.time_s));
        if let Some(path) = &finding.path {
            times_s.extend(path.rows.iter().filter_map(call_time));
        }
    }
    for fault in data.faults.iter().filter(|fault| fault.happened()).take(MOST_EXACT_FAULTS) {
        times_s.push(fault.began_s);
        times_s.extend(fault.ended_s);
    }
    times_s.extend(violations(data).map(|violation| violation.time_s));
    let mut times = Vec::from_iter(times_s.into_iter().map(millis));
    times.sort_unstable();
    times.dedup();
    times
}

impl WrongStep {
    /// The step at which a violation was seen. `None` for a violation without an event, which was seen at the end of the run.
    fn of(violation: &ViolationRecord, data: &Data) -> Option<WrongStep> {
        let event = violation.event?;
        Some(WrongStep {
            at: millis(violation.time_s),
            broker: wrong_broker(violation, event, data),
            partition: super::spacetime::named_partition(&violation.detail, data).cloned(),
            property: violation.property.clone(),
            detail: crate::words::spell_brokers(&violation.detail, &[]),
        })
    }
}

/// The id of the broker whose state is wrong, for a violation that was seen at `event`.
///
/// One broker's step may reveal the wrong state of another, so the brokers that the violation's text names come first. The
/// broker that took the step counts if it is among them, or if the text names none. A leader that raises its high watermark
/// always counts: it has committed too early, and the replica that lacks the records has done nothing wrong.
fn wrong_broker(violation: &ViolationRecord, event: u64, data: &Data) -> Option<u32> {
    let broker_id = |name: &str| data.brokers().find(|node| node.name == name).map(|node| node.id);
    let step = violation.chain.iter().rfind(|step| step.event == event);
    let acting_broker = step.and_then(|step| broker_id(&step.node));
    if step.is_some_and(|step| step.raises_high_watermark()) {
        return acting_broker;
    }
    let words = violation.detail.split([' ', ',', '\'']);
    let named_brokers = Vec::from_iter(words.filter_map(broker_id));
    let is_acting_named = acting_broker.is_some_and(|id| named_brokers.contains(&id));
    if is_acting_named || named_brokers.is_empty() { acting_broker } else { Some(named_brokers[0]) }
}

/// The time of the step that decided a harm. That is the first of these that the finding has:
///
/// 1. the first step that violates an invariant
/// 2. for a service, the first call in which the harmed record's path differs from another record's
/// 3. for a loss, the last election of the partition, or else its last truncation
/// 4. for a wait, skipped records or a service, the fault that is closest to the harm
/// 5. the last step
fn deciding_step(finding: &Finding, data: &Data, cluster: &Cluster, wrong_steps: &[WrongStep]) -> Option<Millis> {
    let step_times = Vec::from_iter(finding.steps.iter().map(|step| millis(step.time_s)));
    let own_wrong_steps = wrong_steps.iter().filter(|wrong| finding.properties.contains(&wrong.property));
    let first_wrong_step = own_wrong_steps.map(|wrong| wrong.at).filter(|at| step_times.contains(at)).min();
    first_wrong_step
        .or_else(|| first_differing_call(finding))
        .or_else(|| step_of_loss(finding, &step_times, data, cluster))
        .or_else(|| closest_fault(finding))
        .or(step_times.last().copied())
}

/// The time of the first call in which the harmed record's path differs from another record's.
fn first_differing_call(finding: &Finding) -> Option<Millis> {
    let path = finding.path.as_ref()?;
    let (before, from_difference) = path.rows.split_at_checked(path.first_difference?)?;
    // A call that is missing has no time, so the harmed record's next call stands for it, or else its last one.
    from_difference.iter().chain(before.iter().rev()).find_map(call_time).map(millis)
}

/// For a lost write, the time of the partition's last election among `step_times`, or else of its last truncation among them.
/// `None` for any other finding.
fn step_of_loss(finding: &Finding, step_times: &[Millis], data: &Data, cluster: &Cluster) -> Option<Millis> {
    let name = finding.partition.as_ref()?;
    if !finding.properties.first()?.ends_with("lost-write") {
        return None;
    }
    let committed = cluster.partitions.iter().filter(|one| one.name == *name).flat_map(|one| &one.committed);
    let mut elections = Vec::from_iter(committed.filter(|(_, state)| state.leader.is_some()));
    // Only the first state of a leader epoch is an election.
    elections.dedup_by_key(|(_, state)| state.epoch);
    let leader_starts = data.replicas.leader_starts.iter().filter(|start| start.partition == *name);
    let election_times = elections.iter().map(|(at, _)| *at).chain(leader_starts.map(|start| millis(start.time_s)));
    let last_election = election_times.filter(|at| step_times.contains(at)).max();

    let truncations = data.replicas.truncations.iter().filter(|truncation| truncation.partition == *name);
    let truncation_times = truncations.map(|truncation| millis(truncation.time_s));
    let last_truncation = truncation_times.filter(|at| step_times.contains(at)).max();
    last_election.or(last_truncation)
}

/// For a wait, skipped records or a service, the time of the fault that is closest to the harm: the one on the finding's own
/// line, or else the first. `None` for any other finding.
fn closest_fault(finding: &Finding) -> Option<Millis> {
    let is_wait_or_skip = finding.properties.first().is_none_or(|property| {
        ["-objective", "-missed", "-skipped"].into_iter().any(|suffix| property.ends_with(suffix))
    });
    if !is_wait_or_skip && finding.partition.is_some() {
        return None;
    }
    // The steps that have a line are the faults.
    let faults = Vec::from_iter(finding.steps.iter().filter(|step| step.line.is_some()));
    let on_own_line = faults.iter().find(|step| step.line == finding.line);
    on_own_line.or(faults.first()).map(|step| millis(step.time_s))
}

/// The time of the harmed record's call, rounded as its path shows it.
fn call_time(row: &PathRow) -> Option<f64> {
    Some((row.harmed.as_ref()?.time_s * 1e3).round() / 1e3)
}
