//! Panels drawn with plotters, as SVG or PNG. The same panel gives the same bytes: the font is built in.

use std::sync::Once;

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use plotters::style::{FontStyle, register_font};
use tribunal_contract::SortedSet;

use super::PALETTE;
use super::encode::{DrawError, encode_png};
use super::layout::{
    CAPTION_TOP, FAMILY, FAULT_ROW, Key, LABEL_SIZE, LINE, Layout, MARGIN, Plot, ROW_HEIGHT, SIGN_WIDTH, SMALL_SIZE,
    Sign, TITLE_SIZE, WIDTH, fitted_row_name, width_of,
};
use super::panel::{Draw, Heat, Layer, Panel};
use super::parts::VERMILLION;
use super::scene::Scene;
use super::ticks::{said, ticks, title};

/// Open Sans Regular; its licence stands beside it.
static FONT: &[u8] = include_bytes!("../../../assets/fonts/OpenSans-Regular.ttf");

const INK: RGBColor = RGBColor(40, 40, 40);
const SOFT: RGBColor = RGBColor(89, 99, 110);
const PALE: RGBColor = RGBColor(225, 225, 225);

/// An error of plotters, whose type depends on the backend.
pub(super) type Failure = Box<dyn std::error::Error>;
type Point = (i32, i32);

/// A PNG has this many pixels for each one of the layout, so that its text is sharp in print.
const PNG_ZOOM: i32 = 2;

/// A panel as the text of an SVG file.
///
/// # Errors
/// If it cannot be drawn, which is a bug in this module.
pub fn svg(panel: &Panel, scene: &Scene) -> Result<String, DrawError> {
    register_fonts();
    let mut text = String::new();
    let layout = Layout::of(panel, scene);
    let root = SVGBackend::with_string(&mut text, (WIDTH as u32, layout.height as u32)).into_drawing_area();
    Picture { root, panel, scene, plot: layout.plot, zoom: 1 }.draw(&layout).map_err(DrawError::Draw)?;
    Ok(crate::text::xml_characters(&text))
}

/// Writes a panel as a PNG file.
///
/// # Errors
/// If the file cannot be written, or the panel cannot be drawn, which is a bug in this module.
pub fn png(panel: &Panel, scene: &Scene, path: &std::path::Path) -> Result<(), DrawError> {
    register_fonts();
    let layout = Layout::of(panel, scene);
    let [width, height] = [WIDTH, layout.height].map(|length| (length * PNG_ZOOM) as u32);
    let mut pixels = vec![0; width as usize * height as usize * 3];
    let root = BitMapBackend::with_buffer(&mut pixels, (width, height)).into_drawing_area();
    Picture { root, panel, scene, plot: layout.plot, zoom: PNG_ZOOM }.draw(&layout).map_err(DrawError::Draw)?;
    Ok(crate::files::whole_file::write(path, encode_png(&pixels, width, height)?)?)
}

fn register_fonts() {
    static REGISTERED: Once = Once::new();
    REGISTERED.call_once(|| {
        // Registering can only fail if the bytes are no font. A test draws with it.
        let _ = register_font(FAMILY, FontStyle::Normal, FONT);
    });
}

pub(super) fn colour(index: u8) -> RGBColor {
    let [r, g, b] = PALETTE[usize::from(index) % PALETTE.len()];
    RGBColor(r, g, b)
}

fn font(size: i32, h: HPos, v: VPos) -> TextStyle<'static> {
    (FAMILY, size).into_font().color(&INK).pos(Pos::new(h, v))
}

/// A chart while it is drawn.
struct Picture<'p, B: DrawingBackend> {
    root: DrawingArea<B, Shift>,
    panel: &'p Panel,
    scene: &'p Scene,
    plot: Plot,
    /// The pixels of the picture for each one of the layout.
    zoom: i32,
}

