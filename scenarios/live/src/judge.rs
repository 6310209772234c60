//! Judges what the brokers report, while they run.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tribunal_common::{ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet, Time};
use tribunal_language::{Condition, Target, Trigger};
use tribunal_model::{Acknowledgements, Groups, Invariants, ModelConfig, Names, Reached, Transactions, Violation};
use tribunal_protocol::{Message, Str, Uuid};
use tribunal_reports::{ReportError, RunFolder, VerdictRecord};
use tribunal_server::{Acknowledged, Report, Witness};
use tribunal_world::{Fired, Scene, Triggers};

use crate::transcript::{OF_ANY_PROGRAM, Origin, Transcript};
use crate::{Script, Verdict};

/// The number of reports that may wait for the judge. Then the brokers wait.
const WAITING: usize = 1 << 14;
/// The number of reports that are judged before others may look.
const AT_ONCE: usize = 256;
/// All clients. No broker has this id.
const CLIENTS: NodeId = NodeId(1 << 20);

/// What the reports say about the cluster so far, and what it broke.
pub(crate) struct Judge {
    /// Whether promises are judged, or only roles are noted.
    pub(crate) judges: bool,
    invariants: Invariants,
    groups: Groups,
    transactions: Transactions,
    /// `None` unless the file names `lost-write`: brokers promise nothing to a program that sends with `acks=1`.
    acknowledgements: Option<Acknowledgements>,
    triggers: Triggers,
    /// The targets that the conditions' `of` means, by fault.
    of: Vec<(usize, Target)>,
    /// The newest committed state of each partition.
    pub(crate) partitions: BTreeMap<TopicIdPartition, PartitionState>,
    gone: SortedSet<Uuid>,
    /// The topics by name.
    pub(crate) topics: SortedMap<String, Uuid>,
    pub(crate) up: SortedSet<i32>,
    /// The active controller, and its epoch.
    pub(crate) controller: Option<(i32, i32)>,
    /// The coordinator of each partition of `__consumer_offsets`, with the leader epoch.
    pub(crate) coordinators: SortedMap<i32, (i32, i32)>,
    /// The coordinator of each transactional id.
    pub(crate) transaction_coordinators: SortedMap<Str, i32>,
    /// All brokers, whether they run or not.
    pub(crate) brokers: Vec<i32>,
    /// The racks of the brokers, in their order.
    pub(crate) racks: Vec<String>,
    /// The number of partitions of `__consumer_offsets`.
    pub(crate) offsets_partitions: i32,
    pub(crate) reached: Reached,
    pub(crate) violations: Vec<Violation>,
    /// The time from which things count. `None` before the cluster is ready.
    pub(crate) zero: Option<Time>,
    /// The messages of a replay. `None` in a live run.
    transcript: Option<Transcript>,
    /// In a replay, the number of the observation that showed each of the first violations. `u64::MAX` if none did.
    pub(crate) seen_at: Vec<u64>,
}

/// The judge on its thread.
pub struct Judges {
    judge: Arc<Mutex<Judge>>,
    thread: JoinHandle<()>,
    pub(crate) fired: UnboundedReceiver<Fired>,
}

impl Judges {
    /// A judge for a cluster that will run this scenario. The brokers report to the witness.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn new(script: &Script) -> std::io::Result<(Judges, Witness)> {
        let (witness, reports) = sync_channel(WAITING);
        let (fire, fired) = unbounded_channel();
        let judge = Arc::new(Mutex::new(Judge::new(script)));
        let shared = judge.clone();
        let thread =
            std::thread::Builder::new().name("judge".into()).spawn(move || judge_all(&reports, &shared, &fire))?;
        Ok((Judges { judge, thread, fired }, witness))
    }

    /// Sets the brokers' `producer.id.expiration.ms`.
    #[doc(hidden)]
    pub fn set_producer_expiration(&self, limit: tribunal_contract::Span) {
        self.look().invariants.set_producer_expiration(limit);
    }

    pub(crate) fn look(&self) -> MutexGuard<'_, Judge> {
        locked(&self.judge)
    }

    /// Prepares for the replay of a recording of these brokers. Times count from `zero`.
    pub fn begin(&self, zero: Time, brokers: &[i32]) {
        let mut judge = self.look();
        judge.open(zero);
        judge.brokers = brokers.to_vec();
        judge.transcript = Some(Transcript::of(brokers));
    }

    /// Judges a recording once it was replayed, and every witness is gone. What the file asks to see is left out, because
    /// a part of it is about the clients or the faults.
    ///
    /// With `into`, it also writes the folder of a run, and returns the verdict in it.
    ///
    /// # Errors
    /// If the folder cannot be written.
    pub fn conclude(
        self,
        script: &Script,
        into: Option<(&RunFolder, Origin)>,
    ) -> Result<(Verdict, Option<VerdictRecord>), ReportError> {
        self.finish(|judge| {
            let mut unjudged = script.unjudged();
            unjudged.retain(|property| !OF_ANY_PROGRAM.contains(property));
            let verdict = Verdict { missing: Vec::new(), unjudged, ..Verdict::of(judge, &script.plan.expect, None) };
            let into = judge.transcript.as_ref().zip(into);
            let record = into.map(|(transcript, (folder, origin))| transcript.write(judge, script, origin, folder));
            Ok((verdict, record.transpose()?))
        })
    }

    /// Waits until all reports are judged. The brokers must have ended, and every witness must be gone.
    pub(crate) fn finish<T>(self, conclude: impl FnOnce(&mut Judge) -> T) -> T {
        // A judge that panicked has said so, and what it has seen until then still counts.
        let _ = self.thread.join();
        conclude(&mut locked(&self.judge))
    }
}

