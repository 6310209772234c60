//! The machine that runs an application's function.

use std::future::Future;
use std::path::PathBuf;
use std::task::Waker;

use tribunal_client::ClientIo;
use tribunal_common::{ClientObs, Obs, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, SortedMap, Time, TimerId};
use tribunal_protocol::Message;

use crate::clients::Client;
use crate::context::Ask;
use crate::tasks::{MAIN, Tasks, Work};
use crate::wiring::{Wire, Wiring};
use crate::{Context, Detached, Observed};

/// What an application's function returns: nothing, or a result whose error ends the process as a failure.
pub trait Outcome {
    /// The reason that the application has failed, if it has.
    fn failure(self) -> Option<String>;
}

impl Outcome for () {
    fn failure(self) -> Option<String> {
        None
    }
}

impl<E: core::fmt::Display> Outcome for Result<(), E> {
    fn failure(self) -> Option<String> {
        self.err().map(|error| error.to_string())
    }
}

/// The place where an application runs.
#[derive(Clone, Debug)]
pub struct Place {
    /// The brokers through which it finds its cluster.
    pub brokers: Vec<NodeId>,
    /// The address of each of them, `host:port`.
    pub addresses: Vec<String>,
    /// The folder of its files. `None` in the simulator, whose disks are no files.
    pub folder: Option<PathBuf>,
    /// In a real process, the function may also wait for futures that are not of this crate: sockets, say. When one of them
    /// wakes it outside of a step, this is called, and the world has to answer with `Event::Input(())`.
    pub waker: Waker,
}

/// An application: a function from a [`Context`] to a future, as a machine of the contract.
///
/// Each step takes one event, gives it to the client that it is for, and then polls the tasks that this has woken, until
/// everything waits for another event. The machine ends with the function. A function that returns an error panics, which
/// the simulator judges as a violation.
///
/// Its state is a future, so it cannot be copied or compared: an application runs in the simulator and for real, but not
/// under the model checker.
#[derive(Debug)]
pub struct Application {
    // Tasks go first, because they hold handles to clients.
    tasks: Tasks,
    context: Context,
    clients: SortedMap<u32, Client>,
    wiring: Wiring,
    /// The function, until the process starts.
    main: Main,
}

struct Main(Option<Work>);

impl core::fmt::Debug for Main {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(if self.0.is_some() { "not started" } else { "started" })
    }
}

