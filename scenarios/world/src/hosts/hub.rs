//! What the hosts and the phases of a hosted run share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::ops::Deref;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_language::{Plan, Workload};
use tribunal_sim::{Fault, Ran};

use crate::build;
use crate::ids::ADMIN;
use crate::kernel::{KernelSlot, Lent, Nodes, RealCluster, SimKernel};
use crate::outside::simulator::{CONTROL_HOST, Listener, Local, Simulator, Socket};
use crate::outside::{Order, ServedProgram};

pub(crate) struct Hub {
    pub(crate) simulator: Box<dyn Deref<Target = dyn Simulator>>,
    pub(crate) program: Option<Rc<dyn ServedProgram>>,
    /// The brokers, if they are real.
    pub(crate) real: Option<Rc<dyn RealCluster>>,
    /// The host of each of the plan's nodes.
    pub(crate) hosts: Vec<String>,
    pub(crate) kernel: Rc<KernelSlot>,
    /// Whether the cluster is part of a user's simulation, whose faults the kernel does not see.
    pub(crate) is_embedded: bool,
    /// The user's clients. The first stands for all foreign ones, and is added when the cluster is ready.
    pub(crate) guests: RefCell<Vec<(String, NodeId)>>,
    /// Whether the user's test has asked for the final checks.
    pub(crate) is_ending: Cell<bool>,
    /// The number of hosts that have run each node. Only the last one counts.
    pub(crate) generations: RefCell<SortedMap<NodeId, u32>>,
    pub(crate) wakers: RefCell<SortedMap<NodeId, Waker>>,
    origin: Cell<Option<Duration>>,
    /// The time of a run on real brokers.
    caught_up: Cell<Option<Time>>,
    attempts: Cell<u32>,
    cuts: RefCell<BTreeSet<(NodeId, NodeId)>>,
}

impl Hub {
    pub(crate) fn new(simulator: &'static dyn Simulator, plan: &Plan, is_embedded: bool) -> Rc<Hub> {
        Rc::new(Hub { is_embedded, ..Hub::on(Box::new(simulator), plan) })
    }

    pub(crate) fn of_cluster(
        cluster: Rc<dyn RealCluster>,
        program: Option<Rc<dyn ServedProgram>>,
        plan: &Plan,
    ) -> Rc<Hub> {
        Rc::new(Hub {
            program,
            real: Some(cluster.clone()),
            ..Hub::on(Box::new(Rc::new(cluster) as Rc<dyn Simulator>), plan)
        })
    }

    fn on(simulator: Box<dyn Deref<Target = dyn Simulator>>, plan: &Plan) -> Hub {
        // In the order in which `Machines` numbers the nodes.
        let mut hosts = vec![CONTROL_HOST.to_owned()];
        hosts.extend((1..=plan.cluster.nodes()).map(|id| format!("b{id}")));
        hosts.extend((0..build::clients(plan).len()).map(|n| format!("tribunal-client-{n}")));
        // The prober and the auditor check the healed cluster, so they run beside the admin.
        hosts.extend([CONTROL_HOST; 2].map(str::to_owned));
        let outboxes = plan.workloads.iter().filter_map(Workload::outbox);
        hosts.extend((0..outboxes.count()).map(|n| format!("tribunal-outbox-{n}")));
        Hub {
            simulator,
            real: None,
            program: None,
            hosts,
            kernel: Rc::default(),
            is_embedded: false,
            guests: RefCell::default(),
            is_ending: Cell::new(false),
            generations: RefCell::default(),
            wakers: RefCell::default(),
            origin: Cell::new(None),
            caught_up: Cell::new(None),
            attempts: Cell::new(0),
            cuts: RefCell::default(),
        }
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        (0..self.hosts.len() as u32).map(NodeId)
    }

    /// The wall clock's time at the start of a run on real brokers.
    pub(crate) fn epoch(&self) -> Option<Time> {
        let now = self.real.as_ref()?.now();
        self.origin.set(Some(now));
        Some(Time(now.as_nanos() as u64))
    }

    pub(crate) fn nodes_of(&self, host: &str) -> impl Iterator<Item = NodeId> {
        (0..).map(NodeId).zip(&self.hosts).filter_map(move |(node, name)| (name == host).then_some(node))
    }

    /// The current host's time since the run began.
    pub(crate) fn now(&self) -> Time {
        self.caught_up.get().unwrap_or_else(|| self.elapsed())
    }

    /// Calls `poll` at the time of each event that has come due, and then at the present. A real timer fires late, and a machine
    /// that counted its next one from then would miss its rate.
    pub(crate) fn catch_up<T>(&self, mut poll: impl FnMut() -> Poll<T>) -> Poll<T> {
        let present = self.elapsed();
        loop {
            let next = self.kernel.borrow_mut().as_mut().and_then(|kernel| kernel.advance(Time(0)));
            let now = next.map_or(present, |next| next.min(present));
            self.caught_up.set(Some(now));
            let polled = poll();
            if polled.is_ready() || now == present {
                return polled;
            }
        }
    }

    fn elapsed(&self) -> Time {
        let now = self.simulator.now();
        let origin = self.origin.get().unwrap_or(now);
        self.origin.set(Some(origin));
        Time(now.saturating_sub(origin).as_nanos() as u64)
    }

    /// A number that is greater than that of every earlier connection.
    pub(crate) fn attempt(&self) -> u32 {
        self.attempts.replace(self.attempts.get() + 1)
    }

    /// Wakes the phases, which share a task with the admin.
    pub(crate) fn wake_phases(&self) {
        self.wakers.borrow().get(&ADMIN).into_iter().for_each(Waker::wake_by_ref);
    }

