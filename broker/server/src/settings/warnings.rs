//! The warning for settings without an effect that a client sets.

use std::sync::{Mutex, PoisonError};

use tribunal_common::settings;
use tribunal_contract::SortedSet;
use tribunal_protocol::RequestBody;

/// Kafka's numbers of two resource types, and of the operation that removes a setting.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const DELETE: i8 = 1;

static WARNED: Mutex<SortedSet<&str>> = Mutex::new(SortedSet::new());

/// Logs the ignored settings that a request sets, each once in a process.
pub(crate) fn warn_of_ignored(request: &RequestBody) {
    let mut names = Vec::new();
    let mut note = |kind: i8, name: &str| {
        let setting = match kind {
            TOPIC => settings::topic(name),
            BROKER => settings::broker(name),
            _ => None,
        };
        let ignored = setting.filter(|setting| setting.is_ignored()).map(|setting| setting.name);
        names.extend(ignored.filter(|name| WARNED.lock().unwrap_or_else(PoisonError::into_inner).insert(*name)));
    };
    match request {
        RequestBody::CreateTopics(request) => {
            request.topics.iter().flat_map(|topic| &topic.configs).for_each(|config| note(TOPIC, &config.name));
        }
        RequestBody::AlterConfigs(request) => {
            for resource in &request.resources {
                resource.configs.iter().for_each(|config| note(resource.resource_type, &config.name));
            }
        }
        RequestBody::IncrementalAlterConfigs(request) => {
            for resource in &request.resources {
                let set = resource.configs.iter().filter(|config| config.config_operation != DELETE);
                set.for_each(|config| note(resource.resource_type, &config.name));
            }
        }
        _ => {}
    }
    if !names.is_empty() {
        tracing::warn!("these settings from a client have no effect here: {}", names.join(", "));
    }
}
