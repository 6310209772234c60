//! A bounded number of descriptors for any number of open files.
//!
//! A broker keeps three files open for each segment, and a process may have as few as 256 descriptors. So a file that is not in
//! use loses its descriptor, and is opened by its name when it is needed again. For that, every change of a name goes through
//! this module. A sync through a new descriptor covers the writes through earlier ones.

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use crate::file_limit::file_limit;
use crate::host::lock;

/// The descriptors of one disk without busy files, however high the limit is.
pub(crate) const MOST_OPEN: usize = 256;
/// A file that is opened again so many times is busy. Recovery, a first sync and a shutdown do not make it so.
const BUSY: u8 = 4;
/// The descriptors that a disk may have, however low the limit is.
const FEWEST_OPEN: usize = 4;

/// The number of disks in this process. They share a quarter of its limit, which leaves the rest to connections.
static DISKS: AtomicUsize = AtomicUsize::new(0);

/// The descriptors of one disk. Its owner and its sync thread both use them.
#[derive(Debug)]
pub(crate) struct Descriptors(Arc<Mutex<Table>>);

/// An open file or folder. Dropping it closes it.
#[derive(Debug)]
pub(crate) struct Handle {
    table: Arc<Mutex<Table>>,
    id: usize,
}

#[derive(Debug, Default)]
struct Table {
    /// By the id of the handle.
    entries: Vec<Entry>,
    free: Vec<usize>,
    /// The handles that have a name. Paths sort by component, so the contents of a folder follow it directly.
    names: BTreeSet<(PathBuf, usize)>,
    /// The handles that have a name and a descriptor, in the order in which they are considered for closing.
    open: VecDeque<usize>,
    /// The descriptors of all disks together.
    shared_limit: usize,
    /// The number of busy files. Each adds a descriptor as far as the limit allows, so that heavy load does not pay for opening.
    busy: usize,
}

#[derive(Debug, Default)]
struct Entry {
    /// `None` for a file that was replaced, which keeps its descriptor, or removed, which has none.
    path: Option<PathBuf>,
    file: Option<Arc<File>>,
    /// Whether it was used since it was last considered for closing.
    is_used: bool,
    /// How often it was opened again.
    reopened: u8,
}

impl Descriptors {
    pub(crate) fn new() -> Descriptors {
        DISKS.fetch_add(1, Ordering::Relaxed);
        Descriptors(Arc::new(Mutex::new(Table { shared_limit: file_limit() / 4, ..Table::default() })))
    }

    /// Takes over a file or folder that has just been opened at `path`.
    pub(crate) fn add(&self, path: PathBuf, file: File) -> Arc<Handle> {
        let mut table = lock(&self.0);
        let id = table.free.pop().unwrap_or(table.entries.len());
        if id == table.entries.len() {
            table.entries.push(Entry::default());
        }
        table.name(id, path);
        table.keep_open(id, file);
        Arc::new(Handle { table: self.0.clone(), id })
    }

    /// Renames a file or folder. Handles follow it, and those to a file that it replaces keep that file.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut table = lock(&self.0);
        table.replace(to, || fs::rename(from, to))?;
        for (path, id) in table.below(from) {
            let below = path.strip_prefix(from).expect("it starts with that path");
            table.name(id, to.iter().chain(below).collect());
            table.names.remove(&(path, id));
        }
        Ok(())
    }

    /// Calls `unlink`, which frees the name of a file for another one. Handles keep the old file.
    pub(crate) fn replace(&self, path: &Path, unlink: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        lock(&self.0).replace(path, unlink)
    }

    /// Calls `remove`, which removes a file or folder. Handles to it and its contents become invalid.
    pub(crate) fn remove(&self, path: &Path, remove: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut table = lock(&self.0);
        remove()?;
        for (_, id) in table.below(path) {
            table.detach(id, None);
        }
        Ok(())
    }
}

