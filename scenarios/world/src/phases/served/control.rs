//! What a program and the console can ask of their run.

use std::fmt;
use std::ops::Range;

use tribunal_client::ProducerRecord;
use tribunal_common::{ClientObs, lanes};
use tribunal_contract::{ConnId, Event, NodeId, SortedSet, Span, Time};
use tribunal_core::Broker;
use tribunal_explain::evidence::AppChange;
use tribunal_language::{Action, Fault, Plan, Target, Trigger};
use tribunal_model::{AppCall, AppEvent};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_reports::FaultRecord;
use tribunal_reports::cluster::ProcessState;
use tribunal_sim::Mode;

use super::{ProgramResults, Stage};
use crate::apps::ProducerInput;
use crate::cluster;
use crate::faults::Task;
use crate::kernel::observer::reported::WireClients;
use crate::node::{Node, NodeInput};
use crate::outside::ServedProgram;
use crate::phases::Run;

/// A run between two of its events. Faults are known by their index in [`Control::plan`].
pub struct Control<'r, 'p>(pub(super) &'r mut Run<'p>);

impl Control<'_, '_> {
    /// The plan, with the faults that were added.
    pub fn plan(&self) -> &Plan {
        self.0.whole_plan()
    }

    /// Whether the brokers serve the topics of the plan.
    pub fn is_up(&self) -> bool {
        self.0.served.stage >= Stage::Preparing
    }

    /// Sets the time to zero, from which faults and expectations count.
    pub fn open(&mut self) {
        self.0.served.stage = self.0.served.stage.max(Stage::Opening);
    }

    /// Whether the faults of time zero have begun.
    pub fn is_open(&self) -> bool {
        self.0.served.stage >= Stage::Serving
    }

    /// The time since the start of the run.
    pub fn now(&self) -> Time {
        self.0.kernel.now()
    }

    /// The time since zero.
    pub fn elapsed(&self) -> Span {
        self.0.kernel.now().since(self.0.zero)
    }

    /// Ends the safety phase. `clients` are those of the program.
    pub fn end(&mut self, mut clients: WireClients) {
        if let Some(reported) = &mut self.0.kernel.observer_mut().outside.reported {
            clients.weak.extend(reported.clients.weak.iter());
            reported.clients = clients;
        }
        self.0.served.stage = Stage::Ended;
    }

    /// Makes the run inconclusive for this reason, unless it has a violation.
    pub fn reach_limit(&mut self, why: &str) {
        self.0.limit.get_or_insert_with(|| why.to_owned());
    }

    /// What the checks of the program have shown so far.
    pub fn results(&mut self) -> &mut ProgramResults {
        &mut self.0.served.results
    }

    /// Starts the producers that feed a service.
    pub fn feed(&mut self) {
        self.0.faults.start_producers(&mut self.0.kernel);
    }

    /// Has each producer send the further records with these numbers, at this interval. A producer of given records sends what
    /// `copy` makes of those. `change` gets each record, after its position among those of its producer.
    pub fn feed_more(
        &mut self,
        numbers: Range<u64>,
        interval: Span,
        copy: &mut dyn FnMut(ProducerRecord) -> Option<ProducerRecord>,
        change: &mut dyn FnMut(usize, &mut ProducerRecord),
    ) {
        for &node in &self.0.nodes.producers {
            if let Some(Node::Producer(producer)) = self.0.kernel.machine(node) {
                let mut more = producer.continuation(numbers.clone(), interval, copy);
                more.iter_mut().enumerate().for_each(|(position, one)| change(position, &mut one.record));
                self.0.kernel.input(node, NodeInput::Producer(ProducerInput::SendToo(more)));
            }
        }
    }

    /// Lets the trigger of a fault come true.
    pub fn trigger(&mut self, fault: usize) {
        if let Trigger::Episode(number) = self.plan().faults[fault].trigger {
            self.0.served.episode = self.0.served.episode.max(number);
        }
        let at = self.now() + self.plan().faults[fault].after;
        self.0.faults.plan_fault(&mut self.0.kernel, at, fault, None);
    }

