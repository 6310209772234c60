//! What a power loss leaves of a host's folder.
//!
//! The real files are the page cache. This module keeps what is needed to take back everything that no sync has covered:
//!
//! - The *data* of a file survives if a sync of that file has covered it. That includes data written through a mapping.
//! - *Names* and *truncations* survive if any sync on the disk has completed after them, as the journals of ext4 and XFS have it.
//! - The data that a *failed* sync covered counts as clean, as on Linux. It reads as zeros after a power loss.
//! - What has been dirty for 30 s is written back without a sync.
//! - Several disks can share a folder. When one changes or syncs a file, what the others have written to it counts as synced.

use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use tribunal_contract::{SortedMap, StableSort};
use tribunal_sim::StableHasher;

use super::calls::FileId;
use super::checkpoint::Relocation;
use super::tracee::data_after;
use crate::IncidentKind;

const PAGE: usize = 4_096;
/// The calls of [`Disk::write_back`] that dirty pages outlast.
const DIRTY_ROUNDS: u32 = 6;

#[derive(Clone)]
pub(super) struct Disk {
    pub(super) folder: PathBuf,
    /// The folder for removed files that a power loss would bring back.
    removed: PathBuf,
    /// The files that were opened for writing. All others are on the medium as they are.
    files: SortedMap<FileId, Written>,
    /// The changes since the last sync, in order.
    journal: Vec<Change>,
    journal_rounds: u32,
    /// The bytes that appends may still add. `None` without a limit.
    pub(super) free: Option<u64>,
}

/// A file, and its contents on the medium.
#[derive(Clone, Default)]
struct Written {
    path: PathBuf,
    /// Its length on the medium.
    length: u64,
    /// Up to this position the real file has the bytes of the medium, apart from those in `overwritten`.
    unchanged: u64,
    /// The bytes of the medium beyond that, by position. Zeros may be left out.
    saved: Vec<(u64, Vec<u8>)>,
    /// The bytes that writes before `unchanged` have replaced, in the order of the writes.
    overwritten: Vec<(u64, Vec<u8>)>,
    /// What the medium has where failed syncs have not written, with the oldest first.
    unwritten: Vec<(u64, Vec<u8>)>,
    /// The calls of [`Disk::write_back`] since it became dirty.
    dirty_rounds: Option<u32>,
    /// Whether it can change without a system call.
    is_mapped: bool,
    /// The bytes that appends have taken from the free space.
    occupied: u64,
}

#[derive(Clone)]
enum Change {
    Created(PathBuf),
    /// A file that was removed has moved to [`Disk::removed`].
    Moved {
        from: PathBuf,
        to: PathBuf,
    },
    RemovedFolder(PathBuf),
    Resized {
        file: FileId,
        from: u64,
        to: u64,
    },
}

impl Written {
    /// Keeps the bytes of the medium from a position on, because the real file is about to change there.
    fn save_from(&mut self, position: u64) -> io::Result<()> {
        self.dirty_rounds.get_or_insert(0);
        if position < self.unchanged {
            let range = position..std::mem::replace(&mut self.unchanged, position);
            for_each_page(&self.path, range, |at, bytes| self.saved.push((at, bytes.to_vec())))?;
        }
        Ok(())
    }

    fn shorten(&mut self, length: u64) {
        self.length = self.length.min(length);
        let all = self.saved.iter_mut().chain(&mut self.overwritten).chain(&mut self.unwritten);
        all.for_each(|(at, bytes)| bytes.truncate(length.saturating_sub(*at) as usize));
    }

    /// Keeps the bytes of the medium in a range. A database overwrites a few pages of a long file.
    fn save(&mut self, range: Range<u64>) -> io::Result<()> {
        self.dirty_rounds.get_or_insert(0);
        self.unwritten.retain(|(at, bytes)| *at < range.start || range.end < at + bytes.len() as u64);
        let mut bytes = vec![0; range.end.min(self.unchanged).saturating_sub(range.start) as usize];
        if !bytes.is_empty() {
            // `truncate` by path may have shortened the file.
            let length = File::open(&self.path)?.read_at(&mut bytes, range.start)?;
            bytes.truncate(length);
            self.overwritten.push((range.start, bytes));
        }
        Ok(())
    }

    fn overwritten_bytes(&self) -> u64 {
        self.overwritten.iter().map(|(_, bytes)| bytes.len() as u64).sum()
    }

