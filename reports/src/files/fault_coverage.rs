//! The single faults of a hunt, counted by generator and by kind.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What has become of the single faults. It is empty if the record has not counted them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FaultCoverage {
    kinds: BTreeMap<String, Counts>,
    /// The same for the generators other than [`FaultCoverage::REQUESTS`], which has `kinds`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    generators: BTreeMap<String, BTreeMap<String, Counts>>,
    /// The number of left-out faults that need a longer delay than is allowed.
    pub too_slow: usize,
    /// The estimated time that the other left-out faults would need, in seconds.
    pub rest_s: f64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Counts {
    injected: usize,
    not_injected: usize,
    left_out: usize,
}

impl Counts {
    fn plus(self, other: &Counts) -> Counts {
        Counts {
            injected: self.injected.saturating_add(other.injected),
            not_injected: self.not_injected.saturating_add(other.not_injected),
            left_out: self.left_out.saturating_add(other.left_out),
        }
    }

    fn possible(self) -> usize {
        self.injected.saturating_add(self.not_injected).saturating_add(self.left_out)
    }
}

fn sum<'c>(all: impl Iterator<Item = &'c Counts>) -> Counts {
    all.fold(Counts::default(), Counts::plus)
}

/// An estimated time, rounded up to seconds or minutes.
pub fn estimate(seconds: f64) -> String {
    if seconds < 100.0 { format!("{:.0} s", seconds.ceil()) } else { format!("{:.0} min", (seconds / 60.0).ceil()) }
}

impl FaultCoverage {
    /// The generator of faults at Kafka requests.
    pub const REQUESTS: &str = "requests";

    /// Counts one fault at a Kafka request.
    pub fn count(&mut self, kind: &str, outcome: Outcome) {
        self.count_of(FaultCoverage::REQUESTS, kind, outcome);
    }

    fn counts(&mut self, generator: &str, kind: &str) -> &mut Counts {
        let kinds = if generator == FaultCoverage::REQUESTS {
            &mut self.kinds
        } else {
            self.generators.entry(generator.to_owned()).or_default()
        };
        kinds.entry(kind.to_owned()).or_default()
    }

    fn generators(&self) -> impl Iterator<Item = (&str, &BTreeMap<String, Counts>)> {
        let others = self.generators.iter().map(|(name, kinds)| (name.as_str(), kinds));
        [(FaultCoverage::REQUESTS, &self.kinds)].into_iter().chain(others).filter(|(_, kinds)| !kinds.is_empty())
    }

    /// The number of injected faults.
    pub fn injected(&self) -> usize {
        self.total().injected
    }

    /// The number of faults for which the hunt had no time.
    pub fn untried(&self) -> usize {
        self.total().left_out.saturating_sub(self.too_slow)
    }

    /// Counts one fault of a generator.
    pub fn count_of(&mut self, generator: &str, kind: &str, outcome: Outcome) {
        let counts = self.counts(generator, kind);
        match outcome {
            Outcome::LeftOut => counts.left_out += 1,
            Outcome::NotInjected => counts.not_injected += 1,
            _ => counts.injected += 1,
        }
    }

    pub(crate) fn merge(&mut self, other: FaultCoverage) {
        for (generator, kinds) in other.generators() {
            for (kind, counts) in kinds {
                let own = self.counts(generator, kind);
                *own = own.plus(counts);
            }
        }
        self.too_slow = self.too_slow.saturating_add(other.too_slow);
        self.rest_s += other.rest_s;
    }

    fn total(&self) -> Counts {
        sum(self.generators().flat_map(|(_, kinds)| kinds.values()))
    }

    /// The number of single faults.
    pub fn possible(&self) -> usize {
        self.total().possible()
    }

    /// Whether less than half of the faults were injected.
    pub(crate) fn is_low(&self) -> bool {
        self.total().injected < self.possible().div_ceil(2)
    }

