//! What the figures of a budget take for granted.

use tribunal_reports::words::list;

use super::cost::Cost;
use super::meter::QUIET_RUNS;
use super::targets::{Expected, TARGETS_PER_SEED, Targets};
use crate::drill::Drill;

/// A sentence for each assumption that this budget makes. `counted` are its failures with the costs of their runs.
pub(super) fn assumptions(drill: &Drill, counted: &[(&Expected, Vec<Cost>)]) -> Vec<String> {
    let mut all = vec![
        "failures do not overlap, and the cluster has recovered and has its preferred leaders before the next one".to_owned(),
        "each failure occurs exactly as often as stated; the range has all of them at their best run, and all at their worst".to_owned(),
        format!(
            "the load is steady, and the time between failures is like {} s without one",
            QUIET_RUNS[1] - QUIET_RUNS[0]
        ),
    ];
    all.extend(of_failures(counted));
    all.extend(of_load(drill));
    all
}

fn of_failures(counted: &[(&Expected, Vec<Cost>)]) -> Vec<String> {
    let names_where = |holds: fn(&Expected, &Targets, &[Cost]) -> bool| {
        let selected =
            counted.iter().filter(|(failure, costs)| failure.targets.iter().any(|all| holds(failure, all, costs)));
        let names = Vec::from_iter(selected.map(|(failure, _)| failure.name));
        (!names.is_empty()).then(|| list(names))
    };
    let mut all = Vec::new();
    if let Some(names) = names_where(|failure, _, _| failure.stated_length.is_none()) {
        all.push(format!(
            "the drill has chosen the length of {names}; a stop costs more if yours is longer, so state it with `for`"
        ));
    }
    if let Some(names) = names_where(|_, targets, costs| costs.iter().any(|cost| cost.simulated < targets.lasts)) {
        all.push(format!(
            "only the beginning of {names} is simulated, and the rest costs as much per second as the end of that"
        ));
    }
    if let Some(names) = names_where(|failure, _, _| failure.per_month < 1.0) {
        all.push(format!("the cost of {names} is spread over all months, so a month in which one occurs is worse"));
    }
    if let Some(names) = names_where(|_, targets, _| targets.are_sampled()) {
        all.push(format!(
            "for {names}, {TARGETS_PER_SEED} targets with each seed stand for all; --whole tries every one"
        ));
    }
    all
}

fn of_load(drill: &Drill) -> Vec<String> {
    let base = &drill.base;
    let mut all = Vec::new();
    if base.lowered_rates.as_ref().is_some_and(|lowered| !lowered.is_empty()) {
        let sentence = "your rates lose the same share of sends as the drill's lower ones, and fill no producer's buffer; --whole keeps them";
        all.push(sentence.to_owned());
    }
    let partitions = |topics: &[tribunal_language::Topic]| topics.iter().map(|topic| topic.partitions).sum::<u32>();
    if partitions(&base.scenario.topics) < partitions(&base.all_topics) {
        all.push(
            "the topics and partitions that the drill keeps stand for the others of their kind; --whole keeps all"
                .to_owned(),
        );
    }
    all
}
