//! `hunt --slurm`: submits the tasks of a hunt as an array job, shows their progress, and combines their results.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use tribunal_language::command::CommandLine;
use tribunal_reports::words::{count, list};

use super::hunt::{DEFAULT_BUDGET, fresh_seeds, places};
use super::hunt_args::{HuntArgs, MergeArgs, Part};
use super::shared_folder::SharedFolder;
use super::worlds::Chosen;
use super::wrong::say_error;
use super::{Exit, interrupt, note};

const POLL: Duration = Duration::from_secs(2);
/// How often the tasks that have ended without a result are submitted again.
const RESUBMISSIONS: u32 = 2;

/// Its arguments are Tribunal, the shared folder, the number of tasks, and those of the hunt. Slurm itself requeues a task only if
/// its node fails or is needed.
const SCRIPT: &str = r#"#!/bin/sh
tribunal=$1 shared=$2 task=$SLURM_ARRAY_TASK_ID tasks=$3
shift 3
"$tribunal" hunt --shared "$shared" --partition "hash:$task/$tasks" "$@"
[ -e "$shared/task-$task-of-$tasks.done" ] || { [ "${SLURM_RESTART_COUNT:-0}" -lt 3 ] && scontrol requeue "${SLURM_ARRAY_JOB_ID}_$task"; }
"#;

struct Job<'a> {
    args: &'a HuntArgs,
    folder: SharedFolder,
    tasks: u64,
    /// The flags that all tasks must have alike, and that the user has left out.
    flags: Vec<String>,
    told: BTreeSet<String>,
}

impl Job<'_> {
    fn unfinished(&self) -> Vec<u64> {
        (1..=self.tasks).filter(|task| self.folder.exit_of(Part(*task, self.tasks)).is_none()).collect()
    }

    /// Submits the unfinished tasks, and waits for their end.
    fn submit(&mut self) -> io::Result<()> {
        let (script, unfinished) = (self.folder.0.join("task.sh"), self.unfinished());
        tribunal_reports::whole_file::write(&script, SCRIPT)?;
        let array = Vec::from_iter(
            unfinished.chunk_by(|a, b| a + 1 == *b).map(|row| format!("{}-{}", row[0], row[row.len() - 1])),
        );
        let log = format!("{}/task-%a-of-{}.log", self.folder.0.display().to_string().replace('%', "%%"), self.tasks);
        let mut sbatch = Command::new("sbatch");
        sbatch.args(["--job-name=tribunal", "--requeue"]).args(&self.args.sbatch);
        sbatch.args(["--wait", "--parsable", "--open-mode=append", "--output", &log, "--array", &array.join(",")]);
        sbatch
            .args([&script, &std::env::current_exe()?, &self.folder.0])
            .arg(self.tasks.to_string())
            .args(&self.flags)
            .args(std::env::args_os().skip(2));
        // Ctrl-C must not end the wait, because cancelled tasks still save their records.
        let mut sbatch =
            sbatch.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).spawn().map_err(|error| {
                io::Error::other(format!("sbatch cannot be run ({error}): use a login node of the cluster"))
            })?;
        let said = sbatch
            .stdout
            .as_mut()
            .and_then(|output| BufReader::new(output).lines().next())
            .transpose()?
            .unwrap_or_default();
        // On another cluster than the job's, the same id may be another job.
        let (id, cluster) = said.split_once(';').map_or((&said[..], None), |(id, cluster)| (id, Some(cluster)));
        if id.parse::<u64>().is_err() {
            return sbatch.wait().and(Err(io::Error::other("sbatch has refused the job: check --sbatch")));
        }
        note(format!(
            "job {id} has {}; their logs and records are in {}",
            count(unfinished.len() as u64, "task"),
            self.folder.0.display()
        ));
        let (bar, mut is_cancelled) = (super::progress::bar(self.tasks, "tasks"), false);
        while sbatch.try_wait()?.is_none() {
            std::thread::sleep(POLL);
            if !is_cancelled && interrupt::has_come() {
                let cluster = cluster.map(|name| format!("--clusters={name}"));
                is_cancelled = Command::new("scancel").args(cluster).arg(id).status()?.success();
            }
            let reached = self.folder.reached(|_| true);
            bar.set_position(self.tasks - self.unfinished().len() as u64);
            bar.set_message(format!(
                "{} · {}",
                count(reached.runs, "run"),
                count(reached.signatures.len() as u64, "finding")
            ));
            for signature in reached.signatures.into_iter().filter(|signature| self.told.insert(signature.clone())) {
                bar.suspend(|| note(format!("found: {signature}")));
            }
        }
        bar.finish_and_clear();
        Ok(())
    }

    fn run(&mut self, record: &Path) -> io::Result<Exit> {
        for _ in 0..=RESUBMISSIONS {
            self.submit()?;
            // If none has finished, somebody has cancelled the job, or no node can run it.
            if interrupt::has_come() || [0, self.tasks].contains(&(self.unfinished().len() as u64)) {
                break;
            }
            note(format!(
                "note: these tasks have ended without a result, and start again: {}",
                list(self.unfinished())
            ));
        }
        let exits = (1..=self.tasks).map(|task| Part(task, self.tasks)).map(|part| (part, self.folder.exit_of(part)));
        let failed = exits.into_iter().find(|(_, exit)| {
            matches!(exit, None | Some(Exit::BadFile | Exit::Failed | Exit::NotDeterministic | Exit::Usage))
        });
        if let Some((part, _)) = failed.filter(|_| !interrupt::has_come()) {
            let log = std::fs::read_to_string(self.folder.file(part, "log"));
            let log = log.unwrap_or(
                "it has no log: check that the nodes see this folder and this program under the same paths".to_owned(),
            );
            note(format!("task {} has failed:", part.0));
            log.lines().skip(log.lines().count().saturating_sub(12)).for_each(|line| note(format!("  {line}")));
        }
        let of_task = failed.and_then(|(_, exit)| exit);
        if self.folder.records().is_empty() {
            return Ok(self.args.machines.finish(
                "hunt",
                Vec::new(),
                of_task.unwrap_or(Exit::Failed),
                self.args.how.output,
            ));
        }
        let HuntArgs { machines, how, .. } = self.args;
        let merged = super::merge::merge(&MergeArgs {
            shards: vec![self.folder.0.clone()],
            out: Some(record.to_owned()),
            machines: machines.clone(),
            output: how.output,
        });
        Ok(of_task.unwrap_or(merged))
    }
}

