//! The cases that excuses have covered, in a run and in a hunt.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::fault_coverage::FaultCoverage;
use crate::hunt::HuntRecord;
use crate::words::count;
use crate::{ReportError, thousands};

/// The cases of one property that an excuse has covered in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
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

/// The key `excuses` of `hunt.json`: the use of each excuse, by shard. Released programs build [`HuntRecord`] by its fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HuntExcuses {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    excuses: BTreeMap<String, BTreeMap<String, Uses>>,
    /// The single faults of each shard of a library's hunt. They are here because [`HuntRecord`] cannot gain a field.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    single_faults: BTreeMap<String, FaultCoverage>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Uses {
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

impl HuntExcuses {
    /// Adds a run of a shard. Its records are ordered by excuse.
    pub fn add(&mut self, shard: &str, run: &[ExcuseRecord]) {
        for same in run.chunk_by(|a, b| a.excuse == b.excuse) {
            let uses = self.excuses.entry(shard.to_owned()).or_default().entry(same[0].excuse.clone()).or_default();
            uses.add(1, same.iter().map(|one| (&one.property, &one.cases)));
        }
    }

    /// Adds other shards. One that was done twice counts once.
    pub fn merge(&mut self, other: HuntExcuses) {
        self.excuses.extend(other.excuses);
        self.single_faults.extend(other.single_faults);
    }

    /// The single faults of a shard.
    #[doc(hidden)]
    pub fn coverage_of(&mut self, shard: &str) -> &mut FaultCoverage {
        self.single_faults.entry(shard.to_owned()).or_default()
    }

    /// Forgets the faults that a shard has left out, if another one of the record has continued it and counts them.
    #[doc(hidden)]
    pub fn join_continued(&mut self, hunt: &HuntRecord) {
        for (name, shard) in &hunt.shards {
            let mut later = hunt.shards.values().filter(|other| other.from > shard.from);
            if later.any(|other| (other.from, other.part, other.parts) == (shard.done_until, shard.part, shard.parts)) {
                self.single_faults.entry(name.clone()).and_modify(|own| *own = own.tried());
            }
        }
    }

    /// Those of all shards.
    #[doc(hidden)]
    pub fn coverage(&self) -> FaultCoverage {
        let mut all = FaultCoverage::default();
        self.single_faults.values().for_each(|one| all.merge(one.clone()));
        all
    }

    /// For each excuse that was used: its name, and its share of the cases of the properties that it has excused.
    pub fn shares(&self, hunt: &HuntRecord) -> Vec<(&str, String)> {
        let mut sums = BTreeMap::<&str, Uses>::new();
        for (excuse, uses) in self.excuses.values().flatten() {
            sums.entry(excuse).or_default().add(uses.runs, uses.cases.iter());
        }
        let properties = hunt.properties();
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

    /// The whole of `hunt.json`.
    pub fn with<'h>(&'h self, hunt: &'h HuntRecord) -> impl Serialize + 'h {
        #[derive(Serialize)]
        struct Whole<'h> {
            #[serde(flatten)]
            hunt: &'h HuntRecord,
            #[serde(flatten)]
            excuses: &'h HuntExcuses,
        }
        Whole { hunt, excuses: self }
    }

    /// Reads them from `hunt.json`.
    ///
    /// # Errors
    /// As [`HuntRecord::read`].
    pub fn read(path: &Path) -> Result<HuntExcuses, ReportError> {
        crate::hunt::read_part(path)
    }
}
