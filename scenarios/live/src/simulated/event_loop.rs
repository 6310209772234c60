//! The loop of a run whose brokers are simulated processes. It takes the place of tokio's runtime and of the machine's clock.
//!
//! Tasks run until all of them wait. Then the processes run, and when those wait too, the clock jumps.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::sync::mpsc;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_hosts::{Attempt, Connection};

use super::supervisor::{LostFiles, Supervisor};
use crate::clock::{self, Tasks};

/// What processes have done that their cluster must act on.
pub(crate) enum Notice {
    Connecting(Connection, Attempt),
    PowerLost(NodeId, LostFiles),
}

pub(crate) struct EventLoop {
    pub(crate) supervisor: Rc<Supervisor>,
    tasks: Rc<Tasks>,
    /// When the processes or the network must run next, unless they get something before.
    due: Cell<Option<Time>>,
    sender: mpsc::UnboundedSender<Notice>,
    /// The cluster takes it.
    pub(crate) notices: RefCell<Option<mpsc::UnboundedReceiver<Notice>>>,
}

impl EventLoop {
    pub(super) fn new(supervisor: Rc<Supervisor>, tasks: Rc<Tasks>) -> Rc<EventLoop> {
        let (sender, notices) = mpsc::unbounded_channel();
        Rc::new(EventLoop { supervisor, tasks, due: Cell::new(None), sender, notices: Some(notices).into() })
    }

    /// Runs the tasks and the processes until `main` ends.
    pub(super) fn block_on<T>(&self, main: impl Future<Output = T>) -> T {
        let (mut main, programs) = (pin!(main), &self.supervisor.programs);
        self.tasks.wake_main();
        loop {
            if let Poll::Ready(result) = self.tasks.run_with_main(main.as_mut()) {
                return result;
            }
            // The run gives a new process the clock of its node, before its first instruction.
            if programs.have_started.get() {
                self.tasks.wake_main();
                continue;
            }
            self.step(self.tasks.due().expect("the cluster's supervision always has a timer"));
            if programs.have_messages.take() {
                self.tasks.wake_main();
            }
        }
    }

    /// Runs only the processes, until a future that needs no task or timer ends. `None` if the time is over first.
    pub(crate) fn without_tasks<T>(&self, within: Duration, future: impl Future<Output = T>) -> Option<T> {
        let (mut future, limit) = (pin!(future), self.tasks.now() + Span(within.as_nanos() as u64));
        while self.tasks.now() < limit {
            match future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(result) => return Some(result),
                Poll::Pending => self.step(limit),
            }
        }
        None
    }

    /// Lets the processes run if they have something to do now. Otherwise moves the clock to their next turn, or to `limit`.
    fn step(&self, limit: Time) {
        let (now, Supervisor { programs, links, ending, .. }) = (self.tasks.now(), &*self.supervisor);
        if ending.borrow().limit.is_some() {
            return clock::set_time(limit);
        }
        // The network stands still while the run has the kernel.
        let links = links.get().filter(|links| links.are_free());
        let due = if links.is_some() { self.due.get() } else { self.supervisor.processes_due.get() };
        match due {
            _ if programs.have_news.get() || links.is_some() && programs.hosts.borrow().streams.is_waiting() => {}
            Some(due) if due < limit => clock::set_time(due.max(now)),
            _ => return clock::set_time(limit),
        }
        let now = self.tasks.now();
        let (due, losses) =
            self.supervisor.run(now, &mut |streams| links.iter().for_each(|links| links.carry(streams, now)));
        self.due.set(due);
        let (attempts, _) = programs.hosts.borrow_mut().take_arrivals();
        let connecting = attempts.into_iter().map(|attempt| Notice::Connecting(Connection::at(attempt.end), attempt));
        let notices = losses.into_iter().map(|(node, lost)| Notice::PowerLost(node, lost)).chain(connecting);
        notices.for_each(|notice| drop(self.sender.send(notice)));
    }
}
