//! The charts of a run, made from its series.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::groups;
use super::panel::{Axis, Band, Cell, Draw, Layer, Panel, Scene, Tick};
use crate::ObjectiveRecord;
use crate::figures::data::{Binned, Data};
use crate::figures::operations::{Kind, Outcome, is_internal};
use crate::figures::replicas::{Offsets, highest};
use crate::figures::series::{Distribution, QUANTILE_NAMES, Series, Share};

const BLUE: u8 = 0;
const ORANGE: u8 = 1;
const GREEN: u8 = 2;
const VERMILLION: u8 = 3;
const SKY: u8 = 5;
const YELLOW: u8 = 6;
pub(super) const GREY: u8 = 7;

/// The colours of the kinds of faults of a run, in the order of their names. Neighbours differ most.
const FAULT_COLOURS: [u8; 7] = [3, 5, 4, 2, 6, 1, 0];

/// The colours of series of one sort: brokers, partitions, links.
pub(super) const SERIES_COLOURS: [u8; 8] = [0, 1, 2, 3, 4, 5, 6, 7];

/// The number of partitions with a chart of their own. The page names the partitions left out.
const MOST_PARTITIONS: usize = 12;

/// The number of partitions, and of clients, with a row in a chart of ribbons. The title says if there are more.
const MOST_ROWS: usize = 60;

/// Elections that are closer than this share of the run have one mark on the time axis.
const TICK_DISTANCE: f64 = 1e-3;
/// Up to this number, each election has its own mark.
const MOST_TICKS: usize = 200;

/// The number of lines that a reader can tell apart.
pub(super) const MOST_LINES: usize = 8;

/// The charts of a run, in the order of the page.
pub fn panels(data: &Data, series: &Series) -> Vec<Panel> {
    let (internal, own): (Vec<_>, Vec<_>) =
        data.replicas.partitions.iter().cloned().partition(|name| is_internal(name));
    let mut all = vec![
        latency(data, series),
        quantiles(data, series),
        rate(data, series),
        availability(data, series),
        leadership("leaders", data, &own),
        isr("isr", data, &own),
    ];
    all.extend(data.replicas.partitions.iter().take(MOST_PARTITIONS).map(|partition| offsets(data, partition)));
    all.extend([groups::owners(data, &series.groups), groups::lag(data, &series.groups)]);
    all.extend([lag(data, series), distribution(series), sync_latency(data, series), sync_queue(data, series)]);
    all.extend([
        links(data, series),
        leadership("internal-leaders", data, &internal),
        isr("internal-isr", data, &internal),
    ]);
    all.extend(data.conditions.objectives.iter().map(|one| objective(data, one)));
    all.retain(|panel| !panel.cells.is_empty() || panel.layers.iter().any(|layer| !layer.points.is_empty()));
    all
}

/// The marks on the time axis: faults, elections and the end of the safety phase.
pub fn scene(data: &Data) -> Scene {
    let faults = data.faults.iter().filter(|fault| fault.happened());
    let faults = faults.map(|one| (&one.kind[..], one.title(), one.began_s, one.ended_s.unwrap_or(one.began_s)));
    let started =
        data.replicas.leader_starts.iter().filter(|start| start.time_s >= 0.0 && !is_internal(&start.partition));
    let elections = started.map(|start| Tick {
        at: start.time_s,
        text: format!("b{} leads {} in epoch {}", start.broker, start.partition, start.epoch),
    });
    Scene {
        elections: joined(elections.collect(), data.run.end_s * TICK_DISTANCE),
        healed: data.run.healed_s,
        violation: data.verdict.violations.first().map(|violation| violation.time_s),
        ..scene_of(faults, &FAULT_COLOURS)
    }
}

/// The marks of elections. If they are too many, one stands for all within `distance_s` seconds after it, and counts them.
fn joined(ticks: Vec<Tick>, distance_s: f64) -> Vec<Tick> {
    if ticks.len() <= MOST_TICKS {
        return ticks;
    }
    let mut joined = Vec::new();
    let mut rest = &ticks[..];
    while let [first, later @ ..] = rest {
        let others = later.iter().take_while(|tick| tick.at <= first.at + distance_s).count();
        let text = if others == 0 { first.text.clone() } else { format!("{}, and {others} more", first.text) };
        joined.push(Tick { at: first.at, text });
        rest = &later[others..];
    }
    joined
}

