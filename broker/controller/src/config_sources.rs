//! Where the value of a setting comes from: the topic, one broker, all brokers, the start, or Kafka's default (KIP-226).

use std::collections::BTreeMap;

use tribunal_common::settings::{self, Setting, Support};
use tribunal_common::{BrokerConfig, FlushIntervals};
use tribunal_protocol::Str;
use tribunal_protocol::messages::describe_configs_response::DescribeConfigsSynonym;

use crate::{ConfigResource, MetadataImage, TopicConfig};

/// The default of `log.flush.interval.ms`.
const FLUSH_SCHEDULER: &str = "log.flush.scheduler.interval.ms";

/// The sources of a value, by Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Set on the topic.
    Topic = 1,
    /// Set on one running broker.
    Broker = 2,
    /// Set on all running brokers.
    Cluster = 3,
    /// Set at the broker's start.
    Static = 4,
    /// Kafka's default.
    Default = 5,
    /// Set on the group.
    Group = 8,
}

impl Source {
    /// A value from this source.
    pub fn gives(self, name: &'static str, value: &str) -> DescribeConfigsSynonym {
        DescribeConfigsSynonym { name: Str::from_static(name), value: Some(Str::from(value)), source: self as i8 }
    }
}

impl MetadataImage {
    /// The dynamic settings that apply to this broker. Later ones take precedence.
    pub fn dynamic_settings(&self, cfg: &BrokerConfig) -> impl Iterator<Item = (Source, &BTreeMap<Str, Str>)> {
        let id = cfg.node_id;
        self.broker_configs().filter_map(move |(of, values)| match of.name.is_empty() {
            true => Some((Source::Cluster, values)),
            false => (of.name.parse() == Ok(id)).then_some((Source::Broker, values)),
        })
    }

    pub(crate) fn broker_configs(&self) -> impl Iterator<Item = (&ConfigResource, &BTreeMap<Str, Str>)> {
        let from = ConfigResource { kind: ConfigResource::BROKER, name: Str::new() };
        self.content.configs.range(from..).take_while(|(of, _)| of.kind == ConfigResource::BROKER)
    }

    /// The settings of a topic without settings of its own.
    pub(crate) fn topic_defaults(&self, cfg: &BrokerConfig) -> TopicConfig {
        let mut config = TopicConfig::defaults(cfg);
        for (name, value) in self.dynamic_settings(cfg).flat_map(|(_, values)| values) {
            if let Some(setting) = settings::broker(name).and_then(Setting::default_of) {
                let _ = config.set(setting.name, value);
            }
        }
        config
    }

    /// `flush.messages` and `flush.ms` in effect for a topic.
    pub fn flush_intervals(&self, topic: &Str, cfg: &BrokerConfig) -> FlushIntervals {
        let own = self.config(&ConfigResource::topic(topic.clone()));
        let value = |name: &str, of_brokers: &str| {
            let dynamic = self.dynamic_settings(cfg).filter_map(|(_, values)| values.get(of_brokers)).last();
            own.and_then(|own| own.get(name)).or(dynamic).map(Str::as_str).or(cfg.given(of_brokers))
        };
        let millis = value("flush.ms", "log.flush.interval.ms").or(cfg.given(FLUSH_SCHEDULER));
        FlushIntervals::parse(value("flush.messages", "log.flush.interval.messages"), millis)
    }

    /// The values of a broker setting. The first is in effect.
    pub fn broker_sources(&self, setting: &Setting, cfg: &BrokerConfig) -> Vec<DescribeConfigsSynonym> {
        let name = setting.name;
        let mut sources = Vec::from_iter(setting.default.map(|value| Source::Default.gives(name, value)));
        let is_default = |value: &String| match (setting.default, setting.support) {
            // Kafka states these defaults in another unit, under another name.
            (None, Support::Field(get, _)) => get(&BrokerConfig::new(0, Vec::new())).as_ref() == Some(value),
            (default, _) => default == Some(value.as_str()),
        };
        let at_start = match cfg.given(name) {
            Some(given) => setting.get(cfg).or_else(|| Some(given.to_owned())),
            None => setting.get(cfg).filter(|value| !is_default(value)),
        };
        sources.extend(at_start.map(|value| Source::Static.gives(name, &value)));
        sources.extend(
            self.dynamic_settings(cfg).filter_map(|(source, values)| Some(source.gives(name, values.get(name)?))),
        );
        sources.reverse();
        sources
    }

    /// Each setting of a topic with its value and sources. The topic has set `own`, which gives `config`.
    pub fn topic_sources(
        &self,
        own: Option<&BTreeMap<Str, Str>>,
        config: &TopicConfig,
        cfg: &BrokerConfig,
    ) -> Vec<(&'static Setting, Option<Str>, Vec<DescribeConfigsSynonym>)> {
        let described = settings::TOPIC.iter().filter(|setting| !setting.is_internal).filter_map(|setting| {
            let (own, parsed) = (own.and_then(|own| own.get(setting.name)), config.text(setting.name));
            if cfg.short_listings && own.is_none() && parsed.is_none() {
                return None;
            }
            // Its field says only whether it is 1.
            let parsed = parsed.filter(|_| setting.name != "flush.messages");
            let own = own.map(|own| Source::Topic.gives(setting.name, parsed.as_deref().unwrap_or(own.trim())));
            let inherited = setting.synonym.and_then(settings::broker).map(|of| self.broker_sources(of, cfg));
            let sources: Vec<_> = own.into_iter().chain(inherited.unwrap_or_default()).collect();
            let value = parsed.map(Str::from).or_else(|| sources.first()?.value.clone());
            let value =
                value.or_else(|| cfg.given(FLUSH_SCHEDULER).filter(|_| setting.name == "flush.ms").map(Str::from));
            Some((setting, value.or(setting.default.map(Str::from_static)), sources))
        });
        described.collect()
    }
}
