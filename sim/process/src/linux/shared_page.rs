//! The memory that every program of a run shares with this process: a vDSO, the clock that it reads, and space for arguments.
//!
//! A JVM reads the clock about twenty times for each switch of threads, so a reading must not stop the thread. Only one thread
//! runs at a time, so one clock serves all of them.

use std::io;

use super::calls::{Arguments, word};
use super::tracee::{SharedMemory, Tracee};
use super::x86_64::{CALL_AND_TRAP, CLOCK_FUNCTIONS, ELF_MACHINE, clock_code};

const PAGE: usize = 4_096;
/// The address of the vDSO in every program. Linux puts nothing there unless a program asks for it.
pub(super) const START: u64 = 0x7000_0000_0000;
/// The offset of its code, and the address.
const CODE: u64 = 0x400;
pub(super) const CODE_START: u64 = START + CODE;
/// The address of five words: the run's time, the offset of the wall clock, the readings left before a system call, the id of
/// the thread that runs, and the offset of the monotonic clock.
pub(super) const DATA: u64 = START + PAGE as u64;
/// The places for the arguments of a call that we make for a program.
const SLOTS: usize = 2;
const SLOT: usize = 2 * PAGE;
const LENGTH: usize = 2 * PAGE + SLOTS * SLOT;
/// The nanoseconds that a reading adds, so that no two are equal.
pub(super) const READING: u64 = 1;
/// What the monotonic clock shows at the start of the run, in nanoseconds. Some libraries take 0 for "never".
pub(super) const BOOT: u64 = 1_000_000_000_000;

pub(super) fn contains(address: u64) -> bool {
    (START..START + LENGTH as u64).contains(&address)
}

pub(super) struct SharedPage(SharedMemory);

impl SharedPage {
    pub(super) fn new() -> io::Result<SharedPage> {
        let (mut memory, image) = (SharedMemory::new(LENGTH)?, vdso());
        memory.bytes()[..image.len()].copy_from_slice(&image);
        Ok(SharedPage(memory))
    }

    pub(super) fn set_clock(&mut self, now: u64, (wall_offset, boot): (u64, u64), readings: i64) {
        let words = self.0.bytes()[PAGE..].as_chunks_mut::<8>().0;
        [words[0], words[1], words[2], words[4]] =
            [now.to_ne_bytes(), wall_offset.to_ne_bytes(), readings.to_ne_bytes(), boot.to_ne_bytes()];
    }

    pub(super) fn advance_clock(&mut self, nanoseconds: u64) {
        self.0.bytes()[PAGE..].as_chunks_mut::<8>().0[0] = (self.clock().0 + nanoseconds).to_ne_bytes();
    }

    pub(super) fn set_thread(&mut self, id: super::Id) {
        self.0.bytes()[PAGE..].as_chunks_mut::<8>().0[3] = i64::from(id).to_ne_bytes();
    }

    /// The time after the thread's readings, and the number of readings that it has left.
    pub(super) fn clock(&mut self) -> (u64, i64) {
        let words = self.0.bytes()[PAGE..].as_chunks::<8>().0;
        (u64::from_ne_bytes(words[0]), i64::from_ne_bytes(words[2]))
    }

    /// Puts bytes and a zero into a slot. Returns their address in programs.
    pub(super) fn put(&mut self, slot: usize, bytes: &[u8]) -> u64 {
        let (start, length) = (2 * PAGE + slot * SLOT, bytes.len().min(SLOT - 1));
        let space = &mut self.0.bytes()[start..start + SLOT];
        space[..length].copy_from_slice(&bytes[..length]);
        space[length] = 0;
        START + start as u64
    }

    /// Replaces the memory of another run in a process.
    pub(super) fn replace_in(&mut self, tracee: Tracee) -> io::Result<()> {
        let address = self.put(0, &[]);
        tracee.write(address, format!("{}\0", self.0.path()).as_bytes());
        let file = tracee.make_call(libc::SYS_open, &[address, libc::O_RDWR as u64])?;
        map(file, |number, arguments| tracee.make_call(number, &arguments))
    }

