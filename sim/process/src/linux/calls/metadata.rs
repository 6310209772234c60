//! What programs learn about files. Inode numbers, times and the order of names come from the run.

use std::fs::{self, Metadata};
use std::hash::Hasher;
use std::mem::offset_of;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use libc::{stat, statfs64};
use tribunal_contract::SortedMap;

use super::Halt::{self, Fails};
use super::time::{SECOND, split};
use super::{Reply, set, word};
use crate::linux::Processes;
use crate::linux::checkpoint::Relocation;
use crate::linux::objects::Family;
use crate::linux::paths::{below, path};

/// The time of every file from before the run, for programs on a sealed host: 1 January 2020.
const INSTALLED: u64 = 1_577_836_800 * SECOND;

/// A real file: its device and its inode number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::linux) struct FileId(u64, u64);

impl FileId {
    pub(in crate::linux) fn of(file: &Metadata) -> FileId {
        FileId(file.dev(), file.ino())
    }
}

/// What programs see of a file.
#[derive(Clone)]
struct Inode {
    number: u64,
    /// The wall clock at its last change. `None` until that is known.
    modified: Option<u64>,
    /// The time of its last access, if a program has set that.
    accessed: Option<u64>,
}

#[derive(Clone)]
pub(in crate::linux) struct Inodes {
    all: SortedMap<FileId, Inode>,
    pub(in crate::linux) last: u64,
    /// The real time, in nanoseconds, from which files count as made by the run.
    began: u64,
}

impl Inodes {
    pub(super) fn new(began: u64, is_for_snapshot: bool) -> Inodes {
        Inodes { all: SortedMap::new(), last: u64::from(is_for_snapshot) << 30, began }
    }

    pub(super) fn relocate(&mut self, to: &Relocation) {
        to.change_keys(&mut self.all);
    }

    fn get(&mut self, file: FileId) -> &mut Inode {
        self.all.entry(file).or_insert_with(|| {
            self.last += 1;
            Inode { number: self.last, modified: None, accessed: None }
        })
    }

    /// Whether a file is unchanged since before the run.
    pub(in crate::linux) fn is_older(&self, file: &Metadata) -> bool {
        file.ctime() as u64 * SECOND + (file.ctime_nsec() as u64) < self.began
    }

    pub(super) fn set_modified(&mut self, file: FileId, now: u64) {
        self.get(file).modified = Some(now);
    }

    /// Gives a new file a new number. Whether Linux reuses that of a deleted file depends on other processes.
    pub(super) fn note_new(&mut self, file: FileId) {
        self.all.remove(&file);
    }

    pub(in crate::linux) fn note_new_at(&mut self, path: &Path) {
        if let Ok(file) = fs::symlink_metadata(path) {
            self.note_new(FileId::of(&file));
        }
    }
}

type Status = [u8; size_of::<stat>()];

impl Processes {
    /// Notes that the folder of a name has changed. Python, for one, lists a folder again only then.
    pub(super) fn touch_parent(&mut self, folder: u64, real: &[u8]) {
        let (name, now) = (self.seen_from_here(folder, real), self.wall_clock());
        if let Some(parent) = name.parent().and_then(|parent| fs::metadata(parent).ok()) {
            self.files.inodes.set_modified(FileId::of(&parent), now);
        }
    }

