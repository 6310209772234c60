//! `--junit` and `--github`.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use tribunal_contract::SortedSet;
use tribunal_language::files::LoadError;
use tribunal_language::text::lines;
use tribunal_reports::cases::{Case, Failure, Suite};
use tribunal_reports::secrets::mask_document;
use tribunal_reports::{Answer, SeedFigures};
use tribunal_world::run::{Reporter, RunOutcome, ScenarioOutcome, Summary, Verdict};

use super::args::OutputArgs;
use super::hunt_args::MachineArgs;
use super::output::{line_of, one_line, print_raw};
use super::select::Wrong;
use super::terminal::{lacking, notes, run_text};
use super::{Exit, complain, say_error};

/// The number of failing seeds of a scenario whose text is kept.
const SHOWN: usize = 5;
/// GitHub drops a larger step summary.
const MAX_SUMMARY: u64 = 1 << 20;

impl MachineArgs {
    /// Writes what the flags ask for.
    pub(super) fn write(&self, suite: &Suite, summary: &str) -> Result<(), String> {
        self.write_with(suite, &[], summary)
    }

    pub(super) fn write_with(&self, suite: &Suite, outputs: &[String], summary: &str) -> Result<(), String> {
        let wrong = |path: &Path, error: std::io::Error| format!("{}: {error}", path.display());
        if let Some(path) = &self.junit {
            let text = mask_document(&suite.junit_with(outputs)?).into_owned();
            let folder = path.parent().unwrap_or(Path::new(""));
            fs::create_dir_all(folder)
                .and_then(|()| tribunal_reports::whole_file::write(path, text))
                .map_err(|error| wrong(path, error))?;
        }
        if self.github {
            suite.annotations().iter().for_each(|line| print_raw(&line_of(line)));
            if let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from) {
                let file = fs::OpenOptions::new().create(true).append(true).open(&path);
                // Earlier commands of the step have used some of the room.
                let append = |mut file: fs::File| {
                    let room = MAX_SUMMARY.saturating_sub(file.metadata()?.len());
                    file.write_all(fitted(lines(&mask_document(summary)), room as usize).as_bytes())
                };
                file.and_then(append).map_err(|error| wrong(&path, error))?;
            }
        }
        Ok(())
    }

    /// Writes the results of a command that ends with `exit`. A failed command always has a failed case, and a file that
    /// cannot be written fails a command that would pass.
    pub(super) fn finish(&self, name: &'static str, cases: Vec<Case>, exit: Exit, output: OutputArgs) -> Exit {
        self.finish_with(name, cases, &[], exit, output)
    }

    /// The same for `run`, whose cases have key figures.
    pub(super) fn finish_runs(&self, scenarios: Vec<ScenarioCase>, exit: Exit, output: OutputArgs) -> Exit {
        let outputs = Vec::from_iter(scenarios.iter().map(ScenarioCase::output));
        self.finish_with("run", scenarios.into_iter().map(|scenario| scenario.case).collect(), &outputs, exit, output)
    }

    fn finish_with(
        &self,
        name: &'static str,
        mut cases: Vec<Case>,
        outputs: &[String],
        exit: Exit,
        output: OutputArgs,
    ) -> Exit {
        if exit != Exit::AllHeld && cases.iter().all(|case| case.failure.is_none()) {
            cases.push(case(name, exit, "The job's log has the error."));
        }
        let suite = Suite { name, cases };
        let Err(error) = self.write_with(&suite, outputs, &suite.step_summary_with(outputs)) else { return exit };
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
                cases.push(Case { name: format!("{file}:{line}"), time: None, failure: Some(failure) });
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

/// The case of something that printed `text` and ends with `exit`.
pub(super) fn case(name: &str, exit: Exit, text: &str) -> Case {
    let meaning = Exit::ALL.iter().find(|(known, _)| *known == exit && exit != Exit::AllHeld);
    let failure = meaning.map(|(_, meaning)| Failure {
        kind: format!("exit {}", exit as u8),
        message: (*meaning).to_owned(),
        body: text.to_owned(),
        ..Failure::default()
    });
    Case { name: name.to_owned(), time: None, failure }
}

/// The runs of a scenario's file.
#[derive(Default)]
pub(super) struct ScenarioCase {
    path: String,
    case: Case,
    failed: usize,
    figures: SeedFigures,
    cautions: SortedSet<String>,
    notes: super::seed_notes::SeedNotes,
    warnings: String,
}

impl ScenarioCase {
    fn fail(&mut self, failure: Failure) {
        self.failed += 1;
        match &mut self.case.failure {
            Some(first) if self.failed <= SHOWN => first.body += &failure.body,
            none @ None => *none = Some(failure),
            _ => {}
        }
    }

    fn output(&self) -> String {
        self.figures
            .lines()
            .iter()
            .map(|line| format!("  {line}\n"))
            .chain([notes(self.cautions.iter().chain(&self.notes.lines())), self.warnings.clone()])
            .collect()
    }
}

/// Makes a case of each scenario's runs, and passes the runs on to another reporter.
pub(super) struct Collector<'c> {
    pub(super) inner: Box<dyn Reporter>,
    pub(super) cases: &'c mut Vec<ScenarioCase>,
}

