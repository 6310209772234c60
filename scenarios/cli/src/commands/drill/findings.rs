//! Says what a failure did in its worst run, and why.

use tribunal_language::internal::{Acks, Scenario};
use tribunal_reports::thousands;
use tribunal_reports::words::{count, list};

use super::failures::{Failure, Kind};
use super::load::producers;
use super::runs::{Harm, Runs};
use crate::commands::measure::Measured;

pub(super) fn of(runs: &Runs<'_>, scenario: &Scenario, stop_cause: Option<String>) -> Vec<String> {
    let worst @ Measured { run, figures } = runs.worst();
    let mut all = Vec::new();
    if let Some(lost @ 1..) = figures.lost {
        let (of, cause) = (count(figures.acknowledged, "acknowledged record"), loss_cause(worst, scenario));
        all.push(format!("lost {} of {of}{cause}", thousands(lost)));
    }
    if let Some(outage) = runs.stop(figures) {
        let who = if figures.write_outage.as_ref() == Some(outage) { "writes" } else { "consumers" };
        let cause = stop_cause.map_or(String::new(), |cause| format!(": {cause}"));
        all.push(format!("{who} stop until it returns{cause}"));
    }
    // A loss violates several properties, which add nothing to the count above.
    let (objectives, others): (Vec<_>, Vec<_>) =
        run.violations.iter().partition(|violation| violation.property.name().ends_with("-objective"));
    all.extend(objectives.iter().map(|missed| format!("missed objective: {}", missed.detail)));
    let other = others.first().filter(|_| runs.harm(worst) != Harm::Loss);
    all.extend(other.map(|other| format!("{}: {}", other.property.name(), other.detail)));
    let failed = runs.all.iter().map(|one| one.figures.failed).max().filter(|failed| *failed > 0);
    all.extend(failed.map(|failed| format!("{} ended with an error", count(failed, "send"))));
    if runs.harm(worst) == Harm::Unknown {
        let why = match figures.lost {
            None => run.limit.as_deref().unwrap_or("the run did not finish its final reads"),
            Some(_) if figures.acknowledged == 0 => "no record was acknowledged",
            Some(_) => "the fault was not injected",
        };
        all.push(format!("no result: {why}"));
    }
    all
}

/// The settings that give up durability, of the topics that have lost records.
fn loss_cause(Measured { run, .. }: &Measured, scenario: &Scenario) -> String {
    let losses =
        || run.violations.iter().chain(&run.allowed).filter(|one| one.property == tribunal_model::Property::LostWrite);
    let causes = scenario.topics.iter().filter_map(|topic| {
        let has = |acks| producers(&scenario.workloads).any(|(_, own)| own.topic == topic.name && own.acks == acks);
        let cause = match () {
            () if has(Acks::None) => "is written with acks=0",
            () if losses().all(|loss| loss.topic.as_ref() != Some(&topic.name)) => return None,
            () if topic.replication == 1 => "has one replica",
            () if has(Acks::Leader) => "is written with acks=1",
            () if topic.unclean_election => "allows unclean elections",
            () => return None,
        };
        Some(format!("{} {cause}", topic.name))
    });
    Some(list(causes)).filter(|causes| !causes.is_empty()).map_or(String::new(), |causes| format!(": {causes}"))
}

/// Why the worst run has stopped, if it has and the cluster's shape explains it. `down` are the brokers that were away.
pub(super) fn stop_cause(failure: &Failure, runs: &Runs<'_>, scenario: &Scenario, down: &[u32]) -> Option<String> {
    let outage = runs.stop(&runs.worst().figures)?;
    let topic = scenario.topics.iter().find(|topic| topic.name == outage.topic)?;
    let (name, replicas, voters) = (&topic.name, topic.replication, scenario.cluster.voters());
    let at_once = if failure.zone.is_some() { usize::MAX } else { 1 };
    let voters_down = scenario.cluster.controller_ids().filter(|id| down.contains(id)).take(at_once).count() as u32;
    let left = replicas - outage.replicas.iter().filter(|id| down.contains(id)).take(at_once).count() as u32;
    Some(match &failure.zone {
        _ if replicas == 1 && left == 0 => format!("{name} has one replica"),
        Some(zone) if voters_down * 2 >= voters && voters > 1 => {
            format!("{voters_down} of {voters} controllers are in zone {zone}")
        }
        _ if left < topic.min_insync => {
            format!(
                "a partition of {name} keeps {left} of {replicas} replicas, below min.insync.replicas={}",
                topic.min_insync
            )
        }
        _ if voters_down == voters && scenario.cluster.dedicated() == 0 => "broker 1 is the only controller".to_owned(),
        _ if voters_down * 2 >= voters => format!("a quorum of {voters} cannot lose a controller"),
        _ if failure.kind == Kind::BrokerIsolated => {
            "clients still reach the isolated broker, which goes on acting as leader".to_owned()
        }
        _ => return commit_cause(scenario).filter(|_| runs.worst().figures.write_outage.as_ref() != Some(outage)),
    })
}

pub(super) fn offsets_replication(scenario: &Scenario) -> u32 {
    let given = scenario.cluster.broker_settings().get("offsets.topic.replication.factor");
    given.unwrap_or(scenario.cluster.brokers.min(3))
}

/// Why a group may be unable to commit while a broker is away.
fn commit_cause(scenario: &Scenario) -> Option<String> {
    let (replicas, least) = (offsets_replication(scenario), scenario.cluster.offsets_min_insync);
    (replicas <= least)
        .then(|| format!("__consumer_offsets has {} and needs {least}", count(replicas.into(), "replica")))
}
