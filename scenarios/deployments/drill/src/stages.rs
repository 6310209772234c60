//! A drill from its first run to its report.

use tribunal_world::run::{RunError, is_interrupted, unless_interrupted};

use crate::confirmed::Confirmed;
use crate::drill::Drill;
use crate::failures::{self, Failure};
use crate::options::Options;
use crate::output::Report;
use crate::remedies::Trials;
use crate::risks::{self, Risk};
use crate::row::Rows;
use crate::runner::Runner;
use crate::{budget, guesses, run_rows};

impl Drill {
    /// Runs the failures, ranks the risks that they show, searches for remedies, tries the scenario's guesses, and adds up its
    /// error budget.
    /// [`Report::write`] writes their files.
    pub fn run<'d>(&'d self, options: &'d Options<'d>) -> Result<Report<'d>, RunError> {
        let runner = Runner::new(self, options);
        let rows = run_rows::run_all(&runner)?;
        let (by_design, mut risks): (Vec<_>, Vec<_>) =
            risks::ranked(self, &rows).into_iter().partition(|risk| risk.cause.is_by_design());

        // These include the failures that the user has not selected.
        let every_failure = failures::all(&self.present.scenario);
        let mut shorter_waits = None;
        if options.tries_remedies && !is_interrupted() {
            shorter_waits = find_remedies(&runner, &rows, &every_failure, &mut risks)?;
        }

        let not_shown =
            if is_interrupted() { Vec::new() } else { risks::not_shown(self, &every_failure, &rows, &risks) };
        let mut report = Report {
            runner,
            rows,
            risks,
            by_design,
            not_shown,
            shorter_waits,
            is_interrupted: is_interrupted(),
            doubt: None,
            budget: None,
            advice: None,
            imported: Vec::new(),
        };
        report.doubt = unless_interrupted(guesses::doubt(&report))?.flatten();
        // The guesses are compared by the rows alone, so the budget comes after them.
        if !is_interrupted() {
            report.budget = unless_interrupted(budget::of_month(&report.runner))?.flatten();
        }
        // The drill of another deployment may have been cut short, and then says nothing.
        if is_interrupted() {
            report.is_interrupted = true;
            report.doubt = None;
            report.budget = None;
        }
        Ok(report)
    }
}

/// Gives each risk the remedy that removes it, if one is found. For a cluster without a risk, returns the timeouts that shorten its waits.
fn find_remedies(
    runner: &Runner<'_>,
    rows: &Rows,
    every_failure: &[Failure],
    risks: &mut [Risk],
) -> Result<Option<Confirmed>, RunError> {
    // In other worlds than the simulator a run may take minutes, or lack a fault, so a remedy faces only the selected failures.
    let to_face = if runner.options.world_name == "sim" { every_failure } else { &runner.drill.failures };
    let trials = Trials::new(runner, rows, to_face);
    if risks.is_empty() {
        runner.begin("trying shorter timeouts".to_owned());
        return Ok(unless_interrupted(trials.of_waits())?.flatten());
    }
    let count = risks.len();
    for (rank, risk) in (1..).zip(risks) {
        runner.begin(format!("trying a remedy for risk {rank} of {count}"));
        risk.remedy = unless_interrupted(trials.of_risk(risk, rank))?.flatten();
    }
    Ok(None)
}