    /// Notes that a fault which the program performs has its effect now, on the processes with these names.
    pub fn note_effect(&mut self, fault: usize, names: String, lasts: Span) {
        let (now, targets) = (self.now(), self.plan().faults[fault].action.targets());
        // Further input comes from the clients.
        let nodes =
            self.0.faults.resolve(&self.0.kernel, targets.first().copied().unwrap_or(&Target::Clients), None, 0);
        let faults = &mut self.0.faults;
        faults.log.begin(now, fault, vec![nodes.clone()]);
        if let Some(one) = faults.log.current() {
            (one.nodes, one.processes) = (nodes, Some(Some(names)));
        }
        faults.schedule(&mut self.0.kernel, now + lasts, Task::AppReturns);
        faults.log.pause(now);
    }

    /// Notes the new state of an instance, such as `billing/0`, and what a finding's steps may say about its cause.
    pub fn note_app(&mut self, at: Time, instance: String, state: ProcessState, change: Option<AppChange>) {
        let records = &mut self.0.kernel.observer_mut().records;
        records.series.iter_mut().for_each(|series| series.observe_process(at, &instance, state));
        if let Some((events, change)) = records.events.as_mut().zip(change) {
            events.apps.push((at, instance, change));
        }
    }

    /// The host of an instance, such as `billing/0`, loses power.
    pub fn cut_power(&mut self, instance: &str) {
        self.0.faults.cut_power(&self.0.kernel, instance);
    }

    /// Whether every producer knows the outcome of all its records.
    pub fn is_fed(&self) -> bool {
        self.0.is_drained()
            && self
                .0
                .nodes
                .producers
                .iter()
                .all(|node| self.0.kernel.machine(*node).is_some() || self.0.faults.buried.contains(node))
    }

    /// The run's time at so long after the Unix epoch. `None` before the run.
    pub fn time_of(&self, wall: Span) -> Option<Time> {
        let began = self.0.kernel.clock(crate::ids::ADMIN).0 - self.0.kernel.now().0;
        Some(Time(wall.0.checked_sub(began)?).max(self.0.zero))
    }

    /// Adds to the history what a client of the program has done.
    pub fn record(&mut self, at: Time, client: NodeId, operation: ClientObs) {
        self.0.kernel.observer_mut().observe_request(at, client, operation);
    }

    /// Notes that such a client has waited in a call for this time.
    pub fn record_call(&mut self, client: NodeId, call: AppCall, time: Range<Time>) {
        let observer = self.0.kernel.observer_mut();
        observer.note_application(time.start, client, &[AppEvent::WaitsIn(Some(call))]);
        observer.note_application(time.end, client, &[AppEvent::WaitsIn(None)]);
    }

    /// Notes that such a client has got an error after which the program must replace it.
    pub fn record_failure(&mut self, at: Time, client: NodeId, error: crate::apps::client_errors::SeenError) {
        self.0.kernel.observer_mut().note_client_error(at, client, error);
        self.record_call(client, AppCall::Open, at..at);
    }

    /// Shows the checks a request of the program.
    pub fn produce(&mut self, request: &tribunal_protocol::messages::ProduceRequest) {
        let clock = self.0.kernel.clock(crate::ids::ADMIN);
        crate::checks::expiry::note_batches(&mut self.0.kernel.observer_mut().checks.invariants, request, None, clock);
    }

    /// The simulated brokers that run.
    pub fn brokers(&self) -> impl Iterator<Item = &Broker> {
        let kernel = &self.0.kernel;
        let running = self.0.faults.brokers.iter().filter(|node| kernel.mode(**node) == Mode::Running);
        running.filter_map(|node| if let Node::Broker(broker) = kernel.machine(*node)? { Some(broker) } else { None })
    }

    /// Hands a request to a simulated broker, past the network and its faults. `None` if the broker does not run. The inner
    /// `None` is a response that has to wait, and is then lost.
    pub fn ask(&mut self, broker: NodeId, version: i16, body: RequestBody) -> Option<Option<ResponseBody>> {
        let (kernel, peer) = (&mut self.0.kernel, crate::ids::ADMIN);
        (kernel.mode(broker) == Mode::Running).then_some(())?;
        // A late response must not reach the next request.
        self.0.served.asked += 1;
        let conn = ConnId {
            initiator: peer,
            acceptor: broker,
            lane: lanes::CLIENT_FETCH,
            attempt: u32::MAX - self.0.served.asked,
        };
        kernel.ask(conn, Event::Up { conn, peer, inbound: true });
        let response = crate::examination::ask(kernel, conn, version, body);
        kernel.ask(conn, Event::Down { conn, peer });
        Some(response)
    }

