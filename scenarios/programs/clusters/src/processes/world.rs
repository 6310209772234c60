//! Runs plans on real brokers.
//!
//! Hunts and `run` run a failing plan again to record it, and real brokers may not fail again. So every run is recorded, and a
//! failure is remembered: the same plan gets the same result for the rest of the process.

use std::sync::{Arc, Mutex, OnceLock};

use tribunal_contract::SortedSet;
use tribunal_host::lock;
use tribunal_hosts::clock::block_on;
use tribunal_language::{Action, Client, Plan, Workload};
use tribunal_model::{Property, PropertyKind};
use tribunal_protocol::ApiKey;
use tribunal_reports::{ReportError, RunFolder};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::hosted::WORLD_FILE;
use tribunal_world::run::{
    EndsAt, How, HuntScope, Signature, Trial, World, WorldError, counts, failed_check, first_words, is_interrupted,
};

use super::cluster::Cluster;
use super::error::{ClusterError, KafkaError};
use super::{Brokers, KeptRuns};
use crate::drivers::{self, DriverError};

/// More kinds of faults than these do not name a failure, because hardly two runs would have the same ones.
const MOST_KINDS: usize = 4;

/// A world of real brokers.
pub struct RealWorld {
    brokers: Brokers,
    repeats: u32,
    /// The library for which a hunt draws its scenarios.
    client: Option<Client>,
    installed: OnceLock<Result<(), Arc<KafkaError>>>,
    failures: KeptRuns,
    /// The failures that a hunt has repeated.
    repeated: Mutex<SortedSet<Signature>>,
}

impl RealWorld {
    /// A failing plan is run `repeats` more times, to say how often it fails.
    pub fn new(brokers: Brokers, repeats: u32) -> RealWorld {
        RealWorld {
            brokers,
            repeats,
            client: None,
            installed: OnceLock::new(),
            failures: KeptRuns::default(),
            repeated: Mutex::default(),
        }
    }

    /// The same, where a hunt without files tests this library.
    pub fn hunting(self, client: Option<Client>) -> RealWorld {
        RealWorld { client, ..self }
    }

    /// Installs the drivers of a plan. Returns what one of them does not support.
    pub fn driver_refusal(plan: &Plan) -> Result<Option<String>, DriverError> {
        drivers::refusal(plan, Capabilities::CHILD_PROCESSES)
    }

    /// Its brokers.
    pub fn brokers(&self) -> &Brokers {
        &self.brokers
    }

