//! Saves the pages that a process has written, and puts them into another process with the same mappings.
//!
//! They are copied, not mapped. Runtimes give pages back with `madvise`, and expect zeros there afterwards.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::linux::shared_page;
use crate::linux::tracee::Tracee;

const PAGE: usize = 4_096;
/// The pages that are read at once. They fit into a processor's cache.
const PAGES: usize = 64;
/// The bits of an entry of `/proc/PID/pagemap` for a page in memory or in swap, and for one of a file.
const EXISTS: u64 = 3 << 62;
const OF_FILE: u64 = 1 << 61;

/// Neighbouring pages. Their contents follow those of the piece before.
#[derive(Serialize, Deserialize)]
pub(super) struct Piece {
    address: u64,
    length: usize,
    hash: u64,
}

/// The file reaches pages that are protected, and extends a stack.
pub(super) struct Memory(Tracee, File);

impl Memory {
    pub(super) fn of(leader: Tracee) -> io::Result<Memory> {
        Ok(Memory(leader, File::options().read(true).write(true).open(format!("/proc/{}/mem", leader.0))?))
    }

    pub(super) fn write(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        // A stale argument may point into the page that all programs share.
        if shared_page::contains(address) || self.0.write(address, bytes) {
            Ok(())
        } else {
            self.1.write_all_at(bytes, address)
        }
    }

    /// The regions with pages of the process's own, each with whether it is shared. Runtimes reserve far more than they use.
    fn written_regions(&self) -> io::Result<Vec<(u64, u64, bool)>> {
        let (mut all, mut last) = (Vec::new(), None);
        for line in fs::read_to_string(format!("/proc/{}/smaps", self.0.0))?.lines() {
            let (mut words, number) = (line.split_whitespace(), |text| u64::from_str_radix(text, 16).ok());
            let (first, second) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
            if let Some((start, end)) = first.split_once('-').and_then(|(start, end)| number(start).zip(number(end))) {
                last = (!shared_page::contains(start)).then_some((start, end, second == "rw-s"));
            } else if matches!(first, "Anonymous:" | "Swap:") {
                all.extend(last.take_if(|(.., is_shared)| *is_shared || second != "0"));
            }
        }
        Ok(all)
    }

    /// Fails if the pages have more than `most` bytes.
    pub(super) fn save(&self, to: &mut File, mut most: u64) -> io::Result<Vec<Piece>> {
        let table = File::open(format!("/proc/{}/pagemap", self.0.0))?;
        let (mut pieces, mut entries, mut buffer) = (Vec::new(), [[0; 8]; PAGES], vec![0; PAGES * PAGE]);
        for (start, end, is_shared) in self.written_regions()? {
            let is_own = |entry: &[u8; 8]| {
                let bits = u64::from_ne_bytes(*entry);
                is_shared || bits & EXISTS != 0 && bits & OF_FILE == 0
            };
            for mut address in (start..end).step_by(PAGES * PAGE) {
                let entries = &mut entries[..PAGES.min((end - address) as usize / PAGE)];
                table.read_exact_at(entries.as_flattened_mut(), address / PAGE as u64 * 8)?;
                for pages in entries.chunk_by(|a, b| is_own(a) == is_own(b)) {
                    let bytes = &mut buffer[..pages.len() * PAGE];
                    if is_own(&pages[0]) {
                        most = most.checked_sub(bytes.len() as u64).ok_or(io::ErrorKind::FileTooLarge)?;
                        if self.0.read_some(address, bytes) < bytes.len() {
                            self.1.read_exact_at(bytes, address)?;
                        }
                        to.write_all(bytes)?;
                        pieces.push(Piece { address, length: bytes.len(), hash: XxHash3_64::oneshot(bytes) });
                    }
                    address += bytes.len() as u64;
                }
            }
        }
        Ok(pieces)
    }

    pub(super) fn restore(&self, from: &File, pieces: &[Piece]) -> io::Result<()> {
        let (mut position, mut buffer) = (0, vec![0; PAGES * PAGE]);
        for piece in pieces {
            let bytes = &mut buffer[..piece.length];
            from.read_exact_at(bytes, position)?;
            if XxHash3_64::oneshot(bytes) != piece.hash {
                return Err(io::ErrorKind::InvalidData.into());
            }
            self.write(piece.address, bytes)?;
            position += piece.length as u64;
        }
        Ok(())
    }
}

/// The processor time that all threads of a process have used outside Linux.
pub(super) fn user_time(Tracee(id): Tracee) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    Some(Duration::from_millis(10 * stat.rsplit_once(')')?.1.split_whitespace().nth(11)?.parse::<u64>().ok()?))
}
