//! A hint to the processor about memory that is needed soon.
//!
//! In a large cluster, an event touches a partition whose state has left the processor's caches, and waits for one part of it after
//! the other. Asking for all parts first lets these waits overlap.

/// The size of a cache line in bytes.
const LINE: usize = 64;
/// Asking for more of one value would only displace what else is needed.
const MOST_BYTES: usize = 32 * LINE;

/// With fewer partitions, their state stays in the caches and a hint only costs time.
pub const PARTITIONS_FOR_PREFETCH: usize = 100;

/// Asks the processor to load a value into its caches, and does not wait for it. No result depends on it.
#[inline]
pub fn prefetch<T: ?Sized>(value: &T) {
    let size = size_of_val(value).min(MOST_BYTES);
    if size == 0 {
        return;
    }
    let start = core::ptr::from_ref(value).cast::<u8>();
    for line in 0..size.div_ceil(LINE) {
        prefetch_line(start.wrapping_add(line * LINE));
    }
    // The value need not begin where a line does.
    if size > align_of_val(value) {
        prefetch_line(start.wrapping_add(size - 1));
    }
}

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "the safe `std::hint::prefetch_read` is not stable yet")]
#[inline(always)]
fn prefetch_line(address: *const u8) {
    use core::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: every x86-64 processor has the instruction, and it neither reads for the program nor faults.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) }
}

#[cfg(not(target_arch = "x86_64"))]
#[inline(always)]
fn prefetch_line(_: *const u8) {}
