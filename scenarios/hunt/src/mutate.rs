//! Neighbours of a scenario: variations in one or two places.

use tribunal_contract::Span;
use tribunal_language::plan::Stream;
use tribunal_language::{Fault, Scenario, ScenarioFault, Trigger};

use super::space::draws::Draws;
use super::space::{self, Shape, groups};

/// A neighbour of a scenario of the space. The same seed always draws the same one.
pub(super) fn neighbour(parent: &Scenario, seed: u64, name: &str) -> Scenario {
    let mut stream = Stream::new(seed, "neighbour", 0);
    let mut child = Scenario { name: name.to_owned(), ..parent.clone() };
    let changes = 1 + stream.below(3);
    for change in 0..changes {
        change_one(&mut child, &mut stream, seed.wrapping_add(change));
    }
    space::make_right(&mut child);
    child
}

fn change_one(child: &mut Scenario, stream: &mut Stream, seed: u64) {
    let faults = child.faults.len() as u64;
    match stream.below(10) {
        // Only the seed changes, and with it latencies and choices.
        0 => {}
        1 if faults > 1 => {
            child.faults.remove(stream.below(faults) as usize);
        }
        2 | 3 if faults < MAX_FAULTS => {
            let fault = fresh(child, seed);
            let place = stream.below(faults + 1) as usize;
            child.faults.insert(place, fault);
        }
        4 if faults > 0 => {
            let place = stream.below(faults) as usize;
            child.faults[place] = fresh(child, seed);
        }
        5 if faults > 1 => {
            let (a, b) = (stream.below(faults) as usize, stream.below(faults) as usize);
            swap_actions(&mut child.faults, a, b);
        }
        6 => child.cluster.truncation = space::whole::draw(seed, &child.name).cluster.truncation,
        7 => {
            // Another cluster of the same shape.
            let other = space::whole::draw(seed, &child.name).cluster;
            let cluster = &mut child.cluster;
            (cluster.session_timeout, cluster.heartbeat_interval) = (other.session_timeout, other.heartbeat_interval);
            (cluster.replica_lag, cluster.leader_rebalance) = (other.replica_lag, other.leader_rebalance);
            (cluster.latency, cluster.sync_latency) = (other.latency, other.sync_latency);
        }
        _ if faults > 0 => {
            let place = stream.below(faults) as usize;
            shift(&mut child.faults[place], stream);
        }
        _ => {}
    }
}

/// The greatest number of faults of a neighbour that has one added.
const MAX_FAULTS: u64 = 12;
/// The earliest and the latest time to which a fault is moved.
const TIMES: (Span, Span) = (Span::from_millis(200), Span::from_secs(9));

/// A new fault, at a time near one of the existing faults.
fn fresh(child: &Scenario, seed: u64) -> ScenarioFault {
    let mut stream = Stream::new(seed, "neighbour", 1);
    let times = child.faults.iter().filter_map(|fault| match fault {
        ScenarioFault::Once(Fault { trigger: Trigger::At(at), .. }) => Some(*at),
        _ => None,
    });
    let times: Vec<Span> = times.collect();
    let near = if times.is_empty() { Span::from_secs(1) } else { *stream.pick(&times) };
    // Half of the new faults of a scenario with groups are about them.
    let draws = &mut Draws::new(seed, "fault of a group");
    if let Some(fault) = draws.percent(50).then(|| groups::fault(child, near, draws)).flatten() {
        return ScenarioFault::Once(fault);
    }
    let gene = draws.sample(space::gene(&Shape::of(child)));
    let mut fault = ScenarioFault::Once(gene.on_the_clock(near));
    shift(&mut fault, &mut stream);
    fault
}

/// Moves a fault by a small or a large distance.
fn shift(fault: &mut ScenarioFault, stream: &mut Stream) {
    let ScenarioFault::Once(fault) = fault else { return };
    let most = [20, 200, 2_000][stream.below(3) as usize];
    let by = Span::from_millis(stream.below(most));
    let back = stream.percent(50);
    match &mut fault.trigger {
        Trigger::At(at) => {
            let moved = if back { Span(at.0.saturating_sub(by.0)) } else { *at + by };
            *at = moved.clamp(TIMES.0, TIMES.1);
        }
        Trigger::Episode(_) | Trigger::Start(_) | Trigger::When(_) => {
            fault.after = if back { Span(fault.after.0.saturating_sub(by.0)) } else { by }
        }
    }
}

fn swap_actions(faults: &mut [ScenarioFault], a: usize, b: usize) {
    let (a, b) = (a.min(b), a.max(b));
    if a == b {
        return;
    }
    let (head, tail) = faults.split_at_mut(b);
    // A fault without a trigger cannot have the trigger's subject as target.
    if let (ScenarioFault::Once(first), ScenarioFault::Once(second)) = (&mut head[a], &mut tail[0])
        && matches!((&first.trigger, &second.trigger), (Trigger::At(_), Trigger::At(_)))
    {
        std::mem::swap(&mut first.action, &mut second.action);
        std::mem::swap(&mut first.lasts, &mut second.lasts);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_language::AlterTopic;

    #[test]
    fn no_neighbour_refuses_the_records_of_a_pipeline() {
        let limit = |topic: &str| {
            let what = AlterTopic { topic: topic.to_owned(), max_message_bytes: Some(1_500), ..AlterTopic::default() };
            ScenarioFault::Once(Fault { is_drawn: true, ..Fault::new(what).at(TIMES.0) })
        };
        let mut drawn = (0..).map(|seed| space::whole::draw(seed, "parent"));
        let mut parent = drawn.find(|scenario| scenario.topics.iter().any(|topic| topic.name == "results")).unwrap();
        parent.faults = vec![limit("results"), limit("orders")];
        space::make_right(&mut parent);
        assert_eq!(parent.faults, [limit("orders")]);
    }

    #[test]
    fn neighbours_are_valid_and_always_the_same() {
        for seed in 0..300 {
            let parent = space::whole::draw(seed / 10, "parent");
            let child = neighbour(&parent, seed, "child");
            assert_eq!(neighbour(&parent, seed, "child"), child);
            let read = space::whole::written(&child, "child.toml");
            assert!(read.is_ok(), "seed {seed}: {}\n{}", read.unwrap_err(), child.to_toml());
        }
    }
}
