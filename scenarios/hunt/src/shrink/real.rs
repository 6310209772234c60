//! Shrinking where a run starts programs. It takes seconds, so only large parts are tried, each once.

use tribunal_contract::{SortedMap, SortedSet, Span, StableSort};
use tribunal_language::{Action, Plan, Producer, Trigger, Workload};
use tribunal_model::PropertyKind;
use tribunal_world::run::{How, RunError, run_caught};

use super::Search;
use super::chunks::reduce;

/// The limit on the number of runs. A plan on simulated brokers that still has many faults gets as many again.
const MAX_RUNS: u64 = 30;
/// The same where only the clients are processes.
const MAX_SIMULATED_RUNS: u64 = 150;
/// The length of a period whose faults are tried alone, and the time for which the run goes on after it.
const SHORT_PERIOD: Span = Span::from_secs(10);
const AFTERWARDS: Span = Span::from_secs(4);
const MOST_PERIODS: usize = 10;
const OTHER_SEEDS: u64 = 2;

pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    let allowed = search.max_runs;
    search.max_runs = allowed.min(if search.world.starts_brokers() { MAX_RUNS } else { MAX_SIMULATED_RUNS });
    if search.world.starts_brokers() && search.best.live == Default::default() {
        keep_faults_of_finding(search)?;
        narrow_period(search)?;
        let before = search.runs;
        super::overlaps::try_pairs(search)?;
        // An interruption has set the limit to 0.
        if search.max_runs > 0 {
            search.max_runs = allowed.min(search.max_runs + search.runs - before);
        }
        remove_kinds(search)?;
    }
    reduce(search.best.faults.clone(), |rest| search.change(|plan| plan.faults = rest.to_vec()))?;
    // A command or a verifier may expect all of the input, and would then fail for another reason.
    let live = &search.best.live;
    if live.serve.command.is_none() && live.apps.iter().all(|app| app.verify.is_none()) {
        input(search)?;
    }
    if search.world.runs_in_real_time() {
        return Ok(());
    }
    if search.world.starts_brokers() && !search.has_few_faults() && search.max_runs > 0 {
        search.max_runs = allowed.min(search.runs + MAX_RUNS);
        remove_with_other_seeds(search)?;
    }
    super::plain::lengths(search)
}

/// Some faults stay only because they decide a race, which another seed may decide in the same way.
fn remove_with_other_seeds(search: &mut Search<'_>) -> Result<(), RunError> {
    let faults = search.best.faults.clone();
    let fails = |rest: &[_]| {
        for step in 1..=OTHER_SEEDS {
            if !search.has_few_faults()
                && search.change(|plan| (plan.faults, plan.seed) = (rest.to_vec(), plan.seed.wrapping_add(step)))?
            {
                return Ok(true);
            }
        }
        Ok(false)
    };
    reduce(faults, fails).map(drop)
}

/// Tries only the faults that the steps of the finding name. They often suffice, and halving needs many runs to get there.
fn keep_faults_of_finding(search: &mut Search<'_>) -> Result<(), RunError> {
    if search.has_few_faults() || search.is_over() || search.world.runs_in_real_time() {
        return Ok(());
    }
    // A step names its fault by its line, which drawn faults share.
    let mut numbered = search.best.clone();
    (1..).zip(&mut numbered.faults).for_each(|(line, fault)| fault.line = line);
    let trial = run_caught(
        search.world,
        &numbered,
        &How { bugs: search.bugs, ends_at: search.ends_at(), answer: true, ..How::default() },
    )?;
    search.runs += 1;
    let own = trial
        .answer
        .findings
        .iter()
        .filter(|finding| finding.properties.iter().any(|name| name == search.violation.name()));
    let named = SortedSet::from_iter(own.flat_map(|finding| &finding.steps).filter_map(|step| step.line));
    let faults = Vec::from_iter(
        (1..).zip(&search.best.faults).filter(|(line, _)| named.contains(line)).map(|(_, fault)| fault.clone()),
    );
    search.change(|plan| plan.faults = faults).map(drop)
}

/// Keeps only the faults of a part of the run. This comes first, because it makes all later runs cheaper.
fn narrow_period(search: &mut Search<'_>) -> Result<(), RunError> {
    let length = search.best.duration.min(Span(search.violation.at.max(0) as u64));
    // Short runs are cheap, and each is another chance for a failure that depends on timing. The periods overlap, so that faults
    // which need each other are together in one of them.
    let last = length.as_millis().saturating_sub(SHORT_PERIOD.as_millis());
    let (step, duration) = (SHORT_PERIOD.as_millis() / 2, search.best.duration);
    let earlier = (1..=last).rev().step_by(step as usize).take(MOST_PERIODS - 1).chain([0]);
    // The time of a lost record is that of its acknowledgement, so its cause may come later.
    let end = if search.violation.property.kind() == PropertyKind::Validation { duration.as_millis() } else { 0 };
    let starts = earlier.chain((last + step..end).step_by(step as usize)).take(MOST_PERIODS);
    for start in starts.filter(|_| duration > SHORT_PERIOD + AFTERWARDS) {
        if search.best.faults.len() > super::FEW_FAULTS
            && search.change(|plan| keep_period(plan, Span::from_millis(start), SHORT_PERIOD))?
        {
            return Ok(());
        }
    }
    if length + AFTERWARDS < search.best.duration {
        search.change(|plan| keep_period(plan, Span::ZERO, length))?;
    }
    Ok(())
}

