//! The text of runs on a terminal.

mod folding;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use indicatif::ProgressBar;
use tribunal_contract::Span;
use tribunal_language::text::lines;
use tribunal_reports::words::count;
use tribunal_reports::{
    Answer, ClientError, ExcuseRecord, KeyFigures, PropertyRecord, RunFolder, SeedFigures, thousands,
};
use tribunal_world::run::{Fate, Reporter, RunOutcome, ScenarioOutcome, Summary, Verdict, Violation, findings_text};

pub(super) use self::folding::PrintedNotes;
use super::output::{line_of, one_line, print_raw};

/// Prints a line for the passing runs of each scenario. Failures are printed in full.
#[derive(Debug)]
pub(crate) struct TerminalReporter {
    colour: bool,
    bar: ProgressBar,
    /// Whether there is more than one run.
    many: bool,
    /// By the path of each scenario, because scenarios take turns.
    scenarios: BTreeMap<String, Gathered>,
    printed: PrintedNotes,
}

/// What is printed once for all runs of a scenario.
#[derive(Debug, Default)]
struct Gathered {
    figures: SeedFigures,
    cautions: BTreeSet<String>,
    /// Of the runs that have no line of their own: the first one's properties, and the notes of all.
    properties: String,
    notes: super::seed_notes::SeedNotes,
    excused: Vec<ExcuseRecord>,
    errors: Vec<ClientError>,
    is_inconclusive: bool,
    /// The line that says why a low availability has failed no run, if one had such.
    unjudged: String,
    /// The first run that has passed, the first long wait, and each violation that the scenario allows.
    first: Option<(RunOutcome, Answer)>,
    outage: String,
    allowed: Vec<Violation>,
    passed: u64,
    identical: u64,
}

/// The seconds from which a run that holds explains its longest wait here, and not only on its page. An ordinary failover is shorter.
const LONG_WAIT: f64 = 5.0;

impl TerminalReporter {
    /// A reporter with or without colours. It shows progress if standard error is a terminal.
    pub fn new(colour: bool) -> TerminalReporter {
        TerminalReporter {
            colour,
            bar: ProgressBar::hidden(),
            many: false,
            scenarios: BTreeMap::new(),
            printed: PrintedNotes::default(),
        }
    }

    /// Prints lines, with the verdict that they begin with in colour.
    fn say(&self, text: &str) {
        let text = lines(text);
        let (word, rest) = text.split_at(text.find(' ').unwrap_or(0));
        self.bar.suspend(|| print_raw(&(self.paint(word) + rest)));
    }

    fn say_run(&mut self, run: &RunOutcome, answer: &Answer) {
        let notes = self.printed.fold(answer.cautions.iter().chain(&run.notes));
        self.say(&text_with_notes(run, answer, word(run.verdict), &notes));
    }

    fn paint(&self, word: &str) -> String {
        let code = match word {
            "PASS" => "32",
            "INCONCLUSIVE" => "33",
            "FAIL" => "31",
            _ => return word.to_owned(),
        };
        if self.colour { format!("\x1b[1;{code}m{word}\x1b[0m") } else { word.to_owned() }
    }
}

impl Reporter for TerminalReporter {
    fn started(&mut self, runs: u64) {
        self.many = runs > 1;
        self.bar = super::progress::bar(runs, "runs");
    }

    fn wants_answers(&self) -> bool {
        true
    }

    fn is_ahead_of_pages(&self) -> bool {
        true
    }

