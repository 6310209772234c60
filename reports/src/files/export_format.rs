//! The formats to which a run can be exported, and the names of their files in its folder.

/// A format to which a run can be exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Format {
    /// A folder of CSV files, with units in their headers.
    Csv,
    /// A Jepsen history, as `jepsen.tests.kafka` has it.
    Edn,
    /// JSON Lines, each value with its `type`.
    Jsonl,
    /// Chrome's trace format, which Perfetto opens.
    Perfetto,
    /// A log with vector clocks, which ShiViz opens.
    Shiviz,
    /// The compressed files of a long run, uncompressed.
    Plain,
}

impl Format {
    /// The name of its file, or folder, in a run's folder.
    pub const fn file(self) -> &'static str {
        match self {
            Format::Csv => "csv",
            Format::Edn => "history.edn",
            Format::Jsonl => "report.jsonl",
            Format::Perfetto => "perfetto.json",
            Format::Shiviz => "shiviz.log",
            Format::Plain => "",
        }
    }
}
