//! Injects a hunt's faults into a running service one after the other, with more input for each.
//!
//! A *turn* arms one fault, feeds the service until the fault has met its request, and ends when the service has recovered.
//! The faults of start-up requests join a turn in which a process starts.

use std::path::Path;
use std::time::{Instant, SystemTime};

use serde::{Deserialize, Serialize};
use tribunal_contract::{SortedSet, Span, StableSort};
use tribunal_hosts::clock;
use tribunal_language::internal::{Action, Api, Fault, Plan, RecordKeys, RequestFault, Source, Trigger, Workload};
use tribunal_language::live::RequestEvent;
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_server::faults::Logged;
use tribunal_world::external::Control;

use super::context::Context;
use crate::copies::{renamed, replaceable};
use crate::scenario::LiveScenario;

/// The number of records that each producer sends to bring about a request.
const BURST: u64 = 3;
/// The most records that it sends to reach every key and partition.
const WIDEST_BURST: u64 = 24;
/// The most bursts for a client that keeps looking for its coordinator.
const MOST_BURSTS: u32 = 8;
/// The seconds between bursts, once a few have not brought the awaited request.
const BURST_INTERVAL: f64 = 0.3;
/// The seconds for which a fault waits for its request. Auto-commit and an idle Fetch take up to 5 s by default.
const PATIENCE: f64 = 6.0;
/// A request that input does not bring within so many seconds is sent by a timer.
const PROMPT: f64 = 1.0;
/// The most seconds that are kept between the last turn and the deadline.
const LONGEST_RESERVE: f64 = 15.0;
/// The pause of a service's only process. Its session is expired for it, and no other member has to learn of that.
const LONE_PAUSE: Span = Span::from_millis(500);

/// What a hunt asks of a trial. Times are seconds since the start of the service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Steps {
    /// A scenario whose last faults are those of `steps`.
    pub scenario: String,
    /// In order of preference.
    pub steps: Vec<Step>,
    /// No turn begins after this time.
    pub last_turn: f64,
    /// The time at which the run ends without its final check.
    pub deadline: Option<f64>,
    /// When the hunt computed `deadline`, before `setup` and the start of the brokers.
    pub asked_at: SystemTime,
}

impl Steps {
    pub fn read(file: &Path) -> Result<Steps, String> {
        let read = || std::io::Result::Ok(serde_json::from_slice(&std::fs::read(file)?)?);
        read().map_err(|error| format!("{}: {error}", file.display()))
    }

    /// Takes the time before the service's start off the deadline, and off the turns if they would come too close to it.
    fn begin_after(&mut self, seconds: f64) {
        let Some(deadline) = &mut self.deadline else { return };
        let reserve = (*deadline - self.last_turn).min(LONGEST_RESERVE);
        *deadline -= seconds;
        self.last_turn = self.last_turn.min(*deadline - reserve);
    }
}

/// The request that a fault is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The fault's `nth` since the start of a process.
    StartUp,
    /// The first one after the service was idle. More input follows.
    First,
    /// A later one. More input follows.
    Middle,
    /// One after which the service must recover without more input.
    Last,
}

/// What has become of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fate {
    /// Its turn did not come.
    Unreached,
    /// Its request did not come, it had no effect there, or its turn was given up.
    Missed,
    /// It was injected in this turn, counted from 0.
    Hit(usize),
}

/// What a trial tells its hunt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Turns {
    /// One for each step.
    pub fates: Vec<Fate>,
    /// The end of each turn that the service has recovered from, in seconds.
    pub ends: Vec<f64>,
    /// Whether the service has recovered from the last turn.
    pub is_complete: bool,
    /// Whether the run has ended without its final check.
    pub is_cut: bool,
    /// The further input: when it was sent, in seconds, and the number of records of each producer.
    pub bursts: Vec<(f64, u64)>,
    /// When the scenario's own input began, in seconds.
    pub first_input: f64,
    /// For each step, how its fault was last armed.
    pub armed: Vec<Armed>,
}

/// The keys with which a fault has waited for its request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Armed {
    /// The time from which it counted requests, in seconds.
    pub at: f64,
    pub nth: u32,
    pub down_ms: Option<u64>,
}