impl<B: DrawingBackend<ErrorType: 'static>> Picture<'_, B> {
    /// Draws all parts, from the back to the front.
    fn draw(self, layout: &Layout) -> Result<(), Failure> {
        self.root.fill(&WHITE)?;
        self.heading(layout)?;
        if self.panel.timed {
            self.faults(layout)?;
        }
        self.horizontal_axis()?;
        self.vertical_axis()?;
        if let Some(heat) = &self.panel.heat {
            self.heat(heat)?;
        }
        self.areas()?;
        self.panel.layers.iter().try_for_each(|layer| self.layer(layer))?;
        self.cells()?;
        if self.panel.timed {
            self.moments()?;
        }
        Ok(self.root.present()?)
    }

    fn x(&self, value: f64) -> i32 {
        self.plot.x(&self.panel.x, value)
    }

    fn y(&self, value: f64) -> i32 {
        self.plot.y(&self.panel.y, value)
    }

    fn zoomed(&self, (x, y): Point) -> Point {
        (x * self.zoom, y * self.zoom)
    }

    fn zoomed_path(&self, points: impl IntoIterator<Item = Point>) -> Vec<Point> {
        points.into_iter().map(|point| self.zoomed(point)).collect()
    }

    fn zoomed_style(&self, style: ShapeStyle) -> ShapeStyle {
        style.stroke_width(style.stroke_width * self.zoom as u32)
    }

    fn text(&self, text: &str, at: Point, mut style: TextStyle<'_>) -> Result<(), Failure> {
        style.font = style.font.resize(style.font.get_size() * f64::from(self.zoom));
        Ok(self.root.draw(&Text::new(text, self.zoomed(at), style))?)
    }

    fn line(&self, from: Point, to: Point, style: ShapeStyle) -> Result<(), Failure> {
        Ok(self.root.draw(&PathElement::new(self.zoomed_path([from, to]), self.zoomed_style(style)))?)
    }

    fn rectangle(&self, corners: [Point; 2], style: ShapeStyle) -> Result<(), Failure> {
        Ok(self.root.draw(&Rectangle::new(corners.map(|corner| self.zoomed(corner)), style))?)
    }

    /// Draws the title, the caption and the legend.
    fn heading(&self, layout: &Layout) -> Result<(), Failure> {
        self.text(&self.panel.title, (MARGIN, 10), font(TITLE_SIZE, HPos::Left, VPos::Top))?;
        let mut middle = CAPTION_TOP + LINE / 2;
        for line in &layout.caption {
            self.text(line, (MARGIN, middle), font(LABEL_SIZE, HPos::Left, VPos::Center).color(&SOFT))?;
            middle += LINE;
        }
        for line in &layout.legend {
            line.iter().try_for_each(|(x, key)| self.key(key, (*x, middle)))?;
            middle += LINE;
        }
        Ok(())
    }

    /// Draws an entry of the legend, which begins at a point in the middle of its line.
    fn key(&self, key: &Key, (x, y): Point) -> Result<(), Failure> {
        let ink = key.colour.map_or(INK, colour);
        match key.sign {
            Sign::Layer(draw @ (Draw::Circles | Draw::Crosses | Draw::Triangles)) => {
                self.sign(draw, (x + 11, y), 4, ink)?
            }
            Sign::Layer(Draw::Dashes) => {
                for from in [x, x + 8, x + 16] {
                    self.line((from, y), (from + 5, y), ink.stroke_width(2))?;
                }
            }
            Sign::Layer(Draw::Line | Draw::Steps) => self.line((x, y), (x + 21, y), ink.stroke_width(2))?,
            Sign::Square(strength) => self.rectangle([(x + 3, y - 6), (x + 19, y + 6)], ink.mix(strength).filled())?,
            Sign::Tick => self.line((x + 11, y - 6), (x + 11, y + 6), ink.stroke_width(2))?,
        }
        self.text(&key.text, (x + SIGN_WIDTH, y), font(LABEL_SIZE, HPos::Left, VPos::Center))
    }

