//! The disk of a broker, with what a recording needs of it.
//!
//! Most of what a broker reads, it has written itself, and a replay writes it again. So a recording keeps only what was
//! read from files as they were before it began.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use bytes::{Bytes, BytesMut};
use tribunal_contract::{Disk, DiskError, FileId, SortedMap, SyncOp};
use tribunal_host::Files;

use super::answers::Answers;
use super::originals::Originals;

/// The files of a broker. Recorded, they also have a tape; in a replay there is only the tape.
pub(crate) struct Storage {
    files: Option<Files>,
    pub(super) tape: Option<Tape>,
}

/// What a recording knows of a disk.
pub(super) struct Tape {
    pub(super) answers: Answers,
    /// The files that the recording knows, by name. A name without an entry belongs to a file from before.
    names: SortedMap<String, File>,
    open: HashMap<FileId, File>,
    /// `None` while the disk is recorded.
    originals: Option<Originals>,
}

type File = Rc<RefCell<Contents>>;

/// What a file has in it.
#[derive(Default)]
struct Contents {
    /// The bytes up to here are from before the recording, or unknown.
    old: u64,
    /// In a replay, the pieces after them, each with its position.
    pieces: Vec<(u64, Bytes)>,
}

impl Contents {
    /// Forgets what was in the file, because the disk does not say what it has done to it.
    fn doubt(&mut self) {
        *self = Contents { old: u64::MAX, pieces: Vec::new() };
    }

    fn truncate(&mut self, len: u64) {
        self.old = self.old.min(len);
        self.pieces.retain_mut(|(position, piece)| {
            piece.truncate(len.saturating_sub(*position) as usize);
            !piece.is_empty()
        });
    }

    fn read(&self, position: u64, len: usize) -> Bytes {
        let first = self.pieces.partition_point(|(start, piece)| start + piece.len() as u64 <= position);
        let end = self.pieces.last().map_or(0, |(start, piece)| start + piece.len() as u64);
        let len = len.min(end.saturating_sub(position) as usize);
        let mut found = BytesMut::new();
        for (start, piece) in &self.pieces[first..] {
            let piece = piece.slice(position.saturating_sub(*start) as usize..);
            let missing = len - found.len();
            if found.is_empty() && piece.len() >= missing {
                return piece.slice(..missing);
            }
            found.reserve(missing);
            found.extend_from_slice(&piece[..piece.len().min(missing)]);
            if found.len() == len {
                break;
            }
        }
        found.freeze()
    }
}

impl Tape {
    pub(super) fn new(answers: Answers, originals: Option<Originals>) -> Tape {
        Tape { answers, names: SortedMap::new(), open: HashMap::new(), originals }
    }

    /// Takes the names of a file, or of a folder with everything in it.
    fn take_names(&mut self, path: &str) -> Vec<(String, File)> {
        let within = |name: &str| name.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let near = self.names.range(path.to_owned()..).take_while(|(name, _)| name.starts_with(path));
        let names: Vec<String> = near.map(|(name, _)| name.clone()).filter(|name| within(name)).collect();
        names.into_iter().filter_map(|name| self.names.remove_entry(&name)).collect()
    }
}

impl Storage {
    /// Files that nobody records.
    pub(crate) fn new(files: Files) -> Storage {
        Storage { files: Some(files), tape: None }
    }

    /// Files that are recorded from now on.
    pub(crate) fn recorded(files: Files) -> Storage {
        Storage { files: Some(files), tape: Some(Tape::new(Answers::recorded(), None)) }
    }

    /// Forgets the recording.
    pub(crate) fn stop_recording(&mut self) {
        self.tape = None;
    }

    /// What a recording has of the effects on the disk. `None` if nobody records.
    pub(crate) fn answers(&mut self) -> Option<&mut Answers> {
        self.tape.as_mut().map(|tape| &mut tape.answers)
    }

    /// The disk of a replay.
    pub(super) fn replayed(tape: Tape) -> Storage {
        Storage { files: None, tape: Some(tape) }
    }

    /// Takes from the disk what a power loss may take.
    pub(crate) fn lose_power(&mut self) {
        self.files.iter_mut().for_each(Files::lose_power);
    }

    /// The real files. A replay has none.
    pub(crate) fn files(&mut self) -> Option<&mut Files> {
        self.files.as_mut()
    }