/// The title of a chart that shows `shown` of `all` partitions or clients. It says so if it leaves some out.
fn title_of_some(title: &str, shown: usize, all: usize) -> String {
    if shown < all {
        format!("{title}; the worst {shown} of {} rows", crate::thousands(all as u64))
    } else {
        title.to_owned()
    }
}

/// The marks of faults alone: the kind, the name, the beginning and the end of each.
pub(crate) fn scene_of<'f>(faults: impl Iterator<Item = (&'f str, String, f64, f64)>, colours: &[u8]) -> Scene {
    let faults = Vec::from_iter(faults);
    let kinds: SortedSet<&str> = faults.iter().map(|(kind, ..)| *kind).collect();
    let kinds: Vec<(u8, String)> =
        kinds.into_iter().zip(colours.iter().copied().cycle()).map(|(kind, colour)| (colour, kind.into())).collect();
    let colour_of = |kind: &str| kinds.iter().find(|(_, name)| name == kind).map_or(GREY, |(colour, _)| *colour);
    let bands = faults.into_iter().map(|(kind, text, from, to)| Band { from, to, colour: colour_of(kind), text });
    Scene { bands: bands.collect(), kinds, ..Scene::default() }
}

fn time_axis(data: &Data) -> Axis {
    axis(if data.is_simulated() { "simulated time (s)" } else { "time (s)" }, 0.0, data.run.end_s.max(0.05))
}

pub(crate) fn axis(label: &str, from: f64, to: f64) -> Axis {
    Axis { label: label.to_owned(), from, to: if to > from { to } else { from + 1.0 }, log: false, names: Vec::new() }
}

/// A logarithmic axis around these values, ending at powers of ten.
pub(crate) fn log_axis(label: &str, values: impl Iterator<Item = f64>) -> Axis {
    let (mut low, mut high) = (f64::INFINITY, 0f64);
    for value in values.filter(|value| value.is_finite() && *value > 0.0) {
        (low, high) = (low.min(value), high.max(value));
    }
    let (low, high) = if low.is_finite() { (low, high) } else { (1.0, 10.0) };
    let from = 10f64.powf((low * 0.95).log10().floor());
    let to = 10f64.powf((high * 1.02).log10().ceil());
    Axis { label: label.to_owned(), from, to: to.max(from * 10.0), log: true, names: Vec::new() }
}

fn most(layers: &[Layer]) -> f64 {
    layers.iter().flat_map(|layer| &layer.points).map(|(_, y)| *y).filter(|y| y.is_finite()).fold(0.0, f64::max)
}

fn panel(id: &str, title: &str, x: Axis, y: Axis, layers: Vec<Layer>) -> Panel {
    Panel { timed: true, ..Panel::of_layers(id, title, x, y, layers) }
}

pub(super) fn ribbons(id: &str, title: &str, data: &Data, rows: Vec<String>, cells: Vec<Cell>) -> Panel {
    let y = axis("", 0.0, rows.len() as f64);
    Panel { rows, cells, ..panel(id, title, time_axis(data), y, Vec::new()) }
}

/// A chart of lines over time whose vertical axis begins at zero.
pub(crate) fn lines(id: &str, title: &str, unit: &str, data: &Data, layers: Vec<Layer>) -> Panel {
    let y = axis(unit, 0.0, most(&layers) * 1.08);
    panel(id, title, time_axis(data), y, layers)
}

fn colour_of(outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Ok => BLUE,
        Outcome::Info => ORANGE,
        Outcome::Fail => VERMILLION,
    }
}

/// What the points of one layer of the latency chart have in common. Deliveries, which have no kind, sort last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LatencyLayer {
    is_delivery: bool,
    kind: Option<Kind>,
    outcome: Outcome,
}

