//! What people and other tools get to see: charts, pages, comparisons, exports and the formats of CI systems.
//!
//! This is the highest layer. It shows what `files` has stored and `figures` has computed.

pub mod budget;
pub mod cases;
pub mod charts;
pub mod compare;
pub(crate) mod excerpt;
pub(crate) mod export;
pub mod machine;
pub mod overview;
pub mod page;
pub(crate) mod program_hunt_ci;
pub(crate) mod report;
pub(crate) mod report_options;
