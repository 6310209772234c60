//! Holds a service to a `within` that its user has chosen, also while an episode's input and faults keep coming.

use std::time::{Duration, Instant};

/// A time without progress that has ended, and was too long.
pub(super) struct Standstill {
    pub(super) began: Instant,
    pub(super) length: Duration,
    /// For each delivery, the inputs that have waited.
    pub(super) waiting: Vec<usize>,
}

pub(super) struct StandstillCheck {
    within: Duration,
    /// When the service last made progress or had nothing to do, and when it was last disturbed.
    progressed: Instant,
    disturbed: Instant,
    /// The present one, once it is too long.
    present: Option<Standstill>,
    pub(super) first: Option<Standstill>,
}

impl StandstillCheck {
    pub(super) fn new(within: Duration, now: Instant) -> StandstillCheck {
        StandstillCheck { within, progressed: now, disturbed: now, present: None, first: None }
    }

    /// Whether the limit has just been exceeded. A back-off that doubles can go on for as long as faults have held up the service.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        let held_up = self.disturbed - self.progressed;
        self.present.is_none() && now > self.disturbed + held_up + self.within
    }

    pub(super) fn note_disturbance(&mut self, at: Instant) {
        self.disturbed = self.disturbed.max(at);
    }

    pub(super) fn note_look(&mut self, now: Instant, has_progressed: bool, waiting: Vec<usize>) {
        if has_progressed || waiting.iter().all(|count| *count == 0) {
            let ended = self.present.take().map(|present| Standstill { length: now - present.began, ..present });
            self.first = self.first.take().or(ended);
            (self.progressed, self.disturbed) = (now, now);
        } else if self.is_due(now) {
            self.present = Some(Standstill { began: self.disturbed, length: Duration::ZERO, waiting });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_explains_only_its_own_length_again() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (fault, silence, expected) in [(0, 5, None), (0, 6, Some(7)), (10, 25, None), (10, 26, Some(17))] {
            let mut check = StandstillCheck::new(Duration::from_secs(5), start);
            check.note_disturbance(at(fault));
            check.note_look(at(silence), false, vec![1]);
            check.note_look(at(silence + 1), true, vec![0]);
            assert_eq!(check.first.map(|first| first.length.as_secs()), expected);
        }
    }
}
