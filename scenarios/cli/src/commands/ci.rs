//! `--junit` and `--github`.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use tribunal_language::files::LoadError;
use tribunal_language::text::lines;
use tribunal_reports::cases::{Case, Failure, Suite};
use tribunal_reports::overview::{Cell, Grade, INTERRUPTED, Overview, Row};
use tribunal_reports::secrets::mask_document;

use super::args::{MachineArgs, OutputArgs};
use super::output::{line_of, note, one_line, print_raw};
use super::wrong::{Cause, PathError, Wrong, complain, say_error};
use super::{Exit, interrupt};

/// GitHub drops a larger step summary.
const MAX_SUMMARY: u64 = 1 << 20;

impl MachineArgs {
    /// Writes what the flags ask for. An interruption is one more failed case.
    pub(super) fn write(&self, suite: &Suite, summary: &str) -> Result<(), Cause> {
        let (mut suite, mut summary) = (suite.clone(), summary.to_owned());
        if interrupt::has_come() {
            suite.cases.push(Case {
                name: "interrupted".into(),
                failure: Some(interrupted(INTERRUPTED)),
                ..Case::default()
            });
            let after_heading = summary.find('\n').map_or(0, |end| end + 1);
            summary.insert_str(after_heading, &format!("\n**{INTERRUPTED}**\n"));
        }
        if let Some(path) = &self.junit {
            let text = mask_document(&suite.junit()?).into_owned();
            let folder = path.parent().unwrap_or(Path::new(""));
            fs::create_dir_all(folder)
                .and_then(|()| tribunal_reports::own_file::check(path, "<testsuite"))
                .and_then(|()| tribunal_reports::whole_file::write(path, text))
                .map_err(|error| PathError::new(path, error))?;
        }
        if self.github {
            suite.annotations().iter().for_each(|line| print_raw(&line_of(line)));
            if let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from) {
                let file = fs::OpenOptions::new().create(true).append(true).open(&path);
                // Earlier commands of the step have used some of the room.
                let append = |mut file: fs::File| {
                    let room = MAX_SUMMARY.saturating_sub(file.metadata()?.len());
                    file.write_all(fitted(lines(&mask_document(&summary)), room as usize).as_bytes())
                };
                file.and_then(append).map_err(|error| PathError::new(&path, error))?;
            }
        }
        Ok(())
    }

    /// Writes the results of a command that ends with `exit`. A failed command always has a failed case, and a file that
    /// cannot be written fails a command that would pass.
    pub(super) fn finish(&self, name: &'static str, cases: Vec<Case>, exit: Exit, output: OutputArgs) -> Exit {
        self.finish_with(Suite { name, cases }, None, exit, output)
    }

    /// Writes the results of a command. The Markdown of its `table`, if it has one, is the step summary.
    pub(super) fn finish_with(&self, mut suite: Suite, table: Option<String>, exit: Exit, output: OutputArgs) -> Exit {
        if exit != Exit::AllHeld && !interrupt::has_come() && suite.cases.iter().all(|case| case.failure.is_none()) {
            suite.cases.push(case(suite.name, exit, "The job's log has the error."));
        }
        let summary = table.unwrap_or_else(|| suite.step_summary());
        let Err(error) = self.write(&suite, &summary) else { return exit };
        say_error(error, output);
        if exit == Exit::AllHeld { Exit::Failed } else { exit }
    }

    /// Reports input that was refused, on the terminal and as failed cases.
    pub(super) fn refuse(&self, name: &'static str, wrong: &Wrong, output: OutputArgs) -> Exit {
        let mut cases = Vec::new();
        if let Wrong::File(LoadError::Bad(diagnostics)) = wrong {
            for mistake in &diagnostics.0 {
                let (file, line) = (mistake.source.name(), mistake.source.position(mistake.range.start).line as u32);
                let failure = Failure {
                    kind: "bad-file".into(),
                    message: mistake.message.clone(),
                    body: format!("{}\n{}", one_line(&mistake.message), one_line(&mistake.label)),
                    file: Some(file.to_owned()),
                    line: Some(line),
                };
                cases.push(Case { name: format!("{file}:{line}"), failure: Some(failure), ..Case::default() });
            }
        }
        self.finish(name, cases, complain(wrong, output), output)
    }
}

/// The lines of a summary that fit into `room` bytes. Part of a line could leave a code span open.
fn fitted(summary: String, room: usize) -> String {
    const CUT: &str = "\nThe rest exceeds GitHub's limit of 1 MiB; see the job's log.\n";
    if summary.len() <= room {
        return summary;
    }
    let Some(room) = room.checked_sub(CUT.len()) else { return String::new() };
    let end = summary[..summary.floor_char_boundary(room)].rfind('\n').map_or(0, |at| at + 1);
    format!("{}{CUT}", &summary[..end])
}

/// The failure of what has no verdict because of an interruption.
pub(super) fn interrupted(message: &str) -> Failure {
    Failure { kind: "interrupted".into(), message: message.into(), body: message.into(), ..Failure::default() }
}

/// The case of something that printed `text` and ends with `exit`.
pub(super) fn case(name: &str, exit: Exit, text: &str) -> Case {
    let meaning = Exit::ALL.iter().find(|(known, _)| *known == exit && exit != Exit::AllHeld);
    let failure = meaning.map(|(_, meaning)| Failure {
        kind: format!("exit {}", exit as u8),
        message: (*meaning).to_owned(),
        body: text.to_owned(),
        ..Failure::default()
    });
    Case { name: name.to_owned(), failure, ..Case::default() }
}

/// The verdict of a command or a row that ends with `exit`.
pub(super) fn verdict(exit: Exit) -> Cell {
    match exit {
        Exit::AllHeld => Cell::new(Grade::Good, "PASS"),
        Exit::Inconclusive => Cell::new(Grade::Doubtful, "INCONCLUSIVE"),
        _ => Cell::new(Grade::Bad, "FAIL"),
    }
}

/// Counts the rows of each grade, the worst first: `1 failed, 2 passed`. Each grade comes with the number of things in its row.
pub(super) fn counts(rows: impl Iterator<Item = (Grade, usize)>) -> String {
    let mut all = BTreeMap::<Grade, usize>::new();
    rows.for_each(|(grade, things)| *all.entry(grade).or_default() += things);
    let words = all.into_iter().rev().map(|(grade, things)| match grade {
        Grade::Bad => format!("{things} failed"),
        Grade::Doubtful => format!("{things} inconclusive"),
        Grade::Good => format!("{things} passed"),
        _ => format!("{things} not run"),
    });
    Vec::from_iter(words).join(", ")
}

/// Writes the page of a command. Its results do not depend on that, so a failure is only a warning.
pub(super) fn write_page(overview: &Overview, folder: &Path) -> Option<PathBuf> {
    overview.write_page(folder).map_err(|error| note(format!("warning: the table has no page: {error}"))).ok()
}

/// The row of a configuration, or of a scenario that could not be checked.
pub(super) fn row(exit: Exit, case: &Case) -> Row {
    let mut row = Row::new(&case.name, verdict(exit));
    let lines = case.failure.iter().flat_map(|failure| failure.body.lines()).map(str::trim);
    row.finding = lines.take(2).map(str::to_owned).collect();
    row
}
