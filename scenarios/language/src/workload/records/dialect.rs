//! Finds the header and the separator of a CSV file, by the names of the columns that it must have.

use csv::{ReaderBuilder, StringRecord};

use crate::Source;

/// The number of lines in which the header is looked for. Titles and a `sep=` line may precede it.
const MAX_PREAMBLE: usize = 50;

/// A file from its header on.
pub(super) struct Table {
    text: String,
    pub(super) separator: u8,
    /// The line of the header, from 1.
    pub(super) line: u64,
}

pub(super) fn is_named(cell: &str, name: &str) -> bool {
    !name.is_empty() && cell.trim().to_lowercase() == name.to_lowercase()
}

impl Table {
    /// The file from its header on, which is the line that has the most of the column `names`.
    pub(super) fn find(source: &Source, names: &[&str]) -> Table {
        let (line, separator) = find_header(source, names);
        let from_header = &source.text()[source.line_range(line).start..];
        // Spaces belong to the values, unless the header has them after its separators too.
        let header = source.line(line).split('\r').next().unwrap_or_default();
        let is_padded =
            header.split(char::from(separator)).skip(1).all(|cell| cell.is_empty() || cell.starts_with(' '));
        let text = if is_padded { unpadded(from_header, separator) } else { from_header.to_owned() };
        Table { text, separator, line: line as u64 }
    }

    pub(super) fn header(&self) -> StringRecord {
        self.all().next().map(|(_, row)| row).unwrap_or_default()
    }

    /// The rows below the header that are not blank, each with its line.
    pub(super) fn rows(&self) -> impl Iterator<Item = (u64, StringRecord)> {
        self.all().skip(1).filter(|(_, row)| !row.as_slice().trim().is_empty())
    }

    fn all(&self) -> impl Iterator<Item = (u64, StringRecord)> {
        let bytes = self.text.as_bytes();
        let reader =
            ReaderBuilder::new().flexible(true).has_headers(false).delimiter(self.separator).from_reader(bytes);
        reader.into_records().map(move |row| {
            let row = row.expect("text in memory is UTF-8, and rows may have any length");
            // A row's position is before the line breaks that precede it.
            let (line, byte) = row.position().map_or((1, 0), |at| (at.line(), at.byte() as usize));
            let breaks = bytes[byte..].iter().take_while(|byte| b"\r\n".contains(byte)).filter(|byte| **byte == b'\n');
            (self.line + line - 1 + breaks.count() as u64, row)
        })
    }
}

/// Removes the spaces before each cell, which would hide its opening quote from the reader.
fn unpadded(text: &str, separator: u8) -> String {
    let (mut at_start, mut is_quoted, mut is_open) = (true, false, false);
    let keeps = |c: &char| {
        if at_start && *c == ' ' {
            return false;
        }
        if at_start {
            is_quoted = *c == '"';
        }
        is_open ^= is_quoted && *c == '"';
        at_start = !is_open && [char::from(separator), '\n', '\r'].contains(c);
        true
    };
    text.chars().filter(keeps).collect()
}

/// The number of the first line, and the separator, that yield the most of the column `names`.
fn find_header(source: &Source, names: &[&str]) -> (usize, u8) {
    // Excel's first line `sep=;` declares a separator, which is tried first.
    let first_line = source.line(1).trim_start_matches('"');
    let declared = first_line.strip_prefix("sep=").and_then(|rest| rest.bytes().next()).filter(u8::is_ascii);
    let mut best = (1, b',');
    let mut best_score = (0, 0);
    for line in 1..=MAX_PREAMBLE {
        for separator in declared.into_iter().chain(*b",;\t|") {
            let cells = Table { text: unpadded(source.line(line), separator), separator, line: 1 }.header();
            let names_found = names.iter().filter(|name| cells.iter().any(|cell| is_named(cell, name))).count();
            // With equally many names, several cells beat a single one, which is a title or has the wrong separator.
            let score = (names_found, cells.len().min(2));
            if score > best_score {
                best = (line, separator);
                best_score = score;
            }
        }
    }
    best
}