pub(super) fn hunt(args: &HuntArgs, tasks: u64, chosen: &Chosen<'_>) -> Exit {
    if args.partition.is_some() {
        say_error(
            "--slurm divides the hunt itself: leave out --partition, or name Slurm's as --sbatch=--partition=NAME",
            args.how.output,
        );
        return Exit::Usage;
    }
    let mut flags = Vec::new();
    if args.seeds.is_none() && !args.program.is_given() {
        let (seeds, has_budget) =
            (fresh_seeds(), std::env::args_os().any(|word| word.as_encoded_bytes().starts_with(b"--budget")));
        flags.push(format!("--seeds={}..{}", seeds.start, seeds.end));
        flags.extend((!has_budget).then(|| format!("--budget={}s", args.budget.unwrap_or(DEFAULT_BUDGET).as_secs())));
    }
    let (runs, record) = places(args.how.out.as_deref());
    // Compute nodes often reach no package registry.
    let ran = chosen.install(&[]).map_err(io::Error::other).and_then(|()| {
        std::fs::create_dir_all(&runs)?;
        let folder = tempfile::Builder::new().prefix("slurm-").tempdir_in(std::path::absolute(&runs)?)?.keep();
        note(format!(
            "if this command ends before its job, get the result with: {}",
            CommandLine::new("merge").path(&folder).finish()
        ));
        Job { args, folder: SharedFolder(folder), tasks, flags, told: BTreeSet::new() }.run(&record)
    });
    ran.map_err(|error| say_error(format!("--slurm in {}: {error}", runs.display()), args.how.output))
        .unwrap_or(Exit::Failed)
}
