//! `tribunal hunt -- COMMAND`.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use tribunal_clusters::processes::Brokers;
use tribunal_hosts::process::Reaper;
use tribunal_program_hunt::Problem;
use tribunal_reports::program_hunt::ProgramHunt;

use super::args::MessageFormat;
use super::hunt::places;
use super::hunt_args::HuntArgs;
use super::interrupt::{self, INTERRUPTED};
use super::output::print_line;
use super::program_hunt_options::{options, runs_folder};
use super::program_hunt_output::conclude;
use super::program_hunt_progress::Progress;
use super::shared_folder::Task;
use super::worlds::Chosen;
use super::wrong::{Cause, say_error};
use super::{Exit, real_time};

/// How a hunt in one kind of time has ended.
enum End {
    Done(Exit),
    /// The program fails in simulated time even without faults, as this sentence says, and real time may help.
    NeedsRealTime(String),
}

/// Hunts in a program. If simulated time was only the default and does not suit the program, it hunts again in real time.
pub(super) fn hunt(args: &mut HuntArgs, chosen: &Chosen<'_>, task: Option<&Task>) -> Exit {
    let mut is_simulated = chosen.deterministic().is_some();
    loop {
        match hunt_once(args, chosen.brokers(), is_simulated, task) {
            End::Done(exit) => return exit,
            End::NeedsRealTime(failure) => real_time::switch_to(args, &failure),
        }
        is_simulated = false;
    }
}

/// Prepares a hunt, runs it, and reports its result.
fn hunt_once(args: &HuntArgs, brokers: Option<&Brokers>, is_simulated: bool, task: Option<&Task>) -> End {
    let output = args.how.output;
    let options = match options(args, brokers, is_simulated) {
        Ok(options) => options,
        Err(wrong) => return End::Done(args.machines.refuse("hunt", &wrong, output)),
    };
    let (_, file) = places(args.how.out.as_deref());
    if let Err(error) = prepare(brokers, &file) {
        say_error(error, output);
        return End::Done(Exit::Failed);
    }
    let _reaper = Reaper::install(false);
    let began = SystemTime::now();
    let progress = Progress::new(&options, is_simulated, task, output);
    let update = |record: &ProgramHunt, waiting: usize, activity: &str| progress.update(record, waiting, activity);
    let (mut record, problem) = tribunal_program_hunt::hunt_program(&options, &INTERRUPTED, &update);
    progress.clear();
    if interrupt::has_come() {
        note_interruption(&mut record, task);
    }
    let has_time_left = args.budget.is_none_or(|budget| record.wall_s < budget.as_secs_f64());
    let may_take_real_time = args.program.may_take_real_time && has_time_left && task.is_none();
    if may_take_real_time
        && let Some(failure) = problem.as_ref().and_then(|problem| failure_of_simulation(&record, problem))
    {
        return End::NeedsRealTime(failure.to_owned());
    }
    progress.show_held_back(&record);
    if is_simulated {
        mention_last_run(args, &record, began);
    }
    let exit = conclude(&record, &file, !args.how.no_report, &args.machines, output);
    End::Done(match (exit, problem) {
        (Exit::Inconclusive, Some(Problem::Usage(_))) => Exit::Usage,
        (Exit::Inconclusive, Some(Problem::NoTraffic(_))) => Exit::NothingSelected,
        (Exit::Inconclusive, Some(Problem::Tool(_))) => Exit::Failed,
        (exit, _) => exit,
    })
}

/// Installs the brokers, and makes the folder for the file of the hunt's record.
fn prepare(brokers: Option<&Brokers>, record: &Path) -> Result<(), PrepareError> {
    if let Some(brokers) = brokers {
        interrupt::preparing(|| brokers.install()).map_err(|error| PrepareError::Install(error.into()))?;
    }
    let folder = record.parent().unwrap_or(Path::new(""));
    std::fs::create_dir_all(folder).map_err(|error| PrepareError::Folder { record: record.to_owned(), error })
}

/// Makes an interruption the problem of a hunt that has no other. A task has none, because its next start does what this one could not.
fn note_interruption(record: &mut ProgramHunt, task: Option<&Task>) {
    if task.is_some() {
        record.problem = None;
    } else {
        record.problem.get_or_insert_with(|| "the hunt was interrupted".to_owned());
    }
}

/// Prints the folder of the last finding's run, if no report links to it. The hunt has `began` at that time.
fn mention_last_run(args: &HuntArgs, record: &ProgramHunt, began: SystemTime) {
    let latest = runs_folder(args).join("latest");
    // The run of a finding is cancelled at Ctrl-C, and an earlier hunt may have left a folder.
    let written_at = latest.join("verdict.json").metadata().and_then(|file| file.modified());
    let is_of_this_hunt = written_at.is_ok_and(|at| at >= began);
    let was_repeated = record.findings.last().is_some_and(|last| last.reproduced.1 > 1);
    let is_human = args.how.output.message_format == MessageFormat::Human;
    if is_human && args.how.no_report && is_of_this_hunt && was_repeated {
        print_line(format!("the run of the last finding, with its output: {}", latest.display()));
    }
}

/// Why a program has failed without faults in every simulated run, if real time may help.
fn failure_of_simulation<'p>(record: &ProgramHunt, problem: &'p Problem) -> Option<&'p str> {
    let (Problem::Unhealthy(why) | Problem::Usage(why)) = problem else { return None };
    let has_passed_once = !record.traffic.is_empty();
    if has_passed_once || interrupt::has_come() { None } else { why.lines().next() }
}

/// What keeps a hunt from its first trial.
#[derive(Debug)]
enum PrepareError {
    Folder { record: PathBuf, error: std::io::Error },
    Install(Cause),
}

impl fmt::Display for PrepareError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder { record, error } => {
                write!(f, "cannot write {}: {error}; choose another --out", record.display())
            }
            Self::Install(cause) => write!(f, "{cause}"),
        }
    }
}

impl std::error::Error for PrepareError {}
