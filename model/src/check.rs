//! The trait of checks, and the checks of a run together.

use tribunal_common::Obs;
use tribunal_contract::{NodeId, Time};

use crate::history::Evidence;
use crate::{
    Deliveries, Excused, Excuses, Groups, History, Invariants, Judgement, Listeners, Names, Objectives, Outboxes,
    Progress, Promises, Property, Refinement, Service, StaticMembers, Transactions, Truth, Violation,
};

/// An observation. The ground truth has already taken it in.
#[derive(Clone, Copy)]
pub struct Seen<'a> {
    /// Its time.
    pub at: Time,
    /// The process that made it.
    pub node: NodeId,
    /// The client within that process, if it has several; otherwise the process.
    pub speaker: NodeId,
    /// The observation.
    pub obs: &'a Obs,
    /// The client that reads everything at the end. The node before it probes the healed cluster.
    pub auditor: Option<NodeId>,
    /// The logs and roles of all brokers.
    pub truth: &'a Truth,
}

/// The end of a run.
pub struct End<'a> {
    /// Its time.
    pub at: Time,
    /// Whether the auditor has read everything and the groups have caught up.
    pub is_complete: bool,
    /// The names of nodes and topics.
    pub names: &'a Names,
    /// None on real brokers.
    pub truth: Option<&'a Truth>,
}

/// What [`Checks::finish`] must know of a run.
#[derive(Clone, Copy)]
pub struct Finish<'a> {
    /// The time of its end.
    pub at: Time,
    /// Whether the auditor has read everything and the groups have caught up.
    pub is_complete: bool,
    /// What its clients promise. Without them the history is not analysed.
    pub promises: Option<&'a Promises>,
    /// The names of nodes and topics.
    pub names: &'a Names,
    /// The client that probes the healed cluster. With it, the analysis also counts the sends of all other clients.
    pub prober: Option<NodeId>,
}

/// What checks report.
#[derive(Debug, Default)]
pub struct Findings {
    /// The anomalies.
    pub violations: Vec<Violation>,
    /// The anomalies for which a standing excuse applies.
    pub excused: Vec<Excused>,
}

impl Findings {
    /// Adds the violation, if there is one.
    #[inline]
    pub fn note(&mut self, result: Result<(), Box<Violation>>) {
        if let Err(violation) = result {
            self.violations.push(*violation);
        }
    }
}