    /// A copy without the left-out faults.
    pub(crate) fn tried(&self) -> FaultCoverage {
        let mut tried = FaultCoverage { rest_s: 0.0, ..self.clone() };
        tried.kinds.values_mut().for_each(|counts| counts.left_out = 0);
        tried
    }

    /// The injected share in words, if there are any faults.
    pub fn share(&self) -> Option<String> {
        let (injected, possible) = (self.total().injected, self.possible());
        let percent = injected.saturating_mul(100).checked_div(possible)?;
        Some(format!("{injected} of {possible} single faults injected ({percent} %)"))
    }

    /// The table: the headings, a row for each generator, with `has_kinds` a row for each of its kinds, and the totals. The
    /// columns `not injected` and `left out` are there only if they have faults.
    pub(crate) fn rows(&self, has_kinds: bool) -> Vec<Vec<String>> {
        let total = self.total();
        let mut headings = vec!["single faults", "possible", "injected"];
        if total.not_injected > 0 {
            headings.push("not injected");
        }
        if total.left_out > 0 {
            headings.push("left out");
        }
        let row = |name: String, counts: Counts| {
            let mut cells = vec![name, counts.possible().to_string(), counts.injected.to_string()];
            if total.not_injected > 0 {
                cells.push(counts.not_injected.to_string());
            }
            if total.left_out > 0 {
                cells.push(counts.left_out.to_string());
            }
            cells
        };
        let mut rows = vec![Vec::from_iter(headings.into_iter().map(str::to_owned))];
        let is_only_generator = self.generators().count() == 1;
        for (generator, kinds) in self.generators() {
            if is_only_generator {
                // Its own row would repeat the totals, so its kinds take that place.
                rows.extend(kinds.iter().map(|(kind, counts)| row(kind.clone(), *counts)));
                continue;
            }
            rows.push(row(generator.to_owned(), sum(kinds.values())));
            if has_kinds {
                rows.extend(kinds.iter().map(|(kind, counts)| row(format!("{generator}: {kind}"), *counts)));
            }
        }
        rows.push(row("all".to_owned(), total));
        rows
    }

    /// A sentence on what the left-out faults would need. `None` if there are none, or their need is unknown.
    pub(crate) fn rest(&self) -> Option<String> {
        let mut needs = Vec::new();
        let untried = self.untried();
        // The time is 0 if no trial has passed that would tell it.
        if untried > 0 && self.rest_s > 0.0 {
            needs.push(format!("{untried} would need about {} more", estimate(self.rest_s)));
        }
        if self.too_slow > 0 {
            needs.push(format!("{} would need a longer --max-delay", self.too_slow));
        }
        if needs.is_empty() { None } else { Some(format!("Of those left out, {}.", needs.join(", and "))) }
    }

    /// The table and what the rest needs, for a terminal.
    pub fn lines(&self) -> Vec<String> {
        let rows = self.rows(false);
        let width = rows.iter().map(|row| row[0].len()).fold(18, usize::max);
        let line = |row: &Vec<String>| {
            row[1..].iter().fold(format!("{:width$}", row[0]), |line, cell| format!("{line}{cell:>14}"))
        };
        rows.iter().filter(|_| self.possible() > 0).map(line).chain(self.rest()).collect()
    }
}

/// What came of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The program survived every fault.
    Passed,
    /// It is a finding, or a duplicate of one.
    Failed,
    /// The program failed, but not in most repeats. That needs real time, or a server outside a simulated run.
    Unconfirmed,
    /// The program gave up while its client was waiting out a timeout.
    Waiting,
    /// A fault's request never came, so the trial is no coverage.
    NotInjected,
    /// It was not run.
    LeftOut,
}

impl Outcome {
    /// Its name in text.
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Passed => "passed",
            Outcome::Failed => "failed",
            Outcome::Unconfirmed => "unconfirmed",
            Outcome::Waiting => "waiting out a timeout",
            Outcome::NotInjected => "not injected",
            Outcome::LeftOut => "left out",
        }
    }
}
