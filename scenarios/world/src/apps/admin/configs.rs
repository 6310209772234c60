//! Changes of the settings of brokers and topics.

use tribunal_common::DynFx;
use tribunal_contract::{NodeId, StableSort};
use tribunal_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};

use super::{ALTER_CONFIGS_VERSION, AdminApp};

/// Resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// Operations.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// What has settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// One broker.
    Broker(NodeId),
    /// The defaults of all brokers.
    Cluster,
    /// A topic, by its name.
    Topic(Str),
}

impl Resource {
    /// The request that sets these values, with its version. `None` removes a value.
    pub(super) fn request(self, values: impl IntoIterator<Item = (Str, Option<Str>)>) -> (i16, RequestBody) {
        let (resource_type, resource_name) = match self {
            Resource::Broker(node) => (BROKER, node.0.to_string().into()),
            Resource::Cluster => (BROKER, Str::default()),
            Resource::Topic(name) => (TOPIC, name),
        };
        let config = |(name, value): (Str, Option<Str>)| AlterableConfig {
            name,
            config_operation: if value.is_some() { SET } else { DELETE },
            value,
        };
        let resources = vec![AlterConfigsResource {
            resource_type,
            resource_name,
            configs: values.into_iter().map(config).collect(),
        }];
        (ALTER_CONFIGS_VERSION, IncrementalAlterConfigsRequest { resources, ..Default::default() }.into())
    }
}

/// The resource of a request that alters brokers.
fn resource_of(request: &RequestBody) -> Option<&AlterConfigsResource> {
    let RequestBody::IncrementalAlterConfigs(request) = request else { return None };
    request.resources.first().filter(|resource| resource.resource_type == BROKER)
}

/// The only broker that takes a request: each validates its own settings.
fn recipient(request: &RequestBody) -> Option<NodeId> {
    resource_of(request)?.resource_name.parse().ok().map(NodeId)
}

fn names(resource: &AlterConfigsResource) -> String {
    tribunal_reports::words::list(resource.configs.iter().map(|config| &config.name))
}

/// The sentence for a change of brokers that was refused.
pub(super) fn refusal(request: &RequestBody, response: &ResponseBody) -> Option<String> {
    let ResponseBody::IncrementalAlterConfigs(response) = response else { return None };
    let refused = response.responses.iter().find(|one| one.error_code != 0)?;
    let error = ErrorCode::from_code(refused.error_code);
    let why = refused.error_message.as_deref().unwrap_or(error.sentence());
    Some(format!("the brokers refused to change {} with {}: {why}", names(resource_of(request)?), error.name()))
}

impl AdminApp {
    /// A sentence for each new value of a broker that no response has confirmed yet.
    pub(crate) fn unconfirmed(&self) -> impl Iterator<Item = String> {
        self.commands.iter().filter_map(|(_, request)| {
            let resource =
                resource_of(request).filter(|one| one.configs.iter().any(|config| config.value.is_some()))?;
            let who = recipient(request).map_or("the brokers".to_owned(), |node| format!("broker {}", node.0));
            Some(format!("{who} had not confirmed the change of {} when the faults ended", names(resource)))
        })
    }

    /// The broker that the next command needs, unless the admin is talking to it.
    pub(super) fn other_recipient(&self) -> Option<NodeId> {
        recipient(&self.commands.front()?.1).filter(|node| *node != self.broker())
    }

    /// Connects to a broker. If the last attempt got no response, the commands for other brokers go first.
    pub(super) fn turn_to(&mut self, node: NodeId, fx: &mut DynFx<'_>) {
        if self.sought.take() == Some(node) {
            self.commands.make_contiguous().stable_sort_by_key(|(_, request)| recipient(request) == Some(node));
            return;
        }
        self.sought = Some(node);
        let place = self.config.brokers.iter().position(|broker| *broker == node).unwrap_or(0);
        self.turn = place + self.config.brokers.len() - 1;
        self.turn_on(fx);
    }
}
