//! What is compared, and when two worlds differ in it.
//!
//! A seed gives both worlds the same faults but not the same timing. So runs are not paired: each rule compares all seeds of one
//! world with all of the other.

use std::collections::BTreeSet;

use serde::Serialize;
use tribunal_model::Property;
use tribunal_reports::words::duration;
use tribunal_reports::{Answer, KeyFigures, Outcome, PropertyRecord, thousands};
use tribunal_world::run::{RunOutcome, Verdict};

/// The seconds by which times may always differ.
const LEAST_SECONDS: f64 = 0.5;

pub(super) struct Run {
    pub(super) outcome: RunOutcome,
    pub(super) answer: Answer,
    pub(super) properties: Vec<PropertyRecord>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Agreement {
    Same,
    Different,
    /// The worlds differ in an error that clients handle themselves.
    Tolerated,
    /// One world has no value.
    NotCompared,
}

impl Agreement {
    pub(super) fn remark(self) -> &'static str {
        match self {
            Agreement::Same => "",
            Agreement::Different => "DIFFERENT",
            Agreement::Tolerated => "different with --strict",
            Agreement::NotCompared => "not compared",
        }
    }
}

#[derive(Serialize)]
pub(super) struct Row {
    pub(super) kind: &'static str,
    name: String,
    /// The value in each run.
    sim: Vec<Option<f64>>,
    other: Vec<Option<f64>>,
    pub(super) agreement: Agreement,
    #[serde(skip)]
    pub(super) label: String,
    #[serde(skip)]
    pub(super) texts: [String; 2],
}

#[derive(Clone, Copy)]
enum Rule {
    /// Some run of one world has it, and none of the other.
    Ever,
    /// Most runs of one world have it, and none of the other.
    Usually,
    /// The same for a number of occurrences, which timing decides.
    Occurrences,
    /// The ranges do not overlap, and the medians are further apart than the tolerance.
    Amount,
    /// The same, and further than [`LEAST_SECONDS`].
    Seconds,
}

/// Its key in JSON, its name, its rule and its value.
type Figure = (&'static str, &'static str, Rule, fn(&KeyFigures) -> Option<f64>);

const FIGURES: [Figure; 9] = [
    ("acknowledged", "acknowledged", Rule::Amount, |run| Some(run.acknowledged as f64)),
    ("lost", "lost", Rule::Occurrences, |run| Some(run.lost? as f64)),
    ("duplicated", "duplicated", Rule::Occurrences, |run| Some(run.duplicated? as f64)),
    ("failed", "failed sends", Rule::Occurrences, |run| Some(run.failed as f64)),
    ("redelivered", "redelivered", Rule::Occurrences, |run| Some(run.observed_redelivered()? as f64)),
    ("write_outage_s", "longest outage", Rule::Seconds, |run| Some(run.write_outage.as_ref()?.length_s)),
    ("consumer_stall_s", "consumer stall", Rule::Seconds, |run| Some(run.consumer_stall.as_ref()?.length_s)),
    ("send_p50_s", "send p50", Rule::Seconds, |run| run.send_p50_s),
    ("send_p99_s", "send p99", Rule::Seconds, |run| run.send_p99_s),
];

/// The least, the median and the greatest of the runs' values.
fn spread(values: &[Option<f64>]) -> Option<[f64; 3]> {
    tribunal_reports::range_and_median(values.iter().flatten().copied())
}

impl Rule {
    /// Whether the first spread is clearly above the second.
    fn exceeds(self, [least, median, most]: [f64; 3], [_, other_median, other_most]: [f64; 3], tolerance: f64) -> bool {
        let is_apart = |floor: f64| least > other_most && median - other_median > floor.max(tolerance * median);
        match self {
            Rule::Ever => most > 0.0 && other_most == 0.0,
            Rule::Usually | Rule::Occurrences => median > 0.0 && other_most == 0.0,
            Rule::Amount => is_apart(0.0),
            Rule::Seconds => is_apart(LEAST_SECONDS),
        }
    }

    fn text(self, values: &[Option<f64>]) -> String {
        let Some(spread) = spread(values) else { return "-".to_owned() };
        let [least, median, most] = match self {
            Rule::Ever | Rule::Usually => {
                return format!("{} of {}", values.iter().flatten().sum::<f64>(), values.iter().flatten().count());
            }
            Rule::Amount | Rule::Occurrences => spread.map(|value| thousands(value as u64)),
            Rule::Seconds => spread.map(duration),
        };
        if least == most { median } else { format!("{median} ({least} to {most})") }
    }
}

