//! `tribunal validate`.

use tribunal_language::{Diagnostics, Source};
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;

use super::args::{MessageFormat, ValidateArgs};
use super::outline::Outline;
use super::output::{note, print_line};
use super::select::{self, Selection};
use super::wrong::{Wrong, complain};
use super::{Exit, json};

/// Checks each file without running it, and prints its summary or its mistakes.
pub(super) fn validate(args: &ValidateArgs) -> Exit {
    let files = match select::files(&args.files) {
        Ok(files) => files,
        Err(wrong) => return complain(&wrong, args.output),
    };
    let mut exit = Exit::AllHeld;
    for source in files {
        let outline = Outline::of(source.clone());
        match summary_of(source, &outline, args) {
            Ok(summary) => report_valid(&outline, &summary, args),
            Err(mistakes) => exit = complain(&Wrong::File(mistakes.into()), args.output),
        }
    }
    exit
}

/// Reads a file as the command that it is written for would, and returns a line that describes it.
fn summary_of(source: Source, outline: &Outline, args: &ValidateArgs) -> Result<String, Diagnostics> {
    let read_for_serve = |can| LiveScenario::read_for(source.clone(), can).map(|scenario| scenario.to_string());
    let asks_for_real_time = outline.states("time") == Some("real") && outline.has_tables_of_programs();
    if args.live || (asks_for_real_time && !args.deterministic) {
        return read_for_serve(outline.real_brokers());
    }
    if !outline.is_plan() {
        if outline.has_programs() {
            // Both `serve` and `run` take such a file.
            read_for_serve(Capabilities::ANY_DETERMINISTIC)?;
        } else if outline.has_tables_of_programs() || outline.has_no_clients() {
            return read_for_serve(Capabilities::ANY_DETERMINISTIC);
        }
    }
    Ok(Selection::of(source.for_simulated_processes())?.to_string())
}

fn report_valid(outline: &Outline, summary: &str, args: &ValidateArgs) {
    let name = outline.name();
    if !args.live && outline.has_no_clients() {
        note(format!(
            "note: {name} has no [[workload]] and no program, so `run` refuses it; it suits `serve`, `drill`, `check` and `hunt -- COMMAND`"
        ));
    }
    match args.output.message_format {
        MessageFormat::Human => print_line(format!("PASS {name}: {summary}")),
        MessageFormat::Json => json::print(&json::Valid { r#type: "valid", file: name }),
    }
}