    /// Shades the time of each fault, and draws a bar with its name above the plot.
    fn faults(&self, layout: &Layout) -> Result<(), Failure> {
        let Plot { top, bottom, .. } = self.plot;
        let edges = |from: f64, to: f64| (self.x(from), self.x(to).max(self.x(from) + 2));
        for band in &self.scene.bands {
            let (from, to) = edges(band.from, band.to);
            self.rectangle([(from, top), (to, bottom)], colour(band.colour).mix(0.12).filled())?;
            self.line((from, top), (from, bottom), colour(band.colour).mix(0.7).stroke_width(1))?;
        }
        for name in &layout.fault_names {
            let band = &self.scene.bands[name.band];
            let (from, to) = edges(band.from, band.to);
            let bar_top = top - (name.row + 1) * FAULT_ROW;
            self.rectangle([(from, bar_top), (to, bar_top + FAULT_ROW - 2)], colour(band.colour).mix(0.3).filled())?;
            let place = (name.left + 4, bar_top + FAULT_ROW / 2 - 1);
            self.text(&band.text, place, font(SMALL_SIZE, HPos::Left, VPos::Center))?;
        }
        Ok(())
    }

    fn horizontal_axis(&self) -> Result<(), Failure> {
        let (Plot { left, right, top, bottom }, axis) = (self.plot, &self.panel.x);
        let style = || font(LABEL_SIZE, HPos::Center, VPos::Top);
        for value in ticks(axis, 10) {
            let x = self.x(value);
            self.line((x, top), (x, bottom), PALE.stroke_width(1))?;
            self.text(&said(axis, value), (x, bottom + 5), style())?;
        }
        self.text(title(axis), ((left + right) / 2, bottom + 23), style())?;
        self.line((left, bottom), (right, bottom), INK.stroke_width(1))
    }

    /// Draws the values of the vertical axis, or the names of the rows.
    fn vertical_axis(&self) -> Result<(), Failure> {
        let (Plot { left, right, top, bottom }, axis) = (self.plot, &self.panel.y);
        let style = || font(LABEL_SIZE, HPos::Right, VPos::Center);
        for (name, row) in self.panel.rows.iter().zip(0..) {
            self.text(&fitted_row_name(name), (left - 6, top + row * ROW_HEIGHT + ROW_HEIGHT / 2), style())?;
        }
        if self.panel.rows.is_empty() {
            for value in ticks(axis, 5) {
                let y = self.y(value);
                self.line((left, y), (right, y), PALE.stroke_width(1))?;
                self.text(&said(axis, value), (left - 6, y), style())?;
            }
            let upright = font(LABEL_SIZE, HPos::Center, VPos::Top).transform(FontTransform::Rotate270);
            self.text(title(axis), (MARGIN, (top + bottom) / 2), upright)?;
        }
        self.line((left, top), (left, bottom), INK.stroke_width(1))
    }

    fn heat(&self, heat: &Heat) -> Result<(), Failure> {
        for &(column, row, count) in &heat.tiles {
            let Some(shade) = heat.shades.iter().rfind(|shade| shade.least <= count) else { continue };
            let corner = |column: usize, row: i32| (self.x(column as f64 * heat.column_s), self.y(heat.start_of(row)));
            let corners = [corner(column, row + 1), corner(column + 1, row)];
            self.rectangle(corners, colour(shade.colour).mix(shade.strength).filled())?;
        }
        Ok(())
    }

    fn areas(&self) -> Result<(), Failure> {
        for area in &self.panel.areas {
            let lows = area.points.iter().map(|&[at, low, _]| (self.x(at), self.y(low)));
            let highs = area.points.iter().map(|&[at, _, high]| (self.x(at), self.y(high)));
            self.root.draw(&Polygon::new(
                self.zoomed_path(lows.chain(highs.rev())),
                colour(area.colour).mix(0.2).filled(),
            ))?;
        }
        Ok(())
    }

