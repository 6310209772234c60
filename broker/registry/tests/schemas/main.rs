//! Tests of the schema registry.

mod hostile;
mod races;
mod registry;
