//! Finds a change with which a failing plan passes.
//!
//! Any change shifts the timing of a run, and may hide a failure by chance. So only settings that decided a step are tried.

mod changes;
mod list;
mod producers;

use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_language::{Plan, Source};
use tribunal_reports::words::{count, duration, list};
use tribunal_reports::{Finding, KeyFigures, ReportError};

pub use self::changes::{Change, Place, Setup, Shorten};
pub use self::list::Remedy;
use crate::run::{EndsAt, How, Trial, World, judge, run_caught};

/// The most reruns for one run, and the events that they may cost together.
const MOST_RERUNS: u64 = 5;
const MOST_EVENTS: u64 = 4_000_000;

/// A setting that can decide a step, in the order in which changes are tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Setting {
    InFlight,
    BatchSize,
    BufferMemory,
    Linger,
    RetryBackoff,
    Acks,
    Unclean,
    MinInsync,
    OffsetsMinInsync,
    Replication,
    Flush,
    GroupSession,
    BrokerSession,
    RequestTimeout,
    ReplicaLag,
}

impl Setting {
    const NAMES: [(Setting, &str); 15] = [
        (Setting::InFlight, "max.in.flight.requests.per.connection"),
        (Setting::BatchSize, "batch.size"),
        (Setting::BufferMemory, "buffer.memory"),
        (Setting::Linger, "linger.ms"),
        (Setting::RetryBackoff, "retry.backoff.ms"),
        (Setting::Acks, "acks"),
        (Setting::Unclean, "unclean.leader.election.enable"),
        (Setting::MinInsync, "min.insync.replicas"),
        (Setting::OffsetsMinInsync, "__consumer_offsets:min.insync.replicas"),
        (Setting::Replication, "replication.factor"),
        (Setting::Flush, "flush.messages"),
        (Setting::GroupSession, "session.timeout.ms"),
        (Setting::BrokerSession, "broker.session.timeout.ms"),
        (Setting::RequestTimeout, "request.timeout.ms"),
        (Setting::ReplicaLag, "replica.lag.time.max.ms"),
    ];

    pub(super) fn name(self) -> &'static str {
        Setting::NAMES[self as usize].1
    }

    pub(super) fn millis(self, value: Span) -> String {
        format!("{}={}", self.name(), value.as_millis())
    }

    fn remedies(self) -> &'static [Remedy] {
        match self {
            // Their new values depend on the producer's present ones, so `producers.rs` computes the changes.
            Setting::InFlight
            | Setting::BatchSize
            | Setting::BufferMemory
            | Setting::Linger
            | Setting::RetryBackoff => &[],
            Setting::Acks => &[Remedy::AcksAllForLeader],
            Setting::Unclean => &[Remedy::CleanElections],
            // Where no replica may fail, one more replica helps as well as a lower minimum.
            Setting::MinInsync => &[Remedy::RaiseMinInsync, Remedy::LowerMinInsync, Remedy::ThreeReplicas],
            Setting::OffsetsMinInsync => &[Remedy::OffsetsMinInsync],
            Setting::Replication => &[Remedy::ThreeReplicas],
            Setting::Flush => &[Remedy::Flush],
            Setting::GroupSession => &[Remedy::GroupSession],
            Setting::BrokerSession => &[Remedy::BrokerSession],
            Setting::RequestTimeout => &[Remedy::RequestTimeout],
            Setting::ReplicaLag => &[Remedy::ReplicaLag],
        }
    }
}

