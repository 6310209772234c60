//! `/tmp`, which runs share with each other and with the user.
//!
//! A run sees the user's entries, and keeps its new ones in a folder of its own. At its end those that are no temporary files go
//! to `/tmp`, with a mark in their time of change. Later runs do not see marked entries, and any change by the user ends the mark.

use std::cell::RefCell;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use tribunal_contract::{SortedMap, SortedSet};

use super::Processes;
use super::paths::path;

pub(super) const TMP: &str = "/tmp";
/// The nanoseconds in the time of a marked file.
const MARK: u32 = 874_286_257;
/// Java's temporary files have the usual mode, and a number of at least so many digits in their names.
const RANDOM_DIGITS: usize = 15;

#[derive(Clone)]
pub(super) struct SystemTmp {
    /// The real folder of the run's own entries.
    pub(super) own: Vec<u8>,
    /// The beginnings of the names that are always the run's own, and end with it.
    private: Vec<String>,
    /// The names of the temporary files that programs have made.
    temporary: SortedSet<Vec<u8>>,
    /// The real entries that programs have named, each with whether it is marked.
    seen: RefCell<SortedMap<Vec<u8>, bool>>,
    /// Whether it is the working folder, whose files are all the user's.
    is_working_folder: bool,
    /// Whether a program has named the folder itself, so that a relative path may lead into it.
    pub(super) is_entered: bool,
    /// For each open listing, the last of the run's own entries that it has had.
    pub(super) listed: SortedMap<u64, PathBuf>,
}

fn entries(folder: &Path) -> SortedSet<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn is_marked(entry: &Path) -> bool {
    fs::symlink_metadata(entry).is_ok_and(|file| file.mtime_nsec() == i64::from(MARK))
        && entries(entry).iter().all(|inner| inner.is_symlink() || is_marked(inner))
}

/// Copies files, folders and links, over those that are there.
fn copy_and_mark(from: &Path, to: &Path) -> io::Result<()> {
    let file = fs::symlink_metadata(from)?;
    _ = fs::remove_file(to);
    match () {
        () if file.is_symlink() => return std::os::unix::fs::symlink(fs::read_link(from)?, to),
        () if file.is_file() => _ = fs::copy(from, to)?,
        () if file.is_dir() => fs::create_dir_all(to).and_then(|()| fs::set_permissions(to, file.permissions()))?,
        () => return Ok(()),
    }
    entries(from).iter().try_for_each(|inner| copy_and_mark(inner, &to.join(inner.file_name().unwrap_or_default())))?;
    File::open(to)?.set_modified(UNIX_EPOCH + Duration::new(file.mtime().max(0) as u64, MARK))
}

/// Other runs must never see an entry without its mark, so it is made elsewhere and then renamed.
fn publish(own: &Path, real: &Path) -> io::Result<()> {
    let exists = fs::symlink_metadata(real).is_ok();
    if exists && !is_marked(real) {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    let stage = Path::new(TMP).join(format!(".tribunal-{:x}", tribunal_sim::stable_hash(&own.as_os_str().as_bytes())));
    fs::create_dir(&stage)?;
    let (new, merges) = (stage.join("new"), exists && real.is_dir());
    let published = (|| {
        merges.then_some(real).into_iter().chain([own]).try_for_each(|from| copy_and_mark(from, &new))?;
        merges.then(|| fs::rename(real, stage.join("old"))).transpose()?;
        fs::rename(&new, real)
    })();
    fs::remove_dir_all(&stage).and(published)
}

impl SystemTmp {
    pub(super) fn new(own: PathBuf, private: Vec<String>) -> io::Result<SystemTmp> {
        fs::create_dir_all(&own)?;
        let (temporary, seen, is_entered, listed) = Default::default();
        let is_working_folder = std::env::current_dir().is_ok_and(|folder| folder == Path::new(TMP));
        Ok(SystemTmp {
            own: own.into_os_string().into_vec(),
            private,
            temporary,
            seen,
            is_working_folder,
            is_entered,
            listed,
        })
    }

    fn is_temporary(&self, name: &[u8]) -> bool {
        self.temporary.contains(name) || self.private.iter().any(|start| name.starts_with(start.as_bytes()))
    }

    /// Whether programs do not see the real entry with this name.
    pub(super) fn hides(&self, name: &[u8]) -> bool {
        self.is_temporary(name) || !self.is_working_folder && is_marked(&Path::new(TMP).join(path(name)))
    }

    /// The real path for one in `/tmp`. `None` if it is the same.
    pub(super) fn real_path(&self, given: &[u8]) -> Option<Vec<u8>> {
        let rest = given.strip_prefix(b"/tmp/")?;
        let name =
            rest.split(|byte| *byte == b'/').find(|name| !matches!(*name, b"" | b".")).filter(|name| *name != b"..")?;
        let (exists, mut seen) =
            (|folder: &[u8]| fs::symlink_metadata(path(folder).join(path(name))).is_ok(), self.seen.borrow_mut());
        let is_own = match seen.get(name) {
            _ if self.is_temporary(name) => true,
            Some(is_marked) => *is_marked,
            None if self.is_working_folder => false,
            None => {
                exists(&self.own) || !exists(TMP.as_bytes()) || *seen.entry(name.to_vec()).or_insert(self.hides(name))
            }
        };
        is_own.then(|| [&self.own[..], b"/", rest].concat())
    }

    /// A program makes a file or folder that must not exist yet, as the functions for temporary files do.
    pub(super) fn note_exclusive_creation(&mut self, given: &[u8], mode: u64) {
        let Some(name) = given.strip_prefix(b"/tmp/").filter(|name| !name.contains(&b'/')) else { return };
        let has_number = name.windows(RANDOM_DIGITS).any(|part| part.iter().all(u8::is_ascii_digit));
        if (mode & 0o77 == 0 || has_number) && !path(given).exists() {
            self.temporary.insert(name.to_vec());
        }
    }

    pub(super) fn own_entries(&self) -> SortedSet<PathBuf> {
        entries(&path(&self.own))
    }
}

impl Processes {
    /// Puts the files that programs have left in `/tmp` there. Returns notes for the verdict.
    pub fn keep_files_in_tmp(&self) -> Vec<String> {
        let (tmp, mut notes) = (&self.files.tmp, Vec::new());
        for own in tmp.own_entries().iter().filter(|own| !own.is_symlink() && (own.is_file() || own.is_dir())) {
            let name = own.file_name().unwrap_or_default();
            tmp.seen.borrow_mut().remove(name.as_bytes());
            if !tmp.is_temporary(name.as_bytes())
                && let Err(error) = publish(own, &Path::new(TMP).join(name))
            {
                notes.push(format!("the program's {TMP}/{} could not be kept: {error}", name.display()));
            }
        }
        for (name, _) in tmp.seen.borrow().iter().filter(|(_, is_marked)| **is_marked) {
            let name = String::from_utf8_lossy(name);
            notes.push(format!(
                "the program did not see {TMP}/{name}, which an earlier run has left; `touch` it to make it visible"
            ));
        }
        notes
    }
}
