//! Runs one failure over the seeds, and searches for its remedy.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_language::internal::{Scenario, Seeds};
use tribunal_reports::RunFolder;
use tribunal_reports::data::Data;
use tribunal_world::internal::{RunError, World};

use super::base::Base;
use super::changes::{Change, candidates};
use super::draft::Draft;
use super::failures::{Failure, Schedule};
use super::findings;
use super::runs::{Harm, Runs, longest_wait};
use crate::commands::measure::{Measured, measure, record, save};

/// A shorter wait needs no remedy, in seconds.
const TOLERABLE_WAIT: f64 = 5.0;
/// A remedy for a wait leaves at most this share of it.
const REMAINING_WAIT: f64 = 0.75;

pub(super) struct Row<'f> {
    pub(super) failure: &'f Failure,
    /// Its result, or why it does not apply.
    pub(super) result: Result<Tried<'f>, &'f str>,
}

pub(super) struct Tried<'f> {
    pub(super) runs: Runs<'f>,
    pub(super) file: PathBuf,
    /// The run folder of the worst seed.
    pub(super) folder: PathBuf,
    pub(super) findings: Vec<String>,
    pub(super) remedy: Option<Remedy<'f>>,
}

pub(super) struct Remedy<'f> {
    pub(super) changes: Vec<String>,
    pub(super) runs: Runs<'f>,
    pub(super) file: PathBuf,
}

pub(super) struct Runner<'r> {
    pub(super) base: &'r Base,
    pub(super) world: &'r dyn World,
    pub(super) seeds: Seeds,
    pub(super) out: &'r Path,
    pub(super) finds_remedies: bool,
}

impl Runner<'_> {
    pub(super) fn row<'f>(&self, failure: &'f Failure) -> Result<Row<'f>, RunError> {
        let result = match &failure.schedule {
            Ok(schedule) => Ok(self.tried(failure, schedule)?),
            Err(why) => Err(why.as_str()),
        };
        Ok(Row { failure, result })
    }

    fn tried<'f>(&self, failure: &'f Failure, schedule: &'f Schedule) -> Result<Tried<'f>, RunError> {
        let draft = failure.draft(schedule, self.base, self.seeds);
        let file = self.out.join(&failure.name).with_extension("toml");
        save(&file, &draft.text())?;
        let scenario = Arc::new(draft.parse(&file.to_string_lossy()).map_err(|why| RunError::new(why.to_string()))?);
        let run = if self.seeds.count() == 1 { record } else { measure };
        let all = self.seeds.iter().map(|seed| run(&scenario, seed, self.world, self.out)).collect::<Result<_, _>>()?;
        let runs = Runs { kind: failure.kind, schedule, all };
        let worst = &runs.worst().run;
        if worst.report.is_none() {
            record(&scenario, worst.seed, self.world, self.out)?;
        }
        let folder = RunFolder::path_of(self.out, &scenario.name, worst.seed);
        let data = Data::read(&RunFolder::open(&folder)?)?;
        let down = data.brokers().filter(|broker| data.faults.iter().any(|fault| fault.nodes.contains(&broker.name)));
        let cause = findings::stop_cause(failure, &runs, &scenario, &Vec::from_iter(down.map(|broker| broker.id)));
        // A client may only have waited for two silent brokers in turn.
        if let Some(longer) = failure.longer.as_ref().filter(|longer| longer.down > schedule.down)
            && runs.stop(&runs.worst().figures).is_some()
            && cause.is_none()
        {
            return self.tried(failure, longer);
        }
        let findings = findings::of(&runs, &scenario, cause);
        let remedy = if self.finds_remedies { self.remedy(failure, draft, &runs)? } else { None };
        Ok(Tried { runs, file, folder, findings, remedy })
    }

    /// Adds changes until the harm is gone, and then drops those that are not needed.
    fn remedy<'f>(&self, failure: &Failure, mut draft: Draft, runs: &Runs<'f>) -> Result<Option<Remedy<'f>>, RunError> {
        let (worst, name) = (runs.worst(), format!("{}-remedy", failure.name));
        if runs.harm(worst) == Harm::Delay && longest_wait(&worst.figures) < TOLERABLE_WAIT {
            return Ok(None);
        }
        let file = self.out.join(&name).with_extension("toml");
        draft.head.insert("name", name.into());
        let attempt = |changes: &[Change]| -> Result<Option<(Draft, Runs<'f>)>, RunError> {
            let mut draft = draft.clone();
            changes.iter().for_each(|change| change.apply(&mut draft));
            // One change may need another, as three replicas need three brokers.
            let Ok(scenario) = draft.parse(&file.to_string_lossy()) else { return Ok(None) };
            Ok(self.rerun(scenario, runs)?.map(|runs| (draft, runs)))
        };
        let mut changes = Vec::new();
        for change in candidates(self.base, failure.kind, runs.harm(worst), runs.stop(&worst.figures).is_some()) {
            changes.push(change);
            let Some(mut best) = attempt(&changes)? else { continue };
            for at in (0..changes.len() - 1).rev() {
                let dropped = changes.remove(at);
                match attempt(&changes)? {
                    Some(smaller) => best = smaller,
                    None => changes.insert(at, dropped),
                }
            }
            save(&file, &best.0.text())?;
            return Ok(Some(Remedy {
                changes: changes.into_iter().map(|change| change.text).collect(),
                runs: best.1,
                file,
            }));
        }
        Ok(None)
    }

    /// The runs of a changed scenario, if each is free of the harm of `before`.
    fn rerun<'f>(&self, changed: Scenario, before: &Runs<'f>) -> Result<Option<Runs<'f>>, RunError> {
        let (changed, worst) = (Arc::new(changed), before.worst());
        let is_better = |after: &Measured| match (before.harm(worst), before.harm(after)) {
            (Harm::Loss, _) => after.figures.lost == Some(0) && after.figures.acknowledged > 0,
            (Harm::Delay, Harm::Delay) => longest_wait(&after.figures) <= longest_wait(&worst.figures) * REMAINING_WAIT,
            (was, is) => is < was.min(Harm::WritesStop),
        };
        let mut all = Vec::new();
        // The worst seed is the most likely to refute a change, and enough to show that a timeout decides a wait.
        let others = self.seeds.iter().filter(|seed| *seed != worst.run.seed && before.harm(worst) != Harm::Delay);
        for seed in [worst.run.seed].into_iter().chain(others) {
            let after = measure(&changed, seed, self.world, self.out)?;
            if !is_better(&after) {
                return Ok(None);
            }
            all.push(after);
        }
        Ok(Some(Runs { all, ..*before }))
    }
}
