//! Faults that are timed by transactions: they strike at a step of a commit, or while a transaction is abandoned. A step takes
//! milliseconds, so faults on the clock rarely meet it.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{
    ClientKind, Condition, Crash, Cut, Direction, Fault, Pause, Power, Scenario, ScenarioFault, Shutdown, Target,
    Trigger, Workload,
};

use super::draws::Draws;

/// The steps of a transaction, as coordinators and leaders report them. Most can go wrong between the decision and its markers.
const STEPS: [ObsKind; 7] = [
    ObsKind::TransactionOpened,
    ObsKind::TransactionWritten,
    ObsKind::TransactionDecided,
    ObsKind::TransactionDecided,
    ObsKind::TransactionDecided,
    ObsKind::TransactionMarked,
    ObsKind::TransactionCompleted,
];

/// The percentage of transactional producers that fall silent while their coordinator changes.
const ABANDONING: u64 = 30;
/// How long such a producer is silent: longer than a cluster may take to settle and to abort its transaction.
const SILENCE: Span = Span::from_secs(25);
/// The percentage of the others that fall silent when a transaction is decided, while their coordinator is deposed. A
/// producer that goes on makes whatever comes late harmless.
const SILENT_AT_THE_END: u64 = 35;

/// Adds such faults to a scenario with transactions.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "steps of commits");
    // By now a silent broker has lost its partitions to others.
    let replaced = scenario.cluster.session_timeout + scenario.cluster.fetch_timeout + Span::from_secs(1);
    for _ in 0..=draws.below(2) {
        let trigger = step(draws.pick(&STEPS), draws);
        let lasts = draws.pick(&[Span::from_millis(50), replaced, replaced]);
        let untimed = depose(Target::Subject, lasts, draws);
        scenario.faults.push(ScenarioFault::Once(Fault { trigger, ..untimed }));
    }
    // The clients of the first workload are the first ones.
    if let Some(Workload::Producer(producer)) = scenario.workloads.first()
        && let Some(id) = producer.transactional_ids().into_iter().next()
    {
        let (trigger, lasts, after, moved) = if draws.percent(ABANDONING) {
            let trigger = step(ObsKind::TransactionWritten, draws);
            let moved = stop(Target::Coordinator(id), Span::from_millis(700), draws);
            (trigger, SILENCE, Span::from_millis(draws.pick(&[5, 100])), moved)
        } else if draws.percent(SILENT_AT_THE_END) {
            let trigger = step(ObsKind::TransactionDecided, draws);
            (trigger, replaced + Span::from_secs(2), Span::ZERO, depose(Target::Subject, replaced, draws))
        } else {
            return;
        };
        let silent = Fault::new(Pause { broker: Target::Client(ClientKind::Producer, 0) }).lasting(lasts);
        for (after, untimed) in [(Span::ZERO, silent), (after, moved)] {
            scenario.faults.push(ScenarioFault::Once(Fault { trigger: trigger.clone(), after, ..untimed }));
        }
        scenario.duration = scenario.duration.max(lasts);
    }
}

/// One of the first times that a step is taken.
fn step(event: ObsKind, draws: &mut Draws) -> Trigger {
    Trigger::When(Condition::Observed { event, of: None, count: 1 + draws.below(6) as u32 })
}

/// Takes a broker away. One that is only cut off or paused goes on with its step afterwards, as a zombie.
fn depose(broker: Target, lasts: Span, draws: &mut Draws) -> Fault {
    match draws.below(4) {
        0 => stop(broker, lasts, draws),
        1 => Fault::new(Pause { broker }).lasting(lasts),
        _ => {
            let direction = draws.pick(&[Direction::Both, Direction::Out]);
            let what = Cut { isolate: Some(broker), direction, ..Cut::default() };
            Fault::new(what).lasting(lasts)
        }
    }
}

/// Ends a process in one of three ways, and starts it again.
pub(super) fn stop(broker: Target, lasts: Span, draws: &mut Draws) -> Fault {
    match draws.pick(&[None, Some(Power::Kept), Some(Power::Lost)]) {
        Some(power) => Fault::new(Crash { broker, power, ..Crash::default() }).lasting(lasts),
        None => Fault::new(Shutdown { broker }).lasting(lasts),
    }
}
