//! The allocator of the command line: mimalloc, with a few slots of each small size in front of it.
//!
//! A message is freed soon after it was made. mimalloc hands out all other blocks of a page before it reuses a freed one, so
//! each message would lie in memory that the processor no longer has at hand. Here the next one takes the slot of the last.

#![allow(unsafe_code, reason = "an allocator cannot be written without it")]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr;

use libmimalloc_sys::{mi_free, mi_malloc_aligned};
use mimalloc::MiMalloc;

/// The alignment of a slot, and the step from one size to the next, in bytes.
const STEP: usize = 16;
/// The number of sizes.
const SIZES: usize = 64;
/// The number of free slots of each size that a thread keeps: half a megabyte at most.
const KEPT: usize = 16;

/// The allocator.
pub(crate) struct Heap;

/// The free slots of one size, the newest first. Each begins with the address of the next.
struct Free {
    first: Cell<*mut u8>,
    count: Cell<usize>,
}

thread_local! {
    static FREE: [Free; SIZES] = const { [const { Free { first: Cell::new(ptr::null_mut()), count: Cell::new(0) } }; SIZES] };
}

impl Free {
    #[inline(always)]
    fn take(&self) -> Option<*mut u8> {
        self.count.set(self.count.get().checked_sub(1)?);
        // SAFETY: the list is not empty, and `keep` has written an address into its first slot.
        Some(self.first.replace(unsafe { self.first.get().cast::<*mut u8>().read() }))
    }

    /// Returns false if the list is full.
    ///
    /// # Safety
    /// `slot` has the size of this list, and nobody uses it any more.
    #[inline(always)]
    unsafe fn keep(&self, slot: *mut u8) -> bool {
        let has_room = self.count.get() < KEPT;
        if has_room {
            self.count.set(self.count.get() + 1);
            unsafe { slot.cast::<*mut u8>().write(self.first.replace(slot)) };
        }
        has_room
    }
}

impl Drop for Free {
    fn drop(&mut self) {
        while let Some(slot) = self.take() {
            // SAFETY: a slot is a block of mimalloc.
            unsafe { mi_free(slot.cast()) }
        }
    }
}

/// mimalloc returns memory to the system only after a delay, so the large lists at the end of a long run would pile up.
#[inline(always)]
fn make_room(size: usize) {
    if size >= 16 << 20 {
        // SAFETY: it takes no pointer, and frees only unused memory.
        unsafe { libmimalloc_sys::mi_collect(true) }
    }
}

/// The index of the size of slots that a block takes. `None` if it fits into none.
#[inline(always)]
fn size_of_slot(layout: Layout) -> Option<usize> {
    let index = layout.size().wrapping_sub(1) / STEP;
    (index < SIZES && layout.align() <= STEP).then_some(index)
}

// SAFETY: every block whose layout fits into a slot is made by `alloc` with the slot's whole size and alignment, so it can serve
// any other layout of that slot. All blocks are mimalloc's, which any thread may free.
unsafe impl GlobalAlloc for Heap {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(size) = size_of_slot(layout) else {
            make_room(layout.size());
            return unsafe { MiMalloc.alloc(layout) };
        };
        match FREE.try_with(|free| free[size].take()) {
            Ok(Some(slot)) => slot,
            _ => unsafe { mi_malloc_aligned((size + 1) * STEP, STEP).cast() },
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if size_of_slot(layout).is_none() {
            return unsafe { MiMalloc.alloc_zeroed(layout) };
        }
        let block = unsafe { self.alloc(layout) };
        if !block.is_null() {
            unsafe { block.write_bytes(0, layout.size()) };
        }
        block
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let keep = |size: usize| FREE.try_with(|free| unsafe { free[size].keep(block) }) == Ok(true);
        if !size_of_slot(layout).is_some_and(keep) {
            unsafe { mi_free(block.cast()) }
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (size_of_slot(layout), size_of_slot(wanted)) {
            (None, None) => {
                make_room(size);
                unsafe { MiMalloc.realloc(block, layout, size) }
            }
            (old, new) if old == new => block,
            _ => unsafe {
                let moved = self.alloc(wanted);
                if !moved.is_null() {
                    ptr::copy_nonoverlapping(block, moved, size.min(layout.size()));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_aligned_and_keep_their_bytes_while_others_come_and_go() {
        let mut live = std::collections::VecDeque::new();
        for turn in 1..20_000_usize {
            let layout = |size: usize| Layout::from_size_align(1 + size % 1_200, 1 << (turn % 7)).unwrap();
            let (first, second) = (layout(turn * 37), layout(turn * 101));
            unsafe {
                let has = |block: *mut u8, len, byte| std::slice::from_raw_parts(block, len).iter().all(|b| *b == byte);
                let block = Heap.alloc_zeroed(first);
                assert!(has(block, first.size(), 0));
                block.write_bytes(1, first.size());
                let block = Heap.realloc(block, first, second.size());
                assert!(block.addr().is_multiple_of(second.align()) && has(block, first.size().min(second.size()), 1));
                block.write_bytes(turn as u8, second.size());
                live.push_back((block, second, turn as u8));
                if turn % 3_000 == 0 {
                    for (block, layout, byte) in live.drain(..2_500) {
                        assert!(has(block, layout.size(), byte));
                        Heap.dealloc(block, layout);
                    }
                }
            }
        }
    }
}
