//! The charts of availability, and of the rate of operations.

use super::panel::{Axis, Cell, Draw, Layer, Panel};
use super::panels::View;
use super::parts::{
    BLUE, GREEN, GREY, MOST_ROWS, ORANGE, SKY, VERMILLION, YELLOW, across_bins, axis, by_bin, lines, nth_line,
    over_time, ribbons, values,
};
use crate::figures::data::Data;
use crate::figures::operations::{Kind, Outcome, by_partition};
use crate::figures::selection::Worst;
use crate::figures::series::{RateSeries, Share, Sums};
use crate::words::percent;

/// The charts. `topics` get a line each.
pub(super) fn panels(view: View<'_>, topics: &Worst<Sums>) -> Vec<Panel> {
    vec![over_all_partitions(view, topics), by_partitions(view), rate(view)]
}

/// The share of available sends in each bin, as a line for the whole and one for each topic.
fn over_all_partitions(View { data, sums, .. }: View<'_>, topics: &Worst<Sums>) -> Panel {
    let name =
        |whose: &str, share: &Share| format!("{whose} ({})", share.availability().map(percent).unwrap_or_default());
    let mut layers = Vec::new();
    for (nth, topic) in topics.shown.iter().enumerate() {
        let [_, topic_name] = topic.scope.columns();
        layers.push(nth_line(nth, name(topic_name, &topic.sends), percentages(&topic.sends, data)));
    }
    let (whose, colour) = if layers.is_empty() { ("all sends", BLUE) } else { ("all topics", GREY) };
    layers.push(Layer {
        name: name(whose, &sums.sends),
        colour,
        draw: Draw::Line,
        points: percentages(&sums.sends, data),
    });
    let title = format!("Availability: sends acknowledged within {} s", data.available_within_s());
    over_time("availability", &title, data, axis_of_percentages(&layers), layers)
        .with_figures_in_legend()
        .noting(topics.note("topics"))
}

fn percentages(share: &Share, data: &Data) -> Vec<(f64, f64)> {
    let of_bins = share.counts.iter().map(|(bin, counts)| (bin, 100.0 * counts.available as f64 / counts.sends as f64));
    across_bins(of_bins, data)
}

/// An axis that begins at zero unless all values are close to 100, and that leaves room above that.
fn axis_of_percentages(layers: &[Layer]) -> Axis {
    let least = values(layers).fold(100.0, f64::min);
    let from = [99.0, 95.0, 90.0].into_iter().find(|from| *from < least).unwrap_or(0.0);
    axis("availability (%)", from, 100.0 + (100.0 - from) * 0.08)
}

/// A ribbon for each of the worst partitions that were written, with its outages.
fn by_partitions(view: View<'_>) -> Panel {
    let availability = &view.series.availability;
    let harms = view.scope().partitions_of(&view.series.harms, |harm| &harm.partition);
    let written = harms.iter().filter(|harm| harm.sends.sends > 0 || !harm.outages_s.is_empty());
    let worst = Worst::of(written, MOST_ROWS, |harm| harm.unavailability());
    let rows = Vec::from_iter(worst.shown.iter().map(|harm| harm.partition.clone()));
    let mut cells = Vec::new();
    for (row, partition) in rows.iter().enumerate() {
        if let Ok(index) = availability.partitions.binary_search_by(|share| by_partition(&share.name, partition)) {
            cells.extend(share_cells(view.data, row, &availability.partitions[index]));
        }
    }
    for window in &availability.windows {
        let Some(row) = rows.iter().position(|partition| *partition == window.partition) else { continue };
        let text = format!("{:.1} s", window.length_s());
        cells.push(Cell {
            row,
            from: window.start_s,
            to: window.end_s,
            colour: GREY,
            strength: 1.0,
            text,
            shows_text: true,
        });
    }
    let legend = [(BLUE, "all"), (ORANGE, "some"), (VERMILLION, "none"), (GREY, "outage")];
    let legend = legend.map(|(colour, word)| (colour, word.to_owned())).to_vec();
    let title = format!("Sends to each partition that were acknowledged within {} s", view.data.available_within_s());
    Panel { legend, ..ribbons("outages", &title, view.data, rows, cells) }.noting(worst.note("partitions"))
}

/// A cell for each bin with sends. Neighbouring bins in which all were available are one cell.
fn share_cells(data: &Data, row: usize, share: &Share) -> Vec<Cell> {
    let mut cells = Vec::<Cell>::new();
    for (bin, counts) in share.counts.iter() {
        let (from, to) = (data.bins.start_s(bin), data.bins.start_s(bin + 1));
        if counts.available < counts.sends {
            let (colour, strength) = if counts.available == 0 { (VERMILLION, 0.85) } else { (ORANGE, 0.75) };
            let text = format!("{} of {} sends were available", counts.available, counts.sends);
            cells.push(Cell { row, from, to, colour, strength, text, shows_text: false });
        } else if let Some(last) = cells.last_mut().filter(|last| last.colour == BLUE && (last.to - from).abs() < 1e-9)
        {
            last.to = to;
        } else {
            let text = "all sends were available".to_owned();
            cells.push(Cell { row, from, to, colour: BLUE, strength: 0.35, text, shows_text: false });
        }
    }
    cells
}

fn rate(View { data, sums, .. }: View<'_>) -> Panel {
    let layer = |rate: &RateSeries| {
        let colour = match (rate.outcome, rate.kind) {
            (Outcome::Fail, _) => VERMILLION,
            (Outcome::Info, _) => ORANGE,
            (Outcome::Ok, Kind::Send) => BLUE,
            (Outcome::Ok, Kind::Poll) => SKY,
            (Outcome::Ok, Kind::SlowCommit) => GREEN,
            (Outcome::Ok, Kind::Assign | Kind::Unsent) => YELLOW,
        };
        let draw = if rate.kind == Kind::Send { Draw::Line } else { Draw::Dashes };
        let points = by_bin(rate.per_second.iter().copied().enumerate(), data);
        Layer { name: format!("{} {}", rate.kind.name(), rate.outcome.name()), colour, draw, points }
    };
    lines("rate", "Rate by operation and outcome", "records/s", data, sums.rate.all.iter().map(layer).collect())
}
