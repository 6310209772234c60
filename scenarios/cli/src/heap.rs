//! The allocator of the command line: mimalloc, which returns free memory before it grows by much.

#![allow(unsafe_code, reason = "an allocator cannot be written without it")]

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;

/// The allocator.
pub(crate) struct Heap;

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
