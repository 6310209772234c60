//! The cases that excuses have covered in a hunt.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::HuntRecord;
use crate::words::count;
use crate::{ExcuseRecord, PropertyRecord, thousands};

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

    /// Says how many cases were excused, out of all cases of the properties that the excuse has covered.
    fn describe_share(&self, properties: &[PropertyRecord]) -> String {
        let excused = self.cases.values().copied().fold(0, u64::saturating_add);
        let covered = properties.iter().filter(|record| self.cases.contains_key(&record.property));
        let checked = covered.map(|record| record.cases).fold(0, u64::saturating_add);
        // The share must be defined, and at most 100 %.
        let total = checked.max(excused).max(1);
        let percent = excused as f64 * 100.0 / total as f64;
        let share = if percent < 0.01 { "under 0.01".to_owned() } else { format!("{percent:.2}") };
        format!("{} of {} ({share}%), in {}", thousands(excused), count(total, "case"), count(self.runs, "run"))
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
        sums.into_iter().map(|(excuse, uses)| (excuse, uses.describe_share(&properties))).collect()
    }
}