/// The state of the service, as the delivery check sees it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Health {
    /// A fault lasts, or input has not been processed.
    Working,
    /// All input so far has been processed.
    Idle,
    /// A guarantee is violated, whatever still arrives.
    Violated,
}

/// What the delivery check does next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// It goes on, unless the service stalls.
    Continue,
    /// It concludes as in any run.
    Conclude,
    /// It ends without a result.
    Abandon,
}

pub(crate) struct Sequence {
    asked: Steps,
    faults: Vec<(Fault, RequestFault)>,
    started: Instant,
    turns: Turns,
    /// `None` after the last one.
    turn: Option<Turn>,
    /// The steps that were armed in earlier turns, each with the index of its fault in the run.
    earlier: Vec<(usize, usize)>,
    /// The APIs whose requests are sent by a timer.
    timed: SortedSet<Api>,
    /// The number of further records that each producer was asked for.
    fed: u64,
    /// The number of identities that copies have got.
    copies: u64,
}

#[derive(Default)]
struct Turn {
    /// The step that is not for a start-up request.
    main: Option<usize>,
    /// Each armed step, with the index of its fault in the run.
    armed: Vec<(usize, usize)>,
    has_start_up: bool,
    /// When the service was first idle while the fault waited for a request.
    waits_since: Option<f64>,
    bursts: u32,
    fed_at: f64,
    is_fed_after_hit: bool,
}

impl Context {
    pub(crate) fn follow(&self, run: &mut Control<'_, '_>, asked: Steps) -> Result<(), String> {
        let mut sequence = Sequence::new(asked, self)?;
        let mut turn = sequence.begin(sequence.choose(self), self, run);
        sequence.arm_start_up(&mut turn, run);
        sequence.turn = Some(turn);
        self.sequence.replace(Some(sequence));
        Ok(())
    }
}

impl Sequence {
    fn new(mut asked: Steps, context: &Context) -> Result<Sequence, String> {
        if !clock::is_simulated() {
            asked.begin_after(asked.asked_at.elapsed().unwrap_or_default().as_secs_f64());
        }
        let source = Source::new("the hunt's faults", asked.scenario.clone());
        let scenario = LiveScenario::read_for(source, context.cluster.capabilities());
        let all = scenario.map_err(|wrong| wrong.to_string())?.plan.faults;
        let mut faults = Vec::from_iter(all.iter().filter_map(|fault| match &fault.action {
            Action::Request(request) => Some((fault.clone(), request.clone())),
            _ => None,
        }));
        faults.stable_sort_by_key(|(fault, _)| fault.line);
        let own = faults.len().checked_sub(asked.steps.len()).ok_or("a step of the sequence has no fault")?;
        Ok(Sequence {
            faults: faults.split_off(own),
            started: clock::now(),
            turns: Turns {
                fates: vec![Fate::Unreached; asked.steps.len()],
                armed: vec![Armed::default(); asked.steps.len()],
                ..Turns::default()
            },
            turn: None,
            earlier: Vec::new(),
            timed: [ApiKey::ConsumerGroupHeartbeat, ApiKey::Heartbeat].map(Api::Ours).into(),
            fed: 0,
            copies: 0,
            asked,
        })
    }

    /// What has happened so far.
    pub(crate) fn turns(&mut self, context: &Context) -> Turns {
        self.note_hits(context);
        let mut turns = self.turns.clone();
        for (step, index) in self.earlier.iter().chain(self.turn.iter().flat_map(|turn| &turn.armed)) {
            if context.without_effect.borrow().contains(index) {
                turns.fates[*step] = Fate::Missed;
            }
        }
        turns
    }

    fn now(&self) -> f64 {
        clock::since(self.started).as_secs_f64()
    }

    pub(crate) fn note_first_input(&mut self) {
        self.turns.first_input = self.now();
    }

    fn note_hits(&mut self, context: &Context) {
        for &(step, index) in self.turn.iter().flat_map(|turn| &turn.armed) {
            if context.cluster.requests().borrow().has_begun(index) {
                self.turns.fates[step] = Fate::Hit(self.turns.ends.len());
            }
        }
    }

