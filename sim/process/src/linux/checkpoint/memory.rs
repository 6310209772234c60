//! The memory that a `fork` does not preserve: what is shared, and what a program has excluded from forks.

use std::{fs, io};

use crate::linux::snapshot::Region;
use crate::linux::tracee::Tracee;

const PAGE: usize = 4_096;
/// A process with a larger shared mapping gets no checkpoint.
const MOST_SHARED: u64 = 1 << 30;
/// The flag of a mapping in `/proc/PID/smaps`, the advice that sets it, and the advice that clears it.
const FORK_FLAGS: [(&str, i32, i32); 2] =
    [("dc", libc::MADV_DONTFORK, libc::MADV_DOFORK), ("wf", libc::MADV_WIPEONFORK, libc::MADV_KEEPONFORK)];

/// Bytes by their position. All others are zeros.
#[derive(Default)]
pub(super) struct Contents(pub(super) Vec<(u64, Vec<u8>)>);

impl Contents {
    pub(super) fn add(&mut self, at: u64, bytes: &[u8]) {
        match self.0.last_mut().filter(|(start, last)| start + last.len() as u64 == at) {
            Some((_, last)) => last.extend_from_slice(bytes),
            None => self.0.push((at, bytes.to_vec())),
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|(_, bytes)| bytes.len() as u64).sum()
    }
}

/// What `/proc/PID/smaps` says about a mapping.
pub(super) struct Mapping {
    pub(super) start: u64,
    length: u64,
    /// The position, device and inode of its contents. Processes that share it have the same.
    pub(super) origin: String,
    fork_advice: Vec<(i32, i32)>,
}

pub(super) fn mappings(Tracee(id): Tracee) -> Option<Vec<Mapping>> {
    let mut all = Vec::<Mapping>::new();
    for line in fs::read_to_string(format!("/proc/{id}/smaps")).ok()?.lines() {
        let (first, rest) = line.split_once(' ')?;
        if first == "VmFlags:" {
            let given = FORK_FLAGS.iter().filter(|(flag, ..)| rest.split(' ').any(|own| own == *flag));
            all.last_mut()?.fork_advice.extend(given.map(|(_, set, clear)| (*set, *clear)));
        } else if let Some((start, end)) = first.split_once('-') {
            let (start, end) = (u64::from_str_radix(start, 16).ok()?, u64::from_str_radix(end, 16).ok()?);
            let origin = Vec::from_iter(rest.split(' ').skip(1).take(3)).join(" ");
            all.push(Mapping { start, length: end - start, origin, fork_advice: Vec::new() });
        }
    }
    Some(all)
}

/// Sets or clears what keeps these mappings from a child. V8 does that for its heap, and TLS libraries to notice a fork.
pub(super) fn set_fork_flags(tracee: Tracee, all: &[Mapping], are_set: bool) -> io::Result<()> {
    for Mapping { start, length, fork_advice, .. } in all {
        for (set, clear) in fork_advice {
            tracee.make_call(libc::SYS_madvise, &[*start, *length, *if are_set { set } else { clear } as u64])?;
        }
    }
    Ok(())
}

/// Shared memory without a saved file, such as PostgreSQL's buffers. Every run from the checkpoint changes the same pages.
pub(super) struct SharedContents {
    start: u64,
    length: u64,
    pub(super) contents: Contents,
}

impl SharedContents {
    pub(super) fn of(tracee: Tracee, &Region { start, length, .. }: &Region) -> Option<SharedContents> {
        (length <= MOST_SHARED).then_some(())?;
        let (mut contents, mut piece) = (Contents::default(), vec![0; 256 * PAGE]);
        for at in (start..start + length).step_by(piece.len()) {
            let wanted = piece.len().min((start + length - at) as usize);
            let read = tracee.read_some(at, &mut piece[..wanted]);
            for (address, page) in (at..).step_by(PAGE).zip(piece[..read].chunks(PAGE)) {
                if *page != [0; PAGE][..page.len()] {
                    contents.add(address, page);
                }
            }
        }
        Some(SharedContents { start, length, contents })
    }

    pub(super) fn restore(&self, tracee: Tracee) -> io::Result<()> {
        tracee.make_call(libc::SYS_madvise, &[self.start, self.length, libc::MADV_REMOVE as u64])?;
        let is_written = self.contents.0.iter().all(|(at, bytes)| tracee.write(*at, bytes));
        is_written.then_some(()).ok_or(io::Error::other("its shared memory cannot be written"))
    }
}
