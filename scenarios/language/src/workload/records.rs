//! Records from a CSV file with the columns `key,value,timestamp` and optionally `headers`.

mod columns;
mod dialect;
mod start_date;
mod times;

use std::sync::Arc;

use tribunal_contract::Span;

use super::Serializer;
use crate::nearest::nearest;
use crate::syntax::diagnostic::{Diagnostic, Diagnostics};
use crate::syntax::source::Source;
use crate::workload::records::dialect::{Table, is_named};
use crate::workload::records::times::Spelling;

pub use crate::workload::records::columns::Columns;
pub use crate::workload::records::start_date::StartDate;

/// The maximum number of records in a file. A plan keeps them in memory, once for all runs.
pub const MAX_RECORDS: usize = 1_000_000;

/// A record of a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FileRecord {
    /// The key; none for an empty column.
    pub key: Option<String>,
    /// The value as text, which the serializer turns into bytes; none is null, a tombstone.
    pub value: Option<String>,
    /// The timestamp, in milliseconds since the Unix epoch.
    pub timestamp_ms: i64,
    /// The headers in order. A key may occur twice.
    pub headers: Vec<(String, String)>,
}

/// Parses the records of a CSV file. The error has the first 20 mistakes, each with its line.
///
/// `timestamp` is in milliseconds since the Unix epoch, or a date and time (`2026-03-02T10:15:23.412Z`,
/// `02.03.2026 10:15`). It may not go back from one row to the next. `headers` is `name=value;name=value`. A
/// value equal to `null`, if given, is a tombstone. With `longest`, records are sent by their timestamps, and no row
/// may be later than this after the first.
pub fn parse_records(
    source: &Source,
    serializer: Serializer,
    longest: Option<Span>,
    null: Option<&str>,
) -> Result<Arc<[FileRecord]>, Diagnostics> {
    parse_columns(source, &Columns::default(), serializer, longest, null)
}

/// As [`parse_records`], for a file with its own column names.
pub(crate) fn parse_columns(
    source: &Source,
    names: &Columns,
    serializer: Serializer,
    longest: Option<Span>,
    null: Option<&str>,
) -> Result<Arc<[FileRecord]>, Diagnostics> {
    let table = Table::find(source, &names.names());
    let mut file = File { source, null, diagnostics: Diagnostics::default() };
    let Some(layout) = file.layout(&table, names) else { return Err(file.diagnostics) };
    let stamps = table.rows().filter_map(|(_, row)| row.get(layout.timestamp).map(str::to_owned));
    let spelling = names.timestamp_format.as_deref().map_or_else(|| Spelling::of(stamps), Spelling::Given);
    let longest_ms = longest.map_or(i64::MAX, |span| (span.0 / 1_000_000) as i64);
    let mut records: Vec<FileRecord> = Vec::new();
    for (line, row) in table.rows() {
        if file.diagnostics.0.len() >= 20 {
            break;
        }
        let last = records.last().map(|record| record.timestamp_ms);
        if let Some(record) = file.record(line, &row, spelling, &layout, serializer, last) {
            let first = records.first().map_or(record.timestamp_ms, |record| record.timestamp_ms);
            if record.timestamp_ms - first > longest_ms {
                let message = "a timestamp more than a year after the first: the run would last as long".to_owned();
                let label = "leave it out, or give the producer a `rate`";
                file.wrong_cell(line, &row[layout.timestamp], message, label);
                break;
            }
            records.push(record);
        }
        if records.len() > MAX_RECORDS {
            file.wrong(line, "too many records", &format!("at most {MAX_RECORDS}"));
            break;
        }
    }
    if records.is_empty() && file.diagnostics.0.is_empty() {
        file.wrong(table.line, "a file without records", "only a header");
    }
    if file.diagnostics.0.is_empty() { Ok(records.into()) } else { Err(file.diagnostics) }
}

/// The hash of a file's text (FNV-1a, 64 bits), which plans record.
pub fn checksum(text: &str) -> String {
    let hash = text
        .bytes()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3));
    format!("{hash:016x}")
}

/// The position of each column.
struct Layout {
    /// The number of columns, without unnamed ones at the end.
    width: usize,
    key: Option<usize>,
    value: usize,
    timestamp: usize,
    headers: Option<usize>,
}

struct File<'s> {
    source: &'s Source,
    /// The text of a value that means null.
    null: Option<&'s str>,
    diagnostics: Diagnostics,
}

