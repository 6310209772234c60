//! Requests to the allocator that Rust's interface does not have.

/// Returns free memory to the system. mimalloc does that only while it is in use, so an idle server would keep all the
/// memory that it once needed. Does nothing in a program with another allocator.
#[allow(unsafe_code, reason = "the library has no safe function for it")]
pub(crate) fn give_memory_back() {
    // SAFETY: the function takes no pointer, may run on any thread at any time, and frees only unused memory.
    unsafe { libmimalloc_sys::mi_collect(true) }
}