    fn is_failover(&self, step: usize) -> bool {
        self.faults[step].1.event == Some(RequestEvent::Failover)
    }

    fn is_hit(&self, step: usize) -> bool {
        matches!(self.turns.fates[step], Fate::Hit(_))
    }

    /// Feeds the service, or goes on to the next fault, if that is due.
    pub(crate) fn advance(&mut self, health: Health, context: &Context, run: &mut Control<'_, '_>) -> Next {
        let (before, next) = (self.fed, self.advance_turn(health, context, run));
        context.inputs.borrow_mut().add(self.fed - before);
        next
    }

    fn advance_turn(&mut self, health: Health, context: &Context, run: &mut Control<'_, '_>) -> Next {
        let main = self.turn.as_ref().and_then(|turn| turn.main);
        let was_hit = main.is_some_and(|main| self.is_hit(main));
        self.note_hits(context);
        if health != Health::Violated && self.asked.deadline.is_some_and(|deadline| self.now() > deadline) {
            self.turns.is_cut = true;
            return Next::Abandon;
        }
        let Some(mut turn) = self.turn.take() else { return Next::Conclude };
        if health == Health::Violated {
            self.disarm_waiting(&turn, run);
            self.earlier.extend(&turn.armed);
            return Next::Conclude;
        }
        if !turn.has_start_up && context.apps.borrow().is_any_about_to_start() {
            self.arm_start_up(&mut turn, run);
        }
        match main {
            // `health` may be older than the hit.
            Some(main) if !was_hit && self.is_hit(main) => self.on_hit(main, &mut turn, run),
            _ if health == Health::Idle && self.has_recovered(&mut turn, context, run) => {
                self.end(&turn, run);
                let Some(next) = self.choose(context).filter(|_| self.now() < self.asked.last_turn) else {
                    self.turns.is_complete = true;
                    return Next::Continue;
                };
                turn = self.begin(Some(next), context, run);
                self.feed(&mut turn, run);
            }
            Some(main)
                if matches!(self.faults[main].1.api.ours(), Some(ApiKey::Heartbeat | ApiKey::OffsetCommit))
                    && run.is_healed()
                    && turn.bursts < MOST_BURSTS
                    && self.now() - turn.fed_at > BURST_INTERVAL
                    && context.cluster.log().read(repeats_lookup) =>
            {
                self.send(wide_burst(run.plan()), &mut turn, run);
            }
            _ => {}
        }
        self.turn = Some(turn);
        Next::Continue
    }

    /// Ends the sequence at a turn that waits too long, if that has just one fault. A trial with fixed input then judges it.
    pub(crate) fn give_up(&mut self) -> bool {
        let Some(Turn { main: Some(main), armed, .. }) = &self.turn else { return false };
        if armed.iter().any(|(step, _)| step != main && self.is_hit(*step)) {
            return false;
        }
        self.turns.fates[*main] = Fate::Missed;
        (self.turns.is_cut, self.turn) = (true, None);
        true
    }

    fn on_hit(&mut self, main: usize, turn: &mut Turn, run: &mut Control<'_, '_>) {
        if turn.waits_since.take().is_some_and(|since| self.now() - since > PROMPT)
            && matches!(self.faults[main].1.api.ours(), Some(ApiKey::OffsetCommit))
        {
            self.timed.insert(ApiKey::OffsetCommit.into());
        }
        turn.bursts = 0;
        if self.asked.steps[main] != Step::Last {
            self.feed(turn, run);
        }
    }

    /// Whether the turn of an idle service is over. If only more input can tell, it is sent.
    fn has_recovered(&mut self, turn: &mut Turn, context: &Context, run: &mut Control<'_, '_>) -> bool {
        let needs_input = match turn.main {
            None => turn.bursts == 0,
            Some(main) if !self.is_hit(main) || run.active().iter().any(|(index, _)| *index == turn.armed[0].1) => {
                self.now() - *turn.waits_since.get_or_insert(self.now()) < PATIENCE
            }
            Some(main) => {
                let api = self.faults[main].1.api;
                !turn.is_fed_after_hit && !context.cluster.log().read(|requests| is_retried(requests, api))
            }
        };
        if needs_input && (turn.bursts < 3 || self.now() - turn.fed_at > BURST_INTERVAL) {
            self.feed(turn, run);
        }
        // A broker that has returned may catch up during the next turn, unless another one fails then.
        !needs_input && (run.is_well() || self.choose(context).is_some_and(|next| !self.is_failover(next)))
    }