/// The chart with a point for each operation, and a layer for each kind and outcome.
fn latency(data: &Data, series: &Series) -> Panel {
    const SHAPES: [Draw; 3] = [Draw::Circles, Draw::Triangles, Draw::Crosses];
    let mut points_by_layer: SortedMap<LatencyLayer, Vec<(f64, f64)>> = SortedMap::new();
    for point in &series.latency.raw {
        // The logarithmic axis cannot show a latency of zero.
        let at = (point.time_s, point.latency_ms.max(1e-3));
        let layer = LatencyLayer { is_delivery: point.kind.is_none(), kind: point.kind, outcome: point.outcome };
        points_by_layer.entry(layer).or_default().push(at);
    }
    // The shape tells the kind of operation, and the colour its outcome.
    let mut shape_of_kind: SortedMap<Option<Kind>, Draw> = SortedMap::new();
    let mut layers = Vec::new();
    for (LatencyLayer { is_delivery, kind, outcome }, points) in points_by_layer {
        let next_shape = SHAPES[shape_of_kind.len() % SHAPES.len()];
        let draw = *shape_of_kind.entry(kind).or_insert(next_shape);
        let name = format!("{} {}", kind.map_or("delivery", Kind::name), outcome.name());
        let colour = if is_delivery && outcome == Outcome::Ok { SKY } else { colour_of(outcome) };
        layers.push(Layer { name, colour, draw, points });
    }
    // Problems are drawn in front: deliveries at the back, failures foremost.
    layers.stable_sort_by_key(|layer| (!layer.name.starts_with("delivery"), layer.colour));
    let y = log_axis("latency (ms)", layers.iter().flat_map(|layer| layer.points.iter().map(|(_, y)| *y)));
    panel("latency", "Latency of each operation, by when it was due", time_axis(data), y, layers)
}

fn quantiles(data: &Data, series: &Series) -> Panel {
    let layer = |n: usize| Layer {
        name: QUANTILE_NAMES[n].to_owned(),
        colour: [5, 0, 1, 3][n],
        draw: if n == 0 { Draw::Dashes } else { Draw::Line },
        points: broken(series.latency.by_bin.iter().map(|bin| (bin.bin, bin.quantiles_ms[n])), data),
    };
    let limits = data.conditions.objectives.iter().filter(|one| one.unit == "ms" && !one.name.contains("delivery"));
    let limits = limits.map(|one| level(data, format!("allowed {}", one.name), GREY, one.allowed));
    let layers: Vec<Layer> = (0..QUANTILE_NAMES.len()).rev().map(layer).chain(limits).collect();
    let y = log_axis("latency (ms)", layers.iter().flat_map(|layer| layer.points.iter().map(|(_, y)| *y)));
    panel("quantiles", "Latency of sends, percentiles", time_axis(data), y, layers)
}

/// Points at the middle of bins. A missing bin breaks the line.
fn broken(values: impl Iterator<Item = (usize, f64)>, data: &Data) -> Vec<(f64, f64)> {
    let mut points = Vec::new();
    let mut last = None;
    for (bin, value) in values {
        if last.is_some_and(|last| last + 1 < bin) {
            points.push((data.bins.middle_s(bin), f64::NAN));
        }
        points.push((data.bins.middle_s(bin), value));
        last = Some(bin);
    }
    points
}

fn rate(data: &Data, series: &Series) -> Panel {
    let kinds: Vec<&str> = series.rate.all.iter().map(|rate| rate.kind.as_str()).collect();
    let kinds: SortedSet<&str> = kinds.into_iter().collect();
    let layers = series.rate.all.iter().map(|rate| {
        let place = kinds.iter().position(|kind| *kind == rate.kind).unwrap_or(0);
        let ok = rate.outcome == Outcome::Ok;
        Layer {
            name: format!("{} {}", rate.kind, rate.outcome.name()),
            colour: if ok { [SKY, BLUE, GREEN, YELLOW][place % 4] } else { colour_of(rate.outcome) },
            draw: if place % 2 == 0 { Draw::Dashes } else { Draw::Line },
            points: rate.per_second.iter().enumerate().map(|(bin, rate)| (data.bins.middle_s(bin), *rate)).collect(),
        }
    });
    let layers = layers.collect();
    lines("rate", "Rate by operation and outcome", "records/s", data, layers)
}

fn availability(data: &Data, series: &Series) -> Panel {
    let availability = &series.availability;
    let mut shares = availability.worst_partitions(MOST_ROWS);
    shares.extend(highest(&availability.clients, MOST_ROWS, Share::unavailable_sends));
    let title = "Availability: sends acknowledged within 0.5 s, by when they were due";
    let title = title_of_some(title, shares.len(), availability.partitions.len() + availability.clients.len());
    let mut cells = Vec::new();
    for (row, share) in shares.iter().enumerate() {
        share_cells(data, row, share, &mut cells);
    }
    for window in &availability.windows {
        let Some(row) = shares.iter().position(|share| share.name == window.partition) else { continue };
        cells.push(Cell {
            row,
            from: window.start_s,
            to: window.end_s,
            colour: GREY,
            strength: 1.0,
            text: format!("{:.1} s", window.length_s()),
            written: true,
        });
    }
    let rows = shares.iter().map(|share| share.name.clone()).collect();
    let legend = [(BLUE, "all"), (ORANGE, "some"), (VERMILLION, "none"), (GREY, "outage")];
    let legend = legend.map(|(colour, word)| (colour, word.to_owned())).to_vec();
    Panel { legend, ..ribbons("availability", &title, data, rows, cells) }
}

