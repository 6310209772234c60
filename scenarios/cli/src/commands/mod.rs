//! The command line, with a file for each command of more than a few lines.

mod all_files;
mod args;
mod baseline;
mod bench;
mod bisect;
mod broker_log;
mod broker_settings;
mod calibrate;
mod check;
mod ci;
mod clients;
mod compare;
mod comparison;
mod compose_project;
mod configurations;
mod demo;
mod diff;
mod drill;
mod explain;
mod help;
mod hunt;
mod hunt_args;
mod hunt_program;
mod hunt_task;
mod hunt_text;
mod implied_flags;
mod init;
mod interrupt;
mod json;
mod list;
mod lookup_args;
mod manual;
mod merge;
mod new;
mod other_build;
mod outline;
mod output;
mod progress;
mod real_time;
mod recording;
mod reference;
#[cfg(feature = "registry")]
mod registry;
#[cfg(feature = "registry")]
mod registry_start;
mod regressions;
mod replay;
mod report;
mod run;
mod run_results;
mod security;
mod seed_notes;
mod select;
mod serve;
mod serve_args;
mod serve_simulated;
mod serving;
mod shrink;
mod slurm;
mod spellings;
mod sweep;
mod sweep_values;
mod terminal;
mod tolerance;
mod until;
mod variations;
mod welcome;
mod worlds;

mod client_choice;
mod cluster_config;
mod command;
#[cfg(test)]
mod guide;
mod json_reporter;
mod program_args;
mod program_hunt_merge;
mod program_hunt_options;
mod program_hunt_output;
mod program_hunt_progress;
mod replay_error;
mod security_args;
mod serve_verdict;
mod server_setup;
mod serving_error;
mod shared_folder;
mod signal_handler;
mod simulated_flags;
mod trial_orders;
mod validate;
mod world_args;
mod world_choice;
mod wrong;

use std::ffi::OsString;
use std::process::ExitCode;

use args::{MessageFormat, OutputArgs};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use command::{Cli, Command};
pub use json_reporter::JsonReporter;
use output::{note, print};
pub(crate) use terminal::TerminalReporter;
use tribunal_language::nearest::nearest;
use worlds::Chosen;
pub use worlds::Worlds;
use wrong::fail;

pub use crate::exit::Exit;

/// Runs the command of the process's arguments.
pub fn main(worlds: Worlds<'_>) -> ExitCode {
    tribunal_host::raise_file_limit();
    tribunal_language::build::set_id(crate::BUILD);
    tribunal_server::build::set_id(crate::BUILD);
    let words = spellings::usual(std::env::args_os().collect());
    let program = words.iter().skip_while(|word| *word != "--").skip(1);
    tribunal_reports::secrets::learn_command(program.filter_map(|word| word.to_str()));
    let exit = match parse(&words) {
        Ok((Some(command), matches)) => run_command(command, &matches, &words, worlds),
        Ok((None, _)) => {
            print(&format!("{}\nExit code 2: no command was given.\n", welcome::PAGE));
            Exit::Usage
        }
        Err(error) if error.kind() == ErrorKind::DisplayHelp && words.iter().any(|word| word == "-h") => {
            print(&help::short_page(&words[1].to_string_lossy()).unwrap_or_else(|| welcome::PAGE.to_owned()));
            Exit::AllHeld
        }
        Err(error) => output::exit_with(&suggested(error)),
    };
    exit.into()
}

/// The only parse of the command line. The matches tell the arguments that were typed from their defaults.
fn parse(words: &[OsString]) -> Result<(Option<Command>, ArgMatches), clap::Error> {
    let matches = help::command().try_get_matches_from(words)?;
    Ok((Cli::from_arg_matches(&matches)?.command, matches))
}

