//! The runs of a failure with several seeds.

use std::sync::Arc;

use tribunal_explain::Harm;

use crate::figures::{FIGURES, Figure};
use crate::run::{Run, longest_wait};

/// The runs of one cluster in one failure.
#[derive(Clone, Default)]
pub(crate) struct Runs(pub(crate) Vec<Arc<Run>>);

impl Runs {
    pub(crate) fn seeds(&self) -> Vec<u64> {
        self.0.iter().map(|run| run.seed()).collect()
    }

    /// The number of runs with this stop.
    pub(crate) fn stops(&self, harm: Harm) -> usize {
        self.0.iter().filter(|run| run.stops.contains(&harm)).count()
    }

    pub(crate) fn most(&self, value: impl Fn(&Run) -> f64) -> f64 {
        self.0.iter().map(|run| value(run)).fold(0.0, f64::max)
    }

    pub(crate) fn longest_wait(&self) -> f64 {
        self.most(|run| longest_wait(&run.measured.figures))
    }

    /// The run with the most lost records, and then with the longest wait.
    pub(crate) fn worst(&self) -> Option<&Arc<Run>> {
        self.0.iter().max_by_key(|run| (run.measured.figures.lost, (longest_wait(&run.measured.figures) * 1e6) as u64))
    }

    /// The run with the most of a harm.
    pub(crate) fn worst_in(&self, harm: Harm) -> Option<&Arc<Run>> {
        match FIGURES.iter().find(|figure| figure.harm == harm && harm != Harm::LongWait) {
            Some(figure) => self.0.iter().max_by_key(|run| figure.value(run) as u64),
            None => self.worst(),
        }
    }

    /// Whether another run's figure is clearly worse than that of each of these runs.
    pub(crate) fn is_exceeded(&self, figure: &Figure, run: &Run) -> bool {
        self.0.iter().any(|own| own.measured.figures.acknowledged > 0)
            && figure.value(run) > self.most(|own| figure.limit(own))
    }
}
