//! Writes a run folder, and explains violations from the recorded observations.

pub(crate) mod background;
pub(crate) mod brief;
pub(crate) mod broker_log;
pub(crate) mod explain;
pub(crate) mod group_records;
pub(crate) mod observation_log;
pub(crate) mod operations;
pub(crate) mod part;
pub(crate) mod records;
pub(crate) mod series;
pub(crate) mod spool;