impl Run {
    /// Why its figures cover only a part of the scenario, or not what that asks for.
    pub(super) fn doubt(&self) -> Option<String> {
        let RunOutcome { seed, limit, violations, .. } = &self.outcome;
        let has_crashed = violations.iter().any(|one| one.property == Property::Panic);
        let first = violations.first().filter(|_| has_crashed || self.answer.cut_short_s.is_some());
        let violation = first.map(|first| format!("a violation of {} has cut the run short", first.name()));
        Some(format!("seed {seed:#x}: {}", limit.clone().or(violation)?))
    }

    /// The violated properties, including those that the scenario expects or allows.
    fn violated(&self) -> impl Iterator<Item = &'static str> {
        let RunOutcome { violations, expected, allowed, .. } = &self.outcome;
        violations.iter().chain(expected).chain(allowed).map(|one| one.property.name())
    }

    fn checks(&self, property: &str) -> bool {
        !self.properties.iter().any(|one| one.property == property && one.outcome == Outcome::NotChecked)
    }
}

/// The rows for the runs of the simulator and those of the other world.
pub(super) fn of(runs: &[Vec<Run>; 2], tolerance: f64, is_strict: bool) -> Vec<Row> {
    let row = |kind, name: &str, label: &str, rule: Rule, value: &dyn Fn(&Run) -> Option<f64>| {
        let [sim, other] = runs.each_ref().map(|runs| Vec::from_iter(runs.iter().map(value)));
        let agreement = match spread(&sim).zip(spread(&other)) {
            Some((a, b)) if rule.exceeds(a, b, tolerance) || rule.exceeds(b, a, tolerance) => Agreement::Different,
            Some(_) => Agreement::Same,
            None => Agreement::NotCompared,
        };
        let texts = [rule.text(&sim), rule.text(&other)];
        Row { kind, name: name.to_owned(), sim, other, agreement, label: label.to_owned(), texts }
    };
    let fails = |run: &Run| {
        (run.outcome.verdict != Verdict::Inconclusive).then(|| f64::from(run.outcome.verdict != Verdict::Held))
    };
    let mut rows = vec![row("verdict", "fails", "failed runs", Rule::Ever, &fails)];
    for name in BTreeSet::from_iter(runs.iter().flatten().flat_map(Run::violated)) {
        let violates = |run: &Run| {
            let is_violated = run.violated().any(|own| own == name);
            (run.checks(name) && (is_violated || run.doubt().is_none())).then(|| f64::from(is_violated))
        };
        rows.push(row("property", name, &format!("runs that violate {name}"), Rule::Usually, &violates));
    }
    rows.extend(FIGURES.map(|(key, label, rule, of)| {
        row("figure", key, label, rule, &|run| {
            of(run.answer.figures.as_ref().filter(|_| run.answer.cut_short_s.is_none())?)
        })
    }));
    let errors = runs.iter().flatten().flat_map(|run| &run.answer.errors);
    for (is_handled, operation, error) in
        BTreeSet::from_iter(errors.map(|one| (!one.failed, &one.operation, &one.error)))
    {
        let count = |run: &Run| {
            let own = run.answer.errors.iter().find(|one| (&one.operation, &one.error) == (operation, error));
            run.answer.cut_short_s.is_none().then(|| own.map_or(0, |one| one.count) as f64)
        };
        let (kind, verb) = if is_handled { ("handled-error", "got") } else { ("error", "failed with") };
        let mut row = row(
            kind,
            &format!("{operation} {error}"),
            &format!("{operation} {verb} {error}"),
            Rule::Occurrences,
            &count,
        );
        if is_handled && !is_strict && row.agreement == Agreement::Different {
            row.agreement = Agreement::Tolerated;
        }
        rows.push(row);
    }
    rows.retain(|row| row.sim.iter().chain(&row.other).any(Option::is_some));
    rows
}

#[cfg(test)]
mod tests {
    use super::Rule::*;

    #[test]
    fn worlds_differ_only_beyond_the_spread_of_their_seeds() {
        let cases = [
            (Ever, [0.0, 0.0, 1.0], [0.0; 3], true),
            (Occurrences, [0.0, 0.0, 9.0], [0.0; 3], false),
            (Occurrences, [0.0, 1.0, 9.0], [0.0; 3], true),
            (Occurrences, [9.0; 3], [0.0, 0.0, 1.0], false),
            (Seconds, [30.0; 3], [9.0, 10.0, 13.0], true),
            (Seconds, [12.0, 30.0, 30.0], [9.0, 10.0, 13.0], false),
            (Seconds, [0.4; 3], [0.01; 3], false),
            (Amount, [100.0; 3], [81.0; 3], false),
            (Amount, [100.0; 3], [79.0; 3], true),
        ];
        for (rule, a, b, differs) in cases {
            assert_eq!(rule.exceeds(a, b, 0.2), differs, "{a:?} {b:?}");
        }
    }
}
