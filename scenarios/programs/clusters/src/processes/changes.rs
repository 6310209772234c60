//! Changes voters, feature levels, quotas and the settings of share groups as Kafka's tools do: one at a time, each until it is confirmed.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use tribunal_contract::{NodeId, SortedMap};
use tribunal_hosts::caller::Caller;
use tribunal_hosts::{FileError, clock};
use tribunal_language::{Features, Quota, QuotaLimits, VoterChange};
use tribunal_model::Property;
use tribunal_protocol::messages::alter_client_quotas_request::{QuotaEntity, QuotaEntry, QuotaOperation};
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::update_features_request::FeatureUpdate;
use tribunal_protocol::messages::{
    AddRaftVoterRequest, AlterClientQuotasRequest, AlterClientQuotasResponse, ApiVersionsRequest,
    IncrementalAlterConfigsRequest, RaftVoterResponse, RemoveRaftVoterRequest, RequestHeader, UpdateFeaturesRequest,
    UpdateFeaturesResponse, add_raft_voter_request,
};
use tribunal_protocol::{EncodeError, ErrorCode, Reader, ResponseBody, Str, Uuid};
use tribunal_reports::words::duration;
use tribunal_server::faults::INTERNAL_CLIENT;
use tribunal_sim::stable_hash;

use super::cluster::Cluster;
use super::node::{Listener, Node};
use crate::drivers::DrivenCluster;

const ALTER_CLIENT_QUOTAS: i16 = 49;
const UPDATE_FEATURES: i16 = 57;
const ADD_RAFT_VOTER: i16 = 80;
const REMOVE_RAFT_VOTER: i16 = 81;
pub(super) const GROUP_RESOURCE: i8 = 32;

const TIMEOUT: Duration = Duration::from_secs(3);
const BACKOFF: Duration = Duration::from_millis(250);
/// The refusals after which a change is given up. A controller refuses feature levels until every node has registered.
const MOST_REFUSALS: u32 = 40;

