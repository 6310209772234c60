//! Connects a run to the checks of `tribunal-model` and `tribunal-oracles`, and examines the brokers at its end.

pub(crate) mod activities;
pub(crate) mod app_clients;
pub(crate) mod bounds;
pub(crate) mod client_errors;
mod commit_waits;
pub(crate) mod coverage;
pub(crate) mod examination;
pub(crate) mod expiry;
pub(crate) mod external;
mod feed;
pub(crate) mod images;
pub(crate) mod observer;
pub(crate) mod promises;
pub(crate) mod reported;
pub(crate) mod safer;
pub(crate) mod service;