impl File<'_> {
    fn wrong(&mut self, line: u64, message: impl Into<String>, label: &str) {
        let range = self.source.line_range(line as usize);
        let source = self.source.clone();
        self.diagnostics.0.push(Diagnostic {
            source,
            range,
            message: message.into(),
            label: label.to_owned(),
            help: None,
        });
    }

    /// Reports a mistake in a cell. It is marked at the cell's text in its line, if the text occurs there literally.
    fn wrong_cell(&mut self, line: u64, cell: &str, message: String, label: &str) {
        let mut range = self.source.line_range(line as usize);
        if let Some(at) = self.source.line(line as usize).find(cell).filter(|_| !cell.is_empty()) {
            range = range.start + at..range.start + at + cell.len();
        }
        let source = self.source.clone();
        self.diagnostics.0.push(Diagnostic { source, range, message, label: label.to_owned(), help: None });
    }

    /// Reports a mistake in a column's name.
    fn wrong_column(&mut self, table: &Table, at: usize, name: &str, message: String, label: &str) {
        let (line, mut range) = (self.source.line(table.line as usize), self.source.line_range(table.line as usize));
        let before: usize = line.split(char::from(table.separator)).take(at).map(|cell| cell.len() + 1).sum();
        if let Some(start) = line.get(before..).and_then(|rest| Some(range.start + before + rest.find(name)?)) {
            range = start..start + name.len();
        }
        let source = self.source.clone();
        self.diagnostics.0.push(Diagnostic { source, range, message, label: label.to_owned(), help: None });
    }

    /// Finds the columns in the header. Other columns are ignored. `None` means that a mistake has been reported.
    fn layout(&mut self, table: &Table, columns: &Columns) -> Option<Layout> {
        let header = table.header();
        let cells = Vec::from_iter(header.iter().map(str::trim).enumerate());
        let mut positions = [None; 4];
        for (nth, (role, name)) in Columns::ROLES.into_iter().zip(columns.names()).enumerate() {
            let mut matching = cells.iter().copied().filter(|(_, cell)| is_named(cell, name));
            positions[nth] = matching.next().map(|(at, _)| at);
            if let Some((at, cell)) = matching.next() {
                self.wrong_column(table, at, cell, format!("a second column `{cell}`"), "each column once");
            }
            // An empty name says that the file has no such column.
            let is_declared_absent = name.is_empty() && matches!(role, "key" | "headers");
            if positions[nth].is_none() && !is_declared_absent {
                self.missing_column(table, columns, role, name);
            }
        }
        let [key, value, timestamp, headers] = positions;
        let last_named = cells.iter().rposition(|(_, cell)| !cell.is_empty())?;
        if !self.diagnostics.0.is_empty() {
            return None;
        }
        Some(Layout { width: last_named + 1, key, value: value?, timestamp: timestamp?, headers })
    }

    /// Reports that the header lacks the column `name` for `role`, or has it misspelled. The column of headers may be missing,
    /// unless the workload names it.
    fn missing_column(&mut self, table: &Table, columns: &Columns, role: &str, name: &str) {
        let header = table.header();
        let has_role = |cell: &str| columns.names().iter().any(|known| is_named(cell, known));
        let is_misspelling = |cell: &str| !has_role(cell) && nearest(cell, [name]).is_some();
        if let Some((at, cell)) = header.iter().map(str::trim).enumerate().find(|(_, cell)| is_misspelling(cell)) {
            let label = format!("did you mean `{name}`? Rename it, or set `columns.{role}` in the workload");
            self.wrong_column(table, at, cell, format!("unknown column `{cell}`"), &label);
        } else if role != "headers" || columns.headers.is_some() {
            let label = format!("add it to the header, or name yours in the workload: columns.{role} = \"NAME\"");
            self.wrong(table.line, format!("no column `{name}`"), &label);
        }
    }

    /// Parses a row. `previous_ms` is the timestamp of the last valid row. `None` means that a mistake has been reported.
    fn record(
        &mut self,
        line: u64,
        row: &csv::StringRecord,
        spelling: Spelling<'_>,
        layout: &Layout,
        serializer: Serializer,
        previous_ms: Option<i64>,
    ) -> Option<FileRecord> {
        let has_extra_cells = row.iter().skip(layout.width).any(|cell| !cell.trim().is_empty());
        if row.len() < layout.width || has_extra_cells {
            let message = format!("a row of {} columns under a header of {}", row.len(), layout.width);
            let label = if has_extra_cells { "put a cell that contains the separator in quotes" } else { "" };
            self.wrong(line, message, label);
            return None;
        }
        let timestamp_ms = self.timestamp(line, &row[layout.timestamp], spelling, previous_ms)?;
        let value_cell = &row[layout.value];
        let is_tombstone = self.null == Some(value_cell);
        if !is_tombstone && let Some(why) = why_unfit(value_cell, serializer) {
            self.wrong_cell(line, value_cell, "a value that the serializer cannot take".into(), &why);
            return None;
        }
        let headers = self.headers(line, layout.headers.map_or("", |column| &row[column]))?;
        let key_cell = layout.key.map_or("", |column| &row[column]);
        let key = if key_cell.is_empty() { None } else { Some(key_cell.to_owned()) };
        let value = if is_tombstone { None } else { Some(value_cell.to_owned()) };
        Some(FileRecord { key, value, timestamp_ms, headers })
    }

    /// Parses a timestamp in milliseconds, which may not be before `previous_ms`. `None` means that a mistake has been reported.
    fn timestamp(&mut self, line: u64, cell: &str, spelling: Spelling<'_>, previous_ms: Option<i64>) -> Option<i64> {
        let timestamp_ms = match spelling.parse(cell) {
            Ok(timestamp_ms) => timestamp_ms,
            Err(why) => {
                self.wrong_cell(line, cell, format!("`{cell}` is not a timestamp"), &why.to_string());
                return None;
            }
        };
        if previous_ms.is_some_and(|previous_ms| timestamp_ms < previous_ms) {
            let message = "a timestamp before that of the row above".to_owned();
            self.wrong_cell(line, cell, message, "rows are in order of time");
            return None;
        }
        Some(timestamp_ms)
    }

    /// Parses `name=value;name=value`. `None` means that a mistake has been reported.
    fn headers(&mut self, line: u64, cell: &str) -> Option<Vec<(String, String)>> {
        let mut headers = Vec::new();
        for pair in cell.split(';').filter(|pair| !pair.trim().is_empty()) {
            let Some((name, value)) = pair.split_once('=') else {
                self.wrong_cell(line, pair, format!("`{pair}` is not a header"), "headers are name=value;name=value");
                return None;
            };
            headers.push((name.trim().to_owned(), value.trim().to_owned()));
        }
        Some(headers)
    }
}

