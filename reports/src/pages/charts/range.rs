//! Cuts charts to a part of a run's time.

use super::panel::{Axis, Draw, Heat, Layer, Panel};
use super::parts::{log_axis, top_of, values};
use super::scene::Scene;

/// A part of a run's time, in seconds since the workload's zero.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TimeRange {
    /// Its beginning.
    pub from_s: f64,
    /// Its end, which is later.
    pub to_s: f64,
}

impl TimeRange {
    fn contains(self, time_s: f64) -> bool {
        (self.from_s..=self.to_s).contains(&time_s)
    }

    /// Whether it shares any time with another range.
    fn overlaps(self, from_s: f64, to_s: f64) -> bool {
        from_s < self.to_s && self.from_s < to_s
    }

    /// The scene without the faults and marks outside this range.
    pub(crate) fn cut_scene(self, mut scene: Scene) -> Scene {
        scene.bands.retain(|band| self.overlaps(band.from, band.to) || self.contains(band.from));
        scene.elections.retain(|tick| self.contains(tick.at));
        scene.final_checks.take_if(|at| !self.contains(*at));
        scene.violation.take_if(|at| !self.contains(*at));
        scene
    }

    /// A chart over time with only this range, and a vertical axis that fits what is left.
    pub(crate) fn cut_panel(self, mut panel: Panel) -> Panel {
        if panel.has_figures_in_legend {
            let notes = [panel.note.as_str(), "the figures in the legend are of the whole run"];
            panel.note = Vec::from_iter(notes.into_iter().filter(|note| !note.is_empty())).join(" · ");
        }
        let highest_before = top_of(&panel.layers);
        (panel.x.from, panel.x.to) = (self.from_s, self.to_s);
        panel.cells.retain(|cell| self.overlaps(cell.from, cell.to));
        for layer in &mut panel.layers {
            layer.points = self.cut_points(layer);
        }
        if let Some(heat) = &mut panel.heat {
            let width_s = heat.column_s;
            heat.tiles.retain(|&(column, ..)| self.overlaps(column as f64 * width_s, (column + 1) as f64 * width_s));
            panel.y = axis_of_heat(&panel.y.label, heat);
        } else if panel.y.log {
            panel.y = log_axis(&panel.y.label, values(&panel.layers));
        } else if panel.y.to == highest_before {
            // Only an axis that was fitted to its lines is fitted again. One of percentages stays.
            panel.y.to = top_of(&panel.layers).max(panel.y.from + 1.0);
        }
        panel
    }

    /// The points of a layer within this range. A line also gets a point where it crosses either end.
    fn cut_points(self, layer: &Layer) -> Vec<(f64, f64)> {
        let crossing = |at_s: f64| {
            let pair = layer.points.windows(2).find(|pair| pair[0].0 < at_s && at_s < pair[1].0)?;
            let [(before_s, before), (after_s, after)] = [pair[0], pair[1]];
            match layer.draw {
                Draw::Steps => Some((at_s, before)),
                Draw::Dashes | Draw::Line => {
                    Some((at_s, before + (after - before) * (at_s - before_s) / (after_s - before_s)))
                }
                Draw::Circles | Draw::Crosses | Draw::Triangles => None,
            }
        };
        let inside = layer.points.iter().copied().filter(|(at_s, _)| self.contains(*at_s));
        crossing(self.from_s).into_iter().chain(inside).chain(crossing(self.to_s)).collect()
    }
}

/// The vertical axis that has all tiles of a heat map.
pub(super) fn axis_of_heat(label: &str, heat: &Heat) -> Axis {
    // The middle of a row is within the same two powers of ten as its edges.
    let middles = heat.tiles.iter().map(|&(_, row, _)| (heat.start_of(row) + heat.start_of(row + 1)) / 2.0);
    log_axis(label, middles)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_reaches_both_ends_of_the_range() {
        let points = vec![(0.0, 0.0), (10.0, 10.0), (20.0, 0.0)];
        let cut = |draw| {
            let layer = Layer { name: String::new(), colour: 0, draw, points: points.clone() };
            TimeRange { from_s: 5.0, to_s: 12.0 }.cut_points(&layer)
        };
        assert_eq!(cut(Draw::Line), [(5.0, 5.0), (10.0, 10.0), (12.0, 8.0)]);
        assert_eq!(cut(Draw::Steps), [(5.0, 0.0), (10.0, 10.0), (12.0, 10.0)]);
        assert_eq!(cut(Draw::Circles), [(10.0, 10.0)]);
    }
}
