//! Charts. A [`Panel`] holds the contents of a chart; `draw` draws it as SVG or PNG, and the script of the page draws
//! it in the browser.
//!
//! The colours are those of Okabe and Ito, which colour-blind readers can tell apart. No meaning depends on colour
//! alone.

mod draw;
mod encode;
mod groups;
mod panel;
mod panels;
mod pictures;
mod reruns;
mod shares;
mod thumbnail;
mod ticks;

pub use draw::{png, svg};
pub use encode::DrawError;
pub(crate) use panel::{Area, Overlay};
pub use panel::{Axis, Band, Cell, Draw, Layer, Panel, Scene, Tick};
pub(crate) use panels::{axis, lines, log_axis, mark_key_figures, offsets, scene_of};
pub use panels::{distributions, panels, scene};
pub(crate) use pictures::write_overlaid;
pub(crate) use pictures::write_pictures;
pub(crate) use reruns::reruns_panel;
pub(crate) use shares::{SHARE_CHARTS, share_panels};
pub(crate) use thumbnail::thumbnail;

/// The colours, by the index that panels use. The page has a lighter set for its dark theme.
pub(crate) const PALETTE: [[u8; 3]; 8] = [
    [0, 114, 178],   // blue
    [230, 159, 0],   // orange
    [0, 158, 115],   // bluish green
    [213, 94, 0],    // vermillion
    [204, 121, 167], // reddish purple
    [86, 180, 233],  // sky blue
    [140, 120, 0],   // yellow, darkened so that lines show on white
    [110, 110, 110], // grey
];
