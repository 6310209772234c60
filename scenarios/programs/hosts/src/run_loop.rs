//! The loop of every run with simulated processes. It takes the place of tokio's runtime and of the machine's clock.
//!
//! The phases of the run are its main task. Tasks run until all of them wait, and the waiting phases lend the kernel's links to the
//! loop. Then the network and the processes have a turn, and when those wait too, the clock jumps. Phases whose brokers are machines
//! move the clock themselves up to [`RunLoop::due`], so that an event that concerns no process costs no turn.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::sync::mpsc;
use tribunal_contract::{NodeId, Span, StableSort, Time};
use tribunal_process::Event;
use tribunal_sim::streams::Streams;
use tribunal_world::external::SharedLinks;

use crate::clock::{self, Tasks};
use crate::supervisor::{LostFiles, Supervisor};
use crate::{Attempt, Connection, LEAVE_OUT, Programs};

/// What processes have done that their cluster must act on.
pub enum Notice {
    /// A process tries to connect. The connection is the target's end, which must be accepted or reset.
    Connecting(Connection, Attempt),
    /// The host on this node has lost power, and with it bytes of these files.
    PowerLost(NodeId, LostFiles),
}

/// The loop of a run with simulated processes. It takes the place of tokio's runtime and of the real clock.
pub struct RunLoop {
    /// Looks after the run's simulated processes.
    pub supervisor: Rc<Supervisor>,
    tasks: Rc<Tasks>,
    /// When the processes or the network must run next, unless they get something before.
    due: Cell<Option<Time>>,
    /// The same for the processes alone.
    processes_due: Cell<Option<Time>>,
    /// Whether the phases wait for a turn at the present time.
    is_awaited: Cell<bool>,
    sender: mpsc::UnboundedSender<Notice>,
    /// A cluster of processes takes it.
    pub notices: RefCell<Option<mpsc::UnboundedReceiver<Notice>>>,
}

impl RunLoop {
    /// A loop that runs these tasks and the supervisor's processes.
    pub fn new(supervisor: Rc<Supervisor>, tasks: Rc<Tasks>) -> Rc<RunLoop> {
        let (sender, notices) = mpsc::unbounded_channel();
        Rc::new(RunLoop {
            supervisor,
            tasks,
            due: Cell::new(None),
            processes_due: Cell::new(None),
            is_awaited: Cell::new(false),
            sender,
            notices: Some(notices).into(),
        })
    }

    /// Runs the tasks and the processes until `main` ends.
    pub fn block_on<T>(&self, main: impl Future<Output = T>) -> T {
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
            let is_awaited = self.is_awaited.take();
            match is_awaited {
                true => self.turn(),
                false => self.step(self.tasks.due().expect("the cluster's supervision always has a timer")),
            }
            if programs.have_messages.take() || is_awaited {
                self.tasks.wake_main();
            }
        }
    }

    /// When the processes or the network must run next, unless they get something before.
    pub fn due(&self) -> Option<Time> {
        self.due.get()
    }

    /// Whether they have got something.
    pub fn has_news(&self) -> bool {
        let programs = &self.supervisor.programs;
        programs.have_news.get() || programs.hosts.borrow().streams.is_waiting()
    }

    /// Plans a turn if there is work now. The caller must then lend these links, and wait once.
    pub fn ask_for_turn(&self) -> Option<&SharedLinks> {
        self.is_awaited.set(self.has_news() || self.due().is_some_and(|due| due <= self.tasks.now()));
        self.supervisor.links.get().filter(|_| self.is_awaited.get())
    }

    /// Runs only the processes, until a future that needs no task or timer ends. `None` if the time is over first.
    pub fn without_tasks<T>(&self, within: Duration, future: impl Future<Output = T>) -> Option<T> {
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
        let due = if links.is_some() { self.due.get() } else { self.processes_due.get() };
        match due {
            _ if programs.have_news.get() || links.is_some() && self.has_news() => {}
            Some(due) if due < limit => clock::set_time(due.max(now)),
            _ => return clock::set_time(limit),
        }
        self.turn();
    }

    /// Lets the network and the processes do what is due now.
    fn turn(&self) {
        let (now, Supervisor { programs, links, ending, .. }) = (self.tasks.now(), &*self.supervisor);
        let (Programs { hosts, processes, have_news, .. }, mut losses) = (&**programs, Vec::new());
        let carry = &mut |streams: &mut Streams| links.get().iter().for_each(|links| links.carry(streams, now));
        let mut exchange = || hosts.borrow_mut().exchange(&mut processes.borrow_mut(), carry);
        if exchange() | have_news.take() || self.processes_due.get().is_some_and(|due| due <= now) {
            self.processes_due.set(processes.borrow_mut().run(now).unwrap_or_else(|why| {
                ending.borrow_mut().limit = Some(format!("{why}; {LEAVE_OUT}"));
                None
            }));
            let mut events = processes.borrow_mut().take_events();
            events.stable_sort_by_key(|event| !matches!(event, Event::PowerLost(..)));
            losses.extend(events.into_iter().filter_map(|event| self.supervisor.take(event, now)));
            self.supervisor.look_for_embedded_kafka();
            have_news.set(exchange() || have_news.get());
        }
        self.due.set(self.processes_due.get().into_iter().chain(hosts.borrow().streams.due()).min());
        // With our brokers the decoder takes the attempts.
        if self.notices.borrow().is_some() {
            return;
        }
        let (attempts, _) = programs.hosts.borrow_mut().take_arrivals();
        let connecting = attempts.into_iter().map(|attempt| Notice::Connecting(Connection::at(attempt.end), attempt));
        let notices = losses.into_iter().map(|(node, lost)| Notice::PowerLost(node, lost)).chain(connecting);
        notices.for_each(|notice| drop(self.sender.send(notice)));
    }
}
