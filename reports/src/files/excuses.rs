//! The cases that excuses have covered in a run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::thousands;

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