    /// Asks the files, or the recording.
    fn ask<T: super::fields::Field>(
        &mut self,
        name: &'static str,
        effect: &(impl std::hash::Hash + std::fmt::Debug),
        ask: impl FnOnce(&mut Files) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let files = &mut self.files;
        let asked = || files.as_mut().map_or(Err(DiskError::Io), ask);
        match &mut self.tape {
            None => asked(),
            Some(tape) => {
                tape.answers.note(name, effect);
                tape.answers.pass(Err(DiskError::Io), asked)
            }
        }
    }

    /// Changes what the recording knows of an open file.
    fn learn(&mut self, file: FileId, change: impl FnOnce(&mut Contents)) {
        if let Some(known) = self.tape.as_ref().and_then(|tape| tape.open.get(&file)) {
            change(&mut known.borrow_mut());
        }
    }
}

impl Disk for Storage {
    fn open(&mut self, path: &str) -> Result<FileId, DiskError> {
        let (file, old) = self.ask("open", &path, |files| {
            let file = files.open(path)?;
            Ok((file, files.len(file)?))
        })?;
        if let Some(tape) = &mut self.tape {
            let from_before = || Rc::new(RefCell::new(Contents { old, pieces: Vec::new() }));
            let known = tape.names.entry(path.to_owned()).or_insert_with(from_before).clone();
            tape.open.insert(file, known);
        }
        Ok(file)
    }

    fn create(&mut self, path: &str) -> Result<FileId, DiskError> {
        let file = self.ask("create", &path, |files| files.create(path))?;
        if let Some(tape) = &mut self.tape {
            tape.take_names(path);
            let known = File::default();
            tape.names.insert(path.to_owned(), known.clone());
            tape.open.insert(file, known);
        }
        Ok(file)
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        self.ask("len", &file, |files| files.len(file))
    }

    fn append(&mut self, file: FileId, data: Bytes) -> Result<u64, DiskError> {
        let appended = self.ask("append", &(file, &data), |files| files.append(file, data.clone()));
        let originals = self.tape.as_ref().and_then(|tape| tape.originals.clone());
        self.learn(file, |known| match (appended, originals) {
            (Ok(position), Some(originals)) => {
                originals.split(data, |at, piece| known.pieces.push((position + at as u64, piece)));
            }
            (Ok(_), None) => {}
            (Err(_), _) => known.doubt(),
        });
        appended
    }

    fn read(&mut self, file: FileId, position: u64, len: usize) -> Result<Bytes, DiskError> {
        let is_known = |tape: &Tape| tape.open.get(&file).is_some_and(|known| known.borrow().old <= position);
        if !self.tape.as_ref().is_some_and(is_known) {
            return self.ask("read", &(file, position, len), |files| files.read(file, position, len));
        }
        let mut read = Bytes::new();
        self.ask("read", &(file, position, len), |files| {
            read = files.read(file, position, len)?;
            Ok(())
        })?;
        if self.files.is_none() {
            self.learn(file, |known| read = known.read(position, len));
        }
        Ok(read)
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        let truncated = self.ask("truncate", &(file, len), |files| files.truncate(file, len));
        self.learn(file, |known| match truncated {
            Ok(()) => known.truncate(len),
            Err(_) => known.doubt(),
        });
        truncated
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.ask("rename", &(from, to), |files| files.rename(from, to))?;
        if let Some(tape) = &mut self.tape {
            let moved = tape.take_names(from);
            tape.take_names(to);
            let renamed = moved.into_iter().map(|(name, file)| (format!("{to}{}", &name[from.len()..]), file));
            tape.names.extend(renamed);
        }
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        let removed = self.ask("remove", &path, |files| files.remove(path));
        if let Some(tape) = &mut self.tape {
            tape.take_names(path);
        }
        removed
    }

    fn list(&mut self, dir: &str) -> Result<Vec<String>, DiskError> {
        self.ask("list", &dir, |files| files.list(dir))
    }

    fn close(&mut self, file: FileId) {
        if let Some(tape) = &mut self.tape {
            tape.answers.note("close", &file);
            tape.open.remove(&file);
        }
        self.files.iter_mut().for_each(|files| files.close(file));
    }

    fn sync(&mut self, file: FileId, op: SyncOp) {
        self.tape.iter_mut().for_each(|tape| tape.answers.note("sync", &(file, op)));
        self.files.iter_mut().for_each(|files| files.sync(file, op));
    }

    fn sync_dir(&mut self, dir: &str, op: SyncOp) {
        self.tape.iter_mut().for_each(|tape| tape.answers.note("sync of the folder", &(dir, op)));
        self.files.iter_mut().for_each(|files| files.sync_dir(dir, op));
    }
}