/// Removes all faults of one kind at a time, beginning with the most frequent. A drawn plan repeats a few kinds.
fn remove_kinds(search: &mut Search<'_>) -> Result<(), RunError> {
    let mut counts = SortedMap::<_, usize>::new();
    search.best.faults.iter().for_each(|fault| *counts.entry(fault.action.name()).or_default() += 1);
    let mut kinds = Vec::from_iter(counts.into_iter().filter(|(_, count)| *count > 1));
    kinds.stable_sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    kinds.into_iter().try_for_each(|(kind, _)| {
        search.change(|plan| plan.faults.retain(|fault| fault.action.name() != kind)).map(drop)
    })
}

/// Drops the timed faults outside a period, and moves that period to the start of the run.
fn keep_period(plan: &mut Plan, start: Span, length: Span) {
    plan.faults.retain_mut(|fault| match &mut fault.trigger {
        Trigger::At(at) if (start..=start + length).contains(at) => {
            *at = *at - start;
            true
        }
        // These change the cluster for the rest of the run.
        Trigger::At(at) if *at < start && matches!(fault.action, Action::AlterTopic(_) | Action::Clock(_)) => {
            *at = Span::ZERO;
            true
        }
        trigger => !matches!(trigger, Trigger::At(_)),
    });
    shorten(plan, plan.duration.min(Span::from_millis((length + AFTERWARDS).as_millis())));
}

pub(super) fn shorten(plan: &mut Plan, duration: Span) {
    plan.duration = duration;
    for workload in &mut plan.workloads {
        if let Workload::Producer(producer) = workload {
            producer.lasts = producer.lasts.map(|lasts| lasts.min(duration - producer.start.min(duration)));
        }
    }
}

fn input(search: &mut Search<'_>) -> Result<(), RunError> {
    for index in (0..search.best.workloads.len()).rev() {
        let is_producer = |workload: &&Workload| matches!(workload, Workload::Producer(_));
        let producers = search.best.workloads.iter().filter(is_producer).count();
        if search.best.workloads.get(index).is_some_and(|workload| producers > 1 || !is_producer(&workload)) {
            search.change(|plan| drop(plan.workloads.remove(index)))?;
        }
    }
    let halve_records = |plan: &mut Plan| {
        for workload in &mut plan.workloads {
            if let Workload::Producer(Producer { at: Some(at), .. }) = workload {
                at.truncate(at.len().div_ceil(2));
            }
        }
    };
    while search.change(halve_records)? {}
    let halve = |plan: &mut Plan| shorten(plan, Span::from_millis(plan.duration.as_millis() / 2));
    while search.best.duration > Span::from_secs(4) && search.change(halve)? {}
    Ok(())
}

#[cfg(test)]
mod tests {
    use tribunal_language::{Fault, Scenario, Source};
    use tribunal_model::Property;
    use tribunal_reports::ReportError;
    use tribunal_world::KernelWorld;
    use tribunal_world::run::{Trial, World};

    use super::*;

    /// Its function may give a plan a failure of its own.
    struct Costly(fn(&Plan) -> Option<&'static str>);

    impl World for Costly {
        fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
            let Some(detail) = self.0(plan) else { return KernelWorld.run(plan, how) };
            let mut trial = KernelWorld.run(&with_late_power_loss(), &How::default())?;
            trial.violations.truncate(1);
            let one = &mut trial.violations[0];
            (one.property, one.signature.property, one.detail) =
                (Property::NoProgress, Property::NoProgress, detail.into());
            Ok(trial)
        }

        fn starts_brokers(&self) -> bool {
            true
        }

        fn starts_programs(&self) -> bool {
            true
        }
    }

    fn with_late_power_loss() -> Plan {
        with_pauses("{ at = '35500ms', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' }")
    }

    fn with_pauses(fault: &str) -> Plan {
        let pauses = (1..40).map(|at| format!("{{ at = '{at}s', pause = {{ broker = 'broker 1' }}, for = '10ms' }},"));
        let text = format!(
            "name = 's'\nduration = '50s'\ncluster = {{ defaults = 'short', behaviour = 'safe', brokers = 1, fault_atlas = false }}\n\
             topic = [{{ name = 't', partitions = 1, replication = 1, min_insync = 1 }}]\n\
             workload = [{{ kind = 'producer', topic = 't', rate = '4/s' }}]\n\
             fault = [{} {fault}]",
            String::from_iter(pauses)
        );
        Plan::generate(&Scenario::parse(Source::new("s.toml", &text)).unwrap(), 0)
    }

    #[test]
    fn faults_that_meet_only_in_the_whole_plan_are_overlapped_and_another_stall_is_not_taken() {
        let world = Costly(|plan| match &plan.faults[..] {
            all if all.len() == 40 => Some("t/0: not in sync"),
            [Fault { action: Action::Pause(_), lasts: Some(lasts), .. }, _] if *lasts > Span::from_secs(1) => {
                Some("t/0: not in sync")
            }
            _ => Some("b1 does not finish its shutdown"),
        });
        let plan = with_pauses("{ at = '2s', recreate_topic = { topic = 't' } }");
        let small = crate::shrink::shrunk::shrink(&plan, &[], 16, &world).unwrap().unwrap();
        assert_eq!(
            Vec::from_iter(small.plan.faults.iter().map(|fault| fault.action.name())),
            ["pause", "recreate_topic"]
        );
    }

    #[test]
    fn one_late_fault_among_many_moves_to_the_start_of_a_short_run() {
        let plan = with_late_power_loss();
        let small = crate::shrink::shrunk::shrink(&plan, &[], 1_000, &Costly(|_| None)).unwrap().unwrap();
        assert!(small.runs <= MAX_RUNS && small.plan.duration <= SHORT_PERIOD + AFTERWARDS, "{}", small.plan.to_toml());
        assert_eq!(Vec::from_iter(small.plan.faults.iter().map(|fault| fault.action.name())), ["crash"]);
    }
}
