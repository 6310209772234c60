//! The chart of an error budget: a bar of each topic's unavailable time, divided among the failures, and its range below.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use super::month::{ErrorBudget, Month, TopicBudget, allowed_s};
use super::tables::{availability, objective, part, range, time};
use crate::pages::charts::{Cell, Panel, axis};
use crate::words::count;

/// With more topics, the chart would not fit a page.
const MOST_TOPICS: usize = 10;
/// The colours of the costliest failures. The others share the next one.
const FAILURE_COLOURS: [u8; 5] = [0, 1, 2, 4, 5];
const OTHER_COLOUR: u8 = 6;
const OBJECTIVE_COLOUR: u8 = 3;
const RANGE_COLOUR: u8 = 7;
/// The axis reaches an objective that allows at most this many times the worst month. A farther one would leave no room for the bars.
const FARTHEST_OBJECTIVE: f64 = 10.0;

/// A topic that has a bar.
type Shown<'b> = (&'b TopicBudget, &'b Month);

impl ErrorBudget {
    /// The chart of the worst topics.
    pub(crate) fn chart(&self) -> Panel {
        let measured = self.topics.iter().filter_map(|topic| Some((topic, topic.month.as_ref()?)));
        let shown = Vec::from_iter(measured.take(MOST_TOPICS));
        let end_s = self.end_of_axis_s(&shown);
        let coloured = costliest(&shown);

        let mut rows = Vec::new();
        let mut cells = Vec::new();
        for (topic, month) in &shown {
            let row = rows.len();
            rows.push(topic.topic.clone());
            rows.push(availability(month.availability.mean));
            cells.extend(bar(row, month, &coloured));
            cells.push(range_cell(row + 1, month));
            cells.extend(self.objective_mark(row, topic, end_s));
        }

        let (unit, unit_s) = unit_for(end_s);
        for cell in &mut cells {
            cell.from /= unit_s;
            cell.to /= unit_s;
        }
        let legend = legend(&coloured, &cells);
        let x = axis(&format!("unavailable sends, as {unit} of the topic's traffic"), 0.0, end_s / unit_s);
        let panel = Panel::of_layers("budget", &self.title(shown.len()), x, axis("", 0.0, 1.0), Vec::new());
        Panel { rows, cells, legend, ..panel }
    }

    fn title(&self, shown: usize) -> String {
        let mut title = format!("{}: the error budget of a month, seeds {}", self.scenario, self.seeds);
        if shown < self.topics.len() {
            title += &format!(", the worst {shown} of {}", count(self.topics.len() as u64, "topic"));
        }
        if !self.gaps.is_empty() {
            title += " (incomplete)";
        }
        title
    }

    /// The seconds at which the axis ends: a little beyond the worst month, and beyond the objectives that are near it.
    fn end_of_axis_s(&self, shown: &[Shown<'_>]) -> f64 {
        let worst_s = shown.iter().map(|(_, month)| month.unavailable_s.most).fold(1.0, f64::max);
        let allowed = shown.iter().filter_map(|(topic, _)| Some(allowed_s(topic.objective?, self.month_s)));
        let near = allowed.filter(|seconds| *seconds <= worst_s * FARTHEST_OBJECTIVE);
        near.fold(worst_s, f64::max) * 1.05
    }

    /// A narrow mark at the time that a topic's objective allows. `None` unless that is on the axis.
    fn objective_mark(&self, row: usize, topic: &TopicBudget, end_s: f64) -> Option<Cell> {
        let least = topic.objective?;
        let from = allowed_s(least, self.month_s);
        let to = from + end_s * 0.004;
        let text = format!("the objective of {} allows {}", objective(least), time(from));
        (to <= end_s).then_some(Cell {
            row,
            from,
            to,
            colour: OBJECTIVE_COLOUR,
            strength: 1.0,
            text,
            shows_text: false,
        })
    }
}

/// The failures that get a colour of their own, the costliest first.
fn costliest<'b>(shown: &[Shown<'b>]) -> Vec<&'b str> {
    let mut totals_s = BTreeMap::<&str, f64>::new();
    for cost in shown.iter().flat_map(|(_, month)| &month.costs).filter(|cost| cost.share() > 0.0) {
        *totals_s.entry(&cost.failure).or_default() += cost.unavailable_s.mean;
    }
    let mut failures = Vec::from_iter(totals_s.keys().copied());
    // The bits of positive floats are in the order of their values.
    failures.stable_sort_by_key(|failure| Reverse(totals_s[failure].to_bits()));
    failures.truncate(FAILURE_COLOURS.len());
    failures
}

/// A cell for each failure that costs something, in the order of the legend.
fn bar(row: usize, month: &Month, coloured: &[&str]) -> Vec<Cell> {
    let rank = |failure: &str| coloured.iter().position(|known| *known == failure).unwrap_or(usize::MAX);
    let mut costs = Vec::from_iter(month.costs.iter().filter(|cost| cost.share() > 0.0));
    costs.stable_sort_by_key(|cost| rank(&cost.failure));
    let mut cells = Vec::new();
    let mut from = 0.0;
    for cost in costs {
        let to = from + cost.unavailable_s.mean;
        let colour = FAILURE_COLOURS.get(rank(&cost.failure)).copied().unwrap_or(OTHER_COLOUR);
        let text = format!("{} {}", cost.failure, part(cost.share()));
        cells.push(Cell { row, from, to, colour, strength: 0.6, text, shows_text: true });
        from = to;
    }
    cells
}

fn range_cell(row: usize, month: &Month) -> Cell {
    let (from, to) = (month.unavailable_s.least, month.unavailable_s.most);
    let text = range(month.unavailable_s, time);
    Cell { row, from, to, colour: RANGE_COLOUR, strength: 0.3, text, shows_text: true }
}

/// The meaning of each colour that a cell has.
fn legend(coloured: &[&str], cells: &[Cell]) -> Vec<(u8, String)> {
    let of_failures = FAILURE_COLOURS.into_iter().zip(coloured.iter().copied());
    let others = [(OTHER_COLOUR, "other failures"), (RANGE_COLOUR, "range"), (OBJECTIVE_COLOUR, "objective")];
    let used = of_failures.chain(others).filter(|(colour, _)| cells.iter().any(|cell| cell.colour == *colour));
    used.map(|(colour, meaning)| (colour, meaning.to_owned())).collect()
}

/// The unit of an axis that ends at so many seconds, and the seconds of that unit.
fn unit_for(end_s: f64) -> (&'static str, f64) {
    match end_s {
        ..300.0 => ("seconds", 1.0),
        ..18_000.0 => ("minutes", 60.0),
        _ => ("hours", 3_600.0),
    }
}