    fn once(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ClusterError> {
        self.installed
            .get_or_init(|| self.brokers.install().map_err(Arc::new))
            .clone()
            .map_err(ClusterError::NotInstalled)?;
        block_on(async { Cluster::new(&self.brokers, plan, how.bugs, None)?.run(None, how).await })?
    }

    fn recorded(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ClusterError> {
        let run = |own: &RunFolder| self.with_repeats(plan, how, own);
        match self.failures.get(plan, how) {
            Some(kept) => Ok(kept?),
            None => self.failures.record((plan, how), run, |_| true),
        }
    }

    fn with_repeats(&self, plan: &Plan, how: &How<'_>, own: &RunFolder) -> Result<Trial, ClusterError> {
        own.write_text(WORLD_FILE, self.brokers.name())?;
        let mut trial = self.once(plan, &How { folder: Some(own), ends_at: EndsAt::None, ..*how })?;
        set_signatures(plan, &mut trial);
        let fails = |property: Property, topic: &Option<String>| counts(&plan.expect, property, topic.as_deref());
        let failed: Vec<Property> =
            trial.violations.iter().filter(|one| fails(one.property, &one.topic)).map(|one| one.property).collect();
        let Some(first) = trial.violations.iter_mut().find(|one| fails(one.property, &one.topic)) else {
            return Ok(trial);
        };
        // A shrinking asks for a property, and only a hunt asks for coverage.
        if self.repeats > 0
            && how.ends_at == EndsAt::None
            && (!how.coverage || lock(&self.repeated).insert(first.signature.clone()))
        {
            let (mut again, mut repeats) = (0, 0);
            while repeats < self.repeats && !is_interrupted() {
                let repeat = self.once(plan, &How { bugs: how.bugs, ..How::default() })?;
                if repeat.limit.is_some() && is_interrupted() {
                    break;
                }
                repeats += 1;
                again += u32::from(
                    repeat
                        .violations
                        .iter()
                        .any(|one| failed.contains(&one.property) && fails(one.property, &one.topic)),
                );
            }
            let how_often = format!("; failed in {} of {} runs", again + 1, repeats + 1);
            first.detail += &how_often;
            trial.answer.findings.iter_mut().take(1).for_each(|finding| finding.harm += &how_often);
            own.write_answer(&trial.answer)?;
        }
        Ok(trial)
    }
}

/// Sets what tells the violations of a run from others of the same property.
pub(crate) fn set_signatures(plan: &Plan, trial: &mut Trial) {
    let injected = injected(plan, trial);
    for violation in trial.violations.iter_mut().filter(|one| !one.property.is_of_program()) {
        // Many faults lead a library to the same wrong records or the same end, whereas a stall follows from its request.
        let is_of_role =
            violation.property.kind() == PropertyKind::Validation || violation.property == Property::NoNeedlessStop;
        let roles = driven_roles(plan).filter(|_| is_of_role);
        violation.signature.tuple = roles.unwrap_or_else(|| match injected.len() {
            ..=MOST_KINDS => injected.clone(),
            _ if let Some(check) = failed_check(violation) => vec![check],
            _ if violation.property.kind() == PropertyKind::Validation => late_transaction_ends(plan),
            _ => Vec::new(),
        });
    }
}

/// The same for libraries on our simulated brokers: who has suffered, and how. The brokers' steps say little about that.
pub(crate) fn set_library_signatures(plan: &Plan, trial: &mut Trial) {
    let Some(roles) = driven_roles(plan) else { return };
    let groups =
        plan.workloads.iter().filter_map(|one| if let Workload::Group(own) = one { Some(&own.group) } else { None });
    let names = Vec::from_iter(plan.topics.iter().map(|topic| &topic.name).chain(groups));
    for violation in trial.violations.iter_mut().filter(|one| !one.property.is_of_program()) {
        // These have several checks each.
        let has_kinds =
            [Property::NoNeedlessStop, Property::NoProgress, Property::ServedInTime].contains(&violation.property);
        let words = violation
            .detail
            .split(' ')
            .filter(|word| !["for", "of"].contains(word) && !names.iter().any(|name| name == word));
        let how = has_kinds.then(|| first_words(&Vec::from_iter(words).join(" "), 5));
        // A library handles each error after an append separately, so a fix for one can leave the others.
        let error = plan
            .request_faults()
            .find_map(|(_, fault)| fault.error.filter(|_| fault.applied && fault.api == ApiKey::Produce));
        let how =
            how.or(error.filter(|_| violation.property == Property::LostWrite).map(|error| error.name().to_owned()));
        violation.signature.tuple = roles.iter().cloned().chain(how).collect();
    }
}

/// The kinds of faults in a run. Without a causal chain, they tell one failure from another.
fn injected(plan: &Plan, trial: &Trial) -> Vec<String> {
    let names = trial.struck.iter().filter(|struck| !struck.is_left_out).map(|struck| {
        match &plan.faults[struck.fault].action {
            Action::Request(request) => request.api.name(),
            action => action.name(),
        }
    });
    names.collect::<SortedSet<_>>().into_iter().map(str::to_owned).collect()
}

/// The APIs that end a transaction, and whose requests the plan delivers late. Each harms records in the same ways.
fn late_transaction_ends(plan: &Plan) -> Vec<String> {
    let is_late = |api: &ApiKey| {
        let mut actions = plan.faults.iter().map(|fault| &fault.action);
        actions.any(|action| matches!(action, Action::Request(own) if own.api == *api && own.late.is_some()))
    };
    [ApiKey::EndTxn, ApiKey::WriteTxnMarkers].into_iter().filter(is_late).map(|api| api.name().to_owned()).collect()
}

/// What client libraries do in a plan, if it has any.
fn driven_roles(plan: &Plan) -> Option<Vec<String>> {
    let roles = plan.workloads.iter().filter(|workload| workload.driver().is_some()).map(|workload| match workload {
        Workload::Group(group) if group.to.is_some() => "pipeline",
        Workload::Group(_) => "group",
        Workload::Producer(own) if own.transactional_id.is_some() => "transactional producer",
        Workload::Producer(own) if own.is_idempotent() => "idempotent producer",
        Workload::Producer(_) => "producer",
        Workload::Consumer(_) | Workload::Registry(_) => "consumer",
    });
    Some(Vec::from_iter(SortedSet::from_iter(roles).into_iter().map(str::to_owned))).filter(|roles| !roles.is_empty())
}

impl World for RealWorld {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let result = self.brokers.capabilities().refusal(self.brokers.name(), plan).map_or_else(
            || self.recorded(plan, how).map_err(|why| (self.brokers.name().to_owned(), why.to_string())),
            Err,
        );
        result.map_err(|(place, why)| ReportError::Corrupt { path: place.into(), why })
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, WorldError> {
        Ok(Some(drivers::hunt_scope(self.client.as_ref(), self.brokers.capabilities())?))
    }

    fn runs_in_real_time(&self) -> bool {
        true
    }
}
