//! The charts of leaders, ISRs and offsets.

use tribunal_contract::SortedSet;

use super::PALETTE;
use super::panel::{Cell, Draw, Layer, Panel};
use super::panels::View;
use super::parts::{BLUE, GREY, MOST_ROWS, ORANGE, VERMILLION, counts, nth_colour, ribbons};
use crate::Scope;
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::replicas::Offsets;
use crate::figures::selection::Worst;
use crate::figures::series::{Condition, PartitionHistory, Steps, counts_over_time, leaders_over_time};
use crate::words::count;

/// A line with more steps than three times this is thinned, in this many slices of the run's time.
const SLICES: usize = 500;

/// The charts of the partitions of a topic, or of all the user's topics.
pub(super) fn panels(View { data, series, sums }: View<'_>) -> Vec<Panel> {
    let partitions = series.health.of_scope(&sums.scope);
    if partitions.is_empty() {
        return Vec::new();
    }
    vec![
        unhealthy_partitions(data, partitions),
        leaders_of_brokers(data, &sums.scope, partitions),
        leadership("leaders", data, partitions),
        isr("isr", data, partitions),
    ]
}

/// The charts of Kafka's internal topics.
pub(super) fn internal_panels(View { data, series, .. }: View<'_>) -> [Panel; 2] {
    let partitions = &series.health.internal;
    [leadership("internal-leaders", data, partitions), isr("internal-isr", data, partitions)]
}

fn colour_of(condition: Condition) -> u8 {
    match condition {
        Condition::InSync => BLUE,
        Condition::UnderReplicated => ORANGE,
        Condition::UnderMinimum => VERMILLION,
        Condition::Offline => GREY,
    }
}

/// The colour of a broker, which is the same in every chart of a run.
fn colour_of_broker(broker: u32, data: &Data) -> u8 {
    nth_colour(data.brokers().position(|node| node.id == broker).unwrap_or(broker as usize))
}

/// The line of a count, up to the end of the run.
fn step_line(name: String, colour: u8, steps: &Steps, data: &Data) -> Layer {
    let mut points = Vec::from_iter(thinned(steps, data.run.end_s).iter().map(|&(at_s, count)| (at_s, count as f64)));
    points.extend(points.last().map(|(_, last)| (data.run.end_s, *last)));
    Layer { name, colour, draw: Draw::Steps, points }
}

/// The steps, or if they are too many, the lowest, the highest and the last in each slice of time.
fn thinned(steps: &Steps, end_s: f64) -> Steps {
    if steps.len() <= 3 * SLICES {
        return steps.clone();
    }
    let slice_of = |time_s: f64| (time_s / end_s * SLICES as f64) as usize;
    let mut kept = Vec::new();
    for slice in steps.chunk_by(|a, b| slice_of(a.0) == slice_of(b.0)) {
        let count_at = |index: &usize| slice[*index].1;
        let (lowest, highest) = ((0..slice.len()).min_by_key(count_at), (0..slice.len()).max_by_key(count_at));
        let indexes = SortedSet::from_iter([lowest, highest, Some(slice.len() - 1)].into_iter().flatten());
        kept.extend(indexes.iter().map(|index| slice[*index]));
    }
    kept
}

/// The numbers of under-replicated partitions, of those under their minimum, and of offline ones.
fn unhealthy_partitions(data: &Data, partitions: &[PartitionHistory]) -> Panel {
    let line = |condition: Condition| {
        let steps = counts_over_time(partitions, condition);
        let (_, peak) = extremes(&steps);
        step_line(format!("{} (at most {peak})", condition.name()), colour_of(condition), &steps, data)
    };
    let title = format!("Under-replicated and offline partitions, of {}", crate::thousands(partitions.len() as u64));
    counts("replication", &title, "partitions", data, Condition::UNHEALTHY.map(line).into()).with_figures_in_legend()
}

/// The lowest and the highest value of a count.
fn extremes(steps: &Steps) -> (i64, i64) {
    let counts = || steps.iter().map(|(_, count)| *count);
    (counts().min().unwrap_or(0), counts().max().unwrap_or(0))
}

/// The number of partitions that each broker leads. Of too many brokers it has those whose number varies most.
fn leaders_of_brokers(data: &Data, scope: &Scope, partitions: &[PartitionHistory]) -> Panel {
    let mut by_broker = leaders_over_time(partitions);
    let replicas = scope.partitions_of(&data.replicas.all, |replica| &replica.partition);
    for replica in replicas.iter().filter(|replica| !is_internal(&replica.partition)) {
        by_broker.entry(replica.broker).or_insert_with(|| vec![(0.0, 0)]);
    }
    let mut worst = Worst::of(by_broker, PALETTE.len(), |(_, steps)| {
        let (least, most) = extremes(steps);
        most - least
    });
    worst.shown.sort_unstable_by_key(|(broker, _)| *broker);
    let has_colour_for_each = data.brokers().count() <= PALETTE.len();
    let line = |(nth, (broker, steps)): (usize, &(u32, Steps))| {
        let colour = if has_colour_for_each { colour_of_broker(*broker, data) } else { nth_colour(nth) };
        // Brokers with equal counts hide each other's lines, so the legend has the range of each.
        let (least, most) = extremes(steps);
        let range = if least == most { most.to_string() } else { format!("{least}–{most}") };
        step_line(format!("broker {broker} ({range})"), colour, steps, data)
    };
    let layers = worst.shown.iter().enumerate().map(line).collect();
    counts("broker-leaders", "Partitions that each broker leads", "partitions", data, layers)
        .with_figures_in_legend()
        .noting(worst.note("brokers"))
}

