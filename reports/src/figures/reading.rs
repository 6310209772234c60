//! A run's folder once it is read, with the series that are computed from it.

use crate::figures::data::Data;
use crate::figures::series::{Activity, Series};
use crate::files::stored;
use crate::{ReportError, RunFolder};

/// The contents of a run's folder, with its series.
#[derive(Debug)]
pub struct Reading {
    /// The contents of the folder.
    pub data: Data,
    /// The series.
    pub series: Series,
    /// The bytes of `trace.bin`. Empty if there is none.
    pub trace: Vec<u8>,
}

impl Reading {
    /// Reads a run's folder.
    ///
    /// # Errors
    /// If there is no verdict, or a file is corrupt.
    pub fn of(folder: &RunFolder) -> Result<Reading, ReportError> {
        let data = Data::read(folder)?;
        let path = folder.path().join("trace.bin");
        let trace =
            if stored::exists(&path) { stored::read(&path).map_err(ReportError::io(&path))? } else { Vec::new() };
        let activity = if trace.is_empty() {
            Activity::default()
        } else {
            Activity::read(&trace, &data.run, data.bins)
                .map_err(|error| ReportError::Corrupt { path, why: error.to_string() })?
        };
        Ok(Reading { series: Series::of(&data, activity, folder.read_waits()?.as_ref()), data, trace })
    }
}
