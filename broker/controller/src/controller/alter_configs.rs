//! IncrementalAlterConfigs (KIP-339) changes settings of existing topics, brokers and groups. AlterConfigs (KIP-133), which older
//! clients send, replaces all of them.

use tribunal_common::settings::{self, Kind, items};
use tribunal_common::{BrokerConfig, planted};
use tribunal_contract::SortedSet;
use tribunal_protocol::messages::alter_configs_response::AlterConfigsResourceResponse as ReplacedResponse;
use tribunal_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use tribunal_protocol::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use tribunal_protocol::messages::{AlterConfigsRequest, AlterConfigsResponse, ConfigRecord, PartitionChangeRecord};
use tribunal_protocol::{ErrorCode, MetadataRecord, ResponseBody, Str};

use super::Controller;
use super::create_topics::{Refused, named_twice};
use crate::snapshot::config_record;
use crate::topic_name::invalid_topic_name;
use crate::{ConfigResource, ELIGIBLE_LEADER_REPLICAS_VERSION, GroupConfig, topic_config};

/// Kafka's numbers of the operations on a setting.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

impl Controller {
    /// Answers AlterConfigs, by the changes that lead to the settings of the request.
    pub(super) fn replace_configs(
        &self,
        request: &AlterConfigsRequest,
        cfg: &BrokerConfig,
    ) -> (Vec<MetadataRecord>, ResponseBody) {
        let change =
            |name: &Str, value, config_operation| AlterableConfig { name: name.clone(), config_operation, value };
        let resources = request.resources.iter().map(|resource| {
            let set = resource.configs.iter().map(|wanted| change(&wanted.name, wanted.value.clone(), SET));
            let of = ConfigResource { kind: resource.resource_type, name: resource.resource_name.clone() };
            let own = self.image.config(&of).into_iter().flatten().map(|(name, _)| name);
            let dropped = own.filter(|name| resource.configs.iter().all(|wanted| wanted.name != **name));
            AlterConfigsResource {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                configs: set.chain(dropped.map(|name| change(name, None, DELETE))).collect(),
            }
        });
        let resources = resources.collect();
        let changes = IncrementalAlterConfigsRequest { resources, validate_only: request.validate_only };
        let (records, responses) = self.changed(&changes, cfg);
        let responses = responses.into_iter().map(|response| ReplacedResponse {
            error_code: response.error_code,
            error_message: response.error_message,
            resource_type: response.resource_type,
            resource_name: response.resource_name,
        });
        (records, AlterConfigsResponse { responses: responses.collect(), ..Default::default() }.into())
    }

    /// Answers IncrementalAlterConfigs.
    pub(super) fn alter_configs(
        &self,
        request: &IncrementalAlterConfigsRequest,
        cfg: &BrokerConfig,
    ) -> (Vec<MetadataRecord>, ResponseBody) {
        let (records, responses) = self.changed(request, cfg);
        (records, IncrementalAlterConfigsResponse { responses, ..Default::default() }.into())
    }

    fn changed(
        &self,
        request: &IncrementalAlterConfigsRequest,
        cfg: &BrokerConfig,
    ) -> (Vec<MetadataRecord>, Vec<AlterConfigsResourceResponse>) {
        let mut records = Vec::new();
        let responses = request.resources.iter().enumerate().map(|(at, resource)| {
            let same = |other: &AlterConfigsResource| {
                (other.resource_type, &other.resource_name) == (resource.resource_type, &resource.resource_name)
            };
            let duplicate = request.resources[..at].iter().any(same) || request.resources[at + 1..].iter().any(same);
            let altered = match duplicate {
                true => Err((ErrorCode::InvalidRequest, "Each resource must appear at most once.".to_owned())),
                false => self.altered(resource, cfg),
            };
            let (error, message) = match altered {
                Ok(mut altered) => {
                    records.append(&mut altered);
                    (ErrorCode::None, None)
                }
                Err((error, why)) => (error, (!why.is_empty()).then(|| Str::from(why))),
            };
            AlterConfigsResourceResponse {
                error_code: error.code(),
                error_message: message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
            }
        });
        let responses = responses.collect();
        if request.validate_only {
            records.clear();
        }
        if !planted!(cfg.bugs, StaleEligibleLeader) {
            records.extend(self.cleared_elrs(&records, cfg));
        }
        (records, responses)
    }

