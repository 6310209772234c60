//! Watches a started service until it has done its work, and checks its output.

pub mod command;
mod delivery;
mod error;
mod evidence;
mod followed;
mod outputs;
mod overtime;
mod reader;
mod relevance;
mod schemas;
mod standstill;
mod supervision;
pub mod verify;

use std::time::{Duration, Instant};

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::clock::{self, sleep};
use tribunal_hosts::{Environment, Programs};
use tribunal_language::{Action, App, Delivery, Guarantee, Workload};
use tribunal_model::Property;
use tribunal_model::delivery::Compared;
use tribunal_process::Slowed;
use tribunal_server::GroupView;
use tribunal_world::external::Control;

use self::outputs::Outputs;
use self::reader::Reader;
use self::relevance::Relevance;
use self::standstill::StandstillCheck;
use self::verify::Settled;
use crate::run::activity::Subject;
use crate::run::apps::AppStartError;
use crate::run::context::Context;
use crate::run::handle::Handle;
use crate::run::inputs::CommandInputs;
use crate::run::{episodes, expiry, further_input, shared_start};
use crate::terms::TrialTerms;
use crate::waiting::{POLL, is_overdue, waiting, within};

pub use self::error::CheckError;

/// The time without news that ends a run in which everything has arrived and is committed.
const QUIET: Duration = Duration::from_millis(300);
/// The same for a service that may drop records, or has no group whose commits tell that it is done.
const QUIET_UNSURE: Duration = Duration::from_secs(2);
/// The time beyond `within` for which a brief run waits, once all input is committed.
const BRIEF_RECOVERY: Duration = Duration::from_secs(5);
/// The records and bytes that the delivery check keeps in memory at most.
const LIMIT: (usize, usize) = (1_000_000, 1 << 30);

/// A started service.
pub struct Service {
    cluster: Handle,
    deliveries: Vec<Delivery>,
    has_input: bool,
    has_episodes: bool,
    has_chosen_within: bool,
    /// What a hunt asks of the checks.
    terms: TrialTerms,
    /// The time without progress after which the checks conclude. `None` without checks.
    within: Option<Duration>,
    /// The apps that have a verifier.
    verified: Vec<App>,
    /// The topics whose records a verifier gets.
    inputs: SortedSet<String>,
    environment: Environment,
}

impl Context {
    pub(crate) fn start_service(
        &self,
        run: &Control<'_, '_>,
        environment: Environment,
        one_stream: bool,
    ) -> Result<Option<Service>, AppStartError> {
        let live = self.scenario.live();
        // Servers run already.
        for app in live.apps.iter().filter(|app| app.server.is_none()) {
            self.apps.borrow_mut().add(app, &environment, one_stream);
        }
        self.apps.borrow_mut().supervise()?;
        let deliveries = live.deliveries.clone();
        let has_input = !run.plan().workloads.is_empty() || deliveries.iter().any(|one| one.from_command.is_some());
        let verified = live.apps.iter().filter(|app| app.verify.is_some()).cloned().collect();
        let fed = run.plan().workloads.iter().filter_map(|workload| match workload {
            Workload::Producer(producer) => Some(&producer.topic),
            _ => None,
        });
        let (cluster, inputs) = (self.handle.clone(), fed.cloned().collect());
        Ok(self.scenario.serving.feeds.then_some(Service {
            cluster,
            deliveries,
            has_input,
            has_episodes: episodes::has_episodes(run.plan()),
            has_chosen_within: self.scenario.has_chosen_within(),
            terms: self.scenario.terms.clone(),
            within: within(live),
            verified,
            inputs,
            environment,
        }))
    }
}

impl Service {
    pub(crate) fn note_command(&self) {
        self.cluster.send(|context, _| context.has_command.set(true));
    }

    /// Sends the input once the service is ready, so that `auto.offset.reset=latest` misses nothing.
    pub async fn feed(&self) {
        while self.has_input && self.cluster.with(|context, _| context.is_app_starting()).await {
            sleep(POLL).await;
        }
        let begin = self.cluster.with(|context, run| {
            shared_start::before_input(&context.scenario.plan);
            context.warn(run, context.late_starts());
            context.inputs.borrow_mut().start(&context.scenario.live().deliveries);
            run.feed();
            context.begin_episode(run, 0);
        });
        begin.await;
        let mut changes = self.cluster.changes(Subject::Input).await;
        while !self.cluster.with(|context, run| context.is_fed(run)).await {
            changes.next(POLL / 5).await;
        }
    }

