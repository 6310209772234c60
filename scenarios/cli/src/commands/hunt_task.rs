//! `hunt --shared`: one task of a hunt on many machines.

use std::num::NonZeroUsize;
use std::time::Duration;

use super::args::MachineArgs;
use super::hunt_args::{HuntArgs, Part};
use super::shared_folder::{SharedFolder, Task};
use super::worlds::Chosen;
use super::wrong::say_error;
use super::{Exit, hunt, hunt_program, interrupt};

/// Runs one shard of a hunt, from where its last start has ended, and marks it as done in the shared folder.
pub(super) fn hunt(mut args: HuntArgs, chosen: &Chosen<'_>) -> Exit {
    let folder = SharedFolder(args.shared.clone().unwrap_or_default());
    let part = args.partition.unwrap_or(Part(1, 1));
    if let Some(exit) = folder.exit_of(part) {
        super::note(format!(
            "this shard has finished already, with exit code {}: give a new hunt a new --shared",
            exit as u8
        ));
        return exit;
    }
    if args.slurm.is_some() {
        // The command that has submitted the task writes the output for CI.
        args.machines = MachineArgs { junit: None, github: false };
        limit_jobs_to_slurm_cpus(&mut args, chosen);
    } else if args.how.out.is_some() {
        say_error("--shared names the folder for the results: leave out --out", args.how.output);
        return Exit::Usage;
    }
    let task = resume(&mut args, folder, part);
    let exit = if args.program.is_given() {
        hunt_program::hunt(&mut args, chosen, Some(&task))
    } else {
        hunt::hunt(&args, chosen, Some(&task))
    };
    // An interrupted shard is not done, so its next start continues it.
    if interrupt::has_come() {
        return Exit::Failed;
    }
    let done_file = task.folder.file(part, "done");
    let written = std::fs::create_dir_all(&task.folder.0)
        .and_then(|()| tribunal_reports::whole_file::write(&done_file, format!("{}\n", exit as u8)));
    if let Err(error) = written {
        say_error(format!("{}: {error}", done_file.display()), args.how.output);
        return Exit::Failed;
    }
    exit
}

/// Lowers the number of jobs to the processors that Slurm has allotted, because Slurm need not confine a task to them.
fn limit_jobs_to_slurm_cpus(args: &mut HuntArgs, chosen: &Chosen<'_>) {
    let allotted = std::env::var("SLURM_CPUS_ON_NODE").ok().and_then(|text| text.parse::<NonZeroUsize>().ok());
    let cores = std::thread::available_parallelism().ok();
    // Without `--jobs` a hunt uses every core, unless it runs a program in real time.
    let uses_every_core = chosen.deterministic().is_some() || !args.program.is_given();
    let default_jobs = if uses_every_core { cores } else { None };
    if let Some(allotted) = allotted
        && let Some(planned) = args.jobs.or(default_jobs)
        && planned > allotted
    {
        args.jobs = Some(allotted);
    }
}

/// Changes the arguments so that the hunt continues the shard's earlier starts: with the rest of the budget, after their
/// seeds or trials, and with a record file of its own.
fn resume(args: &mut HuntArgs, folder: SharedFolder, part: Part) -> Task {
    let earlier_records = Vec::from_iter(folder.records().into_iter().filter(|(owner, _)| *owner == part));
    let reached = folder.reached(|owner| owner == part);
    let record = folder.file(part, &format!("{}.json", earlier_records.len() + 1));
    args.how.out = Some(record.clone());
    if args.budget.is_none() && args.seeds.is_none() {
        args.budget = Some(hunt::DEFAULT_BUDGET);
    }
    let spent = Duration::try_from_secs_f64(reached.seconds).unwrap_or_default();
    args.budget = args.budget.map(|budget| budget.saturating_sub(spent));
    if args.program.is_given() {
        // The records are sorted with the latest first.
        if let Some((_, latest)) = earlier_records.first() {
            args.program.earlier = Some(latest.clone());
        }
    } else if let Some(seeds) = &mut args.seeds {
        seeds.start = reached.next_seed.clamp(seeds.start, seeds.end);
    }
    Task::new(folder, part, record)
}
