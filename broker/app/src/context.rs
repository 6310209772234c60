//! Everything that an application's function may use of the world.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};

use tribunal_client::group::GroupConfig;
use tribunal_client::{ConsumerConfig, NetConfig, OffsetReset, PatternError, ProducerConfig, TopicPattern};
use tribunal_common::{ClientKind, Obs};
use tribunal_contract::{Disk, NodeId, Span, SyncOp, Time};
use tribunal_protocol::Str;

use crate::clients::{Client, Core};
use crate::consumer::Topics;
use crate::reply::reply;
use crate::sleep::Sleeps;
use crate::stream::Addresses;
use crate::tasks::Work;
use crate::{Admin, Consumer, Files, Host, Producer, Reader, Service, Sleep, Stream, Task};

/// The world of an application: time, tasks, clients of the cluster, and a disk. A clone is the same context.
///
/// In the simulator, a function is deterministic if it takes time, chance and data only from here. It is crashed and
/// started again like any process; then only its disk and the cluster remember anything.
#[derive(Clone, Debug)]
pub struct Context(Rc<Shared>);

/// Work on the disk of the process.
pub(crate) type DiskWork = Box<dyn FnOnce(&mut dyn Disk)>;

/// A call of the application for the machine, which performs all of them in order.
pub(crate) enum Ask {
    Open(u32, Client, ClientKind),
    /// The client has one more call to perform.
    Work(u32),
    /// The last handle to the client is gone.
    Close(u32),
    SetTimer(u32, Span),
    CancelTimer(u32),
    Disk(DiskWork),
    Observe(Obs),
    Spawn(u64, Work),
    Abort(u64),
}

pub(crate) struct Shared {
    pub(crate) now: Cell<Time>,
    pub(crate) asks: RefCell<VecDeque<Ask>>,
    /// Woken by the next call, if the tasks run on another executor.
    pub(crate) on_ask: Cell<Option<Waker>>,
    pub(crate) sleeps: RefCell<Sleeps>,
    pub(crate) syncs: RefCell<crate::files::Syncs>,
    /// The state of the generator of [`Context::random`].
    pub(crate) random: Cell<u64>,
    brokers: Vec<NodeId>,
    addresses: Addresses,
    folder: Option<PathBuf>,
    next_client: Cell<u32>,
    next_task: Cell<u64>,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("now", &self.now).field("brokers", &self.brokers).finish_non_exhaustive()
    }
}

impl Context {
    pub(crate) fn new(brokers: Vec<NodeId>, addresses: Vec<String>, folder: Option<PathBuf>) -> Context {
        Context(Rc::new(Shared {
            now: Cell::new(Time(0)),
            asks: RefCell::default(),
            on_ask: Cell::default(),
            sleeps: RefCell::default(),
            syncs: RefCell::default(),
            random: Cell::new(0),
            addresses: Rc::new(RefCell::new(addresses.into_iter().zip(brokers.iter().copied()).collect())),
            brokers,
            folder,
            next_client: Cell::new(0),
            next_task: Cell::new(crate::tasks::MAIN + 1),
        }))
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.0
    }

    pub(crate) fn ask(&self, ask: Ask) {
        self.0.asks.borrow_mut().push_back(ask);
        self.0.on_ask.take().into_iter().for_each(Waker::wake);
    }

    pub(crate) fn sleeps(&self) -> &RefCell<Sleeps> {
        &self.0.sleeps
    }

    /// Opens a client whose calls the machine performs.
    pub(crate) fn open<C: Core>(&self, core: C, kind: ClientKind) -> Port<C> {
        let id = self.0.next_client.replace(self.0.next_client.get() + 1);
        let core = Rc::new(RefCell::new(core));
        self.ask(Ask::Open(id, C::client(core.clone()), kind));
        Port { id, core, context: self.clone() }
    }

    /// The wall clock of this process. It is for timestamps and for people: it may jump, and other processes' clocks
    /// differ. Wait with [`Context::sleep`].
    pub fn now(&self) -> Time {
        self.0.now.get()
    }

    /// Waits.
    pub fn sleep(&self, span: impl Into<Span>) -> Sleep {
        Sleep::new(self.clone(), span.into())
    }

    /// Waits for a future, but not for longer than this. `None` if it has not ended then; it is dropped, which ends it at
    /// its present `await`.
    pub async fn timeout<T>(&self, span: impl Into<Span>, future: impl Future<Output = T>) -> Option<T> {
        let (mut future, mut over) = (pin!(future), pin!(self.sleep(span)));
        std::future::poll_fn(move |context| {
            if let Poll::Ready(value) = future.as_mut().poll(context) {
                return Poll::Ready(Some(value));
            }
            over.as_mut().poll(context).map(|()| None)
        })
        .await
    }

