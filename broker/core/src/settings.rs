//! DescribeConfigs and ListConfigResources.

use tribunal_common::BrokerConfig;
use tribunal_common::settings::{self, Kind, Setting};
use tribunal_contract::SortedMap;
use tribunal_controller::{ConfigResource, MetadataImage, Source, invalid_topic_name};
use tribunal_protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use tribunal_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use tribunal_protocol::messages::list_config_resources_request::ListConfigResourcesRequest;
use tribunal_protocol::messages::list_config_resources_response::{
    ConfigResource as ListedResource, ListConfigResourcesResponse,
};
use tribunal_protocol::{ErrorCode, Str};

/// Kinds of resources that have no settings here, in Kafka's numbers.
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;

/// The broker settings that are described with `short_listings`. This list never changes.
const SHORT_LISTING: &str = "\
    auto.create.topics.enable broker.heartbeat.interval.ms broker.id broker.session.timeout.ms \
    controller.quorum.election.timeout.ms controller.quorum.fetch.timeout.ms default.replication.factor \
    group.consumer.assignors group.consumer.heartbeat.interval.ms group.consumer.max.size \
    group.consumer.session.timeout.ms group.initial.rebalance.delay.ms group.max.session.timeout.ms group.max.size \
    group.min.session.timeout.ms log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size \
    log.cleaner.delete.retention.ms log.cleaner.max.compaction.lag.ms log.cleaner.min.cleanable.ratio \
    log.cleaner.min.compaction.lag.ms log.cleanup.policy log.dirs log.flush.interval.messages \
    log.index.interval.bytes log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms \
    log.retention.bytes log.retention.ms log.roll.ms log.segment.bytes log.segment.delete.delay.ms message.max.bytes \
    min.insync.replicas node.id num.partitions offset.metadata.max.bytes offsets.retention.minutes \
    offsets.topic.num.partitions producer.id.expiration.ms replica.fetch.max.bytes replica.fetch.wait.max.ms \
    replica.lag.time.max.ms transaction.max.timeout.ms transaction.partition.verification.enable \
    transactional.id.expiration.ms unclean.leader.election.enable";

/// Answers DescribeConfigs (KIP-133).
pub(crate) fn configs(
    image: &MetadataImage,
    request: DescribeConfigsRequest,
    cfg: &BrokerConfig,
) -> DescribeConfigsResponse {
    let kinds = [ConfigResource::TOPIC, ConfigResource::BROKER, ConfigResource::GROUP];
    if request.resources.iter().any(|resource| !kinds.contains(&resource.resource_type)) {
        return of_no_kind(request);
    }
    let synonyms = request.include_synonyms;
    // A few bytes of a request ask for hundreds of settings, so a repeated resource is described at most twice.
    let mut counts = SortedMap::new();
    let resources = request.resources.into_iter().filter(|resource| {
        let count = counts.entry((resource.resource_type, resource.resource_name.clone())).or_insert(0_usize);
        *count += 1;
        *count <= 2
    });
    let results = resources.map(|resource| {
        let described = match resource.resource_type {
            ConfigResource::TOPIC => topic_configs(image, &resource.resource_name, synonyms, cfg),
            ConfigResource::GROUP => group_configs(image, &resource.resource_name, synonyms, cfg),
            _ => broker_configs(image, &resource.resource_name, synonyms, cfg),
        };
        match described {
            Ok(configs) => DescribeConfigsResult {
                // Kafka sends an empty message without an error.
                error_message: Some(Str::new()),
                resource_type: resource.resource_type,
                configs: only_asked(configs, &resource),
                resource_name: resource.resource_name,
                ..Default::default()
            },
            Err((error, message)) => DescribeConfigsResult {
                error_code: error.code(),
                error_message: Some(message.map_or_else(Str::new, Str::from)),
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
                ..Default::default()
            },
        }
    });
    DescribeConfigsResponse { results: results.collect(), ..Default::default() }
}

/// Answers ListConfigResources (KIP-1142): topics and brokers, and the groups that have settings.
pub(crate) fn config_resources(
    image: &MetadataImage,
    version: i16,
    request: &ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    const KINDS: [i8; 5] =
        [ConfigResource::GROUP, CLIENT_METRICS, BROKER_LOGGER, ConfigResource::BROKER, ConfigResource::TOPIC];
    let wanted: &[i8] = match &request.resource_types[..] {
        // No client has subscribed to metrics.
        _ if version == 0 => &[CLIENT_METRICS],
        [] => &KINDS,
        kinds => kinds,
    };
    if wanted.iter().any(|kind| !KINDS.contains(kind)) {
        return ListConfigResourcesResponse { error_code: ErrorCode::UnsupportedVersion.code(), ..Default::default() };
    }
    let names = |kind: i8| -> Vec<Str> {
        match kind {
            ConfigResource::GROUP => image.configured_groups().cloned().collect(),
            ConfigResource::BROKER | BROKER_LOGGER => {
                image.brokers().map(|broker| Str::from(broker.id.to_string())).collect()
            }
            ConfigResource::TOPIC => image.topics().map(|topic| topic.name.clone()).collect(),
            _ => Vec::new(),
        }
    };
    let listed = KINDS.into_iter().filter(|kind| wanted.contains(kind)).flat_map(|resource_type| {
        names(resource_type).into_iter().map(move |resource_name| ListedResource { resource_name, resource_type })
    });
    ListConfigResourcesResponse { config_resources: listed.collect(), ..Default::default() }
}