    /// With a lower `min.insync.replicas` an ISR may commit again, and its ELR would then lack records (KIP-966).
    fn cleared_elrs(&self, changes: &[MetadataRecord], cfg: &BrokerConfig) -> Vec<MetadataRecord> {
        let mut next = self.image.clone();
        for change in changes {
            // The write reports a record that cannot be applied.
            let _ = next.apply(next.offset() + 1, next.epoch(), change, &mut |_| {});
        }
        let mut records = Vec::new();
        for topic in next.topics().filter(|_| !changes.is_empty()) {
            for (&partition_id, partition) in topic.partitions.iter().filter(|(_, one)| !one.elr.is_empty()) {
                if partition.isr.len() as i32 >= next.topic_config(&topic.name, cfg).min_insync_replicas {
                    let (topic_id, eligible_leader_replicas) = (topic.id, Some(Vec::new()));
                    records.push(
                        PartitionChangeRecord {
                            topic_id,
                            partition_id,
                            eligible_leader_replicas,
                            ..Default::default()
                        }
                        .into(),
                    );
                }
            }
        }
        records
    }

    fn altered(&self, resource: &AlterConfigsResource, cfg: &BrokerConfig) -> Result<Vec<MetadataRecord>, Refused> {
        let name = &resource.resource_name;
        let invalid_request = |why: String| Err((ErrorCode::InvalidRequest, why));
        if !named_twice(resource.configs.iter().map(|change| &change.name)).is_empty() {
            return invalid_request("Error due to duplicate config keys".to_owned());
        }
        let null = |change: &&AlterableConfig| change.config_operation != DELETE && change.value.is_none();
        let nulls: Vec<&str> = resource.configs.iter().filter(null).map(|change| change.name.as_str()).collect();
        if !nulls.is_empty() {
            return invalid_request(format!("Null value not supported for : {}", nulls.join(", ")));
        }
        match resource.resource_type {
            ConfigResource::TOPIC => {}
            ConfigResource::GROUP => return self.altered_group(resource, cfg),
            ConfigResource::BROKER => return self.altered_broker(resource, cfg),
            other => return invalid_request(format!("Unknown resource type {other}")),
        }
        let of = ConfigResource::topic(name.clone());
        // The topic's present settings. Appending needs them, and settings are checked against each other.
        let mut config = self.image.topic_config(name, cfg);
        let defaults = self.image.topic_defaults(cfg);
        let mut records = Vec::new();
        // Kafka checks the operations first, then the resource, then the values, and last whether the topic exists.
        check_operations(resource)?;
        if name.is_empty() {
            return invalid_request("Default topic resources are not allowed.".to_owned());
        }
        if let Some(why) = invalid_topic_name(name) {
            return Err((ErrorCode::InvalidTopicException, why));
        }
        for change in &resource.configs {
            let key = &change.name;
            // Kafka appends to the topic's own list if it has one, and otherwise to the broker's.
            let now = || config.text(key).map(Str::from).or_else(|| self.image.config(&of)?.get(key).cloned());
            match new_value(change, now) {
                Some(value) => {
                    config.set(key, &value).map_err(|why| invalid(why.to_string()))?;
                    records.push(config_record(&of, key, &value).into());
                }
                None => {
                    if let Some(default) = defaults.text(key) {
                        config.set(key, &default).map_err(|why| invalid(why.to_string()))?;
                    }
                    records.push(removal(&of, key));
                }
            }
        }
        config.check().map_err(|why| invalid(why.to_string()))?;
        match self.image.topic_id(name) {
            Some(_) => Ok(records),
            None => Err((ErrorCode::UnknownTopicOrPartition, format!("The topic '{name}' does not exist."))),
        }
    }