    /// Draws the cells of ribbons, each with its text if that fits.
    fn cells(&self) -> Result<(), Failure> {
        for cell in &self.panel.cells {
            let (from, to) = (self.x(cell.from), self.x(cell.to));
            let y = self.plot.top + cell.row as i32 * ROW_HEIGHT;
            let corners = [(from, y + 2), (to.max(from + 1), y + ROW_HEIGHT - 2)];
            // The shade of a fault must not change the colour of a cell.
            self.rectangle(corners, WHITE.filled())?;
            self.rectangle(corners, colour(cell.colour).mix(cell.strength).filled())?;
            if cell.shows_text && to - from > 6 {
                self.rectangle(corners, colour(cell.colour).stroke_width(1))?;
            }
            if cell.shows_text && width_of(&cell.text, SMALL_SIZE) + 8 <= to - from {
                let ink = if cell.strength > 0.8 { WHITE } else { INK };
                let style = font(SMALL_SIZE, HPos::Left, VPos::Center).color(&ink);
                self.text(&cell.text, (from + 4, y + ROW_HEIGHT / 2), style)?;
            }
        }
        Ok(())
    }

    fn layer(&self, layer: &Layer) -> Result<(), Failure> {
        let ink = colour(layer.colour);
        if matches!(layer.draw, Draw::Circles | Draw::Crosses | Draw::Triangles) {
            // Points on the same pixel look the same when drawn once.
            let mut seen = SortedSet::new();
            for &(x, y) in &layer.points {
                let at = (self.x(x), self.y(y));
                if seen.insert((at.0 / 2, at.1 / 2)) {
                    self.sign(layer.draw, at, 2, ink)?;
                }
            }
            return Ok(());
        }
        for unbroken in layer.points.split(|(_, y)| !y.is_finite()) {
            let path = self.path(unbroken, layer.draw);
            let (style, dash, gap) = (self.zoomed_style(ink.stroke_width(2)), 5 * self.zoom, 4 * self.zoom);
            match (path.len(), layer.draw) {
                (0, _) => {}
                (1, _) => self.sign(Draw::Circles, path[0], 2, ink)?,
                (_, Draw::Dashes) => {
                    self.root.draw(&DashedPathElement::new(self.zoomed_path(path), dash, gap, style))?
                }
                _ => self.root.draw(&PathElement::new(self.zoomed_path(path), style))?,
            }
        }
        Ok(())
    }

    /// The pixels through which a line with these points goes.
    fn path(&self, points: &[(f64, f64)], draw: Draw) -> Vec<Point> {
        let mut path: Vec<Point> = Vec::new();
        for &(x, y) in points {
            let at = (self.x(x), self.y(y));
            if let (Draw::Steps, Some(&(_, height_before))) = (draw, path.last()) {
                path.push((at.0, height_before));
            }
            path.push(at);
        }
        path.dedup();
        path
    }

    /// Draws the sign of a point.
    fn sign(&self, draw: Draw, at: Point, size: i32, ink: RGBColor) -> Result<(), Failure> {
        let (at, size) = (self.zoomed(at), size * self.zoom);
        match draw {
            Draw::Crosses => self.root.draw(&Cross::new(at, size + 1, ink.stroke_width(1)))?,
            Draw::Triangles => self.root.draw(&TriangleMarker::new(at, size + 1, ink.mix(0.8).filled()))?,
            _ => self.root.draw(&Circle::new(at, size, ink.mix(0.8).filled()))?,
        }
        Ok(())
    }

    /// Draws the moments over the plot: the elections, the beginning of the final checks, and the violation.
    fn moments(&self) -> Result<(), Failure> {
        let Plot { top, bottom, .. } = self.plot;
        for election in &self.scene.elections {
            let x = self.x(election.at);
            self.line((x, bottom - 9), (x, bottom), INK.stroke_width(2))?;
        }
        let marks =
            [(self.scene.final_checks, "final checks", SOFT), (self.scene.violation, "violation", colour(VERMILLION))];
        // The two are often close, so each word has a line of its own.
        for ((at, word, ink), word_top) in marks.into_iter().zip([top + 3, top + 18]) {
            let Some(x) = at.map(|at| self.x(at)) else { continue };
            self.line((x, top), (x, bottom), ink.stroke_width(1))?;
            if self.panel.rows.is_empty() {
                self.text(word, (x - 4, word_top), font(SMALL_SIZE, HPos::Right, VPos::Top).color(&ink))?;
            }
        }
        Ok(())
    }
}
