//! Begins the episodes of a scenario one after the other, and performs the faults that only a service has.
//!
//! Deliveries and verifiers are checked between two episodes, so that a later fault cannot hide a loss. A violation ends the run.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tribunal_hosts::clock::{self, duration};
use tribunal_language::{Action, Fault, PlaceEvent, Plan, Trigger};
use tribunal_model::program_excuses::Recovery;
use tribunal_protocol::ApiKey;
use tribunal_world::external::{Control, Signal};

use super::context::Context;
use super::further_input::{self, Fed};
use super::places;

/// The time for which a fault waits for its request or its place after all input is processed. Auto-commit takes 5 s.
const PATIENCE: Duration = Duration::from_secs(6);
/// The time for which the next episode waits until all replicas are in sync.
const IN_SYNC_WITHIN: Duration = Duration::from_secs(60);
/// A service is stuck if each member has rejoined its group so often, over at least this time, without a fault or any progress.
const REJOINS: (usize, Duration) = (4, Duration::from_secs(80));
/// Threads that keep waking are slowed until so long before the next input.
const MUCH_LATER: Duration = Duration::from_secs(60);
/// The time after which all brokers and the input's own producers know of a new partition.
const METADATA_SPREADS: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Episodes {
    begun: Vec<Begun>,
    /// When each of them began.
    starts: Vec<Instant>,
    pub(crate) fed: Fed,
    /// Whether a further wait is pointless. It would also be slow, because the service repeats its work.
    pub(crate) is_stuck: bool,
}

/// An episode that has begun. Times are seconds since the run's zero.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Begun {
    /// The number by which the plan's faults name the episode.
    pub number: u32,
    /// When it began, in seconds since the run's zero.
    pub began: f64,
    /// `None` unless the service has caught up afterwards.
    pub ended: Option<f64>,
    /// Whether each of its faults has had its effect.
    pub is_injected: bool,
    /// The sentence of the excuse `recovery`, if the service has needed it.
    pub excuse: Option<String>,
    /// Whether the run has ended in it, without its checks.
    pub is_abandoned: bool,
}

/// Whether an episode triggers any of the plan's faults.
pub fn has_episodes(plan: &Plan) -> bool {
    plan.faults.iter().any(|fault| matches!(fault.trigger, Trigger::Episode(_)))
}

fn faults_of(plan: &Plan, number: u32) -> impl Iterator<Item = (usize, &Fault)> {
    plan.faults.iter().enumerate().filter(move |(_, fault)| fault.trigger == Trigger::Episode(number))
}

fn is_input(fault: &Fault) -> bool {
    matches!(fault.action, Action::Input(_))
}

impl Context {
    fn episode(&self) -> u32 {
        self.episodes.borrow().begun.last().map_or(0, |last| last.number)
    }

    pub(crate) fn begin_episode(&self, run: &mut Control<'_, '_>, number: u32) {
        self.episodes.borrow_mut().begun.push(Begun { number, began: run.elapsed().as_secs_f64(), ..Begun::default() });
        self.episodes.borrow_mut().starts.push(clock::now());
        self.apps.borrow().places.borrow_mut().input_began.get_or_insert((clock::now(), run.elapsed()));
        if has_episodes(&self.scenario.plan) {
            if clock::is_simulated() {
                self.apps.borrow_mut().reset_backoff();
            }
            self.app_failures.set(0);
        }
        faults_of(&self.scenario.plan, number).for_each(|(index, _)| run.trigger(index));
    }

    fn next_episode(&self) -> Option<u32> {
        let faults = self.scenario.plan.faults.iter();
        let numbers =
            faults.filter_map(|fault| if let Trigger::Episode(own) = fault.trigger { Some(own) } else { None });
        numbers.filter(|other| *other > self.episode()).min()
    }

    /// Whether it waits for a fault or for the replicas, although the service has caught up and has been undisturbed for the time `calm`.
    pub(crate) fn episode_goes_on(&self, run: &Control<'_, '_>, calm: Duration) -> bool {
        calm < PATIENCE && !self.is_injected(run, self.episode())
            || self.next_episode().is_some() && calm < IN_SYNC_WITHIN && !run.is_well()
    }

