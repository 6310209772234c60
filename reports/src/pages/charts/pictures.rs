//! Charts as files.

use std::path::Path;

use super::draw::{overlaid_png, overlaid_svg};
use super::{DrawError, Overlay, Panel, Scene};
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
    write_overlaid(panels, (scene, &Overlay::default()), folder, also_png)
}

pub(crate) fn write_overlaid(
    panels: &[Panel],
    marks: (&Scene, &Overlay),
    folder: &Path,
    also_png: bool,
) -> Result<(), ReportError> {
    std::fs::create_dir_all(folder).map_err(ReportError::io(folder))?;
    for panel in panels {
        let path = folder.join(format!("{}.svg", panel.id));
        let undrawn = |error: DrawError| ReportError::Corrupt { path: path.clone(), why: error.to_string() };
        crate::files::whole_file::write(&path, overlaid_svg(panel, marks).map_err(undrawn)?)
            .map_err(ReportError::io(&path))?;
        if also_png {
            overlaid_png(panel, marks, &path.with_extension("png")).map_err(undrawn)?;
        }
    }
    Ok(())
}
