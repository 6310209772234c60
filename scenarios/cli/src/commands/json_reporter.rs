//! The JSON lines that report runs.

use std::collections::BTreeMap;
use std::io::Write;

use serde::Serialize;
use tribunal_reports::{Answer, SeedFigures, VerdictRecord};
use tribunal_world::run::{Reporter, RunOutcome, ScenarioOutcome, Summary};

use super::json::{Tagged, print};

/// Writes each event as a JSON line. Write errors are ignored, because they mean that the reader has gone.
#[derive(Debug)]
pub struct JsonReporter<W> {
    out: W,
    /// By the path of each scenario.
    figures: BTreeMap<String, SeedFigures>,
}

impl<W: Write> JsonReporter<W> {
    /// A reporter that writes to `out`.
    pub fn new(out: W) -> JsonReporter<W> {
        JsonReporter { out, figures: BTreeMap::new() }
    }

    fn line(&mut self, value: &impl Serialize) {
        let _ = writeln!(self.out, "{}", super::json::line(value));
    }
}

#[derive(Serialize)]
struct Started {
    r#type: &'static str,
    runs: u64,
}

#[derive(Serialize)]
struct RunRecord<'a> {
    #[serde(flatten)]
    verdict: VerdictRecord,
    #[serde(flatten)]
    answer: &'a Answer,
}

#[derive(Serialize)]
struct ScenarioRecord<'s> {
    r#type: &'static str,
    scenario: &'s str,
    path: &'s str,
    runs: u64,
    violated: u64,
    whole: bool,
    never_shown: Vec<&'static str>,
    hints: &'s [String],
    never_reached: Vec<&'static str>,
    /// The lines of the faults that struck in no run.
    idle_faults: Vec<u32>,
    /// Why the scenario is inconclusive although no run has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    untested: Option<&'s str>,
    expected: Vec<Shown>,
    simulated_s: f64,
    wall_s: f64,
    operations: u64,
    faults: u64,
    trace_hash: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    figures: Option<SeedFigures>,
}

#[derive(Serialize)]
struct Shown {
    property: &'static str,
    runs: u64,
}

#[derive(Serialize)]
struct SummaryRecord {
    r#type: &'static str,
    requested: u64,
    done: u64,
    held: u64,
    inconclusive: u64,
    violated: u64,
    not_reproduced: u64,
    not_deterministic: u64,
    wall_s: f64,
    exit: u8,
}

impl<W: Write> Reporter for JsonReporter<W> {
    fn started(&mut self, runs: u64) {
        self.line(&Started { r#type: "started", runs });
    }

    fn wants_answers(&self) -> bool {
        true
    }

    fn run(&mut self, run: &RunOutcome) {
        let answer = &run.answer;
        if let Some(figures) = &answer.figures {
            self.figures.entry(run.path.clone()).or_default().add(run.seed, figures);
        }
        self.line(&Tagged { r#type: "run", value: RunRecord { verdict: run.record(), answer } });
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        let figures = self.figures.remove(&scenario.path);
        self.line(&ScenarioRecord {
            figures,
            r#type: "scenario",
            scenario: &scenario.scenario,
            path: &scenario.path,
            runs: scenario.runs,
            violated: scenario.violated,
            whole: scenario.is_whole(),
            never_shown: scenario.never_shown.iter().map(|property| property.name()).collect(),
            hints: &scenario.hints,
            never_reached: scenario.never_reached.iter().map(|kind| kind.name()).collect(),
            idle_faults: scenario.idle.iter().map(|(line, _)| *line).collect(),
            untested: scenario.untested.as_deref(),
            expected: scenario
                .expected
                .iter()
                .map(|&(property, runs)| Shown { property: property.name(), runs })
                .collect(),
            simulated_s: scenario.simulated.as_secs_f64(),
            wall_s: scenario.wall.as_secs_f64(),
            operations: scenario.operations,
            faults: scenario.faults,
            trace_hash: format!("{:#018x}", scenario.trace_hash),
        });
    }

    fn worst(&mut self, scenario: &ScenarioOutcome, seed: u64, report: &std::path::Path) {
        let ScenarioOutcome { scenario, path, .. } = scenario;
        let (seed, report) = (format!("{seed:#x}"), report.to_string_lossy());
        self.line(&serde_json::json!({ "type": "worst-run", "scenario": scenario, "path": path, "seed": seed, "report": report }));
    }

    fn unfinished(&mut self, scenario: &ScenarioOutcome) {
        self.scenario(scenario);
    }

    fn finished(&mut self, summary: &Summary) {
        self.line(&SummaryRecord::new(summary, super::Exit::of(summary)));
    }
}

/// Prints the summary of a replay that `--until` has stopped. Without a violation it has no verdict, and exits with 0.
pub(super) fn print_summary_of_part(summary: &Summary, exit: super::Exit) {
    let whole = SummaryRecord::new(summary, exit);
    print(&SummaryRecord { held: 0, inconclusive: whole.inconclusive + whole.held, ..whole });
}

impl SummaryRecord {
    fn new(summary: &Summary, exit: super::Exit) -> SummaryRecord {
        SummaryRecord {
            r#type: "summary",
            requested: summary.requested,
            done: summary.done(),
            held: summary.held,
            inconclusive: summary.inconclusive,
            violated: summary.violated,
            not_reproduced: summary.not_reproduced,
            not_deterministic: summary.not_deterministic,
            wall_s: summary.wall.as_secs_f64(),
            exit: super::interrupt::exit(exit) as u8,
        }
    }
}
