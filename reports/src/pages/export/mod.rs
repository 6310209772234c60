//! A run in the formats of other tools.

mod edn;
mod json_lines;
mod perfetto;
mod shiviz;

use std::io::Write as _;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::figures::reading::Reading;
use crate::files::export_format::Format;
use crate::files::whole_file::WholeFile;
use crate::{ReportError, RunFolder};

/// Writes a run in another format to `out`, or else into the run's folder. Returns the path.
///
/// # Errors
/// If the run cannot be read or the file cannot be written.
pub fn export(folder: &RunFolder, format: Format, out: Option<&Path>) -> Result<PathBuf, ReportError> {
    let out = out.map_or_else(|| folder.path().join(format.file()), Path::to_owned);
    match format {
        Format::Csv => {
            let reading = Reading::of(folder)?;
            reading.series.export(&reading.data, &out)?;
        }
        Format::Plain => crate::files::stored::unpack(folder.path(), &out)?,
        Format::Edn => Output::write(&out, "{:index ", |out| edn::write(folder, out))?,
        Format::Jsonl => Output::write(&out, "\"trace_hash\":", |out| json_lines::write(folder, out))?,
        Format::Perfetto => Output::write(&out, "\"traceEvents\":", |out| perfetto::write(folder, out))?,
        Format::Shiviz => Output::write(&out, "\":1}\n", |out| shiviz::write(folder, out))?,
    }
    Ok(out)
}

/// The file of an export, which is written as a stream.
struct Output<'p> {
    path: &'p Path,
    file: WholeFile,
}

impl Output<'_> {
    /// Lets `fill` write a file. `mark` is near the start of every export of this kind, and no file without it is replaced.
    fn write(
        path: &Path,
        mark: &str,
        fill: impl FnOnce(&mut Output<'_>) -> Result<(), ReportError>,
    ) -> Result<(), ReportError> {
        crate::files::own_file::check(path, mark).map_err(ReportError::io(path))?;
        let mut output = Output { path, file: WholeFile::create(path).map_err(ReportError::io(path))? };
        fill(&mut output)?;
        output.file.finish().map_err(ReportError::io(path))
    }

    fn text(&mut self, text: &str) -> Result<(), ReportError> {
        self.file.write_all(text.as_bytes()).map_err(ReportError::io(self.path))
    }

    fn json(&mut self, value: &impl Serialize) -> Result<(), ReportError> {
        serde_json::to_writer(&mut self.file, value).map_err(|error| ReportError::io(self.path)(error.into()))
    }

    fn json_line(&mut self, value: &impl Serialize) -> Result<(), ReportError> {
        self.json(value)?;
        self.text("\n")
    }
}