#[derive(Clone)]
pub(super) enum Change {
    AddVoter(NodeId),
    Features(Features),
    GroupSettings(String, Vec<(&'static str, String)>),
    /// All quotas of a `client.id`.
    Quotas(Str, QuotaLimits),
    /// A voter is a controller with one disk.
    RemoveVoter(NodeId, Uuid),
}

impl Change {
    /// Whether the run waits for its confirmation. A quota is only a fault, and changes nothing that the checks rely on.
    fn is_awaited(&self) -> bool {
        !matches!(self, Change::Quotas(..))
    }
}

#[derive(Default)]
pub(super) struct Changes {
    waiting: VecDeque<(Change, Instant)>,
    /// What became of the last attempt.
    last_error: String,
    /// How often each controller's disk has been replaced.
    pub(super) disks: SortedMap<NodeId, u32>,
    /// Whether each controller votes, by its last confirmed change.
    confirmed: SortedMap<NodeId, bool>,
}

/// An error code and its message.
type Said = (i16, Option<Str>);

impl Cluster {
    fn describe(&self, change: &Change) -> String {
        let name = |node: &NodeId| self.plan.cluster.target_of(node.0);
        match change {
            Change::AddVoter(node) => format!("the addition of {} to the voters", name(node)),
            Change::Features(features) => format!("the upgrade to {features}"),
            Change::GroupSettings(group, _) => format!("the settings of share group {group}"),
            Change::Quotas(client, _) => format!("the quotas of {client}"),
            Change::RemoveVoter(node, _) => format!("the removal of {} from the voters", name(node)),
        }
    }

    /// The id of a node's present disk. Those of a dynamic quorum are part of the formatted storage, which all seeds share.
    pub(super) fn directory_id(&self, node: NodeId) -> Uuid {
        let disk = self.changes.borrow().disks.get(&node).copied();
        let high =
            if self.plan.cluster.has_dynamic_quorum() { stable_hash(&disk) } else { stable_hash(&self.plan.seed) };
        Uuid(u128::from(high >> 1) << 64 | u128::from(node.0))
    }

    pub(super) fn change_voter(&self, node: &Node, change: VoterChange) -> Result<(), FileError> {
        if change != VoterChange::Add {
            self.order_change(Change::RemoveVoter(node.id, self.directory_id(node.id)));
        }
        if change == VoterChange::Replace && node.data().exists() {
            *self.changes.borrow_mut().disks.entry(node.id).or_default() += 1;
            self.changed_disk(node, std::fs::remove_dir_all(node.data()))?;
        }
        if change != VoterChange::Remove {
            self.order_change(Change::AddVoter(node.id));
        }
        Ok(())
    }

    pub(super) fn order_change(&self, change: Change) {
        if change.is_awaited() {
            self.facts.borrow_mut().pending_changes += 1;
        }
        let is_first = self.changes.borrow().waiting.is_empty();
        self.changes.borrow_mut().waiting.push_back((change, clock::now()));
        if is_first && let Some(this) = self.this.upgrade() {
            clock::spawn(this.make_changes());
        }
    }

    async fn make_changes(self: Rc<Self>) {
        let next = || self.changes.borrow().waiting.front().cloned();
        while let Some((change, ordered)) = next() {
            match (self.make_change(&change).await, &change) {
                (Err(why), Change::GroupSettings(..)) => self.fail(why.into()),
                (Err(why), _) => self.facts.borrow_mut().refused_changes.push(why.to_string()),
                (Ok(true), Change::AddVoter(_) | Change::Features(_) | Change::RemoveVoter(..)) => {
                    let took = duration(clock::since(ordered).as_secs_f64());
                    self.facts.borrow_mut().notes.push(format!("{} took {took}", self.describe(&change)));
                }
                (Ok(_), _) => {}
            }
            self.changes.borrow_mut().waiting.pop_front();
            if change.is_awaited() {
                self.facts.borrow_mut().pending_changes -= 1;
            }
        }
    }

    /// Returns whether it may have changed anything.
    async fn make_change(&self, change: &Change) -> Result<bool, RefusedChange> {
        use ErrorCode::{DuplicateVoter, VoterNotFound};
        let (mut refusals, mut attempts) = (0, 0);
        loop {
            let said = clock::timeout(TIMEOUT + BACKOFF, self.send_change(change, attempts)).await.flatten();
            let (code, message) =
                said.unwrap_or((ErrorCode::RequestTimedOut.code(), Some("no active controller responds".into())));
            let error = ErrorCode::from_code(code);
            // Kafka also says this of the last voter, which it keeps.
            let is_last =
                matches!(change, Change::RemoveVoter(node, _) if self.facts.borrow().voters.iter().eq([node]));
            if matches!(error, ErrorCode::None | DuplicateVoter) || error == VoterNotFound && !is_last {
                if let Change::AddVoter(node) | Change::RemoveVoter(node, _) = change {
                    self.changes.borrow_mut().confirmed.insert(*node, matches!(change, Change::AddVoter(_)));
                }
                return Ok(code == 0 || attempts > 0);
            }
            let why = format!("{}: {:.300}", error.name(), message.unwrap_or_default().as_str());
            attempts += 1;
            if !error.is_retriable() {
                refusals += 1;
            }
            if refusals == MOST_REFUSALS {
                return Err(RefusedChange { change: self.describe(change).to_string(), response: why });
            }
            self.changes.borrow_mut().last_error = why;
            clock::sleep(BACKOFF).await;
        }
    }

    /// Each attempt asks another broker, because a fault may have hit the one before.
    async fn send_change(&self, change: &Change, attempts: usize) -> Option<Said> {
        let address = match change {
            // Only a broker checks these settings.
            Change::GroupSettings(..) | Change::Quotas(..) => {
                let broker = *self.facts.borrow().serving.iter().cycle().nth(attempts)?;
                self.node(broker)?.own(Listener::Client)
            }
            Change::AddVoter(_) | Change::Features(_) | Change::RemoveVoter(..) => {
                let (_, active) = self.facts.borrow().controller?;
                self.node(active)?.own(Listener::Controller)
            }
        };
        let (mut caller, timeout_ms) = (Caller::connect(address).await?, TIMEOUT.as_millis() as i32);
        let mut response = match change {
            Change::Features(features) => return upgrade(&mut caller, features).await,
            Change::GroupSettings(group, values) => return alter_group(&mut caller, group, values).await,
            Change::Quotas(client, limits) => return set_quotas(&mut caller, client, limits).await,
            Change::AddVoter(node) => {
                let address = self.node(*node)?.advertised(Listener::Controller);
                let (host, port) = address.rsplit_once(':')?;
                let listeners = vec![add_raft_voter_request::Listener {
                    name: "CONTROLLER".into(),
                    host: host.into(),
                    port: port.parse().ok()?,
                }];
                let (voter_id, voter_directory_id) = (node.0 as i32, self.directory_id(*node));
                let request =
                    AddRaftVoterRequest { cluster_id: None, timeout_ms, voter_id, voter_directory_id, listeners };
                call_by_key(&mut caller, (ADD_RAFT_VOTER, 0), |out| request.encode(0, out)).await?
            }
            Change::RemoveVoter(node, disk) => {
                let request =
                    RemoveRaftVoterRequest { cluster_id: None, voter_id: node.0 as i32, voter_directory_id: *disk };
                call_by_key(&mut caller, (REMOVE_RAFT_VOTER, 0), |out| request.encode(0, out)).await?
            }
        };
        RaftVoterResponse::decode(0, &mut response).ok().map(|said| (said.error_code, said.error_message))
    }

    /// Checks at the end that no change is still waiting, and that the voters are those that Kafka has confirmed.
    pub(super) fn examine_changes(&self) {
        let (Changes { waiting, last_error, confirmed, .. }, facts) =
            (&*self.changes.borrow(), &mut *self.facts.borrow_mut());
        for (change, _) in waiting {
            if matches!(change, Change::Quotas(_, limits) if !limits.is_empty()) {
                facts.notes.push(format!("the brokers had not confirmed {} when the run ended", self.describe(change)));
            }
        }
        if let Some((change, ordered)) = waiting.iter().find(|(change, _)| change.is_awaited()) {
            let change = self.describe(change);
            let waited = duration(clock::since(*ordered).as_secs_f64());
            let detail = format!("{change} is not confirmed after {waited}; its last attempt ended with {last_error}");
            return facts.findings.push((Property::NoProgress, None, detail));
        }
        for (node, votes) in confirmed {
            facts.checked.entry(Property::QuorumLeaderCompleteness).or_insert((0, "changed voter")).0 += 1;
            if facts.voters.contains(node) != *votes {
                let what =
                    if *votes { "is no voter, although its addition" } else { "is a voter, although its removal" };
                facts.findings.push((
                    Property::QuorumLeaderCompleteness,
                    None,
                    format!("{} {what} was confirmed", self.plan.cluster.target_of(node.0)),
                ));
            }
        }
    }
}

async fn upgrade(caller: &mut Caller, features: &Features) -> Option<Said> {
    let hello = ApiVersionsRequest { client_software_name: "tribunal".into(), client_software_version: "1".into() };
    // Only version 4 lists the features whose lowest level is 0, and only Kafka 3.9 and later have that version.
    let newest = tribunal_host::Versions::of(&caller.call(3, hello.clone().into()).await?)?
        .choose(tribunal_protocol::ApiKey::ApiVersions, 4);
    let ResponseBody::ApiVersions(known) = caller.call(newest.unwrap_or(3), hello.into()).await? else { return None };
    // The other features may need the new metadata, and `kraft.version` must come alone.
    let (first, others): (Vec<_>, Vec<_>) = features.0.iter().partition(|(name, _)| *name == Features::METADATA);
    for (name, level) in first.into_iter().chain(others) {
        let highest = known.supported_features.iter().find(|own| own.name == **name).map_or(1, |own| own.max_version);
        let feature_updates = vec![FeatureUpdate {
            feature: name.as_str().into(),
            max_version_level: level.unwrap_or(highest),
            upgrade_type: 1,
        }];
        let request =
            UpdateFeaturesRequest { timeout_ms: TIMEOUT.as_millis() as i32, feature_updates, validate_only: false };
        let said = UpdateFeaturesResponse::decode(
            1,
            &mut call_by_key(caller, (UPDATE_FEATURES, 1), |out| request.encode(1, out)).await?,
        )
        .ok()?;
        let of_features = said.results.into_iter().map(|one| (one.error_code, one.error_message));
        if let Some(error) = of_features.chain([(said.error_code, said.error_message)]).find(|(code, _)| *code != 0) {
            return Some(error);
        }
    }
    Some((0, None))
}

async fn alter_group(caller: &mut Caller, group: &str, values: &[(&str, String)]) -> Option<Said> {
    let configs = values.iter().map(|(name, value)| AlterableConfig {
        name: (*name).into(),
        config_operation: 0,
        value: Some(value.as_str().into()),
    });
    let resources = vec![AlterConfigsResource {
        resource_type: GROUP_RESOURCE,
        resource_name: group.into(),
        configs: configs.collect(),
    }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let ResponseBody::IncrementalAlterConfigs(mut said) = caller.call(1, request.into()).await? else { return None };
    said.responses.pop().map(|one| (one.error_code, one.error_message))
}

/// Sets these quotas of a client, and removes its others.
async fn set_quotas(caller: &mut Caller, client: &Str, limits: &QuotaLimits) -> Option<Said> {
    let operation = |name: &str| {
        let limit = limits.get(name).map(|limit| *limit as f64);
        QuotaOperation { key: name.into(), value_bits: limit.unwrap_or(0.0).to_bits() as i64, remove: limit.is_none() }
    };
    let entity = vec![QuotaEntity { entity_type: "client-id".into(), entity_name: Some(client.clone()) }];
    let entries = vec![QuotaEntry { entity, ops: Quota::NAMES.map(operation).into() }];
    let request = AlterClientQuotasRequest { entries, validate_only: false };
    let mut response = call_by_key(caller, (ALTER_CLIENT_QUOTAS, 1), |out| request.encode(1, out)).await?;
    let said = AlterClientQuotasResponse::decode(1, &mut response).ok()?.entries.pop()?;
    Some((said.error_code, said.error_message))
}

/// Calls an API with tagged fields that our broker lacks. Returns the body of the response.
async fn call_by_key(
    caller: &mut Caller,
    (request_api_key, request_api_version): (i16, i16),
    body: impl FnOnce(&mut BytesMut) -> Result<(), EncodeError>,
) -> Option<Reader> {
    let (mut frame, client_id) = (BytesMut::new(), Some(INTERNAL_CLIENT.into()));
    RequestHeader { request_api_key, request_api_version, correlation_id: 0, client_id }.encode(2, &mut frame).ok()?;
    body(&mut frame).ok()?;
    super::share_messages::response_body(caller.exchange(&frame).await?)
}

/// The controller keeps rejecting a change.
#[derive(Debug, thiserror::Error)]
#[error("Kafka refused {change} with {response}")]
struct RefusedChange {
    change: String,
    /// The name and message of its last error.
    response: String,
}