/// Joins neighbouring bins of one colour into one cell.
fn share_cells(data: &Data, row: usize, share: &Share, cells: &mut Vec<Cell>) {
    let first = cells.len();
    for (bin, counts) in share.counts.iter() {
        let (colour, strength) = match counts.prompt {
            0 => (VERMILLION, 0.85),
            prompt if prompt < counts.sends => (ORANGE, 0.75),
            _ => (BLUE, 0.35),
        };
        let (from, to) = (data.bins.start_s(bin), data.bins.start_s(bin + 1));
        let text = format!("{} of {} acknowledged within 0.5 s", counts.prompt, counts.sends);
        match cells[first..].last_mut() {
            Some(last) if last.colour == colour && colour == BLUE && (last.to - from).abs() < 1e-9 => {
                last.to = to;
                last.text = "all sends acknowledged within 0.5 s".to_owned();
            }
            _ => cells.push(Cell { row, from, to, colour, strength, text, written: false }),
        }
    }
}

/// The leader and the leader epoch of each partition over time.
fn leadership(id: &str, data: &Data, partitions: &[String]) -> Panel {
    let rows = Vec::from_iter(data.replicas.most_disturbed(partitions, MOST_ROWS).into_iter().cloned());
    let title = title_of_some("Leader and leader epoch of each partition", rows.len(), partitions.len());
    let starts_by_partition = data.replicas.leader_starts_by_partition();
    let brokers: Vec<u32> =
        data.replicas.all.iter().map(|replica| replica.broker).collect::<SortedSet<_>>().into_iter().collect();
    let colour_of = |broker: u32| {
        let place = brokers.iter().position(|known| *known == broker).unwrap_or(0);
        SERIES_COLOURS[place % SERIES_COLOURS.len()]
    };
    let mut cells = Vec::new();
    for (row, partition) in rows.iter().enumerate() {
        let Some(starts) = starts_by_partition.get(partition.as_str()) else { continue };
        for (n, start) in starts.iter().enumerate() {
            let to = starts.get(n + 1).map_or(data.run.end_s, |next| next.time_s);
            if to <= 0.0 {
                continue;
            }
            cells.push(Cell {
                row,
                from: start.time_s.max(0.0),
                to,
                colour: colour_of(start.broker),
                strength: 0.4,
                text: format!("b{} epoch {}", start.broker, start.epoch),
                written: true,
            });
        }
    }
    let legend = brokers.iter().map(|broker| (colour_of(*broker), format!("b{broker}"))).collect();
    Panel { legend, ..ribbons(id, &title, data, rows, cells) }
}

fn isr(id: &str, data: &Data, partitions: &[String]) -> Panel {
    let layers = partitions.iter().take(MOST_LINES).enumerate().map(|(n, partition)| {
        let changes = data.replicas.isr.iter().filter(|change| &change.partition == partition);
        // The lines are a little apart, so that partitions of equal size can be told apart.
        let apart = n as f64 * 0.03;
        let mut points: Vec<(f64, f64)> =
            changes.map(|change| (change.time_s.max(0.0), f64::from(change.size) - apart)).collect();
        points.extend(points.last().map(|(_, size)| (data.run.end_s, *size)));
        Layer { name: partition.clone(), colour: SERIES_COLOURS[n], draw: Draw::Steps, points }
    });
    let layers = layers.collect();
    lines(id, "In-sync replicas", "replicas", data, layers)
}

