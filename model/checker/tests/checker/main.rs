//! Tests of the model checker.

mod beliefs;
mod brokers;
mod configurations;
mod kip320;
mod tolerance;
