//! The writes to a file after a sync of it has failed. A later sync saves these, although it does not save the earlier ones.

use bytes::Bytes;

#[derive(Clone, Debug, Default)]
pub(super) struct LaterWrites(Vec<Write>);

#[derive(Clone, Debug)]
struct Write {
    /// The number of the file's overwrites, with this write if it is one.
    overwrites: u64,
    position: u64,
    data: Bytes,
    is_saved: bool,
}

impl LaterWrites {
    pub(super) fn add(&mut self, overwrites: u64, position: u64, data: Bytes) {
        self.0.push(Write { overwrites, position, data, is_saved: false });
    }

    /// A sync has ended that began at this number of overwrites and this length.
    pub(super) fn end_sync(&mut self, (overwrites, length): (u64, u64), has_succeeded: bool) {
        self.0.retain_mut(|write| {
            let is_covered = write.overwrites <= overwrites && write.position + write.data.len() as u64 <= length;
            write.is_saved |= is_covered && has_succeeded;
            write.is_saved || !is_covered
        });
    }

    pub(super) fn truncate(&mut self, length: u64) {
        // Of a write beyond the new end there remains that the file is at least this long.
        for write in &mut self.0 {
            write.position = write.position.min(length);
            write.data.truncate((length - write.position) as usize);
        }
    }

    /// The positions and bytes that survive a power loss, in the order of their writes.
    pub(super) fn into_saved(self) -> impl Iterator<Item = (u64, Bytes)> {
        self.0.into_iter().filter(|write| write.is_saved).map(|write| (write.position, write.data))
    }
}
