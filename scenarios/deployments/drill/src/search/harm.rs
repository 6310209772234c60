//! The harms that the search looks for, and whether a run shows one.

use tribunal_explain::Harm;
use tribunal_reports::words::{count, duration};
use tribunal_reports::{KeyFigures, Outage, TopicFigures, thousands};

use crate::measure::Measured;

/// The harms that the search looks for, in the order of the output.
pub const HARMS: [Harm; 9] = [
    Harm::Lost,
    Harm::Duplicated,
    Harm::Reordered,
    Harm::OffsetChanged,
    Harm::WritesStop,
    Harm::CommitLost,
    Harm::Skipped,
    Harm::ConsumersStop,
    Harm::TransactionsStop,
];

/// The words for a harm with its figure, if a run shows it at this topic. A stop counts only if it lasts from before `stop[0]`
/// until `stop[1]`, in seconds. `None` for a harm that the search does not look for.
pub fn shown_harm(harm: Harm, measured: &Measured, topic: &str, stop: [u64; 2]) -> Option<String> {
    if harm.is_stop() {
        return shown_stop(harm, measured.topics.get(topic)?, stop);
    }
    let figures = &measured.figures;
    let records = |number: u64| positive(number).map(|number| count(number, "record"));
    match harm {
        Harm::Lost => {
            let lost = thousands(positive(figures.lost?)?);
            Some(format!("lost {lost} of {}", count(figures.acknowledged, "acknowledged record")))
        }
        Harm::Duplicated => Some(format!("duplicated {}", records(figures.duplicated?)?)),
        Harm::Reordered => Some(format!("reordered {}", records(figures.reordered)?)),
        Harm::OffsetChanged => {
            let has_changed = measured.run.violations.iter().any(|one| one.property.name() == "inconsistent-offsets");
            has_changed.then(|| "an offset has had two records".to_owned())
        }
        Harm::CommitLost => shown_lost_commit(figures),
        Harm::Skipped => Some(format!("a group skipped {}", records(figures.skipped?)?)),
        _ => None,
    }
}

/// The words for a stop with its length, if the topic's longest wait of that kind lasts from `from` until `until`, in seconds.
fn shown_stop(harm: Harm, topic: &TopicFigures, [from, until]: [u64; 2]) -> Option<String> {
    let length_if_stop = |wait: &Option<Outage>| {
        let wait = wait.as_ref()?;
        let is_stop = wait.start_s <= from as f64 && wait.start_s + wait.length_s >= until as f64;
        is_stop.then(|| duration(wait.length_s))
    };
    if harm == Harm::ConsumersStop {
        return Some(format!("a group got no record for {}", length_if_stop(&topic.consumer_stall)?));
    }
    let length = length_if_stop(&topic.write_outage).or_else(|| length_if_stop(&topic.transaction_gap))?;
    let what = if harm == Harm::TransactionsStop { "no transaction ended" } else { "no write was acknowledged" };
    Some(format!("{what} for {length}"))
}

/// The words for a lost commit. It shows as a record that a group gets again, so the run's groups must commit before they process.
fn shown_lost_commit(figures: &KeyFigures) -> Option<String> {
    if figures.redelivered > 0 {
        return Some(format!(
            "a group got {} again whose offsets it had committed",
            count(figures.redelivered, "record")
        ));
    }
    // The topic of such a run is synced, and is on every broker that has the offsets.
    (figures.lost > Some(0)).then(|| "every broker with the group's offsets lost its disk".to_owned())
}

fn positive(number: u64) -> Option<u64> {
    (number > 0).then_some(number)
}
