//! Opening and naming files. They are real, but some have other paths than programs see.

use std::fs;
use std::io;

use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileTypeExt, MetadataExt, chown};
use std::path::{Path, PathBuf};

use libc::{O_CREAT, O_DIRECTORY, O_TMPFILE};
use tribunal_contract::SortedSet;

use super::Halt::{self, Fails};
use super::metadata::Inodes;
use super::{Arguments, Buffer, FileId, Reply};
use crate::linux::checkpoint::Relocation;
use crate::linux::objects::Kind;
use crate::linux::paths::{below, path};
use crate::linux::system_tmp::{SystemTmp, TMP};
use crate::linux::{Id, Processes};
use crate::{Settings, TEMPORARY, WORKING};

/// Each run has its own, because runs with one seed give their semaphores the same random names.
const SHARED_MEMORY: &str = "/dev/shm";

#[derive(Clone)]
pub(in crate::linux) struct Files {
    /// The real folder that programs see as [`TEMPORARY`].
    temporary: Vec<u8>,
    /// The real folder for generated files.
    private: Vec<u8>,
    /// The real folder that they see as [`SHARED_MEMORY`].
    shared: Vec<u8>,
    pub(super) shared_id: FileId,
    pub(in crate::linux) tmp: SystemTmp,
    /// The real folder that they see as [`WORKING`], if any.
    pub(in crate::linux) working: Option<Vec<u8>>,
    /// The user and the group of this process.
    pub(super) owner: (u32, u32),
    pub(in crate::linux) inodes: Inodes,
    /// Whether the run has made a FIFO. Until then, no file needs a look before it is opened.
    has_fifos: bool,
    pub(in crate::linux) read: SortedSet<Vec<u8>>,
    /// The first file outside the temporary folder that was opened for writing.
    pub(super) first_shared: Option<PathBuf>,
    /// All paths there that programs have changed, if checkpoints put them back.
    pub(in crate::linux) changed_outside: SortedSet<PathBuf>,
}

impl Files {
    pub(in crate::linux) fn new(settings: &Settings) -> io::Result<Files> {
        let temporary = fs::canonicalize(&settings.temporary)?;
        let made = fs::metadata(&temporary).and_then(|folder| folder.created().or(folder.modified()))?;
        let private = temporary.join(".tribunal");
        let shared = private.join(".shm");
        fs::create_dir_all(&shared)?;
        let working = std::env::current_dir().ok().filter(|folder| settings.is_portable && folder.parent().is_some());
        Ok(Files {
            tmp: SystemTmp::new(private.join("tmp"), settings.private_names.clone())?,
            working: working.map(|folder| folder.into_os_string().into_vec()),
            owner: fs::metadata(&shared).map(|folder| (folder.uid(), folder.gid()))?,
            temporary: temporary.into_os_string().into_vec(),
            private: private.into_os_string().into_vec(),
            shared_id: FileId::of(&fs::metadata(&shared)?),
            shared: shared.into_os_string().into_vec(),
            inodes: Inodes::new(
                made.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_nanos() as u64,
                settings.is_for_snapshot,
            ),
            has_fifos: false,
            read: SortedSet::new(),
            first_shared: None,
            changed_outside: SortedSet::new(),
        })
    }

    pub(in crate::linux) fn relocate(&mut self, to: &Relocation) {
        let mut read = Vec::from_iter(std::mem::take(&mut self.read));
        let folders = [&mut self.temporary, &mut self.private, &mut self.shared, &mut self.tmp.own];
        read.iter_mut().chain(folders).for_each(|path| to.change_bytes(path));
        self.read.extend(read);
        to.change_file(&mut self.shared_id);
        self.inodes.relocate(to);
    }

    pub(super) fn give_to(&self, user: u32) -> io::Result<()> {
        [&self.temporary, &self.private, &self.shared, &self.tmp.own]
            .into_iter()
            .try_for_each(|own| chown(path(own), Some(user), None))
    }

    /// The real temporary folder, and a folder with this name that programs do not use.
    pub(in crate::linux) fn folders(&self, name: &str) -> (PathBuf, PathBuf) {
        (path(&self.temporary), path(&self.private).join(format!(".{name}")))
    }

