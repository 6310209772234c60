//! The options of every kind of report.

/// The options of a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReportOptions {
    /// Whether to write the pictures also as PNG.
    pub png: bool,
}
