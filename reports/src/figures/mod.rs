//! What is computed from the stored files of a run: series over time, the cluster at any moment, and causes.
//!
//! This layer reads `files`, and knows neither charts nor pages.

pub(crate) mod activity;
pub(crate) mod bins;
pub mod causal;
pub mod cluster;
mod cluster_records;
pub mod data;
pub(crate) mod excerpts;
pub(crate) mod focus;
mod lists;
pub mod operations;
pub(crate) mod reading;
pub(crate) mod replica_rows;
pub mod replicas;
pub(crate) mod selection;
pub mod series;
pub(crate) mod statistics;
pub(crate) mod summary;
pub(crate) mod totals;
