//! Slows down a broker or a consumer that repeats a request without a pause.
//!
//! Kafka does that with transaction markers that are refused, and with the quorum's fetches while there is no leader. It also
//! responds at once to a consumer that waits behind an open transaction in an earlier segment. A thousand
//! such requests per simulated second would take most of a run's real time. A later response is one that any network may give.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use tribunal_sim::stable_hash;

/// The number of earlier exchanges with which one is compared, and the repeats in a row that get no delay.
const REMEMBERED: usize = 8;
/// The further repeats without a delay for a consumer, which may also just have a short `fetch.max.wait.ms`.
const FREE_FOR_CONSUMER: usize = 1_000;
const LONGEST_DELAY: Duration = Duration::from_millis(100);
/// A repeat after this time has had a pause.
const PAUSE: Duration = Duration::from_millis(150);
/// A longer exchange carries records, so it is no refusal.
const MOST_BYTES: usize = 4_096;

/// The last exchanges of one connection.
#[derive(Default)]
pub struct Retries {
    hashes: VecDeque<u64>,
    last: Option<Instant>,
    repeats: usize,
    free: usize,
}

impl Retries {
    /// A tracker for a consumer, which gets more repeats without a delay, as it may have a short `fetch.max.wait.ms`.
    pub fn of_consumer() -> Retries {
        Retries { free: FREE_FOR_CONSUMER, ..Retries::default() }
    }

    /// The delay of a response. It grows while the same requests get the same responses.
    pub fn delay(&mut self, request: &[u8], response: &[u8], now: Instant) -> Option<Duration> {
        let is_prompt = self.last.replace(now).is_some_and(|last| now - last < PAUSE);
        // The correlation id ends at these positions.
        let bodies = (request.len() + response.len() <= MOST_BYTES).then(|| (request.get(8..), response.get(4..)));
        let hash = stable_hash(&bodies);
        self.repeats = if is_prompt && bodies.is_some() && self.hashes.contains(&hash) { self.repeats + 1 } else { 0 };
        self.hashes.push_front(hash);
        self.hashes.truncate(REMEMBERED);
        let doublings = self.repeats.checked_sub(REMEMBERED + self.free)?;
        Some(Duration::from_millis(1 << doublings.min(10)).min(LONGEST_DELAY))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_consumer_is_delayed_only_after_many_repeats() {
        let (mut retries, now) = (Retries::of_consumer(), Instant::now());
        assert_eq!((0..2_000).position(|_| retries.delay(&[0; 9], &[0; 5], now).is_some()), Some(1_008));
    }

    #[test]
    fn only_prompt_repeats_with_the_same_response_are_delayed() {
        let last_delay = |interval: Duration, response: fn(u8) -> u8| {
            let (mut retries, start, mut delay) = (Retries::default(), Instant::now(), None);
            for n in 0..20 {
                delay = retries.delay(
                    &[0, 27, 0, 1, 0, 0, 0, n, 7],
                    &[0, 0, 0, n, response(n)],
                    start + interval * n.into(),
                );
            }
            delay
        };
        assert_eq!(last_delay(PAUSE / 2, |_| 6), Some(LONGEST_DELAY));
        assert_eq!(last_delay(PAUSE / 2, |n| n), None);
        assert_eq!(last_delay(PAUSE, |_| 6), None);
    }
}
