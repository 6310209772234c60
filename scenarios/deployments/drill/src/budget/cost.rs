//! The cost of one occurrence of a failure, however long it lasts.
//!
//! A failure of hours is not simulated for hours. If the cluster fails over, the rest of the failure costs nothing. If it does not, the
//! cost grows steadily once every timeout has expired, so two long runs give its slope.

use tribunal_contract::Span;

use super::meter::{Meter, Quiet, Sends, Unmeasured};
use crate::failures::Failure;

/// After this time of a failure, Kafka's default timeouts have all expired. The longest is `metadata.max.age.ms`, with five minutes.
const SETTLED: Span = Span::from_secs(360);

/// One occurrence of a failure.
pub(super) struct Case<'c> {
    pub(super) failure: &'c Failure,
    pub(super) lasts: Span,
    /// Where in the cycle of the timers it begins, from 0 to 1.
    pub(super) phase: f64,
    pub(super) seed: u64,
    /// What each topic does with this seed and no failure.
    pub(super) quiet: &'c [Option<Quiet>],
}

/// What one occurrence costs.
pub(super) struct Cost {
    /// The unavailable time of each topic, in seconds. It is 0 for a topic without sends.
    pub(super) of_topics_s: Vec<f64>,
    /// The length of the longest failure that has run, which may be shorter than the user's.
    pub(super) simulated: Span,
}

impl Case<'_> {
    pub(super) fn cost(&self, meter: &Meter<'_>) -> Result<Cost, Unmeasured> {
        let run = |lasts: Span| meter.failure(self.failure, lasts, self.phase, self.seed);
        let as_run = |sends: &[Sends], simulated: Span| Cost { of_topics_s: self.added_s(sends), simulated };
        let drill = meter.runner.drill;
        let usual = self.failure.usual_length(&drill.present.scenario, drill.pace).unwrap_or(self.lasts);

        // Up to this length, one run is shorter than the two that could replace it.
        if self.lasts <= usual.times(3) {
            return Ok(as_run(&run(self.lasts)?, self.lasts));
        }
        let (once, twice) = (run(usual)?, run(usual.times(2))?);
        if self.growth_s(meter, &once, &twice).iter().all(|growth_s| *growth_s == 0.0) {
            return Ok(as_run(&twice, usual.times(2)));
        }

        let shorter = SETTLED.max(usual);
        let longer = shorter.times(2);
        if self.lasts <= shorter + longer {
            return Ok(as_run(&run(self.lasts)?, self.lasts));
        }
        let (in_shorter, in_longer) = (run(shorter)?, run(longer)?);
        let further_steps = (self.lasts - longer).as_secs_f64() / (longer - shorter).as_secs_f64();
        let mut cost = as_run(&in_longer, longer);
        for (cost_s, growth_s) in cost.of_topics_s.iter_mut().zip(self.growth_s(meter, &in_shorter, &in_longer)) {
            *cost_s += growth_s * further_steps;
        }
        Ok(cost)
    }

    /// The unavailable time that a longer failure has cost each topic beyond a shorter one.
    fn growth_s(&self, meter: &Meter<'_>, shorter: &[Sends], longer: &[Sends]) -> Vec<f64> {
        let topics = meter.runner.drill.present.scenario.topics.iter().enumerate();
        let growths = topics.map(|(index, topic)| {
            self.quiet[index].map_or(0.0, |quiet| quiet.growth_s(shorter[index], longer[index], topic.partitions))
        });
        growths.collect()
    }

    /// The unavailable time that the failure has added to each topic in a run.
    fn added_s(&self, run: &[Sends]) -> Vec<f64> {
        self.quiet.iter().zip(run).map(|(quiet, sends)| quiet.map_or(0.0, |quiet| quiet.added_s(*sends))).collect()
    }
}
