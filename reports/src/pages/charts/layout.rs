//! Where the parts of a chart's picture are, in pixels.

use plotters::style::IntoFont;

use super::panel::{Axis, Draw, Panel};
use super::scene::Scene;
use crate::words::count;

pub(super) const FAMILY: &str = "sans-serif";
pub(super) const WIDTH: i32 = 1000;
/// The horizontal position of the title, the caption and the legend.
pub(super) const MARGIN: i32 = 14;
pub(super) const TITLE_SIZE: i32 = 17;
pub(super) const LABEL_SIZE: i32 = 13;
pub(super) const SMALL_SIZE: i32 = 12;
/// The vertical position of the caption, and the height of each of its lines and of the legend's.
pub(super) const CAPTION_TOP: i32 = 34;
pub(super) const LINE: i32 = 20;
/// The room for the sign before the text of a legend's entry.
pub(super) const SIGN_WIDTH: i32 = 26;
pub(super) const ROW_HEIGHT: i32 = 22;
pub(super) const FAULT_ROW: i32 = 18;

const RIGHT: i32 = WIDTH - 18;
const LEAST_LEFT: i32 = 92;
const MOST_LEFT: i32 = 420;
const PLOT_HEIGHT: i32 = 280;
const MOST_FAULT_ROWS: usize = 6;

/// An entry of the legend.
pub(super) struct Key {
    /// `None` for the colour of text.
    pub(super) colour: Option<u8>,
    pub(super) sign: Sign,
    pub(super) text: String,
}

#[derive(Clone, Copy)]
pub(super) enum Sign {
    Layer(Draw),
    /// A square with this strength of its colour.
    Square(f64),
    Tick,
}

/// The name of a fault above the plot.
pub(super) struct FaultName {
    /// Its index in the scene.
    pub(super) band: usize,
    /// From 0 for the row next to the plot.
    pub(super) row: i32,
    pub(super) left: i32,
}

/// The positions of all parts of the picture.
pub(super) struct Layout {
    pub(super) height: i32,
    pub(super) plot: Plot,
    /// The lines that say whose chart it is, and what it leaves out.
    pub(super) caption: Vec<String>,
    /// The lines of the legend. An entry has its horizontal position.
    pub(super) legend: Vec<Vec<(i32, Key)>>,
    pub(super) fault_names: Vec<FaultName>,
}

/// The edges of the area inside the axes.
#[derive(Clone, Copy)]
pub(super) struct Plot {
    pub(super) left: i32,
    pub(super) right: i32,
    pub(super) top: i32,
    pub(super) bottom: i32,
}

impl Plot {
    /// The horizontal position of a value. One outside the axis is at its edge.
    pub(super) fn x(self, axis: &Axis, value: f64) -> i32 {
        self.left + (share_of(axis, value) * f64::from(self.right - self.left)).round() as i32
    }

    /// The vertical position of a value. One outside the axis is at its edge.
    pub(super) fn y(self, axis: &Axis, value: f64) -> i32 {
        self.bottom - (share_of(axis, value) * f64::from(self.bottom - self.top)).round() as i32
    }
}

/// How far along an axis a value is, from 0 to 1.
fn share_of(axis: &Axis, value: f64) -> f64 {
    let scaled = |value: f64| if axis.log { value.max(f64::MIN_POSITIVE).log10() } else { value };
    ((scaled(value) - scaled(axis.from)) / (scaled(axis.to) - scaled(axis.from))).clamp(0.0, 1.0)
}

impl Layout {
    pub(super) fn of(panel: &Panel, scene: &Scene) -> Layout {
        let widest_row = panel.rows.iter().map(|name| width_of(name, LABEL_SIZE) + MARGIN).max().unwrap_or(0);
        let mut plot = Plot { left: widest_row.clamp(LEAST_LEFT, MOST_LEFT), right: RIGHT, top: 0, bottom: 0 };
        let bands = if panel.timed { scene.bands.len() } else { 0 };
        let fault_names = if panel.timed { place_fault_names(scene, &panel.x, plot) } else { Vec::new() };
        let mut caption = vec![scene.subject.clone(), panel.note.clone()];
        if fault_names.len() < bands {
            caption.push(format!("{} of {} are named", fault_names.len(), count(bands as u64, "fault")));
        }
        let caption = caption_lines(caption);
        let legend = legend_lines(keys(panel, scene));
        let fault_rows = fault_names.iter().map(|name| name.row + 1).max().unwrap_or(0);
        plot.top = CAPTION_TOP + (caption.len() + legend.len()) as i32 * LINE + fault_rows * FAULT_ROW + 8;
        let rows_height = panel.rows.len() as i32 * ROW_HEIGHT;
        plot.bottom = plot.top + if panel.rows.is_empty() { PLOT_HEIGHT } else { rows_height };
        Layout { height: plot.bottom + 44, plot, caption, legend, fault_names }
    }
}

