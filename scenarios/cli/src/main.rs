//! The `tribunal` command line.

mod heap;

use std::process::ExitCode;

use tribunal::ExitOnFailure;

/// Runs are 4 % faster than with the system's allocator.
#[global_allocator]
static ALLOCATOR: ExitOnFailure<heap::Heap> = ExitOnFailure(heap::Heap);

fn main() -> ExitCode {
    heap::use_small_pages();
    tribunal::commands::main(tribunal::commands::Worlds::default())
}
