//! The results of `run`: a test case for each file, and the table of scenarios by seeds.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use tribunal_contract::{SortedSet, StableSort};
use tribunal_reports::cases::{Case, Failure, Suite};
use tribunal_reports::overview::{Cell, Grade, Overview, Row};
use tribunal_reports::words::{count, duration, list};
use tribunal_reports::{SeedFigures, thousands};
use tribunal_world::run::{Reporter, RunOutcome, RunRequest, ScenarioOutcome, Severity, Subject, Summary, Verdict};

use super::args::{MachineArgs, MessageFormat, OutputArgs};
use super::output::print_line;
use super::seed_notes::SeedNotes;
use super::terminal::{lacking, notes, run_text, warnings};
use super::{Exit, ci, interrupt, progress};

/// The number of failing seeds of a scenario whose text is kept.
const SHOWN: usize = 5;
/// The most seeds that have a column.
const COLUMNS: usize = 10;
/// The most scenarios that a common note names.
const NAMED: usize = 3;
const NOT_REACHED: &str = "no seed showed what `must` or `sometimes` requires";

/// What the runs of a command have shown.
#[derive(Default)]
pub(super) struct RunResults {
    files: Vec<FileResults>,
    /// The folder for the page, if the command has one.
    folder: Option<PathBuf>,
    page: Option<PathBuf>,
    /// `None` until the runs have ended without an error.
    exit: Option<Exit>,
}

/// The runs of a scenario's or a plan's file.
#[derive(Default)]
struct FileResults {
    /// The path that its runs have. Empty for a plan that has no file.
    path: String,
    scenario: String,
    case: Case,
    requested: u64,
    runs: BTreeMap<u64, Ran>,
    /// The first of its worst runs that have not passed, with the harm and the replay command.
    worst: Option<(Severity, String, String)>,
    failed: usize,
    /// Whether its seeds together lack what the scenario asks for.
    is_lacking: bool,
    /// Why its runs are inconclusive together.
    untested: Option<String>,
    figures: SeedFigures,
    cautions: SortedSet<String>,
    notes: SeedNotes,
    warnings: String,
}

struct Ran {
    severity: Severity,
    /// The first property that it violates.
    property: Option<&'static str>,
    report: Option<PathBuf>,
}

impl RunResults {
    /// Results that get a page in `folder`, and a report for the worst seed of each scenario.
    pub(super) fn new(folder: Option<PathBuf>) -> RunResults {
        RunResults { folder, ..RunResults::default() }
    }

    /// Names the case of each file. `varied` are the same requests as they will run.
    pub(super) fn expect(&mut self, given: &[RunRequest], varied: &[RunRequest]) {
        let (mut places, mut names) = (BTreeMap::new(), BTreeMap::<_, usize>::new());
        for (RunRequest { subject, .. }, varied) in given.iter().zip(varied) {
            let place = *places.entry(subject.path()).or_insert_with(|| {
                // A regression has the name of its scenario, and `--settings-from` may move it to another folder.
                let name = match (subject, Path::new(subject.path()).file_name()) {
                    (Subject::Plan(..), Some(file)) if file != "plan.toml" => file.to_string_lossy().into_owned(),
                    _ => subject.scenario().to_owned(),
                };
                *names.entry(name.clone()).or_default() += 1;
                self.files.push(FileResults::new(varied.subject.path(), subject.scenario(), name));
                self.files.len() - 1
            });
            self.files[place].requested += 1;
        }
        for (path, place) in places {
            let name = &mut self.files[place].case.name;
            if names[&*name] > 1 {
                *name = format!("{name} ({path})");
            }
        }
    }

    pub(super) fn exit(&self) -> Option<Exit> {
        self.exit
    }

    /// Writes the files for CI.
    pub(super) fn finish(self, machines: &MachineArgs, exit: Exit, output: OutputArgs) -> Exit {
        let table = self.overview(exit).step_summary(self.page.as_deref());
        // After a failure, the files that have not run have no case.
        let files = self.files.into_iter().filter(|file| !file.runs.is_empty() || interrupt::has_come());
        let cases = files.map(|file| file.into_case()).collect();
        machines.finish_with(Suite { name: "run", cases }, Some(table), exit, output)
    }

