//! What Rust's allocator interface lacks: an exit code when memory runs out, a way to return free memory, and huge pages.

use std::alloc::{GlobalAlloc, Layout};
use std::io::Write;

use tribunal_language::Plan;

use crate::exit::Exit;

/// With so many replicas, the heap is so large that huge pages add little to it.
const REPLICAS_FOR_HUGE_PAGES: u64 = 3_000;

/// An allocator that ends the process with exit code 120 where Rust would abort it.
#[derive(Debug)]
pub struct ExitOnFailure<A>(pub A);

#[inline(always)]
fn granted(block: *mut u8) -> *mut u8 {
    if block.is_null() { out_of_memory() } else { block }
}

// SAFETY: every call and its result are passed on unchanged.
#[allow(unsafe_code, reason = "an allocator cannot be written without it")]
unsafe impl<A: GlobalAlloc> GlobalAlloc for ExitOnFailure<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        granted(unsafe { self.0.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        granted(unsafe { self.0.alloc_zeroed(layout) })
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { self.0.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        granted(unsafe { self.0.realloc(block, layout, size) })
    }
}

/// Ends the process without allocating.
#[cold]
#[allow(unsafe_code, reason = "`process::exit` runs handlers, which may allocate")]
pub(crate) fn out_of_memory() -> ! {
    // SAFETY: this is the signature of POSIX, and the function has no precondition.
    unsafe extern "C" {
        safe fn _exit(code: std::ffi::c_int) -> !;
    }
    // The lock keeps other threads from repeating the message.
    let mut log = std::io::stderr().lock();
    let _ = log.write_all(
        b"error: out of memory; use fewer records, partitions, clients or --jobs, \
          or raise the system's limit and TRIBUNAL_MEMORY_LIMIT\n",
    );
    _exit(Exit::Inconclusive as _)
}

/// Returns free memory to the system. mimalloc does that only while it is in use, so an idle server would keep all the
/// memory that it once needed. Does nothing in a program with another allocator.
#[allow(unsafe_code, reason = "the library has no safe function for it")]
pub(crate) fn give_memory_back() {
    // SAFETY: the function takes no pointer, may run on any thread at any time, and frees only unused memory.
    unsafe { libmimalloc_sys::mi_collect(true) }
}

/// Lets the process use huge pages from now on, if a run has a large cluster. Its events touch partitions all over the heap, and with small
/// pages each of them waits for the translation of its addresses.
pub(crate) fn use_huge_pages_for(plan: &Plan) {
    if plan.replicas() >= REPLICAS_FOR_HUGE_PAGES {
        // A refusal costs only time.
        #[cfg(target_os = "linux")]
        let _ = rustix::thread::disable_transparent_huge_pages(false);
    }
}
