//! A broker's state machine on its thread. It handles events, and performs effects as the machine requests them.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::RngExt;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tribunal_common::SaferPath;
use tribunal_contract::{Caller, ConnId, Effects, Event, Lane, Machine, NodeId, Span, Time, TimerId};
use tribunal_core::{Broker, BrokerConfig, BrokerInput, Obs};
use tribunal_host::{Files, Host, Timers, wall_clock};
use tribunal_protocol::{Message, Str};

use crate::faults::Strike;
use crate::link::Link;
use crate::recording::{Answers, Recorder, Storage};
use crate::watching;
use crate::witness::{Reporter, Witness};

/// The stage of a broker's start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// The broker is not part of the cluster yet.
    Starting,
    /// The controller has unfenced the broker, so it leads and follows partitions.
    Serving,
    /// Every configured broker is unfenced, as far as this one knows.
    Together,
}

/// The machine and its world. Both live on one thread, and no call here blocks.
pub(crate) struct Core {
    state: RefCell<State>,
    /// Notified when a timer was set that is due before the one that the timer task waits for.
    pub(crate) timers_changed: Notify,
    /// Notified when appends wait for the end of the turn.
    pub(crate) appended: Notify,
    /// Notified when the machine has ended.
    pub(crate) halted: Notify,
    /// The machine that this broker runs on.
    host: Arc<Host>,
}

struct State {
    process: Process,
    stage: watch::Sender<Stage>,
    controls: Arc<AtomicBool>,
}

/// The machine with the disk and the other effects that it may request. A replay has only this.
pub(crate) struct Process {
    broker: Broker,
    disk: Storage,
    world: World,
    recorder: Option<Recorder>,
}

/// The effects that a machine may request, except those of the disk.
struct World {
    links: HashMap<ConnId, Rc<Link>>,
    timers: Timers,
    /// The time at which the timer task will look again.
    armed: Option<Instant>,
    dial: UnboundedSender<(NodeId, Lane)>,
    halted: Option<&'static str>,
    /// The machine's description of the failure that ended it.
    failure: Option<Str>,
    /// The lines to be logged after the event.
    lines: watching::Lines,
    /// The reports for the checks and the recording. `None` without both.
    reporter: Option<Reporter>,
    /// What a recording has of the effects. `None` if nobody records.
    answers: Option<Answers>,
    /// The machine that keeps the marks. `None` in a replay.
    host: Option<Arc<Host>>,
}

impl Core {
    /// A broker that has not started. It sends the connections that it wants to open to `dial`. `controls` tells others
    /// whether it is the active controller.
    pub(crate) fn new(
        cfg: BrokerConfig,
        files: Files,
        dial: UnboundedSender<(NodeId, Lane)>,
        stage: watch::Sender<Stage>,
        controls: Arc<AtomicBool>,
        (host, witness, recorder): (Arc<Host>, Option<Witness>, Option<Recorder>),
    ) -> Core {
        let (disk, answers) = match recorder {
            Some(_) => (Storage::recorded(files), Some(Answers::recorded())),
            None => (Storage::new(files), None),
        };
        let world = World { host: Some(host.clone()), ..World::new(dial, witness, answers) };
        let process = Process { broker: Broker::new(cfg), disk, world, recorder };
        Core {
            state: RefCell::new(State { process, stage, controls }),
            timers_changed: Notify::new(),
            appended: Notify::new(),
            halted: Notify::new(),
            host,
        }
    }

    /// Handles one event. Events after the end of the machine are ignored.
    pub(crate) fn step(&self, event: Event<Message, BrokerInput>) {
        self.host.before_event();
        let mut state = self.state.borrow_mut();
        let State { process, stage, controls } = &mut *state;
        if process.world.halted.is_some() || self.host.is_dead() {
            return;
        }
        let now = wall_clock();
        let clocks = (now, self.host.clock(now));
        if process.recorder.is_some() {
            process.record_step(clocks, event);
        } else {
            process.step(clocks, event);
        }
        let Process { broker, disk, world, .. } = process;
        if self.host.is_dead() {
            // The machine has taken the refused write for a failed disk. Nobody hears what it made of that.
            return world.links.values().for_each(|link| link.abort());
        }
        if world.halted.is_some() {
            self.halted.notify_one();
        }
        if disk.files().is_some_and(|files| files.is_due()) {
            self.appended.notify_one();
        }
        if world.timers.next() < world.armed || world.armed.is_none() {
            self.timers_changed.notify_one();
        }
        controls.store(broker.is_active_controller(), Ordering::Relaxed);
        if *stage.borrow() < Stage::Together {
            watching::update(broker, stage);
        }
    }

    /// Writes the appends of this turn. Returns whether messages may leave: if appends were lost, an answer could acknowledge
    /// them, and the broker ends as if it had crashed before them.
    pub(crate) fn end_turn(&self) -> bool {
        let Process { disk, world, .. } = &mut self.state.borrow_mut().process;
        let written = disk.files().is_none_or(|files| files.end_turn().is_ok());
        if !written {
            world.halted = Some("the log directory has failed");
            world.links.values().for_each(|link| link.abort());
            self.halted.notify_one();
        }
        written
    }