    /// Runs another task beside this one, on the same thread. The process ends with the application's own function,
    /// whatever its tasks do.
    pub fn spawn<T: 'static>(&self, future: impl Future<Output = T> + 'static) -> Task<T> {
        let (answer, result) = reply();
        let id = self.0.next_task.replace(self.0.next_task.get() + 1);
        self.ask(Ask::Spawn(id, Box::pin(async move { answer.give(future.await) })));
        Task { id, result, context: self.clone() }
    }

    pub(crate) fn abort(&self, task: u64) {
        self.ask(Ask::Abort(task));
    }

    /// A random number. The simulator draws it from the seed, and a process differently at each start.
    pub fn random(&self) -> u64 {
        // SplitMix64: small, and good enough for jitter, shards and names.
        let state = self.0.random.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.0.random.set(state);
        let mixed = (state ^ state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    /// Reports something to the properties and to the record of a run. A real process drops it.
    pub fn observe(&self, observation: Obs) {
        self.ask(Ask::Observe(observation));
    }

    /// A producer with Kafka's defaults.
    pub fn producer(&self) -> Producer {
        self.producer_with(self.producer_config())
    }

    /// A producer with these settings: `ProducerConfig { acks: Acks::Leader, ..ctx.producer_config() }`.
    pub fn producer_with(&self, config: ProducerConfig) -> Producer {
        Producer::new(self, config)
    }

    /// The default settings of a producer for this cluster.
    pub fn producer_config(&self) -> ProducerConfig {
        ProducerConfig::new(self.0.brokers.clone())
    }

    /// A member of a group that reads these topics, from their beginning where nothing is committed. It commits only when
    /// asked to (`enable.auto.commit=false`). It joins the group with its first poll.
    pub fn consumer(&self, group: &str, topics: &[&str]) -> Consumer {
        self.consumer_with(self.group_config(group), topics)
    }

    /// A member of a group with these settings: `GroupConfig { instance: Some("till-1".into()), ..ctx.group_config("tills") }`.
    pub fn consumer_with(&self, config: GroupConfig, topics: &[&str]) -> Consumer {
        Consumer::new(self, config, Topics::Named(topics.iter().map(|topic| Str::from(*topic)).collect()))
    }

    /// A member of a group that reads every topic whose whole name matches a regular expression, such as `orders-.*`. With
    /// the classic protocol it notices a new topic within `metadata.max.age.ms`, and leaves out internal topics.
    ///
    /// # Errors
    /// If the pattern is empty or no regular expression.
    pub fn consumer_matching(&self, config: GroupConfig, pattern: &str) -> Result<Consumer, PatternError> {
        Ok(Consumer::new(self, config, Topics::Matching(TopicPattern::new(pattern)?)))
    }

    /// The settings of [`Context::consumer`].
    pub fn group_config(&self, group: &str) -> GroupConfig {
        let config = GroupConfig::new(self.0.brokers.clone(), Str::from(group));
        let consumer = ConsumerConfig { offset_reset: OffsetReset::Earliest, ..config.consumer };
        GroupConfig { consumer, auto_commit: None, ..config }
    }

    /// A consumer of these partitions, without a group. It begins at the start of each.
    pub fn reader(&self, partitions: &[(&str, i32)]) -> Reader {
        self.reader_with(self.reader_config(), partitions)
    }

    /// A consumer without a group, with these settings.
    pub fn reader_with(&self, config: ConsumerConfig, partitions: &[(&str, i32)]) -> Reader {
        Reader::new(self, config, partitions)
    }

    /// The settings of [`Context::reader`].
    pub fn reader_config(&self) -> ConsumerConfig {
        ConsumerConfig { offset_reset: OffsetReset::Earliest, ..ConsumerConfig::new(self.0.brokers.clone()) }
    }

    /// An administrator of the cluster.
    pub fn admin(&self) -> Admin {
        Admin::new(self, &NetConfig::new(self.0.brokers.clone()))
    }

    /// Runs a machine inside this application. It starts at once, and finds the cluster through [`Context::brokers`].
    pub fn host<S: Service>(&self, service: S) -> Host<S> {
        Host::new(self, service)
    }

    /// The nodes of the brokers through which this application finds its cluster, for machines that it hosts.
    pub fn brokers(&self) -> &[NodeId] {
        &self.0.brokers
    }

    /// Opens a connection of bytes to the broker at an address, `host:port`: one of [`Context::bootstrap_servers`], or one that metadata
    /// has told on another such connection. With it, a client that somebody else wrote runs as an application, if it is generic
    /// over its connections.
    ///
    /// # Errors
    /// If the address is unknown, or the broker cannot be reached.
    pub async fn connect(&self, address: &str) -> std::io::Result<Stream> {
        Stream::connect(self, address).await
    }

    /// The addresses of the brokers through which this application finds its cluster.
    pub fn bootstrap_servers(&self) -> Vec<String> {
        self.0
            .addresses
            .borrow()
            .iter()
            .filter(|(_, node)| self.0.brokers.contains(node))
            .map(|(at, _)| at.clone())
            .collect()
    }

    pub(crate) fn addresses(&self) -> &Addresses {
        &self.0.addresses
    }

    /// The files of this process. They survive a crash as far as they are synced.
    pub fn disk(&self) -> Files {
        Files::new(self.clone())
    }

    /// The folder of [`Context::disk`] in the real file system. `None` in the simulator, whose disks are no files.
    pub fn folder(&self) -> Option<&Path> {
        self.0.folder.as_deref()
    }

    /// The number under which a sync is asked for.
    pub(crate) fn sync_op(&self, answer: crate::files::Done) -> SyncOp {
        self.0.syncs.borrow_mut().add(answer)
    }
}

/// A client, seen from the application. Dropping it closes the client.
#[derive(Debug)]
pub(crate) struct Port<C> {
    id: u32,
    pub(crate) core: Rc<RefCell<C>>,
    pub(crate) context: Context,
}

impl<C> Port<C> {
    /// Gives the client one more call to perform.
    pub(crate) fn call(&self, add: impl FnOnce(&mut C)) {
        add(&mut self.core.borrow_mut());
        self.context.ask(Ask::Work(self.id));
    }
}

impl<C> Drop for Port<C> {
    fn drop(&mut self) {
        self.context.ask(Ask::Close(self.id));
    }
}
