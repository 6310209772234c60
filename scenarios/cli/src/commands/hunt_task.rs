//! `hunt --shared`: one task of a hunt on many machines.

use std::num::NonZeroUsize;
use std::time::Duration;

use super::args::MachineArgs;
use super::hunt_args::{HuntArgs, Part};
use super::shared_folder::{SharedFolder, Task};
use super::worlds::Chosen;
use super::wrong::say_error;
use super::{Exit, hunt, hunt_program, interrupt};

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
    let task = Task::new(folder, part, record);
    let exit = if args.program.is_given() {
        args.program.earlier = own.first().map(|(_, latest)| latest.clone()).or(args.program.earlier);
        hunt_program::hunt(&mut args, chosen, Some(&task))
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
