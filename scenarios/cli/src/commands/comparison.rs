//! A comparison of scenarios or of their runs: `report --compare`, and `compare` without a world.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use serde::Serialize;
use tribunal_drill::key_use::{self, Command};
use tribunal_hunt::sweep::SweepRequest;
use tribunal_language::files::LoadError;
use tribunal_language::{Scenario, Seeds, Sweep, SweepPoint};
use tribunal_reports::compare::{Comparison, Group};
use tribunal_reports::words::{merged_notes, shown_note};
use tribunal_reports::{ReportError, ReportOptions};
use tribunal_world::run::World;

use super::args::{DEFAULT_OUT, MessageFormat, OutputArgs};
use super::output::{line_of, note, print_line};
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, json, print, progress, recording, select, terminal, worlds};

/// More different settings are only on the page.
const SHOWN_SETTINGS: usize = 8;
/// The number of topics with a table in the terminal, and that of consumer groups.
const SHOWN_PARTS: usize = 3;

/// What to compare, and where to.
pub(super) struct Request<'r> {
    pub(super) paths: &'r [PathBuf],
    /// Those of scenario files.
    pub(super) seeds: Option<Seeds>,
    pub(super) out: Option<&'r Path>,
    pub(super) options: ReportOptions,
    pub(super) output: OutputArgs,
    /// Runs the scenario files.
    pub(super) world: &'r dyn World,
    pub(super) purpose: Purpose,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The standard output has only the path of the page, for scripts.
    Page,
    /// The standard output has the figures, and a run that fails makes the command fail.
    Verdict,
}

/// What the runs of scenario files have shown beside their figures.
#[derive(Default)]
struct Findings {
    /// The name and the notes of each file.
    notes: Vec<(String, Vec<String>)>,
    has_violation: bool,
}

#[derive(Serialize)]
struct Written<'p> {
    path: &'p Path,
    notes: Vec<String>,
    #[serde(flatten)]
    result: Conclusion,
    /// The label of each side, and its figures.
    groups: Vec<serde_json::Value>,
}

/// What a comparison or a sweep shows, as JSON.
#[derive(Serialize)]
pub(super) struct Conclusion {
    inconclusive: bool,
    reasons: Vec<String>,
    conclusions: Vec<String>,
}

impl Conclusion {
    pub(super) fn of(comparison: &Comparison) -> Conclusion {
        Conclusion {
            inconclusive: !comparison.is_conclusive(),
            reasons: comparison.reasons(),
            conclusions: comparison.line().into_iter().chain(comparison.conclusions()).collect(),
        }
    }
}

/// Compares scenario files or stored runs, prints the conclusions, and writes the page.
pub(super) fn compare(request: &Request<'_>) -> Exit {
    let out = request.out.map_or_else(|| Path::new(DEFAULT_OUT).join("compare"), Path::to_owned);
    let mut findings = Findings::default();
    let comparison = match of_paths(request, &out, &mut findings) {
        Ok(comparison) => comparison,
        Err(exit) => return exit,
    };
    let notes = merged_notes(&findings.notes);
    print_conclusions(&comparison, &notes, request);
    let page = match comparison.write(&out, request.options) {
        Ok(page) => page,
        Err(error) => return unreadable(error, request.output),
    };
    match request.output.message_format {
        MessageFormat::Human => print_line(page.display()),
        MessageFormat::Json => print_json(&comparison, &notes, &page),
    }
    if findings.has_violation && request.purpose == Purpose::Verdict {
        return Exit::Violation;
    }
    exit(&comparison)
}

/// Runs scenario files, or reads stored runs. A mix is refused. An error is the exit code, and its reason has been printed.
fn of_paths(request: &Request<'_>, out: &Path, findings: &mut Findings) -> Result<Comparison, Exit> {
    if request.paths.iter().all(|path| is_scenario(path)) {
        return of_scenarios(request, out, findings);
    }
    if request.seeds.is_some() || request.paths.iter().any(|path| is_scenario(path)) {
        return Err(complain(&Wrong::usage(ComparisonError::FilesAndRuns), request.output));
    }
    let mut runs = Vec::new();
    for path in request.paths {
        runs.push(recording::as_run(path, request.output)?);
    }
    Comparison::of_runs(&runs).map_err(|error| unreadable(error, request.output))
}

/// Prints the conclusions and the notes. They go to standard error where standard output is for JSON or for the page's path.
fn print_conclusions(comparison: &Comparison, notes: &[String], request: &Request<'_>) {
    let conclusions = [doubts(comparison), comparison.conclusions()].concat();
    let note_lines = notes.iter().map(|text| format!("note: {}", shown_note(text)));
    match request.output.message_format {
        MessageFormat::Json => note_lines.for_each(note),
        MessageFormat::Human if request.purpose == Purpose::Page => {
            conclusions.into_iter().chain(note_lines).for_each(note);
        }
        MessageFormat::Human => {
            let mut text = String::from_iter(conclusions.iter().map(line_of));
            text += &settings(comparison);
            text += &figures(comparison);
            text += &terminal::PrintedNotes::default().fold(notes);
            print(&text);
        }
    }
}