    /// Whether a real path stands for a file that Linux keeps in memory, such as one in `/dev/shm` or `/proc`.
    pub(super) fn is_in_memory(&self, real: &Path) -> bool {
        below(real.as_os_str().as_bytes(), &self.private).is_some_and(|rest| rest.starts_with(b"/."))
    }

    /// The real path of a temporary file.
    pub(in crate::linux) fn temporary_path(&self, given: &[u8]) -> Option<Vec<u8>> {
        // `mkdir -p` and others walk down from the root, one name at a time.
        if let Some(rest) = below(given.strip_prefix(b"/").unwrap_or(given), &TEMPORARY.as_bytes()[1..]) {
            return Some([&self.temporary, rest].concat());
        }
        if let Some(rest) = below(given, SHARED_MEMORY.as_bytes()) {
            return Some([&self.shared, rest].concat());
        }
        self.tmp.real_path(given)
    }

    /// The path that programs see for a real one.
    pub(in crate::linux) fn visible_path(&self, real: &[u8]) -> Vec<u8> {
        let folders = [(&self.shared, SHARED_MEMORY), (&self.tmp.own, TMP), (&self.temporary, TEMPORARY)];
        let visible = folders
            .into_iter()
            .chain(self.working.as_ref().map(|folder| (folder, WORKING)))
            .find_map(|(folder, name)| Some([name.as_bytes(), below(real, folder)?].concat()));
        visible.unwrap_or_else(|| real.to_vec())
    }

    /// Writes a file that stands for another. Returns its path.
    pub(in crate::linux) fn generate(&mut self, name: &str, text: &str) -> Option<Vec<u8>> {
        let file = [&self.private[..], b"/.", name.replace('/', "-").as_bytes()].concat();
        // Another program may still be reading the last version.
        _ = fs::remove_file(path(&file));
        fs::write(path(&file), text).ok()?;
        self.inodes.note_new_at(&path(&file));
        Some(file)
    }

    /// Makes a folder that stands for `/proc` or `/proc/PID/task` in a listing. Returns its path.
    pub(in crate::linux) fn generate_list(&mut self, name: &str, ids: impl Iterator<Item = Id>) -> io::Result<Vec<u8>> {
        let folder = [&self.private[..], b"/.", name.as_bytes()].concat();
        _ = fs::remove_dir_all(path(&folder));
        for new in std::iter::once(path(&folder)).chain(ids.map(|id| path(&folder).join(id.to_string()))) {
            fs::create_dir(&new)?;
            self.inodes.note_new_at(&new);
        }
        Ok(folder)
    }

    fn is_special(&self, real: &[u8]) -> bool {
        [&self.temporary[..], b"/dev", b"/proc", b"/sys"].iter().any(|folder| below(real, folder).is_some())
    }

    pub(in crate::linux) fn note_read(&mut self, real: &[u8]) {
        if !self.is_special(real) {
            self.read.insert(real.to_vec());
        }
    }
}

/// The descriptor that a path such as `/dev/stderr` names.
fn named_descriptor(given: &[u8]) -> Option<i32> {
    let given = str::from_utf8(given).ok()?;
    let standard = ["/dev/stdin", "/dev/stdout", "/dev/stderr"].iter().position(|name| *name == given);
    let numbered =
        ["/dev/fd/", "/proc/self/fd/", "/proc/thread-self/fd/"].iter().find_map(|start| given.strip_prefix(start));
    standard.map(|fd| fd as i32).or_else(|| numbered?.parse().ok())
}

