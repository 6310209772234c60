//! The description of a chart, as a value without any drawing.

use serde::Serialize;

/// A chart.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Panel {
    /// A short name, which is also the name of its file.
    pub id: String,
    /// The title above the chart.
    pub title: String,
    /// What the chart leaves out, such as `the worst 8 of 20 topics`. Empty if it leaves out nothing.
    pub note: String,
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// Whether the horizontal axis is simulated time. Such a chart shows faults and elections.
    pub timed: bool,
    /// The rows of a ribbon chart, from the top. Empty for a chart of layers.
    pub rows: Vec<String>,
    /// The cells of a ribbon chart.
    pub cells: Vec<Cell>,
    /// The lines and points, from back to front.
    pub layers: Vec<Layer>,
    /// The ranges around some of those lines.
    pub areas: Vec<Area>,
    /// The heat map behind the lines.
    pub heat: Option<Heat>,
    /// The meaning of the cells' colours: a colour and a word for each.
    pub legend: Vec<(u8, String)>,
    /// Whether the names of its layers have figures of the whole run, which a cut to a range of time leaves as they are.
    #[serde(skip)]
    pub has_figures_in_legend: bool,
}

impl Panel {
    /// A chart of layers whose horizontal axis is not simulated time.
    pub fn of_layers(id: &str, title: &str, x: Axis, y: Axis, layers: Vec<Layer>) -> Panel {
        Panel {
            id: id.to_owned(),
            title: title.to_owned(),
            x,
            y,
            note: String::new(),
            timed: false,
            areas: Vec::new(),
            heat: None,
            rows: Vec::new(),
            cells: Vec::new(),
            layers,
            legend: Vec::new(),
            has_figures_in_legend: false,
        }
    }

    /// The same chart, marked as having figures of the whole run in the names of its layers.
    #[must_use]
    pub fn with_figures_in_legend(self) -> Panel {
        Panel { has_figures_in_legend: true, ..self }
    }

    /// The same chart with a note on what it leaves out.
    #[must_use]
    pub fn noting(self, note: String) -> Panel {
        Panel { note, ..self }
    }

    /// Whether it has nothing to draw.
    pub fn is_empty(&self) -> bool {
        let has_points = self.layers.iter().flat_map(|layer| &layer.points).any(|(_, y)| y.is_finite());
        let has_tiles = self.heat.as_ref().is_some_and(|heat| !heat.tiles.is_empty());
        self.cells.is_empty() && !has_points && !has_tiles
    }
}

/// An axis.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Axis {
    /// The quantity that it measures, with its unit.
    pub label: String,
    /// The value at its beginning.
    pub from: f64,
    /// The value at its end.
    pub to: f64,
    /// Whether its scale is logarithmic.
    pub log: bool,
    /// Whether it counts something, so that its labels are whole numbers.
    pub is_whole: bool,
    /// The labels at 1, 2 and so on. Empty if the axis shows numbers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

/// Lines or points with one meaning.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Layer {
    /// The name in the legend.
    pub name: String,
    /// The colour, in `super::PALETTE`.
    pub colour: u8,
    /// The way they are drawn.
    pub draw: Draw,
    /// The points. A value that is not finite breaks a line.
    #[serde(serialize_with = "rounded")]
    pub points: Vec<(f64, f64)>,
}

/// The way a layer is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Draw {
    /// A small circle for each point.
    Circles,
    /// A small cross for each point.
    Crosses,
    /// A broken line.
    Dashes,
    /// A line.
    Line,
    /// A line that keeps its value until the next point.
    Steps,
    /// A small triangle for each point.
    Triangles,
}

/// A stretch of a row of a ribbon chart.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Cell {
    /// The row, from 0 at the top.
    pub row: usize,
    /// The position of its beginning.
    pub from: f64,
    /// The position of its end.
    pub to: f64,
    /// The colour, in `super::PALETTE`.
    pub colour: u8,
    /// The strength of the colour, from 0 to 1.
    pub strength: f64,
    /// The text shown when the reader points at it, and written in it with `shows_text` if it fits.
    pub text: String,
    /// Whether the text is written in the cell, or only shown when the reader points at it.
    pub shows_text: bool,
}

/// The range around a line.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Area {
    /// The name of the line's layer.
    pub layer: String,
    /// The colour, in `super::PALETTE`.
    pub colour: u8,
    /// A position, with the lowest and the highest value there.
    pub points: Vec<[f64; 3]>,
}

/// A grid of counts, over time and a logarithmic vertical axis.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Heat {
    /// The width of a column, in seconds. Column 0 begins at time 0.
    pub column_s: f64,
    /// The number of rows for each power of ten. Row 0 begins at the value 1.
    pub rows_per_decade: i32,
    /// The column, the row and the count of each tile that is not empty.
    pub tiles: Vec<(usize, i32, u64)>,
    /// What the tiles count, such as `sends`.
    pub unit: String,
    /// From the least count to the greatest.
    pub shades: Vec<Shade>,
}

/// The look of the tiles of a heat map whose counts are in some range.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Shade {
    /// The least of those counts.
    pub least: u64,
    /// The colour, in `super::PALETTE`.
    pub colour: u8,
    /// The strength of the colour, from 0 to 1.
    pub strength: f64,
    /// The range of counts in the legend.
    pub text: String,
}

impl Heat {
    /// The value at which a row begins.
    pub(super) fn start_of(&self, row: i32) -> f64 {
        10f64.powf(f64::from(row) / f64::from(self.rows_per_decade))
    }
}

/// Serializes points as one flat list, `x, y, x, y`, because points make up most of a page.
fn rounded<S: serde::Serializer>(points: &[(f64, f64)], serializer: S) -> Result<S::Ok, S::Error> {
    let mut flat = Vec::with_capacity(points.len() * 2);
    for (x, y) in points {
        flat.push(round(*x));
        flat.push(round(*y));
    }
    flat.serialize(serializer)
}

/// A number to six significant digits. `None`, which becomes `null`, if it is not finite.
fn round(value: f64) -> Option<f64> {
    if !value.is_finite() {
        return None;
    }
    if value == 0.0 {
        return Some(0.0);
    }
    let digits = (6 - value.abs().log10().ceil() as i32).clamp(0, 9);
    let factor = 10f64.powi(digits);
    Some((value * factor).round() / factor)
}