    /// Notes what a fault does to a request, for the judge and the recording.
    pub(crate) fn note_strike(&self, strike: &Strike) {
        let process = &mut self.state.borrow_mut().process;
        process.struck(strike);
        process.finish_step(true);
        if process.recorder.as_mut().is_some_and(|recorder| !recorder.strike(wall_clock(), strike)) {
            process.stop_recording();
        }
    }

    /// Notes an open connection. Messages that the machine sends on `conn` go to `link`.
    pub(crate) fn up(&self, conn: ConnId, peer: NodeId, inbound: bool, link: Rc<Link>) {
        self.state.borrow_mut().process.connected(conn, link);
        self.step(Event::Up { conn, peer, inbound });
    }

    /// Notes a closed connection. Tells the machine, unless the machine itself has closed it.
    pub(crate) fn down(&self, conn: ConnId, peer: NodeId) {
        let known = self.state.borrow_mut().process.disconnected(conn);
        if known {
            self.step(Event::Down { conn, peer });
        }
    }

    /// Fires the timers that are due. Returns the time of the next one.
    pub(crate) fn fire_timers(&self) -> Option<Instant> {
        loop {
            let due = {
                let world = &mut self.state.borrow_mut().process.world;
                let due = world.timers.pop(Instant::now());
                if due.is_none() {
                    world.armed = world.timers.next();
                    return world.armed;
                }
                // While this loop runs, the timer task need not be woken.
                world.armed = Some(Instant::now());
                due
            };
            self.step(Event::Timer(due.expect("checked above")));
        }
    }

    /// The reason that the machine has ended. `None` while it runs.
    pub(crate) fn halt_reason(&self) -> Option<String> {
        let world = &self.state.borrow().process.world;
        world.halted.map(|reason| match &world.failure {
            Some(failure) => format!("{reason}: {failure}"),
            None => reason.to_owned(),
        })
    }

    /// Takes from the disk what a power loss may take.
    pub(crate) fn lose_power(&self) {
        let process = &mut self.state.borrow_mut().process;
        process.recorder.iter_mut().for_each(|recorder| recorder.power_lost = true);
        process.disk.lose_power();
    }

    /// Whether the connection is open, as far as the machine knows.
    pub(crate) fn has(&self, conn: ConnId) -> bool {
        self.state.borrow().process.world.links.contains_key(&conn)
    }

    /// Looks at the machine between two events.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&Broker) -> T) -> T {
        look(&self.state.borrow().process.broker)
    }

    /// Whether the broker is not part of the cluster yet.
    pub(crate) fn is_starting(&self) -> bool {
        *self.state.borrow().stage.borrow() == Stage::Starting
    }

    /// Completes once the broker is part of the cluster, or has ended.
    pub(crate) fn started(&self) -> impl Future<Output = ()> + use<> {
        let mut stage = self.state.borrow().stage.subscribe();
        async move { drop(stage.wait_for(|stage| *stage > Stage::Starting).await) }
    }

    /// All open connections.
    pub(crate) fn links(&self) -> Vec<Rc<Link>> {
        self.state.borrow().process.world.links.values().cloned().collect()
    }
}

impl Process {
    /// The machine of a recording.
    pub(crate) fn replayed(cfg: BrokerConfig, disk: Storage, answers: Answers, witness: Option<Witness>) -> Process {
        // Nobody dials.
        let (dial, _) = unbounded_channel();
        let world = World::new(dial, witness, Some(answers));
        Process { broker: Broker::new(cfg), disk, world, recorder: None }
    }

    /// Handles one event. The times are that of the machine and that of the broker's own clock.
    pub(crate) fn step(&mut self, (now, clock): (Time, Time), event: Event<Message, BrokerInput>) {
        let Process { broker, disk, world, recorder } = self;
        if let Some(reporter) = &mut world.reporter {
            reporter.hear(&event);
        }
        broker.step(clock, event, disk, world);
        world.lines.write(broker);
        if let Some(reporter) = &mut world.reporter {
            reporter.report(now, broker, recorder.as_mut());
        }
    }

    /// Handles one event and records it.
    #[cold]
    fn record_step(&mut self, clocks: (Time, Time), event: Event<Message, BrokerInput>) {
        // A machine that panicked at the last event is still there, because only the task of a connection has ended.
        self.finish_step(true);
        let caller = match &event {
            Event::Up { conn, .. } => self.world.caller(*conn),
            _ => Caller::default(),
        };
        if !self.recorder.as_mut().is_some_and(|recorder| recorder.begin(clocks, &event, caller)) {
            self.stop_recording();
        }
        self.step(clocks, event);
        self.finish_step(false);
    }

    fn finish_step(&mut self, panicked: bool) {
        if let (Some(recorder), Some(answers)) = (&mut self.recorder, &mut self.world.answers)
            && !recorder.finish(&mut self.disk, answers, panicked)
        {
            self.stop_recording();
        }
    }

