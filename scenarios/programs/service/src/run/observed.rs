//! What a trial's `tribunal serve` hands to the hunt. Both are the same build, so this is no stored format.

use std::path::PathBuf;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;
use tribunal_hosts::clock;
use tribunal_language::Action;
use tribunal_model::program_excuses::Partition;
use tribunal_server::faults::{Details, Logged, RequestLog};
use tribunal_world::external::Control;

use super::context::Context;
use super::episodes::Begun;
use super::places::Survey;
use crate::diagnosis::Diagnosis;
use crate::ending::Ending;

/// The API name that stands for HTTP requests to the schema registry.
pub const REGISTRY: &str = "schema registry request";

/// One run of the program.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Observed {
    /// How the program has ended.
    pub ending: Ending,
    /// The violated properties, each with a sentence.
    pub violations: Vec<(String, String)>,
    /// The run's duration in seconds, without the time spent counting a command's records.
    pub seconds: f64,
    /// For each fault of the file, the seconds since the run's zero at which it had its effect.
    pub fault_times: Vec<Option<f64>>,
    /// The topics with one replica.
    pub unreplicated: Vec<String>,
    /// The requests to the brokers in order of arrival, without those of verifiers.
    pub requests: Vec<Request>,
    /// The number of HTTP requests to the schema registry.
    pub registry_requests: u32,
    /// Client ids, topics and groups, each in order of first appearance.
    pub names: [Vec<String>; 3],
    /// Whether each fault of the file that aims at a request, a process or a clock had its effect.
    pub injected: Vec<bool>,
    /// Whether a process of an app has failed after a fault.
    pub has_app_failed: bool,
    /// A sentence for each process that has exited with 0.
    pub exits: Vec<String>,
    /// What has happened to the records of a violation, and what would prevent it.
    pub diagnosis: Diagnosis,
    /// The notes of a simulated run.
    pub notes: Vec<String>,
    /// Whether the run was simulated and has used no server outside it, so that it repeats exactly.
    pub is_repeatable: bool,
    /// Whether an app has restarted like a process that began earlier. No saved file repeats that.
    pub has_started_early: bool,
    /// Whether a checkpoint has replaced its start.
    pub has_resumed: bool,
    /// That of a simulated run.
    pub trace_hash: u64,
    /// The programs that a simulated run has found in PATH.
    pub programs: Vec<String>,
    /// The files that the programs of a simulated run have read.
    pub files: Vec<PathBuf>,
    /// A file outside their temporary folder that they have written.
    pub shared_file: Option<String>,
    /// The places, timeouts and exits that the run has seen in the apps.
    pub survey: Survey,
    /// The episodes that have begun.
    pub episodes: Vec<Begun>,
}

/// A [`Logged`] request, with times in seconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// When the broker took it up, in seconds since the program's start.
    pub at: f64,
    /// The time until its response, or until the end of the run.
    pub took: f64,
    /// The `client.id`; empty if it is null.
    pub client: String,
    /// The API's name, such as `JoinGroup`.
    pub api: String,
    /// The API version.
    pub version: i16,
    /// Whether it is a Fetch that names the leader epoch of its partitions.
    pub has_leader_epoch: bool,
    /// Whether it is a ListOffsets for the latest offsets.
    pub asks_for_latest: bool,
    /// The topics that it names.
    pub topics: Vec<String>,
    /// The partitions whose records it has sent or returned.
    pub partitions: Vec<Partition>,
    /// The groups, and then the transactional ids, that it names.
    pub groups: Vec<String>,
    /// Whether it has a member id for the first of its groups.
    pub is_member: bool,
    /// The timeout in ms of a Produce, a JoinGroup's session or an InitProducerId's transactions; otherwise `None`.
    pub timeout_ms: Option<i32>,
    /// The `acks` of a Produce. `None` for other APIs.
    pub acks: Option<i16>,
    /// Whether it is a Produce with a producer id.
    pub idempotent: bool,
    /// Whether it is a Fetch with `read_uncommitted`.
    pub uncommitted: bool,
    /// Whether it is an OffsetFetch that waits for open transactions (KIP-447).
    pub requires_stable: bool,
    /// Whether it is an EndTxn that aborts.
    pub aborts: bool,
    /// Whether a fault was applied to it.
    pub injected: bool,
    /// The response's error name, or `ok`. `None` without a response.
    pub response: Option<String>,
}

