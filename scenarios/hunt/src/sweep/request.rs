//! Executes a sweep.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Sender;

use tribunal_contract::SortedMap;
use tribunal_language::{Diagnostics, Scenario, Seeds, Sweep};
use tribunal_reports::RunFolder;
use tribunal_reports::compare::{Comparison, Group};
use tribunal_reports::words::{kind_of_note, merged_notes};
use tribunal_world::run::{
    Kept, RunError, RunOptions, RunOutcome, RunRequest, Subject, Summary, Untested, Verdict, World, execute,
    in_parallel, is_interrupted, unless_interrupted,
};

use super::SweepOutcome;
use crate::error::SweepError;

/// A request for a sweep.
#[derive(Clone, Debug)]
pub struct SweepRequest {
    /// The scenario with the sweep.
    pub scenario: Scenario,
    /// The seeds; none uses the scenario's own.
    pub seeds: Option<Seeds>,
    /// The number of runs at a time.
    pub jobs: NonZeroUsize,
    /// The folder of the comparison. Run folders are removed once they have been read.
    pub out: PathBuf,
}

/// The maximum number of runs of a sweep. Their figures are all in memory.
const MAX_RUNS: u64 = 1_000_000;

impl SweepRequest {
    /// Executes all runs. Calls `done` after each, on the thread of the run.
    ///
    /// # Errors
    /// If the scenario has no sweep, or a folder cannot be written or read.
    pub fn run(&self, world: &dyn World, done: &(dyn Fn() + Sync)) -> Result<SweepOutcome, RunError> {
        self.runs()?;
        let sweep = self.sweep()?;
        let points = self.points(sweep)?;
        let seeds: Vec<u64> = self.seeds.unwrap_or(self.scenario.seeds).iter().collect();
        let runs: Vec<(usize, u64)> =
            (0..points.len()).flat_map(|n| seeds.iter().map(move |seed| (n, *seed))).collect();
        let work = |&(point, seed): &(usize, u64), results: &Sender<_>| {
            let result = self.one(&sweep.points[point].value, point, &points[point], seed, world);
            done();
            _ = results.send(((point, seed), result));
        };
        let results =
            in_parallel(self.jobs.get(), runs.iter().take_while(|_| !is_interrupted()), work, SortedMap::from_iter);
        let mut outcome = SweepOutcome {
            comparison: Comparison {
                scope: tribunal_reports::Scope::Cluster,
                title: self.scenario.name.clone(),
                about: self.scenario.about.clone(),
                knob: sweep.knob.clone(),
                groups: sweep.points.iter().map(|point| Group::new(point.value.clone())).collect(),
            },
            summary: Summary { requested: runs.len() as u64, ..Summary::default() },
            violated: Vec::new(),
            notes: Vec::new(),
        };
        let mut notes = Vec::from_iter(sweep.points.iter().map(|point| (point.value.clone(), Vec::<String>::new())));
        let mut untested = vec![Vec::new(); points.len()];
        for ((point, seed), result) in results {
            let Some((run, group)) = unless_interrupted(result)? else { continue };
            let known = Vec::from_iter(notes[point].1.iter().map(|note| kind_of_note(note)));
            notes[point].1.extend(run.notes.iter().filter(|note| !known.contains(&kind_of_note(note))).cloned());
            outcome.summary.count(run.verdict);
            if run.verdict == Verdict::Violated {
                let what: Vec<&str> = run.violations.iter().map(|violation| violation.name()).collect();
                outcome.violated.push((sweep.points[point].value.clone(), seed, what.join(", ")));
            }
            outcome.comparison.groups[point].merge(group);
            untested[point].push(run.untested);
        }
        for (group, runs) in outcome.comparison.groups.iter_mut().zip(&untested) {
            if let Some(why) = Untested::of_all(runs).reason() {
                group.mark_untested(&why);
            }
        }
        outcome.comparison.groups.iter_mut().for_each(|group| group.expect_runs(seeds.len()));
        outcome.notes = merged_notes(&notes);
        Ok(outcome)
    }

    /// The number of runs.
    ///
    /// # Errors
    /// If the scenario has no sweep, or too many runs.
    pub fn runs(&self) -> Result<u64, RunError> {
        let seeds = self.seeds.unwrap_or(self.scenario.seeds).count();
        match seeds.saturating_mul(self.sweep()?.points.len() as u64) {
            runs @ ..=MAX_RUNS => Ok(runs),
            runs => Err(SweepError::TooManyRuns { runs, limit: MAX_RUNS }.into()),
        }
    }

    fn sweep(&self) -> Result<&Sweep, RunError> {
        let missing = || SweepError::NoSweep { scenario: self.scenario.path.clone() }.into();
        self.scenario.sweep.as_ref().ok_or_else(missing)
    }

    fn points(&self, sweep: &Sweep) -> Result<Vec<Arc<Scenario>>, RunError> {
        let wrong = |wrong: Diagnostics| SweepError::InvalidPoint(wrong).into();
        sweep.points.iter().map(|point| Scenario::parse(point.source.clone()).map(Arc::new).map_err(wrong)).collect()
    }

    /// Executes a run, takes its figures and notes, and removes its folder.
    fn one(
        &self,
        value: &str,
        point: usize,
        scenario: &Arc<Scenario>,
        seed: u64,
        world: &dyn World,
    ) -> Result<(RunOutcome, Group), RunError> {
        let out = self.out.join("runs").join(point.to_string());
        let request = RunRequest { subject: Subject::Seed(scenario.clone(), seed), recorded: None, required: false };
        // Each run has a parent folder of its own, so that parallel runs do not share a `latest`.
        let options = RunOptions::quiet(out.join(format!("{seed:#x}")));
        let mut kept = Kept::default();
        execute(&[request], &options, world, &mut kept).inspect_err(|_| _ = remove(&options.out))?;
        let mut run = kept.runs.pop().ok_or(SweepError::UnreportedRun)?;
        let mut group = Group::new(value.to_owned());
        if let Some(folder) = &run.folder {
            let folder = RunFolder::open(folder)?;
            group.add_folder(&folder)?;
            run.notes.splice(..0, folder.read_answer()?.cautions);
        }
        remove(&options.out)?;
        Ok((run, group))
    }
}

fn remove(path: &Path) -> Result<(), RunError> {
    std::fs::remove_dir_all(path).map_err(|source| SweepError::FolderStays { path: path.to_owned(), source }.into())
}
