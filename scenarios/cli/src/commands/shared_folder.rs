//! The folder through which the tasks of a hunt on many machines work together.
//!
//! Each start of a task has a record of its own, which it saves between rounds. No file has two writers, so no lock is needed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tribunal_host::lock;
use tribunal_reports::hunt::HuntRecord;
use tribunal_reports::program_hunt::ProgramHunt;

use super::Exit;
use super::hunt_args::Part;
use super::output::note;

/// A task saves and shares at most this often, unless it has a new finding.
const INTERVAL: Duration = Duration::from_secs(5);

/// The folder of `--shared`.
pub(super) struct SharedFolder(pub(super) PathBuf);

/// What some tasks have done so far.
#[derive(Default)]
pub(super) struct Reached {
    pub(super) runs: u64,
    pub(super) marks: BTreeSet<String>,
    pub(super) signatures: BTreeSet<String>,
    pub(super) seconds: f64,
    /// The first seed that has not run.
    pub(super) next_seed: u64,
}

impl SharedFolder {
    /// The file of a task with this extension.
    pub(super) fn file(&self, Part(part, parts): Part, extension: &str) -> PathBuf {
        self.0.join(format!("task-{part}-of-{parts}.{extension}"))
    }

    /// The exit code of a task that has finished.
    pub(super) fn exit_of(&self, part: Part) -> Option<Exit> {
        let code: u8 = std::fs::read_to_string(self.file(part, "done")).ok()?.trim().parse().ok()?;
        Exit::ALL.iter().map(|(exit, _)| *exit).find(|exit| *exit as u8 == code)
    }

    /// All records, those of later starts first.
    pub(super) fn records(&self) -> Vec<(Part, PathBuf)> {
        let numbered = std::fs::read_dir(&self.0).into_iter().flatten().flatten().filter_map(|entry| {
            let name = entry.file_name().into_string().ok()?;
            let (part, rest) = name.strip_prefix("task-")?.strip_suffix(".json")?.split_once("-of-")?;
            let (parts, start) = rest.split_once('.')?;
            Some((
                (start.parse::<u32>().ok()?, name.clone()),
                (Part(part.parse().ok()?, parts.parse().ok()?), entry.path()),
            ))
        });
        BTreeMap::from_iter(numbered).into_values().rev().collect()
    }

    /// Adds up the records of the tasks that `counts` selects. A record that cannot be read is left out.
    pub(super) fn reached(&self, counts: impl Fn(Part) -> bool) -> Reached {
        let mut all = Reached::default();
        for (_, path) in self.records().into_iter().filter(|(part, _)| counts(*part)) {
            if let Ok(record) = HuntRecord::read(&path) {
                for shard in record.shards.values() {
                    all.runs += shard.runs;
                    all.seconds += shard.wall_s;
                    all.next_seed = all.next_seed.max(shard.done_until);
                }
                all.marks.extend(record.marks.into_keys());
                all.signatures.extend(record.failures.into_keys());
            } else if let Some(Ok(record)) = ProgramHunt::read(&path) {
                all.runs += record.trials as u64;
                all.seconds += record.wall_s;
                all.signatures.extend(record.findings.into_iter().map(|found| found.signature));
            }
        }
        all
    }
}

/// One start of one shard.
pub(super) struct Task {
    pub(super) folder: SharedFolder,
    part: Part,
    record: PathBuf,
    pub(super) started: Instant,
    /// When it may save again, and its number of findings at the last time.
    saved: Mutex<(Instant, usize)>,
}

impl Task {
    /// A start of the task `part` that begins now, and saves its progress in the file `record`.
    pub(super) fn new(folder: SharedFolder, part: Part, record: PathBuf) -> Task {
        let started = Instant::now();
        Task { folder, part, record, started, saved: Mutex::new((started, 0)) }
    }

    /// If it is time, or there is a new finding, has `save` write the record, and returns what the other tasks have reached.
    pub(super) fn share<E: Display>(
        &self,
        findings: usize,
        save: impl FnOnce(&Path) -> Result<(), E>,
    ) -> Option<Reached> {
        let (next_save, saved_findings) = &mut *lock(&self.saved);
        let began = Instant::now();
        if began < *next_save && findings <= *saved_findings {
            return None;
        }
        if let Err(error) = save(&self.record) {
            note(format!("warning: the progress is not saved: {error}"));
        }
        let reached = self.folder.reached(|part| part != self.part);
        // Reading hundreds of records must not become most of the work.
        *next_save = Instant::now() + INTERVAL.max(20 * began.elapsed());
        *saved_findings = findings;
        Some(reached)
    }
}
