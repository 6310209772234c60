//! An error budget in words and tables. The terminal and the page show the same cells.

use std::cmp::Reverse;

use tribunal_contract::StableSort;

use super::month::{ErrorBudget, FailureCost, Month, Spread, Standing, TopicBudget};
use crate::words::{count, duration, list};

/// The most topics that the terminal lists. The page and the files have all.
const TOPICS_IN_TERMINAL: usize = 20;
/// The text of a cell without a value.
const NONE: &str = "-";

/// A table of plain text. A heading that begins with `#` is that of numbers, as the tables of pages take it.
pub(crate) struct TextTable {
    pub(crate) header: &'static [&'static str],
    pub(crate) rows: Vec<Vec<String>>,
}

impl TextTable {
    /// Its lines in a terminal, with numbers aligned to the right.
    fn lines(&self) -> Vec<String> {
        let header = Vec::from_iter(self.header.iter().map(|name| name.trim_start_matches('#').to_owned()));
        let rows = Vec::from_iter([&header].into_iter().chain(&self.rows));
        let mut lines = vec![String::new(); rows.len()];
        for (column, name) in self.header.iter().enumerate() {
            let width = rows.iter().map(|row| row[column].chars().count()).fold(0, usize::max);
            for (line, row) in lines.iter_mut().zip(&rows) {
                let cell = &row[column];
                *line += &if name.starts_with('#') { format!("  {cell:>width$}") } else { format!("  {cell:width$}") };
            }
        }
        lines.iter().map(|line| line.trim_end().to_owned()).collect()
    }
}

/// An availability in percent. It is rounded down, so that a miss never reads as the objective.
pub(super) fn availability(share: f64) -> String {
    const STEPS: f64 = 1e7;
    // The addend undoes the error of a float that is meant to be a whole number of steps.
    let steps = (share * STEPS + 1e-6).floor();
    format!("{:.5}%", steps / STEPS * 100.0)
}

/// An objective as the user has written it.
pub(super) fn objective(share: f64) -> String {
    format!("{}%", (share * 1e6).round() / 1e4)
}

/// A part of a whole, in whole percent. One that is not nothing does not read as nothing.
pub(super) fn part(share: f64) -> String {
    if share > 0.0 && share < 0.01 { "<1%".to_owned() } else { format!("{:.0}%", share * 100.0) }
}

/// A time of up to a month, in the unit that suits it.
pub(super) fn time(seconds: f64) -> String {
    match seconds {
        0.0 => "0 s".to_owned(),
        ..120.0 => duration(seconds),
        ..7_200.0 => format!("{:.1} min", seconds / 60.0),
        _ => format!("{:.1} h", seconds / 3_600.0),
    }
}

/// The two ends of a range.
pub(super) fn range(spread: Spread, text: fn(f64) -> String) -> String {
    format!("{} to {}", text(spread.least), text(spread.most))
}

/// A frequency with at most four decimal places.
fn frequency(per_month: f64) -> String {
    ((per_month * 1e4).round() / 1e4).to_string()
}

fn or_none(text: Option<String>) -> String {
    text.unwrap_or_else(|| NONE.to_owned())
}

impl Standing {
    /// The words for it in a table.
    pub fn text(self) -> &'static str {
        match self {
            Standing::NoObjective => "no objective",
            Standing::Met => "met",
            Standing::MetOnAverage => "met on average",
            Standing::Inconclusive => "inconclusive",
            Standing::Missed => "missed",
        }
    }
}

impl Month {
    /// The costs that are not nothing, the largest first.
    fn ranked_costs(&self) -> Vec<&FailureCost> {
        let mut costs = Vec::from_iter(self.costs.iter().filter(|cost| cost.share() > 0.0));
        // The bits of positive floats are in the order of their values.
        costs.stable_sort_by_key(|cost| Reverse(cost.share().to_bits()));
        costs
    }

    /// Such as "zone-loss 75%, broker-crash 25%".
    fn shares(&self) -> String {
        let shares = self.ranked_costs().into_iter().map(|cost| format!("{} {}", cost.failure, part(cost.share())));
        Vec::from_iter(shares).join(", ")
    }
}

impl TopicBudget {
    /// Its month and its objective in one sentence.
    pub fn sentence(&self) -> String {
        let mut text = match &self.month {
            Some(month) => {
                let (mean, range) = (availability(month.availability.mean), range(month.availability, availability));
                format!("{} is available for {mean} of a month ({range})", self.topic)
            }
            None => format!("{} has no sends in the runs", self.topic),
        };
        if let Some(least) = self.objective {
            text += &format!("; objective {}: {}", objective(least), self.result.text());
        }
        if let Some(month) = self.month.as_ref().filter(|month| month.unavailable_s.mean > 0.0) {
            text += &format!("; {}", month.shares());
        }
        text
    }

