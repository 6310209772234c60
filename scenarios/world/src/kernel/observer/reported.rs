//! The checks of a run whose clients are a user's program, live or from a recording.
//!
//! A program reports nothing. What it was told is known from the brokers' reports and from its requests.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use tribunal_common::{ClientObs, Obs, ObsKind, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{Acks, Plan};
use tribunal_model::{
    Acknowledgements, Check, Excused, Excuses, Groups, Invariants, ModelConfig, Names, Promises, Property, RunEvent,
    Seen, Truth, Violation,
};
use tribunal_reports::ExcuseRecord;
use tribunal_sim::Judge;

use super::Observer;
use crate::checks::promises::promises;
use crate::kernel::observer::triggers::Scene;
use crate::node::packet::Report;
use crate::outside::{News, OF_ANY_PROGRAM, Serving};
use crate::trial::How;

/// Stands for all clients that send with `acks=all`. No broker has this id.
pub(crate) const ACKS_ALL: NodeId = NodeId(1 << 20);
/// Stands for all other clients.
pub(crate) const ACKS_ONE: NodeId = NodeId(ACKS_ALL.0 + 1);
/// A program can cause a million observations a second. After so many, the folder gets only the rare kinds.
const KEPT_IN_FULL: u64 = 20_000;
/// A kind of observation is rare while it has occurred less often.
const RARE: u64 = 2_000;
/// The resolution of a replica's offsets in the folder of a run in real time.
const SERIES_STEP: Span = Span::from_millis(20);

/// What their requests show about a program's clients.
#[derive(Clone, Debug, Default)]
pub struct WireClients {
    /// The idempotent producers.
    pub idempotent: BTreeSet<NodeId>,
    /// The consumers with `isolation.level=read_committed`.
    pub read_committed: BTreeSet<NodeId>,
    /// The partitions with records that were not to wait for the ISR, which a failover may lose.
    pub weak: SortedSet<TopicIdPartition>,
    /// The partitions in which compaction may have left gaps.
    pub compacted: SortedSet<TopicIdPartition>,
}

impl WireClients {
    /// Adds their promises.
    pub fn promise(&self, promises: &mut Promises) {
        promises.idempotent.extend(&self.idempotent);
        promises.read_committed.extend(&self.read_committed);
    }

    /// Notes what they have done to the partitions of these anomalies, and removes those that this excuses.
    fn sift(&self, anomalies: &mut Vec<Violation>, invariants: &mut Invariants) {
        for (at, id) in anomalies.iter().filter_map(|one| Some((one.at, one.partition?))) {
            let weak = self.weak.contains(&id).then_some(RunEvent::ProgramWritesWeakly(id));
            let compacted = self.compacted.contains(&id).then_some(RunEvent::ProgramMayCompact(id));
            weak.into_iter().chain(compacted).for_each(|event| invariants.note(at, event));
        }
        Excuses::sift_history(anomalies, invariants.truth());
    }

    /// Whether an anomaly of their history is one that no program can cause.
    pub fn blames_brokers(&self, violation: &Violation) -> bool {
        let mut left = vec![violation.clone()];
        self.sift(&mut left, &mut Invariants::default());
        left.iter().any(|one| one.property == Property::DeletedKeyReturns || OF_ANY_PROGRAM.contains(&one.property))
    }
}

pub(crate) struct Reported {
    pub(crate) serving: Serving,
    pub(crate) brokers: RangeInclusive<u32>,
    acknowledgements: Acknowledgements,
    pub(crate) clients: WireClients,
    /// The partitions to which the program has written.
    pub(crate) written: SortedSet<TopicIdPartition>,
    /// Those of them that have got a tombstone.
    pub(crate) deleted_from: SortedSet<TopicIdPartition>,
}

impl Observer {
    /// Prepares for the clients of a program.
    pub(crate) fn serve(&mut self, plan: &Plan, serving: Serving) {
        self.checks.has_truth &= serving.is_checked;
        if self.checks.has_truth {
            self.checks.groups = Groups::new(promises(plan)).with_unknown_groups();
        }
        serving.producer_expiration.into_iter().for_each(|limit| self.checks.invariants.set_producer_expiration(limit));
        if self.process_control().is_none() {
            self.records.series.iter_mut().for_each(|series| series.step = SERIES_STEP);
        }
        let (acknowledgements, clients, written, deleted_from) = Default::default();
        let brokers = 1..=plan.cluster.nodes();
        self.outside.reported =
            Some(Box::new(Reported { serving, brokers, acknowledgements, clients, written, deleted_from }));
    }