/// Gives the first finding a remedy, if a rerun finds one. A rerun must pass as a whole, so it answers the other findings too.
pub(crate) fn add(failed: &mut Trial, plan: &Plan, bugs: &[Bug], world: &dyn World) -> Result<(), ReportError> {
    let had_loss = failed.answer.figures.as_ref().is_some_and(|figures| figures.lost > Some(0));
    let injected = |trial: &Trial| trial.struck.iter().filter(|fault| !fault.is_left_out).count();
    let injected_at_first = injected(failed);
    let Some(finding) = failed.answer.findings.first_mut() else { return Ok(()) };
    let rerun = |plan: &Plan, bugs: &[Bug]| -> Result<Option<KeyFigures>, ReportError> {
        let trial = run_caught(world, plan, &How { bugs, ends_at: EndsAt::First, answer: true, ..How::default() })?;
        let is_whole = trial.limit.is_none() && injected(&trial) >= injected_at_first;
        Ok(trial.answer.figures.filter(|_| is_whole && judge(&plan.expect, trial.violations)[0].is_empty()))
    };
    if !bugs.is_empty() {
        let planted = list(bugs.iter().map(|bug| bug.id()));
        finding.remedy = rerun(plan, &[])?.map(|_| format!("without the planted bug {planted} the same run passes"));
        return Ok(());
    }
    let most = if world.starts_programs() { 1 } else { (MOST_EVENTS / failed.events.max(1)).clamp(1, MOST_RERUNS) };
    for (change, changed) in candidates(plan, finding).into_iter().take(most as usize) {
        if let Some(figures) = rerun(&changed, bugs)?.filter(|figures| figures.acknowledged > 0) {
            finding.remedy = Some(format!("with {change} the same run {}", outcome(&figures, had_loss)));
            break;
        }
    }
    Ok(())
}

/// The valid plans with one setting changed, the mildest changes first.
fn candidates(plan: &Plan, finding: &Finding) -> Vec<(String, Plan)> {
    let decided = Setting::NAMES.iter().filter(|(_, name)| finding.settings.iter().any(|own| own == name));
    let setup = Setup { cluster: &plan.cluster, topics: &plan.topics, workloads: &plan.workloads, concerns: &|_| true };
    let as_key = |change: &Change| {
        let whose = match change.key {
            // Only one kind of table has these keys.
            "acks" | "offsets_min_insync" => String::new(),
            _ => format!(" for {}", setup.whose(change).as_deref().unwrap_or("the cluster")),
        };
        format!("{} = {}{whose}", change.key, change.value)
    };
    let mut all: Vec<(String, Plan)> = Vec::new();
    let topic = finding.partition.as_deref().and_then(|partition| partition.split('/').next());
    let mut add = |text: String, changed: Plan| {
        if all.iter().all(|(known, _)| *known != text)
            && Plan::parse(Source::new(plan.path.clone(), changed.to_toml())).is_ok()
        {
            all.push((text, changed));
        }
    };
    for divisor in [2, 4, 8] {
        for (setting, _) in decided.clone() {
            producers::changed(plan, topic, *setting, divisor * divisor)
                .into_iter()
                .for_each(|(text, changed)| add(text, changed));
        }
        for remedy in decided.clone().flat_map(|(setting, _)| setting.remedies()) {
            let changes = setup.changes(*remedy, Shorten::DividedBy(divisor));
            let (text, mut changed) = (list(changes.iter().map(as_key)), plan.clone());
            if !changes.is_empty() && changes.iter().all(|change| change.apply(&mut changed).is_ok()) {
                add(text, changed);
            }
        }
    }
    all
}

/// What a remedy achieves, and what it costs.
fn outcome(figures: &KeyFigures, had_loss: bool) -> String {
    let mut parts = vec![if had_loss && figures.lost == Some(0) { "loses nothing" } else { "passes" }.to_owned()];
    let [writes, reads] =
        [&figures.write_outage, &figures.consumer_stall].map(|wait| wait.as_ref().map_or(0.0, |wait| wait.length_s));
    let noticeable = tribunal_reports::series::UNAVAILABLE_AFTER_S;
    parts.extend((writes >= noticeable).then(|| format!("writes stall for {}", duration(writes))));
    parts.extend((reads >= writes + noticeable).then(|| format!("consumers stall for {}", duration(reads))));
    parts.extend((figures.failed > 0).then(|| format!("it fails {}", count(figures.failed, "send"))));
    let duplicated = figures.duplicated.filter(|copies| *copies > 0);
    parts.extend(duplicated.map(|copies| format!("it duplicates {}", count(copies, "record"))));
    parts.join(", and ")
}