fn locked(judge: &Mutex<Judge>) -> MutexGuard<'_, Judge> {
    judge.lock().unwrap_or_else(PoisonError::into_inner)
}

fn judge_all(reports: &Receiver<Report>, judge: &Mutex<Judge>, fire: &UnboundedSender<Fired>) {
    while let Ok(first) = reports.recv() {
        let mut judge = locked(judge);
        judge.hear(first);
        reports.try_iter().take(AT_ONCE).for_each(|report| judge.hear(report));
        for fired in judge.triggers.take_fired() {
            // Without a dock nobody acts.
            let _ = fire.send(fired);
        }
    }
}

impl Judge {
    fn new(script: &Script) -> Judge {
        let (plan, judges) = (&script.plan, script.judged);
        let voters = plan.cluster.controller_ids().map(|id| id as i32).collect();
        let of = plan.faults.iter().enumerate().filter_map(|(index, fault)| match &fault.trigger {
            Trigger::When(Condition::Observed { of: Some(of), .. }) => Some((index, of.clone())),
            _ => None,
        });
        Judge {
            judges,
            invariants: Invariants::new(ModelConfig { voters, acks_all: vec![CLIENTS], names: names(Time(0)) }),
            groups: Groups::of_strangers(),
            transactions: Transactions::default(),
            acknowledgements: script.names_lost_write().then(Acknowledgements::default),
            triggers: Triggers::new(plan),
            of: of.collect(),
            partitions: BTreeMap::new(),
            gone: SortedSet::new(),
            topics: SortedMap::new(),
            up: SortedSet::new(),
            controller: None,
            coordinators: SortedMap::new(),
            transaction_coordinators: SortedMap::new(),
            brokers: plan.cluster.broker_ids().map(|id| id as i32).collect(),
            racks: plan.cluster.racks.clone(),
            offsets_partitions: plan.cluster.offsets_partitions as i32,
            reached: Reached::new(),
            violations: Vec::new(),
            zero: None,
            transcript: None,
            seen_at: Vec::new(),
        }
    }

    /// Begins to count: the cluster is ready, and clients may come.
    pub(crate) fn open(&mut self, zero: Time) {
        self.zero = Some(zero);
        let mut names = names(zero);
        self.topics.iter().for_each(|(name, id)| names.topic(*id, name));
        self.invariants.set_names(names);
    }

    /// Whether something at this time belongs to the scenario, and not to the start of the cluster.
    fn counts(&self, at: Time) -> bool {
        self.zero.is_some_and(|zero| zero <= at)
    }

