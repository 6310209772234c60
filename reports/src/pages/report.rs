//! A run's report: `report.html`, a picture of each chart, a CSV file of each series.

use std::path::PathBuf;

use crate::figures::reading::Reading;
use crate::files::steps::Steps;
use crate::pages::charts::{panels, reruns_panel, scene, share_panels, write_pictures};
use crate::pages::page::{Cursor, RunPage};
use crate::pages::report_options::ReportOptions;
use crate::{ReportError, RunFolder};

/// Writes a run's report into its folder: `report.html`, `charts/*.svg`, `csv/*.csv`. Returns the path of the page.
///
/// # Errors
/// If the run cannot be read or a file cannot be written.
pub fn write_report(folder: &RunFolder, options: ReportOptions) -> Result<PathBuf, ReportError> {
    let reading = Reading::of(folder)?;
    let (data, series) = (&reading.data, &reading.series);
    let (answer, mut panels) = (folder.read_answer()?, panels(data, series));
    answer.figures.iter().for_each(|figures| crate::pages::charts::mark_key_figures(&mut panels, figures));
    panels.extend(reruns_panel(&answer.reruns, data.run.end_s));
    panels.extend(share_panels(folder.read_share_deliveries()?, data));
    let scene = scene(data);
    let charts = folder.path().join("charts");
    // The charts of an earlier report go first, because a repeated run may have fewer.
    match std::fs::remove_dir_all(&charts) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(ReportError::io(&charts)(error)),
        _ => write_pictures(&panels, &scene, &charts, options.png)?,
    }
    series.write(data, &folder.path().join("csv"))?;
    let cursor = Cursor::read(folder, data, &answer, reading.excerpts.as_ref())?;
    let (output, steps) = (&folder.read_output()?, &Steps::read(folder)?);
    let page = RunPage { reading: &reading, answer, output, steps, cursor, panels: &panels, scene: &scene };
    folder.write_text("report.html", &page.render())?;
    Ok(folder.path().join("report.html"))
}