    fn run(&mut self, run: &RunOutcome) {
        self.bar.inc(1);
        let (own, mut answer) = (self.scenarios.entry(run.path.clone()).or_default(), run.answer.clone());
        answer.figures.iter().for_each(|figures| own.figures.add(run.seed, figures));
        answer.cautions.retain(|caution| own.cautions.insert(caution.clone()) || run.verdict != Verdict::Held);
        own.is_inconclusive |= run.verdict == Verdict::Inconclusive;
        if self.many && run.verdict == Verdict::Held {
            self.bar.set_message(one_line(&run.scenario));
            if own.properties.is_empty() {
                own.properties = properties(run);
            }
            if let Some(sentence) = answer.unjudged_availability() {
                own.unjudged = format!("  {sentence}\n");
            }
            own.first.get_or_insert_with(|| (run.clone(), answer.clone()));
            if own.outage.is_empty() {
                own.outage = long_wait(run, &answer).replacen("  ", &format!("  seed {:#x}: ", run.seed), 1);
            }
            for violation in &run.allowed {
                if own.allowed.iter().all(|known| known.property != violation.property) {
                    own.allowed.push(violation.clone());
                }
            }
            (own.passed, own.identical) = (own.passed + 1, own.identical + u64::from(run.identical));
            own.notes.add(run);
            own.excused.append(&mut answer.excused);
            for error in answer.errors {
                match own
                    .errors
                    .iter_mut()
                    .find(|known| (&known.operation, &known.error) == (&error.operation, &error.error))
                {
                    Some(known) => known.count += error.count,
                    None => own.errors.push(error),
                }
            }
            return;
        }
        self.say_run(run, &answer);
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        let mut own = self.scenarios.remove(&scenario.path).unwrap_or_default();
        own.is_inconclusive |= scenario.untested.is_some();
        let figures: String = own.figures.lines().iter().map(|line| line_of(format!("  {line}"))).collect();
        if let Some((run, answer)) = own.first.filter(|_| scenario.runs == 1) {
            self.say_run(&run, &answer);
        } else if own.passed > 0
            && scenario.violated == 0
            && scenario.is_whole()
            && (own.is_inconclusive || own.passed == scenario.runs)
        {
            let head = head(
                word(if own.is_inconclusive { Verdict::Inconclusive } else { Verdict::Held }),
                scenario.wall,
                scenario.simulated,
                &scenario.scenario,
            );
            let what = counted(scenario.operations, scenario.faults, scenario.trace_hash);
            let (seeds, notes) =
                (count(scenario.runs, "seed"), self.printed.fold(own.cautions.iter().chain(&own.notes.lines())));
            let mut totals = Answer::default();
            (totals.errors, totals.excused) = (own.errors, own.excused);
            let notes = errors_and_excuses(&totals) + &notes;
            let shown = shown(scenario)
                + &named("allowed", &own.allowed)
                + if own.identical == scenario.runs { " · identical" } else { "" };
            self.say(&format!(
                "{head} {seeds}   {what}{shown}\n{figures}{}{notes}{}{}",
                own.unjudged, own.outage, own.properties
            ));
        } else if scenario.runs > 1 && !figures.is_empty() {
            let notes =
                self.printed.fold(own.cautions.iter().chain(&own.notes.lines()).filter(|_| scenario.violated == 0));
            self.say(&format!("{} {}{notes}", one_line(&scenario.scenario), figures.trim_start()));
        }
        if !scenario.is_whole() {
            self.say(&lacking(scenario, "FAIL"));
        }
        warnings(scenario).for_each(|warning| self.say(&warning));
    }

    fn worst(&mut self, scenario: &ScenarioOutcome, seed: u64, report: &std::path::Path) {
        self.say(&line_of(format!("  worst run of {}: seed {seed:#x}, {}", scenario.scenario, report.display())));
    }

    fn unfinished(&mut self, scenario: &ScenarioOutcome) {
        let own = self.scenarios.entry(scenario.path.clone()).or_default();
        (own.is_inconclusive, own.first) = (true, None);
        self.scenario(scenario);
    }

    fn finished(&mut self, summary: &Summary) {
        self.bar.finish_and_clear();
        self.say(&summary_text(summary));
    }
}

impl Drop for TerminalReporter {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Held => "PASS",
        Verdict::Inconclusive => "INCONCLUSIVE",
        Verdict::NotDeterministic | Verdict::NotReproduced | Verdict::Violated => "FAIL",
    }
}

fn head(word: &str, wall: Duration, simulated: Span, scenario: &str) -> String {
    let scenario = one_line(scenario);
    if super::worlds::runs_in_real_time() {
        return format!("{word} [{:.2}s] {scenario}", wall.as_secs_f64());
    }
    format!("{word} [{:.2}s | {} simulated] {scenario}", wall.as_secs_f64(), seconds(simulated))
}

fn counted(operations: u64, faults: u64, trace_hash: u64) -> String {
    format!("{} · {} · trace {}", count(operations, "operation"), count(faults, "fault"), short(trace_hash))
}