    /// When a request was last hit, unless a fault never ends. `within` is the time to recover from that: franz-go waits 5 s
    /// after each of three errors in a row.
    async fn last_injection(&self) -> Option<Instant> {
        let last = self.cluster.with(|context, _| {
            let plan = &context.scenario.plan;
            let all_end = plan.faults.iter().all(|fault| {
                let Action::Request(request) = &fault.action else { return true };
                request.times != 0 || fault.lasts.is_some() && episodes::has_episodes(plan)
            });
            context.request_summary().last_injected.filter(|_| all_end)
        });
        last.await
    }

    /// Waits until every process has ended for good.
    pub async fn ended(&self) {
        let mut changes = self.cluster.changes(Subject::Processes).await;
        while !self.cluster.with(|context, _| context.apps.borrow().are_over()).await {
            changes.next(POLL).await;
        }
    }

    /// The topics of the deliveries and of the input.
    fn declared_topics(&self) -> impl Iterator<Item = &str> {
        let compared = self.deliveries.iter().flat_map(|one| [&one.from, &one.to].into_iter().chain(&one.dead_letters));
        compared.chain(&self.inputs).map(String::as_str)
    }

    /// Whether a topic has records that violate a delivery whatever follows. What a query prints may still be repaired.
    fn has_lasting_harm(&self, compared: &[Compared]) -> bool {
        use Property::{AtMostOnce, FilteredOut, OrderPerKey};
        compared.iter().enumerate().filter(|(index, _)| self.deliveries[*index].to_command.is_none()).any(
            |(index, one)| {
                one.violated().filter(|property| !self.is_accepted(index, *property)).any(|property| {
                    matches!(property, AtMostOnce | FilteredOut) || property == OrderPerKey && one.overtaken.is_some()
                })
            },
        )
    }

    fn is_accepted(&self, delivery: usize, property: Property) -> bool {
        self.terms.accepted.iter().any(|(index, name)| (*index, &**name) == (delivery, property.name()))
    }

    /// Whether there is a delivery to check, or a verifier.
    pub fn has_checks(&self) -> bool {
        !self.deliveries.is_empty() || !self.verified.is_empty()
    }

    /// Waits until the service has done what it will do, and adds what it violated to the verdict.
    ///
    /// # Errors
    /// Those of [`Service::settle`] and [`Service::verify`].
    pub async fn check(&self) -> Result<(), CheckError> {
        let Some(settled) = self.settle().await? else { return Ok(()) };
        self.verify(settled).await
    }

