//! Draws the faults of `random` tables.

use std::ops::Range;

use tribunal_contract::Span;

use crate::cluster::{Cluster, Topic};
use crate::faults::random::RandomFaults;
use crate::faults::trigger::Trigger;
use crate::faults::{Action, Fault, ScenarioFault};
use crate::stream::Stream;
use crate::target::{Partition, Target};

/// The maximum number of faults from one `random` table, so that a mistake in `mean_interval` does not exhaust the memory.
pub const MAX_RANDOM_FAULTS: usize = 10_000;

/// The number of kinds that are drawn for one time. If none of them is possible then, no fault happens.
const TRIES: usize = 4;

/// Draws the random faults of one scenario, table after table.
pub(crate) struct RandomTables<'s> {
    cluster: &'s Cluster,
    topics: &'s [Topic],
    partitions: Vec<Partition>,
    /// The end of the safety phase.
    duration: Span,
    /// The periods in which links are cut. A second cut at a time would mostly repeat the first.
    cuts: Vec<Range<Span>>,
}

impl<'s> RandomTables<'s> {
    pub(crate) fn new(cluster: &'s Cluster, topics: &'s [Topic], faults: &[ScenarioFault], duration: Span) -> Self {
        let partitions_of =
            |topic: &'s Topic| (0..topic.partitions).map(|index| Partition { topic: topic.name.clone(), index });
        let partitions = topics.iter().flat_map(partitions_of).collect();
        RandomTables { cluster, topics, partitions, duration, cuts: faults.iter().filter_map(written_cut).collect() }
    }

    /// Draws the faults of one table, at exponentially distributed distances.
    pub(crate) fn draw(&mut self, mut stream: Stream, table: &RandomFaults) -> Vec<Fault> {
        let table = if table.swarm { &varied(&mut stream, table) } else { table };
        let until = table.until.unwrap_or(self.duration);
        // With the key `fault_atlas`, the atlas treats written and drawn faults alike.
        let is_drawn = self.cluster.fault_atlas.is_none();
        let mut stop_ends = Vec::new();
        let mut faults = Vec::new();
        let mut at = table.from;
        for _ in 0..MAX_RANDOM_FAULTS {
            at = Span(at.0.saturating_add(stream.exponential(table.mean_interval).0));
            if at >= until {
                break;
            }
            let drawn = (0..TRIES).find_map(|_| self.draw_one(&mut stream, table, at, &mut stop_ends));
            faults.extend(drawn.map(|fault| Fault { line: table.line, is_drawn, ..fault.at(at) }));
        }
        faults
    }

    /// Draws one of the table's kinds, and a fault of that kind. `None` if the kind is not possible at this time.
    fn draw_one(
        &mut self,
        stream: &mut Stream,
        table: &RandomFaults,
        at: Span,
        stop_ends: &mut Vec<Span>,
    ) -> Option<Fault> {
        let kind = *stream.pick(&table.kinds);
        let lasts = stream.span(table.heal_after.min, table.heal_after.max);
        let down = stream.span(table.restart_after.min, table.restart_after.max);
        (kind.draw)(&mut RandomDraw {
            stream,
            cluster: self.cluster,
            topics: self.topics,
            lasts,
            down,
            at,
            partitions: &self.partitions,
            max_down: table.max_down,
            stop_ends,
            cuts: &mut self.cuts,
        })
    }
}

/// The period of a network partition that the file has at a fixed time.
fn written_cut(fault: &ScenarioFault) -> Option<Range<Span>> {
    let ScenarioFault::Once(fault @ Fault { trigger: Trigger::At(at), action: Action::Partition(_), .. }) = fault
    else {
        return None;
    };
    let begin = *at + fault.after;
    let end = fault.lasts.map_or(u64::MAX, |lasts| begin.0.saturating_add(lasts.0));
    Some(begin..Span(end))
}