    /// Lets the faults of the present episode affect nothing more. Returns whether another episode follows.
    pub(crate) fn disarm_episode(&self, run: &mut Control<'_, '_>) -> bool {
        for (index, fault) in faults_of(&self.scenario.plan, self.episode()) {
            self.apps.borrow().places.borrow_mut().disarm(index);
            if matches!(fault.action, Action::Request(_)) {
                run.heal(Some(index));
            }
        }
        self.next_episode().is_some() && !self.scenario.terms.is_last_episode()
    }

    /// The present episode has passed its checks.
    pub(crate) fn end_episode(&self, run: &mut Control<'_, '_>, goes_on: bool) {
        if let Some(last) = self.episodes.borrow_mut().begun.last_mut() {
            last.ended = Some(run.elapsed().as_secs_f64());
        }
        self.next_episode().filter(|_| goes_on).into_iter().for_each(|next| self.begin_episode(run, next));
    }

    /// Whether all that the present episode has left to do is input that comes much later.
    pub(crate) fn awaits_later_input(&self, run: &Control<'_, '_>) -> bool {
        let since = self.episodes.borrow().starts.last().map_or(Duration::ZERO, |start| clock::since(*start));
        let mut waiting =
            faults_of(&self.scenario.plan, self.episode()).filter(|(index, _)| !run.has_injected(*index)).peekable();
        waiting.peek().is_some()
            && waiting.all(|(_, fault)| is_input(fault) && duration(fault.after) > since + MUCH_LATER)
            && run.lasting().is_empty()
            && self.apps.borrow().are_steady()
    }

    pub(crate) fn abandon_episode(&self) {
        self.episodes.borrow_mut().begun.last_mut().into_iter().for_each(|last| last.is_abandoned = true);
    }

    fn is_injected(&self, run: &Control<'_, '_>, number: u32) -> bool {
        faults_of(&self.scenario.plan, number).all(|(index, fault)| match fault.action {
            Action::Request(_) => self.has_taken_effect(index),
            _ => run.has_injected(index),
        })
    }

    pub(crate) fn injected_at(&self, run: &Control<'_, '_>, fault: usize) -> Option<f64> {
        run.injected_at(fault).filter(|_| !self.without_effect.borrow().contains(&fault)).map(|at| at.as_secs_f64())
    }

    /// Whether a fault or a start explains that the service makes no progress now. After a new partition or a request that is never
    /// answered, only a timer of the client ends the wait.
    pub(crate) fn is_held_up(&self, run: &Control<'_, '_>) -> bool {
        let awaits_timer = faults_of(&self.scenario.plan, self.episode()).any(|(_, fault)| match &fault.action {
            Action::AlterTopic(alter) => alter.partitions.is_some(),
            Action::Place(place) => place.event == PlaceEvent::NoReply,
            _ => false,
        });
        awaits_timer
            || !run.lasting().iter().all(|index| is_input(&run.plan().faults[*index]))
            || !self.apps.borrow().are_steady()
            || self.is_app_starting()
    }

    /// The time from an instant until a client has asked for a topic's metadata, or until now.
    fn without_metadata(&self, topic: &String, since: Instant) -> Duration {
        let asked = self.cluster.log().read(|all| {
            let later = &all[all.partition_point(|one| one.at <= since + METADATA_SPREADS)..];
            later.iter().find(|one| one.api == ApiKey::Metadata && one.topics.contains(topic)).map(|one| one.at)
        });
        asked.unwrap_or_else(clock::now).saturating_duration_since(since)
    }

    pub(crate) fn begun_episodes(&self, run: &Control<'_, '_>) -> Vec<Begun> {
        let all = self.episodes.borrow().begun.clone().into_iter();
        all.map(|one| Begun { is_injected: self.is_injected(run, one.number), ..one }).collect()
    }