    fn row(&self) -> Vec<String> {
        let month = self.month.as_ref();
        let name = match &self.measured_on {
            Some(other) => format!("{} (as {other})", self.topic),
            None => self.topic.clone(),
        };
        vec![
            name,
            month.map_or("no sends".to_owned(), |month| availability(month.availability.mean)),
            or_none(month.map(|month| range(month.availability, availability))),
            or_none(month.map(|month| time(month.unavailable_s.mean))),
            or_none(self.objective.map(objective)),
            or_none(month.and_then(|month| month.budget_used).map(part)),
            self.result.text().to_owned(),
            month.map(Month::shares).unwrap_or_default(),
        ]
    }
}

impl ErrorBudget {
    /// What the figures are about.
    pub(crate) fn about(&self) -> String {
        let days = count((self.month_s / 86_400.0) as u64, "day");
        format!(
            "a month of {days}, in which a send is available if it is acknowledged within {}",
            duration(self.available_within_s)
        )
    }

    /// A row for each of the worst topics.
    pub(crate) fn topic_table(&self, most: usize) -> TextTable {
        TextTable {
            header: &[
                "topic",
                "#availability",
                "range",
                "#unavailable",
                "#objective",
                "#budget used",
                "result",
                "shares",
            ],
            rows: self.topics.iter().take(most).map(TopicBudget::row).collect(),
        }
    }

    /// A row for each failure that the user expects.
    pub(crate) fn failure_table(&self) -> TextTable {
        let rows = self.failures.iter().map(|one| {
            let hits = one.hits.clone().unwrap_or_else(|| "not counted".to_owned());
            vec![one.failure.clone(), frequency(one.per_month), or_none(one.lasts_s.map(time)), hits]
        });
        TextTable { header: &["failure", "#per month", "#lasts", "hits"], rows: rows.collect() }
    }

    /// A row for each topic and each failure that costs it something.
    pub(crate) fn cost_table(&self) -> TextTable {
        let mut rows = Vec::new();
        for topic in &self.topics {
            for cost in topic.month.iter().flat_map(Month::ranked_costs) {
                rows.push(vec![
                    topic.topic.clone(),
                    cost.failure.clone(),
                    or_none(cost.each_s.map(|each| time(each.mean))),
                    or_none(cost.each_s.map(|each| range(each, time))),
                    time(cost.unavailable_s.mean),
                    part(cost.share()),
                ]);
            }
        }
        TextTable { header: &["topic", "failure", "#each time", "range", "#in a month", "#share"], rows }
    }

    /// The lines of the terminal.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("error budget: {}", self.about())];
        lines.extend(self.topic_table(TOPICS_IN_TERMINAL).lines());
        if self.topics.len() > TOPICS_IN_TERMINAL {
            let all = count(self.topics.len() as u64, "topic");
            lines.push(format!(
                "  these are the worst {TOPICS_IN_TERMINAL} of {all}; the page and the CSV files have all"
            ));
        }
        lines.push(String::new());
        lines.extend(self.failure_table().lines());
        lines.push(String::new());
        lines.extend(self.assumptions.iter().map(|assumption| format!("  assumed: {assumption}")));
        lines
    }

    /// What a drill's headline says of the budget. `None` without an objective.
    pub fn clause(&self) -> Option<String> {
        let standing = self.standing();
        let worst =
            Vec::from_iter(self.topics.iter().filter(|topic| topic.result == standing).map(|topic| &topic.topic));
        match standing {
            Standing::NoObjective => None,
            Standing::Met => Some("the error budget is met".to_owned()),
            Standing::MetOnAverage => Some("the error budget is met on average".to_owned()),
            Standing::Inconclusive => Some("the error budget is incomplete".to_owned()),
            Standing::Missed => Some(format!("the error budget is missed for {}", list(worst))),
        }
    }

    /// The lines beside a drill's verdict: the worst topic, and what the figures leave out.
    pub fn conclusion(&self) -> Vec<String> {
        let worst = self.topics.first().map(TopicBudget::sentence);
        worst.iter().chain(&self.gaps).map(|sentence| format!("error budget: {sentence}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_miss_never_reads_as_its_objective() {
        assert_eq!([0.999_899_999, 0.9999, 1.0].map(availability), ["99.98999%", "99.99000%", "100.00000%"]);
        assert_eq!([0.9995, 1.0].map(objective), ["99.95%", "100%"]);
    }
}