    /// Whether the checks learn of every acknowledgement that a program gets.
    #[inline]
    pub(crate) fn hears_brokers(&self) -> bool {
        self.outside.reported.is_some() && self.checks.has_truth
    }

    /// Whether real brokers report those, the acknowledgements of workloads, and their own starts and ends.
    #[inline]
    pub(crate) fn hears_real_brokers(&self) -> bool {
        self.hears_brokers() && self.outside.processes.is_none()
    }

    /// Whether an observation of a real broker enters the trace. In simulated time that must not depend on whether the run has a folder.
    pub(crate) fn keeps(&self, obs: &Obs) -> bool {
        self.outside.reported.is_none()
            || self.process_control().is_some()
            || self.records.record.is_some()
                && (self.tallies.observed < KEPT_IN_FULL || self.tallies.reached.count(obs.kind()) < RARE)
    }

    /// Passes what a real broker has reported to the checks, the tallies and the triggers, without adding it to the record.
    pub(crate) fn hear(&mut self, at: Time, node: NodeId, news: News) {
        match news {
            News::Observed(obs) => {
                let record = self.records.record.take();
                self.observe(at, node, &Report { obs, client: None });
                self.records.record = record;
            }
            News::Acknowledged { partition, offsets, all } => {
                self.check_acknowledgement((at, node), partition, offsets.end - 1, all);
                if self.open {
                    self.count_acknowledgements(at, node, partition, offsets);
                }
            }
            News::Named(topic, name) => {
                self.checks.invariants.name_topic(topic, &name);
                self.triggers.name_topic(topic, &name);
            }
            News::Started { is_new } => {
                if is_new {
                    self.checks.invariants.on_metadata_lost(node);
                }
                self.checks.on_start(at, node);
            }
            News::Ended { power_lost } => {
                self.known.stopped(node);
                self.checks.on_stop(at, node, Vec::new(), power_lost);
            }
            News::Exited => {}
        }
    }

    /// Counts the records that a broker has acknowledged, and shows each to the triggers of faults.
    fn count_acknowledgements(&mut self, at: Time, broker: NodeId, partition: TopicIdPartition, offsets: Range<i64>) {
        let count = offsets.end.abs_diff(offsets.start);
        self.tallies.reached.note_many(ObsKind::RecordAcknowledged, count);
        self.tallies.counts.note_many(at, count, |bound| bound.event == Some(ObsKind::RecordAcknowledged));
        if self.triggers.is_empty() {
            return;
        }
        let scene = Scene { partitions: &self.known.partitions, before: None };
        for offset in offsets {
            self.triggers.observe(broker, &Obs::Client(ClientObs::Acknowledged { id: 0, partition, offset }), scene);
        }
    }

    /// Checks that a leader has rightly acknowledged a program's batch that ends at `offset`; `all` says that it was sent with
    /// `acks=all`. Other batches are only noted for the excuses. The last record is committed only if the others are.
    fn check_acknowledgement(
        &mut self,
        (at, leader): (Time, NodeId),
        partition: TopicIdPartition,
        offset: i64,
        all: bool,
    ) {
        let Some(reported) = self.outside.reported.as_mut().filter(|_| self.checks.has_truth) else { return };
        let (obs, truth) =
            (&Obs::Client(ClientObs::Acknowledged { id: 0, partition, offset }), self.checks.invariants.truth());
        reported.acknowledgements.note(at, leader, partition, offset, truth);
        if !all {
            reported.clients.weak.insert(partition);
            let seen = Seen { at, node: ACKS_ONE, speaker: ACKS_ONE, obs, auditor: None, truth };
            Check::observe(&mut self.checks.excuses, &seen, &mut self.checks.found);
            return;
        }
        if let Some(service) = &mut self.checks.service {
            service.observe(at, ACKS_ALL, obs, truth);
        }
        if let Err(violation) = self.checks.invariants.observe(at, ACKS_ALL, obs) {
            self.found(*violation);
        }
    }

