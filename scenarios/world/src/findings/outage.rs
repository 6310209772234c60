//! Explains the longest wait of a run that has passed, with the steps that a missed objective would get.

use tribunal_contract::Span;
use tribunal_model::{Measure, Measured, Objective};
use tribunal_reports::Finding;
use tribunal_reports::words::duration;

use super::harm::Class;
use super::{AFTERMATH, Facts, Measures};
use crate::run::Violation;

const SHORTEST: Span = Span::from_secs(1);

impl Measures {
    /// Adds that wait to the missed objectives, and returns it.
    pub(crate) fn add_longest_wait(&mut self) -> Option<tribunal_model::Violation> {
        let waits = self.waits.as_ref()?;
        // Consumers also wait during an outage of writes.
        let stall =
            waits.stall.filter(|stall| stall.length > waits.outage.map_or(Span::ZERO, |own| own.length) + AFTERMATH);
        let (measure, wait) = stall
            .map(|stall| (Measure::Delivery(100), stall))
            .or(waits.outage.map(|outage| (Measure::Outage, outage)))
            .filter(|(_, wait)| wait.length >= SHORTEST)?;
        let (node, detail, cause, subjects, series) = Default::default();
        let found = tribunal_model::Violation {
            property: measure.property(),
            partition: Some(wait.partition),
            at: wait.since + wait.length,
            node,
            detail,
            cause,
            subjects,
        };
        let missed = Measured {
            onset: wait.since,
            objective: Objective { measure, allowed: 0 },
            cases: 1,
            value: wait.length.0,
            series,
            violation: Some(found.clone()),
        };
        self.missed.push(missed);
        Some(found)
    }
}

impl Facts<'_> {
    pub(crate) fn outage(&self, wait: &tribunal_model::Violation) -> Option<Finding> {
        let told = Violation::new(wait.property, String::new(), 0);
        let (scoped, mut finding) = (self.scope(wait, &told), Finding::default());
        let (place, length) = (self.place(wait.partition?), duration(Span(self.missed(wait)?.value).as_secs_f64()));
        finding.harm = match scoped.class {
            Class::WriteWait => format!("the longest outage: {place} acknowledged no write for {length}"),
            _ => format!("the longest consumer stall: a record of {place} waited for {length}"),
        };
        (finding.steps, finding.settings) = self.steps(&scoped, None);
        finding.partition = Some(place);
        Some(finding)
    }
}