    fn of(&mut self, path: &str, scenario: &str) -> &mut FileResults {
        // The runs of a plan without a file have the path of their folder.
        let unnamed = || self.files.iter().position(|own| own.path.is_empty() && own.scenario == scenario);
        let place = self.files.iter().rposition(|own| own.path == path).or_else(unnamed).unwrap_or(self.files.len());
        if place == self.files.len() {
            self.files.push(FileResults::new(path, scenario, scenario.to_owned()));
        }
        let own = &mut self.files[place];
        path.clone_into(&mut own.path);
        own
    }

    fn overview(&self, exit: Exit) -> Overview {
        let mut files = Vec::from_iter(self.files.iter().map(|file| (file, file.worst_seeds())));
        files.stable_sort_by_key(|(file, seeds)| {
            Reverse((file.grade(), seeds.first().map(|seed| file.runs[seed].severity)))
        });
        // Each scenario's worst seed comes before any scenario's second worst.
        let mut columns = Vec::new();
        for seed in (0..COLUMNS).flat_map(|nth| files.iter().filter_map(move |(_, seeds)| seeds.get(nth))) {
            columns.extend((columns.len() < COLUMNS && !columns.contains(seed)).then_some(*seed));
        }
        let severities = |seed: &u64| Vec::from_iter(files.iter().map(|(file, _)| Some(file.runs.get(seed)?.severity)));
        columns.stable_sort_by_key(|seed| (Reverse(severities(seed)), *seed));
        let rows = files.iter().map(|(file, seeds)| file.row(seeds, &columns));
        let mut overview = Overview::new("run", "scenario", rows.collect());
        let counts = ci::counts(self.files.iter().map(|file| (file.grade(), 1)));
        overview.headline = format!("{} ({counts})", count(self.files.len() as u64, "scenario"));
        (overview.verdict, overview.is_interrupted) = (ci::verdict(interrupt::exit(exit)), interrupt::has_come());
        overview.columns = columns.iter().map(|seed| format!("seed {seed:#x}")).collect();
        let is_part = self.files.iter().flat_map(|file| file.runs.keys()).any(|seed| !columns.contains(seed));
        if !columns.is_empty() {
            let seeds = if is_part { format!("the {COLUMNS} worst seeds") } else { "the seeds".to_owned() };
            overview.legend = format!("The columns are {seeds}, worst first. A time is a run's longest outage.");
        }
        let mut notes: Vec<(String, Vec<&str>)> = Vec::new();
        for (file, _) in &files {
            let warnings = file.warnings.split("warning: ").filter(|text| !text.is_empty());
            let warnings = warnings.map(|text| text.trim_end().replace("\n  ", ". "));
            for note in warnings.chain(file.cautions.iter().cloned()).chain(file.notes.lines()) {
                match notes.iter_mut().find(|(known, _)| *known == note) {
                    Some((_, names)) => names.push(&file.case.name),
                    None => notes.push((note, vec![&file.case.name])),
                }
            }
        }
        let ran = self.files.iter().filter(|file| !file.runs.is_empty()).count();
        overview.notes = Vec::from_iter(notes.iter().map(|(note, names)| match names.len() {
            all @ 2.. if all == ran => format!("all scenarios: {note}"),
            ..=NAMED => format!("{}: {note}", list(names)),
            many => format!("{} and {} more: {note}", names[..NAMED].join(", "), many - NAMED),
        }));
        overview
    }
}

impl FileResults {
    fn new(path: &str, scenario: &str, name: String) -> FileResults {
        let case = Case { name, ..Case::default() };
        FileResults { path: path.to_owned(), scenario: scenario.to_owned(), case, ..FileResults::default() }
    }

    /// The worst failure is first, and gives the case its message.
    fn fail(&mut self, mut failure: Failure, is_worst: bool) {
        self.failed += 1;
        match &mut self.case.failure {
            Some(known) if is_worst => {
                failure.body += if self.failed <= SHOWN { &known.body } else { "" };
                *known = failure;
            }
            Some(known) if self.failed <= SHOWN => known.body += &failure.body,
            none @ None => *none = Some(failure),
            Some(_) => {}
        }
    }

    fn output(&self) -> String {
        let figures = String::from_iter(self.figures.lines().iter().map(|line| format!("  {line}\n")));
        figures + &notes(self.cautions.iter().chain(&self.notes.lines())) + &self.warnings
    }

