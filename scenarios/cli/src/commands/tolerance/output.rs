//! What a kind of topic tolerates, for the terminal, as JSON and as pages.

use std::path::Path;

use serde_json::{Value, json};
use tribunal_checker::tolerance::{Answer, Counterexample, Harm};
use tribunal_language::command::CommandLine;
use tribunal_reports::steps::{StepRecord, Steps};
use tribunal_reports::words::{count, list};

use super::kinds::{self, Kind};
use super::{Checked, HarmResult};
use crate::commands::Exit;
use crate::commands::output::line_of;

fn faults(number: u8) -> String {
    count(number.into(), "fault")
}

/// When a harm happens.
fn when(answer: &Answer) -> String {
    let holds = || faults(answer.needs_faults.saturating_sub(1));
    match (&answer.counterexample, answer.is_cut_short) {
        (Some(way), _) if way.faults <= answer.needs_faults => format!("after {}", faults(way.faults)),
        (Some(way), _) => format!("after {}; fewer may suffice, but not {}", faults(way.faults), holds()),
        (None, false) => format!("never, with up to {}", holds()),
        (None, true) => format!("not with up to {}; the search with more was cut short", holds()),
    }
}

fn row(answer: &Answer) -> String {
    let width = Harm::ALL.iter().map(|harm| harm.text().len()).max().unwrap_or(0);
    format!("  {:width$}  {}", answer.harm.text(), when(answer))
}

fn run_line((world, shown): &(String, Option<String>)) -> String {
    format!("on {world}: {}", shown.as_deref().unwrap_or("its scenario did not show that"))
}

impl Checked<'_> {
    /// `tolerated` is the number of faults that must do no harm.
    pub(super) fn text(&self, tolerated: u8, has_run_elsewhere: bool) -> (Exit, String) {
        let answers = || self.results.iter().map(|result| &result.answer);
        let fewest = answers().filter_map(|answer| Some(answer.counterexample.as_ref()?.faults)).min();
        let (exit, word, verdict) = match fewest {
            Some(fewest) if fewest <= tolerated => (Exit::Violation, "FAIL", format!("{} can do harm", faults(fewest))),
            _ if answers().any(|answer| answer.is_cut_short && answer.needs_faults <= tolerated) => {
                (Exit::Inconclusive, "INCONCLUSIVE", format!("the search with {} was cut short", faults(tolerated)))
            }
            _ => {
                let harmless = answers().map(|answer| answer.needs_faults.saturating_sub(1)).min().unwrap_or(0);
                (Exit::AllHeld, "PASS", format!("tolerates {}", faults(harmless)))
            }
        };
        let mut lines = vec![
            format!("{word} {}: {verdict}", list(&self.kind.topics)),
            format!("  {}", kinds::in_words(&self.kind.settings).join(", ")),
            String::new(),
        ];
        for HarmResult { answer, runs, .. } in &self.results {
            lines.push(row(answer));
            let steps = answer
                .counterexample
                .iter()
                .map(|way| Vec::from_iter(way.steps.iter().map(|step| &step.text[..])).join("; "));
            lines.extend(steps.chain(runs.iter().map(run_line)).map(|line| format!("      {line}")));
        }
        lines.push(String::new());
        lines.extend(self.safer_lines());
        lines.push(format!(
            "  searched {} of one partition with 3 records and up to {}; the controller never fails, and writes face only crashes",
            count(self.states, "state"),
            faults(self.bound)
        ));
        if answers().any(|answer| answer.is_cut_short) {
            lines.push("  note: a limit has ended the search; raise --limit or --time to go further".to_owned());
        }
        lines.extend(self.kind.notes.iter().map(|note| format!("  note: {note}")));
        let first =
            self.results.iter().filter(|result| result.file.is_some()).min_by_key(|result| result.answer.needs_faults);
        if let Some(file) = first.and_then(|result| result.file.as_ref()) {
            lines.push(format!(
                "  steps: {}, with the other pages and scenarios beside it",
                file.with_extension("html").display()
            ));
            let command = CommandLine::in_any_world("run").path(file).option("--world", "kafka:4.1.1");
            lines.extend(
                (!has_run_elsewhere).then(|| format!("  on Kafka: {}", command.flag("--deterministic", true).finish())),
            );
        }
        (exit, lines.iter().map(line_of).collect())
    }

    /// What the usual safe settings would change, for better or worse.
    fn safer_lines(&self) -> Vec<String> {
        let Some((changes, answers)) = &self.safer else { return Vec::new() };
        let own = |harm: Harm| self.results.iter().map(|result| &result.answer).find(|answer| answer.harm == harm);
        let changed = answers.iter().filter(|answer| own(answer.harm).map(when) != Some(when(answer)));
        match Vec::from_iter(changed.map(row)) {
            rows if rows.is_empty() => rows,
            rows => [vec![format!("  with {}:", list(changes))], rows, vec![String::new()]].concat(),
        }
    }

    pub(super) fn record(&self, exit: Exit) -> Value {
        let harms = self.results.iter().map(|HarmResult { answer, file, runs }| {
            let way = answer.counterexample.as_ref();
            let runs =
                runs.iter().map(|(world, shown)| json!({ "world": world, "showed": shown.is_some(), "detail": shown }));
            json!({
                "harm": answer.harm.name(),
                "faults": way.map(|way| way.faults),
                "needs_at_least": answer.needs_faults,
                "cut_short": answer.is_cut_short,
                "steps": way.map(|way| Vec::from_iter(way.steps.iter().map(|step| &step.text))),
                "scenario": file.as_ref().map(|file| file.display().to_string()),
                "runs": Vec::from_iter(runs),
            })
        });
        json!({
            "type": "tolerance",
            "topics": self.kind.topics,
            "settings": kinds::in_words(&self.kind.settings),
            "exit_code": exit as u8,
            "distinct_states": self.states,
            "most_faults": self.bound,
            "harms": Vec::from_iter(harms),
            "notes": self.kind.notes,
        })
    }
}

impl HarmResult {
    pub(super) fn write_page(&self, kind: &Kind, way: &Counterexample, path: &Path) -> Result<(), String> {
        let brokers = (1..=kind.settings.replicas).map(|id| format!("broker {id}"));
        let nodes = brokers.chain(["controller", "producer"].map(str::to_owned));
        let start = StepRecord::new("record r1 is written to the healthy cluster".to_owned(), false, way.start.clone());
        let steps = way.steps.iter().map(|step| {
            let mut record = StepRecord::new(step.text.clone(), step.action.fault().is_some(), step.states.clone());
            record.messages.extend(step.messages.iter().map(|sent| (sent.from, sent.to, sent.name.clone())));
            record
        });
        let title = format!("{}: {} {}", list(&kind.topics), self.answer.harm.text(), when(&self.answer));
        let mut paragraphs = vec![format!("Settings: {}.", kinds::in_words(&kind.settings).join(", "))];
        paragraphs.extend(self.runs.iter().map(|run| format!("As a scenario {}.", run_line(run))));
        let steps = Steps::new(nodes.collect(), [start].into_iter().chain(steps).collect());
        steps.write_page(path, &title, &paragraphs).map_err(|error| error.to_string())
    }
}
