//! The running cluster with its faults: what happens when.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::Instant;
use tribunal_contract::{SortedMap, SortedSet, Span};
use tribunal_host::{lock, wall_clock};
use tribunal_language::internal::{Action, Live, Plan, Stop, Trigger};
use tribunal_model::Property;
use tribunal_server::faults::{Effect, End, RequestFault};
use tribunal_server::{Cluster, Death};
use tribunal_sim::stable_hash;
use tribunal_world::requests::UNTIL_RELEASE;

use crate::atlas::Atlas;
use crate::console::{Ask, Asks, Console};
use crate::errands::Errand;
use crate::handle::{Handle, Job};
use crate::judge::Judges;
use crate::ledger::Ledger;
use crate::requests::needs_log;
use crate::service::apps::Apps;
use crate::undo::Undo;
use crate::{Script, Verdict};

/// Something that is due at a time.
#[derive(Clone, Debug)]
pub(crate) enum Task {
    /// A fault ends.
    End(u64),
    /// A cut begins or ends, again and again until its fault ends.
    Flap {
        /// The fault.
        fault: u64,
        /// The directions.
        links: Vec<(End, End)>,
        /// Whether it begins.
        cut: bool,
        /// The time until the opposite.
        every: Duration,
    },
    /// The recording may need a restart.
    Rotate,
    /// A broker starts again.
    Start(i32),
    /// A broker stops, and starts again after `down`.
    Stop {
        /// The broker.
        broker: i32,
        /// How it stops.
        stop: Stop,
        /// How long it is down.
        down: Duration,
    },
    /// A planned fault strikes.
    Strike {
        /// Its index in the plan.
        fault: usize,
        /// The broker at which its trigger came true, if it has one.
        subject: Option<i32>,
    },
}

/// A fault that has begun and not ended.
#[derive(Clone, Debug)]
pub(crate) struct Active {
    pub(crate) what: String,
    pub(crate) undo: Vec<Undo>,
    /// Its place among the faults that have struck.
    place: usize,
}

/// The number of lines that the console shows.
const EVENTS: usize = 100;

/// What the dock waits for.
enum Happening {
    Asked(Ask),
    Due,
    Ended(i32, String),
    Fired(tribunal_world::Fired),
    Job(Job),
    Said(String),
}

/// A cluster of real brokers under a scenario.
pub struct Dock {
    pub(crate) cluster: Cluster,
    pub(crate) judges: Judges,
    pub(crate) plan: Plan,
    in_sync_within: Option<Span>,
    pub(crate) tasks: SortedMap<(Instant, u64), Task>,
    pub(crate) active: SortedMap<u64, Active>,
    /// The number of tasks and faults so far. It gives both their numbers.
    count: u64,
    /// The planned faults whose time has come.
    struck: SortedSet<usize>,
    /// Those of them that had nobody to strike, in sentences.
    pub(crate) missed: Vec<String>,
    /// The faults that had somebody to strike, planned or by the console.
    pub(crate) ledger: Ledger,
    unjudged: Vec<Property>,
    pub(crate) atlas: Atlas,
    /// The brokers that the file leaves down for good.
    pub(crate) buried: SortedSet<i32>,
    /// The brokers whose disks were made to fail: their end is no surprise.
    pub(crate) failing: SortedSet<i32>,
    /// The broker that was told to leave for the recording, and when.
    pub(crate) restarting: Option<(i32, Instant)>,
    zero: Instant,
    say: Box<dyn Fn(&str) + Send>,
    /// The last lines that were said.
    pub(crate) events: VecDeque<String>,
    /// The console's questions, if there is a console.
    asks: Option<Asks>,
    /// What errands have to say once they are done.
    pub(crate) news: (UnboundedSender<String>, UnboundedReceiver<String>),
    pub(crate) handle: Handle,
    jobs: UnboundedReceiver<Job>,
    pub(crate) live: Live,
    /// The request faults that were armed, by their index in `live`.
    pub(crate) armed: SortedMap<usize, Arc<RequestFault>>,
    pub(crate) registry_requests: u32,
    pub(crate) apps: Apps,
    /// The number of times that an app has failed since the service last made progress.
    pub(crate) app_failures: u32,
    /// The violations of `[[delivery]]`.
    pub(crate) undelivered: Vec<(String, String)>,
    /// The topics that attached tests have asked for.
    pub(crate) attached: SortedSet<String>,
}

