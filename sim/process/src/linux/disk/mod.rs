//! What a power loss leaves of a host's folder.
//!
//! The real files are the page cache. This module keeps what is needed to take back everything that no sync has covered:
//!
//! - The *data* of a file survives if a sync of that file has covered it. That includes data written through a mapping.
//! - *Names* and *truncations* survive if any sync on the disk has completed after them, as the journals of ext4 and XFS have it.
//! - The pages that a *failed* sync covered count as clean, as on Linux. No later sync saves them, unless they are written again.
//! - What has been dirty for 30 s is written back without a sync. Names usually are after 5 s, as on ext4, and do not wait for data.
//! - Of the rest, the seed may keep the earliest changes of names, or all of them with some pages and sectors.
//! - Several disks can share a folder. When one changes or syncs a file, what the others have written to it counts as synced.

mod file;
mod space;

use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use tribunal_contract::SortedMap;
use tribunal_sim::StableHasher;
use walkdir::{DirEntry, WalkDir};

use self::file::Written;
use self::space::Space;
use super::Draws;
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
    /// The number of those that are older than the last round of write-back.
    older_changes: usize,
    pub(super) space: Space,
}

#[derive(Clone)]
enum Change {
    Created(PathBuf),
    Exchanged(PathBuf, PathBuf),
    Moved {
        from: PathBuf,
        to: PathBuf,
        has_replaced: bool,
    },
    /// `kept` is the file's name in [`Disk::removed`]. A folder has none.
    Removed {
        path: PathBuf,
        kept: Option<PathBuf>,
    },
    Resized {
        file: FileId,
        from: u64,
        to: u64,
    },
}

/// What a power loss has changed.
#[derive(Default)]
pub(super) struct Losses {
    pub(super) of_files: SortedMap<PathBuf, IncidentKind>,
    /// The files without a mapping that have lost written bytes, each with their number.
    pub(super) written: SortedMap<PathBuf, u64>,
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
    // Links are not followed, because one may lead out of the folder, or back into it.
    let below = WalkDir::new(folder).min_depth(1).sort_by_file_name().into_iter().flatten();
    [folder.to_owned()].into_iter().chain(below.map(DirEntry::into_path)).collect()
}

impl Disk {
    pub(super) fn new(folder: PathBuf, removed: PathBuf) -> Disk {
        Disk {
            folder,
            removed,
            files: SortedMap::new(),
            journal: Vec::new(),
            journal_rounds: 0,
            older_changes: 0,
            space: Space::default(),
        }
    }

