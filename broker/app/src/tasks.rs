//! The executor: tasks of one application, polled in the order in which they were woken.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Context, Poll, Wake, Waker};
use tribunal_contract::SortedMap;

use crate::reply::Reply;

/// A future of the application. It stays on the thread of its machine.
pub(crate) type Work = Pin<Box<dyn Future<Output = ()>>>;

/// The number of the application's own function among its tasks.
pub(crate) const MAIN: u64 = 0;

/// A task that [`crate::Context::spawn`] has started. As a future, it ends with the task's result. A task goes on if this
/// is dropped.
#[derive(Debug)]
pub struct Task<T> {
    pub(crate) id: u64,
    pub(crate) result: Reply<T>,
    pub(crate) context: crate::Context,
}

impl<T> Task<T> {
    /// Ends the task at its present `await`. Has no effect on a task that has ended.
    pub fn abort(self) {
        self.context.abort(self.id);
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        Pin::new(&mut self.result).poll(context)
    }
}

/// The state that wakers share. They may be called on any thread, because futures of other crates may do so; the
/// simulator has one thread.
struct Hub {
    woken: Sender<u64>,
    /// Whether tasks are being polled, so that the world need not be told of a waker's call.
    running: AtomicBool,
    /// Tells the world that a task was woken by something other than an event of its machine.
    world: Waker,
}

struct Bell {
    task: u64,
    /// Whether the task is in the queue already.
    queued: AtomicBool,
    hub: Arc<Hub>,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.queued.swap(true, Ordering::AcqRel) {
            // The queue is gone with its application.
            let _ = self.hub.woken.send(self.task);
            if !self.hub.running.load(Ordering::Acquire) {
                self.hub.world.wake_by_ref();
            }
        }
    }
}

struct Running {
    work: Work,
    bell: Arc<Bell>,
    waker: Waker,
}

/// The tasks that have not ended.
pub(crate) struct Tasks {
    tasks: SortedMap<u64, Running>,
    woken: Receiver<u64>,
    hub: Arc<Hub>,
}

impl Tasks {
    pub(crate) fn new(world: Waker) -> Tasks {
        let (send, woken) = channel();
        Tasks {
            tasks: SortedMap::new(),
            woken,
            hub: Arc::new(Hub { woken: send, running: AtomicBool::new(false), world }),
        }
    }

    /// Adds a task, which is polled after those that are woken already.
    pub(crate) fn add(&mut self, id: u64, work: Work) {
        let bell = Arc::new(Bell { task: id, queued: AtomicBool::new(false), hub: self.hub.clone() });
        let waker = Waker::from(bell.clone());
        self.tasks.insert(id, Running { work, bell, waker: waker.clone() });
        waker.wake();
    }

    /// Drops every task.
    pub(crate) fn clear(&mut self) {
        self.tasks.clear();
    }

    /// Drops a task.
    pub(crate) fn remove(&mut self, id: u64) {
        self.tasks.remove(&id);
    }

    /// Wakers that are called until the next call with `false` do not wake the world.
    pub(crate) fn set_running(&self, running: bool) {
        self.hub.running.store(running, Ordering::Release);
    }

    /// Polls the task that was woken first. Returns its number, and whether it has ended. `None` if none was woken.
    pub(crate) fn poll_next(&mut self) -> Option<(u64, bool)> {
        let id = self.woken.try_recv().ok()?;
        let Some(task) = self.tasks.get_mut(&id) else { return Some((id, false)) };
        task.bell.queued.store(false, Ordering::Release);
        let ended = task.work.as_mut().poll(&mut Context::from_waker(&task.waker)).is_ready();
        if ended {
            self.tasks.remove(&id);
        }
        Some((id, ended))
    }
}

impl std::fmt::Debug for Tasks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tasks").field("tasks", &Vec::from_iter(self.tasks.keys())).finish_non_exhaustive()
    }
}
