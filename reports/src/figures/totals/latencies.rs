//! A distribution of latencies that takes memory only for the values that occur.
//!
//! An HDR histogram would take tens of kilobytes for each topic and bin, however few its values.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use super::Frame;

/// Shorter lists of values are not worth compacting.
const LEAST_COMPACTED: usize = 128;

/// Latencies to the microsecond, or to three digits. Their maximum and their mean are exact.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Latencies {
    /// Microseconds, each with the number of its operations. A value may occur several times until it is compacted.
    counts: Vec<(u64, u64)>,
    sum_ms: f64,
    max_ms: f64,
}

impl Latencies {
    /// Adds the latency of one operation.
    pub(super) fn add(&mut self, latency_ms: f64, frame: &Frame) {
        let micros = (latency_ms * 1e3 + 0.5) as u64;
        self.push(if frame.is_rounded { three_digits(micros) } else { micros }, 1);
        self.sum_ms += latency_ms;
        self.max_ms = self.max_ms.max(latency_ms);
    }

    /// Adds all latencies of another distribution.
    pub(crate) fn merge(&mut self, other: &Latencies) {
        for &(micros, count) in &other.counts {
            self.push(micros, count);
        }
        self.sum_ms += other.sum_ms;
        self.max_ms = self.max_ms.max(other.max_ms);
    }

    fn push(&mut self, micros: u64, count: u64) {
        let is_full = self.counts.len() == self.counts.capacity();
        if is_full && self.counts.len() >= LEAST_COMPACTED {
            self.compact();
            // With room for as many values again, each value is sorted only a few times.
            self.counts.reserve_exact(self.counts.len());
        }
        self.counts.push((micros, count));
    }

    /// Sorts the values, and counts equal ones together.
    fn compact(&mut self) {
        self.counts.sort_unstable_by_key(|(micros, _)| *micros);
        self.counts.dedup_by(|(later, more), (earlier, count)| {
            if later == earlier {
                *count += *more;
            }
            later == earlier
        });
    }

    /// Milliseconds, each with the number of its operations. A value may occur several times.
    pub(crate) fn values_ms(&self) -> impl Iterator<Item = (f64, u64)> {
        self.counts.iter().map(|&(micros, count)| (micros as f64 / 1e3, count))
    }

    /// The number of operations.
    pub(crate) fn count(&self) -> u64 {
        self.counts.iter().map(|(_, count)| count).sum()
    }

    /// The mean in milliseconds. 0 without operations.
    pub(crate) fn mean_ms(&self) -> f64 {
        self.sum_ms / self.count().max(1) as f64
    }

    /// The milliseconds at each of these quantiles, by the rank that the key figures use. 0 without operations.
    pub(crate) fn quantiles_ms<const N: usize>(&mut self, quantiles: [f64; N]) -> [f64; N] {
        self.compact();
        let count = self.count();
        quantiles.map(|quantile| {
            let rank = (count * (quantile * 1e3).round() as u64).div_ceil(1_000);
            // Rounding may have moved a value past the maximum.
            if rank == count { self.max_ms } else { self.at_rank_ms(rank).min(self.max_ms) }
        })
    }

    /// The value with a rank, from 1, in milliseconds. The values must be sorted.
    fn at_rank_ms(&self, rank: u64) -> f64 {
        let mut so_far = 0;
        for &(micros, count) in &self.counts {
            so_far += count;
            if so_far >= rank {
                return micros as f64 / 1e3;
            }
        }
        self.max_ms
    }

    /// The latencies as a histogram of microseconds, exact to three digits.
    pub(crate) fn histogram(&self) -> Histogram<u64> {
        let mut histogram = Histogram::new(3).expect("three digits are a valid precision");
        for &(micros, count) in &self.counts {
            // The histogram grows on demand, so recording a value cannot fail.
            let _ = histogram.record_n(micros, count);
        }
        histogram
    }
}

/// A number rounded to three significant digits.
fn three_digits(number: u64) -> u64 {
    let surplus_digits = number.max(1).ilog10().saturating_sub(2);
    let unit = 10u64.pow(surplus_digits);
    number.saturating_add(unit / 2) / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::bins::Bins;

    #[test]
    fn rounded_latencies_keep_three_digits_and_their_peak() {
        let frame = Frame { bins: Bins::of(1.0), length_s: 1.0, clients: 1, is_rounded: true, available_within_s: 0.5 };
        let mut latencies = Latencies::default();
        for micros in (1..=54_321).rev() {
            latencies.add(f64::from(micros) / 1e3, &frame);
        }
        assert_eq!(latencies.quantiles_ms([0.5, 0.99, 1.0]), [27.2, 53.8, 54.321]);
        assert_eq!(latencies.count(), 54_321);
        assert!(latencies.counts.len() < 2_400);
    }
}
