//! What programs learn of their machine. It has one processor, because one thread runs at a time.

use std::mem::offset_of;

use super::time::{SECOND, split};
use super::{LONGEST, Reply, set};
use crate::linux::Processes;
use crate::linux::paths::MEMORY;
use crate::linux::x86_64::MACHINE;

impl Processes {
    pub(in crate::linux) fn getrandom(&mut self, to: u64, length: u64) -> Reply {
        let bytes = self.process().random.bytes((length as usize).min(LONGEST));
        self.store_bytes(to, &bytes)?;
        self.free(Ok(bytes.len() as u64))
    }

    pub(in crate::linux) fn uname(&mut self, to: u64) -> Reply {
        let mut names = [0; size_of::<libc::utsname>()];
        for (field, name) in names.chunks_mut(65).zip(["Linux", "localhost", "5.15.0", "#1", MACHINE, "(none)"]) {
            set(field, 0, name);
        }
        let stored = self.store_bytes(to, &names);
        self.free(stored)
    }

    pub(in crate::linux) fn sysinfo(&mut self, to: u64) -> Reply {
        let mut info = [0; size_of::<libc::sysinfo>()];
        set(&mut info, offset_of!(libc::sysinfo, uptime), ((self.tree().boot + self.now) / SECOND).to_ne_bytes());
        set(&mut info, offset_of!(libc::sysinfo, totalram), MEMORY.to_ne_bytes());
        set(&mut info, offset_of!(libc::sysinfo, freeram), (MEMORY / 2).to_ne_bytes());
        set(&mut info, offset_of!(libc::sysinfo, mem_unit), 1_u32.to_ne_bytes());
        let stored = self.store_bytes(to, &info);
        self.free(stored)
    }

    pub(in crate::linux) fn getrusage(&mut self, to: u64) -> Reply {
        let mut usage = [0; size_of::<libc::rusage>() / 8];
        usage[..2].copy_from_slice(&split(self.process_time(), 1_000));
        self.store(to, &usage)
    }

    pub(in crate::linux) fn times(&mut self, to: u64) -> Reply {
        let ticks = |nanos: u64| nanos / (SECOND / 100);
        let used = ticks(self.process_time());
        self.store_if_given(to, &[used, 0, 0, 0]).map(|_| ticks(self.tree().boot + self.now))
    }

    /// Fails unless a call about scheduling names its own thread or one that exists.
    pub(super) fn check_id(&self, id: u64) -> Reply {
        if matches!(id as i32, 0 | 1) || id as i32 > 0 && self.threads.contains(id as i32) {
            Ok(0)
        } else {
            Err(super::Fails(libc::ESRCH))
        }
    }

    pub(in crate::linux) fn getcpu(&mut self, results: [u64; 2]) -> Reply {
        // .NET times a loop of this call and then another loop, at any point of a thread's life.
        self.thread().timed_readings = 0;
        for address in results.into_iter().filter(|address| *address != 0) {
            self.store_bytes(address, &[0; 4])?;
        }
        if self.is_sealed() { self.free(Ok(0)) } else { Ok(0) }
    }
}
