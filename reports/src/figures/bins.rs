//! The bins in which all series over time are counted.

use serde::{Deserialize, Serialize};

/// Equal parts of a run's time, from the workload's zero to the end of the run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Bins {
    /// The length of each, in seconds.
    pub width_s: f64,
    /// The number of bins.
    pub count: usize,
}

impl Bins {
    /// The largest number of bins.
    const MOST: f64 = 160.0;

    /// The bins of a run that ends at `end_s`: at most 160, of a round length.
    pub fn of(end_s: f64) -> Bins {
        let round = [0.05, 0.1, 0.2, 0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0];
        let end_s = end_s.max(0.05);
        let fits = |width: &f64| end_s / width <= Self::MOST;
        let width_s = round.into_iter().find(fits).unwrap_or_else(|| (end_s / Self::MOST / 60.0).ceil() * 60.0);
        Bins { width_s, count: (end_s / width_s).ceil().max(1.0) as usize }
    }

    /// Bins of this length for a run whose end is not known yet.
    pub(crate) fn endless(width_s: f64) -> Bins {
        Bins { width_s, count: u32::MAX as usize }
    }

    /// The bins of a run that ends at `end_s`: at most 160, each made of a whole number of these.
    pub(crate) fn ending_at(&self, end_s: f64) -> Bins {
        let factor = (end_s / self.width_s / Self::MOST).ceil().max(1.0);
        let width_s = self.width_s * factor;
        Bins { width_s, count: (end_s / width_s).ceil().max(1.0) as usize }
    }

    /// Whether bins from a file can be those of a run.
    pub(crate) fn are_sound(&self) -> bool {
        self.width_s > 0.0 && (1..=2 * Self::MOST as usize).contains(&self.count)
    }

    /// The bin of a time. Times outside the run count to the first or the last bin.
    pub fn of_time(&self, time_s: f64) -> usize {
        // 4.6 / 0.2 is a little less than 23, but a time at a boundary belongs to the bin that begins there.
        // The cast rounds down, and turns a negative number into 0.
        ((time_s / self.width_s + 1e-9) as usize).min(self.count - 1)
    }

    /// The beginning of a bin, in seconds.
    pub fn start_s(&self, bin: usize) -> f64 {
        bin as f64 * self.width_s
    }

    /// The middle of a bin, in seconds.
    pub(crate) fn middle_s(&self, bin: usize) -> f64 {
        (bin as f64 + 0.5) * self.width_s
    }
}

/// Moves values from narrow bins into those that [`Bins::ending_at`] has made of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Widening {
    pub(crate) from: Bins,
    pub(crate) to: Bins,
}

/// Values for some of the bins, in the order of the bins. A bin without a value takes no memory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Binned<T>(Vec<(u32, T)>);

impl<T> Default for Binned<T> {
    fn default() -> Binned<T> {
        Binned(Vec::new())
    }
}

impl<T> Binned<T> {
    /// The value of a bin, which begins as the default.
    #[inline]
    pub(crate) fn entry(&mut self, bin: usize) -> &mut T
    where
        T: Default,
    {
        let bin = bin as u32;
        // Nearly all values go into the newest bin, or begin the next one.
        let place = match self.0.last() {
            Some((last, _)) if *last == bin => Ok(self.0.len() - 1),
            Some((last, _)) if *last > bin => self.0.binary_search_by_key(&bin, |(own, _)| *own),
            _ => Err(self.0.len()),
        };
        if let Err(index) = place {
            self.0.insert(index, (bin, T::default()));
        }
        let (Ok(index) | Err(index)) = place;
        &mut self.0[index].1
    }

    /// Notes that something has this value from a bin on. No later bin may have a value yet.
    pub(crate) fn change_to(&mut self, bin: usize, value: T)
    where
        T: Default + PartialEq,
    {
        if self.0.last().is_none_or(|(_, last)| *last != value) {
            *self.entry(bin) = value;
        }
    }

    /// The bins that have a value, with their values.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &T)> + Clone {
        self.0.iter().map(|(bin, value)| (*bin as usize, value))
    }

    /// The values, in the order of their bins.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|(_, value)| value)
    }

    /// For each of the `bins`, the last value up to it. `None` before the first value.
    pub fn carried(&self, bins: Bins) -> impl Iterator<Item = Option<&T>> {
        let mut later = self.iter().peekable();
        let mut current = None;
        (0..bins.count).map(move |bin| {
            if let Some((_, value)) = later.next_if(|(next, _)| *next <= bin) {
                current = Some(value);
            }
            current
        })
    }

    /// For each of the `bins`, its value, or else the default.
    pub fn dense(&self, bins: Bins) -> Vec<T>
    where
        T: Clone + Default,
    {
        let mut all = vec![T::default(); bins.count];
        for (bin, value) in self.iter().take_while(|(bin, _)| *bin < bins.count) {
            all[bin] = value.clone();
        }
        all
    }

    /// Moves the values into wider bins. `merge` adds a value to the earlier one of the same bin.
    pub(crate) fn widen(&mut self, widening: Widening, merge: impl Fn(&mut T, &T)) {
        for (bin, _) in &mut self.0 {
            *bin = widening.to.of_time(widening.from.middle_s(*bin as usize)) as u32;
        }
        self.0.dedup_by(|(later_bin, later), (earlier_bin, earlier)| {
            let is_same_bin = later_bin == earlier_bin;
            if is_same_bin {
                merge(earlier, later);
            }
            is_same_bin
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wider_bins_keep_sums_and_carry_values() {
        let from = Bins::endless(1.0);
        let to = from.ending_at(400.0);
        assert_eq!(to, Bins { width_s: 3.0, count: 134 });
        let mut counts = Binned::<u64>::default();
        for bin in [7, 3, 5, 7, 999] {
            *counts.entry(bin) += 1;
        }
        counts.widen(Widening { from, to }, |sum, more| *sum += more);
        assert_eq!(Vec::from_iter(counts.iter()), [(1, &2), (2, &2), (133, &1)]);
        assert_eq!(Vec::from_iter(counts.carried(to).take(4)), [None, Some(&2), Some(&2), Some(&2)]);
    }

    #[test]
    fn bins_are_round_and_cover_the_run() {
        for end_s in [0.0, 0.3, 9.9, 30.0, 32.1, 90.0, 600.0, 86_400.0] {
            let bins = Bins::of(end_s);
            assert!(bins.count <= 160, "{end_s}: {bins:?}");
            assert!(bins.width_s * bins.count as f64 >= end_s, "{end_s}: {bins:?}");
            assert_eq!(bins.of_time(-1.0), 0);
            assert_eq!(bins.of_time(end_s + 1.0), bins.count - 1);
        }
        assert_eq!(Bins::of(32.1).width_s, 0.25);
        assert_eq!(Bins { width_s: 0.2, count: 160 }.of_time(4.6), 23);
    }
}