    /// A call that sets the times of the file whose path is at this place and address.
    pub(in crate::linux) fn set_times(&mut self, folder: u64, (place, address): (usize, u64)) -> Reply {
        let (_, real) = self.load_real_path(address, 0)?;
        let (name, now) = (self.seen_from_here(folder, &real), self.wall_clock());
        // The call may be for a link itself.
        let look = || {
            [
                fs::metadata(&name).ok(),
                fs::symlink_metadata(&name).ok().filter(|file| file.is_symlink() && address != 0),
            ]
        };
        let times = |file: &Metadata| {
            [(file.atime(), file.atime_nsec()), (file.mtime(), file.mtime_nsec()), (file.ctime(), file.ctime_nsec())]
                .map(|(seconds, nanos)| (seconds.max(0) as u64).saturating_mul(SECOND).saturating_add(nanos as u64))
        };
        let before = look();
        self.pass_with_paths(&[place])?;
        for (old, file) in before.into_iter().zip(look()).filter_map(|(old, new)| old.zip(new)) {
            let (old, [accessed, modified, changed]) = (times(&old), times(&file));
            // Linux puts the real time into all three, where the program gives none.
            let set = |time: u64, old: u64| match () {
                () if time == changed => (!file.is_symlink()).then_some(now),
                () => (time != old).then_some(time),
            };
            let inode = self.files.inodes.get(FileId::of(&file));
            inode.modified = set(modified, old[1]).or(inode.modified);
            if modified != changed {
                inode.accessed = set(accessed, old[0]).or(inode.accessed);
            } else {
                inode.accessed = None;
            }
        }
        Ok(0)
    }

    /// `newfstatat`, or with the address 0 `fstat`.
    pub(in crate::linux) fn stat(&mut self, folder: u64, address: u64, to: u64, flags: u64) -> Reply {
        let is_of_descriptor = address == 0 && flags as i32 & libc::AT_EMPTY_PATH != 0;
        let given = if is_of_descriptor { Vec::new() } else { self.load_path(address)? };
        let object = if given.is_empty() { self.simulated(folder as i32) } else { self.named_object(&given) };
        self.call().is_free = true;
        let status = match object {
            Some(object) => self.object_status(object),
            None => {
                let (address, real) = self.translate((address, given), 0)?;
                let status = match self.metadata_from_here(folder, &real, flags)? {
                    Some(file) => status_of(&file),
                    None => self.real_status(folder, address, to, flags)?,
                };
                self.simulated_status(status)
            }
        };
        // Other programs keep changing folders such as `/tmp`. The time of a folder counts once the process lists it.
        match super::int(&status, offset_of!(stat, st_mode)) as u32 {
            mode if mode & libc::S_IFMT == libc::S_IFDIR => {
                self.note_given((mode, word(&status, offset_of!(stat, st_ino))))
            }
            _ => self.note_given(status),
        }
        // The log leaves these results out, because that of the working folder differs after every run.
        if self.thread().tracee.write(to, &status) { Ok(0) } else { Err(Fails(libc::EFAULT)) }
    }

    /// Asks Linux from this process, which saves a stop for nearly half of the calls with which Python starts. `None` if the
    /// answer may depend on who asks.
    fn metadata_from_here(&mut self, folder: u64, real: &[u8], flags: u64) -> Result<Option<Metadata>, Halt> {
        if real.is_empty() && flags as i32 & libc::AT_EMPTY_PATH != 0 {
            return Ok(fs::metadata(self.seen_from_here(folder, real)).ok());
        }
        if !real.starts_with(b"/") || below(real, b"/dev").or(below(real, b"/proc")).is_some() {
            return Ok(None);
        }
        match fs::symlink_metadata(path(real)) {
            Ok(file) if !file.is_symlink() => Ok(Some(file)),
            Err(error) if error.raw_os_error() == Some(libc::ENOENT) => Err(Fails(libc::ENOENT)),
            _ => Ok(None),
        }
    }

    fn real_status(&mut self, folder: u64, address: u64, to: u64, flags: u64) -> Result<Status, Halt> {
        match address {
            0 => self.pass()?,
            _ => self.inject(libc::SYS_newfstatat, [folder, address, to, flags, 0, 0])?,
        };
        self.load(to, size_of::<Status>() as u64)?.try_into().map_err(|_| Fails(libc::EFAULT))
    }

