//! The bins in which all series over time are counted.

/// Equal parts of a run's time, from the workload's zero to the end of the run.
#[derive(Clone, Copy, Debug, PartialEq)]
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

    /// The bin of a time. Times outside the run count to the first or the last bin.
    pub fn of_time(&self, time_s: f64) -> usize {
        // 4.6 / 0.2 is a little less than 23, but a time at a boundary belongs to the bin that begins there.
        ((time_s / self.width_s + 1e-9).floor().max(0.0) as usize).min(self.count - 1)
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

#[cfg(test)]
mod tests {
    use super::*;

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