    /// The bytes in which a mapped file differs from the medium.
    fn changed_in_mapping(&self) -> u64 {
        let (saved, mut changed) = (SortedMap::from_iter(self.saved.iter().map(|(at, bytes)| (*at, bytes))), 0);
        _ = for_each_page(&self.path, self.unchanged..u64::MAX, |at, bytes| {
            let old = saved.get(&at).into_iter().flat_map(|page| page.iter()).chain(std::iter::repeat(&0));
            changed += bytes.iter().zip(old).filter(|(new, old)| new != old).count() as u64;
        });
        changed
    }

    /// Returns the number of written bytes that are gone.
    fn restore(&mut self) -> io::Result<u64> {
        if self.dirty_rounds.take().is_none() && self.unwritten.is_empty() {
            return Ok(0);
        }
        let file = File::options().write(true).open(&self.path)?;
        let lost = if self.is_mapped {
            0
        } else {
            file.metadata()?.len().saturating_sub(self.unchanged) + self.overwritten_bytes()
        };
        file.set_len(self.unchanged)?;
        for (at, bytes) in self.saved.drain(..).chain(self.unwritten.drain(..).chain(self.overwritten.drain(..)).rev())
        {
            file.write_all_at(&bytes, at)?;
        }
        file.set_len(self.length)?;
        (self.unchanged, self.is_mapped) = (self.length, false);
        Ok(lost)
    }
}

/// Visits the pages of a range that are not all zeros. Kafka's indexes are 10 MiB each, and nearly all of that is a hole.
pub(super) fn for_each_page(path: &Path, range: Range<u64>, mut visit: impl FnMut(u64, &[u8])) -> io::Result<()> {
    let (file, mut at, mut page) = (File::open(path)?, range.start, [0; PAGE]);
    while let Some(data) = data_after(&file, at).filter(|data| *data < range.end) {
        at = at.max(data - data % PAGE as u64);
        let wanted = (range.end - at).min(PAGE as u64) as usize;
        let read @ 1.. = file.read_at(&mut page[..wanted], at)? else { break };
        if page[..read] != [0; PAGE][..read] {
            visit(at, &page[..read]);
        }
        at += read as u64;
    }
    Ok(())
}

/// A hash of a file's contents that does not depend on where the file system has holes.
pub(super) fn content_hash(path: &Path) -> io::Result<u64> {
    let mut hasher = StableHasher::new(0);
    for_each_page(path, 0..u64::MAX, |at, bytes| (at, bytes).hash(&mut hasher))?;
    Ok(hasher.finish())
}

/// A folder and everything below it, in the order of the names.
pub(super) fn walk(folder: &Path) -> Vec<PathBuf> {
    let mut entries = Vec::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()));
    entries.stable_sort();
    [folder.to_owned()].into_iter().chain(entries.iter().flat_map(|entry| walk(entry))).collect()
}

impl Disk {
    pub(super) fn new(folder: PathBuf, removed: PathBuf) -> Disk {
        Disk { folder, removed, files: SortedMap::new(), journal: Vec::new(), journal_rounds: 0, free: None }
    }

    pub(super) fn relocate(&mut self, to: &Relocation) {
        to.change_keys(&mut self.files);
        let paths = self.files.values_mut().map(|written| &mut written.path);
        paths.chain([&mut self.folder, &mut self.removed]).for_each(|path| to.change_path(path));
        for change in &mut self.journal {
            match change {
                Change::Created(path) | Change::RemovedFolder(path) => to.change_path(path),
                Change::Moved { from, to: new } => [from, new].into_iter().for_each(|path| to.change_path(path)),
                Change::Resized { file, .. } => to.change_file(file),
            }
        }
    }

    /// Stops following a file, whose present contents and name then survive.
    pub(super) fn release(&mut self, file: FileId) {
        if self.files.remove(&file).is_some() {
            self.commit_journal();
        }
    }

    /// The same for a name, and for all below it.
    pub(super) fn release_name(&mut self, path: &Path) {
        let was_moved = self
            .journal
            .iter()
            .any(|change| matches!(change, Change::Moved { from, to } if from == path || to == path));
        if self.files.extract_if(.., |_, written| written.path.starts_with(path)).count() > 0 || was_moved {
            self.commit_journal();
        }
    }

