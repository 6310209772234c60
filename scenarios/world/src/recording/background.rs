//! Hands the parts of a long run to their destination, on a second thread if the machine has a second core.
//!
//! Nothing flows back into the run but a failed write, so the trace and the files are the same with and without the thread.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

use tribunal_reports::ReportError;

use crate::recording::part::{Destination, Part};

/// The number of parts that may wait for the thread. The run pauses while there are more.
const WAITING_PARTS: usize = 2;

/// Takes the parts of a long run. After the first error it drops them.
pub(crate) enum Writer {
    /// The run's own thread does the work. It is `None` only within [`Writer::add`].
    Direct(Option<Result<Destination, ReportError>>),
    Background(Worker),
}

/// The second thread. Dropping this waits for it, so that no file appears after its run has ended.
pub(crate) struct Worker {
    /// Both are `None` once the thread has been joined.
    parts: Option<SyncSender<Part>>,
    thread: Option<JoinHandle<Result<Destination, ReportError>>>,
}

impl Writer {
    /// A writer that works on the run's own thread.
    pub(crate) fn direct(destination: Result<Destination, ReportError>) -> Writer {
        Writer::Direct(Some(destination))
    }

    /// A writer with a thread of its own, unless the machine has only one core or refuses the thread.
    pub(crate) fn in_background(
        open: impl Fn() -> Result<Destination, ReportError> + Clone + Send + 'static,
    ) -> Writer {
        if thread::available_parallelism().is_ok_and(|cores| cores.get() > 1) {
            let (parts, received) = sync_channel(WAITING_PARTS);
            let open = open.clone();
            let work = move || received.into_iter().try_fold(open()?, Destination::add);
            if let Ok(thread) = thread::Builder::new().name("recording".to_owned()).spawn(work) {
                return Writer::Background(Worker { parts: Some(parts), thread: Some(thread) });
            }
        }
        Writer::direct(open())
    }

    /// Takes the next part.
    pub(crate) fn add(&mut self, part: Part) {
        match self {
            Writer::Direct(state) => *state = state.take().map(|destination| destination?.add(part)),
            Writer::Background(Worker { parts: Some(parts), .. }) => {
                // The thread has ended if this fails, and `finish` returns its error.
                _ = parts.send(part);
            }
            Writer::Background(_) => {}
        }
    }

    /// Whether a file could not be written.
    pub(crate) fn has_failed(&self) -> bool {
        match self {
            Writer::Direct(state) => matches!(state, Some(Err(_))),
            Writer::Background(worker) => worker.thread.as_ref().is_some_and(JoinHandle::is_finished),
        }
    }

    /// Waits until all parts have arrived, and returns their destination or the first error.
    pub(crate) fn finish(self) -> Result<Destination, ReportError> {
        match self {
            Writer::Direct(state) => state.expect("every part puts the destination back"),
            Writer::Background(mut worker) => {
                let ended = worker.join().expect("the thread is joined only once");
                ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            }
        }
    }
}

impl Worker {
    /// Tells the thread that no more parts come, and waits for its result. `None` if that has been done before.
    fn join(&mut self) -> Option<thread::Result<Result<Destination, ReportError>>> {
        self.parts = None;
        self.thread.take().map(JoinHandle::join)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        drop(self.join());
    }
}