    fn feed(&mut self, turn: &mut Turn, run: &mut Control<'_, '_>) {
        turn.is_fed_after_hit = turn.main.is_some_and(|main| self.is_hit(main));
        let is_last = turn.main.is_some_and(|main| self.asked.steps[main] == Step::Last);
        let is_ordered = run.plan().live.deliveries.iter().any(|delivery| delivery.order_per_key);
        // Any partition may have stalled, and only a record of the same key can overtake one.
        let is_wide = |of: &RequestFault| {
            of.event.is_some() || of.api == ApiKey::Fetch || (of.api == ApiKey::Produce && is_ordered)
        };
        let count = match turn.main {
            // A run without faults shows whether the service takes more input.
            None if self.faults.is_empty() => WIDEST_BURST,
            Some(main) if turn.is_fed_after_hit && is_wide(&self.faults[main].1) => wide_burst(run.plan()),
            _ if turn.is_fed_after_hit || is_last => 1,
            // The size of a batch matters only to a fault that can end its processing halfway.
            Some(main)
                if self.faults[main].1.event.is_none()
                    && !matches!(self.faults[main].1.api.ours(), Some(ApiKey::Fetch | ApiKey::Produce)) =>
            {
                1
            }
            _ => BURST,
        };
        self.send(count, turn, run);
    }

    fn send(&mut self, count: u64, turn: &mut Turn, run: &mut Control<'_, '_>) {
        let deliveries = run.plan().live.deliveries.clone();
        run.feed_more(self.fed..self.fed + count, &mut |record| {
            let identity = replaceable(&deliveries, &record.topic)?;
            self.copies += 1;
            renamed(record, identity, self.copies)
        });
        self.fed += count;
        self.turns.bursts.push((self.now(), count));
        (turn.bursts, turn.fed_at) = (turn.bursts + 1, self.now());
    }

    fn unreached(&self) -> impl Iterator<Item = usize> + Clone {
        (0..self.faults.len()).filter(|step| self.turns.fates[*step] == Fate::Unreached)
    }

    /// The next step. One for a timer's request waits until that is due, as long as there are others.
    fn choose(&self, context: &Context) -> Option<usize> {
        let mut steps = self.unreached().filter(|step| self.asked.steps[*step] != Step::StartUp);
        let is_ready = |step: &usize| {
            let api = self.faults[*step].1.api;
            !self.timed.contains(&api) || context.cluster.log().read(|requests| is_due(requests, api))
        };
        steps.clone().find(is_ready).or_else(|| steps.next())
    }

    fn begin(&mut self, main: Option<usize>, context: &Context, run: &mut Control<'_, '_>) -> Turn {
        let mut turn = Turn { main, ..Turn::default() };
        if let Some(step) = main {
            let mut request = self.faults[step].1.clone();
            request.nth = 1 + u32::from(self.asked.steps[step] == Step::Middle && !self.timed.contains(&request.api));
            let processes: u32 = context.scenario.live().apps.iter().map(|app| app.instances).sum();
            if request.event == Some(RequestEvent::Pause) && processes == 1 {
                request.down = Some(LONE_PAUSE);
            }
            self.arm(step, request, &mut turn, run);
        }
        turn
    }

    /// Arms at most one fault for each request of a start-up. A client sends those one after the other.
    fn arm_start_up(&mut self, turn: &mut Turn, run: &mut Control<'_, '_>) {
        let mut steps = Vec::from_iter(self.unreached().filter(|step| self.asked.steps[*step] == Step::StartUp));
        let mut may_fail_over =
            (self.turns.ends.is_empty() || run.is_well()) && !turn.main.is_some_and(|main| self.is_failover(main));
        let mut requests = SortedSet::new();
        steps.retain(|&step| {
            let request = &self.faults[step].1;
            (!self.is_failover(step) || std::mem::take(&mut may_fail_over))
                && requests.insert((request.api, request.nth))
        });
        // A fault does not count the requests that an earlier one has hit.
        steps.stable_sort_by_key(|step| self.faults[*step].1.nth);
        steps.into_iter().for_each(|step| self.arm(step, self.faults[step].1.clone(), turn, run));
        turn.has_start_up = true;
    }

