//! Writes a run folder, and explains violations from the recorded observations.

pub(crate) mod broker_log;
pub(crate) mod explain;
pub(crate) mod group_records;
pub(crate) mod observation_log;
pub(crate) mod records;
pub(crate) mod series;
pub(crate) mod spool;
