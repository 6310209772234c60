//! Means with their confidence intervals.

use statrs::distribution::{ContinuousCDF, StudentsT};

/// A mean over runs, with its 95 % confidence interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Mean {
    /// The mean.
    pub mean: f64,
    /// Half of the interval's width (Student 1908). `None` for fewer than two values.
    pub half: Option<f64>,
    /// The number of values.
    pub count: usize,
}

/// The upper end of a two-sided 95 % interval, as a quantile.
const QUANTILE: f64 = 0.975;

impl Mean {
    /// The mean of values. `None` if there are no values.
    pub fn of(values: impl IntoIterator<Item = f64>) -> Option<Mean> {
        let values: Vec<f64> = values.into_iter().filter(|value| value.is_finite()).collect();
        let count = values.len();
        if count == 0 {
            return None;
        }
        let mean = values.iter().sum::<f64>() / count as f64;
        let half = (count > 1).then(|| {
            let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
            let freedom = (count - 1) as f64;
            let deviation = (squares / freedom).sqrt();
            let student = StudentsT::new(0.0, 1.0, freedom).expect("two values have a degree of freedom");
            student.inverse_cdf(QUANTILE) * deviation / (count as f64).sqrt()
        });
        Some(Mean { mean, half, count })
    }

    /// The ends of the interval. Both are the mean if there is no interval.
    pub fn interval(&self) -> (f64, f64) {
        let half = self.half.unwrap_or(0.0);
        (self.mean - half, self.mean + half)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_confidence_interval_is_students() {
        let mean = Mean::of([1.0, 2.0, 3.0, 4.0, 5.0]).unwrap();
        assert_eq!((mean.mean, mean.count), (3.0, 5));
        // t(4) = 2.776, s = 1.5811, √5 = 2.2361.
        assert!((mean.half.unwrap() - 1.9629).abs() < 1e-3, "{mean:?}");
        assert_eq!(Mean::of([7.0]).unwrap().half, None);
        assert_eq!(Mean::of([f64::NAN]), None);
    }

    #[test]
    fn the_quantile_matches_the_published_table() {
        for (count, expected) in [(2, 12.706), (30, 2.045), (100, 1.984), (100_000, 1.960)] {
            // Values of 1 and -1 in turn have the standard error 1 / √(count - 1).
            let mean = Mean::of([1.0, -1.0].into_iter().cycle().take(count)).unwrap();
            let quantile = mean.half.unwrap() * ((count - 1) as f64).sqrt();
            assert!((quantile - expected).abs() < 1e-3, "{count} values: {quantile}");
        }
    }
}