/// The table as a seed varies it for `swarm`: its own rate between a quarter and four times the mean, and some of the kinds.
fn varied(stream: &mut Stream, table: &RandomFaults) -> RandomFaults {
    let mean = table.mean_interval.0;
    let shortest = (mean / 4).max(Span::from_millis(1).0);
    let mean_interval = Span(shortest + stream.below(mean.saturating_mul(4)));
    let percent_left_out = stream.below(80);
    let mut kinds = table.kinds.clone();
    kinds.retain(|_| !stream.percent(percent_left_out));
    if kinds.is_empty() {
        kinds.push(*stream.pick(&table.kinds));
    }
    RandomFaults { kinds, mean_interval, ..table.clone() }
}

/// What a type of fault draws one random fault from.
pub(crate) struct RandomDraw<'d> {
    pub(crate) stream: &'d mut Stream,
    pub(crate) cluster: &'d Cluster,
    pub(crate) topics: &'d [Topic],
    /// The length for a fault that stops no process.
    pub(crate) lasts: Span,
    /// The time for which a stopped broker is down.
    pub(crate) down: Span,
    at: Span,
    partitions: &'d [Partition],
    max_down: u32,
    /// The times at which the table's earlier stops end.
    stop_ends: &'d mut Vec<Span>,
    cuts: &'d mut Vec<Range<Span>>,
}

impl RandomDraw<'_> {
    /// Notes that a broker is away for so long. `None` if `max_down` brokers already are.
    pub(crate) fn reserve_stop(&mut self, length: Span) -> Option<()> {
        let already_down = self.stop_ends.iter().filter(|end| **end > self.at).count();
        (already_down < self.max_down as usize).then(|| self.stop_ends.push(self.at + length))
    }

    /// Notes that links are cut for the fault's length. `None` if that overlaps another cut.
    pub(crate) fn reserve_cut(&mut self) -> Option<()> {
        let period = self.at..self.at + self.lasts;
        let overlaps = self.cuts.iter().any(|other| other.start < period.end && period.start < other.end);
        (!overlaps).then(|| self.cuts.push(period))
    }

    /// Draws a partition, unless there is no topic.
    pub(crate) fn partition(&mut self) -> Option<Partition> {
        (!self.partitions.is_empty()).then(|| self.stream.pick(self.partitions).clone())
    }

    /// Draws a broker, by id or by role. Leaders are drawn more often than followers, because their faults matter more.
    pub(crate) fn broker(&mut self) -> Target {
        let id = 1 + self.stream.below(u64::from(self.cluster.nodes())) as u32;
        let tenth = self.stream.below(10);
        match (tenth, self.partition()) {
            (0, _) => Target::Controller,
            (1..=3, Some(partition)) => Target::Leader(partition),
            (4, Some(partition)) => Target::Follower(partition),
            _ => self.cluster.target_of(id),
        }
    }

    /// Draws two nodes that exchange messages.
    pub(crate) fn pair(&mut self) -> [Target; 2] {
        let nodes = u64::from(self.cluster.nodes());
        let first_index = self.stream.below(nodes);
        let second_index = (first_index + 1 + self.stream.below(nodes - 1)) % nodes;
        let [first, second] = [first_index, second_index].map(|index| self.cluster.target_of(index as u32 + 1));
        let tenth = self.stream.below(10);
        match (tenth, self.partition()) {
            (0..=2, Some(partition)) => [Target::Leader(partition.clone()), Target::Follower(partition)],
            (3, _) => [first, Target::Clients],
            (4, _) => [Target::Controller, first],
            _ => [first, second],
        }
    }

    /// The ids from 1 to `count` in a random order.
    pub(crate) fn shuffled_ids(&mut self, count: u32) -> Vec<u32> {
        let mut ids = Vec::from_iter(1..=count);
        for last in (1..ids.len()).rev() {
            ids.swap(last, self.stream.below(last as u64 + 1) as usize);
        }
        ids
    }
}
