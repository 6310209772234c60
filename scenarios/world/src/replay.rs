//! Replays the model checker's counterexamples on the kernel.

mod brokers;
pub(crate) mod counterexample;
pub(crate) mod errors;
pub(crate) mod folder;
pub(crate) mod progress;
pub(crate) mod script;
