//! The charts of share groups.

use tribunal_contract::SortedMap;

use super::{Draw, Layer, Panel, lines, log_axis};
use crate::ShareDelivery;
use crate::figures::bins::Bins;
use crate::figures::data::Data;

/// The ids of the chart of latencies and of the chart of rates.
pub(crate) const SHARE_CHARTS: [&str; 2] = ["share-latency", "share-deliveries"];
/// The most points of each layer in the chart of latencies.
const MOST_POINTS: usize = 3_000;
/// Shorter latencies are drawn at this one, because the axis is logarithmic.
const LEAST_LATENCY_MS: f64 = 0.1;

/// The charts of the latency and the rate of deliveries. Each has a layer for the first deliveries of each group, and
/// one for its redeliveries. A run without deliveries has no charts.
pub(crate) fn share_panels(deliveries: Vec<ShareDelivery>, data: &Data) -> Vec<Panel> {
    let deliveries_count = deliveries.iter().filter(|delivery| delivery.latency_ms.is_some()).count();
    let mut by_layer = SortedMap::<_, Vec<ShareDelivery>>::new();
    for delivery in deliveries {
        let is_redelivery = delivery.attempt > 1;
        by_layer.entry((delivery.group.clone(), is_redelivery)).or_default().push(delivery);
    }
    let mut latencies = Vec::new();
    let mut rates = Vec::new();
    let colours = (0..7).cycle();
    for (((group, is_redelivery), deliveries), colour) in by_layer.into_iter().zip(colours) {
        let (name, marks, line) = if is_redelivery {
            (format!("{group}: redeliveries"), Draw::Triangles, Draw::Dashes)
        } else {
            (format!("{group}: first deliveries"), Draw::Circles, Draw::Line)
        };
        latencies.push(Layer { name: name.clone(), colour, draw: marks, points: latency_points(&deliveries) });
        rates.push(Layer { name, colour, draw: line, points: rate_points(&deliveries, data.bins) });
    }
    let is_thinned = deliveries_count > latencies.iter().map(|layer| layer.points.len()).sum();
    let note = if is_thinned { "the slowest of neighbouring deliveries" } else { "" }.to_owned();
    let y = log_axis("latency (ms)", latencies.iter().flat_map(|layer| &layer.points).map(|(_, y)| *y));
    let mut panels = vec![
        Panel {
            y,
            note,
            ..lines(SHARE_CHARTS[0], "Share groups: time from a write to each delivery", "", data, latencies)
        },
        lines(SHARE_CHARTS[1], "Share groups: deliveries and redeliveries", "records/s", data, rates),
    ];
    panels.retain(|panel| !panel.layers.is_empty());
    panels
}

/// At most `MOST_POINTS` pairs of a time and a latency. Of neighbouring deliveries the slowest is kept.
fn latency_points(deliveries: &[ShareDelivery]) -> Vec<(f64, f64)> {
    let point = |delivery: &ShareDelivery| Some((delivery.time_s, delivery.latency_ms?.max(LEAST_LATENCY_MS)));
    let slowest = |neighbours: &[ShareDelivery]| neighbours.iter().filter_map(point).max_by(|a, b| a.1.total_cmp(&b.1));
    deliveries.chunks(deliveries.len().div_ceil(MOST_POINTS)).filter_map(slowest).collect()
}

/// The deliveries per second in each bin, at the bin's middle.
fn rate_points(deliveries: &[ShareDelivery], bins: Bins) -> Vec<(f64, f64)> {
    let mut points = Vec::from_iter((0..bins.count).map(|bin| (bins.middle_s(bin), 0.0)));
    for delivery in deliveries {
        points[bins.of_time(delivery.time_s)].1 += 1.0 / bins.width_s;
    }
    points
}