impl Application {
    /// An application that finds its cluster through these brokers. Their addresses are those that brokers have in the
    /// simulator: `b1:9092`.
    pub fn new<T>(main: impl FnOnce(Context) -> T + 'static, brokers: Vec<NodeId>) -> Application
    where
        T: Future<Output: Outcome> + 'static,
    {
        let addresses = brokers.iter().map(|node| format!("b{}:9092", node.0)).collect();
        let place = Place { brokers, addresses, folder: None, waker: Waker::noop().clone() };
        Application::at(place, main)
    }

    /// An application without a function. Tasks of another executor use its context.
    pub fn detached(brokers: Vec<NodeId>) -> (Application, Detached) {
        let application = Application::new(|_| std::future::pending::<()>(), brokers);
        let detached = Detached(application.context.clone());
        (application, detached)
    }

    /// An application at any place.
    pub fn at<T>(place: Place, main: impl FnOnce(Context) -> T + 'static) -> Application
    where
        T: Future<Output: Outcome> + 'static,
    {
        let Place { brokers, addresses, folder, waker } = place;
        let context = Context::new(brokers, addresses, folder);
        let own = context.clone();
        let work = async move {
            if let Some(why) = main(own).await.failure() {
                panic!("the application has failed: {why}");
            }
        };
        Application {
            tasks: Tasks::new(waker),
            context,
            clients: SortedMap::new(),
            wiring: Wiring::default(),
            main: Main(Some(Box::pin(work))),
        }
    }

    /// Ends the tasks and all clients but the producers, which go on with what they have accepted. Consumers commit nothing more.
    pub fn end<D: Disk, F: Effects<Message, Observed>>(&mut self, disk: &mut D, fx: &mut F) {
        self.tasks.clear();
        while let Some(ask) = self.next_ask() {
            let is_producer = |id| matches!(self.clients.get(id), Some(Client::Producer(_)));
            if matches!(&ask, Ask::Open(..)) || matches!(&ask, Ask::Work(id) | Ask::Close(id) if is_producer(id)) {
                self.perform(ask, disk, fx);
            }
        }
        for (id, _) in self.clients.extract_if(.., |_, client| !matches!(client, Client::Producer(_))) {
            self.wiring.close(id, fx);
        }
    }

    /// The number of records that its producers have accepted, and whose outcome is open.
    pub fn undelivered(&self) -> u64 {
        let of = |client: &Client| {
            if let Client::Producer(core) = client { core.borrow().producer.undelivered() } else { 0 }
        };
        self.clients.values().map(of).sum()
    }

    fn handle<F: Effects<Message, Observed>>(&mut self, event: Event<Message, ()>, fx: &mut F) {
        match event {
            Event::Start => {
                let half = |fx: &mut F| u64::from(fx.choose(u32::MAX));
                self.context.shared().random.set(half(fx) << 32 | half(fx));
                if let Some(work) = self.main.0.take() {
                    self.tasks.add(MAIN, work);
                }
            }
            Event::Timer(TimerId { class: timers::APPLICATION, index }) => {
                let over = self.context.sleeps().borrow_mut().remove(index);
                if let Some(answer) = over {
                    answer.give(());
                }
            }
            Event::Synced { op, result } => {
                let done = self.context.shared().syncs.borrow_mut().remove(op);
                if let Some(answer) = done {
                    answer.give(result);
                }
            }
            event => {
                if let Some((client, event)) = self.wiring.inward(event, fx) {
                    self.of_client(client, fx, |core, io| core.handle(event, io));
                }
            }
        }
    }

    /// Runs something on a client, and removes the client if it has ended.
    fn of_client<F: Effects<Message, Observed>>(
        &mut self,
        id: u32,
        fx: &mut F,
        run: impl FnOnce(&Client, &mut ClientIo<'_, Wire<'_, F>>),
    ) {
        let Some(client) = self.clients.get(&id) else { return };
        let mut wire = Wire { client: id, wiring: &mut self.wiring, fx };
        run(client, &mut ClientIo { now: self.context.now(), fx: &mut wire });
        if client.is_closed() {
            self.wiring.close(id, fx);
            self.clients.remove(&id);
        }
    }

    fn perform<D: Disk, F: Effects<Message, Observed>>(&mut self, ask: Ask, disk: &mut D, fx: &mut F) {
        let timer = |index| TimerId { class: timers::APPLICATION, index };
        match ask {
            Ask::Open(id, client, kind) => {
                fx.observe(Observed { client: Some(id), obs: Obs::Client(ClientObs::Opened(kind)) });
                self.clients.insert(id, client);
            }
            Ask::Work(id) => self.of_client(id, fx, |client, io| client.work(io)),
            Ask::Close(id) => self.of_client(id, fx, |client, io| client.close(io)),
            Ask::SetTimer(index, span) => fx.set_timer(timer(index), span, span),
            Ask::CancelTimer(index) => fx.cancel_timer(timer(index)),
            Ask::Disk(work) => work(disk),
            Ask::Observe(observation) => fx.observe(Observed { client: None, obs: observation }),
            Ask::Spawn(id, work) => self.tasks.add(id, work),
            Ask::Abort(id) => self.tasks.remove(id),
        }
    }

    /// Lets the application go on until it waits for another event. Returns whether its function has ended.
    fn go_on<D: Disk, F: Effects<Message, Observed>>(&mut self, disk: &mut D, fx: &mut F) -> bool {
        loop {
            while let Some(ask) = self.next_ask() {
                self.perform(ask, disk, fx);
            }
            match self.tasks.poll_next() {
                Some((MAIN, true)) => {
                    // Nothing that it has begun is done any more, but its last words count.
                    for ask in self.context.shared().asks.take() {
                        match ask {
                            Ask::Observe(_) => self.perform(ask, disk, fx),
                            // For a world that calls `end`.
                            Ask::Open(_, Client::Producer(_), _) | Ask::Work(_) | Ask::Close(_) => {
                                self.context.ask(ask)
                            }
                            _ => {}
                        }
                    }
                    return true;
                }
                Some(_) => {}
                None => return false,
            }
        }
    }

    fn next_ask(&self) -> Option<Ask> {
        self.context.shared().asks.borrow_mut().pop_front()
    }
}

impl Machine for Application {
    type Msg = Message;
    type Input = ();
    type Obs = Observed;

    fn step<D: Disk, F: Effects<Message, Observed>>(
        &mut self,
        now: Time,
        event: Event<Message, ()>,
        disk: &mut D,
        fx: &mut F,
    ) {
        self.context.shared().now.set(now);
        self.tasks.set_running(true);
        self.handle(event, fx);
        if self.go_on(disk, fx) {
            fx.halt("the application's function has returned");
        }
        self.tasks.set_running(false);
    }
}
