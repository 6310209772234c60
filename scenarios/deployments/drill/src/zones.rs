//! The rows of `zone-search`: the faults with which the search of the whole cluster has done harm. They are sequences of zone
//! faults, and single faults of brokers that do harm through an internal topic.
//!
//! The search has short timeouts and one partition. A row repeats its faults in the user's cluster, at the drill's pace.

use tribunal_explain::Harm;
use tribunal_language::{Cluster, Commit, Target as Nodes};
use tribunal_world::run::RunError;

use crate::failures::{Failure, Kind, Target};
use crate::load::hiding_stops;
use crate::placement::Internal;
use crate::probes::{Probe, Reading};
use crate::row::Rows;
use crate::runner::Runner;
use crate::search::{self, Action, Limits, Search, Subject, TopicAnswers, Trial, Unit, Witness};
use crate::sequence::{Hit, Sequence, Sought};

/// More faults of zones harm a sound cluster too.
const MAX_FAULTS: u8 = 2;

/// The failures that the search finds, except for those that `rows` show already. `example` is the row that stood for them.
pub(crate) fn failures(runner: &Runner<'_>, example: &Failure, rows: &Rows) -> Result<Vec<Failure>, RunError> {
    let (drill, world) = (runner.drill, Some(runner.options.world_name));
    let of = |scenario: &_| {
        let mut subject = Subject::of(scenario, world);
        subject
            .layout
            .zones
            .iter_mut()
            .for_each(|zone| _ = zone.take_if(|zone| drill.base.spared_zones.contains(zone)));
        subject
    };
    let subject = of(&drill.base.scenario);
    let sound = runner.variant(&drill.changes.resets()).map(|sound| of(&sound.scenario));
    let Some(sound) = sound.filter(|sound| !suffer_alike(&subject, sound)) else { return Ok(Vec::new()) };
    let mut limits = Limits::of(MAX_FAULTS);
    (limits.hits_brokers, limits.jobs) = (false, runner.options.jobs.max(1));
    let (mut search, internal) = (Search::new(limits), only_internal(&subject));
    let mut found = Vec::from_iter(subject.topics.iter().zip(search.answers(&subject)?));
    if (&subject.layout, &subject.offsets, &subject.transactions)
        != (&sound.layout, &sound.offsets, &sound.transactions)
    {
        search.limits = Limits { required: 1, faults: 1, hits_brokers: true, ..limits };
        for (topic, mut answers) in internal.topics.iter().zip(search.answers(&internal)?) {
            // The rows of coordinators show their stops.
            answers.retain(|(harm, unit), _| *unit == Unit::Brokers && !harm.is_stop());
            found.push((topic, answers));
        }
    }
    let mut all = Vec::<Failure>::new();
    for (topic, answers) in found {
        for (harm, witness) in witnesses(&answers) {
            let Some(failure) = failure(runner, &subject, example, harm, &witness) else { continue };
            let is_same = |known: &Failure| {
                (&known.target, known.sought, &known.probes) == (&failure.target, failure.sought, &failure.probes)
            };
            if !all.iter().any(is_same) && !is_shown(runner, rows, &failure, &topic.name) {
                all.push(Failure { name: format!("{}-{}", example.name, all.len() + 1), ..failure });
            }
        }
    }
    Ok(all)
}

/// The faults that the search has found for each harm, in the order of `check`'s output. A milder form comes before each that has one.
fn witnesses(answers: &TopicAnswers) -> Vec<(Harm, Witness)> {
    let mut all = Vec::new();
    for harm in search::HARMS {
        let of_harm = answers.iter().filter(|((own, _), _)| *own == harm);
        for witness in of_harm.filter_map(|(_, answer)| answer.witness.as_ref()) {
            all.extend(milder(witness).map(|milder| (harm, milder)));
            all.push((harm, witness.clone()));
        }
    }
    all
}