    /// Changes the settings of one broker, or of all if the name is empty (KIP-226).
    fn altered_broker(
        &self,
        resource: &AlterConfigsResource,
        cfg: &BrokerConfig,
    ) -> Result<Vec<MetadataRecord>, Refused> {
        let refused = |why: String| (ErrorCode::InvalidRequest, why);
        check_operations(resource)?;
        let of = ConfigResource { kind: ConfigResource::BROKER, name: resource.resource_name.clone() };
        let exists = of.name.is_empty() || self.image.brokers().any(|broker| of.name == *broker.id.to_string());
        let (mut config, mut records) = (self.image.topic_defaults(cfg), Vec::new());
        for change in &resource.configs {
            let key = &change.name;
            let (setting, own) = (settings::broker(key), self.image.config(&of).and_then(|own| own.get(key)));
            let Some(value) = new_value(change, || own.cloned().or(setting?.default.map(Str::from_static))) else {
                // `kafka-reassign-partitions --verify` removes throttles, also those that were never set.
                records.extend(own.map(|_| removal(&of, key)));
                continue;
            };
            let setting = setting.ok_or_else(|| refused(format!("Unknown broker config name: {key}")))?;
            if !exists {
                return Err(refused(format!("No broker has the id {}.", of.name)));
            }
            if !setting.is_alterable() {
                return Err(refused(format!("Cannot update these configs dynamically: Set({key})")));
            }
            // The controller and the leaders must agree on it (KIP-966).
            if setting.name == "min.insync.replicas"
                && !of.name.is_empty()
                && self.image.feature(ELIGIBLE_LEADER_REPLICAS_VERSION) > 0
            {
                return Err(invalid(
                    "Set min.insync.replicas for all brokers or for a topic, not for one broker.".to_owned(),
                ));
            }
            setting.check(&value).map_err(|why| refused(topic_config::invalid(key, &value, &why).to_string()))?;
            if let Some(of_topic) = setting.default_of() {
                config.set(of_topic.name, &value).map_err(|why| refused(why.to_string()))?;
            }
            records.push(config_record(&of, key, &value).into());
        }
        if !records.is_empty() && resource.configs.iter().all(|change| change.config_operation != DELETE) {
            config.check().map_err(|why| refused(why.to_string()))?;
        }
        Ok(records)
    }

    /// A group need not exist to have settings (KIP-848).
    fn altered_group(
        &self,
        resource: &AlterConfigsResource,
        cfg: &BrokerConfig,
    ) -> Result<Vec<MetadataRecord>, Refused> {
        check_operations(resource)?;
        if resource.resource_name.is_empty() {
            return Err((ErrorCode::InvalidRequest, "Default group resources are not allowed.".to_owned()));
        }
        let of = ConfigResource::group(resource.resource_name.clone());
        let mut own = self.image.config(&of).cloned().unwrap_or_default();
        let records = resource.configs.iter().map(|change| match &change.value {
            Some(value) if change.config_operation == SET => {
                own.insert(change.name.clone(), value.clone());
                config_record(&of, &change.name, value).into()
            }
            _ => {
                own.remove(&change.name);
                removal(&of, &change.name)
            }
        });
        let records = records.collect();
        let mut config = GroupConfig::defaults(cfg);
        own.iter().try_for_each(|(key, value)| config.set(key, value)).map_err(|why| invalid(why.to_string()))?;
        config.check(cfg).map_err(|why| invalid(why.to_string()))?;
        Ok(records)
    }
}

fn invalid(why: String) -> Refused {
    (ErrorCode::InvalidConfig, why)
}

/// Checks that every operation is possible with its setting.
fn check_operations(resource: &AlterConfigsResource) -> Result<(), Refused> {
    let is_list = |key: &Str| {
        let setting = match resource.resource_type {
            ConfigResource::TOPIC => settings::topic(key),
            ConfigResource::BROKER => settings::broker(key),
            _ => None,
        };
        setting.is_some_and(|setting| matches!(setting.kind, Kind::List | Kind::Replicas))
    };
    for AlterableConfig { name: key, config_operation, .. } in &resource.configs {
        match *config_operation {
            SET | DELETE => {}
            APPEND | SUBTRACT if is_list(key) => {}
            APPEND | SUBTRACT => {
                let what = if *config_operation == APPEND { "APPEND" } else { "SUBTRACT" };
                return Err(invalid(format!("Can't {what} to key {key} because its type is not LIST.")));
            }
            // Kafka has no error code for an unknown operation.
            _ => return Err((ErrorCode::UnknownServerError, String::new())),
        }
    }
    Ok(())
}

/// The record that removes a setting.
fn removal(of: &ConfigResource, name: &Str) -> MetadataRecord {
    let (resource_type, resource_name) = (of.kind, of.name.clone());
    ConfigRecord { resource_type, resource_name, name: name.clone(), value: None }.into()
}

/// The value after a change. `None` if the change removes the setting.
fn new_value(change: &AlterableConfig, now: impl FnOnce() -> Option<Str>) -> Option<Str> {
    let value = change.value.as_ref().filter(|_| change.config_operation != DELETE)?;
    if change.config_operation == SET {
        return Some(value.clone());
    }
    let now = now().unwrap_or_default();
    let mut left_out: SortedSet<&str> = items(value).filter(|_| change.config_operation == SUBTRACT).collect();
    let list: Vec<&str> = items(&now).chain(items(value)).filter(|item| left_out.insert(*item)).collect();
    Some(Str::from(list.join(",")))
}