    fn simulated_status(&mut self, mut status: Status) -> Status {
        let field = |offset| word(&status, offset);
        let file = FileId(field(offset_of!(stat, st_dev)), field(offset_of!(stat, st_ino)));
        let seconds = field(offset_of!(stat, st_mtime));
        let real = seconds.saturating_mul(SECOND).saturating_add(field(offset_of!(stat, st_mtime_nsec)));
        let blocks = field(offset_of!(stat, st_size)).div_ceil(512);
        // An older file keeps its time, by which caches of compiled code know it.
        let (is_older, is_sealed) = (real < self.files.inodes.began, self.is_sealed());
        let first_seen = if is_older { real } else { self.wall_clock() };
        let inode = self.files.inodes.get(file);
        let modified = if is_older && is_sealed { INSTALLED } else { *inode.modified.get_or_insert(first_seen) };
        let time = split(modified, 1).map(u64::to_ne_bytes);
        if is_sealed {
            set(&mut status, offset_of!(stat, st_dev), 1_u64.to_ne_bytes());
            set(&mut status, offset_of!(stat, st_blksize), 4_096_u64.to_ne_bytes());
        }
        set(&mut status, offset_of!(stat, st_ino), inode.number.to_ne_bytes());
        for field in [offset_of!(stat, st_atime), offset_of!(stat, st_mtime), offset_of!(stat, st_ctime)] {
            set(&mut status, field, time.as_flattened());
        }
        if let Some(accessed) = inode.accessed {
            set(&mut status, offset_of!(stat, st_atime), split(accessed, 1).map(u64::to_ne_bytes).as_flattened());
        }
        set(&mut status, offset_of!(stat, st_blocks), blocks.to_ne_bytes());
        // MariaDB takes a file on the device of `/dev/shm` for persistent memory, and does not sync it.
        if file == self.files.shared_id {
            set(&mut status, offset_of!(stat, st_dev), 2_u64.to_ne_bytes());
        }
        let owner = self.visible_user(super::int(&status, offset_of!(stat, st_uid)) as u32);
        set(&mut status, offset_of!(stat, st_uid), owner.to_ne_bytes());
        let group = self.visible_group(super::int(&status, offset_of!(stat, st_gid)) as u32);
        set(&mut status, offset_of!(stat, st_gid), group.to_ne_bytes());
        status
    }

    fn object_status(&mut self, object: u64) -> Status {
        let kind = match self.objects.endpoint(object).map(|endpoint| endpoint.family) {
            Some(Family::Pipe { .. }) => libc::S_IFIFO,
            Some(_) => libc::S_IFSOCK,
            None => 0,
        };
        let mut status = [0; size_of::<stat>()];
        set(&mut status, offset_of!(stat, st_mode), (kind | 0o600).to_ne_bytes());
        set(&mut status, offset_of!(stat, st_ino), object.to_ne_bytes());
        set(&mut status, offset_of!(stat, st_blksize), 4_096_u32.to_ne_bytes());
        status
    }

    /// Every file system has 256 GiB, half of them free, unless a fault has filled it.
    pub(in crate::linux) fn statfs(&mut self, places: &[usize], to: u64) -> Reply {
        self.pass_with_paths(places)?;
        let size = word(&self.load(to + offset_of!(statfs64, f_bsize) as u64, 8)?, 0).max(1);
        let blocks = (256 << 30) / size;
        let free = self.free_space(places.is_empty())?.map_or(blocks / 2, |bytes| (bytes / size).min(blocks));
        self.store(to + offset_of!(statfs64, f_blocks) as u64, &[blocks, free, free, 1 << 24, 1 << 23])
    }