    fn arm(&mut self, step: usize, request: RequestFault, turn: &mut Turn, run: &mut Control<'_, '_>) {
        turn.armed.push((step, run.plan().faults.len()));
        self.turns.armed[step] = Armed { at: self.now(), nth: request.nth, down_ms: request.down.map(Span::as_millis) };
        let (trigger, action) = (Trigger::At(run.elapsed()), Action::Request(request));
        // Only a run that has ended refuses a request fault, which then stays unreached.
        let _ = run.inject(Fault { trigger, action, ..self.faults[step].0.clone() }, "by the hunt");
    }

    fn disarm_waiting(&self, turn: &Turn, run: &mut Control<'_, '_>) {
        turn.armed.iter().filter(|(step, _)| !self.is_hit(*step)).for_each(|(_, index)| _ = run.heal(Some(*index)));
    }

    fn end(&mut self, turn: &Turn, run: &mut Control<'_, '_>) {
        for &(step, index) in &turn.armed {
            run.heal(Some(index));
            // A restart need not repeat every request of the first start.
            if !self.is_hit(step) && self.turns.ends.is_empty() {
                self.turns.fates[step] = Fate::Missed;
            }
        }
        if let Some(main) = turn.main.filter(|main| !self.is_hit(*main)) {
            let address = |step: usize| {
                let request = &self.faults[step].1;
                (request.api, &request.topic, &request.group, &request.client_id)
            };
            for step in Vec::from_iter(self.unreached().filter(|step| address(*step) == address(main))) {
                self.turns.fates[step] = Fate::Missed;
            }
        }
        self.earlier.extend(&turn.armed);
        self.turns.ends.push(self.now());
    }
}

/// The number of records that reaches every key and partition.
fn wide_burst(plan: &Plan) -> u64 {
    let keys = plan.workloads.iter().filter_map(|workload| match workload {
        Workload::Producer(producer) if let RecordKeys::Distinct(keys) = producer.record_keys => Some(keys),
        _ => None,
    });
    let most = keys.chain(plan.topics.iter().map(|topic| topic.partitions)).max();
    most.map_or(BURST, u64::from).clamp(BURST, WIDEST_BURST)
}

/// Whether a request of this API has succeeded since the last fault. A Fetch may be for other partitions, and shows nothing.
fn is_retried(requests: &[Logged], api: Api) -> bool {
    let mut since = requests.iter().rev().take_while(|request| !request.injected);
    api != ApiKey::Fetch && since.any(|one| api == one.api && matches!(one.response, Some((_, ErrorCode::None))))
}

/// Whether a client keeps finding its coordinator without using it. With a commit to retry, librdkafka 2.16 does so for as long
/// as each FindCoordinator waits behind an idle Fetch. Input ends that wait.
fn repeats_lookup(requests: &[Logged]) -> bool {
    let is_routine = |one: &&Logged| matches!(one.api, ApiKey::ApiVersions | ApiKey::Fetch | ApiKey::Metadata);
    let last = requests.iter().rev().take_while(|one| !one.injected).filter(|one| !is_routine(one));
    last.take_while(|one| one.api == ApiKey::FindCoordinator).count() > 3
}

/// Whether a timer is about to send a request of this API, to judge by its last intervals.
fn is_due(requests: &[Logged], api: Api) -> bool {
    let times = Vec::from_iter(requests.iter().rev().filter(|one| api == one.api).take(6).map(|one| one.at));
    let mut intervals = Vec::from_iter(times.windows(2).map(|pair| pair[0] - pair[1]));
    intervals.stable_sort();
    let usual = intervals.get(intervals.len() / 2);
    usual.is_some_and(|usual| (usual.as_secs_f64() - clock::since(times[0]).as_secs_f64()).abs() < PROMPT / 2.0)
}