    /// Waits until the service has done what it will do. `None` if there is nothing to check.
    ///
    /// # Errors
    /// If the topics are too large to compare.
    pub async fn settle(&self) -> Result<Option<Settled>, CheckError> {
        let Some(within) = self.within else { return Ok(None) };
        let mut outputs = Outputs::new(&self.deliveries, &self.environment);
        let may_drop = self.deliveries.iter().all(|delivery| delivery.guarantee == Guarantee::AtMostOnce);
        let schemas = self.cluster.with(|context, _| schemas::Schemas::of(&context.scenario.plan)).await?;
        let (mut reader, mut compared, mut quiet) = (Reader::new(schemas), Vec::new(), clock::now());
        let mut offsets = Vec::new();
        let is_strict = self.has_episodes && clock::is_simulated() && self.has_chosen_within;
        let mut standstills = is_strict.then(|| StandstillCheck::new(within, clock::now()));
        let (mut progressed, mut disturbed, mut last_news) = (clock::now(), clock::now(), clock::now());
        let (mut awaits_stage, mut given, mut most_members) = (false, CommandInputs::default(), 0_usize);
        let (mut relevance, mut is_slowed, mut needs_query, mut has_faults) =
            (Relevance::default(), false, false, false);
        let (mut is_harmed, mut of_verifiers, mut has_waited) = (false, SortedSet::new(), false);
        let (mut changes, mut is_recovering) = (self.cluster.changes(Subject::Anything).await, false);
        loop {
            // On a loaded machine a look takes long, and says nothing about the time since it began.
            let looked = clock::now();
            let (is_fed, inputs) =
                self.cluster.with(|context, run| (context.is_fed(run), context.inputs.borrow().clone())).await;
            let has_new_input = std::mem::replace(&mut given, inputs) != given;
            let look = self.cluster.with(|context, run| {
                let is_busy = context.is_disturbed(run);
                let brokers: SortedMap<_, _> =
                    context.cluster.brokers().into_iter().map(|(id, address, _)| (id, address)).collect();
                (context.cluster.views(QUIET_UNSURE), brokers, is_busy, run.is_healed(), context.cluster.log())
            });
            let (views, brokers, is_busy, is_healed, log) = look.await;
            // A cut is not over for a connection until its next retransmission, which may take as long as the cut did.
            let is_healed = is_healed && (self.has_chosen_within || !tribunal_hosts::Hosts::are_backing_off());
            // The last look may be long ago, and the faults have lasted until now.
            let had_faults = std::mem::replace(&mut has_faults, !is_healed && clock::is_simulated());
            let (views, is_busy, is_healed) =
                (views.await, is_busy || awaits_stage || had_faults, is_healed && !had_faults);
            if !self.has_episodes && had_faults {
                needs_query = !has_faults && outputs.next_query().is_some();
                outputs.ask_rarely();
            }
            let all_groups = views.iter().flat_map(|view| &view.groups);
            let groups: Vec<&GroupView> = all_groups.filter(|group| !of_verifiers.contains(&group.group)).collect();
            // The requests do not show that a dead process's transaction has been aborted for it.
            let is_waiting = (views.iter().any(|view| expiry::open_transactions(view).next().is_some())
                || groups.iter().any(|group| group.state != "Stable"))
                && log.read(waiting).is_some();
            // Only its writes show the progress of a service that has neither a delivery nor an input topic.
            let written = match self.deliveries.is_empty() && self.inputs.is_empty() && groups.is_empty() {
                true => self.cluster.with(|context, _| context.written_topics()).await,
                false => SortedSet::new(),
            };
            let topics = self
                .declared_topics()
                .chain(written.iter().map(String::as_str))
                .chain(groups.iter().flat_map(|group| topics_of(group)))
                .collect();
            let before = reader.records;
            let is_read = reader.read(&self.cluster, &topics, &views, &brokers).await;
            if reader.records > LIMIT.0 || reader.bytes > LIMIT.1 {
                return Err(CheckError::TooManyRecords);
            }
            let committed: Vec<_> = groups.iter().map(|group| group.offsets.clone()).collect();
            let is_done = is_read && groups.iter().all(|group| has_committed_all(group, &reader));
            let has_moved = reader.records > before || committed != offsets || has_new_input;
            let (mut recovery, is_active) = (Duration::ZERO, self.has_episodes && (is_busy || !is_fed));
            // A group may catch up between two looks, and has then needed the excuse all the same.
            let was_recovering = is_recovering;
            if self.has_episodes {
                let is_behind = is_read && !self.has_chosen_within && has_begun_and_is_behind(&groups, &reader);
                recovery = self
                    .cluster
                    .with(move |context, _| if is_behind { context.time_to_recover() } else { context.recovery() })
                    .await;
                is_recovering = is_behind && !recovery.is_zero();
                if self.terms.is_brief && is_done && !groups.is_empty() {
                    recovery = recovery.min(BRIEF_RECOVERY);
                }
                progressed = if is_healed && is_fed { progressed } else { looked };
                if is_active && !awaits_stage || has_moved {
                    outputs.postpone(is_active || is_done);
                }
            }
            let is_last_look = std::mem::take(&mut needs_query)
                || self.has_episodes && !awaits_stage && looked.saturating_duration_since(quiet) >= within + recovery;
            let mut is_due = standstills.as_ref().is_some_and(|check| check.is_due(looked));
            if let Some(check) = &mut standstills {
                let is_held_up = self
                    .cluster
                    .with(move |context, run| context.is_held_up(run) || is_due && context.is_stage_starting());
                if is_held_up.await || is_waiting {
                    check.note_disturbance(looked);
                }
                self.last_injection().await.into_iter().for_each(|at| check.note_disturbance(at));
                is_due = check.is_due(looked);
            }
            let has_news = has_moved
                | if is_last_look || is_due {
                    outputs.have_changed_by_now().await
                } else {
                    outputs.have_changed().await
                };
            let (silence, mut has_progressed) = (looked.saturating_duration_since(quiet), committed != offsets);
            if has_news || compared.len() < self.deliveries.len() {
                let missing: usize = compared.iter().map(|one: &Compared| one.missing).sum();
                let before = arrived(&compared);
                compared = outputs.compare(&reader, &given);
                // Duplicates are no progress: a service that repeats itself for ever must end too.
                if has_new_input
                    || committed != offsets
                    || missing != compared.iter().map(|one| one.missing).sum::<usize>()
                {
                    progressed = clock::now();
                    self.cluster.with(|context, _| context.app_failures.set(0)).await;
                }
                has_progressed |= arrived(&compared) > before;
                if relevance.is_news(self, (&reader, &groups, &compared), (looked, within)) || has_new_input {
                    (quiet, last_news) = (clock::now(), clock::now());
                }
                offsets = committed;
            }
            outputs.note_results(&compared);
            standstills
                .iter_mut()
                .for_each(|check| check.note_look(looked, has_progressed, overtime::lacking(&compared)));
            let is_late = standstills.as_ref().is_some_and(|check| check.first.is_some());
            if has_news && quiet >= looked && silence > within && (was_recovering || !recovery.is_zero()) && !is_late {
                self.cluster.send(move |context, run| context.note_slow_recovery(run, silence));
            }
            let is_certain = is_late || compared.iter().flat_map(Compared::violated).any(|one| !one.awaits_output());
            // One look may have read an output, and not yet an equal input.
            let was_harmed = std::mem::replace(&mut is_harmed, self.has_episodes && self.has_lasting_harm(&compared));
            if was_harmed && is_harmed {
                let groups = groups.into_iter().cloned().collect();
                return Ok(Some(Settled { reader, given, groups, is_read, is_cut_short: true, ..Settled::default() }));
            }
            if self.has_episodes && !is_certain && self.terms.is_abandoned() {
                self.cluster.with(|context, _| context.abandon_episode()).await;
                return Ok(None);
            }
            // Without a delivery, only commits tell that the input is processed.
            let has_all = !compared.is_empty() && compared.iter().all(|one| one.missing == 0);
            let is_processed = has_all || (may_drop && is_done);
            let has_all_so_far = self.has_episodes && (has_all || compared.is_empty());
            let injected = self.last_injection().await;
            disturbed = if is_busy { looked } else { disturbed.max(injected.unwrap_or(disturbed)) };
            if is_busy || is_active || (is_waiting && (self.has_episodes || !(has_all && is_done))) {
                quiet = clock::now();
            }
            if !(has_all && is_done) {
                quiet = quiet.max(injected.unwrap_or(quiet));
            }
            let enough = match is_done {
                true if compared.is_empty() && groups.is_empty() => within,
                true if has_all && groups.iter().any(|group| !group.offsets.is_empty()) => QUIET,
                true if has_all || may_drop => QUIET_UNSURE,
                _ => within,
            };
            let recovery = if is_processed { Duration::ZERO } else { recovery };
            let mut is_over = looked.saturating_duration_since(quiet) >= enough.min(within) + recovery
                || (!is_busy && is_overdue(progressed + within + recovery));
            most_members = most_members.max(groups.iter().map(|group| group.members.len()).sum());
            if let since = progressed.max(disturbed)
                && self.has_episodes
                && !is_processed
                && clock::since(since) > within
            {
                is_over |= self.cluster.with(move |context, _| context.keeps_rebalancing(since, most_members)).await;
            }
            // A service that keeps its offsets elsewhere, and has no delivery, shows no progress at all.
            let has_caught_up = is_processed || may_drop && groups.iter().all(|group| group.offsets.is_empty());
            if is_over
                && self.has_episodes
                && has_caught_up
                && !is_late
                && compared.iter().all(|one| one.violated().next().is_none())
            {
                let calm = looked.saturating_duration_since(disturbed);
                let goes_on = self.cluster.with(move |context, run| context.episode_goes_on(run, calm)).await;
                needs_query = !goes_on && !is_last_look && outputs.are_stale();
                if needs_query {
                    continue;
                }
                if !goes_on {
                    let has_next = self.cluster.with(|context, run| context.disarm_episode(run)).await;
                    if has_next && !self.verified.is_empty() {
                        let own = Vec::from_iter(groups.iter().copied().cloned());
                        let settled = Settled { reader, given: given.clone(), groups: own, ..Settled::default() };
                        has_waited = !self.accepts_episode(&settled, &mut of_verifiers).await;
                        reader = settled.reader;
                    }
                    if !has_waited {
                        self.cluster.with(move |context, run| context.end_episode(run, has_next)).await;
                    }
                    is_over = !has_next || has_waited;
                } else {
                    is_over = false;
                }
                (quiet, last_news) = (clock::now(), clock::now());
            }
            awaits_stage = (is_over || awaits_stage)
                && compared.iter().any(|one| one.missing > 0)
                && self.cluster.with(|context, _| context.is_stage_starting()).await;
            let only_waits = !is_over
                && clock::since(last_news) >= within
                && (clock::since(disturbed) >= within
                    || has_all_so_far && self.cluster.with(|context, run| context.awaits_later_input(run)).await);
            if std::mem::replace(&mut is_slowed, only_waits) != only_waits {
                Programs::slow_down(if only_waits { Slowed::ClientThreads } else { Slowed::Nothing });
            }
            if is_over && !awaits_stage {
                let (groups, overdue) = (groups.into_iter().cloned().collect(), overtime::lacking(&compared));
                let standstill = standstills.and_then(|check| check.first);
                return Ok(Some(Settled {
                    reader,
                    given,
                    groups,
                    is_read,
                    overdue,
                    standstill,
                    has_waited,
                    is_cut_short: false,
                }));
            }
            let changed = injected.map_or(last_news, |at| at.max(last_news));
            let usual = if clock::is_simulated() && is_active || !recovery.is_zero() { 3 * POLL } else { POLL };
            // Unless a request, a process or the end of the faults tells of something new, only a limit can be reached.
            let next = match () {
                () if !is_read || is_strict || awaits_stage => looked,
                () if has_faults => looked + clock::since(changed),
                () if is_busy || is_active || is_waiting => looked,
                () => {
                    let limits =
                        [quiet + within, quiet + enough.min(within) + recovery].into_iter().chain(outputs.next_query());
                    limits.filter(|limit| *limit > looked).min().unwrap_or(looked)
                }
            };
            let longest = next.saturating_duration_since(clock::now()).min(clock::since(changed) / 4);
            changes.next_between(clock::interval(usual, changed), longest).await;
        }
    }
}

