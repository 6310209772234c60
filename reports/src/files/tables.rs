//! CSV tables with units in their headers.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::ReportError;
use crate::files::stored::Sink;
use crate::text::{cell, is_formula};

/// A row of `series.csv`: the state of a replica at a time. An epoch or offset of -1 was not observed, and its cell is empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SeriesRow {
    /// Simulated time in seconds.
    pub time_s: f64,
    /// Topic.
    pub topic: String,
    /// Partition.
    pub partition: u32,
    /// The broker of the replica.
    pub broker: u32,
    /// Whether it leads.
    pub leader: bool,
    /// Its leader epoch.
    #[serde(with = "or_empty")]
    pub leader_epoch: i32,
    /// Its log end offset. -1 once its log is deleted.
    #[serde(rename = "log_end_offset_records", with = "or_empty")]
    pub log_end_offset: i64,
    /// Its high watermark.
    #[serde(rename = "high_watermark_records", with = "or_empty")]
    pub high_watermark: i64,
    /// The number of replicas in the ISR, if this replica leads.
    #[serde(rename = "isr_size_replicas")]
    pub isr_size: Option<u32>,
}

/// Writes -1 as an empty cell, and reads it back.
mod or_empty {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<T: Copy + Into<i64>, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        Some::<i64>((*value).into()).filter(|value| *value >= 0).serialize(serializer)
    }

    pub(super) fn deserialize<'d, T: Deserialize<'d> + From<i8>, D: Deserializer<'d>>(cell: D) -> Result<T, D::Error> {
        Ok(Option::deserialize(cell)?.unwrap_or(T::from(-1)))
    }
}

/// A row of `operations.csv`: an operation of a client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OperationRow {
    /// The name of the client.
    pub client: String,
    /// The kind of operation: `send`, `poll`, `assign`.
    pub operation: String,
    /// Simulated time in seconds at which it began.
    pub invoked_s: f64,
    /// Simulated time in seconds at which it was answered, if it was.
    pub completed_s: Option<f64>,
    /// The time between the two in milliseconds, if it was answered.
    pub latency_ms: Option<f64>,
    /// The outcome: `ok`, `info` (unknown) or `fail` (definitely not done).
    pub outcome: String,
    /// Topic.
    pub topic: String,
    /// Partition, if it is known.
    pub partition: Option<u32>,
    /// Its first offset, if it is known.
    pub offset: Option<i64>,
    /// The number of its records.
    #[serde(rename = "count_records")]
    pub records: u64,
    /// The error. Empty if there was none.
    pub error: String,
}

/// A CSV file of rows of one type, open for writing. It has a header even without rows.
#[derive(Debug)]
pub struct Table<R> {
    path: PathBuf,
    out: csv::Writer<Sink>,
    row: PhantomData<R>,
}

/// A row type with a known header, which a file without rows needs too.
trait Header: Sized {
    const HEADER: &'static [&'static str];

    /// The row with its formulas marked as text. `None` if it has none.
    fn escaped(&self) -> Option<Self>;
}

impl Header for SeriesRow {
    const HEADER: &'static [&'static str] = &[
        "time_s",
        "topic",
        "partition",
        "broker",
        "leader",
        "leader_epoch",
        "log_end_offset_records",
        "high_watermark_records",
        "isr_size_replicas",
    ];

    fn escaped(&self) -> Option<Self> {
        is_formula(&self.topic).then(|| SeriesRow { topic: cell(&self.topic).into(), ..self.clone() })
    }
}

impl Header for OperationRow {
    const HEADER: &'static [&'static str] = &[
        "client",
        "operation",
        "invoked_s",
        "completed_s",
        "latency_ms",
        "outcome",
        "topic",
        "partition",
        "offset",
        "count_records",
        "error",
    ];

    fn escaped(&self) -> Option<Self> {
        let texts = [&self.client, &self.topic, &self.error];
        texts.iter().any(|text| is_formula(text)).then(|| {
            let [client, topic, error] = texts.map(|text| cell(text).into_owned());
            OperationRow { client, topic, error, ..self.clone() }
        })
    }
}

#[expect(private_bounds, reason = "the tables there are, are listed here")]
impl<R: Serialize + Header> Table<R> {
    /// Creates a file and writes its header.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(path: &Path) -> Result<Table<R>, ReportError> {
        let mut out = writer(Sink::create(path).map_err(ReportError::io(path))?);
        out.write_record(R::HEADER).map_err(|error| ReportError::csv(path, error))?;
        Ok(Table { path: path.to_owned(), out, row: PhantomData })
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn push(&mut self, row: &R) -> Result<(), ReportError> {
        self.out.serialize(row.escaped().as_ref().unwrap_or(row)).map_err(|error| ReportError::csv(&self.path, error))
    }

    /// Flushes the buffer and closes the file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn finish(self) -> Result<(), ReportError> {
        let sink = self.out.into_inner().map_err(csv::IntoInnerError::into_error);
        sink.and_then(|mut sink| sink.finish()).map_err(ReportError::io(&self.path))
    }

    /// The bytes written so far, before compression.
    pub fn length(&self) -> u64 {
        self.out.get_ref().length()
    }

    /// The same table, compressed.
    pub fn compressed(self) -> std::io::Result<Table<R>> {
        let mut sink = self.out.into_inner().map_err(csv::IntoInnerError::into_error)?;
        sink.compress()?;
        Ok(Table { out: writer(sink), ..self })
    }
}

fn writer(sink: Sink) -> csv::Writer<Sink> {
    csv::WriterBuilder::new().has_headers(false).buffer_capacity(1 << 16).from_writer(sink)
}