pub(super) fn notes<'n>(all: impl IntoIterator<Item = &'n String>) -> String {
    all.into_iter().map(|note| line_of(format!("  note: {}", tribunal_reports::words::shown_note(note)))).collect()
}

fn errors_and_excuses(answer: &Answer) -> String {
    let lines = answer.errors_line().into_iter().chain(ExcuseRecord::line(&answer.excused));
    lines.map(|line| line_of(format!("  {line}"))).collect()
}

/// The text of a run, with all its notes.
pub(super) fn run_text(run: &RunOutcome, answer: &Answer, word: &str) -> String {
    text_with_notes(run, answer, word, &notes(answer.cautions.iter().chain(&run.notes)))
}

fn text_with_notes(run: &RunOutcome, answer: &Answer, word: &str, notes: &str) -> String {
    let head = format!("{} seed {:#x}", head(word, run.wall, run.simulated, &run.scenario), run.seed);
    let counted = counted(run.operations, run.faults, run.trace_hash);
    let identical = if run.identical { " · identical" } else { "" };
    let figure_lines = answer.figures.iter().flat_map(KeyFigures::lines);
    let mut figures = String::from_iter(figure_lines.map(|line| line_of(format!("  {line}"))));
    if let (Verdict::Held, Some(sentence)) = (run.verdict, answer.unjudged_availability()) {
        figures += &format!("  {sentence}\n");
    }
    let notes = figures + &errors_and_excuses(answer) + notes;
    let mut text = match run.verdict {
        Verdict::Held => {
            let (expected, allowed) = (named("expected", &run.expected), named("allowed", &run.allowed));
            let outage = long_wait(run, answer);
            return format!("{head}   {counted}{expected}{allowed}{identical}\n{notes}{outage}{}", properties(run));
        }
        Verdict::Inconclusive => {
            let so_far = answer.figures_so_far.as_ref().zip(answer.cut_short_s);
            let so_far =
                String::from_iter(so_far.map(|(figures, end)| format!("  until {end:.1} s: {}\n", figures.line())));
            format!("{head}   {counted}{identical}\n  limit: {}\n{so_far}", run.limit.as_deref().unwrap_or("unknown"))
        }
        Verdict::Violated if run.identical => format!("{head}   trace {}{identical}\n", short(run.trace_hash)),
        Verdict::Violated => format!("{head}\n"),
        Verdict::NotDeterministic => {
            let other = short(run.other_hash.unwrap_or_default());
            format!("{head}\n  not deterministic: trace {}, and then {other}\n", short(run.trace_hash))
        }
        Verdict::NotReproduced => {
            let other = short(run.other_hash.unwrap_or_default());
            format!("{head}\n  not reproduced: trace {}, recorded {other}\n", short(run.trace_hash))
        }
    };
    text += &findings_text(answer, &run.violations, &run.scenario_path);
    text += &notes;
    text += &line_of(format!("  replay: {}", run.replay_command()));
    if let Some(report) = run.report.as_ref().or(run.folder.as_ref()) {
        text += &line_of(format!("  report: {}", report.display()));
    }
    text
}

fn long_wait(run: &RunOutcome, answer: &Answer) -> String {
    let mut waits =
        answer.figures.iter().flat_map(|figures| figures.write_outage.iter().chain(&figures.consumer_stall));
    let outage = answer.outage.iter().filter(|_| waits.any(|wait| wait.length_s >= LONG_WAIT));
    outage.flat_map(|outage| outage.lines(&run.scenario_path)).map(line_of).collect()
}

fn named(word: &str, violations: &[Violation]) -> String {
    let names: BTreeSet<&str> = violations.iter().map(|violation| violation.property.name()).collect();
    if names.is_empty() { String::new() } else { format!(" · {word} {}", Vec::from_iter(names).join(", ")) }
}

/// The line that counts the outcomes of the properties, for a run with a folder.
fn properties(run: &RunOutcome) -> String {
    let all =
        run.folder.as_ref().and_then(|path| RunFolder::open(path).ok()?.read_properties().ok()).unwrap_or_default();
    if all.is_empty() { String::new() } else { format!("  properties: {}\n", PropertyRecord::summary(&all)) }
}

