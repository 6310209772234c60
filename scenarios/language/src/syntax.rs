//! Reading and writing TOML: keys, values, units, and the places of mistakes. It knows no table of a scenario.

pub(crate) mod diagnostic;
pub(crate) mod key_by_name;
pub(crate) mod keys;
pub(crate) mod limits;
pub(crate) mod setting_table;
pub(crate) mod source;
pub(crate) mod units;
