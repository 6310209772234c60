//! Why a verdict may promise less than it seems to.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::{Acks, Action, Commit, Plan, Protocol, Workload};
use tribunal_model::{Basis, ExcuseUse, PropertyKind};
use tribunal_reports::series::UNAVAILABLE_AFTER_S;
use tribunal_reports::words::list;
use tribunal_reports::{Finding, KeyFigures};

use crate::finished_run::FinishedRun;

impl FinishedRun<'_> {
    /// Why the verdict of this run may promise less than it seems to, a sentence each. `figures` is `None` for a run that was cut
    /// short. `of_start` is the world's own caution about an outage while the cluster started.
    pub fn cautions(
        &self,
        findings: &[Finding],
        figures: Option<&KeyFigures>,
        excused: &[ExcuseUse],
        of_start: Option<String>,
    ) -> Vec<String> {
        let mut cautions = Vec::new();
        let has_lost_nothing = figures.is_some_and(|figures| figures.lost == Some(0));
        if findings.is_empty() && has_lost_nothing {
            cautions.extend(of_settings(self.plan));
        }
        cautions.extend(of_excuses(excused));
        cautions.extend(figures.and_then(of_failed_sends));
        cautions.extend(self.block_notes());
        cautions.extend(of_topology(self.plan));
        cautions.extend(of_start);
        cautions.extend(self.untold_causes(findings));
        if let Some(figures) = figures {
            cautions.extend(of_long_commit(self.plan, figures));
            cautions.extend(of_network_stall(self.plan, figures));
        }
        cautions
    }
}

/// The caution for a run that lost nothing, if it has settings with which another run may lose records.
fn of_settings(plan: &Plan) -> Option<String> {
    let mut weak_settings = SortedSet::from_iter(plan.workloads.iter().filter_map(|workload| match workload {
        Workload::Producer(producer) if producer.acks == Acks::Leader => Some("acks=1"),
        Workload::Producer(producer) if producer.acks == Acks::None => Some("acks=0"),
        _ => None,
    }));
    if plan.topics.iter().any(|topic| topic.unclean_election) {
        weak_settings.insert("unclean.leader.election.enable=true");
    }
    if weak_settings.is_empty() {
        return None;
    }
    let weak = list(weak_settings);
    Some(format!("with {weak} Kafka does not promise to keep every record, so `tribunal hunt` may still find a loss"))
}

/// For a run in which sends have failed and their records were written all the same.
fn of_failed_sends(figures: &KeyFigures) -> Option<String> {
    (figures.failed_but_written > 0).then(|| {
        "some failed sends are in the log all the same, so an application that sends them again writes duplicates"
            .to_owned()
    })
}

/// The caution for a consumer stall that is longer than Java's timeout of a commit. The built-in client has no such timeout.
pub fn of_long_commit(plan: &Plan, figures: &KeyFigures) -> Option<String> {
    const JAVA_TIMEOUT_S: f64 = 60.0;
    let stall = figures.consumer_stall.as_ref().filter(|stall| stall.length_s > JAVA_TIMEOUT_S)?;
    let harms_brokers = plan.faults.iter().flat_map(|fault| fault.action.targets()).any(|target| target.is_broker());
    let waits_for_commits = plan.workloads.iter().filter(|workload| workload.driver().is_none()).any(|workload| {
        matches!(workload, Workload::Group(own) if own.commit != Commit::Auto && own.topics.contains(&stall.topic))
    });
    (harms_brokers && waits_for_commits).then(|| {
        "the built-in client retries a commit without limit, whereas Java's throws after 60 s by default, \
         so a stall this long also depends on your application's error handling"
            .to_owned()
    })
}

/// The caution for a consumer stall under the network faults from which the built-in client was measured to recover sooner than Java's.
pub fn of_network_stall(plan: &Plan, figures: &KeyFigures) -> Option<String> {
    figures.consumer_stall.as_ref().filter(|stall| stall.length_s >= UNAVAILABLE_AFTER_S)?;
    plan.faults.iter().find(|fault| matches!(fault.action, Action::Partition(_) | Action::SlowLink(_)))?;
    if plan.cluster.has_kafka_timeouts() { longer_stalls_of_java(&plan.workloads) } else { None }
}

/// The note that Java's client would stall longer under network faults, if a built-in group commits in transactions or has the
/// consumer protocol. It holds with Kafka's timeouts.
pub fn longer_stalls_of_java(workloads: &[Workload]) -> Option<String> {
    let mut built_in = workloads.iter().filter(|workload| workload.driver().is_none());
    let group = built_in.find_map(|workload| match workload {
        Workload::Group(own) if own.commit == Commit::Transaction || own.protocol != Protocol::Classic => Some(own),
        _ => None,
    })?;
    Some(format!(
        "with an isolated broker or slow links, Java's client can stall twice as long as the built-in one of group {}; \
         `tribunal run FILE --client java --deterministic` measures it",
        group.group
    ))
}

/// A caution for each excuse that has covered an anomaly which clients saw and which Kafka allows.
fn of_excuses(excused: &[ExcuseUse]) -> Vec<String> {
    let mut properties_by_rule = SortedMap::<_, SortedSet<_>>::new();
    for ExcuseUse { rule, property, .. } in excused {
        let is_seen_by_clients = property.kind() == PropertyKind::Validation;
        if is_seen_by_clients && rule.basis() != Basis::Limit {
            let event = rule.texts()[0].trim_end_matches('.');
            properties_by_rule.entry((rule.name(), event)).or_default().insert(property.name());
        }
    }
    let caution = |((rule, event), properties)| format!("the rule {rule} excuses {}. {event}", list(properties));
    properties_by_rule.into_iter().map(caution).collect()
}

/// The caution for a cluster in several racks, of which one holds so many voters that its loss would stop the controller quorum.
fn of_topology(plan: &Plan) -> Option<String> {
    let cluster = &plan.cluster;
    if cluster.rack_names().len() < 2 {
        return None;
    }
    let (rack, held) = cluster.racks_that_hold_the_quorum().into_iter().next()?;
    let share = match cluster.voters() {
        1 => "the only voter".to_owned(),
        voters => format!("{held} of the {voters} voters"),
    };
    Some(format!("rack {rack} holds {share}: without it the controllers have no majority, and no leader is elected"))
}