    /// Syncs what has been dirty for long. Returns whether anything else is dirty.
    pub(super) fn write_back(&mut self) -> bool {
        self.files.values_mut().filter_map(|written| written.dirty_rounds.as_mut()).for_each(|rounds| *rounds += 1);
        let old = self.files.iter().filter(|(_, written)| written.dirty_rounds > Some(DIRTY_ROUNDS));
        for file in Vec::from_iter(old.map(|(file, _)| *file)) {
            if self.length_of(file).is_none() || self.synced(file, u64::MAX, false).is_err() {
                self.release(file);
            }
        }
        self.journal_rounds += u32::from(!self.journal.is_empty());
        if self.journal_rounds > DIRTY_ROUNDS {
            self.commit_journal();
        }
        !self.journal.is_empty() || self.files.values().any(|written| written.dirty_rounds.is_some())
    }

    pub(super) fn path_of(&self, file: FileId) -> Option<&Path> {
        self.files.get(&file).map(|written| &*written.path)
    }

    pub(super) fn is_dirty(&self, file: FileId) -> bool {
        self.files.get(&file).is_some_and(|written| written.dirty_rounds.is_some())
    }

    /// The present length of a file that was opened for writing.
    pub(super) fn length_of(&self, file: FileId) -> Option<u64> {
        Some(fs::metadata(self.path_of(file)?).ok()?.len())
    }

    /// The bytes that a sync of a file has to write, apart from those in mappings.
    pub(super) fn unsynced(&self, file: FileId) -> u64 {
        let known = self.files.get(&file).filter(|written| !written.is_mapped).zip(self.length_of(file));
        known.map_or(0, |(written, length)| length.saturating_sub(written.unchanged) + written.overwritten_bytes())
    }

    /// A file that exists is about to be opened for writing.
    pub(super) fn follow(&mut self, path: &Path, metadata: &fs::Metadata) {
        let length = metadata.len();
        let whole = || Written { path: path.to_owned(), length, unchanged: length, ..Written::default() };
        self.files.entry(FileId::of(metadata)).or_insert_with(whole);
    }

    /// A file or a folder has got this name.
    pub(super) fn created(&mut self, path: &Path) -> io::Result<()> {
        let metadata = fs::symlink_metadata(path)?;
        // Linux may have given it the inode of a file that is gone.
        self.files.remove(&FileId::of(&metadata));
        if metadata.is_file() {
            self.follow(path, &metadata);
        }
        self.journal.push(Change::Created(path.to_owned()));
        Ok(())
    }

    /// Prepares a write to this range. Returns false if the disk has no space for it.
    pub(super) fn before_write(&mut self, file: FileId, range: Range<u64>) -> io::Result<bool> {
        let growth = range.end.saturating_sub(self.length_of(file).unwrap_or(0).max(range.start));
        if let Some(free) = &mut self.free {
            let Some(left) = free.checked_sub(growth) else { return Ok(false) };
            *free = left;
        }
        let Some(written) = self.files.get_mut(&file) else { return Ok(true) };
        written.occupied += growth;
        written.save(range).map(|()| true)
    }

    pub(super) fn before_resize(&mut self, file: FileId, to: u64) -> io::Result<()> {
        let Some((from, written)) = self.length_of(file).zip(self.files.get_mut(&file)) else { return Ok(()) };
        let freed = written.occupied.saturating_sub(to);
        (written.occupied, self.free) = (written.occupied - freed, self.free.map(|free| free.saturating_add(freed)));
        self.journal.push(Change::Resized { file, from, to });
        written.save_from(to)
    }

    pub(super) fn before_mapping(&mut self, file: FileId) -> io::Result<()> {
        let Some(written) = self.files.get_mut(&file) else { return Ok(()) };
        written.is_mapped = true;
        written.save_from(0)
    }

    /// Keeps the file with this name, which a call is about to remove or replace. Returns its second name.
    pub(super) fn keep(&mut self, path: &Path) -> Option<PathBuf> {
        let kept = self.removed.join(self.journal.len().to_string());
        fs::create_dir_all(&self.removed).ok()?;
        // An earlier call may have failed.
        _ = fs::remove_file(&kept);
        fs::hard_link(path, &kept).ok().map(|()| kept)
    }

    /// A name is gone. `kept` is the result of [`Disk::keep`], which is `None` for a folder.
    pub(super) fn removed(&mut self, path: &Path, kept: Option<PathBuf>) {
        let Some(kept) = kept else { return self.journal.push(Change::RemovedFolder(path.to_owned())) };
        let written = fs::metadata(&kept).ok().and_then(|metadata| self.files.get_mut(&FileId::of(&metadata)));
        let freed = written.map_or(0, |written| std::mem::take(&mut written.occupied));
        self.free = self.free.map(|free| free.saturating_add(freed));
        self.moved(path, &kept);
    }