/// The number of inputs that must arrive, and have.
fn arrived(compared: &[Compared]) -> usize {
    let of_one = |one: &Compared| {
        let check = one.checks.iter().find(|check| check.property.awaits_output())?;
        check.cases.checked_sub(one.missing)
    };
    compared.iter().filter_map(of_one).sum()
}

/// Whether a group that commits has uncommitted input, and so may still be recovering. A group without offsets may keep them elsewhere.
fn has_begun_and_is_behind(groups: &[&GroupView], reader: &Reader) -> bool {
    groups.iter().any(|group| !group.offsets.is_empty() && !has_committed_all(group, reader))
}

fn topics_of(group: &GroupView) -> SortedSet<&str> {
    group.topics.iter().chain(group.offsets.iter().map(|(topic, ..)| topic)).map(String::as_str).collect()
}

/// Whether no record of the group's topics would be delivered to it again.
fn has_committed_all(group: &GroupView, reader: &Reader) -> bool {
    topics_of(group).into_iter().all(|topic| {
        reader.topic(topic).iter().all(|(partition, records)| {
            let committed = group.offsets.iter().find(|(name, index, _)| name == topic && index == partition);
            records
                .iter()
                .rfind(|one| !further_input::is_odd(one))
                .is_none_or(|last| committed.is_some_and(|(.., offset)| *offset > last.offset))
        })
    })
}
