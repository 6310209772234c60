//! What only a simulated disk shows of a broker's files.

use tribunal_sim::NodeDisk;

use super::{Finding, Folder, Replica, files};

pub(super) fn read(disk: &NodeDisk, dir: &str) -> Folder {
    let file = |path: &str| Some((path[dir.len() + 1..].to_owned(), disk.contents(path)?));
    Folder(disk.paths_in(dir).filter_map(file).collect())
}

/// Only the folders of these replicas count, because others may not have been recovered yet.
pub(super) fn leftovers(disk: &NodeDisk, replicas: &[Replica]) -> Finding {
    // A segment that is about to be removed is open.
    let closed = replicas.iter().flat_map(|replica| disk.paths_in(&replica.dir)).filter(|path| !disk.is_open(path));
    files::leftovers(disk.removed_and_open(), closed, disk.paths())
}
