//! The keys that `error_handler`, `retry_topics` and `outbox` share: how often and how soon something is tried again.

use tribunal_contract::Span;
use tribunal_patterns::BackOff;

use crate::syntax::keys::Visitor;

/// The attempts after the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retries {
    /// Their number.
    pub count: u32,
    /// The wait before the first of them.
    pub backoff: Span,
    /// What each wait is of the one before.
    pub multiplier: u32,
    /// The longest wait.
    pub backoff_max: Span,
}

impl Default for Retries {
    fn default() -> Retries {
        Retries { count: 2, backoff: Span::from_millis(100), multiplier: 2, backoff_max: Span::from_secs(1) }
    }
}

impl Retries {
    /// The waits between attempts.
    pub fn back_off(&self) -> BackOff {
        BackOff::exponential(self.backoff, self.multiplier.saturating_mul(100), self.backoff_max, self.count)
    }

    /// The wait before each attempt after the first.
    pub fn waits(&self) -> Vec<Span> {
        (1..).map_while(|retry| self.back_off().delay(retry)).collect()
    }

    pub(crate) fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("retries", "Number of attempts after the first.", &mut self.count);
        v.key("backoff", "Wait before the second attempt.", &mut self.backoff);
        v.key(
            "multiplier",
            "Each further wait is so many times the one before; 1 for a fixed back-off.",
            &mut self.multiplier,
        );
        v.key("backoff_max", "Longest wait between attempts.", &mut self.backoff_max);
    }
}
