//! The programs' output, merged with the run's faults and violations. `log.js` shows it.

use maud::json::Json;
use maud::{Html, html};
use serde::Serialize;
use tribunal_contract::{SortedMap, StableSort};

use crate::figures::data::Data;
use crate::files::output::{FILE, OutputLine};
use crate::words::count;
use crate::{Answer, LogLevel};

/// At one time, faults come before lines, and lines before violations, as causes do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Fault,
    Line,
    /// A violation that the scenario expects or allows.
    Tolerated,
    Violated,
}

/// The time, the kind, the host, the place of the level in [`LogLevel`], and the text.
type Row<'l> = (f64, Kind, &'l str, u8, String);

#[derive(Serialize)]
struct Log<'l> {
    /// The time at which it opens.
    focus: f64,
    rows: Vec<Row<'l>>,
}

/// The body of the section.
pub(super) fn section(data: &Data, answer: &Answer, output: &[OutputLine]) -> Html {
    let mut rows = lines(output);
    rows.extend(events(data));
    rows.stable_sort_by(|(time, kind, ..), (other_time, other_kind, ..)| {
        time.total_cmp(other_time).then(kind.cmp(other_kind))
    });
    let focus = opening_time(data, answer);
    html! {
        p class="hint" {
            (count(output.len() as u64, "line")) ", in time order with faults and violations. "
            "Drag over a chart to see only that time, or click a step to go there. "
            "The same lines are in " code { (FILE) } " in the run's folder."
        }
        div class="log-filters" {
            select id="log-host" aria-label="host" { option value="" { "all hosts" } }
            select id="log-level" aria-label="level" {
                option value="0" { "all levels" }
                option value="1" { "info and above" }
                option value="2" { "warnings and errors" }
                option value="3" { "errors" }
            }
            input id="log-text" type="search" aria-label="text" placeholder="text";
            input id="log-position" type="range" aria-label="position in the output";
            span id="log-count" class="hint" role="status" {}
        }
        div id="log" class="scroll" tabindex="0" role="region" aria-label="output" {
            table class="output" {
                thead { tr { th class="n" { "at" } th { "host" } th { "line" } } }
                tbody id="log-rows" {}
            }
        }
        script type="application/json" id="log-data" { (Json(Log { focus, rows })) }
    }
}

/// A row for each line of the programs' output.
fn lines(output: &[OutputLine]) -> Vec<Row<'_>> {
    let mut last_levels = SortedMap::new();
    let mut rows = Vec::new();
    for line in output {
        let last_level = last_levels.entry(&line.process).or_insert(LogLevel::Info);
        let level = line.level().unwrap_or_else(|| implied_level(&line.text, *last_level));
        *last_level = level;
        rows.push((line.time_s, Kind::Line, &*line.process, level as u8, line.plain_text()));
    }
    rows
}

/// The level of a line that states none. A stack trace has the level of the line that it follows.
fn implied_level(text: &str, last_level: LogLevel) -> LogLevel {
    if text.starts_with([' ', '\t']) || text.starts_with("Caused by: ") {
        last_level
    } else if text.starts_with("Traceback ") {
        LogLevel::Error
    } else {
        LogLevel::Info
    }
}

/// The time at which the log opens: that of the last fault of the file that led to the harm, or else of the harm's first step.
/// The violation's own time is the last choice, because a violation is often noticed only at the end of the run.
fn opening_time(data: &Data, answer: &Answer) -> f64 {
    if let Some(harm) = answer.findings.first().or(answer.outage.as_ref()) {
        let last_fault = harm.steps.iter().rfind(|step| step.line.is_some());
        if let Some(step) = last_fault.or(harm.steps.first()) {
            return step.time_s;
        }
    }
    data.verdict.violations.first().map_or(0.0, |first| first.time_s)
}

fn events(data: &Data) -> Vec<Row<'static>> {
    let mut events = Vec::new();
    let mut add = |time_s: f64, kind, text| {
        events.push((time_s, kind, if kind == Kind::Fault { "fault" } else { "violation" }, 0, text))
    };
    for fault in data.faults.iter().filter(|fault| fault.happened()) {
        match fault.ended_s {
            Some(ended_s) => {
                add(fault.began_s, Kind::Fault, format!("{} begins", fault.title()));
                add(ended_s, Kind::Fault, format!("{} ends", fault.title()));
            }
            None => add(fault.began_s, Kind::Fault, fault.title()),
        }
    }
    let verdict = &data.verdict;
    for (violations, kind, remark) in [
        (&verdict.violations, Kind::Violated, ""),
        (&verdict.expected, Kind::Tolerated, " (expected)"),
        (&verdict.allowed, Kind::Tolerated, " (allowed)"),
    ] {
        for violation in violations {
            add(violation.time_s, kind, format!("{}{remark}: {}", violation.property, violation.detail));
        }
    }
    events
}
