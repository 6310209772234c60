//! The result of an objective: its value over the run and over time, and its miss.

use tribunal_contract::{Span, Time};

use super::samples::{Sample, Selection, Source};
use super::{Measure, Measured, Objective, PROMPT, Reader, Wait};
use crate::{Entity, Names, Subject, Violation};

/// The most points of a measure over time.
const POINTS: u64 = 160;

impl Objective {
    /// Compares the samples of a run with the objective.
    pub(super) fn measured(&self, samples: &Selection<'_>, longest_wait: Option<Wait>, names: &Names) -> Measured {
        let mut all = Vec::from_iter(samples.iter());
        all.sort_unstable();
        let value = self.measure.of(&all);
        let is_missed = if self.measure.is_least() { value < self.allowed } else { value > self.allowed };
        let worst = self.measure.worst_of(&all);
        let violation = match (worst, samples.worst()) {
            (Some(worst), Some(whose)) if is_missed => Some(self.miss(value, worst, &whose.source, names)),
            _ => None,
        };
        let onset = worst.map_or(Time(0), |worst| self.measure.onset(&all, worst));
        Measured {
            objective: self.clone(),
            cases: all.len() as u64,
            value,
            series: self.measure.series(&all),
            onset,
            longest_wait,
            violation,
        }
    }

    /// The violation of a run whose measure is `value`. `worst` gives its time, and `whose` its partition or reader.
    fn miss(&self, value: u64, worst: Sample, whose: &Source, names: &Names) -> Violation {
        let measure = self.measure;
        let (value, unit) = measure.shown(value);
        let (allowed, _) = measure.shown(self.allowed);
        let bound = if measure.is_least() { "at least" } else { "at most" };
        let detail = format!(
            "{}: measured {value} {unit}, allowed {bound} {allowed} {unit}; worst at {} s{}",
            self.name(),
            names.seconds(worst.at),
            whose.place(names)
        );
        // The fault that causes a wait may come after its start.
        let waited = match measure {
            Measure::Availability => PROMPT,
            Measure::Lag => Span::ZERO,
            _ => Span(worst.value),
        };
        let subjects = match &whose.reader {
            Some(Reader::Group(group)) => vec![Subject::of(Entity::Group(group.clone()))],
            Some(Reader::Alone(_)) | None => Vec::new(),
        };
        Violation { subjects, ..Violation::new(measure.property(), whose.partition, worst.at + waited, detail) }
    }
}

impl Measure {
    /// Whether an objective gives the least value, and not the greatest.
    fn is_least(self) -> bool {
        self == Measure::Availability
    }

    /// The measure in each slice of the time that the samples cover. They are ordered by time.
    fn series(self, all: &[Sample]) -> Vec<(Time, u64)> {
        let width = all.first().zip(all.last()).map_or(0, |(first, last)| last.at.since(first.at).0 / POINTS) + 1;
        let slices = all.chunk_by(|a, b| a.at.0 / width == b.at.0 / width);
        slices.map(|slice| (slice[0].at, self.of(slice))).collect()
    }

    /// The greatest sample. For availability it is the first of the longest row of sends that were not prompt.
    fn worst_of(self, all: &[Sample]) -> Option<Sample> {
        if !self.is_least() {
            return all.iter().copied().max_by_key(|sample| sample.value);
        }
        let rows = all.chunk_by(|a, b| a.value == b.value);
        rows.max_by_key(|row| (row[0].value == 0, row.len())).map(|row| row[0])
    }

    /// When the worst sample began to build up. A lag does so from the last time at which it was at most a twentieth of that.
    fn onset(self, all: &[Sample], worst: Sample) -> Time {
        if self != Measure::Lag {
            return worst.at;
        }
        let last_small = all.iter().rfind(|sample| sample.at < worst.at && sample.value <= worst.value / 20);
        last_small.unwrap_or(&all[0]).at
    }
}

impl Source {
    /// The end of a sentence that names the partition, the topic or the reader. Empty if none is known.
    fn place(&self, names: &Names) -> String {
        match (self.partition, &self.reader) {
            (Some(id), _) if id.partition >= 0 => format!(" on {}", names.of_partition(id)),
            (Some(id), _) => names.of_topic(id).map_or(String::new(), |topic| format!(" on {topic}")),
            (None, Some(Reader::Group(group))) => format!(" in group {group}"),
            (None, Some(Reader::Alone(node))) => format!(" for {}", names.of_node(*node)),
            (None, None) => String::new(),
        }
    }
}
