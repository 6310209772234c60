//! The rows of a drill: each failure in the user's cluster and in the sound one.

use std::sync::Arc;

use tribunal_explain::Harm;

use crate::aims::Partition;
use crate::causes::Cause;
use crate::changes::{Changes, Set};
use crate::failures::{Failure, Target};
use crate::not_run::NotRun;
use crate::run::Run;
use crate::runs::Runs;

pub(crate) struct Row {
    pub(crate) failure: Failure,
    /// Why it does not apply. It then has no runs.
    pub(crate) not_run: Option<NotRun>,
    pub(crate) own: Runs,
    /// The sound cluster's runs: one, and more for as long as the user's cluster looks worse.
    pub(crate) sound: Runs,
    /// The gravest first.
    pub(crate) effects: Vec<Effect>,
    /// What was worse in too few seeds to tell it from chance.
    pub(crate) unconfirmed: Vec<String>,
    /// The harms whose cause is unknown because of an interruption, each with its figures. The gravest is first.
    pub(crate) unexplained: Vec<(Harm, String)>,
}

/// One harm with one of its causes.
#[derive(Clone)]
pub(crate) struct Effect {
    pub(crate) harm: Harm,
    /// The differences that do it together; empty if the sound cluster has it too.
    pub(crate) differences: Set,
    pub(crate) is_by_design: bool,
    /// Whether the row has no other cause of this harm.
    pub(crate) is_alone: bool,
    /// The harm with its figures.
    pub(crate) what: String,
    /// A run of the user's cluster that shows it.
    pub(crate) run: Arc<Run>,
}

impl Row {
    /// The user's runs that show a harm.
    pub(crate) fn with(&self, harm: Harm) -> Runs {
        self.own.with(harm, self.failure.kind, &self.sound)
    }

    pub(crate) fn has(&self, harm: Harm) -> bool {
        self.effects.iter().any(|effect| effect.harm == harm) || self.unexplained.iter().any(|(own, _)| *own == harm)
    }

    /// The run that gets a report.
    pub(crate) fn worst(&self) -> &Arc<Run> {
        self.effects.first().map(|effect| &effect.run).or(self.own.worst()).expect("the row has run")
    }
}

pub(crate) struct Rows {
    pub(crate) all: Vec<Row>,
    /// The searches that have found no loss.
    pub(crate) fruitless: Vec<Row>,
    /// The harms that the search of the whole cluster has found, and that no row has repeated, a sentence each.
    pub(crate) unrepeated: Vec<String>,
}

impl Rows {
    pub(crate) fn tried(&self) -> impl Iterator<Item = &Row> {
        self.all.iter().filter(|row| row.not_run.is_none())
    }

    /// Whether a row shows the loss that a search looks for.
    pub(crate) fn show_loss(&self, search: &Failure, changes: &Changes) -> bool {
        let Target::Loss(cause, Partition { topic, .. }) = &search.target else { return false };
        let sought = changes.matching(|change| {
            change.is(*cause, topic) || (change.cause, *cause) == (Cause::OneBroker, Cause::OneReplica)
        });
        let is_sought =
            |one: &Effect| one.harm == Harm::Lost && !one.differences.is_empty() && one.differences.is_subset(&sought);
        self.tried().any(|row| row.failure.name == search.name || row.effects.iter().any(is_sought))
    }
}