    fn is_unfinished(&self) -> bool {
        interrupt::has_come() && (self.runs.len() as u64) < self.requested
    }

    fn into_case(self) -> Case {
        let ran =
            format!("interrupted after {} of {}", thousands(self.runs.len() as u64), count(self.requested, "seed"));
        let interrupted = self.is_unfinished().then(|| ci::interrupted(&ran));
        Case { output: self.output(), failure: self.case.failure.or(interrupted), ..self.case }
    }

    fn grade(&self) -> Grade {
        match self.runs.values().map(Ran::grade).max() {
            _ if self.is_lacking => Grade::Bad,
            Some(Grade::Good) if self.is_unfinished() || self.untested.is_some() => Grade::Doubtful,
            worst => worst.unwrap_or_default(),
        }
    }

    /// Its seeds, the worst first.
    fn worst_seeds(&self) -> Vec<u64> {
        let mut seeds = Vec::from_iter(self.runs.keys().copied());
        seeds.stable_sort_by_key(|seed| Reverse(self.runs[seed].severity));
        seeds
    }

    fn row(&self, worst_seeds: &[u64], columns: &[u64]) -> Row {
        let (grade, seeds) = (self.grade(), count(self.runs.len() as u64, "seed"));
        let own = thousands(self.runs.values().filter(|run| run.grade() == grade).count() as u64);
        let mut text = match grade {
            Grade::Bad if own == "0" => format!("FAIL over {seeds}"),
            Grade::Bad => format!("FAIL in {own} of {seeds}"),
            Grade::Doubtful if self.is_unfinished() => format!("INCONCLUSIVE after {seeds}"),
            Grade::Doubtful if own == "0" => format!("INCONCLUSIVE over {seeds}"),
            Grade::Doubtful => format!("INCONCLUSIVE in {own} of {seeds}"),
            Grade::Good => format!("PASS in {seeds}"),
            _ => "not run".to_owned(),
        };
        if let missing @ 1.. = self.requested.saturating_sub(self.runs.len() as u64)
            && !self.runs.is_empty()
        {
            text += &format!(", {} not run", thousands(missing));
        }
        let mut row = Row::new(&self.case.name, Cell::new(grade, text));
        let reported =
            worst_seeds.iter().filter_map(|seed| Some((seed, &self.runs[seed], self.runs[seed].report.clone()?)));
        row.result.link = reported.clone().next().map(|(.., report)| report);
        row.cells = columns.iter().map(|seed| self.runs.get(seed).map(Ran::cell).unwrap_or_default()).collect();
        if let Some((_, harm, replay)) = &self.worst {
            (row.finding, row.command) = (vec![harm.clone()], Some(replay.clone()));
            let failed = reported.filter(|(_, run, _)| run.grade() != Grade::Good);
            row.links = failed.map(|(seed, _, report)| (format!("seed {seed:#x}"), report)).collect();
        }
        row.finding.extend(self.is_lacking.then(|| NOT_REACHED.to_owned()));
        row.finding.extend(self.untested.clone());
        row
    }
}

impl Ran {
    fn grade(&self) -> Grade {
        match self.severity.verdict {
            Verdict::Held => Grade::Good,
            Verdict::Inconclusive => Grade::Doubtful,
            Verdict::NotDeterministic | Verdict::NotReproduced | Verdict::Violated => Grade::Bad,
        }
    }

    fn cell(&self) -> Cell {
        let Severity { verdict, lost, skipped, duplicated, outage, .. } = self.severity;
        let records = [("lost", lost), ("skipped", skipped), ("duplicated", duplicated)].into_iter();
        let harm = records
            .filter(|(_, records)| *records > 0)
            .map(|(what, records)| format!("{what} {}", thousands(records)))
            .next();
        let text = match verdict {
            Verdict::Held => match harm.or(outage.map(|outage| duration(outage.as_secs_f64()))) {
                Some(figure) => format!("pass, {figure}"),
                None => "pass".to_owned(),
            },
            Verdict::Violated => harm.unwrap_or(self.property.unwrap_or("failed").to_owned()),
            other => other.name().replace('-', " "),
        };
        let mut cell = Cell::new(self.grade(), text);
        (cell.title, cell.link) = (self.property.unwrap_or_default().to_owned(), self.report.clone());
        cell
    }
}

