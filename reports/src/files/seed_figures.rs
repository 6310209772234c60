//! The key figures of a scenario over several seeds.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_contract::StableSort;

use crate::files::key_figures::{FIGURES, Figure, Kind, Severity, lines_of_parts, sort_worst_first};
use crate::words::count;
use crate::{KeyFigures, Scope, thousands};

/// The key figures of a scenario's runs.
#[derive(Clone, Debug, Default)]
pub struct SeedFigures {
    scope: Scope,
    /// That of the worst run.
    severity: Severity,
    /// The figures of each topic and group, if the runs have several.
    parts: BTreeMap<Scope, SeedFigures>,
    acknowledged: u64,
    first: Option<KeyFigures>,
    /// Each seed, with its value of each figure. NaN stands for none, which keeps millions of runs small.
    runs: Vec<(u64, [f64; FIGURES.len()])>,
}

#[derive(Serialize)]
struct Spread {
    median: f64,
    worst: f64,
    worst_seed: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    total: Option<u64>,
}

impl SeedFigures {
    /// Adds a run.
    pub fn add(&mut self, seed: u64, run: &KeyFigures) {
        self.first.get_or_insert_with(|| run.clone());
        self.acknowledged += run.acknowledged;
        self.severity = self.severity.max(run.severity());
        self.runs.push((seed, FIGURES.map(|figure| figure.value(run, &self.scope).unwrap_or(f64::NAN))));
        for scope in run.distinct_parts() {
            let Some(own) = run.of(&scope) else { continue };
            self.parts
                .entry(scope.clone())
                .or_insert_with(|| SeedFigures { scope, ..SeedFigures::default() })
                .add(seed, &own);
        }
    }

    fn spreads(&self) -> impl Iterator<Item = (&'static Figure, Spread)> {
        FIGURES.iter().enumerate().filter_map(|(place, figure)| {
            let values = || self.runs.iter().map(|(_, values)| values[place]).filter(|value| !value.is_nan());
            let [least, median, most] = range_and_median(values())?;
            let worst = if figure.kind == Kind::Share { least } else { most };
            let (seed, _) = self.runs.iter().find(|(_, values)| values[place] == worst)?;
            let total = matches!(figure.kind, Kind::Records | Kind::Rare).then(|| values().sum::<f64>() as u64);
            Some((figure, Spread { median, worst, worst_seed: format!("{seed:#x}"), total }))
        })
    }

    /// The totals of records, and then the median and the worst of each other figure. The worst topics and groups follow.
    pub fn lines(&self) -> Vec<String> {
        if self.runs.len() < 2 {
            return self.first.iter().flat_map(KeyFigures::lines).collect();
        }
        let seeds = count(self.runs.len() as u64, "seed");
        let mut totals = format!("over {seeds}: acknowledged {}", thousands(self.acknowledged));
        let mut spreads = Vec::new();
        for (figure, Spread { median, worst, worst_seed, total }) in self.spreads() {
            if let Some(total) = total
                && (figure.kind == Kind::Records || total > 0)
            {
                totals += &format!(" · {} {}", figure.name, thousands(total));
            }
            // A count that is zero in every run has no spread to show.
            if total != Some(0) {
                let (median, worst) = (figure.shown(median), figure.shown(worst));
                spreads.push(format!("{:<14}  median {median:>7}  worst {worst:>7}  (seed {worst_seed})", figure.name));
            }
        }
        let mut lines = vec![totals];
        lines.extend(spreads);
        let unknown_losses = self.runs.iter().filter(|(_, [lost, ..])| lost.is_nan()).count() as u64;
        if unknown_losses > 0 {
            lines.push(format!("the losses of {} without final reads are unknown", count(unknown_losses, "run")));
        }
        let mut parts = Vec::from_iter(self.parts.keys().cloned());
        sort_worst_first(&mut parts, |scope| self.parts[scope].severity);
        lines.extend(lines_of_parts(&parts, |scope| self.parts[scope].line_of_part()));
        lines
    }

    /// The figures of a topic or a group on one line: the totals of records, and the median and the worst of the others.
    fn line_of_part(&self) -> String {
        let mut texts = Vec::new();
        if !self.scope.is_group() {
            texts.push(format!("acknowledged {}", thousands(self.acknowledged)));
        }
        for (figure, Spread { median, worst, total, .. }) in self.spreads() {
            match total {
                Some(0) if figure.kind == Kind::Rare => {}
                Some(total) => texts.push(format!("{} {}", figure.name, thousands(total))),
                None => texts.push(format!("{} {} (worst {})", figure.name, figure.shown(median), figure.shown(worst))),
            }
        }
        texts.join(" · ")
    }

    /// The figures of each group or else of each topic, by name.
    fn parts_by_name(&self, of_groups: bool) -> BTreeMap<&str, &SeedFigures> {
        let own = self.parts.iter().filter(|(scope, _)| scope.is_group() == of_groups);
        own.map(|(scope, figures)| (scope.columns()[1], figures)).collect()
    }
}

impl Serialize for SeedFigures {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap;
        let mut map = serializer.serialize_map(None)?;
        if !self.scope.is_group() {
            map.serialize_entry("acknowledged", &self.acknowledged)?;
        }
        self.spreads().try_for_each(|(figure, spread)| map.serialize_entry(figure.key, &spread))?;
        if !self.parts.is_empty() {
            map.serialize_entry("topics", &self.parts_by_name(false))?;
            map.serialize_entry("groups", &self.parts_by_name(true))?;
        }
        map.end()
    }
}

/// The least value, the median and the greatest. Of two middle values the median is the lower one, so that a run has had it.
pub fn range_and_median(values: impl Iterator<Item = f64>) -> Option<[f64; 3]> {
    let mut values: Vec<f64> = values.filter(|value| value.is_finite()).collect();
    values.stable_sort_by(f64::total_cmp);
    let last = values.len().checked_sub(1)?;
    Some([0, last / 2, last].map(|place| values[place]))
}