impl Drop for Descriptors {
    fn drop(&mut self) {
        DISKS.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Handle {
    /// The file, for one operation. The error is `NotFound` only if the owner of the disk has removed it.
    pub(crate) fn file(&self) -> io::Result<Arc<File>> {
        lock(&self.table).file(self.id)
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let mut table = lock(&self.table);
        table.detach(self.id, None);
        table.free.push(self.id);
    }
}

impl Table {
    fn file(&mut self, id: usize) -> io::Result<Arc<File>> {
        let entry = &mut self.entries[id];
        if let Some(file) = &entry.file {
            entry.is_used = true;
            return Ok(file.clone());
        }
        let path = entry.path.as_ref().ok_or(ErrorKind::NotFound)?;
        let file = match OpenOptions::new().read(true).write(true).open(path) {
            Err(error) if error.kind() == ErrorKind::IsADirectory => File::open(path),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Err(io::Error::other(format!("another program has removed {}", path.display())))
            }
            opened => opened,
        };
        entry.reopened = entry.reopened.saturating_add(1);
        self.busy += usize::from(entry.reopened == BUSY);
        Ok(self.keep_open(id, file?))
    }

    /// Stores a descriptor, and closes others to make room. One that was used gets a second chance.
    fn keep_open(&mut self, id: usize, file: File) -> Arc<File> {
        let share = self.shared_limit / DISKS.load(Ordering::Relaxed).max(1);
        let most = share.clamp(FEWEST_OPEN, MOST_OPEN + self.busy);
        while self.open.len() >= most
            && let Some(oldest) = self.open.pop_front()
        {
            match std::mem::take(&mut self.entries[oldest].is_used) {
                true => self.open.push_back(oldest),
                false => self.entries[oldest].file = None,
            }
        }
        self.open.push_back(id);
        self.entries[id].file.insert(Arc::new(file)).clone()
    }

    fn replace(&mut self, path: &Path, change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut replaced = Vec::new();
        for (_, id) in self.below(path).into_iter().take_while(|(own, _)| own == path) {
            replaced.push((id, self.file(id)?));
        }
        change()?;
        for (id, file) in replaced {
            self.detach(id, Some(file));
        }
        Ok(())
    }

    fn name(&mut self, id: usize, path: PathBuf) {
        self.names.insert((path.clone(), id));
        self.entries[id].path = Some(path);
    }

    /// Takes the name from a handle, and leaves it this descriptor until it is dropped.
    fn detach(&mut self, id: usize, file: Option<Arc<File>>) {
        let old = std::mem::replace(&mut self.entries[id], Entry { file, ..Entry::default() });
        self.busy -= usize::from(old.reopened >= BUSY);
        let Some(path) = old.path else { return };
        self.names.remove(&(path, id));
        if old.file.is_some() {
            self.open.retain(|open| *open != id);
        }
    }

    /// The handles to a path and to everything in it.
    fn below(&self, path: &Path) -> Vec<(PathBuf, usize)> {
        self.names.range((path.to_owned(), 0)..).take_while(|(own, _)| own.starts_with(path)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_files_stay_open_if_the_limit_allows() {
        let (folder, descriptors) = (tempfile::tempdir().unwrap(), Descriptors::new());
        lock(&descriptors.0).shared_limit = usize::MAX;
        let paths = (0..MOST_OPEN + 20).map(|n| folder.path().join(n.to_string()));
        let handles = Vec::from_iter(paths.map(|path| descriptors.add(path.clone(), File::create(path).unwrap())));
        assert_eq!(lock(&descriptors.0).open.len(), MOST_OPEN);
        for handle in handles.iter().cycle().take(100 * handles.len()) {
            handle.file().unwrap();
        }
        assert_eq!(lock(&descriptors.0).open.len(), handles.len());
        drop(handles);
        let table = lock(&descriptors.0);
        assert_eq!((table.busy, table.open.len(), table.names.len()), (0, 0, 0));
    }
}
