//! The stored files of runs and hunts: their formats, and how they are written and read, also in older formats.
//!
//! This is the lowest layer. It computes no series and knows no page.

pub(crate) mod answer;
pub(crate) mod chain;
pub(crate) mod client_errors;
pub(crate) mod conditions;
pub(crate) mod error;
pub(crate) mod excuses;
pub(crate) mod export_format;
pub(crate) mod fault_coverage;
pub(crate) mod folder;
pub(crate) mod groups;
pub mod hunt;
pub(crate) mod key_figures;
pub(crate) mod lines;
pub(crate) mod observations;
pub(crate) mod output;
pub mod own_file;
pub mod program_hunt;
pub(crate) mod properties;
pub(crate) mod record_path;
pub(crate) mod reruns;
pub(crate) mod run;
pub(crate) mod scope;
pub mod secrets;
pub(crate) mod seed_figures;
pub(crate) mod shares;
pub mod steps;
pub mod stored;
pub(crate) mod subjects;
pub(crate) mod tables;
pub(crate) mod trace;
pub(crate) mod verdict;
pub(crate) mod waits;
pub mod whole_file;