    /// Whether the plan's fault with this index has had an effect.
    pub fn has_injected(&self, fault: usize) -> bool {
        self.0.effective().any(|one| one.fault == fault)
    }

    /// When a fault has first had an effect, counted like [`Control::elapsed`].
    pub fn injected_at(&self, fault: usize) -> Option<Span> {
        self.0.effective().find(|one| one.fault == fault).map(|one| one.began.max(self.0.zero).since(self.0.zero))
    }

    /// The faults that have begun, and whose end is still due.
    pub fn lasting(&self) -> Vec<usize> {
        self.0.faults.log.happened.iter().filter(|one| one.pending_tasks > 0).map(|one| one.fault).collect()
    }

    /// Gives such a client its name.
    pub fn name(&mut self, client: NodeId, name: &str) {
        self.0.names.node(client, name);
    }

    /// Notes that such a client does nothing more, as far as the history goes.
    pub fn forget(&mut self, client: NodeId) {
        let (now, observer) = (self.0.kernel.now(), self.0.kernel.observer_mut());
        observer.checks.objectives.iter_mut().for_each(|objectives| objectives.on_stop(now, client));
        observer.clients.ends.entry(client).or_insert(now);
    }

    /// Notes that the history has none of the program's later requests, because of this limit.
    pub fn cut_history(&mut self, limit: &str) {
        let why = format!(
            "the program's history, its checks and its plots end at {:.1} s, after {limit}",
            self.elapsed().as_secs_f64()
        );
        self.0.served.is_partial = true;
        match self.plan().expect.objectives.all().is_empty() {
            true => self.0.served.notes.push(why),
            false => self.0.served.limit = Some(why),
        }
    }

    /// Adds a fault and begins it. `origin` says whose it is. Returns what it has done.
    ///
    /// # Errors
    /// If it has no effect at this moment.
    pub fn inject(&mut self, fault: Fault, origin: &'static str) -> Result<String, InjectError> {
        let run = &mut *self.0;
        if run.served.stage != Stage::Serving {
            return Err(InjectError::RunHasEnded);
        }
        if let Action::RecreateTopic(again) = &fault.action
            && run.plan.topics.iter().all(|topic| topic.name != again.topic)
        {
            return Err(InjectError::UnknownTopic(again.topic.clone()));
        }
        let faults = &mut run.served.plan.get_or_insert_with(|| run.plan.clone()).faults;
        let index = faults.len();
        faults.push(Fault { line: 0, ..fault });
        run.served.origins.insert(index, origin);
        run.add_guests();
        run.faults.act(run.served.plan.as_ref().unwrap_or(run.plan), &mut run.kernel, index, None);
        run.faults.log.pause(run.kernel.now());
        self.apply();
        let description = self.0.describe(index);
        let Some(happened) = self.0.happened(index) else { return Ok(format!("{description} is armed")) };
        match self.0.why_idle(happened) {
            Some(why) => Err(InjectError::NoEffect(why)),
            None => Ok(description),
        }
    }

    /// Ends a fault, or with `None` all that have begun. False if there is no such fault.
    pub fn heal(&mut self, fault: Option<usize>) -> bool {
        let run = &mut *self.0;
        let plan = run.served.plan.as_ref().unwrap_or(run.plan);
        match fault {
            Some(fault) if !run.active().contains(&fault) => return false,
            Some(fault) => run.faults.end_early(plan, &mut run.kernel, fault),
            None => run.faults.end_all(plan, &mut run.kernel),
        }
        self.apply();
        true
    }

    /// Whoever asks for a change relies on it once it is confirmed.
    fn apply(&mut self) {
        self.0.hub.iter().for_each(|hub| hub.pass_faults_on(&mut self.0.kernel));
    }

    /// The faults that have begun and not ended, each with a description.
    pub fn active(&self) -> Vec<(usize, String)> {
        self.0.active().into_iter().map(|index| (index, self.0.describe(index))).collect()
    }

    /// The faults that have had an effect. Times are seconds since the Unix epoch.
    pub fn faults(&self) -> Vec<FaultRecord> {
        self.0.fault_records()
    }

    /// What has happened since the last call, in lines.
    pub fn news(&mut self) -> Vec<String> {
        self.0.news()
    }

