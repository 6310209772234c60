//! Charts. A [`Panel`] describes a chart; `draw` draws it as SVG or PNG, and the script of the page draws it in the browser.
//!
//! The first eight colours are those of Okabe and Ito, which colour-blind readers can tell apart. No meaning depends on colour
//! alone.
//!
//! | for | open |
//! |---|---|
//! | the description of a chart, and of the marks on its time axis | `panel.rs`, `scene.rs` |
//! | the list of a run's charts | `panels.rs` |
//! | their contents | `latency.rs`, `availability.rs`, `replicas.rs`, `groups.rs`, `resources.rs`, `objectives.rs` |
//! | what those share | `parts.rs` |
//! | a chart of a part of the run's time | `range.rs` |
//! | pictures | `layout.rs`, `draw.rs`, `pictures.rs` |

mod availability;
mod draw;
mod encode;
mod groups;
mod latency;
mod layout;
mod objectives;
mod panel;
mod panels;
mod parts;
mod pictures;
mod range;
mod replicas;
mod reruns;
mod resources;
mod scene;
mod shares;
mod thumbnail;
mod ticks;

pub use draw::{png, svg};
pub use encode::DrawError;
pub(crate) use latency::distributions;
pub use panel::{Area, Axis, Cell, Draw, Heat, Layer, Panel, Shade};
pub(crate) use panels::View;
pub use panels::panels;
pub(crate) use parts::lines;
pub use parts::{axis, log_axis};
pub(crate) use pictures::{check_places, write_pictures};
pub use range::TimeRange;
pub(crate) use replicas::offsets;
pub(crate) use reruns::reruns_panel;
pub use scene::{Band, Scene, Tick};
pub(crate) use shares::{SHARE_CHARTS, share_panels};
pub(crate) use thumbnail::thumbnail;

/// The colours, by the index that panels use. The page has a lighter set for its dark theme.
pub(crate) const PALETTE: [[u8; 3]; 16] = [
    [0, 114, 178],   // blue
    [230, 159, 0],   // orange
    [0, 158, 115],   // bluish green
    [213, 94, 0],    // vermillion
    [204, 121, 167], // reddish purple
    [86, 180, 233],  // sky blue
    [140, 120, 0],   // yellow, darkened so that lines show on white
    [110, 110, 110], // grey
    [106, 44, 191],  // violet
    [136, 34, 85],   // wine
    [118, 185, 0],   // lime
    [24, 32, 110],   // navy
    [240, 30, 130],  // pink
    [0, 82, 66],     // dark green
    [120, 66, 20],   // brown
    [0, 200, 200],   // turquoise
];