impl Dock {
    /// Takes a cluster that is ready. From now on times count, and triggers watch. `say` is told in a line what happens.
    pub fn open(cluster: Cluster, judges: Judges, script: &Script, say: impl Fn(&str) + Send + 'static) -> Dock {
        judges.look().open(wall_clock());
        if script.plan.request_faults().any(|(_, request)| needs_log(request)) {
            cluster.network().log();
        }
        let (handle, jobs) = unbounded_channel();
        let mut dock = Dock {
            cluster,
            judges,
            plan: script.plan.clone(),
            in_sync_within: script.in_sync_within,
            tasks: SortedMap::new(),
            active: SortedMap::new(),
            count: 0,
            struck: SortedSet::new(),
            missed: Vec::new(),
            ledger: Ledger::default(),
            unjudged: script.unjudged(),
            atlas: Atlas::default(),
            buried: SortedSet::new(),
            failing: SortedSet::new(),
            restarting: None,
            zero: Instant::now(),
            say: Box::new(say),
            events: VecDeque::new(),
            asks: None,
            news: unbounded_channel(),
            handle: Handle(handle),
            jobs,
            live: script.live().clone(),
            armed: SortedMap::new(),
            apps: Apps::default(),
            app_failures: 0,
            registry_requests: 0,
            undelivered: Vec::new(),
            attached: SortedSet::new(),
        };
        for (fault, planned) in script.plan.faults.iter().enumerate() {
            if let Trigger::At(at) = planned.trigger {
                let (after, task) = (real(at) + real(planned.after), Task::Strike { fault, subject: None });
                match planned.action {
                    // A client may send its first request before any timer fires.
                    Action::Request(_) if after.is_zero() => dock.perform(task),
                    _ => dock.schedule(dock.zero + after, task),
                }
            }
        }
        dock.rotate();
        dock
    }

    /// Lets a console look at the cluster and break it.
    pub fn serve(&mut self, console: Console) {
        // Requests are counted from the first look on.
        self.cluster.network().traffic();
        self.asks = Some(console.serve());
    }

    /// Performs the faults as they are due.
    ///
    /// # Errors
    /// Returns only when a broker has ended that no fault has struck, with the reason.
    pub async fn run(&mut self) -> String {
        loop {
            let due = self.tasks.first_key_value().map(|((at, _), _)| *at);
            let happening = tokio::select! {
                () = until(due) => Happening::Due,
                Some(fired) = self.judges.fired.recv() => Happening::Fired(fired),
                Some(job) = self.jobs.recv() => Happening::Job(job),
                Some(news) = self.news.1.recv() => Happening::Said(news),
                Some(ask) = asked(self.asks.as_mut()) => Happening::Asked(ask),
                (broker, reason) = self.cluster.failed() => Happening::Ended(broker, reason),
            };
            match happening {
                Happening::Asked(ask) => self.answer(ask),
                Happening::Due => {
                    if let Some((_, task)) = self.tasks.pop_first() {
                        self.perform(task);
                    }
                }
                Happening::Fired(fired) => {
                    let after = self.plan.faults[fired.fault].after;
                    let subject = Some(fired.subject.0 as i32);
                    self.schedule(Instant::now() + real(after), Task::Strike { fault: fired.fault, subject });
                }
                Happening::Job(job) => job(self),
                Happening::Said(news) => self.say(&news),
                Happening::Ended(broker, reason) if self.failing.contains(&broker) => {
                    self.say(&format!("broker {broker} has ended: {reason}"));
                    self.cluster.expect_end(broker);
                }
                Happening::Ended(broker, reason) => return format!("broker {broker} has ended: {reason}"),
            }
        }
    }

    fn perform(&mut self, task: Task) {
        match task {
            Task::End(fault) => {
                self.end(fault);
            }
            Task::Flap { fault, links, cut, every } if self.active.contains_key(&fault) => {
                let network = self.cluster.network();
                for &(from, to) in &links {
                    if cut { network.cut(from, to) } else { network.uncut(from, to) }
                }
                if let Some(active) = self.active.get_mut(&fault) {
                    active.undo = if cut { vec![Undo::Uncut(links.clone())] } else { Vec::new() };
                }
                self.schedule(Instant::now() + every, Task::Flap { fault, links, cut: !cut, every });
            }
            Task::Flap { .. } => {}
            Task::Rotate => self.rotate(),
            Task::Start(broker) => self.undo(Undo::Start(broker)),
            Task::Stop { broker, stop, down } => {
                self.stop(broker, stop);
                self.schedule(Instant::now() + down, Task::Start(broker));
            }
            Task::Strike { fault, subject } => {
                self.struck.insert(fault);
                let planned = self.plan.faults[fault].clone();
                let chance = stable_hash(&(self.plan.seed, fault as u64, "target"));
                let line = if planned.line > 0 { format!(", line {}", planned.line) } else { String::new() };
                let done = match &planned.action {
                    Action::Request(request) => Ok(self.arm_planned(planned.line, request)),
                    action => self.act(action, subject, chance),
                };
                match done {
                    Ok(what) => self.strikes(&what, &line),
                    Err(why) => {
                        let name = planned.action.name();
                        self.say(&format!("{name} is left out: {why}{line}"));
                        self.missed.push(format!(
                            "the fault `{name}`{line}, had no target: {why}; give it another target or trigger"
                        ));
                    }
                }
            }
        }
    }

