//! The folder in which runs share their images. Only speed depends on it, so an error of a file means a normal start.
//!
//! An image has the pages, the arguments of the calls, an index in JSON, and then three words: the lengths of the arguments and of
//! the index, and a hash of both. It is used only by the build that has written it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::memory::{Memory, Piece};
use super::{Calls, Step};
use crate::linux::Id;
use crate::linux::tracee::Tracee;

/// The bytes of all images in a folder, and of the pages of one.
const MOST_BYTES: (u64, u64) = (3 << 30, 1 << 30);
const MOST_STEPS: usize = 300_000;
/// The number of times that the image of a start is replaced before that start gets none.
const MOST_REPLACEMENTS: u32 = 4;
const IMAGE: &str = "image";

/// The vector registers of each thread.
type Threads = Vec<(Id, Vec<u64>)>;

pub(super) struct Image {
    pub(super) file: File,
    pub(super) calls: Calls,
    pub(super) pieces: Vec<Piece>,
    pub(super) threads: Threads,
}

pub(super) enum Found {
    Image(Image),
    Wanted { most_steps: usize },
}

/// What earlier runs have learned of a start.
#[derive(Default, Serialize, Deserialize)]
struct History {
    most_steps: Option<usize>,
    /// The uses of its image, less the runs that it did not fit.
    credit: u32,
    replacements: u32,
}

/// The files of one start.
pub(super) struct Entry {
    key: u64,
    history: PathBuf,
}

impl Entry {
    pub(super) fn new(folder: &Path, key: u64) -> Entry {
        Entry { key, history: folder.join(format!("{key:016x}.json")) }
    }

    fn image(&self) -> PathBuf {
        self.history.with_extension(IMAGE)
    }

    fn history(&self) -> Option<History> {
        serde_json::from_slice(&fs::read(&self.history).ok()?).ok()
    }

    fn update(&self, change: impl FnOnce(&mut History)) {
        let mut history = self.history().unwrap_or_default();
        change(&mut history);
        _ = fs::write(&self.history, serde_json::to_vec(&history).unwrap_or_default());
    }

    /// A start that is not expected to repeat gets its image only once it has.
    pub(super) fn look(&self, is_expected_again: bool) -> Option<Found> {
        if let Some(image) = self.read() {
            return Some(Found::Image(image));
        }
        let Some(history) = self.history().or(is_expected_again.then(History::default)) else {
            self.update(|_| {});
            return None;
        };
        let most_steps = history.most_steps.unwrap_or(MOST_STEPS);
        (most_steps > 0 && history.replacements <= MOST_REPLACEMENTS).then_some(Found::Wanted { most_steps })
    }

    /// Has the next recording end after so many steps.
    pub(super) fn limit(&self, steps: usize) {
        self.update(|history| history.most_steps = Some(steps));
    }

    pub(super) fn note_use(&self) {
        self.update(|history| history.credit = (history.credit + 1).min(2));
    }

    /// One unusual run leaves a useful image alone. Otherwise the image is made anew, as a file may have changed. If that one does
    /// not fit either, the next ends where the runs differ. Returns the key.
    pub(super) fn note_unfit(&self, equal_steps: usize) -> u64 {
        self.update(|history| match history.credit.checked_sub(1) {
            Some(rest) => history.credit = rest,
            None if fs::remove_file(self.image()).is_ok() => {
                history.most_steps = (history.replacements > 0).then_some(equal_steps).or(history.most_steps);
                history.replacements += 1;
            }
            None => {}
        });
        self.key
    }

    fn read(&self) -> Option<Image> {
        let (file, mut words) = (File::open(self.image()).ok()?, [[0; 8]; 3]);
        let end = file.metadata().ok()?.len().checked_sub(size_of_val(&words) as u64)?;
        file.read_exact_at(words.as_flattened_mut(), end).ok()?;
        let [arguments, index, hash] = words.map(u64::from_le_bytes);
        let start = end.checked_sub(index)?.checked_sub(arguments)?;
        let mut bytes = vec![0; (end - start) as usize];
        file.read_exact_at(&mut bytes, start).ok().filter(|()| XxHash3_64::oneshot(&bytes) == hash)?;
        let (steps, pieces, threads): (Vec<Step>, _, _) = serde_json::from_slice(&bytes[arguments as usize..]).ok()?;
        _ = file.set_modified(SystemTime::now());
        Some(Image { file, calls: Calls { steps, bytes }, pieces, threads })
    }

    pub(super) fn save(&self, Calls { steps, mut bytes }: Calls, threads: Threads, leader: Tracee) -> io::Result<()> {
        let unfinished = self.history.with_extension(format!("{}.{IMAGE}", leader.0));
        let saved = File::options().write(true).create_new(true).mode(0o600).open(&unfinished).and_then(|mut file| {
            let (pieces, arguments) = (Memory::of(leader)?.save(&mut file, MOST_BYTES.1)?, bytes.len());
            serde_json::to_writer(&mut bytes, &(steps, pieces, threads))?;
            let words = [arguments as u64, (bytes.len() - arguments) as u64, XxHash3_64::oneshot(&bytes)];
            bytes.extend(words.map(u64::to_le_bytes).as_flattened());
            file.write_all(&bytes)?;
            fs::rename(&unfinished, self.image())
        });
        _ = fs::remove_file(unfinished);
        self.remove_least_used();
        saved
    }

    fn remove_least_used(&self) -> Option<()> {
        let mut images = Vec::from_iter(fs::read_dir(self.history.parent()?).ok()?.filter_map(|entry| {
            let path = entry.ok()?.path();
            let file = path.metadata().ok().filter(|_| path.extension().is_some_and(|ending| ending == IMAGE))?;
            Some((file.modified().ok()?, file.len(), path))
        }));
        images.sort_unstable();
        let mut total = 0;
        for (_, length, path) in images.into_iter().rev() {
            total += length;
            if total > MOST_BYTES.0 {
                _ = fs::remove_file(path);
            }
        }
        Some(())
    }
}
