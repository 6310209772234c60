//! Chooses the folder of a run, so that it replaces no run that is still needed.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use tribunal_contract::SortedSet;
use tribunal_language::Plan;
use tribunal_reports::secrets::without_passwords;
use tribunal_reports::{ReportError, RunFolder};

use super::request::{RunRequest, Subject};

/// The folders that the runs of one command were read from, or have written.
pub(super) struct Folders(Mutex<SortedSet<PathBuf>>);

impl Folders {
    pub(super) fn new(requests: &[RunRequest]) -> Folders {
        let mut files = SortedSet::new();
        requests.iter().for_each(|request| _ = files.insert(request.subject.path()));
        let read = files.into_iter().filter_map(|file| Some(fs::canonicalize(file).ok()?.parent()?.to_owned()));
        Folders(Mutex::new(read.collect()))
    }

    /// Creates `<out>/<scenario>/<seed>`. If that must be kept or another command is writing it, creates `<seed>-2` and so on.
    pub(super) fn create(&self, out: &Path, subject: &Subject, plan: &Plan) -> Result<RunFolder, ReportError> {
        let mut taken = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut path, mut number) = (RunFolder::path_of(out, &plan.scenario, plan.seed), 1);
        loop {
            let is_kept = path.canonicalize().is_ok_and(|path| taken.contains(&path))
                || matches!(subject, Subject::Plan(..)) && has_original_of(&path, plan);
            if !is_kept && let Some(folder) = RunFolder::try_claim(&path)? {
                taken.extend(path.canonicalize().ok());
                return Ok(folder);
            }
            number += 1;
            path.set_file_name(format!("{:#x}-{number}", plan.seed));
        }
    }
}

/// Whether a folder has a scenario's own run, whose name and seed a shrunk or edited plan has kept.
fn has_original_of(path: &Path, plan: &Plan) -> bool {
    let verdict = RunFolder::open(path).and_then(|folder| folder.read_verdict());
    verdict.is_ok_and(|verdict| verdict.replay.contains(" --seed "))
        && fs::read_to_string(path.join("plan.toml")).is_ok_and(|stored| stored != without_passwords(&plan.to_toml()))
}