/// The subject without the harms that the other rows show with one fault of a broker. An answer has only one witness, so these
/// would hide the harms of the internal topics.
fn only_internal(subject: &Subject) -> Subject {
    let mut subject = subject.clone();
    for topic in &mut subject.topics {
        // Only a topic with a transactional producer can lose records through `__transaction_state`.
        topic.writers.retain(|writer| writer.is_transactional);
        // Its own partitions are to lose nothing.
        topic.stored.durability.flushes = true;
        topic.stored.durability.unclean_elections = false;
        // A group that commits first skips records in any cluster.
        for reader in topic.readers.iter_mut().filter(|reader| reader.commit == Commit::Before) {
            reader.commit = Commit::After;
        }
    }
    subject
}

/// For two power losses, the same with the first zone only cut off. The search ends at the first sequence that does a harm, but
/// this one needs only one zone to lose power, and has another remedy.
fn milder(witness: &Witness) -> Option<Witness> {
    let mut milder = witness.clone();
    let [first, second] = &mut milder.trial.faults[..] else { return None };
    let are_power_losses = first.action.stops_target() && second.action.stops_target();
    first.action = Action::Isolation;
    are_power_losses.then_some(milder)
}

/// Whether the search would find the same in both, which is then no risk.
fn suffer_alike(own: &Subject, sound: &Subject) -> bool {
    (&own.layout, &own.offsets, &own.transactions, &own.topics)
        == (&sound.layout, &sound.offsets, &sound.transactions, &sound.topics)
}

/// None for a harm that the other rows look for, or that is no surprise.
fn failure(
    runner: &Runner<'_>,
    subject: &Subject,
    example: &Failure,
    harm: Harm,
    Witness { trial, partition }: &Witness,
) -> Option<Failure> {
    let (cluster, layout) = (&runner.drill.base.scenario.cluster, &subject.layout);
    let harm = harm_of_row(harm, trial)?;
    let (internal, reading) = match &trial.probe {
        // Its readers stop because its writes do.
        search::Probe::Records(..) if harm == Harm::ConsumersStop => return None,
        search::Probe::Records(..) => (None, Reading::Steady),
        search::Probe::Commits if harm == Harm::CommitLost => (Some(Internal::Offsets), Reading::AtMostOnce),
        search::Probe::Commits => (Some(Internal::Offsets), Reading::Steady),
        search::Probe::Group(own) | search::Probe::RestartedGroup(own) => (Some(Internal::Offsets), Reading::As(*own)),
        search::Probe::Transactions => (Some(Internal::Transactions), Reading::Steady),
    };
    // The controller gives consecutive partitions their leaders in the zones in turn, so one of them has the search's list.
    // The fault of a broker aims at its probe's coordinator, so one probe is enough.
    let hits_zones = trial.faults.iter().all(|fault| matches!(fault.target, search::Target::Zone(_)));
    let count = if hits_zones { layout.zone_names().len() } else { 1 };
    let partitions = partition.map_or(0..count, |index| index..index + 1);
    let probes = partitions.filter_map(|index| Some(Probe { reading, ..Probe::on(cluster, internal?, index as u32)? }));
    let probes = Vec::from_iter(probes);
    let (mut faults, mut steps) = (Vec::new(), trial.steps(layout));
    for (fault, step) in trial.faults.iter().zip(&mut steps) {
        let hit = match &fault.target {
            search::Target::Node(id) => {
                let hit;
                (hit, *step) = of_broker(cluster, trial, (fault.action, *id), probes.first()?)?;
                hit
            }
            search::Target::Zone(zone) => Hit::Zone(zone.clone()),
        };
        faults.push((fault.action, hit));
    }
    let sequence = Sequence {
        faults,
        returns_in_order: trial.returns_in_order,
        spares_controllers: layout.nodes().any(|id| layout.zone_of(id).is_none()),
        restarts_groups: harm == Harm::CommitLost || matches!(trial.probe, search::Probe::RestartedGroup(_)),
    };
    let has_only_acks_all = harm.is_stop() && hiding_stops(&runner.drill.base.scenario).next().is_some();
    let mut title = steps.join(", then ");
    title += match internal {
        Some(Internal::Offsets) if harm != Harm::Skipped => " (commits)",
        Some(Internal::Offsets) => " (groups)",
        Some(Internal::Transactions) => " (transactions)",
        None if harm == Harm::Skipped => " (readers)",
        None if has_only_acks_all => " (acks=all)",
        None => "",
    };
    let (kind, target) = match harm.is_stop() {
        true => (Kind::ZoneLoss, Target::Zone(sequence.faults[0].1.zone()?.to_owned())),
        false => (Kind::ZoneSearch, Target::Found(sequence)),
    };
    let sought = Some(Sought { harm, internal, has_eligible_leaders: layout.eligible_leaders });
    Some(Failure { kind, title, target, probes, sought, has_only_acks_all, ..example.clone() })
}

