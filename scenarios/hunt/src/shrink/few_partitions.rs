//! Shrinks a plan with many partitions as one with few, whose runs cost a fraction.
//!
//! The regression of a user's scenario keeps its topics. They return once the faults and the records are few.

use tribunal_language::{Plan, Source, Topic};
use tribunal_world::run::RunError;

use super::seeds::{with_seed, with_seeds};
use super::{SEEDS, Search, bulk};

/// Topics are worth replacing if they have at least this many times the partitions of their replacements.
const LEAST_FACTOR: u32 = 4;

/// Shrinks the best plan with one partition of each topic for each broker, by the passes in `shrink`.
/// Returns whether that has given a small plan with the topics that it must keep, so that nothing is left to do.
pub(super) fn try_first(
    search: &mut Search<'_>,
    shrink: fn(&mut Search<'_>) -> Result<(), RunError>,
) -> Result<bool, RunError> {
    let Some(reduced) = with_one_for_each_broker(&search.best) else { return Ok(false) };
    if search.kept_topics.is_none() {
        with_seeds(search, |plan| *plan = reduced.clone())?;
        return Ok(false);
    }
    let own_topics = search.best.topics.clone();
    let before = search.set_aside(reduced.topics.clone());
    let results = shrink_reduced(search, &reduced, shrink);
    search.resume(before);
    for (rank, result) in results?.iter().enumerate() {
        if restore(search, result, &own_topics)? {
            return Ok(rank == 0 && search.is_small());
        }
    }
    Ok(false)
}

/// The plan with no more partitions in a topic than it has brokers. `None` if that saves little, or is no valid plan.
fn with_one_for_each_broker(plan: &Plan) -> Option<Plan> {
    let mut reduced = plan.clone();
    for topic in 0..plan.topics.len() {
        if plan.topics[topic].partitions > plan.cluster.brokers {
            reduced = with_partitions(&reduced, topic, plan.cluster.brokers)?;
        }
    }
    let count = |plan: &Plan| plan.topics.iter().map(|topic| topic.partitions).sum::<u32>();
    (count(&reduced) * LEAST_FACTOR <= count(plan)).then_some(reduced)
}

/// The plan with fewer partitions in the topic with this index. A fault of a partition that is gone hits partition 0.
/// `None` if that is no valid plan.
pub(super) fn with_partitions(plan: &Plan, topic: usize, count: u32) -> Option<Plan> {
    let mut reduced = plan.clone();
    reduced.topics[topic].partitions = count;
    let Topic { name, partitions, .. } = &plan.topics[topic];
    let mut text = reduced.to_toml();
    // The highest index comes first, because `t/1` is also the beginning of `t/10`.
    for index in (count..*partitions).rev() {
        let gone = format!("{name}/{index}");
        if text.contains(&gone) {
            text = text.replace(&gone, &format!("{name}/0"));
        }
    }
    reduced.faults = Plan::parse(Source::new("candidate.toml", text)).ok()?.faults;
    Some(reduced)
}

/// Shrinks the reduced plan. Returns the result, and then the plan after only the big steps, which depends less on chance.
/// Empty if the reduced plan does not fail.
fn shrink_reduced(
    search: &mut Search<'_>,
    reduced: &Plan,
    shrink: fn(&mut Search<'_>) -> Result<(), RunError>,
) -> Result<Vec<Plan>, RunError> {
    if !with_seeds(search, |plan| *plan = reduced.clone())? {
        return Ok(Vec::new());
    }
    bulk::all(search)?;
    let rough = search.best.clone();
    shrink(search)?;
    Ok(vec![search.best.clone(), rough])
}

/// Tries a shrunk plan with the original topics. Returns whether it was taken.
/// The seed decides to which of the many partitions its few records go, so it gets many seeds.
fn restore(search: &mut Search<'_>, shrunk: &Plan, topics: &[Topic]) -> Result<bool, RunError> {
    let restored = Plan { topics: topics.to_vec(), ..shrunk.clone() };
    for seed in 0..SEEDS[1] {
        if with_seed(search, seed, |plan| *plan = restored.clone())? {
            return Ok(true);
        }
    }
    Ok(false)
}
