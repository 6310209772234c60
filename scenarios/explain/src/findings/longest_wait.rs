//! Explains the longest wait of a run that has passed, with the steps that a missed objective would get.

use tribunal_contract::Span;
use tribunal_model::{Measure, Measured, Objective, Violation, Wait, Waits};
use tribunal_reports::Finding;
use tribunal_reports::words::duration;

use crate::evidence::{Failure, Measures};
use crate::finished_run::FinishedRun;
use crate::scope::{AFTERMATH, Class};

/// A shorter wait needs no explanation.
const SHORTEST: Span = Span::from_secs(1);

impl Measures {
    /// Adds the run's longest wait to the missed objectives, as if its limit were zero, so that it can be explained like one.
    /// Returns the violation that stands for it, or `None` if no wait was long.
    pub fn add_longest_wait(&mut self) -> Option<Violation> {
        let (measure, wait) = longest_wait(self.waits.as_ref()?)?;
        if wait.length < SHORTEST {
            return None;
        }
        let violation =
            Violation::new(measure.property(), Some(wait.partition), wait.since + wait.length, String::new());
        self.missed.push(Measured {
            onset: wait.since,
            objective: Objective { measure, allowed: 0, focus: Default::default() },
            longest_wait: Some(wait),
            cases: 1,
            value: wait.length.0,
            series: Default::default(),
            violation: Some(violation.clone()),
        });
        Some(violation)
    }
}

/// The longest write outage, or the longest consumer stall if that is clearly longer. Consumers also wait during an outage.
fn longest_wait(waits: &Waits) -> Option<(Measure, Wait)> {
    let outage_length = waits.outage.map_or(Span::ZERO, |outage| outage.length);
    match waits.stall {
        Some(stall) if stall.length > outage_length + AFTERMATH => Some((Measure::Delivery(100), stall)),
        _ => Some((Measure::Outage, waits.outage?)),
    }
}

impl FinishedRun<'_> {
    /// The finding for the violation that [`Measures::add_longest_wait`] has returned.
    pub fn longest_wait_finding(&self, wait: &Violation) -> Option<Finding> {
        let scope = self.scope(Failure { violation: wait, detail: "", chain: &[], event: None }, true);
        let place = self.place(wait.partition?);
        let length = duration(Span(self.missed(wait)?.value).as_secs_f64());
        let harm = if scope.class == Class::WriteWait {
            format!("the longest outage: {place} acknowledged no write for {length}")
        } else {
            format!("the longest consumer stall: a record of {place} waited for {length}")
        };
        let (steps, settings) = self.steps(&scope, None, &[]);
        Some(Finding { harm, steps, settings, partition: Some(place), ..Finding::default() })
    }
}