    /// The run's own entries of `/tmp` follow the user's, one for each call.
    fn list_own_entry_of_tmp(&mut self, fd: u64, to: u64) -> Reply {
        let listing = self.object_of(fd as i32).unwrap_or_default();
        let own = self.files.tmp.own_entries();
        let last = self.files.tmp.listed.remove(&listing).unwrap_or_default();
        let Some(entry) = own.into_iter().find(|entry| *entry > last) else { return Ok(0) };
        let (name, start) =
            (entry.file_name().unwrap_or_default().as_encoded_bytes(), offset_of!(libc::dirent64, d_name));
        let length = (start + name.len() + 1).next_multiple_of(8);
        let mut bytes = vec![0; length];
        set(&mut bytes, 0, self.files.inodes.get(FileId::of(&fs::symlink_metadata(&entry)?)).number.to_ne_bytes());
        set(&mut bytes, offset_of!(libc::dirent64, d_reclen), (length as u16).to_ne_bytes());
        set(&mut bytes, start, name);
        self.files.tmp.listed.insert(listing, entry);
        self.store_bytes(to, &bytes).map(|_| length as u64)
    }

    /// Sorts the names that one call returns.
    pub(in crate::linux) fn list_folder(&mut self, fd: u64, to: u64) -> Reply {
        const LENGTH: usize = offset_of!(libc::dirent64, d_reclen);
        const NAME: usize = offset_of!(libc::dirent64, d_name);
        let is_tmp = self.is_tmp(fd);
        let length @ 1.. = self.pass()? else { return if is_tmp { self.list_own_entry_of_tmp(fd, to) } else { Ok(0) } };
        let folder = fs::metadata(self.seen_from_here(fd, &[])).map_or(FileId(0, 0), |folder| FileId::of(&folder));
        self.note_given(self.files.inodes.all.get(&folder).map(|inode| inode.modified));
        let (bytes, mut entries, mut at) = (self.load(to, length)?, Vec::new(), 0);
        while let Some(&[low, high]) = bytes.get(at + LENGTH..at + LENGTH + 2) {
            let entry = &bytes[at..at + usize::from(u16::from_ne_bytes([low, high]))];
            entries.push((entry[NAME..].split(|byte| *byte == 0).next().unwrap_or_default(), entry));
            at += entry.len();
        }
        // glibc continues after the position of the last entry.
        let positions = Vec::from_iter(entries.iter().map(|(_, entry)| word(entry, 8)));
        let is_working = fs::metadata(".").is_ok_and(|working| FileId::of(&working) == folder);
        let is_listed = |(name, _): &(&[u8], &[u8])| {
            !(is_working && (self.settings.is_unlisted)(&path(name))
                || is_tmp && self.files.tmp.hides(name)
                || self.settings.is_portable && *name == b"__pycache__")
        };
        // An empty result would end the listing.
        if entries.iter().any(is_listed) {
            entries.retain(is_listed);
        }
        let positions = &positions[positions.len() - entries.len()..];
        entries.sort_unstable();
        let mut sorted = Vec::new();
        for ((name, entry), position) in entries.into_iter().zip(positions) {
            self.call().data.write(name);
            sorted.extend(self.files.inodes.get(FileId(folder.0, word(entry, 0))).number.to_ne_bytes());
            sorted.extend(position.to_ne_bytes());
            sorted.extend(&entry[LENGTH..]);
        }
        self.thread().tracee.write(to, &sorted);
        Ok(sorted.len() as u64)
    }
}

/// The fields of a `struct stat` that [`Processes::simulated_status`] keeps or needs.
fn status_of(file: &Metadata) -> Status {
    let mut status = [0; size_of::<stat>()];
    set(&mut status, offset_of!(stat, st_dev), file.dev().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_ino), file.ino().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_nlink), (file.nlink() as libc::nlink_t).to_ne_bytes());
    set(&mut status, offset_of!(stat, st_mode), file.mode().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_uid), file.uid().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_gid), file.gid().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_rdev), file.rdev().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_size), file.size().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_blksize), (file.blksize() as libc::blksize_t).to_ne_bytes());
    set(&mut status, offset_of!(stat, st_mtime), file.mtime().to_ne_bytes());
    set(&mut status, offset_of!(stat, st_mtime_nsec), file.mtime_nsec().to_ne_bytes());
    status
}