    fn stop_recording(&mut self) {
        self.recorder = None;
        self.world.answers = None;
        self.world.reporter = self.world.reporter.take().and_then(Reporter::without_recording);
        self.disk.stop_recording();
    }

    /// Notes a fault of a request. An answer that the client does not get acknowledges nothing.
    pub(crate) fn struck(&mut self, strike: &Strike) {
        if let Some(reporter) = self.world.reporter.as_mut().filter(|_| strike.arrives && strike.unanswered) {
            reporter.unanswered = Some(strike.conn);
        }
    }

    /// Notes an open connection.
    pub(crate) fn connected(&mut self, conn: ConnId, link: Rc<Link>) {
        self.world.links.insert(conn, link);
    }

    /// Notes a closed connection. Returns whether it was open, as far as the machine knows.
    pub(crate) fn disconnected(&mut self, conn: ConnId) -> bool {
        if let Some(reporter) = &mut self.world.reporter {
            reporter.gone(conn);
        }
        self.world.links.remove(&conn).is_some()
    }

    /// What a replay tells the machine: of its disk, and of everything else.
    pub(crate) fn answers(&mut self) -> Option<(&mut Answers, &mut Answers)> {
        Some((self.disk.answers()?, self.world.answers.as_mut()?))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.finish_step(true);
        if let Some(recorder) = &mut self.recorder {
            recorder.end(wall_clock());
        }
    }
}

impl World {
    fn new(dial: UnboundedSender<(NodeId, Lane)>, witness: Option<Witness>, answers: Option<Answers>) -> World {
        let is_recorded = answers.as_ref().is_some_and(|answers| !answers.is_replay());
        World {
            links: HashMap::new(),
            timers: Timers::default(),
            armed: None,
            dial,
            halted: None,
            failure: None,
            host: None,
            lines: watching::Lines::default(),
            reporter: (witness.is_some() || is_recorded).then(|| Reporter::new(witness, answers.is_some())),
            answers,
        }
    }

    /// Notes an effect for the recording, if there is one.
    #[inline]
    fn note(&mut self, name: &'static str, effect: &(impl Hash + Debug)) {
        if let Some(answers) = &mut self.answers {
            answers.note(name, effect);
        }
    }
}

impl Effects<Message, Obs> for World {
    fn send(&mut self, conn: ConnId, msg: Message) {
        if let Some(answers) = &mut self.answers {
            answers.sends(conn, &msg);
        }
        if let Some(reporter) = &mut self.reporter {
            reporter.sends(conn, &msg);
        }
        if let Some(link) = self.links.get(&conn) {
            link.send(msg);
        }
    }

    fn close(&mut self, conn: ConnId) {
        self.note("close", &conn);
        if let Some(link) = self.links.remove(&conn) {
            link.close();
        }
    }

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.note("connect", &(peer, lane));
        // The broker's own task receives this, and lives as long as the core.
        let _ = self.dial.send((peer, lane));
    }

    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.note("set timer", &(id, min, max));
        if self.answers.as_ref().is_some_and(Answers::is_replay) {
            return;
        }
        let nanos = match max.as_nanos() > min.as_nanos() {
            true => rand::rng().random_range(min.as_nanos()..=max.as_nanos()),
            false => min.as_nanos(),
        };
        // A client may ask for a wait of centuries, which is beyond the range of the clock.
        let now = Instant::now();
        let due = now.checked_add(Duration::from_nanos(nanos)).unwrap_or(now + Duration::from_secs(1 << 30));
        self.timers.set(id, due);
    }

    fn cancel_timer(&mut self, id: TimerId) {
        self.note("cancel timer", &id);
        self.timers.cancel(id);
    }

    fn observe(&mut self, observation: Obs) {
        self.note("observe", &observation);
        if let Obs::StartRefused { why } | Obs::LogDirOffline { why } = &observation {
            self.failure.get_or_insert_with(|| why.clone());
        }
        if let Some(reporter) = &mut self.reporter {
            reporter.note(observation.clone());
        }
        self.lines.keep(observation);
    }

    fn choose(&mut self, n: u32) -> u32 {
        let draw = || rand::rng().random_range(0..n);
        match &mut self.answers {
            None => draw(),
            Some(answers) => {
                answers.note("choose", &n);
                answers.pass(0, draw)
            }
        }
    }

    fn caller(&self, conn: ConnId) -> Caller<'_> {
        self.links.get(&conn).map(|link| link.caller()).unwrap_or_default()
    }

    fn mark(&mut self, site: u8) {
        let is_first = self.host.as_ref().is_some_and(|host| !host.is_dead() && host.mark(site));
        if let Some(path) = SaferPath::from_site(site).filter(|_| is_first) {
            // A run on child processes looks for this line.
            tracing::info!(?path, "safer than Kafka");
        }
    }

    fn halt(&mut self, reason: &'static str) {
        self.note("halt", &reason);
        self.halted = Some(reason);
    }
}