    /// Adds an operation that the requests of a program show.
    pub(crate) fn observe_request(&mut self, at: Time, client: NodeId, obs: ClientObs) {
        if let (Some(reported), ClientObs::Send { partition, value, .. }) = (&mut self.outside.reported, &obs) {
            reported.written.insert(*partition);
            reported.deleted_from.extend(value.is_none().then_some(*partition));
        }
        self.tallies.operations += u64::from(matches!(obs, ClientObs::Send { .. } | ClientObs::Polled { .. }));
        if let ClientObs::Failed { error, .. } = obs {
            self.note_error(at, crate::apps::client_errors::SeenError::of_send(error));
        }
        self.checks.history.record(at, client, &obs);
        let obs = Obs::Client(obs);
        if obs.kind() != ObsKind::RecordAcknowledged {
            self.count(at, &obs);
        }
        self.checks.objectives.iter_mut().for_each(|objectives| objectives.observe(at, client, &obs));
    }

    /// The acknowledged records that the last leaders lack.
    pub(crate) fn lost_acknowledgements(&self) -> Vec<Violation> {
        self.outside
            .reported
            .iter()
            .flat_map(|reported| reported.acknowledgements.lost_by_epoch(self.checks.invariants.truth()))
            .map(|(_, lost)| lost)
            .collect()
    }

    /// Those of them in the partitions that `among` accepts, without the records that an excuse names.
    pub(crate) fn unexcused_losses(&mut self, among: impl Fn(&Observer, TopicIdPartition) -> bool) -> Vec<Violation> {
        let all =
            self.outside.reported.iter().map(|own| own.acknowledgements.lost_by_epoch(self.checks.invariants.truth()));
        let own = Vec::from_iter(all.flatten().filter(|(_, lost)| lost.partition.is_none_or(|id| among(self, id))));
        own.into_iter().filter_map(|(epoch, lost)| self.without_excused(epoch, lost)).collect()
    }

    /// What is left of a violation whose records were written in this leader epoch, or in any if it is negative.
    pub(crate) fn without_excused(&mut self, epoch: i32, mut lost: Violation) -> Option<Violation> {
        let checks = &mut self.checks;
        checks
            .excuses
            .sift_epoch(&mut lost, epoch, checks.invariants.truth(), &mut checks.found.excused)
            .then_some(lost)
    }

    /// Whether only workloads have written to a partition, so that the final reads decide about its records.
    pub(crate) fn is_of_workloads(&self, id: TopicIdPartition) -> bool {
        self.outside.reported.as_ref().is_none_or(|reported| reported.serving.probes && !reported.written.contains(&id))
    }

    /// What a program has done that may explain an anomaly of the history.
    pub(crate) fn program_events(&self, plan: &Plan) -> Vec<RunEvent> {
        let Some(Reported { clients, .. }) = self.outside.reported.as_deref() else { return Vec::new() };
        let names = self.checks.invariants.truth().names();
        let has_weak_workload = crate::plans::producers(plan).any(|producer| producer.acks != Acks::All);
        let mut events = Vec::new();
        let known = self.known.partitions.keys().chain(&clients.weak).chain(&clients.compacted);
        for id in known.copied().filter(|id| !self.is_of_workloads(*id)) {
            events.push(RunEvent::ProgramWrites(id));
            if has_weak_workload || clients.weak.contains(&id) {
                events.push(RunEvent::ProgramWritesWeakly(id));
            }
            // A topic that the plan does not describe may be compacted.
            let is_uncompacted =
                plan.topics.iter().any(|topic| Some(&*topic.name) == names.of_topic(id) && !topic.cleanup.compacts());
            if !is_uncompacted || clients.compacted.contains(&id) {
                events.push(RunEvent::ProgramMayCompact(id));
            }
            events.extend(self.deletion_of_name(id));
        }
        events
    }

    /// The deletion of a topic with this partition's name. A request that names its topic may have reached either of the two.
    fn deletion_of_name(&self, id: TopicIdPartition) -> Option<RunEvent> {
        if self.known.gone.contains(&id.topic) {
            return Some(RunEvent::DeletedTopic(id.topic));
        }
        let truth = self.checks.invariants.truth();
        let deleted = self.known.gone.iter().map(|topic| TopicIdPartition { topic: *topic, ..id });
        let deleted = deleted.filter(|other| truth.names().of_topic(*other) == truth.names().of_topic(id));
        // A consumer's position can be the log end itself.
        let end = |other| if self.checks.has_truth { truth.committed_end(other) + 1 } else { i64::MAX };
        deleted.map(end).max().map(|end| RunEvent::ReplacedPartition(id, end))
    }
}

