//! at-most: something occurs no more often than the scenario allows.

use tribunal_contract::{Span, Time};

use crate::{Property, Violation};

/// A bound, and the occurrences so far. Times count from the start of the workload.
#[derive(Clone, Debug)]
pub struct Bound {
    allowed: u64,
    from: Option<Span>,
    until: Option<Span>,
    count: u64,
}

impl Bound {
    /// A bound on the occurrences in a period.
    pub fn new(allowed: u64, from: Option<Span>, until: Option<Span>) -> Bound {
        Bound { allowed, from, until, count: 0 }
    }

    /// Counts occurrences if they are within the period.
    #[inline]
    pub fn note(&mut self, at: Span, times: u64) {
        if self.from.is_none_or(|from| from <= at) && self.until.is_none_or(|until| at < until) {
            self.count += times;
        }
    }

    /// Takes a figure of the whole run as the count.
    pub fn set_total(&mut self, count: u64) {
        self.count = count;
    }

    /// The violation, if the bound is exceeded. `describe` says what has occurred so often.
    pub fn finish(&self, at: Time, describe: impl FnOnce(u64) -> String) -> Option<Violation> {
        (self.count > self.allowed).then(|| {
            let detail = format!("{}, and the scenario allows {}", describe(self.count), self.allowed);
            Violation::new(Property::AtMost, None, at, detail)
        })
    }
}
