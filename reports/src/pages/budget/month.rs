//! The figures of an error budget.
//!
//! Costs are *unavailable time*: a topic's unavailable sends, divided by its sends per second. Ten seconds in which a third of its
//! partitions are away are 3.3 s. That does not depend on the rate, and adds up over a month.

use serde::Serialize;

/// A mean, and the least and the most around it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Spread {
    /// The expected value.
    pub mean: f64,
    /// The lower end of the range.
    pub least: f64,
    /// The upper end of the range.
    pub most: f64,
}

impl Spread {
    /// That of equally likely values. `None` without a value.
    pub fn of(values: &[f64]) -> Option<Spread> {
        let least = values.iter().copied().reduce(f64::min)?;
        let most = values.iter().copied().reduce(f64::max)?;
        Some(Spread { mean: values.iter().sum::<f64>() / values.len() as f64, least, most })
    }

    /// Multiplies all three values by a factor that is not negative.
    pub fn times(self, factor: f64) -> Spread {
        Spread { mean: self.mean * factor, least: self.least * factor, most: self.most * factor }
    }

    fn plus(self, other: Spread) -> Spread {
        Spread { mean: self.mean + other.mean, least: self.least + other.least, most: self.most + other.most }
    }
}

/// The result of an error budget.
#[derive(Clone, Debug, Serialize)]
pub struct ErrorBudget {
    /// The scenario's name.
    pub scenario: String,
    /// The seeds of its runs, as `--seeds` takes them.
    pub seeds: String,
    /// The length of the month, in seconds.
    pub month_s: f64,
    /// The seconds within which a send must be acknowledged to be available.
    pub available_within_s: f64,
    /// The failures that the user expects.
    pub failures: Vec<BudgetFailure>,
    /// Every topic of the user, the worst first.
    pub topics: Vec<TopicBudget>,
    /// Why the figures may be too good, a sentence each. With one of these, no objective counts as met.
    pub gaps: Vec<String>,
    /// What the figures take for granted, a sentence each.
    pub assumptions: Vec<String>,
}

/// A failure that the user expects.
#[derive(Clone, Debug, Serialize)]
pub struct BudgetFailure {
    /// Its name, as `--only` takes it.
    pub failure: String,
    /// The mean number of its occurrences in a month.
    pub per_month: f64,
    /// The seconds for which it lasts. `None` if it is not counted.
    pub lasts_s: Option<f64>,
    /// What it hits, such as "any of 3 brokers". `None` if it is not counted.
    pub hits: Option<String>,
}

/// How a topic's month compares with its objective, from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// There is no objective.
    NoObjective,
    /// The whole range meets the objective.
    Met,
    /// The mean meets the objective, and the lower end of the range does not.
    MetOnAverage,
    /// What was counted meets the objective, but something was not counted.
    Inconclusive,
    /// The mean is below the objective.
    Missed,
}

/// The month of one topic.
#[derive(Clone, Debug, Serialize)]
pub struct TopicBudget {
    /// The topic's name.
    pub topic: String,
    /// The similar topic whose runs stand for it. `None` if it has run itself.
    pub measured_on: Option<String>,
    /// Its least availability, from 0 to 1.
    pub objective: Option<f64>,
    /// How it compares with that.
    pub result: Standing,
    /// `None` if the runs have no sends of it.
    #[serde(flatten)]
    pub month: Option<Month>,
}

/// The sums of a topic's month.
#[derive(Clone, Debug, Serialize)]
pub struct Month {
    /// The share of its sends that are available, from 0 to 1.
    pub availability: Spread,
    /// Its unavailable time in seconds.
    pub unavailable_s: Spread,
    /// The mean unavailable time, as a multiple of what the objective allows. `None` if that is nothing, or there is no objective.
    pub budget_used: Option<f64>,
    /// The parts of the unavailable time.
    pub costs: Vec<FailureCost>,
}