/// The log end offset and high watermark of each replica of a partition.
pub(crate) fn offsets(data: &Data, partition: &str) -> Panel {
    let replicas = data.replicas.of_partition(partition);
    let mut layers = Vec::new();
    for (n, replica) in replicas.iter().take(MOST_LINES).enumerate() {
        let colour = SERIES_COLOURS[n % SERIES_COLOURS.len()];
        let at_ends = |offset_of: fn(&Offsets) -> i64| -> Vec<(f64, f64)> {
            let offsets = replica.offsets.carried(data.bins).map(|offsets| offsets.map_or(-1, offset_of));
            let observed = offsets.map(|offset| if offset < 0 { f64::NAN } else { offset as f64 });
            observed.enumerate().map(|(bin, value)| (data.bins.start_s(bin + 1), value)).collect()
        };
        let log_end = at_ends(|offsets| offsets.log_end);
        let name = |what: &str| format!("b{} {what}", replica.broker);
        layers.push(Layer { name: name("log end"), colour, draw: Draw::Line, points: log_end });
        let points = at_ends(|offsets| offsets.high_watermark);
        layers.push(Layer { name: name("high watermark"), colour, draw: Draw::Dashes, points });
    }
    layers.retain(|layer| layer.points.iter().any(|(_, offset)| offset.is_finite()));
    let id = format!("offsets-{}", partition.replace('/', "-"));
    lines(&id, &format!("{partition}: log end and high watermark of each replica"), "offset (records)", data, layers)
}

/// The lag of each group and of each consumer without one, over all its partitions.
fn lag(data: &Data, series: &Series) -> Panel {
    let assigned = data.groups.iter().filter(|record| record.event == crate::GroupEvent::Assigned);
    let groups: SortedMap<&str, &str> = assigned.map(|record| (record.node.as_str(), record.group.as_str())).collect();
    let mut sums_by_reader: SortedMap<String, Vec<Option<i64>>> = SortedMap::new();
    for lag in &series.lag.all {
        let reader = match groups.get(lag.consumer.as_str()) {
            Some(group) => format!("group {group}"),
            None => lag.consumer.clone(),
        };
        add_lag(sums_by_reader.entry(reader).or_default(), &lag.records, data);
    }
    // Each colour is used once, so only the readers with the highest peaks get a line.
    let mut readers = Vec::from_iter(sums_by_reader);
    readers.stable_sort_by_key(|(_, sums)| std::cmp::Reverse(sums.iter().max().copied()));
    let layers = readers.into_iter().zip(SERIES_COLOURS).map(|((name, sums), colour)| {
        let point =
            |(bin, sum): (usize, &Option<i64>)| (data.bins.start_s(bin + 1), sum.map_or(f64::NAN, |sum| sum as f64));
        let draw = if colour % 2 == 0 { Draw::Line } else { Draw::Dashes };
        Layer { name, colour, draw, points: sums.iter().enumerate().map(point).collect() }
    });
    lines("lag", "Consumer lag", "records", data, layers.collect())
}

/// Adds the lag in one partition to a reader's sums by bin. A bin stays `None` while the reader has no partition.
pub(super) fn add_lag(sums: &mut Vec<Option<i64>>, lag: &Binned<Option<i64>>, data: &Data) {
    sums.resize(data.bins.count, None);
    for (sum, records) in sums.iter_mut().zip(lag.carried(data.bins)) {
        if let Some(Some(records)) = records {
            *sum = Some(sum.unwrap_or(0) + records);
        }
    }
}

/// Adds the peak lag to the chart of lag, whose samples may miss it, and also count records that are not acknowledged.
pub(crate) fn mark_key_figures(panels: &mut [Panel], figures: &crate::KeyFigures) {
    let Some((panel, peak)) = panels.iter_mut().find(|panel| panel.id == "lag").zip(figures.peak_lag) else { return };
    let points = vec![(panel.x.from, peak as f64), (panel.x.to, peak as f64)];
    let name = format!("peak lag, of acknowledged records only: {}", crate::thousands(peak));
    panel.layers.push(Layer { name, colour: GREY, draw: Draw::Dashes, points });
    panel.y.to = panel.y.to.max(peak as f64 * 1.08);
}

/// The empirical distribution of latencies.
fn distribution(series: &Series) -> Panel {
    let named = [("send", &series.latency.send, BLUE), ("delivery", &series.latency.delivery, SKY)];
    let layers = named.into_iter().filter(|(_, distribution, _)| distribution.count > 0).enumerate();
    let layers = layers.map(|(n, (name, distribution, colour))| {
        let draw = if n == 0 { Draw::Line } else { Draw::Dashes };
        curve(format!("{name} ({})", distribution.count), colour, draw, distribution)
    });
    of_curves("distribution", "Latency, empirical distribution", layers.collect())
}

/// The distributions of several runs or settings in one chart.
pub fn distributions(id: &str, title: &str, named: &[(String, Distribution)]) -> Panel {
    let layers = named.iter().take(2 * MOST_LINES).enumerate().map(|(n, (name, distribution))| {
        let draw = if n < MOST_LINES { Draw::Line } else { Draw::Dashes };
        curve(name.clone(), SERIES_COLOURS[n % SERIES_COLOURS.len()], draw, distribution)
    });
    of_curves(id, title, layers.collect())
}