    /// Notes that a fault has struck. `what` is the name of the action and then its targets, and `by` its origin.
    pub(crate) fn strikes(&mut self, what: &str, by: &str) {
        let text = format!("{what}{by}");
        self.ledger.begin(what, text.clone());
        self.say(&text);
    }

    /// Adds the faults to the recording, if there is one.
    fn record_faults(&self) -> std::io::Result<()> {
        self.cluster
            .recording()
            .map_or(Ok(()), |recording| self.ledger.write(recording.folder(), self.cluster.network()))
    }

    /// Stops a broker that runs.
    pub(crate) fn stop(&mut self, broker: i32, stop: Stop) {
        self.finish_restart();
        match stop {
            Stop::Clean => self.cluster.leave(broker),
            Stop::Kill => self.cluster.kill(broker, Death::Killed),
            Stop::PowerLoss if self.may_damage(broker) => self.cluster.kill(broker, Death::PowerLoss),
            Stop::PowerLoss => self.cluster.kill(broker, Death::Killed),
        }
    }

    /// Whether a broker's disk may lose records. Notes the damage if so.
    pub(crate) fn may_damage(&mut self, broker: i32) -> bool {
        let judge = self.judges.look();
        let may = !self.plan.cluster.fault_atlas || self.atlas.allows(&judge, broker);
        if may {
            self.atlas.strike(&judge, broker);
        }
        may
    }

    pub(crate) fn schedule(&mut self, at: Instant, task: Task) {
        self.count += 1;
        self.tasks.insert((at, self.count), task);
    }

    /// Notes a fault that has begun. It ends after `lasts`, or when it is healed.
    pub(crate) fn begin(&mut self, what: String, undo: Vec<Undo>, lasts: Option<Span>) -> u64 {
        self.count += 1;
        let fault = self.count;
        self.active.insert(fault, Active { what, undo, place: self.ledger.next() });
        if let Some(lasts) = lasts {
            self.schedule(Instant::now() + real(lasts), Task::End(fault));
        }
        fault
    }

    /// Notes something that a fault has caused and that must be undone. It does not count as a fault.
    pub(crate) fn begin_consequence(&mut self, what: String, undo: Undo, lasts: Span) {
        let fault = self.begin(what, vec![undo], Some(lasts));
        self.active.entry(fault).and_modify(|active| active.place = usize::MAX);
    }

    /// Whether no fault is due to begin or to end, and no request is delayed.
    pub(crate) fn is_healed(&self) -> bool {
        let delays = |fault: &Arc<RequestFault>| {
            // A request that waits for a `release` may wait until the end.
            fault.effect != Effect::Delay(UNTIL_RELEASE)
                && lock(&fault.period).is_some_and(|(_, end)| end > wall_clock())
        };
        self.tasks.values().all(|task| matches!(task, Task::Rotate | Task::Flap { .. }))
            && !self.armed.values().any(delays)
    }

    /// Ends a fault. Returns false if there is none with this number.
    pub(crate) fn end(&mut self, fault: u64) -> bool {
        let Some(Active { what, undo, place }) = self.active.remove(&fault) else { return false };
        self.ledger.end(place);
        for ended in undo {
            self.undo(ended.clone());
            self.active.values().flat_map(|active| &active.undo).for_each(|other| other.outlive(&ended, &self.cluster));
        }
        self.say(&format!("over: {what}"));
        true
    }

    pub(crate) fn undo(&mut self, undo: Undo) {
        if let Err(why) = undo.perform(&mut self.cluster) {
            self.say(&format!("cannot start a broker again: {why}"));
        }
    }

