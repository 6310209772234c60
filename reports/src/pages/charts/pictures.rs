//! Charts as files.

use std::path::Path;

use super::layout::WIDTH;
use super::{DrawError, Panel, Scene, png, svg};
use crate::ReportError;

/// Writes each chart into a folder as SVG, and also as PNG if `also_png` is set. Creates the folder.
///
/// # Errors
/// If a file cannot be written.
pub(crate) fn write_pictures(
    panels: &[Panel],
    scene: &Scene,
    folder: &Path,
    also_png: bool,
) -> Result<(), ReportError> {
    std::fs::create_dir_all(folder).map_err(ReportError::io(folder))?;
    for panel in panels {
        let path = folder.join(format!("{}.svg", panel.id));
        let undrawn = |error: DrawError| ReportError::Corrupt { path: path.clone(), why: error.to_string() };
        crate::files::whole_file::write(&path, svg(panel, scene).map_err(undrawn)?).map_err(ReportError::io(&path))?;
        if also_png {
            png(panel, scene, &path.with_extension("png")).map_err(undrawn)?;
        }
    }
    Ok(())
}

/// Refuses a folder in which the pictures of these charts would replace a user's own files.
///
/// # Errors
/// If a file has the name of a picture, and is no earlier chart.
pub(crate) fn check_places(panels: &[Panel], folder: &Path) -> Result<(), ReportError> {
    let beginning_of_chart = format!("<svg width=\"{WIDTH}\" height=");
    for panel in panels {
        let svg_path = folder.join(format!("{}.svg", panel.id));
        // A PNG has no such mark, but an earlier chart is never without its SVG.
        let path = if svg_path.exists() { svg_path } else { svg_path.with_extension("png") };
        crate::files::own_file::check(&path, &beginning_of_chart).map_err(ReportError::io(&path))?;
    }
    Ok(())
}
