//! Finds the smallest change that removes a risk, and tries it against every failure.

use std::collections::BTreeMap;

use tribunal_explain::Harm;
use tribunal_explain::remedy::Remedy;
use tribunal_world::run::RunError;

use crate::change::Change;
use crate::changes::Set;
use crate::confirmed::Confirmed;
use crate::distinct::distinct;
use crate::experiment::{Experiment, minimize};
use crate::failures::{Failure, Kind};
use crate::harm::MEASURED;
use crate::risks::Risk;
use crate::row::{Row, Rows};
use crate::runner::Runner;
use crate::runs::Runs;

/// A shorter wait needs no remedy, in seconds.
const TOLERABLE_WAIT: f64 = 5.0;
/// Shorter timeouts are worth printing if they leave at most this share of a wait.
const REMAINING_WAIT: f64 = 0.75;

pub(crate) struct Trials<'t> {
    runner: &'t Runner<'t>,
    rows: &'t Rows,
    /// The failures that a remedy must face, each with its row unless it was not selected.
    failures: Vec<(&'t Failure, Option<&'t Row>)>,
}

impl<'t> Trials<'t> {
    pub(crate) fn new(runner: &'t Runner<'t>, rows: &'t Rows, failures: &'t [Failure]) -> Trials<'t> {
        let failures = failures.iter().filter_map(|one| match rows.tried().find(|row| row.failure.name == one.name) {
            Some(row) => Some((&row.failure, Some(row))),
            None => (!one.kind.seeks_loss()).then_some((one, None)),
        });
        let of_search = rows.tried().filter(|row| row.failure.sought.is_some()).map(|row| (&row.failure, Some(row)));
        Trials { runner, rows, failures: failures.chain(of_search).collect() }
    }

    pub(crate) fn of_risk(&self, risk: &Risk, rank: usize) -> Result<Option<Confirmed>, RunError> {
        let Some((lead, effect)) = risk.effects.first() else { return Ok(None) };
        let (runner, row) = (self.runner, &self.rows.all[*lead]);
        let own = Experiment::of(runner, row, effect.harm);
        let guess =
            Experiment::quick(runner, row, effect.harm)?.map(|quick| self.smallest(risk, &quick)).transpose()?;
        let changes = match guess.flatten() {
            Some(changes) if own.is_cured_by(&changes)? => Some(changes),
            _ => self.smallest(risk, &own)?,
        };
        let Some(changes) = changes else { return Ok(None) };
        let mut remedy = self.confirm(changes, format!("remedy-{rank}"))?;
        for at in risk.rows() {
            let row = &self.rows.all[at];
            let after = runner.runs(
                &remedy.changes,
                &row.failure,
                &if at == *lead { row.own.seeds() } else { vec![row.worst().seed()] },
            )?;
            let Some((_, gravest)) = risk.effects.iter().find(|(own, _)| *own == at) else { continue };
            if !after.has(gravest.harm, row.failure.kind, &row.sound) {
                remedy.helps.push((at, after));
            } else if !row.failure.kind.is_relative(gravest.harm) {
                let is_own =
                    gravest.is_alone && !self.has_other_cause(gravest.harm, &(&remedy.changes | &risk.differences));
                if is_own { &mut remedy.remains } else { &mut remedy.needs_others }.push(row.failure.title.clone());
            }
        }
        Ok(Some(remedy))
    }

    /// The fewest possible changes that remove the harm: of the risk's own settings, and of others only if those are not enough.
    fn smallest(&self, risk: &Risk, experiment: &Experiment<'_>) -> Result<Option<Set>, RunError> {
        let (changes, base) = (&self.runner.drill.changes, &self.runner.drill.base);
        let mut possible = changes.matching(|change| change.is_possible(base));
        let last_resorts = &possible & &changes.matching(Change::is_last_resort);
        if !risk.differences.is_empty() {
            possible = &possible & &changes.resets();
        } else if matches!(risk.harm, Harm::Unknown | Harm::Violation | Harm::Lost) {
            // Other timeouts could only hide these by chance.
            return Ok(None);
        }
        possible = &possible - &last_resorts;
        let (own, mut others) = (&possible & &risk.differences, Set::new());
        if own.is_empty() || !experiment.is_cured_by(&own)? {
            // The last resorts have goals that exclude each other, so they are tried one at a time.
            let further = last_resorts.iter().filter(|_| !risk.differences.is_empty()).map(|at| Set::from([*at]));
            let mut tries = [Set::new()].into_iter().chain(further).map(|more| &possible | &more);
            let cures = |all: Set| experiment.is_cured_by(&all).map(|is_cured| is_cured.then_some(all)).transpose();
            let Some(possible) = tries.find_map(cures).transpose()? else { return Ok(None) };
            others = minimize(&(&possible - &own), |others| experiment.is_cured_by(&(&own | others)))?;
        }
        Ok(Some(&minimize(&own, |own| experiment.is_cured_by(&(own | &others)))? | &others))
    }

    /// For a cluster without a risk: the timeouts that shorten its waits, tried together.
    pub(crate) fn of_waits(&self) -> Result<Option<Confirmed>, RunError> {
        let timeout = |row: &Row| match row.failure.kind {
            kind if kind.hits_several() || row.own.longest_wait() < TOLERABLE_WAIT => None,
            Kind::BrokerRollingRestart | Kind::ConsumerCrash | Kind::DiskStall | Kind::SlowLink => None,
            Kind::BrokerIsolated => Some(Remedy::MetadataAge),
            Kind::ConsumerRollingRestart => Some(Remedy::GroupHeartbeat),
            kind if kind.is_silent() => Some(Remedy::RequestTimeout),
            _ => Some(Remedy::BrokerSession),
        };
        let (runner, timeouts) = (self.runner, Vec::from_iter(self.rows.tried().filter_map(timeout)));
        let mut changes = runner.drill.changes.matching(|one| timeouts.iter().any(|timeout| one.is_only(*timeout)));
        changes.retain(|at| runner.variant(&Set::from([*at])).is_some_and(|variant| !variant.steps.is_empty()));
        let slow = Vec::from_iter(self.rows.all.iter().enumerate().filter(|(_, row)| timeout(row).is_some()));
        let mut helps = runner
            .each(&slow, |_, (at, row)| Ok((*at, runner.runs(&changes, &row.failure, &[row.worst().seed()])?)))?;
        helps.retain(|(at, after)| {
            after.0.iter().any(|run| run.stops.is_empty() && run.no_result().is_none())
                && after.longest_wait() <= self.rows.all[*at].own.longest_wait() * REMAINING_WAIT
        });
        if helps.is_empty() || changes.is_empty() {
            return Ok(None);
        }
        Ok(Some(Confirmed { helps, ..self.confirm(changes, "shorter-waits".to_owned())? }))
    }

    /// Runs every failure once with the changes, and compares it with the unchanged cluster.
    fn confirm(&self, changes: Set, name: String) -> Result<Confirmed, RunError> {
        let (runner, drill) = (self.runner, self.runner.drill);
        let reruns = runner.each(&self.failures, |_, (failure, row)| {
            let seeds = [row.map_or(runner.options.seeds.start, |row| row.worst().seed())];
            let before = row.map_or_else(|| runner.runs(&Set::new(), failure, &seeds), |row| Ok(row.own.clone()))?;
            Ok((*failure, before, runner.runs(&changes, failure, &seeds)?))
        })?;
        let mut worse = BTreeMap::<_, Vec<&str>>::new();
        for (failure, before, after) in &reruns {
            for harm in self.worse(&changes, failure.kind, before, after) {
                worse.entry(harm).or_default().push(&failure.title);
            }
        }
        let edits = drill.changes.of_set(&changes).flat_map(|change| &change.edits);
        Ok(Confirmed {
            name,
            steps: distinct(runner.variant(&changes).iter().flat_map(|variant| variant.steps.clone())),
            helps: Vec::new(),
            remains: Vec::new(),
            needs_others: Vec::new(),
            tried: reruns.iter().filter(|(_, _, after)| !after.0.is_empty()).count(),
            worse: worse
                .into_iter()
                .rev()
                .map(|((_, harm), titles)| format!("{harm} ({})", titles.join("; ")))
                .collect(),
            costs: distinct(edits.filter_map(|edit| edit.cost(&drill.base))),
            changes,
        })
    }

    /// Each harm that is new or clearly greater.
    fn worse(&self, changes: &Set, kind: Kind, before: &Runs, after: &Runs) -> Vec<(Harm, String)> {
        let Some(run) = after.0.first().filter(|_| !before.0.is_empty()) else { return Vec::new() };
        let mut all = Vec::<(Harm, String)>::new();
        for harm in MEASURED {
            let Some(what) = run.shows(harm, kind, before) else { continue };
            let is_new =
                !before.has(harm, kind, before) || harm == Harm::Duplicated && run.worse_figure(harm, before).is_some();
            if is_new && !all.iter().any(|(graver, _)| harm.follows_from(*graver)) {
                all.push((harm, if harm == Harm::LongWait { what } else { harm.in_general().to_owned() }));
            }
        }
        // Which row meets another risk depends on where leaders and coordinators happen to be.
        all.retain(|(harm, _)| match harm {
            Harm::ConsumersStop if kind.hits_several() => false,
            Harm::WritesStop if kind.may_stop() => true,
            _ => *harm == Harm::LongWait || !self.has_other_cause(*harm, changes),
        });
        all
    }

    /// Whether a row has this harm from settings that these changes leave.
    fn has_other_cause(&self, harm: Harm, changes: &Set) -> bool {
        let mut effects = self.rows.tried().flat_map(|row| &row.effects);
        effects.any(|one| one.harm == harm && !one.differences.is_empty() && one.differences.is_disjoint(changes))
    }
}
