//! What a run does when its command is interrupted, or when its files cannot be written, as on a full disk.
//!
//! | event | the run | the command |
//! |---|---|---|
//! | the disk is full before or during a simulated run | is simulated without a folder | ends after the runs under way |
//! | a later write fails | keeps its verdict, and loses a folder that has none | ends after the runs under way |
//! | an interruption during the run | is judged as far as it has come | reports what it has |
//! | an interruption before a failed run is recorded | gets [`GRACE`] for that, and else no folder | reports what it has |
//! | an interruption during the search for a remedy | has no remedy | reports what it has |

use std::io::{self, ErrorKind};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tribunal_language::Plan;
use tribunal_model::Property;
use tribunal_reports::{ReportError, RunFolder};

use super::panics::caught;
use crate::trial::cancel::{GRACE, is_interrupted, is_past_grace, own_grace, with_grace};
use crate::trial::world::World;
use crate::trial::{How, Trial, Violation};

/// Runs a plan. A panic becomes a violation and never ends the tool.
///
/// # Errors
/// If writing into the folder fails, or an interruption ends the run: no caller may take a part of a run for the whole.
pub fn run_caught(world: &dyn World, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    if is_past_grace() {
        return Err(interruption(plan));
    }
    match run_even_in_part(world, plan, how) {
        Ok(trial) if is_cut_short(&trial) => Err(interruption(plan)),
        Err(_) if is_past_grace() => Err(interruption(plan)),
        result => result,
    }
}

/// Runs a plan, and turns a panic into a violation. After an interruption, the trial covers only a part of the run.
pub(super) fn run_even_in_part(world: &dyn World, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    caught(|| world.run(plan, how)).unwrap_or_else(|panic| {
        let violation = Violation::new(Property::Panic, panic.to_string(), 0);
        Ok(Trial { violations: vec![violation], ..Trial::default() })
    })
}

/// Whether an interruption has ended a run early.
pub(super) fn is_cut_short(trial: &Trial) -> bool {
    trial.limit.is_some() && is_past_grace()
}

/// The error of a run of this plan that an interruption has ended or prevented.
fn interruption(plan: &Plan) -> ReportError {
    ReportError::Io {
        path: format!("{} seed {:#x}", plan.scenario, plan.seed).into(),
        source: io::Error::new(ErrorKind::Interrupted, "the run was interrupted"),
    }
}

fn is_out_of_space(error: &ReportError) -> bool {
    let ReportError::Io { source, .. } = error else { return false };
    matches!(source.kind(), ErrorKind::FileTooLarge | ErrorKind::QuotaExceeded | ErrorKind::StorageFull)
}

/// Lets the runs of one command get their verdicts although their files cannot be written.
#[derive(Default)]
pub(super) struct Recovery {
    /// The first write that has failed. It ends the command once the runs under way are reported.
    failed_write: Mutex<Option<ReportError>>,
}

impl Recovery {
    /// Whether any file of the command could not be written.
    pub(super) fn has_failed_write(&self) -> bool {
        self.failed_write().is_some()
    }

    /// Takes the error of the first file that could not be written.
    pub(super) fn take_failed_write(&self) -> Option<ReportError> {
        self.failed_write().take()
    }

    /// Passes on a newly created folder. A full disk gives `None`, so that the run goes on without files.
    pub(super) fn folder_if_space(
        &self,
        created: Result<RunFolder, ReportError>,
    ) -> Result<Option<RunFolder>, ReportError> {
        match created {
            Err(error) if !is_out_of_space(&error) => Err(error),
            created => Ok(self.keep_going(created)),
        }
    }

    /// Calls `simulate`, which writes into the folder. If the disk fills up, removes the folder and calls it again without one.
    /// Returns the trial, and the folder if it is still there.
    pub(super) fn simulate_despite_full_disk(
        &self,
        world: &dyn World,
        folder: Option<RunFolder>,
        simulate: impl Fn(Option<&RunFolder>) -> Result<Trial, ReportError>,
    ) -> Result<(Trial, Option<RunFolder>), ReportError> {
        // The same plan gives the same verdict without files, unless it runs in real time.
        let is_repeatable = !world.runs_in_real_time();
        match (simulate(folder.as_ref()), folder) {
            (Err(error), Some(folder)) if is_out_of_space(&error) && is_repeatable => {
                self.give_up(folder, error);
                Ok((simulate(None)?, None))
            }
            (result, folder) => Ok((result?, folder)),
        }
    }

    /// Creates a folder and repeats a run into it. The repeat may go on for [`GRACE`] after an interruption.
    /// Returns `None`, and leaves no folder, if it is cut short or cannot be written.
    pub(super) fn record_whole(
        &self,
        create_folder: impl FnOnce() -> Result<RunFolder, ReportError>,
        simulate: impl FnOnce(&RunFolder) -> Result<Trial, ReportError>,
    ) -> Option<(Trial, RunFolder)> {
        with_grace(own_grace().max(GRACE), || {
            if is_past_grace() {
                return None;
            }
            let folder = self.keep_going(create_folder())?;
            match simulate(&folder) {
                Ok(trial) if !is_cut_short(&trial) => return Some((trial, folder)),
                Err(error) if !is_interrupted() => self.give_up(folder, error),
                // The interruption has ended it.
                Ok(_) | Err(_) => folder.discard(),
            }
            None
        })
    }

    /// Passes on the result of a write. An error gives `None`, and is kept for the end of the command.
    pub(super) fn keep_going<T>(&self, written: Result<T, ReportError>) -> Option<T> {
        written.map_err(|error| self.defer(error)).ok()
    }

    /// Removes a folder that cannot be completed, and keeps the error for the end of the command.
    pub(super) fn give_up(&self, folder: RunFolder, error: ReportError) {
        self.defer(error);
        folder.discard();
    }

    fn defer(&self, error: ReportError) {
        self.failed_write().get_or_insert(error);
    }

    fn failed_write(&self) -> MutexGuard<'_, Option<ReportError>> {
        self.failed_write.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
