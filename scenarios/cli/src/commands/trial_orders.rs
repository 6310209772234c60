//! `serve --orders`: how the process of a trial gets its orders from its hunt, and hands back what it has observed.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use tribunal_program_hunt::TrialOrder;
use tribunal_service::run::observed::Observed;

use super::json;
use super::wrong::PathError;

/// The orders that a hunt sends, one on each line.
pub(super) struct Orders {
    path: PathBuf,
    lines: io::Lines<Box<dyn BufRead>>,
}

impl Orders {
    /// Opens the file of `--orders`.
    pub(super) fn open(path: &Path) -> Result<Orders, PathError> {
        let reader: Box<dyn BufRead> = if path == Path::new(TrialOrder::STANDARD_INPUT) {
            Box::new(io::stdin().lock())
        } else {
            Box::new(BufReader::new(File::open(path).map_err(|error| PathError::new(path, error))?))
        };
        Ok(Orders { path: path.to_owned(), lines: reader.lines() })
    }

    /// Waits for the next order. `None` once the hunt has no more.
    pub(super) fn receive(&mut self) -> Result<Option<TrialOrder>, PathError> {
        let Some(line) = self.lines.next() else { return Ok(None) };
        let order = line.and_then(|line| Ok(serde_json::from_str(&line)?));
        order.map(Some).map_err(|error| PathError::new(&self.path, error))
    }
}

/// Writes the result of a trial. Its hunt waits for the file, which therefore appears whole.
pub(super) fn hand_back(order: &TrialOrder, observed: &Observed) -> Result<(), PathError> {
    let written = tribunal_reports::whole_file::write(&order.result, json::line(observed));
    written.map_err(|error| PathError::new(&order.result, error))
}
