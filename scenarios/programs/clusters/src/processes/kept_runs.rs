//! Failed runs with their folders, for worlds in which a second run of the plan would be slow or might not fail.

use std::sync::Mutex;

use tempfile::TempDir;
use tribunal_contract::SortedMap;
use tribunal_host::lock;
use tribunal_hosts::files::copy_tree;
use tribunal_hosts::process::{ScratchError, Watchdog, scratch};
use tribunal_hosts::{FileError, at};
use tribunal_language::Plan;
use tribunal_reports::{ReportError, RunFolder};
use tribunal_world::run::{How, Trial, Violation, counts};

/// By the planted bugs and the text of their plans.
#[derive(Default)]
pub(crate) struct KeptRuns(Mutex<SortedMap<String, (Trial, Scratch)>>);

type Scratch = (TempDir, Watchdog);

impl KeptRuns {
    /// The kept run of a plan, whose files are copied to the folder of `how`.
    pub(crate) fn get(&self, plan: &Plan, how: &How<'_>) -> Option<Result<Trial, FileError>> {
        lock(&self.0).get(&key(plan, how)).map(|(trial, (folder, _))| copy_out(folder, how).map(|()| trial.clone()))
    }

    /// Gives `run` a temporary folder. Keeps the run if it has failed and `is_wanted`.
    pub(crate) fn record<E: From<ScratchError> + From<ReportError> + From<FileError>>(
        &self,
        (plan, how): (&Plan, &How<'_>),
        run: impl FnOnce(&RunFolder) -> Result<Trial, E>,
        is_wanted: impl FnOnce(&Violation) -> bool,
    ) -> Result<Trial, E> {
        let folder = scratch()?;
        let trial = run(&RunFolder::create(folder.0.path())?)?;
        copy_out(&folder.0, how)?;
        let first = trial.violations.iter().find(|one| counts(&plan.expect, one.property, one.topic.as_deref()));
        if first.is_some_and(is_wanted) {
            lock(&self.0).insert(key(plan, how), (trial.clone(), folder));
        }
        Ok(trial)
    }
}

fn key(plan: &Plan, how: &How<'_>) -> String {
    format!("{:?}{}", how.bugs, plan.to_toml())
}

fn copy_out(from: &TempDir, how: &How<'_>) -> Result<(), FileError> {
    how.folder.map_or(Ok(()), |to| copy_tree(from.path(), to.path()).map_err(at(to.path())))
}