    /// The violations so far, in sentences.
    pub fn violations(&self) -> Vec<String> {
        self.0
            .kernel
            .observer()
            .failures
            .violations
            .iter()
            .map(|one| format!("{}: {}", one.property, one.detail))
            .collect()
    }

    /// The topics, each with its number of partitions.
    pub fn topics(&mut self) -> Vec<(String, usize)> {
        self.0.learn_topics();
        let count = |topic| self.0.kernel.observer().known.partitions.keys().filter(|id| id.topic == topic).count();
        self.0
            .faults
            .ids
            .iter()
            .map(|(name, id)| (name.to_string(), count(*id)))
            .filter(|(_, count)| *count > 0)
            .collect()
    }

    /// The topics that have a partition with only one replica.
    pub fn unreplicated_topics(&mut self) -> Vec<String> {
        self.0.learn_topics();
        let partitions = &self.0.kernel.observer().known.partitions;
        let has_one = |topic| partitions.iter().any(|(id, state)| id.topic == topic && state.replicas.len() == 1);
        self.0.faults.ids.iter().filter(|(_, id)| has_one(**id)).map(|(name, _)| name.to_string()).collect()
    }

    /// Whether a `rolling_restart` or a `restart_loop` has steps left.
    pub fn is_restarting(&self) -> bool {
        let repeats = |index: &usize| {
            matches!(self.plan().faults[*index].action, Action::RestartLoop(_) | Action::RollingRestart(_))
        };
        self.0.active().iter().any(repeats)
    }

    /// Whether no fault is due to begin or to end, and no request is delayed.
    pub fn is_healed(&self) -> bool {
        self.0
            .faults
            .pending()
            .all(|task| matches!(task, Task::Flap { until: None, .. } | Task::PollOperation { until: None, .. }))
    }

    /// Whether no fault keeps a broker from working, and all that run serve and are in sync.
    pub fn is_well(&self) -> bool {
        let (kernel, observer) = (&self.0.kernel, self.0.kernel.observer());
        let is_mild = |index: &usize| {
            matches!(
                self.plan().faults[*index].action,
                Action::Clock(_) | Action::Request(_) | Action::SlowCpu(_) | Action::SlowDisk(_) | Action::SlowLink(_)
            )
        };
        let (down, up): (Vec<NodeId>, Vec<NodeId>) =
            self.0.faults.brokers.iter().partition(|node| matches!(kernel.mode(**node), Mode::Down | Mode::Off));
        self.0.temporary().iter().all(is_mild)
            && up.iter().all(|node| cluster::of(kernel).is_registered(kernel, *node))
            && observer.known.partitions.keys().all(|id| self.0.is_in_sync(*id, &down))
    }
}

impl Run<'_> {
    pub(super) fn active(&self) -> SortedSet<usize> {
        self.faults.kept_down(self.whole_plan()).map(|(fault, _)| fault).chain(self.temporary()).collect()
    }

    /// The active faults, without those that stop a node for good.
    fn temporary(&self) -> SortedSet<usize> {
        let lasting = self.faults.log.happened.iter().filter(|one| {
            one.pending_tasks > 0
                && !self.whole_plan().faults[one.fault].outlasts_healing()
                && self.why_idle(one).is_none()
        });
        lasting.map(|one| one.fault).chain(self.kernel.observer().requests.borrow().active()).collect()
    }
}

/// Why a fault that was added to a run has not happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InjectError {
    /// It has found nothing to act on. The sentence says why, as the run's notes do.
    NoEffect(String),
    /// The run no longer serves its program.
    RunHasEnded,
    /// It recreates the topic of this name, which the scenario does not describe.
    UnknownTopic(String),
}

impl fmt::Display for InjectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InjectError::NoEffect(why) => f.write_str(why),
            InjectError::RunHasEnded => f.write_str("the run has ended"),
            InjectError::UnknownTopic(topic) => {
                write!(f, "{topic} needs a [[topic]] in the scenario, which says how to make it")
            }
        }
    }
}

impl std::error::Error for InjectError {}

/// A served program that can be given control of its run.
pub trait Program: ServedProgram {
    /// Lets it inspect and change the run. It is called between any two tasks of faults.
    fn control(&self, run: &mut Control<'_, '_>);
}
