//! Why a verdict may promise less than it seems to.

use tribunal_contract::{SortedMap, SortedSet, Span};
use tribunal_language::internal::{Acks, Action, Plan, Workload};
use tribunal_model::{Excused, History, OpKind, PropertyKind};
use tribunal_reports::words::{duration, list};

use super::Facts;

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

/// The anomalies that clients saw and that Kafka allows.
pub(crate) fn of_excuses(excused: &[Excused]) -> Vec<String> {
    let seen = excused.iter().filter(|one| one.property.kind() == PropertyKind::Validation);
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

/// The longest time in which a producer could not even begin its sends, if the outage does not cover it.
pub(crate) fn of_blocked_producers(facts: &Facts<'_>, history: &History) -> Option<String> {
    let stops = facts.faults.iter().filter(|fault| {
        matches!(
            facts.plan.faults[fault.fault].action,
            Action::Crash { .. }
                | Action::Pause { .. }
                | Action::RestartLoop(_)
                | Action::RollingRestart(_)
                | Action::Shutdown { .. }
        )
    });
    let steady = facts.producers.iter().filter_map(|(node, own)| {
        let is_steady =
            own.at.is_none() && own.file.is_none() && !stops.clone().any(|fault| fault.nodes.contains(node));
        Some((*node, (facts.zero + own.start, own.rate.filter(|_| is_steady)?.interval().times(own.clients.into()))))
    });
    let mut last = SortedMap::from_iter(steady);
    let placed = history
        .ops()
        .iter()
        .filter(|op| matches!(op.kind, OpKind::Send { partition, .. } if history.partition(partition).partition >= 0));
    let gaps = placed.filter_map(|op| {
        let (before, interval) = last.get_mut(&op.node)?;
        let due = std::mem::replace(before, op.at) + *interval;
        Some((op.at.since(due.min(op.at)), op.node))
    });
    let outage = facts.measures.waits.as_ref()?.outage.map_or(Span::ZERO, |wait| wait.length);
    let (gap, node) = gaps.max().filter(|(gap, _)| *gap > outage + Span::from_secs(1))?;
    let (who, gap) = (facts.names.of_node(node), duration(gap.as_secs_f64()));
    Some(format!(
        "{who} waited {gap} for metadata or for its transaction before it could send, which outage and latency leave out"
    ))
}
