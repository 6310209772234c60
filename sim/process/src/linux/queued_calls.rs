//! Calls that a copy of a saved JVM puts into the shared page, and that are served at its next stop.
//!
//! They are `epoll_ctl` and the wake-up of a lock, a quarter of a broker's calls. Neither waits, and a JVM ignores their results. A thread
//! queues a call only if it would not be preempted there, so the run is the same as with a stop.

use std::io;

use super::Processes;
use super::calls::{Call, Halt};
use super::snapshot::Region;
use super::x86_64::{Registers, queueing_patches};

impl Processes {
    /// Redirects those two functions of glibc, whose code is in this region. No thread may stand in them.
    pub(super) fn queue_calls_of(&mut self, library: &Region) -> io::Result<()> {
        let tracee = self.thread().tracee;
        let code = tracee.read(library.start, library.length as usize).unwrap_or_default();
        for (original, patched) in queueing_patches() {
            if let Some(offset) = code.array_windows().position(|bytes| *bytes == original) {
                for (address, word) in (library.start + offset as u64..).step_by(8).zip(patched.as_chunks().0) {
                    tracee.write_code(address, u64::from_ne_bytes(*word))?;
                }
            }
        }
        Ok(())
    }

    /// Serves the calls that the current thread has queued since its last stop.
    pub(super) fn serve_queued_calls(&mut self, end: u64) -> Result<(), Halt> {
        for index in 0..self.page.close_queue() {
            let (number, arguments) = self.page.queued_call(index);
            let mut call = Call::new(Registers::from_words(Default::default()).calling(number, arguments), self.now);
            call.is_queued = true;
            self.thread().call = Some(call);
            self.serve()?;
            self.thread().free_calls = 0;
            self.is_preempted(end);
        }
        Ok(())
    }
}
