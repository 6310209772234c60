//! The programs' output, merged with the run's faults and violations. `log.js` shows it.

use maud::json::Json;
use maud::{Html, html};
use serde::Serialize;
use tribunal_contract::{SortedMap, StableSort};

use crate::data::Data;
use crate::output::{FILE, OutputLine};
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
    let mut levels = SortedMap::new();
    let mut rows = Vec::from_iter(output.iter().map(|line| {
        // A stack trace has the level of the line that it follows.
        let last = levels.entry(&line.process).or_insert(LogLevel::Info);
        let continues = line.text.starts_with([' ', '\t']) || line.text.starts_with("Caused by: ");
        let of_plain = if line.text.starts_with("Traceback ") { LogLevel::Error } else { LogLevel::Info };
        *last = line.level().unwrap_or(if continues { *last } else { of_plain });
        (line.time_s, Kind::Line, &*line.process, *last as u8, line.plain_text())
    }));
    rows.extend(events(data));
    rows.stable_sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
    // A violation is often noticed only at the end of the run.
    let steps = answer.findings.first().or(answer.outage.as_ref()).map_or(&[][..], |finding| &finding.steps);
    let step = steps.iter().rfind(|step| step.line.is_some()).or(steps.first());
    let focus =
        step.map(|step| step.time_s).or(data.verdict.violations.first().map(|first| first.time_s)).unwrap_or(0.0);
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
