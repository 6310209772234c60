//! The `tribunal` command line.

mod heap;

use std::process::ExitCode;

/// Runs are 4 % faster than with the system's allocator.
#[global_allocator]
static ALLOCATOR: heap::Heap = heap::Heap;

fn main() -> ExitCode {
    tribunal::commands::main(Some(&tribunal::world::KernelWorld))
}