impl Collector<'_> {
    fn of(&mut self, path: &str, name: &str) -> &mut ScenarioCase {
        let place = self.cases.iter().rposition(|own| own.path == path).unwrap_or_else(|| {
            let case = Case { name: name.to_owned(), ..Case::default() };
            self.cases.push(ScenarioCase { path: path.to_owned(), case, ..ScenarioCase::default() });
            self.cases.len() - 1
        });
        &mut self.cases[place]
    }
}

impl Reporter for Collector<'_> {
    fn started(&mut self, runs: u64) {
        self.inner.started(runs);
    }

    fn run(&mut self, run: &RunOutcome) {
        self.answered(run, &Answer::default());
    }

    fn wants_answers(&self) -> bool {
        true
    }

    fn is_ahead_of_pages(&self) -> bool {
        self.inner.is_ahead_of_pages()
    }

    fn answered(&mut self, run: &RunOutcome, answer: &Answer) {
        self.inner.answered(run, answer);
        let own = self.of(&run.path, &run.scenario);
        *own.case.time.get_or_insert_default() += run.wall;
        answer.figures.iter().for_each(|figures| own.figures.add(run.seed, figures));
        own.notes.add(run);
        own.cautions.extend(answer.cautions.iter().cloned());
        if run.verdict != Verdict::Held {
            let (finding, first, verdict) = (answer.findings.first(), run.violations.first(), run.verdict.name());
            let harm = finding.map(|finding| &finding.harm).or(first.map(|first| &first.detail)).or(run.limit.as_ref());
            own.fail(Failure {
                kind: first.map_or(verdict, |first| first.name()).to_owned(),
                message: format!("seed {:#x}: {}", run.seed, harm.map_or(verdict, String::as_str)),
                body: run_text(run, answer, "FAIL"),
                file: Some(run.scenario_path.clone()),
                line: finding.map_or(first.and_then(|first| first.line), |finding| finding.line),
            });
        }
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        self.inner.scenario(scenario);
        self.of(&scenario.path, &scenario.scenario).warnings = super::terminal::warnings(scenario).collect();
        if !scenario.is_whole() {
            self.of(&scenario.path, &scenario.scenario).fail(Failure {
                kind: "not-reached".into(),
                message: "no seed showed what `must` or `sometimes` requires".into(),
                body: lacking(scenario, "FAIL"),
                file: Some(scenario.path.clone()),
                line: None,
            });
        }
    }

    fn finished(&mut self, summary: &Summary) {
        self.inner.finished(summary);
    }
}
