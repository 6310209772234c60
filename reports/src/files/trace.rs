//! Reads `trace.bin` in pieces, so that a long trace need not fit in memory.

use std::io::{BufRead, Read};
use std::path::{Path, PathBuf};

use tribunal_sim::trace::{TraceError, TraceEvent, TraceReader};

use crate::ReportError;
use crate::files::stored;

/// The name of the file.
pub(crate) const FILE: &str = "trace.bin";
/// The number of bytes that are read at once. The first piece must have the whole header.
const PIECE: u64 = 1 << 18;

/// The file of a trace, open for reading.
pub struct TraceFile {
    path: PathBuf,
    file: Box<dyn BufRead>,
    /// The bytes that have been read from the file, and are not decoded yet.
    bytes: Vec<u8>,
    /// It has no bytes of its own between two pieces.
    reader: TraceReader<'static>,
}

impl TraceFile {
    /// Opens a trace, which may be compressed.
    ///
    /// # Errors
    /// If it cannot be read, or is no trace of this version.
    pub fn open(path: &Path) -> Result<TraceFile, ReportError> {
        let mut file = stored::open(path).map_err(ReportError::io(path))?;
        let mut bytes = Vec::new();
        file.by_ref().take(PIECE).read_to_end(&mut bytes).map_err(ReportError::io(path))?;
        let reader = TraceReader::new(&bytes).map_err(|error| corrupt(path, error))?;
        let header_length = bytes.len() - reader.unread();
        let reader = reader.continued(&[]);
        bytes.drain(..header_length);
        Ok(TraceFile { path: path.to_owned(), file, bytes, reader })
    }

    /// The labels that events refer to by index.
    pub fn labels(&self) -> &[String] {
        &self.reader.labels
    }

    /// Passes on all events, some thousands at a time. Returns the trace hash, or its mismatch with the recorded one.
    ///
    /// # Errors
    /// If the file cannot be read or is corrupt, or `take` fails.
    pub fn read(
        self,
        mut take: impl FnMut(&[TraceEvent]) -> Result<(), ReportError>,
    ) -> Result<Result<u64, ReportError>, ReportError> {
        let TraceFile { path, mut file, mut bytes, reader: mut between_pieces } = self;
        let mut events = Vec::new();
        loop {
            let is_last = file.by_ref().take(PIECE).read_to_end(&mut bytes).map_err(ReportError::io(&path))? == 0;
            let mut reader = between_pieces.continued(&bytes);
            events.clear();
            while (is_last || reader.unread() >= TraceReader::MAX_EVENT_LENGTH)
                && let Some(event) = reader.next()
            {
                events.push(event.map_err(|error| corrupt(&path, error))?);
            }
            take(&events)?;
            if is_last {
                return Ok(reader.checked_hash().map_err(|error| corrupt(&path, error)));
            }
            let decoded_length = bytes.len() - reader.unread();
            between_pieces = reader.continued(&[]);
            bytes.drain(..decoded_length);
        }
    }
}

/// The error of a file whose bytes are no valid trace.
pub(crate) fn corrupt(path: &Path, error: TraceError) -> ReportError {
    ReportError::Corrupt { path: path.to_owned(), why: error.to_string() }
}