/// What one failure costs one topic.
#[derive(Clone, Debug, Serialize)]
pub struct FailureCost {
    /// The failure's name, as `--only` takes it, or `no-failure` for the sends that are unavailable without one.
    pub failure: String,
    /// The unavailable time of one occurrence, in seconds. `None` for `no-failure`.
    pub each_s: Option<Spread>,
    /// The unavailable time in a month, in seconds.
    pub unavailable_s: Spread,
    /// Its part of the topic's mean unavailable time, from 0 to 1. [`Month::of`] computes it.
    share: f64,
}

impl FailureCost {
    /// The cost of a failure that occurs so many times in a month.
    pub fn of_failure(failure: &str, each_s: Spread, per_month: f64) -> FailureCost {
        FailureCost {
            failure: failure.to_owned(),
            each_s: Some(each_s),
            unavailable_s: each_s.times(per_month),
            share: 0.0,
        }
    }

    /// The cost of the sends that are unavailable even without a failure.
    pub fn without_failure(unavailable_s: Spread) -> FailureCost {
        FailureCost { failure: "no-failure".to_owned(), each_s: None, unavailable_s, share: 0.0 }
    }

    /// Its part of the topic's mean unavailable time, from 0 to 1.
    pub(super) fn share(&self) -> f64 {
        self.share
    }
}

impl Month {
    /// Adds up the costs in a month of `month_s` seconds. The range is that of all failures at their best and at their worst.
    pub fn of(mut costs: Vec<FailureCost>, month_s: f64, objective: Option<f64>) -> Month {
        let unavailable_s = costs.iter().fold(Spread::default(), |sum, cost| sum.plus(cost.unavailable_s));
        if unavailable_s.mean > 0.0 {
            for cost in &mut costs {
                cost.share = cost.unavailable_s.mean / unavailable_s.mean;
            }
        }
        let left_by = |seconds: f64| (1.0 - seconds / month_s).max(0.0);
        let availability = Spread {
            mean: left_by(unavailable_s.mean),
            least: left_by(unavailable_s.most),
            most: left_by(unavailable_s.least),
        };
        let allowed_s = objective.map(|objective| allowed_s(objective, month_s)).filter(|seconds| *seconds > 0.0);
        Month { availability, unavailable_s, budget_used: allowed_s.map(|allowed| unavailable_s.mean / allowed), costs }
    }

    /// How it compares with an objective. Unless it `is_complete`, the real month is worse, so it can only show a miss.
    pub fn standing(&self, objective: Option<f64>, is_complete: bool) -> Standing {
        match objective {
            None => Standing::NoObjective,
            Some(objective) if self.availability.mean < objective => Standing::Missed,
            Some(_) if !is_complete => Standing::Inconclusive,
            Some(objective) if self.availability.least < objective => Standing::MetOnAverage,
            Some(_) => Standing::Met,
        }
    }
}

/// The unavailable seconds that an objective allows in a month.
pub(super) fn allowed_s(objective: f64, month_s: f64) -> f64 {
    (1.0 - objective) * month_s
}

impl ErrorBudget {
    /// That of the worst topic.
    pub fn standing(&self) -> Standing {
        self.topics.iter().map(|topic| topic.result).fold(Standing::NoObjective, Ord::max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_month_adds_costs_times_frequencies() {
        let crash = FailureCost::of_failure("broker-crash", Spread::of(&[0.0, 3.0, 6.0]).unwrap(), 10.0);
        let zone = FailureCost::of_failure("zone-loss", Spread::of(&[20.0]).unwrap(), 0.5);
        let month = Month::of(vec![crash, zone], 160.0, Some(0.5));
        assert_eq!(month.availability, Spread { mean: 0.75, least: 0.5625, most: 0.9375 });
        assert_eq!((month.budget_used, month.costs[0].share, month.costs[1].share), (Some(0.5), 0.75, 0.25));
        let standings = [0.5, 0.7, 0.8].map(|objective| month.standing(Some(objective), true));
        assert_eq!(standings, [Standing::Met, Standing::MetOnAverage, Standing::Missed]);
        let incomplete = [0.5, 0.8].map(|objective| month.standing(Some(objective), false));
        assert_eq!(incomplete, [Standing::Inconclusive, Standing::Missed]);
    }
}