impl Processes {
    pub(super) fn load_path(&mut self, address: u64) -> Result<Vec<u8>, Halt> {
        let given = self.thread().tracee.read_string(address).ok_or(Fails(libc::EFAULT))?;
        self.record_input(address, &[&given[..], &[0]].concat());
        self.call().subject.clone_from(&given);
        self.call().is_free = true;
        self.files.tmp.is_entered |= matches!(&given[..], b"/tmp" | b"/tmp/" | b"tmp");
        if !self.files.tmp.is_entered || given.first().is_none_or(|first| *first == b'/') {
            return Ok(given);
        }
        let registers = self.call().registers;
        let folder =
            match (registers.number(), registers.arguments().iter().position(|argument| *argument == address)) {
                (libc::SYS_symlink | libc::SYS_symlinkat, Some(0)) | (_, None) => return Ok(given),
                (libc::SYS_inotify_add_watch | libc::SYS_link | libc::SYS_rename | libc::SYS_symlink, _)
                | (_, Some(0)) => libc::AT_FDCWD as u64,
                (_, Some(place)) => registers.arguments()[place - 1],
            };
        Ok(if self.is_tmp(folder) { [b"/tmp/", &given[..]].concat() } else { given })
    }

    pub(super) fn is_tmp(&mut self, folder: u64) -> bool {
        self.files.tmp.is_entered
            && fs::read_link(self.seen_from_here(folder, &[])).is_ok_and(|real| real == Path::new(TMP))
    }

    /// The address of the real path for a given one, which is at `address`, and that path.
    pub(super) fn translate(&mut self, (address, given): (u64, Vec<u8>), slot: usize) -> Result<(u64, Vec<u8>), Halt> {
        Ok(self.real_path(&given)?.map_or((address, given), |real| (self.page.put(slot, &real), real)))
    }

    pub(super) fn load_real_path(&mut self, address: u64, slot: usize) -> Result<(u64, Vec<u8>), Halt> {
        let given = if address == 0 { Vec::new() } else { self.load_path(address)? };
        self.translate((address, given), slot)
    }

    /// The arguments of the current call, with the paths at these places translated.
    pub(super) fn with_real_paths(&mut self, places: &[usize]) -> Result<Arguments, Halt> {
        let mut arguments = self.call().registers.arguments();
        for (slot, &place) in places.iter().enumerate() {
            arguments[place] = self.load_real_path(arguments[place], slot)?.0;
        }
        Ok(arguments)
    }

    pub(super) fn pass_with_paths(&mut self, places: &[usize]) -> Reply {
        let (number, arguments) = (self.call().registers.number(), self.with_real_paths(places)?);
        self.inject(number, arguments)
    }

    /// The current call is about to change what a real path names, or with `follows_link` what that points to.
    pub(super) fn before_change(&mut self, folder: u64, real: &[u8], follows_link: bool) -> Result<(), Halt> {
        if self.outside_files.is_none() && self.tree().private_root.is_none() {
            return Ok(());
        }
        let named = self.seen_from_here(folder, real);
        let in_parent = || Some(fs::canonicalize(named.parent()?).ok()?.join(named.file_name()?));
        let whole = follows_link.then(|| fs::canonicalize(&named).ok()).flatten().or_else(in_parent);
        let Some(whole) = whole.filter(|whole| !self.files.is_special(whole.as_os_str().as_bytes())) else {
            return Ok(());
        };
        if self.tree().private_root.as_ref().is_some_and(|root| !root.allows_change(&whole)) {
            return Err(Fails(libc::EACCES));
        }
        self.save_outside_file(&whole);
        Ok(())
    }

    /// A call that removes or renames, or one that `adds_name` and removes none.
    pub(super) fn change_names(&mut self, places: &[usize], adds_name: bool) -> Reply {
        let (arguments, mut names) = (self.call().registers.arguments(), Vec::new());
        for &place in places {
            names.push((folder_of(arguments, places, place), self.load_real_path(arguments[place], 0)?.1));
        }
        for (folder, real) in &names[if adds_name { names.len() - 1 } else { 0 }..] {
            self.before_change(*folder, real, false)?;
        }
        let on_disk = Vec::from_iter(names.iter().filter_map(|(folder, real)| self.path_on_disk(*folder, real)));
        let result = self.change_names_on_disk(places, &on_disk, adds_name)?;
        for (folder, real) in names {
            self.touch_parent(folder, &real);
        }
        Ok(result)
    }

