//! Has a new process make the recorded calls of a start, and then gives it the saved memory.

use std::io;

use super::folder::{Entry, Image};
use super::memory::Memory;
use crate::linux::Processes;
use crate::linux::calls::Halt;
use crate::linux::tracee::{Stop, Tracee};
use crate::linux::x86_64::Registers;

pub(super) struct Repeating {
    entry: Entry,
    image: Image,
    memory: Memory,
    next: usize,
}

impl Repeating {
    pub(super) fn new(entry: Entry, image: Image, leader: Tracee) -> io::Result<Repeating> {
        Ok(Repeating { entry, image, memory: Memory::of(leader)?, next: 0 })
    }
}

fn require(holds: bool) -> io::Result<()> {
    holds.then_some(()).ok_or(io::ErrorKind::InvalidData.into())
}

impl Processes {
    /// Brings the current thread into its next recorded call. `None` after the last one.
    pub(super) fn repeat_step(
        &mut self,
        mut state: Box<Repeating>,
        given: u64,
    ) -> Result<Option<Box<Repeating>>, Halt> {
        let is_last = state.next + 1 == state.image.calls.steps.len();
        let repeated = self.enter_recorded_call(&state, given).and_then(|()| match is_last {
            true => self.restore_image(&state),
            false => Ok(()),
        });
        if repeated.is_err() {
            self.images.unfit = Some(state.entry.note_unfit(state.next));
            return Err(self.unsupported("leaves the image of its start"));
        }
        state.next += 1;
        Ok((!is_last).then_some(state))
    }

    fn enter_recorded_call(&mut self, state: &Repeating, given: u64) -> io::Result<()> {
        let (calls, tracee) = (&state.image.calls, self.thread().tracee);
        let step = &calls.steps[state.next];
        let registers = Registers::from_words(step.registers);
        require(step.given == given)?;
        for &(number, mut arguments, result) in &step.unstopped {
            if number == libc::SYS_sigaltstack {
                arguments = [self.page.put(0, arguments.map(u64::to_ne_bytes).as_flattened()), 0, 0, 0, 0, 0];
            }
            self.enter(&registers.without_stack().calling(number, arguments))?;
            tracee.resume_call();
            require(tracee.wait() == Stop::Returned && tracee.registers()?.result() == result)?;
        }
        // The first reading of an address has what the program itself has put there. Memory that cannot be written is unchanged.
        for (address, range) in step.inputs.iter().rev() {
            _ = state.memory.write(*address, &calls.bytes[range.clone()]);
        }
        step.blocked.map(|blocked| tracee.block_signals(blocked)).transpose()?;
        self.page.advance_clock(step.taken);
        self.enter(&registers)
    }

    /// Lets the current thread stand at the entry of a call, with these registers.
    fn enter(&mut self, registers: &Registers) -> io::Result<()> {
        let thread = self.thread();
        if !std::mem::take(&mut thread.is_at_entry) {
            thread.tracee.set_registers(&registers.before_bare_call(libc::SYS_getpid))?;
            thread.tracee.resume(0);
            require(thread.tracee.wait() == Stop::Entered)?;
        }
        thread.tracee.set_registers(registers)
    }

    fn restore_image(&mut self, Repeating { entry, image, memory, .. }: &Repeating) -> io::Result<()> {
        memory.restore(&image.file, &image.pieces)?;
        for (id, registers) in &image.threads {
            self.threads.get(*id).ok_or(io::ErrorKind::InvalidData)?.tracee.set_vector_registers(registers)?;
        }
        entry.note_use();
        self.images.used += 1;
        Ok(())
    }
}