    pub(super) fn moved(&mut self, from: &Path, to: &Path) {
        self.rename_paths(from, to);
        self.journal.push(Change::Moved { from: from.to_owned(), to: to.to_owned() });
    }

    fn rename_paths(&mut self, from: &Path, to: &Path) {
        for written in self.files.values_mut() {
            if let Ok(rest) = written.path.strip_prefix(from) {
                written.path = to.join(rest).components().collect();
            }
        }
    }

    /// Completes a sync that began when the file had this length. That of a folder only commits the journal.
    pub(super) fn synced(&mut self, file: FileId, length: u64, has_failed: bool) -> io::Result<()> {
        self.commit_journal();
        let Some((present, written)) = self.length_of(file).zip(self.files.get_mut(&file)) else {
            return Ok(());
        };
        let length = length.min(present).max(written.unchanged);
        if has_failed && written.is_mapped {
            return Ok(());
        }
        let overwritten = std::mem::take(&mut written.overwritten);
        if has_failed {
            written.unwritten.extend(overwritten);
            written.unwritten.push((written.unchanged, vec![0; (length - written.unchanged) as usize]));
        }
        written.dirty_rounds = (length < present).then_some(0);
        (written.length, written.unchanged, written.saved) = (length, length, Vec::new());
        if written.is_mapped { written.save_from(0) } else { Ok(()) }
    }

    fn commit_journal(&mut self) {
        self.journal_rounds = 0;
        for change in std::mem::take(&mut self.journal) {
            match change {
                Change::Moved { to, .. } if to.starts_with(&self.removed) => {
                    self.files.retain(|_, written| written.path != to);
                    _ = fs::remove_file(to);
                }
                Change::Resized { file, from, to } if let Some(written) = self.files.get_mut(&file) => {
                    if to > from {
                        written.length = to
                    } else {
                        written.shorten(to)
                    }
                }
                _ => {}
            }
        }
    }

    /// Takes the names as they are for those on the medium, after somebody has changed them past this module.
    pub(super) fn adopt_names(&mut self) {
        self.commit_journal();
        let has_its_path = |file: &FileId, path: &Path| fs::metadata(path).is_ok_and(|at| FileId::of(&at) == *file);
        self.files.retain(|file, written| has_its_path(file, &written.path));
    }

    pub(super) fn sync_all(&mut self) -> io::Result<()> {
        self.commit_journal();
        Vec::from_iter(self.files.keys().copied()).into_iter().try_for_each(|file| self.synced(file, u64::MAX, false))
    }

    /// The files that a power loss would change now.
    pub(super) fn unsynced_files(&self) -> SortedMap<PathBuf, IncidentKind> {
        let names = self.journal.iter().filter_map(|change| match change {
            Change::Moved { from, to } if to.starts_with(&self.removed) => Some(from),
            Change::Created(path) | Change::Moved { to: path, .. } => path.exists().then_some(path),
            _ => None,
        });
        let contents = self.files.iter().filter_map(|(file, written)| {
            let dirty = written
                .dirty_rounds
                .map_or(0, |_| if written.is_mapped { written.changed_in_mapping() } else { self.unsynced(*file) });
            let bytes = dirty + written.unwritten.iter().map(|(_, bytes)| bytes.len() as u64).sum::<u64>();
            (bytes > 0 && written.path.starts_with(&self.folder))
                .then(|| (written.path.clone(), IncidentKind::LostBytes(bytes)))
        });
        names.map(|path| (path.clone(), IncidentKind::LostName)).chain(contents).collect()
    }

    /// Takes back what was not synced. Returns the files that have lost written bytes, each with their number.
    pub(super) fn lose_power(&mut self) -> Vec<(PathBuf, u64)> {
        // A step fails only if the caller has taken its file away, and then nothing is left to take back.
        let lost = self.files.values_mut().filter_map(|one| Some((one.path.clone(), one.restore().ok()?)));
        let mut lost = Vec::from_iter(lost.filter(|(path, bytes)| *bytes > 0 && path.starts_with(&self.folder)));
        lost.stable_sort();
        while let Some(change) = self.journal.pop() {
            match change {
                Change::Created(path) => {
                    self.files.retain(|_, written| written.path != path);
                    _ = fs::remove_file(&path).or_else(|_| fs::remove_dir(&path));
                }
                Change::Moved { from, to } => {
                    self.rename_paths(&to, &from);
                    _ = fs::rename(to, from);
                }
                Change::RemovedFolder(path) => _ = fs::create_dir(path),
                Change::Resized { .. } => {}
            }
        }
        lost
    }
}