/// The leader and the leader epoch over time, of the partitions whose leaders have changed most often.
fn leadership(id: &str, data: &Data, partitions: &[PartitionHistory]) -> Panel {
    let worst = Worst::of(partitions, MOST_ROWS, |history| history.leader_changes());
    let mut leaders = SortedSet::new();
    let mut cells = Vec::new();
    for (row, history) in worst.shown.iter().enumerate() {
        for (state, to) in history.stretches(data.run.end_s, |state| (state.leader, state.epoch)) {
            // An offline partition leaves a gap.
            let Some(broker) = state.leader else { continue };
            leaders.insert(broker);
            let (colour, text) = (colour_of_broker(broker, data), format!("b{broker} epoch {}", state.epoch));
            cells.push(Cell { row, from: state.since_s, to, colour, strength: 0.4, text, shows_text: true });
        }
    }
    let legend = leaders.iter().map(|broker| (colour_of_broker(*broker, data), format!("b{broker}"))).collect();
    let rows = worst.shown.iter().map(|history| history.partition.clone()).collect();
    let panel = ribbons(id, "Leader and leader epoch of each partition", data, rows, cells);
    Panel { legend, ..panel }.noting(worst.note("partitions"))
}

/// The size of the ISR over time, of the partitions that were longest in the gravest conditions.
fn isr(id: &str, data: &Data, partitions: &[PartitionHistory]) -> Panel {
    let gravest_first = [Condition::Offline, Condition::UnderMinimum, Condition::UnderReplicated];
    let millis_in = |history: &PartitionHistory, condition| (history.time_in_s(condition, data.run.end_s) * 1e3) as u64;
    let worst =
        Worst::of(partitions, MOST_ROWS, |history| gravest_first.map(|condition| millis_in(history, condition)));
    let mut cells = Vec::new();
    for (row, history) in worst.shown.iter().enumerate() {
        for (state, to) in history.stretches(data.run.end_s, |state| (state.isr_size, state.condition)) {
            let (strength, text) = match state.condition {
                Condition::InSync => (0.2, count(state.isr_size.into(), "replica")),
                Condition::UnderReplicated | Condition::UnderMinimum => (0.6, count(state.isr_size.into(), "replica")),
                Condition::Offline => (1.0, "offline".to_owned()),
            };
            let colour = colour_of(state.condition);
            cells.push(Cell { row, from: state.since_s, to, colour, strength, text, shows_text: true });
        }
    }
    let conditions = [Condition::InSync].into_iter().chain(Condition::UNHEALTHY);
    let legend = conditions.map(|condition| (colour_of(condition), condition.name().to_owned())).collect();
    let rows = worst.shown.iter().map(|history| history.partition.clone()).collect();
    Panel { legend, ..ribbons(id, "In-sync replicas", data, rows, cells) }.noting(worst.note("partitions"))
}

/// The log end offset and high watermark of each replica of a partition.
pub(crate) fn offsets(data: &Data, partition: &str) -> Panel {
    let mut layers = Vec::new();
    for replica in data.replicas.of_partition(partition) {
        let line = |what: &str, draw, offset_of: fn(&Offsets) -> i64| {
            let offsets =
                Vec::from_iter(replica.offsets.carried(data.bins).map(|offsets| offsets.map_or(-1, offset_of)));
            let (name, colour) = (format!("b{} {what}", replica.broker), colour_of_broker(replica.broker, data));
            Layer { name, colour, draw, points: offset_points(&offsets, data) }
        };
        layers.push(line("log end", Draw::Line, |offsets| offsets.log_end));
        layers.push(line("high watermark", Draw::Dashes, |offsets| offsets.high_watermark));
    }
    layers.retain(|layer| layer.points.iter().any(|(_, offset)| offset.is_finite()));
    let id = format!("offsets-{}", partition.replace('/', "-"));
    counts(&id, &format!("{partition}: log end and high watermark of each replica"), "offset (records)", data, layers)
}

/// The points of the offsets at the ends of the bins, without those inside a level stretch. An offset of -1 breaks the line.
fn offset_points(offsets: &[i64], data: &Data) -> Vec<(f64, f64)> {
    let mut points = Vec::new();
    for (bin, &offset) in offsets.iter().enumerate() {
        let is_level = bin > 0 && offsets[bin - 1] == offset && offsets.get(bin + 1) == Some(&offset);
        if !is_level {
            points.push((data.bins.start_s(bin + 1), if offset < 0 { f64::NAN } else { offset as f64 }));
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thinned_steps_keep_their_extremes() {
        let mut steps = Vec::from_iter((0..10_000).map(|step| (step as f64 / 100.0, 50 + step % 3)));
        (steps[4_321].1, steps[7_777].1) = (900, 0);
        let kept = thinned(&steps, 100.0);
        assert!(kept.len() <= 3 * SLICES && kept.contains(&steps[4_321]) && kept.contains(&steps[7_777]));
        assert_eq!(kept.last(), steps.last());
    }
}
