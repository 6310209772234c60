//! JSON Lines: one value on each line.

use std::io::{BufRead, BufWriter, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::ReportError;
use crate::files::secrets;
use crate::files::stored::{self, Sink};

/// A file of JSON Lines that is open for writing.
#[derive(Debug)]
pub struct JsonLines {
    path: PathBuf,
    out: BufWriter<Sink>,
    has_secrets: bool,
}

impl JsonLines {
    /// Begins an empty file.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(path: &Path) -> Result<JsonLines, ReportError> {
        let out = BufWriter::with_capacity(1 << 16, Sink::create(path).map_err(ReportError::io(path))?);
        Ok(JsonLines { path: path.to_owned(), out, has_secrets: secrets::are_known() })
    }

    /// Adds a line.
    ///
    /// # Errors
    /// If it cannot be written, or JSON cannot express the value (a map whose keys are not strings).
    pub fn push(&mut self, value: &impl Serialize) -> Result<(), ReportError> {
        if self.has_secrets {
            let line = serde_json::to_string(value).map_err(std::io::Error::from);
            return line
                .and_then(|line| writeln!(self.out, "{}", secrets::mask_document(&line)))
                .map_err(ReportError::io(&self.path));
        }
        serde_json::to_writer(&mut self.out, value)
            .map_err(std::io::Error::from)
            .and_then(|()| self.out.write_all(b"\n"))
            .map_err(ReportError::io(&self.path))
    }

    /// Flushes the buffer and closes the file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn finish(mut self) -> Result<(), ReportError> {
        self.out.flush().and_then(|()| self.out.get_mut().finish()).map_err(ReportError::io(&self.path))
    }

    /// The file.
    pub fn sink(&mut self) -> &mut Sink {
        self.out.get_mut()
    }
}

/// Reads a file of JSON Lines, and lets `add` put each value into the result. Empty if the file does not exist.
pub(crate) fn read_lines<T: DeserializeOwned>(
    path: &Path,
    mut add: impl FnMut(&mut Vec<T>, T),
) -> Result<Vec<T>, ReportError> {
    if !stored::exists(path) {
        return Ok(Vec::new());
    }
    let file = stored::open(path).map_err(ReportError::io(path))?;
    let mut values = Vec::new();
    for (line, number) in file.lines().zip(1..) {
        let line = line.map_err(ReportError::io(path))?;
        let corrupt = |error| ReportError::Corrupt { path: path.to_owned(), why: format!("line {number}: {error}") };
        let value = serde_json::from_str(&line).map_err(corrupt)?;
        add(&mut values, value);
    }
    Ok(values)
}