/// The checks of a live run, for the replay of its recording.
pub struct RecordedChecks(Observer);

impl RecordedChecks {
    /// The checks for a recording of this plan, whose program was served as `serving` says. Times count from `zero`.
    pub fn new(plan: &Plan, serving: Serving, zero: Time) -> RecordedChecks {
        let (voters, mut names) = (plan.cluster.controller_ids().map(|id| id as i32).collect(), Names::new(zero));
        names.node(ACKS_ALL, "a client");
        let mut observer = Observer::new(
            ModelConfig { voters, acks_all: vec![ACKS_ALL], names },
            vec![ACKS_ONE],
            plan,
            &How::default(),
        );
        // A recording has neither the state of the brokers nor the waits of the clients.
        observer.checks.service = None;
        observer.checks.oracles = None;
        observer.checks.objectives = None;
        observer.serve(plan, serving);
        RecordedChecks(observer)
    }

    /// Takes what a broker has reported.
    pub fn hear(&mut self, at: Time, broker: NodeId, news: News) {
        self.0.hear(at, broker, news);
    }

    /// Compares a record that a response gives a consumer with the logs. `is_committed` says that the consumer reads only
    /// committed records, so that the transactions are checked too.
    pub fn polled(&mut self, at: Time, reader: NodeId, is_committed: bool, polled: ClientObs) {
        let (checks, obs) = (&mut self.0.checks, Obs::Client(polled));
        if !checks.has_truth {
            return;
        }
        let mut broken = Vec::from_iter(checks.invariants.observe(at, reader, &obs).err());
        if is_committed {
            let truth = checks.invariants.truth();
            checks.transactions.add_reader(reader);
            broken.extend(checks.transactions.observe(at, reader, &obs, truth.names(), truth).err());
        }
        for violation in broken {
            self.0.found(*violation);
        }
    }

    /// Takes a request that reaches a broker at this time since the Unix epoch.
    pub fn produce(&mut self, at: Time, request: &tribunal_protocol::messages::ProduceRequest) {
        crate::checks::expiry::note_batches(&mut self.0.checks.invariants, request, None, at);
    }

    /// Gives a client its name.
    pub fn name(&mut self, client: NodeId, name: &str) {
        self.0.checks.invariants.name_node(client, name);
    }

    /// The logs by the brokers' reports, and the names.
    pub fn truth(&self) -> &Truth {
        self.0.checks.invariants.truth()
    }

    /// The newest committed state of each partition.
    pub fn partitions(&self) -> &BTreeMap<TopicIdPartition, PartitionState> {
        &self.0.known.partitions
    }

    /// Takes what the requests show about the clients, and the cases that the validations of their history have excused.
    pub fn describe_history(&mut self, clients: WireClients, excused: Vec<Excused>) {
        self.0.checks.found.excused.extend(excused);
        if let Some(reported) = &mut self.0.outside.reported {
            reported.clients = clients;
        }
    }

    /// The cases that each excuse has covered.
    pub fn excused(&self) -> Vec<ExcuseRecord> {
        tribunal_explain::subjects::excuse_records(self.0.checks.excused())
    }

    /// Returns the violations, with the anomalies of the clients' history, and the observation that showed each.
    pub fn finish(&mut self, mut of_history: Vec<Violation>) -> (Vec<Violation>, Vec<u64>) {
        let observer = &mut self.0;
        if !observer.checks.has_truth {
            return Default::default();
        }
        for one in &of_history {
            if let Some(deletion) = one.partition.and_then(|id| observer.deletion_of_name(id)) {
                observer.checks.invariants.note(one.at, deletion);
            }
        }
        if let Some(reported) = &observer.outside.reported {
            reported.clients.sift(&mut of_history, &mut observer.checks.invariants);
        }
        let fails_on_loss =
            observer.outside.reported.as_ref().is_some_and(|reported| reported.serving.fails_on_lost_write);
        observer.checks.invariants.finish().into_iter().for_each(|one| observer.found(one));
        observer.unexcused_losses(|_, _| fails_on_loss).into_iter().for_each(|one| observer.fail(one, u64::MAX));
        of_history.into_iter().for_each(|one| observer.found(one));
        Violation::count(&mut observer.failures.violations, &mut observer.failures.seen_at);
        (std::mem::take(&mut observer.failures.violations), std::mem::take(&mut observer.failures.seen_at))
    }
}