    /// Ends every fault, and starts the brokers that are down, except those that the file leaves down for good.
    pub(crate) fn heal(&mut self) {
        self.tasks.retain(|_, task| matches!(task, Task::Rotate | Task::Strike { .. }));
        self.finish_restart();
        for fault in self.active.keys().copied().collect::<Vec<_>>() {
            self.end(fault);
        }
        self.cluster.network().heal();
        let brokers = self.judges.look().brokers.clone();
        for broker in brokers {
            if let Some(host) = self.cluster.host(broker) {
                host.heal();
            }
            // One that is still leaving starts again too.
            if !self.buried.contains(&broker) {
                self.undo(Undo::Start(broker));
            }
        }
        self.failing.clear();
    }

    /// Sends an administrator's request. What comes of it is said later.
    pub(crate) fn run_errand(&self, name: &'static str, errand: Errand) {
        let brokers = self.running();
        let news = self.news.0.clone();
        tokio::spawn(async move {
            if let Err(why) = errand.run(brokers).await {
                // The dock may have closed meanwhile.
                let _ = news.send(format!("{name} has failed: {why}"));
            }
        });
    }

    pub(crate) fn running(&self) -> Vec<SocketAddr> {
        self.cluster.addresses().filter(|(id, _)| self.cluster.is_up(*id)).map(|(_, address)| address).collect()
    }

    pub(crate) fn say(&mut self, what: &str) {
        let line = format!("{:8.3} s  {what}", self.zero.elapsed().as_secs_f64());
        // The process may be killed at any time. An error is told at the end, if it lasts.
        let _ = self.record_faults();
        (self.say)(&line);
        self.events.truncate(EVENTS - 1);
        self.events.push_front(line);
    }

    /// Forgets faults of requests that will strike no more.
    pub(crate) fn forget_spent(&mut self) {
        let is_spent = |undo: &Undo| matches!(undo, Undo::Accept(fault) if fault.is_over());
        let spent: Vec<u64> =
            self.active.iter().filter(|(_, active)| active.undo.iter().any(is_spent)).map(|(id, _)| *id).collect();
        spent.into_iter().for_each(|fault| {
            self.end(fault);
        });
    }

    /// Ends the run and judges it. Brokers whose data stays are shut down in order, others end at once.
    pub async fn close(mut self, keeps_data: bool) -> Verdict {
        self.apps = Apps::default();
        let unstruck = self.unstruck();
        let mut late = None;
        if let Some(within) = self.in_sync_within {
            self.heal();
            late = self.await_in_sync(real(within)).await;
        }
        self.active.values().for_each(|active| self.ledger.end(active.place));
        if let Err(error) = self.record_faults() {
            self.say(&format!("the report will lack faults, because they cannot be recorded: {error}"));
        }
        let faults = self.ledger.struck(self.cluster.network()).len();
        let killed = if keeps_data {
            self.cluster.network().heal();
            self.cluster.addresses().for_each(|(id, _)| self.cluster.host(id).into_iter().for_each(|host| host.heal()));
            self.cluster.shut_down().await
        } else {
            self.cluster.drop_all();
            Vec::new()
        };
        let (expect, unjudged) = (&self.plan.expect, self.unjudged);
        let mut verdict = self.judges.finish(|judge| Verdict::of(judge, expect, late));
        verdict.violations.extend(self.undelivered);
        Verdict { faults, unjudged, unstruck, killed, ..verdict }
    }

    /// The faults without an effect so far, in sentences.
    fn unstruck(&self) -> Vec<String> {
        let waiting = self.plan.faults.iter().enumerate().filter(|(index, _)| !self.struck.contains(index));
        let waiting = waiting.map(|(_, fault)| {
            let (name, line) = (fault.action.name(), fault.line);
            format!("the fault `{name}` of line {line} was never injected: the run ended before its trigger came true")
        });
        self.missed
            .iter()
            .cloned()
            .chain(waiting)
            .chain(self.ledger.unmet(self.cluster.network()).into_values())
            .collect()
    }

    /// Waits until every replica is in sync. Returns a partition that is not in time.
    async fn await_in_sync(&self, within: Duration) -> Option<String> {
        let until = Instant::now() + within;
        loop {
            let late = self.judges.look().out_of_sync(&self.buried);
            if late.is_none() || Instant::now() >= until {
                return late;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

async fn asked(asks: Option<&mut Asks>) -> Option<Ask> {
    match asks {
        Some(asks) => asks.recv().await,
        None => std::future::pending().await,
    }
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

/// A time of a file as one of the clock.
pub(crate) fn real(span: Span) -> Duration {
    Duration::from_nanos(span.as_nanos())
}
