//! Why a verdict may promise less than it seems to.

use tribunal_contract::SortedSet;
use tribunal_language::{Acks, Action, Commit, Plan, Protocol, Workload};
use tribunal_model::{Basis, ExcuseUse, PropertyKind};
use tribunal_reports::KeyFigures;
use tribunal_reports::series::UNAVAILABLE_AFTER_S;
use tribunal_reports::words::list;

/// For a run that lost nothing: the settings with which another run may.
pub(crate) fn of_settings(plan: &Plan) -> Option<String> {
    let acks = plan.workloads.iter().filter_map(|workload| match workload {
        Workload::Producer(producer) if producer.acks == Acks::Leader => Some("acks=1"),
        Workload::Producer(producer) if producer.acks == Acks::None => Some("acks=0"),
        _ => None,
    });
    let unclean =
        plan.topics.iter().filter(|topic| topic.unclean_election).map(|_| "unclean.leader.election.enable=true");
    let weak = list(acks.chain(unclean).collect::<SortedSet<_>>());
    (!weak.is_empty()).then(|| {
        format!("with {weak} Kafka does not promise to keep every record, so `tribunal hunt` may still find a loss")
    })
}

/// For a run in which sends have failed and their records were written all the same.
pub(crate) fn of_failed_sends(figures: &KeyFigures) -> Option<String> {
    (figures.failed_but_written > 0).then(|| {
        "some failed sends are in the log all the same, so an application that sends them again writes duplicates"
            .to_owned()
    })
}

/// For a stall that is longer than Java's timeout of a commit: that our client has no such timeout.
pub(crate) fn of_long_commit(plan: &Plan, figures: &KeyFigures) -> Option<String> {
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

/// For the groups and faults with which our client was measured to recover sooner than Java's.
pub(crate) fn of_network_stall(plan: &Plan, figures: &KeyFigures) -> Option<String> {
    figures.consumer_stall.as_ref().filter(|stall| stall.length_s >= UNAVAILABLE_AFTER_S)?;
    plan.faults.iter().find(|fault| matches!(fault.action, Action::Partition(_) | Action::SlowLink(_)))?;
    longer_stalls_of_java(&plan.workloads).filter(|_| plan.cluster.has_kafka_timeouts())
}

/// The same note for workloads that will meet such faults, with Kafka's timeouts.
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

/// The anomalies that clients saw and that Kafka allows.
pub(crate) fn of_excuses(excused: &[ExcuseUse]) -> Vec<String> {
    let seen = excused
        .iter()
        .filter(|one| one.property.kind() == PropertyKind::Validation && one.rule.basis() != Basis::Limit);
    let seen: SortedSet<_> = seen.map(|one| (one.rule.name(), one.rule.texts()[0], one.property.name())).collect();
    let seen = Vec::from_iter(seen);
    let rules = seen.chunk_by(|a, b| a.0 == b.0).map(|same| {
        let (rule, event, _) = same[0];
        format!("the rule {rule} excuses {}. {}", list(same.iter().map(|one| one.2)), event.trim_end_matches('.'))
    });
    rules.collect()
}

/// The racks whose loss would stop the controller quorum.
pub(crate) fn of_topology(plan: &Plan) -> Option<String> {
    let (cluster, racks) = (&plan.cluster, plan.cluster.racks_that_hold_the_quorum());
    let (rack, held) = racks.first().filter(|_| cluster.rack_names().len() > 1)?;
    let share = match cluster.voters() {
        1 => "the only voter".to_owned(),
        voters => format!("{held} of the {voters} voters"),
    };
    Some(format!("rack {rack} holds {share}: without it the controllers have no majority, and no leader is elected"))
}
