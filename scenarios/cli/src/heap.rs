//! The allocator of the command line: mimalloc, which returns free memory before it grows by much.

#![allow(unsafe_code, reason = "an allocator cannot be written without it")]

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;

/// The allocator.
pub(crate) struct Heap;

/// Turns huge pages off until a large run asks for them. They would double the memory of a small run or of a server.
pub(crate) fn use_small_pages() {
    /// The value of `allow_thp` with which mimalloc advises huge pages, and still returns single small ones to the system.
    const ALLOWED: std::ffi::c_long = 1;
    // SAFETY: it takes no pointer, and no other thread runs yet.
    unsafe { libmimalloc_sys::mi_option_set(libmimalloc_sys::mi_option_allow_thp, ALLOWED) }
    // A refusal costs only memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// mimalloc returns memory to the system only after a delay, so the large lists at the end of a long run would pile up.
#[inline(always)]
fn make_room(size: usize) {
    if size >= 16 << 20 {
        // SAFETY: it takes no pointer, and frees only unused memory.
        unsafe { libmimalloc_sys::mi_collect(true) }
    }
}

// SAFETY: every call is passed to mimalloc unchanged.
unsafe impl GlobalAlloc for Heap {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        make_room(layout.size());
        unsafe { MiMalloc.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        make_room(size);
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}
