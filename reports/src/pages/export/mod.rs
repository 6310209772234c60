//! A run in the formats of other tools.

mod edn;
mod json_lines;
mod perfetto;
mod shiviz;

use std::path::{Path, PathBuf};

use tribunal_sim::trace::Trace;

use crate::figures::causal::CausalGraph;
use crate::figures::reading::Reading;
use crate::files::export_format::Format;
use crate::{ReportError, RunFolder};

/// Writes a run in another format to `out`, or else into the run's folder. Returns the path.
///
/// # Errors
/// If the run cannot be read or the file cannot be written.
pub fn export(folder: &RunFolder, format: Format, out: Option<&Path>) -> Result<PathBuf, ReportError> {
    let out = out.map_or_else(|| folder.path().join(format.file()), Path::to_owned);
    let (text, mark) = match format {
        Format::Csv => {
            let reading = Reading::of(folder)?;
            reading.series.export(&reading.data, &out)?;
            return Ok(out);
        }
        Format::Plain => return crate::files::stored::unpack(folder.path(), &out).map(|()| out),
        Format::Edn => (edn::history(folder)?, "{:index "),
        Format::Jsonl => (json_lines::lines(&Reading::of(folder)?), "\"trace_hash\":"),
        Format::Perfetto => {
            let (reading, trace) = traced(folder)?;
            (perfetto::trace_events(&reading, &trace, &CausalGraph::new(&trace)), "\"traceEvents\":")
        }
        Format::Shiviz => {
            let (reading, trace) = traced(folder)?;
            (shiviz::log(&reading, &trace), "\":1}\n")
        }
    };
    crate::files::own_file::check(&out, mark).map_err(ReportError::io(&out))?;
    crate::files::whole_file::write(&out, text).map_err(ReportError::io(&out))?;
    Ok(out)
}

/// A run with its whole trace.
fn traced(folder: &RunFolder) -> Result<(Reading, Trace), ReportError> {
    let reading = Reading::of(folder)?;
    let path = folder.path().join("trace.bin");
    let trace = Trace::decode(&reading.trace).map_err(|error| ReportError::Corrupt { path, why: error.to_string() })?;
    Ok((reading, trace))
}

/// The name of a process.
fn name_of(reading: &Reading, node: tribunal_contract::NodeId) -> String {
    let known = reading.data.run.nodes.iter().find(|known| known.id == node.0);
    known.map_or_else(|| format!("node {}", node.0), |known| known.name.clone())
}
