//! The command line, with a file for each command of more than a few lines.

mod args;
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
mod exit;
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

#[cfg(test)]
mod guide;

use std::fmt::Display;
use std::io::IsTerminal;
use std::process::ExitCode;

use args::{Cli, Command, MessageFormat, OutputArgs, ValidateArgs};
use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, FromArgMatches};
pub use exit::Exit;
pub use json::JsonReporter;
use output::{note, one_line, print, print_line};
use run::{all, collect_as_given};
use select::Selection;
use serde::Serialize;
pub(crate) use terminal::TerminalReporter;
use tribunal_language::files::{FileError, LoadError};
use tribunal_language::nearest::nearest;
use tribunal_language::plan::is_plan;
use tribunal_reports::whole_file::write_new;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;
pub use worlds::Worlds;

/// Runs the command of the process's arguments.
pub fn main(worlds: Worlds<'_>) -> ExitCode {
    tribunal_host::raise_file_limit();
    tribunal_language::build::set_id(crate::BUILD);
    tribunal_server::build::set_id(crate::BUILD);
    let words = spellings::usual(std::env::args_os().collect());
    let program = words.iter().skip_while(|word| *word != "--").skip(1);
    tribunal_reports::secrets::learn_command(program.filter_map(|word| word.to_str()));
    let parsed = help::command()
        .try_get_matches_from(&words)
        .and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)));
    if parsed.as_ref().is_err_and(|error| error.kind() == clap::error::ErrorKind::DisplayHelp)
        && words.iter().any(|word| word == "-h")
    {
        print(&help::short_page(&words[1].to_string_lossy()).unwrap_or_else(|| welcome::PAGE.to_owned()));
        return ExitCode::SUCCESS;
    }
    let (cli, matches) = parsed.unwrap_or_else(|error| output::exit_with(&suggested(error)));
    let Some(mut command) = cli.command else {
        print(&format!("{}\nExit code 2: no command was given.\n", welcome::PAGE));
        return Exit::Usage.into();
    };
    if let Command::Hunt(args) = &mut command {
        args.seeds = args.seeds.or(args.seed.range);
    }
    let chosen = match implied_flags::apply(&mut command, &matches, &words).and_then(|()| worlds.choose(&mut command)) {
        Ok(chosen) => chosen,
        Err(why) => {
            note(format!("error: {why}"));
            return Exit::Usage.into();
        }
    };
    // A server has its own bounds and waits for its clients, and the memory guard would disturb a benchmark.
    match command {
        Command::Bench(_) => progress::start(),
        Command::Serve(_) => {}
        #[cfg(feature = "registry")]
        Command::Registry(_) => {}
        _ => {
            tribunal_world::run::guard_memory(crate::allocator::out_of_memory);
            progress::start();
        }
    }
    let format = matches.subcommand().and_then(|(_, own)| own.try_get_one("message_format").ok()?.copied());
    let output = OutputArgs { message_format: format.unwrap_or(MessageFormat::Human) };
    interrupt::catch(&command, chosen.deterministic().is_some(), output);
    // A scheduler starts a task again only if it has failed.
    let is_task = matches!(&command, Command::Hunt(args) if args.shared.is_some());
    let world = chosen.world();
    let exit = match command {
        Command::Bench(args) => bench::bench(&args, worlds),
        Command::Bisect(args) => bisect::bisect(&args),
        Command::Calibrate(args) => calibrate::calibrate(&args, &chosen),
        Command::Check(args) => check::check(&args, &chosen),
        Command::Compare(args) => compare::compare(&args, worlds.sim, &chosen),
        Command::Completions(args) => manual::completions(&args),
        Command::Demo(args) => demo::demo(&args, world),
        Command::Diff(args) => diff::diff(&args, world),
        Command::Drill(args) => drill::drill(&args, &chosen),
        Command::Explain(args) => explain::explain(&args),
        Command::Hunt(args) if args.shared.is_some() => hunt_task::hunt(*args, &chosen),
        Command::Hunt(args) if let Some(tasks) = args.slurm => slurm::hunt(&args, tasks, &chosen),
        Command::Hunt(args) if args.program.is_given() => hunt_program::hunt(&args, &chosen, None),
        Command::Hunt(args) => hunt::hunt(&args, &chosen, None),
        Command::Init(args) => init::init(&args),
        Command::List(args) => list::list(args),
        Command::Man(args) => manual::man(&args),
        Command::Merge(args) => merge::merge(&args),
        Command::New(args) => new::new(&args),
        Command::Export(args) => report::export(&args),
        #[cfg(feature = "registry")]
        Command::Registry(args) => registry::registry(&args),
        Command::Report(args) => report::report(&args),
        Command::Replay(args) => replay::replay(&args, &chosen),
        Command::Run(args) => run::run(&args, &chosen),
        Command::Serve(args) if let Some(world) = chosen.deterministic() => serve_simulated::serve(&args, world),
        Command::Serve(args) => serve::serve(&args, chosen.brokers()),
        Command::Shrink(args) => shrink::shrink(&args, &chosen),
        Command::Sweep(args) => sweep::sweep(&args, world),
        Command::Validate(args) => validate(&args),
    };
    interrupt::conclude();
    match if is_task { exit } else { interrupt::exit(exit) } {
        Exit::Failed if tribunal_clusters::drivers::library_has_refused() => Exit::BadFile.into(),
        exit => exit.into(),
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

fn validate(args: &ValidateArgs) -> Exit {
    let files = match select::files(&args.files) {
        Ok(files) => files,
        Err(wrong) => return complain(&wrong, args.output),
    };
    let mut exit = Exit::AllHeld;
    for source in files {
        let name = source.name().to_owned();
        let outline = outline::Outline::of(source.clone());
        let is_real = args.live
            || !args.deterministic && outline.states("time") == Some("real") && outline.has_tables_of_programs();
        let served = |can| LiveScenario::read_for(source.clone(), can).map(|scenario| scenario.to_string());
        let simulated =
            || Selection::of(source.clone().for_simulated_processes()).map(|selection| selection.to_string());
        let checked = match () {
            () if is_real => served(outline.real_brokers()),
            () if is_plan(&source) => simulated(),
            () if outline.has_programs() => served(Capabilities::ANY_DETERMINISTIC).and_then(|_| simulated()),
            () if outline.has_tables_of_programs() || outline.has_no_clients() => {
                served(Capabilities::ANY_DETERMINISTIC)
            }
            () => simulated(),
        };
        if checked.is_ok() && !args.live && outline.has_no_clients() {
            note(format!(
                "note: {name} has no [[workload]] and no program, so `run` refuses it; it suits `serve`, `drill`, `check` and `hunt -- COMMAND`"
            ));
        }
        match (checked, args.output.message_format) {
            (Ok(content), MessageFormat::Human) => print_line(format!("PASS {name}: {content}")),
            (Ok(_), MessageFormat::Json) => json::print(&json::Valid { r#type: "valid", file: &name }),
            (Err(wrong), _) => {
                complain(&select::Wrong::File(wrong.into()), args.output);
                exit = Exit::BadFile;
            }
        }
    }
    exit
}

/// Reports why a selection is wrong.
fn complain(wrong: &select::Wrong, output: OutputArgs) -> Exit {
    match wrong {
        select::Wrong::File(LoadError::Bad(diagnostics)) => {
            match output.message_format {
                MessageFormat::Human => eprint!("{}", diagnostics.render(std::io::stderr().is_terminal())),
                MessageFormat::Json => {
                    for diagnostic in &diagnostics.0 {
                        json::print(&json::Tagged { r#type: "diagnostic", value: diagnostic.record() });
                    }
                }
            }
            Exit::BadFile
        }
        select::Wrong::File(LoadError::File(FileError { path, why })) => {
            say_error(format!("{path}: {why}"), output);
            Exit::BadFile
        }
        select::Wrong::Nothing(message) => {
            say_error(message, output);
            Exit::NothingSelected
        }
        select::Wrong::Record(error) => {
            say_error(error, output);
            Exit::BadFile
        }
        select::Wrong::Usage(message) => {
            say_error(message, output);
            Exit::Usage
        }
    }
}

fn say_error(message: impl Display, output: OutputArgs) {
    match output.message_format {
        MessageFormat::Human => note(format!("error: {message}")),
        MessageFormat::Json => json::print(&json::Failure { r#type: "error", message: message.to_string() }),
    }
}

/// A value as one line of JSON.
fn line(value: &impl Serialize) -> String {
    serde_json::to_string(value)
        .map(|text| one_line(tribunal_reports::secrets::mask_document(&text)))
        .unwrap_or_else(|error| format!("{{\"type\":\"error\",\"message\":{:?}}}", error.to_string()))
}
