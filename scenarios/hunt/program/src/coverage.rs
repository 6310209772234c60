//! What a hunt has covered, and what its cluster cannot show.

use tribunal_contract::SortedSet;
use tribunal_reports::program_hunt::{Attempt, Outcome, ProgramHunt};
use tribunal_service::run::observed::Observed;

use crate::errors::FORCES_ABORT;
use crate::faults::Fault;
use crate::targets::{Injection, described};
use crate::{Options, State};

/// The faults that are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Abort,
    AbortAfter,
    BelowRequests,
    ClosedConnection,
    Delay,
    Error,
    ErrorAfter,
    Failover,
    Kill,
    KillAfter,
    Late,
    LostResponse,
    Pause,
    Rebalance,
    RefusedSend,
    RegistryOutage,
    Restart,
}

impl Kind {
    pub(crate) fn of(fault: Fault) -> Kind {
        match fault {
            Fault::Error(FORCES_ABORT) => Kind::Abort,
            Fault::ErrorAfter(FORCES_ABORT) => Kind::AbortAfter,
            Fault::Below(..) => Kind::BelowRequests,
            Fault::Burst(_) | Fault::Error(_) => Kind::Error,
            Fault::ErrorAfter(_) => Kind::ErrorAfter,
            Fault::Failover { .. } => Kind::Failover,
            Fault::Kill { applied: false } => Kind::Kill,
            Fault::Kill { applied: true } => Kind::KillAfter,
            Fault::Late => Kind::Late,
            Fault::LostRequest => Kind::ClosedConnection,
            Fault::LostResponse => Kind::LostResponse,
            Fault::Pause => Kind::Pause,
            Fault::Rebalance => Kind::Rebalance,
            Fault::Refused(_) => Kind::RefusedSend,
            Fault::RegistryOutage => Kind::RegistryOutage,
            Fault::Restart => Kind::Restart,
            Fault::SlowResponse(_) => Kind::Delay,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Abort => "abort",
            Kind::AbortAfter => "abort after effect",
            Kind::BelowRequests => "below requests",
            Kind::ClosedConnection => "closed connection",
            Kind::Delay => "delayed response",
            Kind::Error => "error",
            Kind::ErrorAfter => "error after effect",
            Kind::Failover => "broker failover",
            Kind::Kill => "kill",
            Kind::KillAfter => "kill after effect",
            Kind::Late => "late delivery",
            Kind::LostResponse => "lost response",
            Kind::Pause => "pause",
            Kind::Rebalance => "rebalance",
            Kind::RefusedSend => "refused send",
            Kind::RegistryOutage => "registry outage",
            Kind::Restart => "restart",
        }
    }
}

/// An entry of the record that has taken no time.
pub(crate) fn attempt(schedule: &[Injection], outcome: Outcome, note: &str) -> Attempt {
    Attempt { faults: described(schedule), outcome, note: note.to_owned(), program_s: 0.0, overhead_s: 0.0 }
}

impl State {
    /// Records the result of a single fault. Each gets exactly one.
    pub(crate) fn settle(&mut self, single: &Injection, attempt: Attempt) {
        self.record.coverage.count(Kind::of(single.fault).name(), attempt.outcome);
        if !matches!(attempt.outcome, Outcome::LeftOut | Outcome::NotInjected) {
            self.queue.singles.note_injected(single);
        }
        self.record.attempts.push(attempt);
    }

    /// Records the single faults that were not tried, and the time that they would need.
    pub(crate) fn leave_out(&mut self, why: &str, jobs: usize) {
        let (mut seconds, (fixed_s, fixed)) = (0.0, self.fixed_trials);
        let per_trial = if fixed == 0 { self.record.healthy_s + 1.0 } else { fixed_s / f64::from(fixed) };
        while let Some(batch) = self.queue.singles.next() {
            seconds += per_trial;
            for one in batch {
                self.settle(&one.injection, attempt(std::slice::from_ref(&one.injection), Outcome::LeftOut, why));
            }
        }
        for fault in std::mem::take(&mut self.episodes.waiting).iter().filter(|one| one.is_single()) {
            seconds += fault.cost_ms as f64 / 1e3;
            self.settle_fault(fault, fault.attempt(Outcome::LeftOut, why));
        }
        self.record.coverage.rest_s = seconds / jobs as f64;
        for single in std::mem::take(&mut self.queue.too_slow) {
            self.record.coverage.too_slow += 1;
            self.settle(&single, attempt(std::slice::from_ref(&single), Outcome::LeftOut, "longer than --max-delay"));
        }
    }
}

/// Why a finished hunt has no verdict, if it has injected less than this percentage of its single faults at requests.
pub(crate) fn shortfall(record: &ProgramHunt, least: u8) -> Option<String> {
    let (injected, possible) = record.coverage.of_requests();
    let percent = (100 * injected).checked_div(possible)?;
    let flags = if record.coverage.too_slow > 0 { "--budget or --max-delay" } else { "--budget" };
    (percent < usize::from(least)).then(|| {
        format!(
            "only {percent} % of the single faults at Kafka requests were injected, and --min-coverage asks for {least} %; raise {flags}"
        )
    })
}

/// Says which faults mean less than their names suggest, given a run without faults.
pub(crate) fn warnings(options: &Options, healthy: &Observed) -> Vec<String> {
    let cluster = &options.template.scenario.plan.cluster;
    let produces = healthy.requests.iter().filter(|request| request.api == "Produce");
    let written: SortedSet<&String> = produces.flat_map(|request| &request.topics).collect();
    let lone = Vec::from_iter(healthy.unreplicated.iter().filter(|topic| written.contains(topic)).map(String::as_str));
    // The notes of a simulated run include its warnings.
    let mut warnings = if options.is_simulated() {
        healthy.notes.clone()
    } else {
        [&healthy.diagnosis.warnings[..], &healthy.diagnosis.of_containers].concat()
    };
    if cluster.brokers.min(cluster.controllers) < 3 {
        warnings.push(
            "with fewer than three brokers or controllers a failover may elect no new leader, and is then only an outage; \
             use three"
                .to_owned(),
        );
    }
    if !lone.is_empty() {
        warnings.push(format!(
            "{} {} one replica, so no failover can lose a record there, and acks=1 goes unnoticed; set `replication = 3` in \
             the [[topic]], or use --create NAME:PARTITIONS:3",
            lone.join(", "),
            if lone.len() == 1 { "has" } else { "have" },
        ));
    }
    warnings
}
