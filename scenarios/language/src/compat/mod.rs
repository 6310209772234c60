//! The released forms of scenarios and plans.
//!
//! Programs build these types by their fields and match them exhaustively, so they never change. They convert to the working
//! forms of [`crate::internal`], which do the parsing and everything else.

mod action;
mod action_tables;
pub mod annex;
mod annexed_keys;
mod cluster;
mod convert;
mod expect;
mod fault;
pub mod live;
mod lost_keys;
mod plan;
mod request;
mod scenario;
mod target;
mod workload;

pub use action::*;
pub use action_tables::*;
pub use cluster::*;
pub use convert::{Released, Unreleased};
pub use expect::*;
pub use fault::*;
pub use plan::*;
pub use request::RequestFault;
pub use scenario::*;
pub use target::*;
pub use workload::*;
