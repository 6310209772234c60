//! What only a simulated disk shows of a broker's files.

use std::rc::Rc;

use tribunal_contract::SortedMap;
use tribunal_oracles::examination::stored::Contents;
use tribunal_sim::NodeDisk;

use super::{Finding, Folder, Replica, files};

/// The files of a replica: its folder without the `.log` files, and each of those after its base offset.
pub(super) fn read(disk: &NodeDisk, dir: &str) -> (Folder, Vec<(i64, Contents)>) {
    let mut folder = SortedMap::new();
    let mut segments = Vec::new();
    for path in disk.paths_in(dir) {
        let name = &path[dir.len() + 1..];
        let Some(file) = disk.copy_of(path) else { continue };
        let size = file.size() as usize;
        if let Some(base) = name.strip_suffix(".log").and_then(|stem| stem.parse().ok()) {
            let read = Rc::new(move |position, len| file.read(position as u64, len));
            segments.push((base, Contents { size, read }));
        } else {
            folder.insert(name.to_owned(), file.read(0, size));
        }
    }
    (Folder(folder), segments)
}

/// Only the folders of these replicas count, because others may not have been recovered yet.
pub(super) fn leftovers(disk: &NodeDisk, replicas: &[Replica]) -> Finding {
    // A segment that is about to be removed is open.
    let closed = replicas.iter().flat_map(|replica| disk.paths_in(&replica.dir)).filter(|path| !disk.is_open(path));
    files::leftovers(disk.removed_and_open(), closed, disk.paths())
}