/// The reason that a serializer cannot take a value, if there is one.
fn why_unfit(value: &str, serializer: Serializer) -> Option<String> {
    match serializer {
        Serializer::Bytes | Serializer::String => None,
        Serializer::Integer => value.parse::<i64>().err().map(|_| "not a 64-bit integer".to_owned()),
        Serializer::Json => {
            serde_json::from_str::<serde::de::IgnoredAny>(value).err().map(|error| format!("not JSON: {error}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::units::LONGEST;

    fn wrong(text: &str, serializer: Serializer) -> String {
        parse_records(&Source::new("clicks.csv", text), serializer, None, None).expect_err("accepted").to_string()
    }

    #[test]
    fn rows_become_records_with_headers_in_order() {
        let text =
            "key,value,timestamp,headers\ns1,\"{\"\"a\"\":1}\",2026-03-02T10:15:23.4Z,a=1;a=2\n,2,1772446523401,\n";
        let records = parse_records(&Source::new("clicks.csv", text), Serializer::Json, None, None).unwrap();
        assert_eq!(records[0].key.as_deref(), Some("s1"));
        assert_eq!(records[0].value.as_deref(), Some("{\"a\":1}"));
        assert_eq!(records[0].timestamp_ms, 1_772_446_523_400);
        assert_eq!(records[0].headers, [("a".into(), "1".into()), ("a".into(), "2".into())]);
        assert_eq!(records[1].key, None);
    }

    #[test]
    fn a_bad_row_is_shown_with_its_line() {
        let drawn = wrong("key,value,timestamp\na,1,5\nb,2,yesterday\n", Serializer::Bytes);
        assert!(drawn.contains("error: `yesterday` is not a timestamp\n --> clicks.csv:3:5\n"), "{drawn}");
        let drawn = wrong("key,value,timestamp\na,1,5\nb,2,4\n", Serializer::Bytes);
        assert!(drawn.contains("a timestamp before that of the row above\n --> clicks.csv:3:5\n"), "{drawn}");
        let drawn = wrong("key,value,timestamp\na,1\n", Serializer::Bytes);
        assert!(drawn.contains("a row of 2 columns under a header of 3\n --> clicks.csv:2:1\n"), "{drawn}");
        let drawn = wrong("key,value,timestamp\na,{,5\n", Serializer::Json);
        assert!(drawn.contains(" --> clicks.csv:2:3\n") && drawn.contains("not JSON"), "{drawn}");
        let drawn = wrong("key,value,timestamp\na,x,5\n", Serializer::Integer);
        assert!(drawn.contains("not a 64-bit integer"), "{drawn}");
    }

    #[test]
    fn a_bad_header_is_shown() {
        assert!(wrong("key,vlaue,timestamp\n", Serializer::Bytes).contains("did you mean `value`?"));
        assert!(wrong("key,value\n", Serializer::Bytes).contains("no column `timestamp`"));
        assert!(wrong("key,value,timestamp\n", Serializer::Bytes).contains("without records"));
        assert!(wrong("", Serializer::Bytes).contains("no column `key`"));
        let text = "key,value,timestamp,headers\na,b,1,plain\n";
        assert!(wrong(text, Serializer::Bytes).contains("`plain` is not a header"));
    }

    #[test]
    fn common_spellings_of_times_are_read() {
        for (text, millis) in [
            ("1970-01-01T00:00:00Z", 0),
            ("2000-02-29T00:00:00Z", 951_782_400_000),
            ("2026-11-22T22:11:05.007Z", 1_795_385_465_007),
            ("2026-11-22t22:11:05.007999z", 1_795_385_465_007),
            ("2026-11-23T00:11:05.007+02:00", 1_795_385_465_007),
            ("2026-11-22T17:41:05.007-04:30", 1_795_385_465_007),
            ("2026-11-22T22:11:05-00:00", 1_795_385_465_000),
            // A leap second counts as the last one of its minute.
            ("1990-12-31T23:59:60Z", 662_687_999_000),
            ("1772446523401", 1_772_446_523_401),
            ("5", 5),
            ("2026-11-22 22:11", 1_795_385_460_000),
            ("2026-11-23 00:11:00+02", 1_795_385_460_000),
            ("2026/11/22 22:11:00 UTC", 1_795_385_460_000),
            ("22.11.2026 22:11:00,000", 1_795_385_460_000),
            ("Nov 22, 2026 10:11 PM", 1_795_385_460_000),
            ("Sun, 22 Nov 2026 23:11:00 +0100", 1_795_385_460_000),
        ] {
            assert_eq!(Spelling::Common(None).parse(text).ok(), Some(millis), "{text}");
        }
        for text in [
            "2026-02-30T00:00:00Z",
            "2026-04-31T00:00:00Z",
            "2025-02-29T00:00:00Z",
            "2026-13-01T00:00:00Z",
            "2026-01-01T24:00:00Z",
            "2026-01-01T00:60:00Z",
            "2026-01-01T00:00:61Z",
            "2026-01-01T00:00:00.-99Z",
            "2026-01-01T00:00:00.Z",
            "2026-01-01T+5:-0:00Z",
            "2026-01-01T00Z",
            "2026-01-01T00:00:00+24:00",
            "2026-01-01T00:00:00+02:60",
            "2026-01-01T00:00:00Z[UTC]",
            "20260101T000000Z",
            "1969-12-31T23:59:59Z",
            "2200-01-01T00:00:00Z",
            "-5",
            "01/02/26",
            "2026-01-01 00:00 EST",
            "",
        ] {
            assert!(Spelling::Common(None).parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn seconds_are_not_taken_for_milliseconds() {
        let drawn = wrong("key,value,timestamp\na,1,1772446523\n", Serializer::Bytes);
        assert!(drawn.contains("these are seconds, it seems: in milliseconds it is 1772446523000"), "{drawn}");
    }

    #[test]
    fn a_repeated_column_is_refused() {
        let drawn = wrong("key,key,value,timestamp\na,b,1,5\n", Serializer::Bytes);
        assert!(drawn.contains("a second column `key`\n --> clicks.csv:1:5\n"), "{drawn}");
    }

    #[test]
    fn the_null_text_is_a_tombstone() {
        let source = Source::new("users.csv", "key,value,timestamp\na,\\N,5\nb,,5\nc,{},5\n");
        let read = |null| parse_records(&source, Serializer::Json, None, null);
        assert!(read(None).expect_err("accepted").to_string().contains("a value that the serializer cannot take"));
        let source = Source::new("users.csv", "key,value,timestamp\na,\\N,5\nc,{},5\n");
        let read = parse_records(&source, Serializer::Json, None, Some("\\N")).unwrap();
        assert_eq!((read[0].value.as_deref(), read[1].value.as_deref()), (None, Some("{}")));
    }

    #[test]
    fn rows_that_set_the_pace_span_at_most_a_year() {
        let source = Source::new("clicks.csv", "key,value,timestamp\na,1,0\nb,2,1735689600000\n");
        let drawn = parse_records(&source, Serializer::Bytes, Some(LONGEST), None).expect_err("accepted").to_string();
        assert!(
            drawn.contains("more than a year after the first") && drawn.contains(" --> clicks.csv:3:5\n"),
            "{drawn}"
        );
        assert!(parse_records(&source, Serializer::Bytes, None, None).is_ok());
    }
}
