//! A 64-bit digest for hash chains over batches and for values. It is not cryptographic, and is never stored.

use std::hash::Hasher;

use rustc_hash::FxHasher;

const A: u64 = 0x9e37_79b9_7f4a_7c15;
const B: u64 = 0xd6e8_feb8_6659_fd93;

/// Folds `word` into `state`: a widening multiplication, then the sum of its two halves.
#[inline]
pub(crate) fn mix(state: u64, word: u64) -> u64 {
    let wide = u128::from((state ^ A).rotate_left(23) ^ word) * u128::from(B);
    (wide as u64) ^ ((wide >> 64) as u64).wrapping_add(A)
}

/// Folds bytes and their number into `state`.
#[inline]
pub(crate) fn bytes(state: u64, data: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(data);
    mix(state, hasher.finish())
}

/// Folds bytes that may be absent; absent and empty differ.
#[inline]
pub fn optional(state: u64, data: Option<&[u8]>) -> u64 {
    match data {
        Some(data) => bytes(state, data),
        None => mix(state, u64::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_in_a_byte_in_length_or_in_presence_has_another_digest() {
        let inputs: [Option<&[u8]>; 7] =
            [None, Some(b""), Some(b"\0"), Some(b"\0\0"), Some(b"12345678"), Some(b"123456789"), Some(b"12345679")];
        for (i, a) in inputs.iter().enumerate() {
            for b in &inputs[i + 1..] {
                assert_ne!(optional(0, *a), optional(0, *b), "{a:?} {b:?}");
            }
        }
    }

    #[test]
    fn order_matters() {
        assert_ne!(mix(mix(0, 1), 2), mix(mix(0, 2), 1));
        assert_ne!(mix(mix(0, 0), 0), mix(0, 0));
    }
}
