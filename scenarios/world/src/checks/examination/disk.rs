//! What only a simulated disk shows of a broker's files.

use tribunal_sim::NodeDisk;

use super::{Finding, Folder, Replica};

/// A quorum member keeps two snapshots, and removes the oldest once a third one is durable.
const SNAPSHOTS: usize = 3;

pub(super) fn read(disk: &NodeDisk, dir: &str) -> Folder {
    let file = |path: &str| Some((path[dir.len() + 1..].to_owned(), disk.contents(path)?));
    Folder(disk.paths_in(dir).filter_map(file).collect())
}

/// Looks for what takes space for ever: removed files that are still open, old snapshots, and truncated segments of these
/// replicas. Other folders may not have been recovered yet.
pub(super) fn leftovers(disk: &NodeDisk, replicas: &[Replica]) -> Finding {
    if let count @ 1.. = disk.removed_and_open() {
        return Err(format!("keeps removed files open: {count}"));
    }
    // A segment that is about to be removed is open.
    let is_cut = |path: &&str| path.rsplit_once('.').is_some_and(|(_, suffix)| suffix.starts_with("cut"));
    let paths = replicas.iter().flat_map(|replica| disk.paths_in(&replica.dir));
    if let Some(path) = paths.filter(is_cut).find(|path| !disk.is_open(path)) {
        return Err(format!("has left {path} behind"));
    }
    match disk.paths().filter(|path| path.ends_with(".checkpoint")).count() {
        ..=SNAPSHOTS => Ok(()),
        count => Err(format!("keeps {count} snapshots of the metadata")),
    }
}