/// The answer to a request about a kind of resource without settings: the whole request is refused.
fn of_no_kind(request: DescribeConfigsRequest) -> DescribeConfigsResponse {
    let error = ErrorCode::InvalidRequest;
    let results = request.resources.into_iter().map(|resource| DescribeConfigsResult {
        error_code: error.code(),
        error_message: Some(Str::from_static(error.sentence())),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        ..Default::default()
    });
    DescribeConfigsResponse { results: results.collect(), ..Default::default() }
}

type Described = Result<Vec<DescribeConfigsResourceResult>, (ErrorCode, Option<String>)>;

fn only_asked(
    configs: Vec<DescribeConfigsResourceResult>,
    resource: &DescribeConfigsResource,
) -> Vec<DescribeConfigsResourceResult> {
    match &resource.configuration_keys {
        // Kafka treats an empty list like null, as all settings.
        Some(keys) if !keys.is_empty() => configs.into_iter().filter(|config| keys.contains(&config.name)).collect(),
        _ => configs,
    }
}

fn topic_configs(image: &MetadataImage, name: &Str, synonyms: bool, cfg: &BrokerConfig) -> Described {
    if let Some(why) = invalid_topic_name(name) {
        return Err((ErrorCode::InvalidTopicException, Some(why)));
    }
    if image.topic_id(name).is_none() {
        return Err((ErrorCode::UnknownTopicOrPartition, None));
    }
    let own = image.config(&ConfigResource::topic(name.clone()));
    let config = image.topic_config(name, cfg);
    let described = image.topic_sources(own, &config, cfg).into_iter();
    let described = described.map(|(setting, value, from)| entry(setting.name, value, from, synonyms, setting.kind));
    Ok(described.collect())
}

/// The settings of a group, which need not exist (KIP-848).
fn group_configs(image: &MetadataImage, group: &Str, synonyms: bool, cfg: &BrokerConfig) -> Described {
    if group.is_empty() {
        return Err((ErrorCode::InvalidRequest, Some("Group name must not be empty".to_owned())));
    }
    let own = image.config(&ConfigResource::group(group.clone()));
    let config = image.group_config(group, cfg);
    let described = config.entries().into_iter().map(|(name, value)| {
        let is_own = own.is_some_and(|own| own.contains_key(&Str::from_static(name)));
        let from = vec![(if is_own { Source::Group } else { Source::Default }).gives(name, &value)];
        entry(name, Some(Str::from(value)), from, synonyms, Kind::Int(1, i32::MAX.into()))
    });
    Ok(described.collect())
}

fn broker_configs(image: &MetadataImage, name: &Str, synonyms: bool, cfg: &BrokerConfig) -> Described {
    let describe = |setting: &Setting, from: Vec<DescribeConfigsSynonym>| {
        let value = from.first().and_then(|first| first.value.clone());
        let read_only = cfg.short_listings || !setting.is_alterable();
        DescribeConfigsResourceResult { read_only, ..entry(setting.name, value, from, synonyms, setting.kind) }
    };
    if name.is_empty() {
        let described = settings::BROKER.iter().filter_map(|setting| {
            let mut from = image.broker_sources(setting, cfg);
            from.retain(|one| one.source == Source::Cluster as i8);
            (!from.is_empty()).then(|| describe(setting, from))
        });
        return Ok(described.collect());
    }
    match name.parse::<i32>() {
        Ok(id) if id == cfg.node_id => {}
        Ok(id) => {
            let why = format!("Unexpected broker id, expected {} or empty string, but received {id}", cfg.node_id);
            return Err((ErrorCode::InvalidRequest, Some(why)));
        }
        Err(_) => {
            let why = format!("Broker id must be an integer, but it is: {name}");
            return Err((ErrorCode::InvalidRequest, Some(why)));
        }
    }
    if cfg.short_listings {
        let kafka = BrokerConfig::new(cfg.node_id, Vec::new());
        let described = SHORT_LISTING.split(' ').filter_map(settings::broker).filter_map(|setting| {
            let (name, ours, default) = (setting.name, setting.get(cfg)?, setting.get(&kafka)?);
            let at_start = (ours != default || name == "node.id").then(|| Source::Static.gives(name, &ours));
            Some(describe(setting, at_start.into_iter().chain([Source::Default.gives(name, &default)]).collect()))
        });
        return Ok(described.collect());
    }
    let described = settings::BROKER.iter().filter_map(|setting| {
        let described = describe(setting, image.broker_sources(setting, cfg));
        (!setting.is_internal || described.config_source != Source::Default as i8).then_some(described)
    });
    Ok(described.collect())
}

fn entry(
    name: &'static str,
    value: Option<Str>,
    from: Vec<DescribeConfigsSynonym>,
    synonyms: bool,
    kind: Kind,
) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult {
        name: Str::from_static(name),
        value,
        config_source: from.first().map_or(Source::Default as i8, |first| first.source),
        synonyms: if synonyms { from } else { Vec::new() },
        config_type: kind.code(),
        is_sensitive: kind == Kind::Password,
        documentation: None,
        ..Default::default()
    }
}
