//! The newest offset of each key in the dirty part of a log.

use bytes::Bytes;
use hashbrown::HashTable;
use tribunal_contract::{Derived, SortedMap};
use tribunal_records::{Batch, BatchHeader};

use crate::LogError;

/// The approximate size of an entry without its key, in bytes. A table has up to as many free places as taken ones.
const ENTRY: u64 = 64;

/// Keys and the offsets of their newest records.
///
/// A key is looked for by its checksum: a search in a tree takes several times as long among a million. The key that is found
/// is then compared as a whole, so no two keys are ever taken for one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(super) struct Keys {
    /// Tables by the highest bits of the checksums. A table that grows moves all its keys at once, and the broker must serve
    /// meanwhile: one for a million keys takes 65 ms, these take 2 ms in a step.
    newest: Derived<SortedMap<u32, HashTable<Key>>>,
    /// The keys whose checksum another key had first. No client can make this slow by its choice of keys.
    others: Derived<SortedMap<Box<[u8]>, i64>>,
    bytes: u64,
}

#[derive(Clone, Debug)]
struct Key {
    checksum: u32,
    key: Box<[u8]>,
    newest: i64,
}

/// Spreads a checksum over all bits of a hash, of which the table takes the highest and the lowest.
fn hash(checksum: u32) -> u64 {
    u64::from(checksum).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// The table of a checksum, of 4,096.
fn table(checksum: u32) -> u32 {
    checksum >> 20
}

impl Keys {
    /// Adds the records of a batch from offset `from` on. They must not be aborted. False if they need more than `memory`
    /// bytes: then none counts as added, which their offsets must not either.
    ///
    /// # Errors
    /// [`LogError::Uncleanable`] if the records cannot be read.
    pub(super) fn add(&mut self, header: &BatchHeader, bytes: Bytes, from: i64, memory: u64) -> Result<bool, LogError> {
        let unreadable = |_| LogError::Uncleanable { offset: header.base_offset };
        let batch = Batch { header: *header, bytes };
        let records = batch.decompressed_records().map_err(unreadable)?;
        records.views().try_for_each(|record| record.map(drop)).map_err(unreadable)?;
        let dirty = records.views().flatten().filter(|record| record.offset >= from);
        let keys = dirty.filter_map(|record| Some((record.key?, record.offset)));
        let size = |key: &[u8]| key.len() as u64 + ENTRY;
        // Which keys are new matters only if all of them together do not fit.
        if self.bytes + keys.clone().map(|(key, _)| size(key)).sum::<u64>() > memory {
            let new = keys.clone().filter(|(key, _)| self.newest(key).is_none());
            if self.bytes + new.map(|(key, _)| size(key)).sum::<u64>() > memory {
                return Ok(false);
            }
        }
        for (key, offset) in keys {
            if self.set(key, offset) {
                self.bytes += size(key);
            }
        }
        Ok(true)
    }

    /// Sets the newest offset of a key. Returns whether the key is new.
    fn set(&mut self, key: &[u8], newest: i64) -> bool {
        let checksum = checksum(key);
        let table = self.newest.entry(table(checksum)).or_default();
        match table.find_mut(hash(checksum), |known| known.checksum == checksum) {
            Some(known) if *known.key == *key => {
                known.newest = newest;
                false
            }
            Some(_) => self.others.insert(key.into(), newest).is_none(),
            None => {
                let key = Key { checksum, key: key.into(), newest };
                table.insert_unique(hash(checksum), key, |key| hash(key.checksum));
                true
            }
        }
    }

    /// The offset of a key's newest record, if the dirty part has one.
    pub(super) fn newest(&self, key: &[u8]) -> Option<i64> {
        let checksum = checksum(key);
        let table = self.newest.get(&table(checksum))?;
        let known = table.find(hash(checksum), |known| known.checksum == checksum)?;
        if *known.key == *key { Some(known.newest) } else { self.others.get(key).copied() }
    }
}

fn checksum(key: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_with_equal_checksums_are_told_apart() {
        // Of 200,000 checksums of 32 bits, about five are equal to another one.
        let names = || (0..200_000).map(|n: u64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string());
        let mut keys = Keys::default();
        for (offset, name) in (0..).zip(names()) {
            assert!(keys.set(name.as_bytes(), offset));
        }
        assert!(!keys.others.is_empty());
        for (offset, name) in (0..).zip(names()) {
            assert_eq!(keys.newest(name.as_bytes()), Some(offset));
            assert!(!keys.set(name.as_bytes(), offset + 1));
            assert_eq!(keys.newest(name.as_bytes()), Some(offset + 1));
        }
        assert_eq!(keys.newest(b"another"), None);
    }
}