    fn hear(&mut self, report: Report) {
        match report {
            Report::Started { broker, is_new } => {
                let node = NodeId(broker as u32);
                self.up.insert(broker);
                if is_new {
                    self.invariants.on_metadata_lost(node);
                }
                self.invariants.on_start(node);
            }
            Report::Ended { broker, at, power_lost } => {
                let node = NodeId(broker as u32);
                self.up.remove(&broker);
                self.controller = self.controller.filter(|(_, active)| *active != broker);
                self.invariants.on_crash(at, node, power_lost);
                self.groups.on_crash(node);
                self.transcript.iter_mut().for_each(|transcript| transcript.ended(at, node, power_lost));
            }
            Report::Named { topic, name, min_insync } => {
                if let Some(transcript) = &mut self.transcript {
                    transcript.min_insync.insert(topic, min_insync);
                }
                self.invariants.name_topic(topic, &name);
                self.topics.insert(name.to_string(), topic);
                let topics = &self.topics;
                self.triggers.resolve(|partition| {
                    let topic = *topics.get(&partition.topic)?;
                    Some(TopicIdPartition { topic, partition: partition.index as i32 })
                });
            }
            Report::Observed { broker, at, observations } => {
                let at = self.transcript.as_ref().map_or(at, Transcript::now);
                observations.iter().for_each(|obs| self.observe(at, NodeId(broker as u32), obs));
            }
            Report::Acknowledged(told) => self.acknowledged(&told),
            Report::Heard { broker, at, event, caller } => {
                if let Some(transcript) = &mut self.transcript {
                    transcript.heard((at, NodeId(broker as u32)), &event, &caller, &self.topics);
                }
            }
            Report::Struck { at, strike } => {
                if let Some(transcript) = &mut self.transcript {
                    transcript.strike(at, *strike, &self.topics);
                }
            }
            Report::Sent { broker, messages } => {
                messages.iter().for_each(|sent| self.sent(NodeId(broker as u32), sent))
            }
        }
        for (node, name) in self.transcript.iter_mut().flat_map(|transcript| transcript.cast.newcomers()) {
            self.invariants.name_node(node, name);
        }
    }

    /// Holds the records that a message gives a consumer against the logs.
    fn sent(&mut self, broker: NodeId, message: &(ConnId, Message)) {
        let Some(transcript) = &mut self.transcript else { return };
        transcript.sent(broker, message, &self.topics, |at, reader, committed, polled| {
            if !self.judges {
                return;
            }
            let obs = Obs::Client(polled);
            self.violations.extend(self.invariants.observe(at, reader, &obs).err().map(|violation| *violation));
            if committed {
                let truth = self.invariants.truth();
                self.transactions.add_reader(reader);
                let isolated = self.transactions.observe(at, reader, &obs, truth.names(), truth);
                self.violations.extend(isolated.err().map(|violation| *violation));
            }
        });
    }

    fn acknowledged(&mut self, told: &Acknowledged) {
        let partition = TopicIdPartition { topic: told.topic, partition: told.partition };
        let last = told.base + told.count - 1;
        if let Some(all) = &mut self.acknowledgements {
            all.note(told.at, NodeId(told.broker as u32), partition, last, self.invariants.truth());
        }
        // The last record is committed only if the others are.
        let obs = |offset| Obs::Client(ClientObs::Acknowledged { id: 0, partition, offset });
        if told.all
            && self.judges
            && let Err(violation) = self.invariants.observe(told.at, CLIENTS, &obs(last))
        {
            self.violations.push(*violation);
        }
        if !self.counts(told.at) {
            return;
        }
        self.reached.note_many(obs(last).kind(), told.count as u64);
        for offset in told.base..=last {
            if self.triggers.is_empty() {
                break;
            }
            let scene = Scene { partitions: &self.partitions, before: None };
            self.triggers.observe(NodeId(told.broker as u32), &obs(offset), scene);
        }
    }

    fn check(&mut self, at: Time, node: NodeId, obs: &Obs) {
        if self.judges {
            let mut broken = Vec::new();
            broken.extend(self.invariants.observe(at, node, obs).err());
            let truth = self.invariants.truth();
            broken.extend(self.groups.observe(at, node, obs, None, truth.names()).err());
            broken.extend(self.transactions.observe(at, node, obs, truth.names(), truth).err());
            self.violations.extend(broken.into_iter().map(|violation| *violation));
        }
    }

    fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let known = self.violations.len();
        self.check(at, node, obs);
        if let Some(transcript) = &mut self.transcript {
            self.seen_at.resize(known, u64::MAX);
            self.seen_at.resize(self.violations.len(), transcript.observe(node, obs));
        }
        let before = self.note(node, obs);
        if !self.counts(at) {
            return;
        }
        self.reached.note(obs);
        if let (Obs::PartitionCommitted { state, .. }, Some(before)) = (obs, &before)
            && before.isr.iter().any(|id| !state.isr.contains(id))
        {
            // The controller has fenced a broker, so no leader has asked for this.
            let size = state.isr.len() as u32;
            self.reached.note(&Obs::IsrProposed { partition: state.partition, size, shrink: true });
        }
        if self.triggers.is_empty() {
            return;
        }
        for (fault, target) in &self.of {
            let meant = self.resolve(target, None, 0).into_iter().map(|id| NodeId(id as u32)).collect();
            self.triggers.of.insert(*fault, meant);
        }
        let scene = Scene { partitions: &self.partitions, before: before.as_ref() };
        self.triggers.observe(node, obs, scene);
    }

    /// Notes who has which role. Returns the state of a partition that this observation replaces.
    fn note(&mut self, node: NodeId, obs: &Obs) -> Option<PartitionState> {
        let id = node.0 as i32;
        match obs {
            Obs::ControllerActive { epoch } if self.controller.is_none_or(|(known, _)| known <= *epoch) => {
                self.controller = Some((*epoch, id));
            }
            Obs::CoordinatorLoaded { partition, epoch, .. } => {
                let known = self.coordinators.entry(partition.partition).or_insert((*epoch, id));
                if known.0 <= *epoch {
                    *known = (*epoch, id);
                }
            }
            Obs::TransactionMoved { id: transaction, .. } => {
                self.transaction_coordinators.insert(transaction.clone(), id);
            }
            Obs::TopicRemoved { topic, .. } if self.gone.insert(*topic) => {
                self.partitions.retain(|partition, _| partition.topic != *topic);
                self.topics.retain(|_, id| id != topic);
            }
            Obs::PartitionCommitted { state, .. } if !self.gone.contains(&state.partition.topic) => {
                let known = self.partitions.get(&state.partition);
                if known.is_none_or(|known| known.partition_epoch < state.partition_epoch) {
                    return self.partitions.insert(state.partition, state.clone());
                }
            }
            _ => {}
        }
        None
    }

    /// The log start and the end of the committed records of a partition.
    pub(crate) fn committed(&self, partition: TopicIdPartition) -> (i64, i64) {
        let truth = self.invariants.truth();
        (truth.log_start(partition), truth.committed_end(partition))
    }

    /// A partition with a replica out of sync, by name. Replicas on these brokers do not count.
    pub(crate) fn out_of_sync(&self, except: &SortedSet<i32>) -> Option<String> {
        let is_late =
            |state: &&PartitionState| state.replicas.iter().any(|id| !state.isr.contains(id) && !except.contains(id));
        let late = self.partitions.values().find(is_late)?;
        let topic = self.topics.iter().find(|(_, id)| **id == late.partition.topic);
        Some(format!("{}/{}", topic.map_or("?", |(name, _)| name), late.partition.partition))
    }

    /// Judges what can be judged only at the end.
    pub(crate) fn conclude(&mut self) {
        if self.judges {
            let last = self.invariants.finish();
            self.violations.extend(last);
            let truth = self.invariants.truth();
            self.violations.extend(self.acknowledgements.iter().flat_map(|all| all.lost(truth)));
            let found = self.transcript.iter().flat_map(|transcript| transcript.validate(truth.names(), Some(truth)));
            // A request that names its topic may have reached the topic's successor.
            let names = truth.names();
            let name = |topic: &Uuid| names.of_topic(TopicIdPartition { topic: *topic, partition: 0 });
            let deleted: SortedSet<_> = self.gone.iter().map(name).collect();
            self.violations
                .extend(found.filter(|one| one.partition.is_none_or(|id| !deleted.contains(&name(&id.topic)))));
            Violation::count(&mut self.violations, &mut self.seen_at);
        }
    }

    pub(crate) fn names(&self) -> &Names {
        self.invariants.truth().names()
    }

    /// The name of a violation's topic, if it concerns a partition, and its sentence with what led to it.
    pub(crate) fn tell(&self, violation: &Violation) -> (Option<String>, String) {
        let names = self.invariants.truth().names();
        let topic = violation.partition.and_then(|partition| names.of_topic(partition)).map(str::to_owned);
        let steps = violation
            .cause
            .iter()
            .map(|step| format!("at {} s {} {}", names.seconds(step.at), names.of_node(step.node), step.text));
        let cause = tribunal_reports::words::spell_brokers(&Vec::from_iter(steps).join("; "), &[]);
        let cause = if cause.is_empty() { cause } else { format!(" ({cause})") };
        (topic, format!("{}{cause}", violation.detail))
    }
}

fn names(origin: Time) -> Names {
    let mut names = Names::new(origin);
    names.node(CLIENTS, "a client");
    names
}
