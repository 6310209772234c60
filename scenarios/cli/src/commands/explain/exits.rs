//! Explains exit codes.

use super::super::Exit;

/// The meaning of an exit code, and what to do next. None if the tool has no such code.
pub(super) fn text(code: u8) -> Option<String> {
    let (exit, about) = Exit::ALL.iter().find(|(exit, _)| *exit as u8 == code)?;
    let next = match exit {
        Exit::AllHeld => {
            "Nothing broke. `sometimes` of a scenario says what its runs must have reached for that to mean something."
        }
        Exit::Failed => {
            "The message on stderr says which file or socket failed. Run it again; if it fails again, it is a bug of the tool."
        }
        Exit::Usage => "The message on stderr names the argument. `tribunal COMMAND --help` has every option.",
        Exit::NothingSelected => {
            "No file, seed or configuration was left to run. Check the paths, `--seeds` and `--partition`."
        }
        Exit::BadFile => {
            "The message on stderr has file, line and column. `tribunal validate FILE` shows all mistakes without running."
        }
        Exit::Violation => {
            "Each FAIL line has a command that repeats the run, and a report. `tribunal shrink FOLDER` makes it small,\n\
             `tribunal explain PROPERTY` says how to read its report. A scenario with `must` or `sometimes` also fails if no\n\
             seed showed what it asks for: run more seeds, or look at whether its faults are still injected."
        }
        Exit::CommandFailed => {
            "`serve -- COMMAND` ran a command that ended with an error, or was stopped. No broker property failed, so what\n\
             failed is in the command. The lines on stderr say which faults it met, and when. A hunt also ends so if a test fails\n\
             without faults."
        }
        Exit::Inconclusive => {
            "A search or run reached its limit, or was interrupted, before a verdict. Raise `--limit`, `--budget`, or the duration.\n\
             Or a written fault happened in no seed, or a run had no acknowledged record, or a hunt has injected too few of its\n\
             single faults: the output says which."
        }
        Exit::NotDeterministic => {
            "The same plan had two traces. That is a bug of the tool, or of an application under test that reads a clock,\n\
             draws randomness, or iterates a HashMap. `tribunal diff` shows the first event at which two runs differ."
        }
        Exit::NotReproduced => {
            "The run differs from the recorded one. With a file from another build, its property no longer fails, or a recording\n\
             was replayed only in part: use the build that the message names, or hunt again with this one."
        }
    };
    Some(format!("{}.\n{next}\n", crate::commands::output::first_upper(about)))
}
