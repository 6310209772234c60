//! A disk as a value: files behind a page cache, with a synced and an unsynced part.
//!
//! After a power loss, a file has the data that a completed sync covers. Names and truncations are durable at once.
//! After a failed sync the pages count as clean. The kernel's disk may also lose unsynced names and truncations, and
//! keep parts of unsynced data; the checker does not try that.
//!
//! Equal disks must be equal values. So a new handle is the smallest free one, and unreachable contents are dropped.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use tribunal_contract::{Disk, DiskError, FileId, SortedMap, SyncOp};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct File {
    data: Bytes,
    /// The end of the data that a completed sync covers.
    synced: usize,
    /// The start of the data that a failed sync dropped from the dirty pages. No later sync makes it durable.
    forgotten: Option<usize>,
}

/// A sync under way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Pending {
    path: Arc<str>,
    covers: usize,
    op: SyncOp,
}

/// A node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CheckedDisk {
    files: SortedMap<Arc<str>, File>,
    /// The open files of the running process, by `FileId`.
    handles: Vec<Option<Arc<str>>>,
    /// The syncs under way, in the order of the requests.
    syncs: Vec<Pending>,
    /// Syncs that complete without an action: those of folders, whose names are durable at once, and of deleted files.
    done: Vec<(SyncOp, Result<(), DiskError>)>,
}

impl CheckedDisk {
    /// The positions of the syncs that may complete next: the oldest of each file.
    pub(crate) fn open_syncs(&self) -> impl Iterator<Item = usize> {
        let first = |at: &usize| !self.syncs[..*at].iter().any(|before| before.path == self.syncs[*at].path);
        (0..self.syncs.len()).filter(first)
    }

    /// The operation and the file of the sync at a position.
    pub(crate) fn open_sync(&self, at: usize) -> Option<(SyncOp, &str)> {
        self.syncs.get(at).map(|sync| (sync.op, &*sync.path))
    }

    /// Completes the sync at `at`, with success or as a failure.
    pub fn complete(&mut self, at: usize, ok: bool) -> (SyncOp, Result<(), DiskError>) {
        let Pending { path, covers, op } = self.syncs.remove(at);
        if let Some(file) = self.files.get_mut(&path) {
            if ok {
                let reach = file.forgotten.unwrap_or(usize::MAX).min(covers).min(file.data.len());
                file.synced = file.synced.max(reach);
            } else if covers > file.synced && file.forgotten.is_none() {
                file.forgotten = Some(file.synced);
            }
        }
        (op, if ok { Ok(()) } else { Err(DiskError::Io) })
    }

    /// The next completion that needs no action.
    pub(crate) fn take_done(&mut self) -> Option<(SyncOp, Result<(), DiskError>)> {
        if self.done.is_empty() { None } else { Some(self.done.remove(0)) }
    }

    /// The process has ended. The page cache survives, and syncs under way reach the device.
    pub fn crash(&mut self) {
        for at in core::mem::take(&mut self.syncs) {
            if let Some(file) = self.files.get_mut(&at.path) {
                let reach = file.forgotten.unwrap_or(usize::MAX).min(at.covers).min(file.data.len());
                file.synced = file.synced.max(reach);
            }
        }
        self.handles.clear();
        self.done.clear();
    }

    /// The power is lost. Only synced data survives.
    pub fn lose_power(&mut self) {
        self.syncs.clear();
        self.handles.clear();
        self.done.clear();
        for file in self.files.values_mut() {
            file.data.truncate(file.synced);
            file.forgotten = None;
        }
    }

    /// A log segment in this folder that a power loss now would shorten.
    pub(crate) fn unsynced_segment(&self, folder: &str) -> Option<String> {
        let is_segment = |path: &str| path.ends_with(".log") && below(path, folder).is_some();
        let mut files = self.files.iter();
        files.find(|(path, file)| file.synced < file.data.len() && is_segment(path)).map(|(path, _)| path.to_string())
    }