    /// A call that makes a link or a special file. Its name is at the last of these places.
    pub(super) fn make_file(&mut self, places: &[usize]) -> Reply {
        self.change_names(places, true)?;
        let (arguments, place) = (self.call().registers.arguments(), places[places.len() - 1]);
        let (_, real) = self.load_real_path(arguments[place], 0)?;
        let new = self.seen_from_here(folder_of(arguments, places, place), &real);
        if let Ok(file) = fs::symlink_metadata(new) {
            self.files.inodes.note_new(FileId::of(&file));
            self.files.has_fifos |= file.file_type().is_fifo();
        }
        Ok(0)
    }

    /// The simulated object that a path such as `/dev/stderr` names.
    pub(super) fn named_object(&mut self, given: &[u8]) -> Option<u64> {
        self.simulated(named_descriptor(given)?)
    }

    /// The present name of the file that a path such as `/dev/fd/3` opens again.
    fn reopened(&mut self, given: &[u8]) -> Option<Vec<u8>> {
        let fd = named_descriptor(given).filter(|fd| self.file_on_disk(*fd).is_some())?;
        let name = fs::read_link(self.seen_from_here(fd as u64, &[])).ok().filter(|name| name.exists())?;
        Some(name.as_os_str().as_bytes().to_vec())
    }

    pub(in crate::linux) fn open(&mut self, folder: u64, address: u64, flags: i32, mode: u64) -> Reply {
        let given = self.load_path(address)?;
        if flags & O_CREAT != 0 && flags & libc::O_EXCL != 0 {
            self.files.tmp.note_exclusive_creation(&given, mode);
        }
        if given.rsplit(|byte| *byte == b'/').next().is_some_and(|name| name.starts_with(b"libtsan.so.")) {
            return Err(self.unsupported("loads ThreadSanitizer"));
        }
        let in_cache = (flags & libc::O_ACCMODE != libc::O_RDONLY).then(|| self.path_in_cache(&given, true)).flatten();
        let (mut address, real) = match in_cache {
            Some(own) => (self.page.put(0, &own), own),
            None => self.translate((address, given.clone()), 0)?,
        };
        // Images of servers link their log files to `/dev/stdout`.
        let linked = |p: &mut Processes| {
            let writes = flags & libc::O_ACCMODE != libc::O_RDONLY && !p.is_sealed();
            let target = writes.then(|| fs::read_link(p.seen_from_here(folder, &real)).ok())??;
            p.named_object(target.as_os_str().as_bytes())
        };
        if let Some(object) = self.named_object(&given).or_else(|| linked(self)) {
            self.objects[object].references += 1;
            return self.open_existing(object, flags);
        }
        if matches!(&given[..], b"/proc" | b"/proc/") {
            let running = self.processes.iter().filter(|(_, process)| process.status.is_none()).map(|(id, _)| *id);
            address = self.page.put(0, &self.files.generate_list("proc", running)?);
        }
        let mut is_new = flags & O_TMPFILE == O_TMPFILE;
        if flags & O_CREAT != 0 || self.files.has_fifos && flags & (libc::O_PATH | O_DIRECTORY) == 0 {
            match fs::metadata(self.seen_from_here(folder, &real)) {
                Ok(file) if file.file_type().is_fifo() && self.files.has_fifos => {
                    return self.open_fifo(FileId::of(&file), flags);
                }
                Ok(_) => {}
                Err(_) => is_new = true,
            }
        }
        if flags & (libc::O_ACCMODE | O_CREAT | libc::O_TRUNC) != 0 && flags & O_TMPFILE != O_TMPFILE {
            self.before_change(folder, &real, true)?;
        }
        let reopened = self.reopened(&given);
        let whole = self.path_on_disk(folder, reopened.as_ref().unwrap_or(&real));
        let (fd, on_disk) =
            self.open_on_disk(whole, flags, (libc::SYS_openat, [folder, address, flags as u64, mode, 0, 0]))?;
        let written = self.note_opened(fd, &real, flags, is_new);
        if is_new && flags & O_CREAT != 0 {
            self.touch_parent(folder, &real);
        }
        let is_random = matches!(&given[..], b"/dev/random" | b"/dev/urandom");
        let syncs_writes = flags & libc::O_DSYNC != 0 && self.is_stored(fd as i32);
        let file = Kind::File { path: given, written, on_disk, syncs_writes };
        let object = self.objects.add(if is_random { Kind::Random } else { file });
        self.bind_descriptor(fd, object, flags)
    }

