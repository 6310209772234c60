//! A run's report: `report.html`, a picture of each chart, a CSV file of each series.

use std::path::{Path, PathBuf};

use crate::figures::reading::Reading;
use crate::files::steps::Steps;
use crate::pages::charts::{Scene, View, reruns_panel, share_panels, write_pictures};
use crate::pages::page::RunPage;
use crate::pages::report_options::ReportOptions;
use crate::{ReportError, RunFolder, Scope};

/// Writes a run's report into its folder: `report.html`, `charts/*.svg`, `csv/*.csv`. Returns the path of the page.
///
/// # Errors
/// If the run cannot be read or a file cannot be written.
pub fn write_report(folder: &RunFolder, options: ReportOptions) -> Result<PathBuf, ReportError> {
    let reading = Reading::of(folder)?;
    let (data, series, answer) = (&reading.data, &reading.series, folder.read_answer()?);
    let cluster = View { data, series, sums: &series.whole };
    let mut panels = cluster.panels();
    panels.extend(reruns_panel(&answer.reruns, data.run.end_s));
    panels.extend(share_panels(folder.read_share_deliveries()?, data));
    let scene = Scene::of_run(data, &Scope::Cluster);
    let charts = folder.path().join("charts");
    remove_charts(&charts)?;
    write_pictures(&panels, &scene, &charts, options.png)?;
    write_pictures(&cluster.offset_panels(), &scene, &charts, options.png)?;
    series.write(data, &folder.path().join("csv"))?;
    let (output, steps) = (&folder.read_output()?, &Steps::read(folder)?);
    let page = RunPage { reading: &reading, answer, output, steps, panels, scene: &scene };
    folder.write_text("report.html", &page.render()?)?;
    Ok(folder.path().join("report.html"))
}

/// Removes the charts of an earlier report, because a repeated run may have fewer.
fn remove_charts(folder: &Path) -> Result<(), ReportError> {
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(ReportError::io(folder)(error)),
        _ => Ok(()),
    }
}