    pub(super) fn relocate(&mut self, to: &Relocation) {
        to.change_keys(&mut self.files);
        self.space.relocate(to);
        let paths = self.files.values_mut().flat_map(|written| &mut written.names);
        paths.chain([&mut self.folder, &mut self.removed]).for_each(|path| to.change_path(path));
        for change in &mut self.journal {
            match change {
                Change::Created(path) => to.change_path(path),
                Change::Removed { path, kept } => kept.iter_mut().chain([path]).for_each(|path| to.change_path(path)),
                Change::Exchanged(from, new) | Change::Moved { from, to: new, .. } => {
                    [from, new].into_iter().for_each(|path| to.change_path(path))
                }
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
        let was_moved = self.journal.iter().any(|change| match change {
            Change::Exchanged(from, to) | Change::Moved { from, to, .. } => from == path || to == path,
            Change::Removed { path: own, .. } => own == path,
            Change::Created(_) | Change::Resized { .. } => false,
        });
        if self.files.extract_if(.., |_, written| written.names.iter().any(|name| name.starts_with(path))).count() > 0
            || was_moved
        {
            self.commit_journal();
        }
    }

    /// Syncs what has been dirty for long. Returns whether anything else is dirty.
    pub(super) fn write_back(&mut self) -> bool {
        self.files.values_mut().filter_map(|written| written.dirty_rounds.as_mut()).for_each(|rounds| *rounds += 1);
        let old = self.files.iter().filter(|(_, written)| written.dirty_rounds > Some(DIRTY_ROUNDS));
        for file in Vec::from_iter(old.map(|(file, _)| *file)) {
            if self.length_of(file).is_none() || self.synced(file, 0..u64::MAX, false).is_err() {
                self.release(file);
            }
        }
        self.journal_rounds += u32::from(!self.journal.is_empty());
        if self.journal_rounds > DIRTY_ROUNDS {
            self.commit_journal();
        }
        self.older_changes = self.journal.len();
        !self.journal.is_empty() || self.files.values().any(|written| written.dirty_rounds.is_some())
    }

    pub(super) fn path_of(&self, file: FileId) -> Option<&Path> {
        self.files.get(&file).map(Written::path)
    }

    pub(super) fn is_dirty(&self, file: FileId) -> bool {
        self.files.get(&file).is_some_and(|written| written.dirty_rounds.is_some())
    }

    /// The present length of a file that was opened for writing.
    pub(super) fn length_of(&self, file: FileId) -> Option<u64> {
        Some(fs::metadata(self.path_of(file)?).ok()?.len())
    }

    /// The bytes that a sync of a file has to write, or with `None` that of all files, apart from those in mappings.
    pub(super) fn unsynced(&self, file: Option<FileId>) -> u64 {
        match file {
            Some(file) => self.files.get(&file).map_or(0, |written| written.unsynced),
            None => self.files.values().map(|written| written.unsynced).sum(),
        }
    }

    /// A file that exists is about to be opened for writing.
    pub(super) fn follow(&mut self, path: &Path, metadata: &fs::Metadata) {
        self.files.entry(FileId::of(metadata)).or_insert_with(|| Written::synced_at(path, metadata.len()));
    }

    /// A file has got another name.
    pub(super) fn linked(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let metadata = fs::metadata(to)?;
        self.follow(from, &metadata);
        self.files.entry(FileId::of(&metadata)).and_modify(|written| written.names.push(to.to_owned()));
        self.journal.push(Change::Created(to.to_owned()));
        Ok(())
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

    pub(super) fn before_write(&mut self, file: FileId, range: Range<u64>) -> io::Result<()> {
        self.files.get_mut(&file).map_or(Ok(()), |written| written.before_write(range))
    }

    pub(super) fn set_direct(&mut self, file: FileId, is_direct: bool) {
        self.files.entry(file).and_modify(|written| written.is_direct = is_direct);
    }

    pub(super) fn before_resize(&mut self, file: FileId, from: u64, to: u64) -> io::Result<()> {
        self.space.resize(file, from, to);
        let Some(written) = self.files.get_mut(&file) else { return Ok(()) };
        self.journal.push(Change::Resized { file, from, to });
        written.keep_from(to)
    }

    pub(super) fn before_mapping(&mut self, file: FileId) -> io::Result<()> {
        let Some(written) = self.files.get_mut(&file) else { return Ok(()) };
        written.keep_from(0).map(|()| written.is_mapped = true)
    }

    /// Keeps the file with this name, which a call is about to remove or replace. Returns its second name.
    pub(super) fn keep(&mut self, path: &Path) -> Option<PathBuf> {
        let kept = self.removed.join(self.journal.len().to_string());
        fs::create_dir_all(&self.removed).ok()?;
        // An earlier call may have failed.
        _ = fs::remove_file(&kept);
        fs::hard_link(path, &kept).ok().map(|()| kept)
    }

    /// The number of a file's names that only serve to bring it back.
    pub(super) fn kept_names(&self, file: FileId) -> u64 {
        let names = self.files.get(&file).into_iter().flat_map(|written| &written.names);
        names.filter(|name| name.starts_with(&self.removed)).count() as u64
    }

    /// A name is gone. `kept` is the result of [`Disk::keep`], which is `None` for a folder.
    pub(super) fn removed(&mut self, path: &Path, kept: Option<PathBuf>) {
        if let Some(kept) = &kept {
            self.rename_paths(&[(path, kept)]);
        }
        self.journal.push(Change::Removed { path: path.to_owned(), kept });
    }

    /// If it `has_replaced` a file, the removal of that is the change before, and survives only with this one.
    pub(super) fn moved(&mut self, from: &Path, to: &Path, has_replaced: bool) {
        self.rename_paths(&[(from, to)]);
        self.journal.push(Change::Moved { from: from.to_owned(), to: to.to_owned(), has_replaced });
    }

    pub(super) fn exchanged(&mut self, one: &Path, other: &Path) {
        self.rename_paths(&[(one, other), (other, one)]);
        self.journal.push(Change::Exchanged(one.to_owned(), other.to_owned()));
    }

    fn rename_paths(&mut self, moves: &[(&Path, &Path)]) {
        for name in self.files.values_mut().flat_map(|written| &mut written.names) {
            if let Some(new) = moves.iter().find_map(|(from, to)| Some(to.join(name.strip_prefix(from).ok()?))) {
                *name = new.components().collect();
            }
        }
    }

    fn delete(&mut self, path: &Path) {
        self.keep_names(|_, name| name != path);
        _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
    }

    fn keep_names(&mut self, is_kept: impl Fn(FileId, &Path) -> bool) {
        self.files.retain(|file, written| {
            written.names.retain(|name| is_kept(*file, name));
            !written.names.is_empty()
        });
    }

    /// Completes the sync of a part of a file. That of a folder only commits the journal.
    pub(super) fn synced(&mut self, file: FileId, range: Range<u64>, has_failed: bool) -> io::Result<()> {
        self.commit_journal();
        let known = self.length_of(file).zip(self.files.get_mut(&file));
        known.map_or(Ok(()), |(present, written)| written.synced(range, present, has_failed))
    }

    /// The write-back of a part of a file has failed outside a sync.
    pub(super) fn fail(&mut self, file: FileId, range: Range<u64>) {
        self.files.entry(file).and_modify(|written| written.fail(range));
    }

    fn commit_journal(&mut self) {
        self.commit_changes(self.journal.len());
    }

    fn commit_changes(&mut self, count: usize) {
        (self.journal_rounds, self.older_changes) = (0, 0);
        for change in Vec::from_iter(self.journal.drain(..count)) {
            match change {
                Change::Removed { kept: Some(kept), .. } => self.delete(&kept),
                Change::Resized { file, from, to } if let Some(written) = self.files.get_mut(&file) => {
                    written.commit_length(from, to)
                }
                _ => {}
            }
        }
    }

    /// Takes the names as they are for those on the medium, after somebody has changed them past this module.
    pub(super) fn adopt_names(&mut self) {
        self.commit_journal();
        self.keep_names(|file, path| fs::metadata(path).is_ok_and(|at| FileId::of(&at) == file));
        self.space.retain(|file| self.files.contains_key(&file));
    }

    pub(super) fn sync_all(&mut self, has_failed: bool) -> io::Result<()> {
        self.commit_journal();
        Vec::from_iter(self.files.keys().copied())
            .into_iter()
            .try_for_each(|file| self.synced(file, 0..u64::MAX, has_failed))
    }

    /// Takes back what was not synced. With a chance of `torn_percent`, a part of it survives.
    pub(super) fn lose_power(&mut self, draws: &mut Draws, torn_percent: u8) -> Losses {
        let is_partial = draws.below(100) < torn_percent.into();
        // The journal has the lengths of files in order with the names, so data survives only with all names.
        let has_data = is_partial && draws.below(4) > 0;
        let count = match () {
            () if has_data => self.journal.len(),
            () if is_partial => draws.below(self.journal.len() as u64 + 1) as usize,
            // XFS commits its journal only every 30 s.
            () if draws.below(4) == 0 => 0,
            () => self.older_changes,
        };
        let splits_rename = matches!(self.journal.get(count), Some(Change::Moved { has_replaced: true, .. }));
        self.commit_changes(count + usize::from(splits_rename));
        let mut losses = Losses::default();
        let lengths = Vec::from_iter(self.files.keys().filter_map(|file| Some((*file, self.length_of(*file)?))));
        let names = self.journal.iter().filter_map(|change| match change {
            Change::Removed { path, kept: Some(_) } => Some(path),
            Change::Created(path) | Change::Exchanged(_, path) | Change::Moved { to: path, .. } => {
                path.exists().then_some(path)
            }
            _ => None,
        });
        losses.of_files.extend(names.map(|path| (path.clone(), IncidentKind::LostName)));
        // The numbers of inodes differ between runs, so they must not order the draws.
        for (path, written) in SortedMap::from_iter(self.files.values_mut().map(|one| (one.path().to_owned(), one))) {
            let is_mapped = written.is_mapped;
            // This fails only if the caller has taken the file away, and then nothing is left to take back.
            if let Ok(bytes @ 1..) = written.lose_power(has_data.then_some(&mut *draws))
                && path.starts_with(&self.folder)
            {
                losses.written.extend((!is_mapped).then(|| (path.clone(), bytes)));
                losses.of_files.insert(path, IncidentKind::LostBytes(bytes));
            }
        }
        while let Some(change) = self.journal.pop() {
            self.undo(change);
        }
        for (file, before) in lengths {
            match self.length_of(file) {
                Some(after) if after == before => {}
                after => self.space.resize(file, before, after.unwrap_or(0)),
            }
        }
        losses
    }

    fn undo(&mut self, change: Change) {
        let mut rename = |from: &Path, to: &Path| {
            self.rename_paths(&[(from, to)]);
            _ = fs::rename(from, to);
        };
        match change {
            Change::Created(path) => self.delete(&path),
            Change::Exchanged(one, other) => {
                let spare = one.with_file_name(".tribunal-exchange");
                [(&one, &spare), (&other, &one), (&spare, &other)].into_iter().for_each(|(from, to)| rename(from, to));
            }
            Change::Moved { from, to, .. } | Change::Removed { path: from, kept: Some(to) } => rename(&to, &from),
            Change::Removed { path, kept: None } => _ = fs::create_dir(path),
            Change::Resized { .. } => {}
        }
    }
}
