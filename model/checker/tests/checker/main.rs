//! Tests of the model checker.

mod configurations;
mod kip320;
mod released;
mod tolerance;