/// Adds runs to the results, and passes them on to another reporter.
pub(super) struct Collector<'c> {
    pub(super) inner: Box<dyn Reporter>,
    pub(super) results: &'c mut RunResults,
    pub(super) output: OutputArgs,
}

impl Reporter for Collector<'_> {
    fn started(&mut self, runs: u64) {
        self.inner.started(runs);
    }

    fn wants_answers(&self) -> bool {
        true
    }

    fn is_ahead_of_pages(&self) -> bool {
        self.inner.is_ahead_of_pages()
    }

    fn run(&mut self, run: &RunOutcome) {
        let answer = &run.answer;
        self.inner.run(run);
        let (own, severity) = (self.results.of(&run.path, &run.scenario), Severity::of(run));
        *own.case.time.get_or_insert_default() += run.wall;
        answer.figures.iter().for_each(|figures| own.figures.add(run.seed, figures));
        own.notes.add(run);
        own.cautions.extend(answer.cautions.iter().cloned());
        let (finding, first, verdict) = (answer.findings.first(), run.violations.first(), run.verdict.name());
        let property = first.map(|first| first.name());
        own.runs.insert(run.seed, Ran { severity, property, report: run.report.clone() });
        if run.verdict == Verdict::Held {
            return;
        }
        let harm = finding.map(|finding| &finding.harm).or(first.map(|first| &first.detail)).or(run.limit.as_ref());
        let message = format!("seed {:#x}: {}", run.seed, harm.map_or(verdict, String::as_str));
        let is_worst = own.worst.as_ref().is_none_or(|(worst, ..)| severity > *worst);
        if is_worst {
            own.worst = Some((severity, message.clone(), run.replay_command()));
        }
        let failure = Failure {
            kind: property.unwrap_or(verdict).to_owned(),
            message,
            body: run_text(run, answer, if run.verdict == Verdict::Inconclusive { "INCONCLUSIVE" } else { "FAIL" }),
            file: Some(run.scenario_path.clone()),
            line: finding.map_or(first.and_then(|first| first.line), |finding| finding.line),
        };
        own.fail(failure, is_worst);
    }

    fn gets_all_runs(&self) -> bool {
        true
    }

    fn wants_worst(&self) -> bool {
        self.results.folder.is_some()
    }

    fn worst(&mut self, scenario: &ScenarioOutcome, seed: u64, report: &Path) {
        self.inner.worst(scenario, seed, report);
        let own = self.results.of(&scenario.path, &scenario.scenario);
        own.runs.entry(seed).and_modify(|run| run.report = Some(report.to_owned()));
    }

    fn unfinished(&mut self, scenario: &ScenarioOutcome) {
        self.inner.unfinished(scenario);
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        self.inner.scenario(scenario);
        let own = self.results.of(&scenario.path, &scenario.scenario);
        (own.warnings, own.is_lacking) = (warnings(scenario).collect(), !scenario.is_whole());
        // A file that is named twice has each seed twice.
        own.requested = own.runs.len() as u64;
        if own.is_lacking {
            let failure = Failure {
                kind: "not-reached".into(),
                message: NOT_REACHED.into(),
                body: lacking(scenario, "FAIL"),
                file: Some(scenario.path.clone()),
                line: None,
            };
            own.fail(failure, false);
        }
        // An only run has reported it as its own limit.
        own.untested = scenario.untested.clone().filter(|_| scenario.runs > 1);
        if let Some(why) = own.untested.clone() {
            let failure = Failure {
                kind: Verdict::Inconclusive.name().into(),
                message: why.clone(),
                body: why,
                file: Some(scenario.path.clone()),
                line: None,
            };
            own.fail(failure, false);
        }
    }

    fn finished(&mut self, summary: &Summary) {
        let (results, exit) = (&mut *self.results, Exit::of(summary));
        results.exit = Some(exit);
        results.page = results.folder.as_ref().and_then(|folder| ci::write_page(&results.overview(exit), folder));
        progress::clear();
        let is_shown = summary.requested > 1 && self.output.message_format == MessageFormat::Human;
        results.page.iter().filter(|_| is_shown).for_each(|page| print_line(format!("all runs: {}", page.display())));
        self.inner.finished(summary);
    }
}
