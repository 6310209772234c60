//! The rows of a drill: each failure in the user's cluster and in the sound one.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_contract::StableSort;
use tribunal_reports::words::count;
use tribunal_world::run::{RunError, is_interrupted, unless_interrupted};

use crate::aims::Partition;
use crate::causes::Cause;
use crate::changes::{Changes, Set};
use crate::experiment::Known;
use crate::failures::{Failure, Kind, Target};
use crate::harm::Harm;
use crate::measure::Measured;
use crate::runner::Runner;
use crate::runs::{Run, Runs};
use crate::zones::Sought;
use crate::{experiment, zones};

/// A simulated search for a loss tries at least this many seeds.
const SEARCH_SEEDS: usize = 5;

pub(crate) struct Row {
    pub(crate) failure: Failure,
    /// Why it does not apply. It then has no runs.
    pub(crate) not_run: Option<String>,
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
    /// After an interruption it has the runs that have ended.
    fn of(runner: &Runner<'_>, failure: &Failure) -> Result<Row, RunError> {
        let (drill, kind) = (runner.drill, failure.kind);
        let (mut own, mut sound) = (Runs::default(), Runs::default());
        let run = |changes: &Set, seed| unless_interrupted(runner.run(changes, failure, seed)).map(Option::flatten);
        let least = if kind.seeks_loss() && !runner.is_slow { SEARCH_SEEDS } else { 1 };
        for seed in runner.seeds(least.max(runner.options.seeds.count() as usize)) {
            if !own.0.last().is_some_and(|run| ends_search(failure, run)) {
                own.0.extend(run(&Set::new(), seed)?);
            }
        }
        for seed in own.seeds() {
            let is_open = |harm: &Harm| harm.is_relative(kind) && own.has(*harm, kind, &sound);
            if sound.0.is_empty() || drill.is_sound() || Harm::MEASURED.iter().any(is_open) {
                sound.0.extend(run(&drill.changes.resets(), seed)?);
            }
        }
        // Only the longer failure shows how long such a client waits.
        if own.0.iter().any(|run| run.has_cut_wait) && !is_interrupted() {
            let stretch = failure.telling_stretch(&drill.base.scenario);
            return Row::of(runner, &Failure { stretch, ..failure.clone() });
        }
        let interrupted = (own.0.is_empty() && is_interrupted()).then(|| "the drill was interrupted".to_owned());
        let not_run = failure.schedule(&drill.base.scenario, drill.pace).err().or(interrupted);
        Ok(Row {
            failure: failure.clone(),
            not_run,
            own,
            sound,
            effects: Vec::new(),
            unconfirmed: Vec::new(),
            unexplained: Vec::new(),
        })
    }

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

    /// Adds the stops that have no cause in the user's settings, and drops the effects that follow from others.
    fn finish(&mut self) {
        for harm in [Harm::WritesStop, Harm::ConsumersStop] {
            let stopped = self.own.with(harm, self.failure.kind, &Runs::default());
            if let Some(run) = stopped.worst().filter(|_| !self.has(harm) && !self.has(Harm::WritesStop)).cloned() {
                let what = format!("{} until it returns", harm.text());
                self.effects.push(Effect {
                    harm,
                    differences: Set::new(),
                    is_by_design: true,
                    is_alone: true,
                    what,
                    run,
                });
            }
        }
        let all = self.effects.clone();
        self.effects.retain(|own| {
            !all.iter().any(|other| other.differences == own.differences && own.harm.follows_from(other.harm))
        });
        self.unexplained.stable_sort_by_key(|(harm, _)| Reverse(*harm));
        self.effects.stable_sort_by_key(|effect| (effect.is_by_design, Reverse(effect.harm)));
    }
}

