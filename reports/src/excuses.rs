//! The cases that excuses have covered, in a run and in a hunt.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::hunt::HuntRecord;
use crate::thousands;
use crate::words::count;

/// The cases of one property that an excuse has covered in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcuseRecord {
    /// The excuse's name.
    pub excuse: String,
    /// The property's name.
    pub property: String,
    /// The number of cases.
    pub cases: u64,
    /// The event that covered the first case.
    pub event: String,
}

impl ExcuseRecord {
    /// The cases of each excuse on one line, if there are any.
    pub fn line(all: &[ExcuseRecord]) -> Option<String> {
        let mut sums = BTreeMap::<_, u64>::new();
        for one in all {
            let sum = sums.entry(&one.excuse).or_default();
            *sum = sum.saturating_add(one.cases);
        }
        let parts = Vec::from_iter(sums.into_iter().map(|(name, cases)| format!("{name} ×{}", thousands(cases))));
        (!parts.is_empty()).then(|| format!("excused cases: {}", parts.join(" · ")))
    }
}

/// The uses of one excuse in a shard of a hunt.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Uses {
    runs: u64,
    /// By property.
    cases: BTreeMap<String, u64>,
}

impl Uses {
    fn add<'p>(&mut self, runs: u64, cases: impl Iterator<Item = (&'p String, &'p u64)>) {
        self.runs = self.runs.saturating_add(runs);
        for (property, more) in cases {
            let sum = self.cases.entry(property.clone()).or_default();
            *sum = sum.saturating_add(*more);
        }
    }
}

impl HuntRecord {
    /// Notes the excused cases of a run of a shard. They must be ordered by excuse.
    pub fn note_excuses(&mut self, shard: &str, run: &[ExcuseRecord]) {
        for same in run.chunk_by(|a, b| a.excuse == b.excuse) {
            let uses = self.excuses.entry(shard.to_owned()).or_default().entry(same[0].excuse.clone()).or_default();
            uses.add(1, same.iter().map(|one| (&one.property, &one.cases)));
        }
    }

    /// For each excuse that was used: its name, and its share of the cases of the properties that it has excused.
    pub fn excused_shares(&self) -> Vec<(&str, String)> {
        let mut sums = BTreeMap::<&str, Uses>::new();
        for (excuse, uses) in self.excuses.values().flatten() {
            sums.entry(excuse).or_default().add(uses.runs, uses.cases.iter());
        }
        let properties = self.properties();
        Vec::from_iter(sums.into_iter().map(|(excuse, uses)| {
            let excused = uses.cases.values().copied().fold(0, u64::saturating_add);
            let own = properties.iter().filter(|one| uses.cases.contains_key(&one.property));
            let all = own.map(|one| one.cases).fold(0, u64::saturating_add).max(excused).max(1);
            let share = match excused as f64 * 100.0 / all as f64 {
                ..0.01 => "under 0.01".to_owned(),
                percent => format!("{percent:.2}"),
            };
            let (all, runs) = (count(all, "case"), count(uses.runs, "run"));
            (excuse, format!("{} of {all} ({share}%), in {runs}", thousands(excused)))
        }))
    }
}
