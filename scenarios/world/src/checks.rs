//! Sets up the checks of `tribunal-model` and `tribunal-oracles` for a plan, and adds those that only a world needs.

pub(crate) mod app_clients;
pub(crate) mod bounds;
pub(crate) mod commit_waits;
pub(crate) mod coverage;
pub(crate) mod expiry;
pub(crate) mod external;
pub(crate) mod feed;
pub(crate) mod promises;
pub(crate) mod safer;
pub(crate) mod service;