impl Context {
    /// Collects what the run has seen of a program that began at `started`.
    pub fn observed(&self, run: &mut Control<'_, '_>, started: Instant, ending: Ending) -> Observed {
        let mut faults = Vec::from_iter(self.scenario.plan.faults.iter().enumerate());
        faults.stable_sort_by_key(|(_, fault)| fault.line);
        let met = faults.iter().filter_map(|(index, fault)| match fault.action {
            Action::Request(_) => Some(self.has_taken_effect(*index)),
            Action::Process(_) | Action::Clock(_) => Some(run.has_injected(*index)),
            _ => None,
        });
        let mut observed = Observed::of(&self.cluster.log(), started, ending, met.collect());
        if let Some(history) = &self.history {
            for (place, request) in observed.requests.iter_mut().enumerate() {
                request.partitions = history.borrow().partitions.get(&place).cloned().unwrap_or_default();
            }
        }
        let (mut places, of_verifiers) = (0.., self.of_verifiers.borrow());
        observed
            .requests
            .retain(|_| places.next().is_some_and(|place| !of_verifiers.iter().any(|part| part.contains(&place))));
        Observed {
            fault_times: faults.iter().map(|(index, _)| self.injected_at(run, *index)).collect(),
            unreplicated: run.unreplicated_topics(),
            registry_requests: self.registry_requests.get(),
            diagnosis: self.diagnosis.borrow().clone(),
            has_app_failed: self.apps.borrow().has_any_failed,
            exits: self.apps.borrow().ended_for_good(),
            survey: self.apps.borrow().places.borrow().survey.clone(),
            episodes: self.begun_episodes(run),
            seconds: observed.seconds - self.diagnosis.borrow().records.as_ref().map_or(0.0, |own| own.counted_in),
            ..observed
        }
    }
}

impl Observed {
    /// A run that says nothing about the program, for this reason.
    pub fn unusable(why: String) -> Observed {
        Observed { ending: Ending::NotStarted(why), ..Observed::default() }
    }

    /// The observations that a request log alone provides. Request times count from `started`.
    pub fn of(log: &RequestLog, started: Instant, ending: Ending, injected: Vec<bool>) -> Observed {
        let now = clock::now();
        let request = |(logged, details): (&Logged, Details)| Request {
            at: (logged.at - started).as_secs_f64(),
            took: (logged.response.map_or(now, |(at, _)| at) - logged.at).as_secs_f64(),
            client: logged.client.clone(),
            api: logged.api.name().to_owned(),
            version: details.version,
            has_leader_epoch: details.has_leader_epoch,
            asks_for_latest: details.asks_for_latest,
            topics: logged.topics.clone(),
            partitions: Vec::new(),
            groups: logged.groups.clone(),
            is_member: logged.member.is_some(),
            timeout_ms: logged.timeout_ms,
            acks: logged.acks,
            idempotent: logged.idempotent,
            uncommitted: logged.uncommitted,
            requires_stable: details.requires_stable,
            aborts: logged.aborts,
            injected: logged.injected,
            response: logged.response.map(|(_, error)| if error.is_error() { error.name() } else { "ok" }.to_owned()),
        };
        let requests = log.read(|all| all.iter().zip((0..).map(|place| log.details(place))).map(request).collect());
        let names = log.names();
        Observed {
            ending,
            seconds: (now - started).as_secs_f64(),
            requests,
            names: [names.clients, names.topics, names.groups],
            injected,
            ..Observed::default()
        }
    }

    /// Whether the program has sent a request to a broker or to the schema registry.
    pub fn has_traffic(&self) -> bool {
        !self.requests.is_empty() || self.registry_requests > 0
    }

    /// Each JoinGroup, with the seconds for which its coordinator has kept it waiting. One without a response counts until its
    /// client joins again.
    pub fn joins(&self) -> Vec<(&Request, f64)> {
        let joins: Vec<&Request> = self.requests.iter().filter(|request| request.api == "JoinGroup").collect();
        let waited = joins.iter().enumerate().filter(|(_, join)| !join.injected).map(|(index, join)| {
            let again = joins[index + 1..].iter().find(|next| join.response.is_none() && next.client == join.client);
            (*join, again.map_or(join.took, |next| next.at - join.at))
        });
        waited.collect()
    }

    /// The most seconds for which a coordinator has kept a JoinGroup waiting; 0 without any.
    pub fn longest_join(&self) -> f64 {
        self.joins().iter().map(|(_, took)| *took).fold(0.0, f64::max)
    }
}
