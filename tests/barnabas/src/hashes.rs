//! Gives the hash maps of a run the same order every time.
//!
//! The client asks "any broker" by taking the first connection of a `HashMap`. The standard library draws the keys of its hashes
//! once for each thread, from `getrandom`, and lets a program replace that function. So each run gets a new thread, on which
//! this program's own `getrandom` answers with zeros. On other systems than Linux a seed does not repeat its run.

use std::cell::Cell;

thread_local! {
    static IS_FIXED: Cell<bool> = const { Cell::new(false) };
}

/// Runs something on a new thread whose hash maps have fixed keys. A panic is passed on.
pub(crate) fn with_fixed_keys<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    let fixed = || {
        IS_FIXED.set(true);
        drop(std::hash::RandomState::new());
        IS_FIXED.set(false);
        run()
    };
    std::thread::scope(|scope| scope.spawn(fixed).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Takes the place of the C library's function.
///
/// # Safety
/// `buffer` points to `len` bytes that may be written.
#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "the standard library has no other way to set the keys of its hashes")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, _flags: u32) -> isize {
    if len == 0 {
        return 0;
    }
    // SAFETY: the caller promises the bytes, and they are initialized before a slice refers to them.
    let bytes = unsafe {
        buffer.write_bytes(0, len);
        std::slice::from_raw_parts_mut(buffer, len)
    };
    if IS_FIXED.get() {
        return len as isize;
    }
    // rustix asks the kernel itself, and not the C library.
    rustix::rand::getrandom(bytes, rustix::rand::GetRandomFlags::empty()).map_or(-1, |filled| filled as isize)
}
