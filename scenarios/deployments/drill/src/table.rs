//! The figures of each row.

use serde_json::{Value, json};
use tribunal_explain::Harm;
use tribunal_reports::range_and_median;

use crate::figures::{FIGURES, Figure, Unit};
use crate::row::{Row, Rows};
use crate::runs::Runs;

/// The figures that every table has.
const USUAL: [&str; 5] = ["lost", "duplicated", "write outage", "consumer stall", "send p99"];

impl Figure {
    /// The median and the worst value.
    fn spread(&self, runs: &Runs) -> Option<[f64; 2]> {
        range_and_median(runs.0.iter().filter_map(|run| (self.of)(run))).map(|[_, median, worst]| [median, worst])
    }

    fn stops(&self, runs: &Runs) -> usize {
        match self.unit {
            Unit::Outage => runs.stops(Harm::WritesStop),
            Unit::Stall => runs.stops(Harm::ConsumersStop),
            _ => 0,
        }
    }

    pub(crate) fn cell(&self, runs: &Runs) -> String {
        let (Some([median, worst]), stops) = (self.spread(runs), self.stops(runs)) else { return "-".to_owned() };
        let [median, worst] = [(median, stops * 2 > runs.0.len()), (worst, stops > 0)]
            .map(|(value, stops)| if stops { "stops".to_owned() } else { self.text(value) });
        if median == worst { median } else { format!("{median} ({worst})") }
    }

    /// Whether it shows a harm in a row.
    pub(crate) fn is_bad(&self, row: &Row) -> bool {
        self.stops(&row.own) > 0
            || self.unit == Unit::Count && row.own.most(|run| self.value(run)) > 0.0
            || row.has(self.harm) && row.own.0.iter().any(|run| row.sound.is_exceeded(self, run))
    }
}

/// The usual figures, and the others where those do not show a harm already.
pub(crate) fn columns(rows: &Rows) -> Vec<&'static Figure> {
    let is_usual = |figure: &Figure| USUAL.contains(&figure.name);
    let is_needed = |figure: &Figure, row| {
        figure.is_bad(row)
            && !FIGURES.iter().any(|other| is_usual(other) && other.harm == figure.harm && other.is_bad(row))
    };
    FIGURES.iter().filter(|figure| is_usual(figure) || rows.tried().any(|row| is_needed(figure, row))).collect()
}

pub(crate) fn json(runs: &Runs) -> Value {
    let mut all = json!({
        "writes_stop": runs.stops(Harm::WritesStop) > 0, "consumers_stop": runs.stops(Harm::ConsumersStop) > 0,
        "worst_seed": runs.worst().map(|run| format!("{:#x}", run.seed())), "runs": runs.0.len(),
    });
    for figure in FIGURES {
        all[figure.key] = json!(figure.spread(runs).map(|[median, worst]| match figure.is_count() {
            true => json!({ "median": median as u64, "worst": worst as u64 }),
            false => json!({ "median": median, "worst": worst }),
        }));
    }
    all
}

/// With `compares`, the figures of the sound cluster follow those of each row.
pub(crate) fn lines(all: &Rows, compares: bool) -> Vec<String> {
    let columns = columns(all);
    let cells = |runs| Vec::from_iter(columns.iter().map(|column| column.cell(runs)));
    let mut rows = vec![("failure", Ok(Vec::from_iter(columns.iter().map(|column| column.name.to_owned()))))];
    for row in &all.all {
        rows.push((&row.failure.title, row.not_run.as_ref().map_or_else(|| Ok(cells(&row.own)), Err)));
        rows.extend((compares && row.not_run.is_none()).then(|| ("  sound cluster", Ok(cells(&row.sound)))));
    }
    let first = rows.iter().map(|(title, _)| title.chars().count()).max().unwrap_or(0);
    let width = |column: usize| rows.iter().flat_map(|(_, cells)| cells).map(|cells| cells[column].len()).max();
    let cell = |(column, cell): (usize, &String)| format!("  {cell:>0$}", width(column).unwrap_or(0));
    let lines = rows.iter().map(|(title, cells)| match cells {
        Ok(cells) => format!("  {title:first$}{}", cells.iter().enumerate().map(cell).collect::<String>()),
        Err(why) => format!("  {title:first$}  not run: {why}"),
    });
    lines.collect()
}
