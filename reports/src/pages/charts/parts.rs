//! What the contents of charts are made of: colours, axes, lines and ribbons.

use super::PALETTE;
use super::panel::{Axis, Cell, Draw, Layer, Panel};
use crate::figures::data::Data;

pub(super) const BLUE: u8 = 0;
pub(super) const ORANGE: u8 = 1;
pub(super) const GREEN: u8 = 2;
pub(super) const VERMILLION: u8 = 3;
pub(super) const SKY: u8 = 5;
pub(super) const YELLOW: u8 = 6;
pub(super) const GREY: u8 = 7;
pub(super) const NAVY: u8 = 11;

/// The number of lines that a reader can follow.
pub(super) const MOST_LINES: usize = 8;
/// The number of rows with which a chart of ribbons still fits a page.
pub(super) const MOST_ROWS: usize = 24;

/// The colour of one among several brokers, topics or links.
pub(super) fn nth_colour(nth: usize) -> u8 {
    (nth % PALETTE.len()) as u8
}

/// One of several lines of one sort. Every other one is broken, so that one does not hide another.
pub(super) fn nth_line(nth: usize, name: String, points: Vec<(f64, f64)>) -> Layer {
    let draw = if nth.is_multiple_of(2) { Draw::Line } else { Draw::Dashes };
    Layer { name, colour: nth_colour(nth), draw, points }
}

/// A horizontal line through the whole run.
pub(super) fn level(data: &Data, name: String, colour: u8, value: f64) -> Layer {
    Layer { name, colour, draw: Draw::Dashes, points: vec![(0.0, value), (data.run.end_s, value)] }
}

/// Points at the middle of bins. A missing bin breaks the line.
pub(super) fn by_bin(values: impl Iterator<Item = (usize, f64)>, data: &Data) -> Vec<(f64, f64)> {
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

/// Points that keep a line level across each bin, so that it does not change before the bin that has the change. A missing bin
/// breaks the line.
pub(super) fn across_bins(values: impl Iterator<Item = (usize, f64)>, data: &Data) -> Vec<(f64, f64)> {
    let half_s = data.bins.width_s / 2.0;
    let edges = |(middle_s, value): (f64, f64)| [(middle_s - half_s, value), (middle_s + half_s, value)];
    by_bin(values, data).into_iter().flat_map(edges).collect()
}

/// A linear axis.
pub fn axis(label: &str, from: f64, to: f64) -> Axis {
    let to = if to > from { to } else { from + 1.0 };
    Axis { label: label.to_owned(), from, to, log: false, is_whole: false, names: Vec::new() }
}

/// A logarithmic axis around these values, ending at powers of ten.
pub fn log_axis(label: &str, values: impl Iterator<Item = f64>) -> Axis {
    let (mut low, mut high) = (f64::INFINITY, 0f64);
    for value in values.filter(|value| value.is_finite() && *value > 0.0) {
        (low, high) = (low.min(value), high.max(value));
    }
    let (low, high) = if low.is_finite() { (low, high) } else { (1.0, 10.0) };
    let from = 10f64.powf((low * 0.95).log10().floor());
    let to = 10f64.powf((high * 1.02).log10().ceil());
    Axis { log: true, ..axis(label, from, to.max(from * 10.0)) }
}

/// The values of all points.
pub(super) fn values(layers: &[Layer]) -> impl Iterator<Item = f64> {
    layers.iter().flat_map(|layer| &layer.points).map(|(_, y)| *y).filter(|y| y.is_finite())
}

/// The end of a linear axis that leaves some room above these lines.
pub(super) fn top_of(layers: &[Layer]) -> f64 {
    values(layers).fold(0.0, f64::max) * 1.08
}

/// A chart over the time of a run.
pub(super) fn over_time(id: &str, title: &str, data: &Data, y: Axis, layers: Vec<Layer>) -> Panel {
    let x = axis(if data.is_simulated() { "simulated time (s)" } else { "time (s)" }, 0.0, data.run.end_s.max(0.05));
    Panel { timed: true, ..Panel::of_layers(id, title, x, y, layers) }
}

/// A chart of lines over time whose vertical axis begins at zero.
pub(crate) fn lines(id: &str, title: &str, unit: &str, data: &Data, layers: Vec<Layer>) -> Panel {
    over_time(id, title, data, axis(unit, 0.0, top_of(&layers)), layers)
}

/// A chart of lines over time that count something.
pub(super) fn counts(id: &str, title: &str, unit: &str, data: &Data, layers: Vec<Layer>) -> Panel {
    let y = Axis { is_whole: true, ..axis(unit, 0.0, top_of(&layers)) };
    over_time(id, title, data, y, layers)
}

/// A chart of latencies in milliseconds over time.
pub(super) fn latencies(id: &str, title: &str, data: &Data, layers: Vec<Layer>) -> Panel {
    over_time(id, title, data, log_axis("latency (ms)", values(&layers)), layers)
}

/// A chart with a row of cells for each of some things.
pub(super) fn ribbons(id: &str, title: &str, data: &Data, rows: Vec<String>, cells: Vec<Cell>) -> Panel {
    let y = axis("", 0.0, rows.len() as f64);
    Panel { rows, cells, ..over_time(id, title, data, y, Vec::new()) }
}