fn shown(scenario: &ScenarioOutcome) -> String {
    let shown =
        scenario.expected.iter().map(|(name, runs)| format!(" · expected {} ×{}", name.name(), thousands(*runs)));
    shown.collect()
}

/// The text of what a scenario did not show over its seeds.
pub(super) fn lacking(scenario: &ScenarioOutcome, word: &str) -> String {
    let head = head(word, scenario.wall, scenario.simulated, &scenario.scenario);
    let mut text = format!("{head} over {}\n", count(scenario.runs, "seed"));
    for name in &scenario.never_shown {
        text += &format!("  {}: this is expected here, and no run showed it\n", name.name());
    }
    for hint in &scenario.hints {
        text += &line_of(format!("  help: {hint}"));
    }
    if !scenario.never_reached.is_empty() {
        let names = Vec::from_iter(scenario.never_reached.iter().map(|kind| kind.name()));
        text += &format!("  never reached: {}\n", names.join(", "));
    }
    text + &line_of(format!("  at {}", scenario.path))
}

/// What no run of a scenario showed, where that does not fail it.
pub(super) fn warnings(scenario: &ScenarioOutcome) -> impl Iterator<Item = String> {
    // A single run has said so itself.
    let untested = scenario.untested.iter().filter(|_| scenario.runs > 1);
    let untested = untested.map(|why| line_of(format!("INCONCLUSIVE {}: {why}", scenario.scenario)));
    let idle_faults = scenario.idle.iter().filter(|_| scenario.runs > 1 && scenario.untested.is_none());
    let faults = untested.chain(idle_faults.map(|&(line, fate)| idle(&scenario.path, line, fate)));
    let hints = scenario.hints.iter().filter(|_| scenario.is_whole());
    faults.chain(hints.map(|hint| line_of(format!("warning: {}: {hint}", scenario.scenario))))
}

/// The warning about a fault that struck in no run.
fn idle(path: &str, line: u32, fate: Fate) -> String {
    let why = match fate {
        Fate::LeftOut => {
            "The fault atlas left it out, because records could have been lost. `min_insync = 2` for every topic, and \
             `offsets_min_insync = 2` in [cluster] for groups and transactions, allow more. `fault_atlas = false` allows all."
        }
        Fate::NotDue | Fate::Struck => "Its trigger did not come true before the cluster was healed.",
    };
    format!("warning: the fault at {}:{line} was injected in no run\n  {why}\n", one_line(path))
}

fn summary_text(summary: &Summary) -> String {
    let counts = [
        ("passed", summary.held),
        ("failed", summary.violated),
        ("inconclusive", summary.inconclusive),
        ("not reproduced", summary.not_reproduced),
        ("not deterministic", summary.not_deterministic),
        ("not run", summary.requested - summary.done()),
    ];
    let counts =
        counts.iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{} {what}", thousands(*count)));
    let lacking = summary.scenarios.iter().filter(|scenario| !scenario.is_whole()).count() as u64;
    let lacking = (lacking > 0).then(|| format!("{} without an expected event", count(lacking, "scenario")));
    let untested = summary.scenarios.iter().filter(|one| one.untested.is_some() && one.runs > 1).count() as u64;
    let untested = (untested > 0).then(|| format!("{} not tested", count(untested, "scenario")));
    let counts: Vec<String> = counts.chain(lacking).chain(untested).collect();
    let runs = if summary.requested == 1 { "run" } else { "runs" };
    let wall = summary.wall.as_secs_f64();
    let text = format!("{} {runs} in {wall:.2}s: {}\n", thousands(summary.requested), counts.join(" · "));
    // A run that has not passed has named its own report.
    match summary.report.as_ref().filter(|_| summary.held == summary.done()) {
        Some(report) => text + &line_of(format!("report: {}", report.display())),
        None => text,
    }
}

/// The first digits of a trace hash.
fn short(hash: u64) -> String {
    format!("{:04x}…", hash >> 48)
}

/// Simulated time in seconds, with one decimal.
fn seconds(span: Span) -> String {
    let tenths = (span.as_millis() + 50) / 100;
    match tenths % 10 {
        0 => format!("{}s", tenths / 10),
        tenth => format!("{}.{tenth}s", tenths / 10),
    }
}

#[cfg(test)]
mod tests;