/// Completes a parsed command from its files, chooses its world, runs it, and returns the exit code of the process.
fn run_command(mut command: Command, matches: &ArgMatches, words: &[OsString], worlds: Worlds<'_>) -> Exit {
    if let Err(error) = implied_flags::apply(&mut command, matches, words) {
        return fail(Exit::Usage, error);
    }
    let chosen = match world_choice::choose(worlds, &mut command) {
        Ok(chosen) => chosen,
        Err(error) => return fail(Exit::Usage, error),
    };
    start_monitors(&command);
    signal_handler::catch(&command, chosen.deterministic().is_some(), output_of(matches));
    let is_task = matches!(&command, Command::Hunt(args) if args.shared.is_some());
    let mut exit = dispatch(command, &chosen, worlds);
    interrupt::conclude();
    // A scheduler starts an interrupted task again only if it has failed, so a task keeps its own exit code.
    if !is_task {
        exit = interrupt::exit(exit);
    }
    if exit == Exit::Failed && tribunal_clusters::drivers::library_has_refused() {
        return Exit::BadFile;
    }
    exit
}

/// Starts the memory guard and the progress line, for the commands that have them.
fn start_monitors(command: &Command) {
    match command {
        // The memory guard would disturb a benchmark.
        Command::Bench(_) => progress::start(),
        // A server has its own bounds, and waits for its clients.
        Command::Serve(_) => {}
        #[cfg(feature = "registry")]
        Command::Registry(_) => {}
        _ => {
            tribunal_world::run::guard_memory(crate::allocator::out_of_memory);
            progress::start();
        }
    }
}

/// The `--message-format` of any command. A command without that flag prints text.
fn output_of(matches: &ArgMatches) -> OutputArgs {
    let format = matches.subcommand().and_then(|(_, own)| own.try_get_one("message_format").ok()?.copied());
    OutputArgs { message_format: format.unwrap_or(MessageFormat::Human) }
}

/// Calls the function that implements a command.
fn dispatch(command: Command, chosen: &Chosen<'_>, worlds: Worlds<'_>) -> Exit {
    let world = chosen.world();
    match command {
        Command::Bench(args) => bench::bench(&args, worlds),
        Command::Bisect(args) => bisect::bisect(&args),
        Command::Calibrate(args) => calibrate::calibrate(&args, chosen),
        Command::Check(args) => check::check(&args, chosen),
        Command::Compare(args) => compare::compare(&args, worlds.sim, chosen),
        Command::Completions(args) => manual::completions(&args),
        Command::Demo(args) => demo::demo(&args, world),
        Command::Diff(args) => diff::diff(&args, world),
        Command::Drill(args) => drill::drill(&args, chosen),
        Command::Explain(args) => explain::explain(&args),
        Command::Hunt(args) if args.shared.is_some() => hunt_task::hunt(*args, chosen),
        Command::Hunt(args) if let Some(tasks) = args.slurm => slurm::hunt(&args, tasks, chosen),
        Command::Hunt(mut args) if args.program.is_given() => hunt_program::hunt(&mut args, chosen, None),
        Command::Hunt(args) => hunt::hunt(&args, chosen, None),
        Command::Init(args) => init::init(&args),
        Command::List(args) => list::list(args),
        Command::Man(args) => manual::man(&args),
        Command::Merge(args) => merge::merge(&args),
        Command::New(args) => new::new(&args),
        Command::Export(args) => report::export(&args),
        #[cfg(feature = "registry")]
        Command::Registry(args) => registry::registry(&args),
        Command::Report(args) => report::report(&args),
        Command::Replay(args) => replay::replay(&args, chosen),
        Command::Run(args) => run::run(&args, chosen),
        Command::Serve(args) if let Some(world) = chosen.deterministic() => serve_simulated::serve(&args, world),
        Command::Serve(args) => serve::serve(&args, chosen.brokers()),
        Command::Shrink(args) => shrink::shrink(&args, chosen),
        Command::Sweep(args) => sweep::sweep(&args, world),
        Command::Validate(args) => validate::validate(&args),
    }
}

/// Adds the nearest command to an error of usage where clap suggests none.
fn suggested(mut error: clap::Error) -> clap::Error {
    let typed = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    if let (Some(typed), None) = (typed, error.get(ContextKind::SuggestedSubcommand)) {
        let cli = Cli::command();
        if let Some(near) = nearest(&typed, cli.get_subcommands().map(clap::Command::get_name)) {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(vec![near.to_owned()]));
        }
    }
    error
}
