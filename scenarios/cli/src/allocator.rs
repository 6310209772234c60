//! Requests to the allocator that Rust's interface does not have.

/// Returns free memory to the system. mimalloc does that only while it is in use, so an idle server would keep all the
/// memory that it once needed. Does nothing in a program with another allocator.
#[allow(unsafe_code, reason = "the library has no safe function for it")]
pub(crate) fn give_memory_back() {
    // SAFETY: the function takes no pointer, may run on any thread at any time, and frees only unused memory.
    unsafe { libmimalloc_sys::mi_collect(true) }
}

/// Prepares the heap for one task that fills much memory once: freed memory is kept, and the first gigabyte has huge pages. A
/// replay of a million records otherwise spends half of its time in page faults. Servers and hunts need less memory without it.
#[allow(unsafe_code, reason = "the libraries have no safe functions for it")]
pub(crate) fn prepare_for_bulk() {
    /// `mi_option_purge_delay`, for which the crate has no name.
    const PURGE_DELAY: libmimalloc_sys::mi_option_t = 15;
    // SAFETY: the option is a number that the allocator only reads, and no other thread runs yet.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY, -1) };
    #[cfg(target_os = "linux")]
    {
        const HUGE_PAGE: usize = 2 << 20;
        // The allocator gives these addresses out again, and they keep the advice. Nothing is written to them here.
        let mut room = Vec::<u8>::new();
        if room.try_reserve_exact(900 << 20).is_ok() && rustix::thread::disable_transparent_huge_pages(false).is_ok() {
            let skipped = room.as_ptr().align_offset(HUGE_PAGE);
            let (start, len) = (room.as_mut_ptr().wrapping_add(skipped), room.capacity() - 2 * HUGE_PAGE);
            // SAFETY: the range is within `room`, and the advice changes no contents. A system without huge pages refuses it.
            let _ = unsafe { rustix::mm::madvise(start.cast(), len, rustix::mm::Advice::LinuxHugepage) };
        }
    }
}