/// Whether a search has found its loss. That of a record with `acks=0` counts for no topic.
fn ends_search(failure: &Failure, run: &Run) -> bool {
    if let Some(sought) = failure.sought.filter(|_| failure.kind.seeks_loss()) {
        return sought.harm.shown(failure.kind, run, &Runs::default()).is_some();
    }
    let (Target::Loss(_, Partition { topic, .. }), Measured { figures, topics, .. }) = (&failure.target, &run.measured)
    else {
        return false;
    };
    figures.lost > Some(topics.iter().filter(|(name, _)| *name != topic).map(|(_, other)| other.lost).sum())
}

pub(crate) struct Rows {
    pub(crate) all: Vec<Row>,
    /// The searches that have found no loss.
    pub(crate) fruitless: Vec<Row>,
    /// The harms that the search of the whole cluster has found, and that no row has repeated, a sentence each.
    pub(crate) unrepeated: Vec<String>,
}

impl Rows {
    pub(crate) fn of(runner: &Runner<'_>) -> Result<Rows, RunError> {
        let (searches, standard): (Vec<_>, Vec<_>) =
            runner.drill.failures.iter().partition(|one| one.kind.seeks_loss());
        let all = runner.each(&standard, |number, failure| {
            runner.begin(format!("failure {number} of {}", standard.len()));
            Row::of(runner, failure)
        })?;
        let (mut rows, mut causes) = (Rows { all, fruitless: Vec::new(), unrepeated: Vec::new() }, Vec::new());
        experiment::explain(runner, &mut rows.all, &mut causes)?;
        for search in searches {
            if is_interrupted() {
                break;
            } else if search.kind == Kind::ZoneSearch {
                unless_interrupted(rows.search_zones(runner, search, &mut causes))?;
            } else if !rows.show_loss(search, &runner.drill.changes) {
                runner.begin("searching for a loss".to_owned());
                let mut row = Row::of(runner, search)?;
                if row.not_run.is_none() && row.with(Harm::Loss).0.is_empty() {
                    rows.fruitless.push(row);
                } else {
                    experiment::explain(runner, std::slice::from_mut(&mut row), &mut causes)?;
                    rows.all.push(row);
                }
            }
        }
        rows.all.iter_mut().for_each(Row::finish);
        Ok(rows)
    }

    /// Adds the rows in which faults of zones or of a coordinator do a harm that the sound cluster lacks.
    fn search_zones(&mut self, runner: &Runner<'_>, example: &Failure, causes: &mut Known) -> Result<(), RunError> {
        runner.begin("searching the whole cluster".to_owned());
        let mut found = runner.each(&zones::failures(runner, example, self)?, |_, failure| Row::of(runner, failure))?;
        experiment::explain(runner, &mut found, causes)?;
        // A milder sequence comes before the search's own, and need not do its harm.
        let mut missed = BTreeMap::new();
        for row in found.iter().filter(|row| row.not_run.is_none()) {
            let Some(Sought { harm, internal, .. }) = row.failure.sought else { continue };
            let is_repeated =
                |other: &Row| other.failure.sought == row.failure.sought && !other.with(harm).0.is_empty();
            if !found.iter().any(is_repeated) {
                missed.insert((Reverse(harm), internal), row);
            }
        }
        self.unrepeated.extend(missed.into_iter().map(|((Reverse(harm), _), row)| {
            let (title, runs) = (&row.failure.title, count(row.own.0.len() as u64, "run"));
            format!("with short timeouts, {} if {title}; {runs} with yours did not repeat that", harm.text())
        }));
        for mut row in found {
            row.effects.retain(|effect| !effect.differences.is_empty());
            self.all.extend(
                (row.not_run.is_some() || !row.effects.is_empty() || !row.unexplained.is_empty()).then_some(row),
            );
        }
        Ok(())
    }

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
            |one: &Effect| one.harm == Harm::Loss && !one.differences.is_empty() && one.differences.is_subset(&sought);
        self.tried().any(|row| row.failure.name == search.name || row.effects.iter().any(is_sought))
    }
}
