//! `tribunal check` for a scenario or a deployment: what each kind of its topics tolerates.

mod kinds;
mod output;
mod scenario;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tribunal_checker::tolerance::{Answer, Counterexample, Harm, Limits, Settings, tolerance};
use tribunal_drill::measure::{measure, record, save};
use tribunal_language::files::{FileError, LoadError};
use tribunal_language::internal::{Scenario, Source};
use tribunal_reports::cases::Case;
use tribunal_reports::words::describe_world;
use tribunal_world::internal::World;

use self::kinds::Kind;
use super::args::{CheckArgs, MessageFormat};
use super::select::Wrong;
use super::worlds::{self, Chosen};
use super::{Exit, ci, json, print, progress, say_error};

/// The kinds of topics of a scenario, ready to be checked.
pub(super) struct Subject {
    name: String,
    kinds: Vec<Kind>,
}

/// What is known about a kind of topic.
struct Checked<'k> {
    kind: &'k Kind,
    /// The most faults that were tried.
    bound: u8,
    states: u64,
    results: Vec<HarmResult>,
    /// The changes towards the usual safe settings, and the harms that then need more faults.
    safer: Option<(Vec<String>, Vec<Answer>)>,
}

struct HarmResult {
    answer: Answer,
    /// The scenario of the counterexample. Its page is beside it.
    file: Option<PathBuf>,
    /// Each world that has run it, with the harm that showed there.
    runs: Vec<(String, Option<String>)>,
}

impl Subject {
    pub(super) fn of(source: Source) -> Result<Subject, Wrong> {
        Subject::read(source, true)
    }

    fn read(source: Source, is_written: bool) -> Result<Subject, Wrong> {
        let path = source.name().to_owned();
        // Only the settings matter, so the file may have apps, and needs no workload.
        let scenario = Scenario::parse_for_apps(source.for_simulated_processes()).map_err(LoadError::from)?;
        let kinds = kinds::of(&scenario, is_written).map_err(|why| FileError { path, why })?;
        Ok(Subject { name: scenario.name, kinds })
    }

    pub(super) fn imported(args: &CheckArgs) -> Result<Subject, Wrong> {
        let imported = tribunal_import::scenario("cluster", &args.from, args.cluster.as_deref(), args.versions);
        let (text, remarks) = imported.map_err(|why| FileError { path: "--from".to_owned(), why })?;
        remarks.lines().for_each(super::note);
        Subject::read(Source::new("the imported scenario", text), false)
    }

    /// Checks and prints each kind.
    pub(super) fn check(&self, args: &CheckArgs, chosen: &Chosen<'_>, out: &Path) -> Vec<(Exit, Case)> {
        let one = |(nth, kind): (usize, &Kind)| {
            let name = &kind.topics[0];
            // A topic whose producers differ is of several kinds.
            let is_first = self.kinds[..nth].iter().all(|other| other.topics[0] != *name);
            let name = if is_first { name.clone() } else { format!("{name}+{}", nth + 1) };
            let folder = if self.kinds.len() == 1 { out.join(&self.name) } else { out.join(&self.name).join(&name) };
            let (exit, text) = match check(kind, args, chosen, &folder) {
                Ok(checked) => {
                    let (exit, text) = checked.text(args.tolerate.unwrap_or(1), chosen.brokers().is_some());
                    match args.output.message_format {
                        MessageFormat::Human => print(&text),
                        MessageFormat::Json => json::print(&checked.record(exit)),
                    }
                    (exit, text)
                }
                Err(error) => {
                    say_error(&error, args.output);
                    (Exit::Failed, error)
                }
            };
            (exit, ci::case(&format!("{}: {name}", self.name), exit, &text))
        };
        self.kinds.iter().enumerate().map(one).collect()
    }
}

fn check<'k>(kind: &'k Kind, args: &CheckArgs, chosen: &Chosen<'_>, folder: &Path) -> Result<Checked<'k>, String> {
    progress::stage(format!("checking {}", kind.topics[0]));
    let mut limits = Limits::of(&kind.settings);
    limits.faults = limits.faults.max(args.tolerate.unwrap_or(0));
    (limits.moves, limits.time) = (args.limit.unwrap_or(limits.moves), args.time.map(Duration::from_secs));
    let search = |settings: Settings, harms: &[Harm], limits| {
        tolerance(settings, harms, limits).map_err(|panic| panic.detail.clone())
    };
    let found = search(kind.settings, &Harm::ALL, limits)?;
    let mut checked = Checked { kind, bound: limits.faults, states: found.states, results: Vec::new(), safer: None };
    let (settings, changes) = kinds::safer(&kind.settings);
    if !changes.is_empty() {
        let broken = found.answers.iter().filter(|answer| answer.counterexample.is_some());
        let harms = Vec::from_iter(broken.map(|answer| answer.harm));
        checked.safer = Some((changes, search(settings, &harms, limits)?.answers));
    }
    for answer in found.answers {
        let mut result = HarmResult { answer, file: None, runs: Vec::new() };
        let file = folder.join(result.answer.harm.name()).with_extension("toml");
        match result.answer.counterexample.clone() {
            Some(way) => result.run(kind, &way, chosen, file)?,
            // A counterexample of earlier settings would mislead.
            None => [file.with_extension("html"), file].iter().for_each(|old| _ = std::fs::remove_file(old)),
        }
        checked.results.push(result);
    }
    Ok(checked)
}

impl HarmResult {
    /// Writes the counterexample's scenario, runs it, and writes its page.
    fn run(&mut self, kind: &Kind, way: &Counterexample, chosen: &Chosen<'_>, file: PathBuf) -> Result<(), String> {
        let (harm, out) = (self.answer.harm, file.with_file_name("runs"));
        let text = scenario::text(&kind.topics[0], &kind.settings, harm, way);
        save(&file, &text).map_err(|error| error.to_string())?;
        let source = worlds::for_world(Source::new(file.to_string_lossy(), text));
        let parsed = Arc::new(Scenario::parse(source).map_err(|wrong| wrong.to_string())?);
        let own: &dyn World = &tribunal_world::KernelWorld;
        let run = measure(&parsed, 0, own, &out).map_err(|error| error.to_string())?;
        self.runs.push((describe_world("sim", true), scenario::shown(harm, &run)));
        if let Some(world) = chosen.world().filter(|_| chosen.name() != "sim") {
            progress::stage(format!("running {} on {}", file.display(), chosen.description()));
            let run = record(&parsed, 0, world, &out).map_err(|error| error.to_string())?;
            self.runs.push((chosen.description(), scenario::shown(harm, &run)));
        }
        self.write_page(kind, way, &file.with_extension("html"))?;
        self.file = Some(file);
        Ok(())
    }
}