/// Consumes the observations of a run, and reports anomalies.
pub trait Check {
    /// Takes an observation.
    fn observe(&mut self, seen: &Seen<'_>, found: &mut Findings);

    /// A process starts.
    fn on_start(&mut self, _at: Time, _node: NodeId) {}

    /// A process or one of its clients ends.
    fn on_stop(&mut self, _at: Time, _node: NodeId, _power_lost: bool) {}

    /// The run is over.
    fn finish(&mut self, _end: &End<'_>, _found: &mut Findings) {}

    /// The number of comparisons for a property, if the check counts them.
    fn cases(&self, _property: Property) -> Option<u64> {
        None
    }
}

/// The checks of a run. `A` and `B` are checks that need a broker's or a registry's types.
#[allow(missing_docs, reason = "each field's type says what it checks")]
pub struct Checks<A, B> {
    pub invariants: Invariants,
    pub service: Option<Service>,
    pub refinement: Option<Refinement>,
    pub static_members: StaticMembers,
    pub deliveries: Deliveries,
    pub groups: Groups,
    pub listeners: Listeners,
    pub transactions: Transactions,
    pub history: History,
    pub outboxes: Outboxes,
    pub progress: Vec<Progress>,
    pub objectives: Option<Objectives>,
    pub oracles: Option<A>,
    pub schemas: Option<B>,
    pub excuses: Excuses,
    /// Whether brokers report their internals, which real ones do not.
    pub has_truth: bool,
    /// Whether every client reports its whole history, which users' programs do not.
    pub has_history: bool,
    pub found: Findings,
}

/// Runs `$body` for each check that is on. A macro keeps the calls static, since they are made for every observation.
macro_rules! each {
    ($all:ident, |$check:ident| $body:expr) => {
        each!(@ $check, $body; $all.service.as_mut(), $all.refinement.as_mut(), Some(&mut $all.static_members),
            Some(&mut $all.deliveries), Some(&mut $all.groups), Some(&mut $all.listeners),
            $all.has_truth.then_some(&mut $all.transactions), $all.has_history.then_some(&mut $all.history),
            $all.has_history.then_some(&mut $all.outboxes), Some(&mut $all.progress), $all.objectives.as_mut(),
            $all.oracles.as_mut(), $all.schemas.as_mut(), Some(&mut $all.excuses))
    };
    (@ $check:ident, $body:expr; $($one:expr),*) => {{ $(if let Some($check) = $one { $body; })* }};
}

impl<A: Check, B: Check> Checks<A, B> {
    /// The checks that need no configuration.
    pub fn new(invariants: Invariants) -> Self {
        Checks {
            invariants,
            service: None,
            refinement: None,
            static_members: StaticMembers::default(),
            deliveries: Deliveries::default(),
            groups: Groups::default(),
            listeners: Listeners::new(Vec::new()),
            transactions: Transactions::default(),
            history: History::new(),
            outboxes: Outboxes::default(),
            progress: Vec::new(),
            objectives: None,
            oracles: None,
            schemas: None,
            excuses: Excuses::default(),
            has_truth: true,
            has_history: true,
            found: Findings::default(),
        }
    }

    /// Passes an observation to the invariants, which keep the ground truth, and then to every other check.
    #[inline]
    pub fn observe(&mut self, at: Time, (node, speaker): (NodeId, NodeId), obs: &Obs, auditor: Option<NodeId>) {
        match obs {
            _ if self.has_truth => self.found.note(self.invariants.observe(at, node, obs)),
            Obs::LogStart { log, start, .. } => self.history.note_polled_start(at, node, *log, *start),
            _ => {}
        }
        let seen = Seen { at, node, speaker, obs, auditor, truth: self.invariants.truth() };
        if !self.has_truth && self.has_history {
            self.excuses.observe_polled(&seen);
        }
        each!(self, |check| Check::observe(check, &seen, &mut self.found));
    }

    /// A process starts.
    pub fn on_start(&mut self, at: Time, node: NodeId) {
        self.invariants.on_start(node);
        each!(self, |check| Check::on_start(check, at, node));
    }

    /// A process ends, with the clients in it.
    pub fn on_stop(&mut self, at: Time, node: NodeId, clients: Vec<NodeId>, power_lost: bool) {
        self.invariants.on_crash(at, node, power_lost);
        each!(self, |check| Check::on_stop(check, at, node, power_lost));
        clients.into_iter().for_each(|client| each!(self, |check| Check::on_stop(check, at, client, false)));
    }

    /// The cases that each excuse has covered so far.
    pub fn excused(&self) -> Vec<crate::ExcuseUse> {
        self.invariants.truth().excused().with(&self.found.excused)
    }

    /// Removes from `promises` as much of the lives of tombstones as an excuse covers, and counts its cases.
    pub fn excuse_ages(&self, promises: &mut Promises, names: &Names) {
        self.history.excuse_ages(promises, names, self.invariants.truth(), self.has_truth);
    }

    /// Ends every check.
    pub fn finish(&mut self, Finish { at, is_complete, promises, names, prober }: Finish<'_>) -> Judgement {
        self.found.violations.extend(self.invariants.finish());
        let end = End { at, is_complete, names, truth: self.has_truth.then_some(self.invariants.truth()) };
        let evidence =
            Evidence { truth: end.truth, events: Some(self.invariants.truth()), excuses: Some(&self.excuses) };
        let judgement = promises.map(|promises| {
            let mut judgement = self.history.judge_and_count(promises, names, evidence, prober);
            self.history.judge_deleted_topics(promises, names, evidence, &mut judgement.violations);
            judgement
        });
        let mut judgement = judgement.unwrap_or_default();
        self.found.violations.append(&mut judgement.violations);
        self.found.excused.append(&mut judgement.excused);
        self.listeners.apply_losses(names, self.invariants.truth());
        each!(self, |check| Check::finish(check, &end, &mut self.found));
        self.found.violations.retain(|one| !self.listeners.is_excused(one, self.invariants.truth()));
        if is_complete {
            self.deliveries.is_strict = self.excuses.is_strict();
            self.deliveries.totals =
                self.deliveries.count_skipped(at, &self.groups, names, self.invariants.truth(), &mut self.found);
        }
        judgement
    }
}

impl Check for Service {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        self.observe(seen.at, seen.speaker, seen.obs, seen.truth);
    }

    fn on_start(&mut self, at: Time, node: NodeId) {
        self.on_start(at, node);
    }

    fn on_stop(&mut self, _: Time, node: NodeId, _: bool) {
        self.on_client_ended(node);
    }
}

impl Check for Refinement {
    fn observe(&mut self, seen: &Seen<'_>, found: &mut Findings) {
        found.note(self.observe(seen.at, seen.node, seen.obs, seen.truth.names()));
    }

