//! Conditions that a test can wait for.

use super::State;

/// A condition on the state, such as `leader orders/0`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    /// Every partition has a leader, and all its replicas are in sync and serve.
    InSync,
    /// A partition has a leader that answers.
    Leader(String),
    /// A group is behind by at most so many records.
    Lag(String, i64),
    /// A partition's high watermark is at least so high.
    HighWatermark(String, i64),
    /// No fault is left, and every broker runs.
    Quiet,
    /// A broker serves.
    Serves(i32),
}

/// What can be waited for.
const FORMS: &str =
    "in-sync, quiet, serves BROKER, leader TOPIC/N, high-watermark TOPIC/N OFFSET, or lag GROUP RECORDS";

/// A text that names no [`Condition`].
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("`{0}` is not a condition to wait for: {FORMS}")]
pub struct UnknownCondition(String);

impl std::str::FromStr for Condition {
    type Err = UnknownCondition;

    fn from_str(text: &str) -> Result<Condition, UnknownCondition> {
        let wrong = || UnknownCondition(text.to_owned());
        let number = |text: &str| text.parse::<i64>().map_err(|_| wrong());
        match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["in-sync"] => Ok(Condition::InSync),
            ["quiet"] => Ok(Condition::Quiet),
            ["serves", broker] => broker.parse().map(Condition::Serves).map_err(|_| wrong()),
            ["leader", partition] => Ok(Condition::Leader(partition.to_owned())),
            ["high-watermark", partition, offset] => {
                Ok(Condition::HighWatermark(partition.to_owned(), number(offset)?))
            }
            ["lag", group, records] => Ok(Condition::Lag(group.to_owned(), number(records)?)),
            _ => Err(wrong()),
        }
    }
}

impl Condition {
    /// Whether it holds.
    pub(crate) fn holds(&self, state: &State) -> bool {
        match self {
            Condition::InSync => {
                // A broker that has just died is still in the ISR.
                let serves = |id: &i32| state.brokers.iter().any(|broker| broker.id == *id && broker.serves);
                let mut partitions = state.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.all(|partition| {
                    partition.leader >= 0
                        && partition.isr.len() == partition.replicas.len()
                        && partition.replicas.iter().all(serves)
                })
            }
            Condition::Leader(name) => {
                state.partition(name).is_some_and(|partition| partition.leader >= 0 && partition.high_watermark >= 0)
            }
            Condition::Lag(group, most) => {
                let group = state.groups.iter().find(|known| known.group == *group);
                group.is_some_and(|group| {
                    group.lag <= *most && !group.offsets.is_empty() && group.offsets.iter().all(|at| at.lag >= 0)
                })
            }
            Condition::HighWatermark(name, least) => {
                state.partition(name).is_some_and(|partition| partition.high_watermark >= *least)
            }
            Condition::Quiet => {
                state.faults.is_empty() && !state.restarting && state.brokers.iter().all(|broker| broker.up)
            }
            Condition::Serves(broker) => state.brokers.iter().any(|known| known.id == *broker && known.serves),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::state;
    use super::*;

    #[test]
    fn conditions_hold_or_not_by_the_state() {
        let state = state();
        for (text, holds) in [
            ("in-sync", false),
            ("quiet", true),
            ("serves 2", true),
            ("serves 1", false),
            ("leader orders/0", true),
            ("leader orders/1", false),
            ("high-watermark orders/0 10", true),
            ("high-watermark orders/0 11", false),
            ("lag payments 3", true),
            ("lag payments 2", false),
            ("lag shipping 8", true),
            ("lag shipping 7", false),
            ("lag billing 9", false),
        ] {
            assert_eq!(text.parse::<Condition>().unwrap().holds(&state), holds, "{text}");
        }
    }

    #[test]
    fn an_unknown_condition_is_refused_with_the_known_ones() {
        for text in ["", "insync", "serves two", "leader", "lag payments"] {
            assert!(
                text.parse::<Condition>().unwrap_err().to_string().contains("high-watermark TOPIC/N OFFSET"),
                "{text}"
            );
        }
    }
}