/// The harm that a row looks for when it repeats a trial of the search. `None` if the trial is not worth a row.
fn harm_of_row(found: Harm, trial: &Trial) -> Option<Harm> {
    // The producers of a drill run throughout, so no fault can come before their start.
    if trial.is_early {
        return None;
    }
    // A stop after several faults is no surprise.
    let is_single_fault = trial.faults.len() <= 1;
    match found {
        Harm::Lost | Harm::CommitLost | Harm::Skipped => Some(found),
        Harm::WritesStop | Harm::TransactionsStop if is_single_fault => Some(Harm::WritesStop),
        Harm::ConsumersStop if is_single_fault => Some(found),
        _ => None,
    }
}

/// What the fault of a node hits in a row, and the words for that fault. None if the row cannot have it.
fn of_broker(cluster: &Cluster, trial: &Trial, (action, id): (Action, u32), probe: &Probe) -> Option<(Hit, String)> {
    let what = match action {
        Action::Crash => "crashes",
        Action::PowerLoss => "loses power",
        Action::Isolation => "is isolated",
        // The first is no fault of a broker, and the second loses nothing until another fault follows.
        Action::FailedCommit | Action::ReplicationCut => return None,
    };
    // Without replica lists, the probe's partition may have any leader.
    let coordinator = Nodes::Coordinator(probe.name.clone());
    let (target, who) = match (id == trial.replicas[0], probe.internal) {
        (true, Internal::Offsets) => (coordinator, "a group coordinator".to_owned()),
        (true, Internal::Transactions) => (coordinator, "a transaction coordinator".to_owned()),
        (false, _) if id <= cluster.brokers => (Nodes::Broker(id), format!("broker {id}")),
        (false, _) => return None,
    };
    Some((Hit::Broker { id, target }, format!("{who} {what}")))
}

/// Whether a row of `zone-loss` has the harm that a failure is to show.
fn is_shown(runner: &Runner<'_>, rows: &Rows, failure: &Failure, topic: &str) -> bool {
    if let (Target::Found(Sequence { faults, .. }), Some(Sought { harm: Harm::Lost, .. })) =
        (&failure.target, failure.sought)
        && let [(Action::PowerLoss, Hit::Zone(zone))] = &faults[..]
    {
        return rows.tried().any(|row| row.failure.target == Target::Zone(zone.clone()) && row.has(Harm::Lost));
    }
    let Some(Sought { harm, internal, .. }) = failure.sought.filter(|sought| sought.harm.is_stop()) else {
        return false;
    };
    let quorum = runner.drill.base.scenario.cluster.racks_that_hold_the_quorum();
    let mut stopped = rows.tried().filter(|row| row.failure.kind == Kind::ZoneLoss && row.own.stops(harm) > 0);
    stopped.any(|row| match internal {
        // Without a quorum, everything stops.
        _ if quorum.iter().any(|(zone, _)| row.failure.target.zone() == Some(zone)) => {
            row.failure.target == failure.target
        }
        None => row.own.0.iter().any(|run| run.stopped_topics.iter().any(|own| own == topic)),
        // Consumers that stop where writes do say nothing about their commits.
        Some(Internal::Offsets) if row.own.stops(Harm::WritesStop) == 0 => true,
        Some(internal) => row.failure.probes.iter().any(|probe| probe.internal == internal),
    })
}
