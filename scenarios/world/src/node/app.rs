//! Applications of user tests, as nodes of the world.

use std::fmt::Debug;
use std::sync::Arc;

use tribunal_app::{Application, Observed};
use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{ConnId, Disk, DynDisk, Effects, Event, Lane, Machine, NodeId, Span, Time, TimerId};
use tribunal_protocol::Message;

use crate::node::packet::{Inner, Packet, Report};
use crate::node::stand_in::StandIn;

/// A machine whose type the world does not know.
trait AnyApp: Debug {
    fn step(&mut self, now: Time, event: Event<Message, ()>, disk: DynDisk<'_>, fx: DynEffects<'_>);
}

impl<M> AnyApp for M
where
    M: Machine<Msg = Message, Input = (), Obs = Obs>,
{
    fn step(&mut self, now: Time, event: Event<Message, ()>, mut disk: DynDisk<'_>, mut fx: DynEffects<'_>) {
        Machine::step(self, now, event, &mut disk, &mut fx);
    }
}

/// An application that a user test adds.
#[derive(Debug)]
pub struct App(Kind);

#[derive(Debug)]
enum Kind {
    /// An async function, with clients that are judged one by one.
    Function(Box<Application>),
    Machine {
        machine: Box<dyn AnyApp>,
        /// The number of earlier starts of this process.
        incarnation: u32,
    },
}

impl App {
    /// Wraps the machine as an application. `incarnation` is the number of earlier starts of this process.
    pub fn machine<M>(machine: M, incarnation: u32) -> App
    where
        M: Machine<Msg = Message, Input = (), Obs = Obs> + 'static,
    {
        App(Kind::Machine { machine: Box::new(machine), incarnation })
    }

    /// Wraps an async function.
    pub fn function(application: Application) -> App {
        App(Kind::Function(Box::new(application)))
    }

    pub(crate) fn step<D: Disk, F: Effects<Packet, Report>>(
        &mut self,
        now: Time,
        event: Event<Message, ()>,
        disk: &mut D,
        fx: &mut F,
    ) {
        match &mut self.0 {
            Kind::Function(application) => application.step(now, event, disk, &mut OfClients(fx)),
            Kind::Machine { machine, incarnation } => {
                let fx = DynEffects { fx: &mut Inner(fx, None), incarnation: *incarnation };
                machine.step(now, event, disk.erased(), fx);
            }
        }
    }
}

/// The effects of an application with several clients, whose observations name the client.
struct OfClients<'a, F>(&'a mut F);

impl<F: Effects<Packet, Report>> Effects<Message, Observed> for OfClients<'_, F> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        self.0.send(conn, Packet(Box::new(msg)));
    }
    fn close(&mut self, conn: ConnId) {
        self.0.close(conn);
    }
    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.0.connect(peer, lane);
    }
    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.0.set_timer(id, min, max);
    }
    fn cancel_timer(&mut self, id: TimerId) {
        self.0.cancel_timer(id);
    }
    fn observe(&mut self, observation: Observed) {
        self.0.observe(Report { obs: observation.obs, client: observation.client });
    }
    fn choose(&mut self, n: u32) -> u32 {
        self.0.choose(n)
    }
    fn rare(&mut self, site: u8) -> bool {
        self.0.rare(site)
    }
    fn halt(&mut self, reason: &'static str) {
        self.0.halt(reason);
    }
}

/// An application of a test: how to make it at each start, and when its process is killed.
#[derive(Clone)]
pub struct AppSpec {
    /// Its name in reports.
    pub name: String,
    /// Makes the machine for a start of the process. The argument counts the starts from 0.
    pub make: Arc<dyn Fn(u32) -> App + Send + Sync>,
    /// For each crash: the time after the workload's zero, and how long the process stays down.
    pub crashes: Vec<(Span, Span)>,
}

impl Debug for AppSpec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppSpec").field("name", &self.name).field("crashes", &self.crashes).finish_non_exhaustive()
    }
}

/// A property that a user test defines. It sees everything that brokers and clients report, from the start of the run.
pub trait Watch {
    /// Takes in an observation.
    ///
    /// # Errors
    /// The text of the violation, if the property does not hold.
    fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) -> Result<(), String>;

    /// Called at the end of the run.
    ///
    /// # Errors
    /// The text of the violation, if the property does not hold.
    fn finish(&mut self) -> Result<(), String> {
        Ok(())
    }
}

/// A property of a test: its name, and how to make its state for a run.
#[derive(Clone)]
pub struct WatchSpec {
    /// Its name in violations.
    pub name: String,
    /// Makes the state at the start of a run.
    pub make: Arc<dyn Fn() -> Box<dyn Watch> + Send + Sync>,
}

impl Debug for WatchSpec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WatchSpec").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The parts that a test adds to the world.
#[derive(Clone, Debug, Default)]
pub struct Extras {
    /// Applications.
    pub apps: Vec<AppSpec>,
    /// Properties.
    pub watches: Vec<WatchSpec>,
    /// How long applications go on after the faults have ended.
    pub settle: Span,
    /// Functions that perform workloads of the plan.
    pub stand_in: Option<Arc<dyn StandIn>>,
}

pub(crate) struct DynEffects<'a> {
    pub(crate) fx: &'a mut dyn Effects<Message, Obs>,
    pub(crate) incarnation: u32,
}

/// The low bits of a record id count the records of an incarnation; the incarnation itself is in the bits above.
const IDS: u32 = 40;

impl DynEffects<'_> {
    /// Makes record ids distinct across incarnations. A producer counts its records from 0, and so does the producer of
    /// the next incarnation, but in the history they are different records of one node.
    fn distinct(&self, mut obs: Obs) -> Obs {
        if let Obs::Client(
            ClientObs::Send { id, .. } | ClientObs::Acknowledged { id, .. } | ClientObs::Failed { id, .. },
        ) = &mut obs
        {
            *id |= u64::from(self.incarnation) << IDS;
        }
        obs
    }
}

impl Effects<Message, Obs> for DynEffects<'_> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        self.fx.send(conn, msg);
    }
    fn close(&mut self, conn: ConnId) {
        self.fx.close(conn);
    }
    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.fx.connect(peer, lane);
    }
    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.fx.set_timer(id, min, max);
    }
    fn cancel_timer(&mut self, id: TimerId) {
        self.fx.cancel_timer(id);
    }
    fn observe(&mut self, observation: Obs) {
        let observation = self.distinct(observation);
        self.fx.observe(observation);
    }
    fn choose(&mut self, n: u32) -> u32 {
        self.fx.choose(n)
    }
    fn rare(&mut self, site: u8) -> bool {
        self.fx.rare(site)
    }
    fn halt(&mut self, reason: &'static str) {
        self.fx.halt(reason);
    }
}
