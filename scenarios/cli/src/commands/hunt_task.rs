//! `hunt --shared`: one task of a hunt on many machines, and the folder through which the tasks work together.
//!
//! Each start of a task has a record of its own, which it saves between rounds. No file has two writers, so no lock is needed.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tribunal_host::lock;
use tribunal_reports::hunt::HuntRecord;
use tribunal_reports::program_hunt::ProgramHunt;

use super::hunt_args::{HuntArgs, MachineArgs, Part};
use super::interrupt;
use super::worlds::Chosen;
use super::{Exit, hunt, hunt_program, say_error};

/// A task saves and shares at most this often, unless it has a new finding.
const INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct SharedFolder(pub(super) PathBuf);

/// What some tasks have done so far.
#[derive(Default)]
pub(super) struct Reached {
    pub(super) runs: u64,
    pub(super) marks: BTreeSet<String>,
    pub(super) signatures: BTreeSet<String>,
    seconds: f64,
    /// The first seed that has not run.
    next_seed: u64,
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

    pub(super) fn reached(&self, counts: impl Fn(Part) -> bool) -> Reached {
        let mut all = Reached::default();
        for (_, path) in self.records().into_iter().filter(|(part, _)| counts(*part)) {
            if let Ok(record) = HuntRecord::read(&path) {
                for shard in record.shards.values() {
                    (all.runs, all.seconds, all.next_seed) =
                        (all.runs + shard.runs, all.seconds + shard.wall_s, all.next_seed.max(shard.done_until));
                }
                all.marks.extend(record.marks.into_keys());
                all.signatures.extend(record.failures.into_keys());
            } else if let Some(Ok(record)) = ProgramHunt::read(&path) {
                (all.runs, all.seconds) = (all.runs + record.trials as u64, all.seconds + record.wall_s);
                all.signatures.extend(record.findings.into_iter().map(|found| found.signature));
            }
        }
        all
    }
}

pub(super) struct Task {
    folder: SharedFolder,
    part: Part,
    record: PathBuf,
    pub(super) started: Instant,
    /// When it may save again, and its number of findings at the last time.
    saved: Mutex<(Instant, usize)>,
}

impl Task {
    /// If it is time, has `save` write the record, and returns what the other tasks have reached.
    pub(super) fn share(&self, findings: usize, save: impl FnOnce(&Path) -> Result<(), String>) -> Option<Reached> {
        let (saved, began) = (&mut *lock(&self.saved), Instant::now());
        (saved.0 <= began || saved.1 < findings).then(|| {
            save(&self.record).unwrap_or_else(|why| super::note(format!("warning: the progress is not saved: {why}")));
            let reached = self.folder.reached(|part| part != self.part);
            // Reading hundreds of records must not become most of the work.
            *saved = (Instant::now() + INTERVAL.max(20 * began.elapsed()), findings);
            reached
        })
    }
}

/// Runs a task, from where its last start has ended.
pub(super) fn hunt(mut args: HuntArgs, chosen: &Chosen<'_>) -> Exit {
    let (folder, part) = (SharedFolder(args.shared.clone().unwrap_or_default()), args.partition.unwrap_or(Part(1, 1)));
    if let Some(exit) = folder.exit_of(part) {
        super::note(format!(
            "this shard has finished already, with exit code {}: give a new hunt a new --shared",
            exit as u8
        ));
        return exit;
    }
    if args.slurm.is_some() {
        // The command that has submitted it writes those, and a cluster need not confine a task to its processors.
        args.machines = MachineArgs { junit: None, github: false };
        let (given, all) = (
            std::env::var("SLURM_CPUS_ON_NODE").ok().and_then(|text| text.parse::<NonZeroUsize>().ok()),
            std::thread::available_parallelism().ok(),
        );
        let uses_all = chosen.deterministic().is_some() || !args.program.is_given();
        args.jobs = given.filter(|given| args.jobs.or(all.filter(|_| uses_all)) > Some(*given)).or(args.jobs);
    } else if args.how.out.is_some() {
        say_error("--shared names the folder for the results: leave out --out", args.how.output);
        return Exit::Usage;
    }
    let (own, earlier) =
        (Vec::from_iter(folder.records().into_iter().filter(|(of, _)| *of == part)), folder.reached(|of| of == part));
    let record = folder.file(part, &format!("{}.json", own.len() + 1));
    args.how.out = Some(record.clone());
    let budget = args.budget.or(args.seeds.is_none().then_some(hunt::DEFAULT_BUDGET));
    args.budget =
        budget.map(|all| all.saturating_sub(Duration::try_from_secs_f64(earlier.seconds).unwrap_or_default()));
    let task = Task { folder, part, record, started: Instant::now(), saved: Mutex::new((Instant::now(), 0)) };
    let exit = if args.program.is_given() {
        args.program.earlier = own.first().map(|(_, latest)| latest.clone()).or(args.program.earlier);
        hunt_program::hunt(&args, chosen, Some(&task))
    } else {
        args.seeds.iter_mut().for_each(|seeds| seeds.start = earlier.next_seed.clamp(seeds.start, seeds.end));
        hunt::hunt(&args, chosen, Some(&task))
    };
    if interrupt::has_come() {
        return Exit::Failed;
    }
    let done = task.folder.file(part, "done");
    let written = std::fs::create_dir_all(&task.folder.0)
        .and_then(|()| tribunal_reports::whole_file::write(&done, format!("{}\n", exit as u8)));
    written
        .map_err(|error| say_error(format!("{}: {error}", done.display()), args.how.output))
        .map_or(Exit::Failed, |()| exit)
}