    /// The bytes of each log segment, in order, with the number of those that are synced.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (&Bytes, usize)> {
        self.files.iter().filter(|(path, _)| path.ends_with(".log")).map(|(_, file)| (&file.data, file.synced))
    }

    fn path(&self, file: FileId) -> Result<&Arc<str>, DiskError> {
        self.handles.get(file.0 as usize).and_then(Option::as_ref).ok_or(DiskError::NotFound)
    }

    fn file(&mut self, file: FileId) -> Result<&mut File, DiskError> {
        let path = self.handles.get(file.0 as usize).and_then(Option::as_ref).ok_or(DiskError::NotFound)?;
        self.files.get_mut(path).ok_or(DiskError::NotFound)
    }

    fn handle(&mut self, path: Arc<str>) -> FileId {
        let free = self.handles.iter().position(Option::is_none).unwrap_or(self.handles.len());
        if free == self.handles.len() {
            self.handles.push(None);
        }
        self.handles[free] = Some(path);
        FileId(free as u32)
    }

    /// Drops handles and syncs of files that no longer exist.
    fn forget(&mut self, gone: impl Fn(&str) -> bool) {
        for handle in &mut self.handles {
            if handle.as_deref().is_some_and(&gone) {
                *handle = None;
            }
        }
        let (dead, alive) = core::mem::take(&mut self.syncs).into_iter().partition(|sync| gone(&sync.path));
        self.syncs = alive;
        let dead: Vec<Pending> = dead;
        self.done.extend(dead.into_iter().map(|sync| (sync.op, Ok(()))));
    }
}