/// Puts each fault's name into the lowest row in which neither it nor its bar covers another. Without such a row it has none.
fn place_fault_names(scene: &Scene, axis: &Axis, plot: Plot) -> Vec<FaultName> {
    let mut taken_until = [i32::MIN; MOST_FAULT_ROWS];
    let mut names = Vec::new();
    for (band, fault) in scene.bands.iter().enumerate() {
        let (from, to) = (plot.x(axis, fault.from), plot.x(axis, fault.to));
        let width = width_of(&fault.text, SMALL_SIZE) + 8;
        // A name near the end of the axis begins before its bar.
        let left = from.min(WIDTH - width).max(0);
        let Some(row) = taken_until.iter().position(|until| *until < left) else { continue };
        taken_until[row] = to.max(left + width);
        names.push(FaultName { band, row: row as i32, left });
    }
    names
}

/// Joins the parts of a caption that are not empty, on one line if they fit.
fn caption_lines(mut parts: Vec<String>) -> Vec<String> {
    parts.retain(|part| !part.is_empty());
    let joined = parts.join(" · ");
    let fits = width_of(&joined, LABEL_SIZE) <= RIGHT - MARGIN;
    if fits && !parts.is_empty() { vec![joined] } else { parts }
}

fn keys(panel: &Panel, scene: &Scene) -> Vec<Key> {
    let mut keys = Vec::new();
    if let Some(heat) = &panel.heat {
        for shade in &heat.shades {
            keys.push(Key { colour: Some(shade.colour), sign: Sign::Square(shade.strength), text: shade.text.clone() });
        }
        if let Some(last) = keys.last_mut() {
            last.text += &format!(" {}", heat.unit);
        }
    }
    for layer in &panel.layers {
        keys.push(Key { colour: Some(layer.colour), sign: Sign::Layer(layer.draw), text: layer.name.clone() });
    }
    for (colour, word) in &panel.legend {
        keys.push(Key { colour: Some(*colour), sign: Sign::Square(0.6), text: word.clone() });
    }
    if panel.timed && !scene.elections.is_empty() {
        keys.push(Key { colour: None, sign: Sign::Tick, text: "leader elected".to_owned() });
    }
    keys
}

/// Breaks the legend into lines that fit the width.
fn legend_lines(keys: Vec<Key>) -> Vec<Vec<(i32, Key)>> {
    const GAP_AFTER_KEY: i32 = 16;
    let mut lines: Vec<Vec<(i32, Key)>> = Vec::new();
    let mut x = MARGIN;
    for key in keys {
        let width = SIGN_WIDTH + width_of(&key.text, LABEL_SIZE) + GAP_AFTER_KEY;
        let fits = x + width <= RIGHT;
        if fits && let Some(line) = lines.last_mut() {
            line.push((x, key));
        } else {
            x = MARGIN;
            lines.push(vec![(x, key)]);
        }
        x += width;
    }
    lines
}

/// The name of a row, without its middle if it does not fit beside the plot. Names of partitions differ at their ends.
pub(super) fn fitted_row_name(name: &str) -> String {
    let letters = Vec::from_iter(name.chars());
    let mut fitted = name.to_owned();
    let mut kept_at_each_end = letters.len() / 2;
    while width_of(&fitted, LABEL_SIZE) + MARGIN > MOST_LEFT {
        kept_at_each_end -= 1;
        let start = String::from_iter(&letters[..kept_at_each_end]);
        let end = String::from_iter(&letters[letters.len() - kept_at_each_end..]);
        fitted = format!("{start}…{end}");
    }
    fitted
}

/// The width of a text. A viewer of the SVG may use a wider font than the built-in one, so this leaves a tenth to spare.
pub(super) fn width_of(words: &str, size: i32) -> i32 {
    let measured = (FAMILY, size).into_font().box_size(words);
    measured.map_or(words.len() as i32 * size / 2, |(width, _)| width as i32) * 11 / 10
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_row_name_keeps_both_ends() {
        assert_eq!(fitted_row_name("orders/11"), "orders/11");
        let fitted = fitted_row_name(&format!("shop.{}/11", "orders.".repeat(30)));
        assert!(
            fitted.starts_with("shop.orders") && fitted.contains('…') && fitted.ends_with("orders./11"),
            "{fitted}"
        );
        assert!(width_of(&fitted, LABEL_SIZE) < MOST_LEFT);
    }
}