    /// Prepares a program that stands before its first instruction. `random` replaces the bytes that Linux has given it.
    /// The first program of a tree also gets the filter that stops its system calls, which its descendants inherit.
    /// Returns the addresses of the strings in which Linux may have put the path of the program.
    pub(super) fn install(&self, tracee: Tracee, random: &[u8], filter: &[u64]) -> io::Result<Vec<u64>> {
        let unreadable = || io::Error::other("its memory cannot be read");
        let entry = tracee.registers()?;
        if !entry.is_of_64_bit_program() {
            return Err(io::Error::other("it is a 32-bit program"));
        }
        let word = |address| tracee.read(address, 8).map(|bytes| word(&bytes, 0)).ok_or_else(unreadable);
        let code = word(entry.instruction())?;
        tracee.write_code(entry.instruction(), CALL_AND_TRAP)?;
        let call = |number, arguments| tracee.run_to_trap(&entry.calling(number, arguments));
        // Nothing lies below the stack pointer yet.
        let space = entry.stack() - 256;
        let open = |path: String| {
            tracee.write(space, format!("{path}\0").as_bytes());
            call(libc::SYS_openat, [libc::AT_FDCWD as u64, space, libc::O_RDWR as u64, 0, 0, 0])
        };
        let file = open(self.0.path()).or_else(|error| self.0.lend(tracee.user_and_group().ok_or(error)?, open))?;
        map(file, call)?;
        if !filter.is_empty() {
            // A `sock_fprog`, and its instructions.
            let program = [&[filter.len() as u64, space + 16], filter].concat();
            tracee.write(space, &Vec::from_iter(program.into_iter().flat_map(u64::to_ne_bytes)));
            let mode = libc::SECCOMP_SET_MODE_FILTER.into();
            call(libc::SYS_seccomp, [mode, libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW, space, 0, 0, 0])?;
        }
        // A program that reads its stack before writing it must not see our process id.
        tracee.write(space, &[0; 128]);
        tracee.write_code(entry.instruction(), code)?;
        tracee.set_registers(&entry.returning(0))?;
        // The path of a script follows its interpreter and at most one option.
        let first_arguments = (1..=word(entry.stack())?.min(3)).map(|index| word(entry.stack() + 8 * index));
        let mut paths = first_arguments.collect::<io::Result<Vec<_>>>()?;
        // The auxiliary vector follows the arguments and the environment.
        let mut at = entry.stack() + 8 * (word(entry.stack())? + 2);
        while word(at)? != 0 {
            at += 8;
        }
        for at in (at + 8..).step_by(16) {
            match word(at)? {
                libc::AT_NULL => break,
                libc::AT_EXECFN => paths.push(word(at + 8)?),
                libc::AT_RANDOM => _ = tracee.write(word(at + 8)?, random),
                libc::AT_SYSINFO_EHDR => _ = tracee.write(at + 8, &START.to_ne_bytes()),
                _ => {}
            }
        }
        Ok(paths)
    }
}

/// Has a program map the memory, which it has open, and close it.
fn map(file: u64, call: impl Fn(i64, Arguments) -> io::Result<u64>) -> io::Result<()> {
    let flags = (libc::MAP_SHARED | libc::MAP_FIXED) as u64;
    for (offset, length, access) in [(0, PAGE, libc::PROT_EXEC), (PAGE, LENGTH - PAGE, libc::PROT_WRITE)] {
        let (offset, access) = (offset as u64, (libc::PROT_READ | access) as u64);
        call(libc::SYS_mmap, [START + offset, length as u64, access, flags, file, offset])?;
    }
    call(libc::SYS_close, [file, 0, 0, 0, 0, 0])?;
    Ok(())
}

/// The smallest ELF library in which glibc, musl and Go find the clock functions.
fn vdso() -> Vec<u8> {
    const DYNAMIC: u64 = 0x100;
    const HASH: u64 = 0x1c0;
    const SYMBOLS: u64 = 0x200;
    const SYMBOL_VERSIONS: u64 = 0x270;
    const VERSIONS: u64 = 0x280;
    const NAMES: u64 = 0x300;
    let mut image = vec![0; PAGE];
    let mut put = |at: u64, bytes: &[u8]| image[at as usize..][..bytes.len()].copy_from_slice(bytes);
    let words = |words: &[u64]| Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
    // The header of a 64-bit shared object, with two program headers after it.
    put(0, b"\x7fELF\x02\x01\x01");
    put(16, &words(&[3 | u64::from(ELF_MACHINE) << 16 | 1 << 32, 0, 64, 0, 64 << 32 | 56 << 48, 2 | 64 << 16]));
    put(64, &words(&[u64::from(libc::PT_LOAD) | 5 << 32, 0, 0, 0, PAGE as u64, PAGE as u64, PAGE as u64]));
    put(120, &words(&[u64::from(libc::PT_DYNAMIC) | 4 << 32, DYNAMIC, DYNAMIC, DYNAMIC, 0xa0, 0xa0, 8]));
    let mut names = b"\0linux-vdso.so.1\0LINUX_2.6\0".to_vec();
    for (index, (name, offset)) in (1..).zip(CLOCK_FUNCTIONS) {
        // A global function in section 1.
        put(SYMBOLS + 24 * index, &words(&[names.len() as u64 | 0x12 << 32 | 1 << 48, CODE + offset, 1]));
        put(SYMBOL_VERSIONS + 2 * index, &2_u16.to_le_bytes());
        names.extend(name.bytes().chain([0]));
    }
    put(NAMES, &names);
    // One bucket, whose chain leads from the last symbol to the first.
    let count = CLOCK_FUNCTIONS.len() as u32;
    put(HASH, &Vec::from_iter([1, count + 1, count, 0].into_iter().chain(0..count).flat_map(u32::to_le_bytes)));
    // Go crashes without versions. Each has two words of kind and index, a hash, two offsets, and the place of its name.
    let versions: [[u32; 7]; 2] = [[0x1_0001, 0x1_0001, 0, 20, 28, 1, 0], [1, 0x1_0002, 0x3ae_75f6, 20, 0, 17, 0]];
    put(VERSIONS, &Vec::from_iter(versions.into_iter().flatten().flat_map(u32::to_le_bytes)));
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT and DT_SONAME.
    put(DYNAMIC, &words(&[4, HASH, 5, NAMES, 6, SYMBOLS, 10, names.len() as u64, 11, 24, 14, 1]));
    // DT_VERSYM, DT_VERDEF and DT_VERDEFNUM.
    put(DYNAMIC + 0x60, &words(&[0x6fff_fff0, SYMBOL_VERSIONS, 0x6fff_fffc, VERSIONS, 0x6fff_fffd, 2]));
    put(CODE, clock_code());
    image
}