/// The rest of `path` below `root`; empty if they are equal, none if `path` is not in `root`.
fn below<'a>(path: &'a str, root: &str) -> Option<&'a str> {
    path.strip_prefix(root).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Disk for CheckedDisk {
    fn open(&mut self, path: &str) -> Result<FileId, DiskError> {
        let (path, _) = self.files.get_key_value(path).ok_or(DiskError::NotFound)?;
        let path = Arc::clone(path);
        Ok(self.handle(path))
    }

    fn create(&mut self, path: &str) -> Result<FileId, DiskError> {
        if self.files.remove(path).is_some() {
            self.forget(|other| other == path);
        }
        let path: Arc<str> = path.into();
        self.files.insert(Arc::clone(&path), File::default());
        Ok(self.handle(path))
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.file(file)?.data.len() as u64)
    }

    fn append(&mut self, file: FileId, data: Bytes) -> Result<u64, DiskError> {
        let file = self.file(file)?;
        let at = file.data.len();
        if at == 0 {
            file.data = data;
        } else if !data.is_empty() {
            let mut whole = BytesMut::with_capacity(at + data.len());
            whole.extend_from_slice(&file.data);
            whole.extend_from_slice(&data);
            file.data = whole.freeze();
        }
        Ok(at as u64)
    }

    fn read(&mut self, file: FileId, position: u64, len: usize) -> Result<Bytes, DiskError> {
        let data = &self.file(file)?.data;
        let from = data.len().min(position as usize);
        let to = data.len().min(from.saturating_add(len));
        Ok(data.slice(from..to))
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        let file = self.file(file)?;
        let len = len as usize;
        file.data.truncate(len);
        file.synced = file.synced.min(len);
        file.forgotten = file.forgotten.filter(|from| *from < len);
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let moved: Vec<Arc<str>> = self.files.keys().filter(|path| below(path, from).is_some()).cloned().collect();
        if moved.is_empty() {
            return Err(DiskError::NotFound);
        }
        for old in moved {
            let new: Arc<str> = format!("{to}{}", below(&old, from).unwrap_or_default()).into();
            if self.files.contains_key(&new) && new != old {
                self.forget(|path| *path == *new);
            }
            if let Some(file) = self.files.remove(&old) {
                self.files.insert(Arc::clone(&new), file);
            }
            let follow = |path: &mut Arc<str>| {
                if *path == old {
                    *path = Arc::clone(&new);
                }
            };
            self.handles.iter_mut().flatten().for_each(follow);
            self.syncs.iter_mut().map(|sync| &mut sync.path).for_each(follow);
        }
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        let before = self.files.len();
        self.files.retain(|name, _| below(name, path).is_none());
        if self.files.len() == before {
            return Err(DiskError::NotFound);
        }
        self.forget(|name| below(name, path).is_some());
        Ok(())
    }

    fn list(&mut self, dir: &str) -> Result<Vec<String>, DiskError> {
        let mut names: Vec<String> = Vec::new();
        for path in self.files.keys() {
            let rest =
                if dir.is_empty() { Some(&**path) } else { below(path, dir).map(|rest| rest.trim_start_matches('/')) };
            if let Some(name) = rest.and_then(|rest| rest.split('/').next()).filter(|name| !name.is_empty())
                && names.last().is_none_or(|last| last != name)
            {
                names.push(name.to_owned());
            }
        }
        names.dedup();
        Ok(names)
    }

    fn close(&mut self, file: FileId) {
        if let Some(handle) = self.handles.get_mut(file.0 as usize) {
            *handle = None;
            while self.handles.last().is_some_and(Option::is_none) {
                self.handles.pop();
            }
        }
    }

    fn sync(&mut self, file: FileId, op: SyncOp) {
        match self.path(file).cloned() {
            Ok(path) => {
                let covers = self.files.get(&path).map_or(0, |file| file.data.len());
                self.syncs.push(Pending { path, covers, op });
            }
            Err(error) => self.done.push((op, Err(error))),
        }
    }

    fn sync_dir(&mut self, _: &str, op: SyncOp) {
        self.done.push((op, Ok(())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OP: SyncOp = SyncOp { class: 1, index: 0 };

    #[test]
    fn a_power_loss_keeps_synced_data_and_a_crash_everything() {
        let mut disk = CheckedDisk::default();
        let file = disk.create("a/log").expect("creates");
        disk.append(file, Bytes::from_static(b"safe")).expect("appends");
        disk.sync(file, OP);
        disk.append(file, Bytes::from_static(b"gone")).expect("appends");
        assert_eq!(disk.complete(0, true), (OP, Ok(())));
        let mut crashed = disk.clone();
        crashed.crash();
        let file = crashed.open("a/log").expect("is there");
        assert_eq!(crashed.len(file), Ok(8));
        disk.lose_power();
        let file = disk.open("a/log").expect("is there");
        assert_eq!(disk.read(file, 0, 99), Ok(Bytes::from_static(b"safe")));
    }

    #[test]
    fn a_later_sync_does_not_save_forgotten_data() {
        let mut disk = CheckedDisk::default();
        let file = disk.create("log").expect("creates");
        disk.append(file, Bytes::from_static(b"gone")).expect("appends");
        disk.sync(file, OP);
        assert_eq!(disk.complete(0, false), (OP, Err(DiskError::Io)));
        disk.sync(file, OP);
        assert_eq!(disk.complete(0, true), (OP, Ok(())));
        disk.lose_power();
        let file = disk.open("log").expect("is there");
        assert_eq!(disk.len(file), Ok(0));
    }

    #[test]
    fn open_handles_follow_a_renamed_file() {
        let mut disk = CheckedDisk::default();
        let old = disk.create("d/x").expect("creates");
        let new = disk.create("d/x.tmp").expect("creates");
        disk.append(new, Bytes::from_static(b"new")).expect("appends");
        disk.rename("d/x.tmp", "d/x").expect("renames");
        assert_eq!(disk.len(old), Err(DiskError::NotFound));
        assert_eq!(disk.len(new), Ok(3));
        assert_eq!(disk.list("d"), Ok(vec!["x".to_owned()]));
        assert_eq!(disk.list(""), Ok(vec!["d".to_owned()]));
    }

    #[test]
    fn the_oldest_sync_of_each_file_may_complete() {
        let mut disk = CheckedDisk::default();
        let (a, b) = (disk.create("a").expect("creates"), disk.create("b").expect("creates"));
        for file in [a, a, b] {
            disk.sync(file, OP);
        }
        assert_eq!(disk.open_syncs().collect::<Vec<_>>(), [0, 2]);
    }
}
