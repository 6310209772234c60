//! The targets that a failure of a budget may hit. Each is as likely as the others.

use clap::ValueEnum;
use tribunal_contract::Span;
use tribunal_language::{Budget, Cluster};
use tribunal_reports::words::count;

use crate::distinct::distinct;
use crate::drill::Drill;
use crate::failures::{Failure, Kind, Target};
use crate::nodes::Node;
use crate::not_run::NotRun;

/// The most targets of a failure that one seed tries, unless the user asks for the whole cluster.
pub(super) const TARGETS_PER_SEED: usize = 12;

/// A failure that the user expects.
pub(super) struct Expected {
    /// Its name, as `--only` takes it.
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) per_month: f64,
    /// The length that the user has stated.
    pub(super) stated_length: Option<Span>,
    /// What it may hit, or why it cannot run.
    pub(super) targets: Result<Targets, NotRun>,
}

/// The ways in which a failure may occur.
pub(super) struct Targets {
    /// The failure with each target. It is not empty.
    all: Vec<Failure>,
    /// The most that one seed tries.
    per_seed: usize,
    /// The words for them, such as "any of 3 brokers".
    pub(super) words: String,
    /// How long the failure lasts in the budget.
    pub(super) lasts: Span,
}

/// The failures of a budget that occur at all.
pub(super) fn expected(drill: &Drill, budget: &Budget) -> Vec<Expected> {
    let occurring = budget.failures().iter().filter(|(_, occurrence)| occurrence.frequency.per_month() > 0.0);
    let all = occurring.map(|(name, occurrence)| {
        let kind = Kind::from_str(name, false).expect("the language accepts only the names of failures");
        let targets = Targets::of(drill, kind, occurrence.lasts);
        Expected { name, kind, per_month: occurrence.frequency.per_month(), stated_length: occurrence.lasts, targets }
    });
    all.collect()
}

impl Targets {
    fn of(drill: &Drill, kind: Kind, stated_length: Option<Span>) -> Result<Targets, NotRun> {
        if !drill.input.kinds.contains(&kind) {
            return Err(NotRun::NotSelected);
        }
        let rows = Vec::from_iter(drill.failures.iter().filter(|row| row.kind == kind));
        if let Some(why) = rows.iter().find_map(|row| row.refusal.clone()) {
            return Err(NotRun::Refused(why));
        }
        let scenario = &drill.present.scenario;
        let (all, words) = with_each_target(kind, &scenario.cluster, &rows);
        let mut usual_length = Err(NotRun::NoTarget);
        for failure in &all {
            usual_length = Ok(failure.usual_length(scenario, drill.pace)?);
        }
        let lasts = stated_length.unwrap_or(usual_length?);
        let per_seed = if drill.input.is_whole { all.len() } else { all.len().min(TARGETS_PER_SEED) };
        Ok(Targets { all, per_seed, words, lasts })
    }

    /// The targets that the seed with this index tries. If they are too many, it goes on where the seed before it has stopped.
    pub(super) fn of_seed(&self, index: usize) -> impl Iterator<Item = &Failure> {
        let first = index * self.per_seed % self.all.len();
        self.all.iter().cycle().skip(first).take(self.per_seed)
    }

    /// Whether a seed tries only some of them.
    pub(super) fn are_sampled(&self) -> bool {
        self.per_seed < self.all.len()
    }
}

/// A failure for each target of a kind, and the words for them. `rows` are the drill's own failures of that kind.
fn with_each_target(kind: Kind, cluster: &Cluster, rows: &[&Failure]) -> (Vec<Failure>, String) {
    let running = Vec::from_iter(cluster.broker_ids().filter(|id| !cluster.down_nodes().contains(id)));
    let any_of = |all: Vec<Failure>, noun: &str| {
        let words =
            if all.len() == 1 { format!("the {noun}") } else { format!("any of {}", count(all.len() as u64, noun)) };
        (all, words)
    };
    let as_rows = |words: &str| (of_rows(rows), words.to_owned());
    match kind {
        Kind::BrokerCrash
        | Kind::BrokerIsolated
        | Kind::BrokerPause
        | Kind::BrokerPowerLoss
        | Kind::ControllerMaintenance
        | Kind::DiskFull
        | Kind::DiskStall
        | Kind::SlowLink => {
            // Without a row, the cluster lacks what this failure needs, such as dedicated controllers.
            let brokers = running.iter().filter(|_| !rows.is_empty());
            any_of(brokers.map(|id| Failure::plain(kind, Target::Broker(*id))).collect(), "broker")
        }
        Kind::MachineLoss => {
            let machines = distinct(running.iter().map(|id| cluster.machine_of(*id)));
            let lost = machines.iter().map(|nodes| {
                let first_broker = nodes.iter().copied().fold(u32::MAX, u32::min);
                Failure::plain(kind, Target::Machine(Node::Broker(first_broker)))
            });
            any_of(lost.collect(), "broker machine")
        }
        Kind::ZoneLoss => any_of(of_rows(rows), "zone"),
        Kind::BootstrapLoss => any_of(of_rows(rows), "short bootstrap list"),
        Kind::ControllerLoss => as_rows("the active controller"),
        Kind::GroupCoordinatorCrash | Kind::TransactionCoordinatorCrash => as_rows("a coordinator"),
        Kind::BrokerRollingRestart => as_rows("each broker in turn"),
        Kind::ConsumerCrash | Kind::ConsumerRollingRestart => as_rows("each group"),
        Kind::BrokerMaintenance | Kind::LaggingFollower => as_rows("the replicas of the weakest partitions"),
        Kind::LossSearch | Kind::ZoneSearch => unreachable!("the language gives a search no frequency"),
    }
}

/// The failures of rows, without what a row does to provoke a harm: the worst replica lists, and a further restart of consumers.
fn of_rows(rows: &[&Failure]) -> Vec<Failure> {
    let plain = rows.iter().filter(|row| !matches!(row.target, Target::CoordinatorAndMembers(_)));
    plain.map(|row| Failure { is_unlucky: false, ..(*row).clone() }).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_language::BUDGET_FAILURES;

    use super::*;

    #[test]
    fn the_language_names_every_failure_but_the_searches() {
        let kinds = BUDGET_FAILURES.map(|name| Kind::from_str(name, false).unwrap());
        for kind in Kind::value_variants() {
            assert_eq!(kinds.contains(kind), !kind.seeks_loss(), "{kind:?}");
        }
    }
}
