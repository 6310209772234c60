//! A CSV file that is written row by row.

use std::fmt::Write as _;
use std::fs::File;
use std::path::Path;

use crate::figures::bins::{Binned, Bins};
use crate::text::cell;

/// A table of series with more rows than this has a row only where a series changes, and for the last bin.
const MOST_DENSE_ROWS: usize = 100_000;

/// A cell of a row.
#[derive(Clone, Copy)]
pub(super) enum Cell<'t> {
    /// A figure, which is written to the millionth of its unit.
    Decimal(f64),
    /// There was nothing to measure.
    Empty,
    /// The time in seconds at which the bin with this index begins.
    StartOf(usize),
    Text(&'t str),
    Whole(i64),
}

impl Cell<'_> {
    /// A count.
    pub(super) fn count(count: impl TryInto<i64>) -> Cell<'static> {
        Cell::Whole(count.try_into().unwrap_or(i64::MAX))
    }

    /// A figure, or an empty cell.
    pub(super) fn measured(figure: Option<f64>) -> Cell<'static> {
        figure.map_or(Cell::Empty, Cell::Decimal)
    }
}

/// A CSV file that is open for writing.
pub(super) struct Sheet {
    out: csv::Writer<File>,
    bins: Bins,
    /// The text of each bin's beginning, and of the last one's end.
    starts: Vec<String>,
    /// The buffer for the text of a number.
    number: String,
}

impl Sheet {
    /// Creates a file, and writes its header.
    pub(super) fn create(path: &Path, header: &[&str], bins: Bins) -> csv::Result<Sheet> {
        let mut out = csv::WriterBuilder::new().buffer_capacity(1 << 16).from_path(path)?;
        out.write_record(header)?;
        let starts = (0..=bins.count).map(|bin| decimal(bins.start_s(bin))).collect();
        Ok(Sheet { out, bins, starts, number: String::new() })
    }

    /// Writes a row.
    pub(super) fn row(&mut self, cells: &[Cell<'_>]) -> csv::Result<()> {
        for one in cells {
            match *one {
                Cell::Decimal(figure) => self.out.write_field(decimal(figure))?,
                Cell::Empty => self.out.write_field("")?,
                Cell::StartOf(bin) => self.out.write_field(self.starts.get(bin).map_or("", String::as_str))?,
                Cell::Text(text) => self.out.write_field(cell(text).as_bytes())?,
                Cell::Whole(number) => {
                    self.number.clear();
                    // Writing to a string cannot fail.
                    let _ = write!(self.number, "{number}");
                    self.out.write_field(&self.number)?;
                }
            }
        }
        self.out.write_record(None::<&[u8]>)
    }

    /// The bins that get a row for one series of a table that has `series_count` of them, each with the series' value then.
    /// That is `None` before its first value.
    pub(super) fn rows_of<'s, T>(&self, series: &'s Binned<T>, series_count: usize) -> Vec<(usize, Option<&'s T>)> {
        if series_count * self.bins.count <= MOST_DENSE_ROWS {
            return series.carried(self.bins).enumerate().collect();
        }
        let mut rows = Vec::from_iter(series.iter().map(|(bin, value)| (bin, Some(value))));
        let last_bin = self.bins.count - 1;
        if let Some(&(bin, value)) = rows.last()
            && bin < last_bin
        {
            rows.push((last_bin, value));
        }
        rows
    }

    /// Completes the file.
    pub(super) fn finish(mut self) -> csv::Result<()> {
        Ok(self.out.flush()?)
    }
}

/// A figure to the millionth of its unit, without trailing zeros.
fn decimal(value: f64) -> String {
    let text = format!("{value:.6}");
    match text.trim_end_matches('0').trim_end_matches('.') {
        "-0" => "0".to_owned(),
        short => short.to_owned(),
    }
}