    fn on_stop(&mut self, _: Time, node: NodeId, power_lost: bool) {
        if power_lost {
            self.on_loss(node);
        }
    }
}

impl Check for StaticMembers {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, found: &mut Findings) {
        found.note(self.observe(seen.at, seen.speaker, seen.obs, seen.truth.names()));
    }
}

impl Check for Deliveries {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        self.observe(seen.at, seen.speaker, seen.obs, seen.truth.names());
    }
}

impl Check for Groups {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, found: &mut Findings) {
        if let Obs::OffsetsExpired { .. } = seen.obs {
            self.follow_clocks(seen.truth.age_error(None, seen.at));
        }
        found.note(self.observe(seen.at, seen.speaker, seen.obs, seen.auditor, seen.truth.names()));
    }

    fn on_stop(&mut self, _: Time, node: NodeId, _: bool) {
        self.on_crash(node);
    }

    fn finish(&mut self, end: &End<'_>, found: &mut Findings) {
        found.violations.extend(Groups::finish(self, end.at, end.is_complete, end.names, end.truth));
        found.excused.extend(self.excused(end.names));
    }
}

impl Check for Listeners {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        self.observe(seen.at, seen.node, seen.obs, seen.auditor);
    }

    fn finish(&mut self, end: &End<'_>, found: &mut Findings) {
        found.violations.extend(Listeners::finish(self, end.names, end.truth));
    }
}

impl Check for Transactions {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, found: &mut Findings) {
        found.note(self.observe(seen.at, seen.speaker, seen.obs, seen.truth.names(), seen.truth));
    }
}

impl Check for History {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if let Obs::Client(client) = seen.obs {
            self.record(seen.at, seen.speaker, client);
        }
    }

    fn on_stop(&mut self, _: Time, node: NodeId, _: bool) {
        self.note_stop(node);
    }
}

impl Check for Outboxes {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if let Obs::Client(client) = seen.obs {
            self.follow_clock(seen.at, seen.node, seen.truth);
            self.observe(seen.at, seen.node, seen.speaker, client);
        }
    }

    fn finish(&mut self, end: &End<'_>, found: &mut Findings) {
        found.violations.extend(Outboxes::finish(self, end.names));
        found.excused.extend(self.excused(end.names));
    }
}

impl Check for Vec<Progress> {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if let Obs::Client(client) = seen.obs {
            self.iter_mut().for_each(|one| one.observe(seen.at, client));
        }
    }
}

impl Check for Objectives {
    #[inline]
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        if matches!(seen.obs, Obs::Client(_) | Obs::HighWatermark { leader: true, .. })
            && seen.auditor.is_none_or(|auditor| !(auditor.0 - 1..=auditor.0).contains(&seen.node.0))
        {
            self.observe(seen.at, seen.speaker, seen.obs);
        }
    }

    fn on_stop(&mut self, at: Time, node: NodeId, _: bool) {
        self.on_stop(at, node);
    }
}
