//! Where the cursor of a run's page opens, and what it says there.

use serde::Serialize;

use crate::figures::cluster::{Cluster, Detail, Millis, millis};
use crate::figures::data::Data;
use crate::{Answer, Finding, PathRow, ReportError, RunFolder, ViolationRecord};

/// The offsets stay exact at the beginnings and ends of this many faults.
const MOST_FAULTS: usize = 16;

/// What `cluster.js` and `lanes.js` show.
#[derive(Debug, Serialize)]
pub(crate) struct Cursor {
    #[serde(flatten)]
    cluster: Cluster,
    at: Millis,
    partition: Option<String>,
    wrong_steps: Vec<WrongStep>,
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
    /// `None` for a run without nodes.
    pub(crate) fn read(
        folder: &RunFolder,
        data: &Data,
        answer: &Answer,
        trace: &[u8],
    ) -> Result<Option<Cursor>, ReportError> {
        let findings = super::answer::findings(data, answer);
        let finding = findings.first().or(answer.outage.as_ref());
        let violations = [&data.verdict.violations, &data.verdict.expected].into_iter().flatten();
        let wrong_steps = Vec::from_iter(violations.clone().filter_map(|one| WrongStep::of(one, data)));
        let steps = findings.iter().chain(&answer.outage).flat_map(|one| {
            let path = one.path.iter().flat_map(|path| &path.rows).filter_map(call_time);
            one.steps.iter().map(|step| step.time_s).chain(path)
        });
        let faults = data.faults.iter().filter(|fault| fault.happened());
        let edges = faults.clone().take(MOST_FAULTS).flat_map(|fault| fault.ended_s.into_iter().chain([fault.began_s]));
        let mut times = Vec::from_iter(steps.chain(edges).chain(violations.map(|one| one.time_s)).map(millis));
        times.sort_unstable();
        times.dedup();
        let partition = finding
            .and_then(|finding| finding.partition.clone())
            .or_else(|| super::spacetime::partition_in(finding.map_or("", |finding| &finding.harm), data));
        let detail = Detail { times, main_partition: partition.clone() };
        let cluster = Cluster::read(folder, data, trace, &detail)?;
        let decided = finding.and_then(|finding| deciding_step(finding, data, &cluster, &wrong_steps));
        let violated = data.verdict.violations.iter().chain(&data.verdict.expected).map(|one| one.time_s);
        let first = violated.chain(faults.map(|fault| fault.began_s)).next().map(millis);
        let at = decided.or(first).unwrap_or(cluster.end).min(cluster.end);
        Ok((!cluster.lanes.is_empty()).then_some(Cursor { cluster, at, partition, wrong_steps }))
    }
}

impl WrongStep {
    fn of(violation: &ViolationRecord, data: &Data) -> Option<WrongStep> {
        let event = violation.event?;
        let step = violation.chain.iter().rfind(|step| step.event == event);
        let broker = |name: &str| data.brokers().find(|node| node.name == name).map(|node| node.id);
        let acting = step.and_then(|step| broker(&step.node));
        let named = Vec::from_iter(violation.detail.split([' ', ',', '\'']).filter_map(broker));
        Some(WrongStep {
            at: millis(violation.time_s),
            broker: acting.filter(|id| named.contains(id)).or(named.first().copied()).or(acting),
            partition: super::spacetime::named_partition(&violation.detail, data).cloned(),
            property: violation.property.clone(),
            detail: crate::words::spell_brokers(&violation.detail, &[]),
        })
    }
}

/// The time of the step that decided a harm. That is the first of these that the finding has:
///
/// 1. the first step that violates an invariant
/// 2. for a service, the first call in which the harmed record's path differs from another record's
/// 3. for a loss, the last election of the partition, or else its last truncation
/// 4. for a wait, skipped records or a service, the fault that is closest to the harm
/// 5. the last step
fn deciding_step(finding: &Finding, data: &Data, cluster: &Cluster, wrong_steps: &[WrongStep]) -> Option<Millis> {
    let steps = Vec::from_iter(finding.steps.iter().map(|step| millis(step.time_s)));
    let wrong = wrong_steps.iter().filter(|wrong| finding.properties.contains(&wrong.property));
    let wrong = wrong.map(|wrong| wrong.at).filter(|at| steps.contains(at)).min();
    let difference = finding.path.as_ref().and_then(|path| {
        // A call that is missing has no time, so the harmed record's next call stands for it.
        let (before, after) = path.rows.split_at_checked(path.first_difference?)?;
        after.iter().chain(before.iter().rev()).find_map(|row| call_time(row).map(millis))
    });
    let has = |end: &str| finding.properties.first().is_none_or(|property| property.ends_with(end));
    let lost = finding.partition.as_ref().filter(|_| !finding.properties.is_empty() && has("lost-write"));
    let loss = lost.and_then(|name| {
        let committed = cluster.partitions.iter().filter(|one| one.name == *name).flat_map(|one| &one.committed);
        let mut elections = Vec::from_iter(committed.filter(|(_, state)| state.leader.is_some()));
        elections.dedup_by_key(|(_, state)| state.epoch);
        let starts = data.replicas.leader_starts.iter().filter(|start| start.partition == *name);
        let elections = elections.iter().map(|(at, _)| *at).chain(starts.map(|start| millis(start.time_s)));
        let cuts = data.replicas.truncations.iter().filter(|cut| cut.partition == *name).map(|cut| millis(cut.time_s));
        elections.filter(|at| steps.contains(at)).max().or(cuts.filter(|at| steps.contains(at)).max())
    });
    let is_of_fault = ["-objective", "-missed", "-skipped"].into_iter().any(has) || finding.partition.is_none();
    let faults = finding.steps.iter().filter(|step| step.line.is_some() && is_of_fault);
    let fault = faults.min_by_key(|step| step.line != finding.line).map(|step| millis(step.time_s));
    wrong.or(difference).or(loss).or(fault).or(steps.last().copied())
}

/// The time of the harmed record's call, rounded as its path shows it.
fn call_time(row: &PathRow) -> Option<f64> {
    Some((row.harmed.as_ref()?.time_s * 1e3).round() / 1e3)
}
