//! The result of a drill as a table of topics by harms.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tribunal_contract::StableSort;
use tribunal_explain::Harm;
use tribunal_reports::budget::Standing;
use tribunal_reports::overview::{Cell, Grade, Overview, Row};
use tribunal_reports::words::count;
use tribunal_reports::{Outage, TopicFigures};

use crate::harm::MEASURED;
use crate::output::{Outcome, Report};
use crate::run::{Run, longest_wait};

/// The harms that have a column even if no topic has them.
const USUAL: [Harm; 4] = [Harm::Lost, Harm::WritesStop, Harm::ConsumersStop, Harm::Duplicated];
/// The most topics that a row names.
const MOST_NAMES: usize = 5;

/// One harm in one failure.
#[derive(Clone, Copy)]
struct Seen<'r> {
    harm: Harm,
    is_by_design: bool,
    /// The index of the failure's row.
    at: usize,
    what: &'r str,
    run: &'r Run,
    /// The topics of its cause. Empty if that is unknown, or is no setting.
    topics: &'r [String],
}

impl Report<'_> {
    /// The table of the page and of the step summary. Topics with the same results share a row.
    pub fn overview(&self) -> Overview {
        let seen = self.seen();
        let has_column = |harm: &Harm| USUAL.contains(harm) || seen.iter().any(|one| one.harm == *harm);
        let harms = Vec::from_iter(MEASURED.into_iter().filter(has_column));
        let mut kinds = BTreeMap::<(Vec<usize>, Option<Standing>), Vec<&str>>::new();
        for topic in &self.runner.drill.base.all_topics {
            let own = (0..seen.len()).filter(|place| self.concerns(&seen[*place], &topic.name));
            kinds.entry((own.collect(), self.standing_of(&topic.name))).or_default().push(&topic.name);
        }
        let mut rows = Vec::from_iter(kinds.iter().map(|((places, standing), names)| {
            let of = |harm: Harm| Vec::from_iter(places.iter().map(|at| &seen[*at]).filter(|one| one.harm == harm));
            let failures = Vec::from_iter(harms.iter().map(|harm| failures(&of(*harm))));
            let mut cells = Vec::from_iter(harms.iter().map(|harm| self.cell(&of(*harm))));
            cells.extend(standing.map(budget_cell));
            let result = self.result(&cells, places.iter().map(|at| &seen[*at]), *standing);
            let mut row = Row::new(in_words(names), result);
            row.cells = cells;
            (failures, row)
        }));
        rows.stable_sort_by_key(|(failures, _)| Reverse(failures.clone()));
        let mut overview = Overview::new("drill", "topics", rows.into_iter().map(|(_, row)| row).collect());
        overview.verdict.text = self.verdict().to_owned();
        overview.headline = format!("{}: {}", self.runner.drill.name(), self.summary()[0]);
        overview.columns = harms.iter().map(|harm| harm.in_general().to_owned()).collect();
        if self.budget.is_some() {
            overview.columns.push("error budget".to_owned());
        }
        overview.legend = "A cell counts the failures that do this harm.".to_owned();
        overview.notes = self.conclusion().iter().skip(1).map(|line| line.trim_start().to_owned()).collect();
        overview
    }

    /// The Markdown of a step's summary.
    pub fn step_summary(&self) -> String {
        self.overview().step_summary(Some(&self.page_path()))
    }

    /// How a topic compares with its error budget. `None` without a budget.
    fn standing_of(&self, name: &str) -> Option<Standing> {
        let topics = &self.budget.as_ref()?.topics;
        topics.iter().find(|topic| topic.topic == name).map(|topic| topic.result)
    }

    /// Those of the gravest risk first.
    fn seen(&self) -> Vec<Seen<'_>> {
        let explained = self.risks.iter().chain(&self.by_design).flat_map(|risk| {
            risk.effects.iter().map(|(at, effect)| Seen {
                harm: effect.harm,
                is_by_design: effect.is_by_design,
                at: *at,
                what: &effect.what,
                run: &effect.run,
                topics: &risk.topics,
            })
        });
        let unexplained = self.rows.all.iter().enumerate().flat_map(|(at, row)| {
            row.unexplained.iter().map(move |(harm, what)| {
                let run = row.own.worst_in(*harm).unwrap_or(row.worst());
                Seen { harm: *harm, is_by_design: false, at, what, run, topics: &[] }
            })
        });
        let mut all = Vec::from_iter(explained.chain(unexplained));
        // A risk names only the topics of its cause, and leaves out the stop of consumers that follows from a stop of writes.
        for (at, row) in self.rows.all.iter().enumerate() {
            let Some(cause) = all.iter().find(|one| one.at == at && one.harm.is_stop()).copied() else { continue };
            for run in &row.own.0 {
                let stops = [(Harm::WritesStop, &run.stopped_topics), (Harm::ConsumersStop, &run.stalled_topics)];
                for (harm, topic) in stops.into_iter().flat_map(|(harm, all)| all.iter().map(move |one| (harm, one))) {
                    if all.iter().any(|one| (one.at, one.harm) == (at, harm) && self.concerns(one, topic)) {
                        continue;
                    }
                    let is_own = self.concerns(&cause, topic);
                    all.push(Seen {
                        harm,
                        is_by_design: if is_own { cause.is_by_design } else { row.sound.stops(harm) > 0 },
                        what: if is_own { cause.what } else { harm.in_general() },
                        run,
                        topics: std::slice::from_ref(topic),
                        at,
                    });
                }
            }
        }
        all
    }

    /// A cause that names some of the topics decides. For one that they all share, the figures of the run do, where they can.
    fn concerns(&self, seen: &Seen<'_>, topic: &str) -> bool {
        let base = &self.runner.drill.base;
        if !seen.topics.is_empty() && seen.topics.len() < base.all_topics.len() {
            return seen.topics.iter().any(|own| own == topic);
        }
        let measured = &seen.run.measured;
        let is_long =
            |wait: &Option<Outage>| wait.iter().any(|own| own.length_s * 2.0 > longest_wait(&measured.figures));
        let shows = |own: &TopicFigures| match seen.harm {
            Harm::Lost => own.lost > 0,
            Harm::WritesStop => is_long(&own.write_outage),
            Harm::ConsumersStop => is_long(&own.consumer_stall),
            _ => false,
        };
        let has_shown = |name: &str| measured.topics.get(name).is_some_and(shows);
        let has_run = base.scenario.topics.iter().any(|own| own.name == topic);
        !has_run || has_shown(topic) || !base.scenario.topics.iter().any(|own| has_shown(&own.name))
    }

    fn cell(&self, seen: &[&Seen<'_>]) -> Cell {
        let Some(first) = seen.first() else {
            return if self.is_interrupted {
                Cell::new(Grade::Missing, "none so far")
            } else {
                Cell::new(Grade::Good, "none")
            };
        };
        let fails = seen.iter().any(|one| self.outcome_of_harm(one.harm, one.is_by_design) == Outcome::Violated);
        let design = if seen.iter().all(|one| one.is_by_design) { ", by design" } else { "" };
        let text = count(failures(seen) as u64, "failure") + design;
        let (mut cell, row) =
            (Cell::new(if fails { Grade::Bad } else { Grade::Doubtful }, text), &self.rows.all[first.at]);
        cell.title = format!("{}: {}", row.failure.title, first.what);
        let reports = [first.run.seed(), row.worst().seed()].map(|seed| self.folder(row, seed).join("report.html"));
        cell.link = reports.into_iter().find(|report| report.exists());
        cell
    }

    fn result<'s>(
        &self,
        cells: &[Cell],
        seen: impl Iterator<Item = &'s Seen<'s>> + Clone,
        standing: Option<Standing>,
    ) -> Cell {
        let lacks_result =
            standing == Some(Standing::Inconclusive) || seen.clone().any(|one| one.harm == Harm::Unknown);
        let grade = cells.iter().map(|cell| cell.grade).max().unwrap_or_default();
        match grade {
            _ if self.doubt.is_some() => Cell::new(Grade::Doubtful, "INCONCLUSIVE"),
            Grade::Bad => Cell::new(grade, "FAIL"),
            _ if self.is_interrupted || lacks_result => Cell::new(Grade::Doubtful, "INCONCLUSIVE"),
            Grade::Doubtful if seen.clone().all(|one| one.is_by_design) => Cell::new(grade, "AS DESIGNED"),
            Grade::Doubtful => Cell::new(grade, "AT RISK"),
            _ => Cell::new(grade, "PASS"),
        }
    }
}

fn budget_cell(standing: Standing) -> Cell {
    let grade = match standing {
        Standing::NoObjective => Grade::Missing,
        Standing::Met | Standing::MetOnAverage => Grade::Good,
        Standing::Inconclusive => Grade::Doubtful,
        Standing::Missed => Grade::Bad,
    };
    Cell::new(grade, standing.text())
}

fn failures(seen: &[&Seen<'_>]) -> usize {
    BTreeSet::from_iter(seen.iter().map(|one| one.at)).len()
}

fn in_words(names: &[&str]) -> String {
    crate::output::first_of(names.iter().copied(), MOST_NAMES, ", ")
}