    /// The time beyond `within` for which every check waits. In real time such waits would use up a hunt's budget, so there only a
    /// group with uncommitted input gets [`Context::time_to_recover`].
    pub(crate) fn recovery(&self) -> Duration {
        if clock::is_simulated() { self.time_to_recover() } else { Duration::ZERO }
    }

    /// The time beyond `within` that the present episode allows. Without a delivery, nothing has shown that the service has
    /// recovered from the earlier ones.
    pub(crate) fn time_to_recover(&self) -> Duration {
        let (plan, episodes) = (&self.scenario.plan, self.episodes.borrow());
        let of_episode = |(begun, start): (&Begun, &Instant)| {
            let mut recovery = Recovery::default();
            for (_, fault) in faults_of(plan, begun.number) {
                match &fault.action {
                    Action::AlterTopic(alter) if alter.partitions.is_some() => {
                        let waited = self.without_metadata(&alter.topic, *start + duration(fault.after)).as_secs_f64();
                        (recovery.adds_partitions, recovery.without_metadata) =
                            (true, waited.max(recovery.without_metadata));
                    }
                    Action::AlterTopic(_) => {}
                    Action::Input(input) => recovery.records += input.records,
                    _ => {
                        recovery.longest_fault =
                            Some(fault.length(&plan.cluster).as_secs_f64().max(recovery.longest_fault.unwrap_or(0.0)))
                    }
                }
            }
            Duration::from_secs(recovery.seconds().ceil() as u64)
        };
        // A client may still back off from the episode before, if it had nothing to do at the end of that.
        let counted = if plan.live.deliveries.is_empty() { usize::MAX } else { 2 };
        episodes.begun.iter().zip(&episodes.starts).rev().take(counted).map(of_episode).max().unwrap_or_default()
    }

    /// Whether the groups have only rebalanced since this time.
    pub(crate) fn keeps_rebalancing(&self, since: Instant, members: usize) -> bool {
        let is_stuck = clock::since(since) >= REJOINS.1
            && self.cluster.log().read(|all| {
                let recent = all.iter().rev().take_while(|one| one.at > since);
                recent.filter(|one| one.api == ApiKey::SyncGroup).count() >= REJOINS.0 * members.max(1)
            });
        self.episodes.borrow_mut().is_stuck = is_stuck;
        is_stuck
    }

    /// The service has made progress after this time without any, which is longer than `within`.
    pub(crate) fn note_slow_recovery(&self, run: &Control<'_, '_>, silence: Duration) {
        let excuse = format!(
            "excused by `recovery`: the service made no progress for up to {} s, and the episode allows {:?} more than `within`",
            silence.as_secs(),
            self.time_to_recover()
        );
        if let Some(last) = self.episodes.borrow_mut().begun.last_mut() {
            last.excuse = Some(excuse.clone());
        }
        self.warn(run, [excuse]);
    }

    pub(crate) fn begin_service_fault(&self, run: &mut Control<'_, '_>, index: usize) {
        let planned = run.plan().faults[index].clone();
        let (lasts, handle) = (planned.lasts.unwrap_or_default(), self.handle.clone());
        match planned.action {
            Action::ExtraInstance(extra) => {
                let Some(instance) = extra.of.app().and_then(|app| self.apps.borrow_mut().start_extra(app)) else {
                    return;
                };
                run.note_effect(index, format!("app {instance}"), lasts);
                clock::spawn(async move {
                    clock::sleep(duration(lasts)).await;
                    handle.send(move |context, _| {
                        let apps = &mut *context.apps.borrow_mut();
                        apps.signal(&apps.meant(&instance), Signal::Terminate, None);
                    });
                });
            }
            Action::Input(input) => clock::spawn(further_input::perform(handle, index, input)),
            Action::Place(fault) => {
                let hits = self.apps.borrow().places.borrow_mut().arm(index, fault.clone(), lasts);
                clock::spawn(places::perform(handle, index, fault, lasts, hits));
            }
            other => unreachable!(
                "`{}` is in the family of services, and their supervisor has no effect for it",
                other.name()
            ),
        }
    }
}
