//! The charts of latency.

use super::panel::{Draw, Heat, Layer, Panel, Shade};
use super::panels::View;
use super::parts::{
    BLUE, GREY, NAVY, ORANGE, SKY, VERMILLION, axis, by_bin, latencies, level, log_axis, nth_colour, nth_line,
    over_time,
};
use crate::figures::data::Data;
use crate::figures::selection::Worst;
use crate::figures::series::{Distribution, HEAT_ROWS_PER_DECADE, QUANTILE_NAMES, Sums, Timings};
use crate::thousands;

/// The colours and strengths of a heat map, from the lightest. A single slow send must still be plain to see.
const SHADES: [(u8, f64); 5] = [(SKY, 0.55), (SKY, 1.0), (BLUE, 0.8), (BLUE, 1.0), (NAVY, 1.0)];
/// The colour of each of the quantiles.
const QUANTILE_COLOURS: [u8; 4] = [SKY, BLUE, ORANGE, VERMILLION];

/// The charts. `topics` get a line each.
pub(super) fn panels(View { data, sums, .. }: View<'_>, topics: &Worst<Sums>) -> Vec<Panel> {
    let (sends, deliveries) = (&sums.latency.send, &sums.latency.delivery);
    let limits = data.conditions.objectives.iter().filter(|one| one.limits_send_latency_of(&sums.scope));
    let limits = limits.map(|one| level(data, format!("allowed {}", one.name), GREY, one.allowed));
    let send_lines = quantile_lines(sends, data).chain(limits).collect();
    let curves = [("send", sends, BLUE, Draw::Line), ("delivery", deliveries, SKY, Draw::Dashes)];
    let curves =
        curves.into_iter().filter(|(_, timings, ..)| timings.whole.count > 0).map(|(name, timings, colour, draw)| {
            curve(format!("{name} ({})", thousands(timings.whole.count)), colour, draw, &timings.whole)
        });
    vec![
        heat_map("latency", "Latency of sends, by when they were due", "sends", sends, data),
        latencies("quantiles", "Latency of sends, percentiles", data, send_lines),
        p99_by_topic(topics, data),
        heat_map("delivery", "Latency of deliveries, by when they were due", "deliveries", deliveries, data),
        latencies(
            "delivery-quantiles",
            "Latency of deliveries, percentiles",
            data,
            quantile_lines(deliveries, data).collect(),
        ),
        of_curves("distribution", "Latency, empirical distribution", curves.collect()),
    ]
}

/// The chart that counts every operation by its due time and its latency.
fn heat_map(id: &str, title: &str, unit: &str, timings: &Timings, data: &Data) -> Panel {
    let mut tiles = Vec::new();
    for bin in &timings.by_bin {
        tiles.extend(bin.heat.iter().map(|(row, count)| (bin.bin, *row, *count)));
    }
    let most = tiles.iter().map(|(_, _, count)| *count).max().unwrap_or(1);
    let (column_s, unit) = (data.bins.width_s, unit.to_owned());
    let heat = Heat { column_s, rows_per_decade: HEAT_ROWS_PER_DECADE, tiles, unit, shades: shades(most) };
    let y = super::range::axis_of_heat("latency (ms)", &heat);
    Panel { heat: Some(heat), ..over_time(id, title, data, y, Vec::new()) }
}

/// The shades for counts from 1 to `most`. Each begins at a multiple of the one before.
fn shades(most: u64) -> Vec<Shade> {
    let factors = [2, 3, 5, 10, 30, 100];
    let covers_all = |factor: &u64| factor.pow(SHADES.len() as u32) > most;
    let factor = factors.into_iter().find(covers_all).unwrap_or(100);
    let mut shades = Vec::new();
    let mut least = 1;
    for (colour, strength) in SHADES {
        let is_last = shades.len() + 1 == SHADES.len();
        let greatest = if is_last { most } else { most.min(least * factor - 1) };
        let text = if greatest == least {
            thousands(least)
        } else {
            format!("{}–{}", thousands(least), thousands(greatest))
        };
        shades.push(Shade { least, colour, strength, text });
        if greatest == most {
            break;
        }
        least *= factor;
    }
    shades
}

/// The values of one quantile in each bin.
fn quantile_points(timings: &Timings, quantile: usize, data: &Data) -> Vec<(f64, f64)> {
    by_bin(timings.by_bin.iter().map(|bin| (bin.bin, bin.quantiles_ms[quantile])), data)
}

/// A line for each quantile, the highest first.
fn quantile_lines(timings: &Timings, data: &Data) -> impl Iterator<Item = Layer> {
    (0..QUANTILE_NAMES.len()).rev().map(move |quantile| Layer {
        name: QUANTILE_NAMES[quantile].to_owned(),
        colour: QUANTILE_COLOURS[quantile],
        draw: if quantile == 0 { Draw::Dashes } else { Draw::Line },
        points: quantile_points(timings, quantile, data),
    })
}

fn p99_by_topic(topics: &Worst<Sums>, data: &Data) -> Panel {
    const P99: usize = 2;
    let line = |(nth, topic): (usize, &Sums)| {
        let [_, name] = topic.scope.columns();
        nth_line(nth, name.to_owned(), quantile_points(&topic.latency.send, P99, data))
    };
    let layers = topics.shown.iter().enumerate().map(line).collect();
    latencies("latency-by-topic", "Latency of sends to each topic, p99", data, layers).noting(topics.note("topics"))
}

/// The distributions of several runs or settings in one chart.
pub(crate) fn distributions(id: &str, title: &str, named: &[(String, Distribution)]) -> Panel {
    let layer =
        |(nth, (name, own)): (usize, &(String, Distribution))| curve(name.clone(), nth_colour(nth), Draw::Line, own);
    of_curves(id, title, named.iter().enumerate().map(layer).collect())
}

fn curve(name: String, colour: u8, draw: Draw, distribution: &Distribution) -> Layer {
    // A logarithmic axis cannot show a latency of zero.
    let points = distribution.empirical.iter().map(|(ms, share)| (ms.max(1e-3), *share)).collect();
    Layer { name, colour, draw, points }
}

fn of_curves(id: &str, title: &str, layers: Vec<Layer>) -> Panel {
    let x = log_axis("latency (ms)", layers.iter().flat_map(|layer| layer.points.iter().map(|(x, _)| *x)));
    Panel::of_layers(id, title, x, axis("share of operations", 0.0, 1.0), layers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shades_cover_every_count() {
        let texts = |most| Vec::from_iter(shades(most).into_iter().map(|shade| shade.text));
        assert_eq!(texts(1), ["1"]);
        assert_eq!(texts(5), ["1", "2–3", "4–5"]);
        assert_eq!(texts(4_000), ["1–9", "10–99", "100–999", "1,000–4,000"]);
    }
}