    /// Notes what opening a file has done to it, or that the run reads it. Returns the file if it is new or open for writing.
    fn note_opened(&mut self, fd: u64, real: &[u8], flags: i32, is_new: bool) -> Option<FileId> {
        if flags & libc::O_ACCMODE == libc::O_RDONLY && !is_new {
            if flags & O_DIRECTORY == 0 {
                let absolute = if real.starts_with(b"/") {
                    path(real)
                } else {
                    fs::read_link(self.seen_from_here(fd, &[])).ok()?
                };
                self.files.note_read(absolute.as_os_str().as_bytes());
            }
            return None;
        }
        if self.files.first_shared.is_none()
            && !self.files.is_special(real)
            && flags & O_TMPFILE != O_TMPFILE
            && !self.is_sealed()
        {
            let whole = fs::read_link(self.seen_from_here(fd, &[])).ok();
            self.files.first_shared = whole.filter(|whole| !self.files.is_special(whole.as_os_str().as_bytes()));
        }
        let (file, now) = (FileId::of(&fs::metadata(self.seen_from_here(fd, &[])).ok()?), self.wall_clock());
        if is_new {
            self.files.inodes.note_new(file);
        }
        if is_new || flags & libc::O_TRUNC != 0 {
            self.files.inodes.set_modified(file, now);
        }
        Some(file)
    }

    pub(in crate::linux) fn mkdir(&mut self, folder: u64, address: u64, mode: u64) -> Reply {
        let given = self.load_path(address)?;
        self.files.tmp.note_exclusive_creation(&given, mode);
        let (address, real) = self.translate((address, given), 0)?;
        if !self.seen_from_here(folder, &real).exists() {
            self.before_change(folder, &real, false)?;
        }
        let whole = self.path_on_disk(folder, &real);
        self.open_on_disk(whole, O_CREAT | libc::O_EXCL, (libc::SYS_mkdirat, [folder, address, mode, 0, 0, 0]))?;
        let new = self.seen_from_here(folder, &real);
        self.files.inodes.note_new_at(&new);
        self.touch_parent(folder, &real);
        Ok(0)
    }

    /// What a real symbolic link points to, as programs see it.
    fn link_target(&mut self, link: &Path) -> Result<Vec<u8>, Halt> {
        let (target, host) = (fs::read_link(link)?, self.tree().host);
        let outer = self.visible_path(host, target.as_os_str().as_bytes());
        Ok(self.tree().private_root.iter().fold(outer, |outer, root| root.visible(outer)))
    }

    pub(in crate::linux) fn getcwd(&mut self, to: u64, length: u64) -> Reply {
        let link = self.seen_from_here(libc::AT_FDCWD as u64, &[]);
        let folder = [self.link_target(&link)?, vec![0]].concat();
        let stored = if folder.len() as u64 > length {
            Err(Fails(libc::ERANGE))
        } else {
            self.scatter(&[(to, length)], &folder)
        };
        self.free(stored)
    }

    pub(in crate::linux) fn readlink(&mut self, folder: u64, address: u64, to: Buffer) -> Reply {
        let given = self.load_path(address)?;
        let target = match &given[..] {
            b"/proc/self" => self.thread().process.to_string().into_bytes(),
            _ => {
                let real = self.real_path(&given)?.unwrap_or(given);
                let link = self.seen_from_here(folder, &real);
                self.link_target(&link)?
            }
        };
        self.scatter(&[to], &target)
    }
}

/// The folder of the path at one of these places: the argument before it, unless that is a path too.
fn folder_of(arguments: Arguments, places: &[usize], place: usize) -> u64 {
    match place.checked_sub(1) {
        Some(before) if !places.contains(&before) => arguments[before],
        _ => libc::AT_FDCWD as u64,
    }
}
