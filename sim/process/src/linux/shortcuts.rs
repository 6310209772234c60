//! The system calls that need no stop. They would be half of the calls of a Kafka broker, and none takes simulated time.
//!
//! A JVM asks for its thread's id several times for each method that it compiles. Kafka reads the headers of batches one by one,
//! each with a `pread`.

use tribunal_sim::DiskOp;

use super::Processes;
use super::calls::{Halt, Reply};
use super::x86_64::{SYSCALL_FUNCTION, jump_to_syscall_function};

/// These concern only the memory of their process, and the run needs neither their arguments nor their results.
pub(super) const OF_MEMORY: [i64; 5] =
    [libc::SYS_madvise, libc::SYS_mprotect, libc::SYS_mremap, libc::SYS_munmap, libc::SYS_sigaltstack];

/// The instructions of a seccomp filter, which stops every call but those and perhaps `pread`.
pub(super) fn filter(lets_reads_through: bool) -> Vec<u64> {
    let instruction = |code: u32, skipped_if_equal: u64, value: u32| {
        u64::from(code) | skipped_if_equal << 16 | u64::from(value) << 32
    };
    let allowed = Vec::from_iter(OF_MEMORY.into_iter().chain(lets_reads_through.then_some(libc::SYS_pread64)));
    let jumps = (1..=allowed.len() as u64)
        .rev()
        .zip(allowed)
        .map(|(skipped, number)| instruction(libc::BPF_JMP | libc::BPF_JEQ, skipped, number as u32));
    let results =
        [libc::SECCOMP_RET_TRACE, libc::SECCOMP_RET_ALLOW].map(|result| instruction(libc::BPF_RET, 0, result));
    [instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0)].into_iter().chain(jumps).chain(results).collect()
}

impl Processes {
    /// If the call comes from glibc's function `syscall`, that function gets later answers from the shared page.
    pub(super) fn gettid(&mut self) -> Reply {
        let (tracee, after) = (self.thread().tracee, self.call().registers.instruction());
        let start = after.wrapping_sub(SYSCALL_FUNCTION.len() as u64);
        if tracee.read(start, SYSCALL_FUNCTION.len()).is_some_and(|code| code == SYSCALL_FUNCTION) {
            // Other threads can stand only at the `syscall` instruction or after it, which stays in its place.
            for (address, code) in (start..).step_by(8).zip(jump_to_syscall_function().as_chunks().0) {
                tracee.write_code(address, u64::from_ne_bytes(*code)).map_err(|_| self.lost())?;
            }
        }
        self.free(Ok(self.current as u64))
    }

    /// Whether the current thread must also stop before and after the calls that its filter lets through.
    pub(super) fn may_fail_read(&mut self) -> bool {
        self.host().is_some_and(|host| host.is_sealed() && host.fails(DiskOp::Read))
    }

    /// Replaces the result of a `pread` that has just returned, if a fault makes it fail.
    pub(super) fn review_read(&mut self) -> Result<(), Halt> {
        let tracee = self.thread().tracee;
        let registers = tracee.registers().map_err(|_| self.lost())?;
        // Before a call, the result is ENOSYS.
        if registers.number() == libc::SYS_pread64
            && registers.result() >= 0
            && let Err(Halt::Fails(error)) = self.attempt_read(registers.arguments()[0] as i32)
        {
            self.note_failed_call("pread64", registers.arguments(), error);
            tracee.set_registers(&registers.returning(-i64::from(error))).map_err(|_| self.lost())?;
        }
        Ok(())
    }
}
