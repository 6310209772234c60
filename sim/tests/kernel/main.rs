//! Tests of the kernel.

mod common;
mod determinism;
mod disk;
mod network;
mod process;
mod survival;
