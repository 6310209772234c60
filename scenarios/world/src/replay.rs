//! Replays the model checker's counterexamples on the kernel.

pub(crate) mod calm;
pub(crate) mod counterexample;
pub(crate) mod film;
pub(crate) mod script;