    pub(crate) fn add_guest(&self, kernel: &mut SimKernel, name: String) -> NodeId {
        let node = kernel.add_node();
        kernel.observer_mut().checks.invariants.name_node(node, &name);
        self.guests.borrow_mut().push((name, node));
        node
    }

    /// Whether a limit may end the run. A test ends its own, and the monitor needs wall time.
    pub(crate) fn can_be_monitored(&self) -> bool {
        !self.is_embedded && !cfg!(madsim)
    }

    /// Passes the kernel's new faults on to the network or the brokers.
    pub(crate) fn pass_faults_on(&self, kernel: &mut SimKernel) {
        let faults = kernel.take_faults();
        match &self.real {
            Some(real) => {
                faults.into_iter().map(Order::Fault).chain([Order::Recheck]).for_each(|order| real.perform(order));
                real.process_control().iter().for_each(|control| control.follow(&Nodes(kernel)));
            }
            None => self.apply_cuts(kernel),
        }
    }

    /// Passes what real brokers have reported on to the checks.
    pub(crate) fn take_news(&self, kernel: &mut SimKernel) {
        let Some(real) = &self.real else { return };
        crate::kernel::take_news(&**real, kernel);
        if kernel.observer().triggers.has_fired() {
            self.wake_phases();
        }
    }

    /// Like `Kernel::run_until`, but the hosts take the steps.
    pub(crate) async fn run_until(&self, lent: &mut Lent, limit: Time) -> Ran {
        self.pass_faults_on(lent);
        self.kernel.replace(lent.0.take());
        self.wakers.borrow().values().for_each(Waker::wake_by_ref);
        let mut alarm = Alarm::default();
        let mut hosts_had_a_turn = false;
        let poll = |cx: &mut Context<'_>| {
            let ran = self.reason_to_return(limit, hosts_had_a_turn);
            hosts_had_a_turn = true;
            if ran.is_none() {
                alarm.wake_at(self, limit, cx);
            }
            ran.map_or(Poll::Pending, Poll::Ready)
        };
        let ran = std::future::poll_fn(poll).await;
        lent.0 = self.kernel.take();
        ran
    }

    /// Brings the kernel up to the present, and says why the phases must take it back now. `None` if they wait on until `limit`.
    fn reason_to_return(&self, limit: Time, hosts_had_a_turn: bool) -> Option<Ran> {
        let mut kernel = self.kernel.borrow_mut();
        let kernel = kernel.as_mut().expect("only the phases take the kernel");
        kernel.advance(self.now());
        self.take_news(kernel);
        if let Some(control) = self.real.as_ref().and_then(|real| real.process_control())
            && control.has_new_processes()
        {
            control.follow(&Nodes(kernel));
        }
        // The hosts have a turn first, so that a program never sees a broker down whose start is due.
        let program_waits = hosts_had_a_turn && self.program.as_ref().is_some_and(|program| program.is_waiting());
        let trigger_has_fired = self.real.is_some() && kernel.observer().triggers.has_fired();
        let request_is_affected = kernel.observer().requests.borrow().has_fresh();
        if let Some(interruption) = kernel.take_interruption() {
            Some(interruption)
        } else if program_waits || trigger_has_fired || request_is_affected {
            Some(Ran::Interrupted)
        } else {
            (kernel.now() >= limit).then_some(Ran::Limit)
        }
    }

    /// Tells the other simulator of the links that were cut or healed since the last call.
    fn apply_cuts(&self, kernel: &mut SimKernel) {
        let wanted = kernel.cuts().clone();
        for &(a, b) in self.cuts.replace(wanted.clone()).symmetric_difference(&wanted) {
            let (Some(from), Some(to)) = (self.hosts.get(a.index()), self.hosts.get(b.index())) else { continue };
            let cut = wanted.contains(&(a, b));
            self.simulator.set_cut(from, to, cut);
            if !cut && self.simulator.loses_bytes() {
                kernel.apply(Fault::Reset { a, b, lane: None });
            }
        }
    }
}

/// A sleep that is replaced only by an earlier one.
#[derive(Default)]
pub(crate) struct Alarm(Option<(Time, Local<()>)>);

impl Alarm {
    /// Wakes the task at `at`, or sooner.
    pub(crate) fn wake_at(&mut self, hub: &Hub, at: Time, cx: &mut Context<'_>) {
        if self.0.as_mut().is_some_and(|(set, sleep)| *set <= at && sleep.as_mut().poll(cx).is_pending()) {
            return;
        }
        let mut sleep = hub.simulator.sleep(Duration::from_nanos(at.0.saturating_sub(hub.elapsed().0).max(1)));
        self.0 = sleep.as_mut().poll(cx).is_pending().then_some((at, sleep));
        if self.0.is_none() {
            cx.waker().wake_by_ref();
        }
    }
}

impl Simulator for Rc<dyn RealCluster> {
    fn name(&self) -> &'static str {
        "a real cluster"
    }

    fn now(&self) -> Duration {
        RealCluster::now(&**self)
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        RealCluster::sleep(&**self, duration)
    }

    /// Nobody calls the kernel's nodes.
    fn listen(&self) -> Local<io::Result<Listener>> {
        Box::pin(std::future::pending())
    }

    fn connect(&self, host: String) -> Local<io::Result<Box<dyn Socket>>> {
        RealCluster::connect(&**self, NodeId(host.strip_prefix('b').and_then(|id| id.parse().ok()).unwrap_or(0)))
    }

    fn set_cut(&self, _: &str, _: &str, _: bool) {
        unreachable!("cuts arrive as orders")
    }

    fn loses_bytes(&self) -> bool {
        false
    }
}
