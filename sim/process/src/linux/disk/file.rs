//! What the medium has of one file. The real file is the page cache, so only the pages that differ are kept here.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use tribunal_contract::SortedMap;

use super::for_each_page;
use crate::linux::Draws;

const PAGE: u64 = super::PAGE as u64;
/// A device writes this many bytes whole or not at all.
const SECTOR: usize = 512;

#[derive(Clone, Default)]
pub(super) struct Written {
    /// Its hard links. There is at least one.
    pub(super) names: Vec<PathBuf>,
    /// Its length on the medium.
    length: u64,
    /// By position.
    pages: SortedMap<u64, Page>,
    /// The bytes that calls have written since the last sync.
    pub(super) unsynced: u64,
    /// The rounds of write-back since it became dirty.
    pub(super) dirty_rounds: Option<u32>,
    /// Whether it can change without a system call. A page that is not kept then has only zeros on the medium.
    pub(super) is_mapped: bool,
    /// Whether its last write had `O_DIRECT`. No cache then hides from a later sync what a failed one has not saved.
    pub(super) is_direct: bool,
}

#[derive(Clone, Default)]
struct Page {
    /// Zeros at the end may be left out.
    on_medium: Vec<u8>,
    /// Whether a sync has failed to write it. It counts as clean until the next write to it.
    has_failed: bool,
}

fn page_start(position: u64) -> u64 {
    position - position % PAGE
}

fn read_page(file: &File, at: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; PAGE as usize];
    let length = file.read_at(&mut bytes, at)?;
    Ok(bytes[..length].to_vec())
}

impl Written {
    pub(super) fn synced_at(path: &Path, length: u64) -> Written {
        Written { names: vec![path.to_owned()], length, ..Written::default() }
    }

    pub(super) fn path(&self) -> &Path {
        &self.names[0]
    }

    pub(super) fn before_write(&mut self, range: Range<u64>) -> io::Result<()> {
        self.dirty_rounds.get_or_insert(0);
        self.unsynced += range.end - range.start;
        for at in (page_start(range.start)..range.end).step_by(PAGE as usize) {
            if at < self.length && !self.is_mapped && !self.pages.contains_key(&at) {
                self.pages.entry(at).or_default().on_medium = read_page(&File::open(self.path())?, at)?;
            }
            self.pages.entry(at).or_default().has_failed = false;
        }
        Ok(())
    }

    /// Keeps the pages from a position on, which a truncation or a mapping is about to change.
    pub(super) fn keep_from(&mut self, position: u64) -> io::Result<()> {
        self.dirty_rounds.get_or_insert(0);
        if self.is_mapped { Ok(()) } else { self.keep(page_start(position)..self.length) }
    }

    fn keep(&mut self, range: Range<u64>) -> io::Result<()> {
        for_each_page(&self.names[0], range, |at, bytes| {
            self.pages.entry(at).or_insert_with(|| Page { on_medium: bytes.to_vec(), has_failed: false });
        })
    }

    /// The journal has a change of its length.
    pub(super) fn commit_length(&mut self, from: u64, to: u64) {
        self.length = if to > from { to } else { self.length.min(to) };
        for (at, page) in self.pages.range_mut(page_start(to)..) {
            page.on_medium.truncate(to.saturating_sub(*at) as usize);
        }
    }

    /// The write-back of a range has failed.
    pub(super) fn fail(&mut self, range: Range<u64>) {
        // Nothing shows a later write through a mapping, so its pages stay dirty.
        let pages = self.pages.range_mut(page_start(range.start)..range.end);
        pages.for_each(|(_, page)| page.has_failed = !self.is_mapped && !self.is_direct);
    }

    /// Completes the sync of a range. `present` is the length of the real file.
    pub(super) fn synced(&mut self, range: Range<u64>, present: u64, has_failed: bool) -> io::Result<()> {
        self.length = self.length.max(range.end).min(present);
        let start = page_start(range.start);
        let end = if range.end < present { range.end.next_multiple_of(PAGE).max(start) } else { u64::MAX };
        if has_failed {
            self.fail(start..end);
        } else {
            self.pages.extract_if(start..end, |_, page| !page.has_failed || self.is_mapped).for_each(drop);
            if self.is_mapped {
                self.keep(start..end)?;
            }
        }
        self.unsynced = present - self.length;
        let is_dirty = self.is_mapped || self.length < present || self.pages.values().any(|page| !page.has_failed);
        self.dirty_rounds = is_dirty.then(|| self.dirty_rounds.filter(|_| start > 0).unwrap_or(0));
        Ok(())
    }

    /// Gives the real file the contents of the medium. With `torn`, Linux has written some dirty pages back by itself.
    /// Returns the number of written bytes that are gone.
    pub(super) fn lose_power(&mut self, torn: Option<&mut Draws>) -> io::Result<u64> {
        if self.dirty_rounds.take().is_none() && self.pages.is_empty() {
            return Ok(0);
        }
        let file = File::options().read(true).write(true).open(self.path())?;
        let present = file.metadata()?.len();
        if self.is_mapped {
            for_each_page(&self.names[0], 0..u64::MAX, |at, _| _ = self.pages.entry(at).or_default())?;
        }
        torn.map(|draws| self.write_some_pages(&file, draws)).transpose()?;
        let mut lost = if self.is_mapped { 0 } else { present.saturating_sub(self.length) };
        for (at, Page { mut on_medium, .. }) in std::mem::take(&mut self.pages) {
            on_medium.resize(if self.is_mapped { PAGE } else { self.length.saturating_sub(at).min(PAGE) } as usize, 0);
            if !on_medium.is_empty() {
                lost += read_page(&file, at)?.iter().zip(&on_medium).filter(|(new, old)| new != old).count() as u64;
                file.write_all_at(&on_medium, at)?;
            }
        }
        (self.unsynced, self.is_mapped) = (0, false);
        file.set_len(self.length).map(|()| lost)
    }

    /// Writes the first dirty pages, or scattered ones. A new block counts only once it is whole, so only an old one is torn.
    fn write_some_pages(&mut self, file: &File, draws: &mut Draws) -> io::Result<()> {
        let (is_scattered, first) = (draws.below(3) == 0, draws.below(self.pages.len() as u64 + 1));
        let allocated = self.length;
        for (index, (&at, page)) in (0..).zip(self.pages.iter_mut().filter(|(_, page)| !page.has_failed)) {
            let cached = read_page(file, at)?;
            let is_whole = if is_scattered { draws.below(2) == 0 } else { index < first };
            if is_whole && !cached.is_empty() {
                self.length = self.length.max(at + cached.len() as u64);
                page.on_medium = cached;
            } else if index == first && at < allocated {
                let written = cached.len().min(SECTOR * draws.below(PAGE / SECTOR as u64) as usize);
                page.on_medium.resize(PAGE as usize, 0);
                page.on_medium[..written].copy_from_slice(&cached[..written]);
            }
        }
        Ok(())
    }
}