fn curve(name: String, colour: u8, draw: Draw, distribution: &Distribution) -> Layer {
    let points = distribution.empirical.iter().map(|(ms, share)| (ms.max(1e-3), *share)).collect();
    Layer { name, colour, draw, points }
}

fn of_curves(id: &str, title: &str, layers: Vec<Layer>) -> Panel {
    let x = log_axis("latency (ms)", layers.iter().flat_map(|layer| layer.points.iter().map(|(x, _)| *x)));
    let y = axis("share of operations", 0.0, 1.0);
    Panel { timed: false, ..panel(id, title, x, y, layers) }
}

fn sync_latency(data: &Data, series: &Series) -> Panel {
    let layers = series.activity.syncs.iter().take(MOST_LINES).enumerate().map(|(n, (broker, bins))| Layer {
        name: broker.clone(),
        colour: SERIES_COLOURS[n],
        draw: Draw::Line,
        points: broken(bins.iter().filter(|(_, b)| b.count > 0).map(|(n, b)| (n, b.slowest_ms)), data),
    });
    let layers: Vec<Layer> = layers.collect();
    let y = log_axis("latency (ms)", layers.iter().flat_map(|layer| layer.points.iter().map(|(_, y)| *y)));
    panel("syncs", "Disk: slowest sync of each broker", time_axis(data), y, layers)
}

fn sync_queue(data: &Data, series: &Series) -> Panel {
    let layers = series.activity.syncs.iter().take(MOST_LINES).enumerate().map(|(n, (broker, bins))| Layer {
        name: broker.clone(),
        colour: SERIES_COLOURS[n],
        draw: Draw::Line,
        points: bins
            .dense(data.bins)
            .iter()
            .enumerate()
            .map(|(n, bin)| (data.bins.middle_s(n), bin.queue as f64))
            .collect(),
    });
    let layers = layers.collect();
    lines("sync-queue", "Disk: most syncs under way at once", "syncs", data, layers)
}

/// Bytes on the busiest links.
fn links(data: &Data, series: &Series) -> Panel {
    let helpers =
        SortedSet::from_iter(data.run.nodes.iter().filter(|node| node.role.is_helper()).map(|node| &node.name));
    let links =
        series.activity.links.iter().filter(|link| !helpers.contains(&link.from) && !helpers.contains(&link.to));
    let mut busiest = Vec::from_iter(links.map(|link| (link.bytes.values().sum::<u64>(), link)));
    busiest.stable_sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    let layers = busiest.into_iter().take(MOST_LINES).enumerate().map(|(n, (_, link))| Layer {
        name: format!("{} to {}", link.from, link.to),
        colour: SERIES_COLOURS[n],
        draw: if n % 2 == 0 { Draw::Line } else { Draw::Dashes },
        points: link
            .bytes
            .dense(data.bins)
            .iter()
            .enumerate()
            .map(|(bin, bytes)| (data.bins.middle_s(bin), *bytes as f64 / 1024.0 / data.bins.width_s))
            .collect(),
    });
    let layers = layers.collect();
    lines("links", "Network: the busiest links", "KiB/s", data, layers)
}

/// A horizontal line through the whole run.
fn level(data: &Data, name: String, colour: u8, value: f64) -> Layer {
    Layer { name, colour, draw: Draw::Dashes, points: vec![(0.0, value), (data.run.end_s, value)] }
}

fn objective(data: &Data, objective: &ObjectiveRecord) -> Panel {
    let ObjectiveRecord { name, unit, allowed, measured, missed, series } = objective;
    let mut layers = vec![
        Layer { name: "by time".to_owned(), colour: SKY, draw: Draw::Circles, points: series.clone() },
        level(data, format!("allowed: {allowed} {unit}"), GREY, *allowed),
    ];
    layers.extend(measured.map(|value| {
        level(data, format!("whole run: {value} {unit}"), if *missed { VERMILLION } else { BLUE }, value)
    }));
    let mut panel =
        lines(&objective.chart(), &format!("Objective for {name}: {}", objective.result()), unit, data, layers);
    if unit == "ms" {
        panel.y = log_axis(unit, panel.layers.iter().flat_map(|layer| &layer.points).map(|(_, y)| *y));
    }
    panel
}
