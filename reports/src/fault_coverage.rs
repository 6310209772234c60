//! The single faults of a hunt in a program, counted by kind.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::program_hunt::Outcome;

/// What has become of the single faults. It is empty in a record of an earlier release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FaultCoverage {
    kinds: BTreeMap<String, Counts>,
    /// The number of left-out faults that need a longer delay than is allowed.
    pub too_slow: usize,
    /// The estimated time that the other left-out faults would need, in seconds.
    pub rest_s: f64,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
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

impl FaultCoverage {
    /// Counts one fault.
    pub fn count(&mut self, kind: &str, outcome: Outcome) {
        let counts = self.kinds.entry(kind.to_owned()).or_default();
        match outcome {
            Outcome::LeftOut => counts.left_out += 1,
            Outcome::NotInjected => counts.not_injected += 1,
            _ => counts.injected += 1,
        }
    }

    pub(crate) fn merge(&mut self, other: FaultCoverage) {
        for (kind, counts) in other.kinds {
            let own = self.kinds.entry(kind).or_default();
            *own = own.plus(&counts);
        }
        self.too_slow = self.too_slow.saturating_add(other.too_slow);
        self.rest_s += other.rest_s;
    }

    fn total(&self) -> Counts {
        self.kinds.values().fold(Counts::default(), Counts::plus)
    }

    /// The number of single faults.
    pub fn possible(&self) -> usize {
        self.total().possible()
    }

    /// The injected share in words, if there are any faults.
    pub(crate) fn share(&self) -> Option<String> {
        let (injected, possible) = (self.total().injected, self.possible());
        let percent = injected.saturating_mul(100).checked_div(possible)?;
        Some(format!("{injected} of {possible} single faults injected ({percent} %)"))
    }

    /// The headings, a row for each kind, and the totals. Only a column with faults follows `injected`.
    pub(crate) fn rows(&self) -> Vec<Vec<String>> {
        let total = self.total();
        let shown = [true, true, true, total.not_injected > 0, total.left_out > 0];
        let kinds = self.kinds.iter().map(|(kind, counts)| (kind.as_str(), *counts)).chain([("all", total)]);
        let rows = kinds.map(|(kind, of)| {
            let numbers = [of.possible(), of.injected, of.not_injected, of.left_out].map(|number| number.to_string());
            [&[kind.to_owned()][..], &numbers].concat()
        });
        let head = ["single faults", "possible", "injected", "not injected", "left out"].map(str::to_owned).to_vec();
        let cells = |row: Vec<String>| row.into_iter().zip(shown).filter_map(|(cell, is)| is.then_some(cell)).collect();
        [head].into_iter().chain(rows).map(cells).collect()
    }

    /// What the left-out faults need, if there are any.
    pub(crate) fn rest(&self) -> Option<String> {
        let (slow, waiting) = (self.too_slow, self.total().left_out.saturating_sub(self.too_slow));
        let time = match self.rest_s < 100.0 {
            true => format!("{:.0} s", self.rest_s.ceil()),
            false => format!("{:.0} min", (self.rest_s / 60.0).ceil()),
        };
        let parts = [
            (waiting > 0).then(|| format!("{waiting} would need about {time} more")),
            (slow > 0).then(|| format!("{slow} would need a longer --max-delay")),
        ];
        let parts = parts.into_iter().flatten().reduce(|all, part| format!("{all}, and {part}"))?;
        Some(format!("Of those left out, {parts}."))
    }

    /// The table and what the rest needs, for a terminal.
    pub fn lines(&self) -> Vec<String> {
        let line = |row: &Vec<String>| {
            row[1..].iter().fold(format!("{:18}", row[0]), |line, cell| format!("{line}{cell:>14}"))
        };
        self.rows().iter().filter(|_| !self.kinds.is_empty()).map(line).chain(self.rest()).collect()
    }
}