/// Prints the JSON message about a written page, with the conclusions and the figures of each side.
fn print_json(comparison: &Comparison, notes: &[String], page: &Path) {
    let side = |group: &Group| {
        serde_json::json!({
            "label": group.label,
            "runs": group.runs.len(),
            "cut_short": group.cut_short(),
            "figures": ranges(group),
        })
    };
    let value = Written {
        path: page,
        notes: notes.iter().map(|text| shown_note(text)).collect(),
        result: Conclusion::of(comparison),
        groups: comparison.groups.iter().map(side).collect(),
    };
    json::print(&json::Tagged { r#type: "written", value });
}

pub(super) fn exit(comparison: &Comparison) -> Exit {
    if comparison.is_conclusive() { Exit::AllHeld } else { Exit::Inconclusive }
}

/// The lines that say why a comparison is inconclusive, if it is.
pub(super) fn doubts(comparison: &Comparison) -> Vec<String> {
    let reasons = comparison.reasons().into_iter().map(|reason| format!("  {reason}"));
    comparison.doubt().map(|doubt| format!("INCONCLUSIVE {doubt}")).into_iter().chain(reasons).collect()
}

/// The least value, the median and the greatest of each figure that a group has.
pub(super) fn ranges(group: &Group) -> serde_json::Value {
    let range = |[min, median, max]: [f64; 3]| serde_json::json!({ "min": min, "median": median, "max": max });
    group.ranges().map(|(name, values)| (name, range(values))).collect()
}

fn unreadable(error: ReportError, output: OutputArgs) -> Exit {
    say_error(error, output);
    Exit::BadFile
}

/// Whether it is a file or a built-in name.
fn is_scenario(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "toml") && !path.is_dir()
        || !path.exists() && select::files(&[path.to_owned()]).is_ok()
}

/// Runs the seeds of each file, and adds to `findings`. The mistakes of all files are reported before anything runs.
fn of_scenarios(request: &Request<'_>, out: &Path, findings: &mut Findings) -> Result<Comparison, Exit> {
    let jobs = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let sweep_of = |path: &PathBuf| -> Result<(SweepRequest, u64, Vec<String>), Wrong> {
        let source = worlds::for_world(select::files(std::slice::from_ref(path))?.remove(0));
        let mut scenario = Scenario::parse(source.clone()).map_err(LoadError::from)?;
        let of_keys = key_use::notes(Command::Compare, &source, &scenario, false);
        scenario.sweep =
            Some(Sweep { knob: String::new(), points: vec![SweepPoint { value: scenario.name.clone(), source }] });
        let sweep = SweepRequest { scenario, seeds: request.seeds, jobs, out: out.to_owned() };
        let runs = sweep.runs().map_err(Wrong::usage)?;
        Ok((sweep, runs, of_keys))
    };
    let sweeps = Result::<Vec<_>, _>::from_iter(request.paths.iter().map(sweep_of));
    let sweeps = sweeps.map_err(|wrong| complain(&wrong, request.output))?;
    let (bar, mut groups) =
        (progress::bar(sweeps.iter().map(|(_, runs, _)| runs).sum(), "runs"), Vec::<(Group, _)>::new());
    for ((sweep, _, of_keys), path) in sweeps.into_iter().zip(request.paths) {
        let outcome = sweep.run(request.world, &|| bar.inc(1)).map_err(|error| {
            say_error(error, request.output);
            Exit::Failed
        })?;
        findings.has_violation |= Exit::of(&outcome.summary) == Exit::Violation;
        findings.notes.push((path.display().to_string(), [of_keys, outcome.notes].concat()));
        groups.extend(outcome.comparison.groups.into_iter().map(|group| (group, path)));
    }
    bar.finish_and_clear();
    Ok(Comparison::of_groups(groups))
}

fn settings(comparison: &Comparison) -> String {
    let rows = comparison.different_settings();
    let shown = rows.iter().take(SHOWN_SETTINGS).map(|row| line_of(format!("  {}: {}", row[0], row[1..].join(" → "))));
    let more = rows.len().checked_sub(SHOWN_SETTINGS).filter(|more| *more > 0);
    shown.chain(more.map(|more| line_of(format!("  and {more} more, on the page")))).collect()
}

/// A table with a line for each side, and then one for each of the worst topics and consumer groups.
pub(super) fn figures(comparison: &Comparison) -> String {
    let mut text = String::new();
    let seeds = comparison.groups.first().map_or(0, |group| group.runs.len());
    if seeds > 1 && comparison.groups.iter().all(|group| group.runs.len() == seeds) {
        text += &format!("  median (range) of {seeds} seeds\n");
    }
    text += &table(comparison);
    let parts = comparison.parts();
    for same_kind in parts.chunk_by(|a, b| a.scope.is_group() == b.scope.is_group()) {
        for part in same_kind.iter().take(SHOWN_PARTS) {
            text += &line_of(format!("  {}:", part.scope));
            text += &table(part);
        }
        if same_kind.len() > SHOWN_PARTS {
            let [kind, _] = same_kind[0].scope.columns();
            text += &format!(
                "  these are the worst {SHOWN_PARTS} of {} {kind}s; compare_parts.csv has all\n",
                same_kind.len()
            );
        }
    }
    text
}

/// The key figures of each side.
fn table(comparison: &Comparison) -> String {
    let mut text = String::new();
    let rows = comparison.rows(true);
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..rows[0].len()).map(width).collect();
    for row in &rows {
        let line: String = row.iter().zip(&widths).map(|(cell, width)| format!("  {cell:<width$}")).collect();
        text += &line_of(line.trim_end());
    }
    text
}

/// Why paths cannot be compared.
#[derive(Debug)]
enum ComparisonError {
    FilesAndRuns,
}

impl fmt::Display for ComparisonError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FilesAndRuns => {
                write!(f, "compare either scenario files, with --seeds if you like, or folders of runs")
            }
        }
    }
}

impl std::error::Error for ComparisonError {}
