//! Kafka's settings by name, and what these brokers do with each. The command line, the admin APIs and the compatibility
//! page all read this one table.

mod fields;
mod table;

pub use table::{BROKER, TOPIC};

use crate::BrokerConfig;

/// The warning for a time limit on unsynced records that nothing checks.
pub const NO_FLUSH_SCHEDULER: &str =
    "flush.ms and log.flush.interval.ms have no effect without log.flush.scheduler.interval.ms, as in Kafka";

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Kafka's name.
    pub name: &'static str,
    /// The permitted values.
    pub kind: Kind,
    /// What a value does here.
    pub support: Support,
    /// Kafka's default, if it has one.
    pub default: Option<&'static str>,
    /// Whether Kafka can change this broker setting while it runs (KIP-226).
    pub is_dynamic: bool,
    /// Whether DescribeConfigs leaves it out unless it is set.
    pub is_internal: bool,
    /// The broker setting that this topic setting overrides.
    pub synonym: Option<&'static str>,
}

/// Reads a setting's value. `None` if the configuration does not determine it.
pub type Getter = fn(&BrokerConfig) -> Option<String>;

/// What these brokers do with a setting.
#[derive(Clone, Copy, Debug)]
pub enum Support {
    /// Implemented by a field of the configuration. The setter's error says what is permitted.
    Field(Getter, fn(&mut BrokerConfig, &str) -> Result<(), &'static str>),
    /// Implemented by code that reads it by name.
    Read,
    /// Implemented by this flag of `serve`.
    Flag(&'static str, Getter),
    /// Accepted and described, without an effect.
    Ignored,
    /// Any value but the default asks for this missing feature, and is refused.
    DefaultOnly(&'static str),
}

/// The type of a setting. Bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// `true` or `false`, in any case.
    Boolean,
    /// The name of a Java class.
    Class,
    /// A fraction.
    Double(f64, f64),
    /// 1 to 9, or -1.
    GzipLevel,
    /// A 32-bit number.
    Int(i64, i64),
    /// Texts separated by commas.
    List,
    /// A 64-bit number.
    Long(i64, i64),
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// A secret.
    Password,
    /// A list of `PARTITION:BROKER`, or `*`.
    Replicas,
    /// A 16-bit number.
    Short(i64, i64),
    /// Any text.
    Text,
}

/// The broker setting with this name.
pub fn broker(name: &str) -> Option<&'static Setting> {
    find(BROKER, name)
}

/// The topic setting with this name.
pub fn topic(name: &str) -> Option<&'static Setting> {
    find(TOPIC, name)
}

/// How the names begin that describe a deployment's addresses, folders, security and plugins.
const OF_DEPLOYMENT: &str = "authorizer. config.providers control.plane. controller.listener.names controller.quorum.auto.join. \
    controller.quorum.bootstrap.servers delegation.token. early.start.listeners inter.broker.listener.name \
    kafka.metrics.reporters listener. max.connections.per.ip.overrides metadata.log.dir metric.reporters process.roles \
    remote.log. sasl. security. ssl. zookeeper.";

/// Whether a broker setting describes a deployment's addresses, folders, security or plugins, which a test cluster lacks.
pub fn is_of_deployment(name: &str) -> bool {
    broker(name).is_some_and(|known| matches!(known.support, Support::Flag(..)))
        || OF_DEPLOYMENT.split(' ').any(|start| name.starts_with(start))
}

fn find(table: &'static [Setting], name: &str) -> Option<&'static Setting> {
    table.binary_search_by(|setting| setting.name.cmp(name)).ok().map(|at| &table[at])
}

const fn row(name: &'static str, kind: Kind, support: Support) -> Setting {
    Setting { name, kind, support, default: None, is_dynamic: false, is_internal: false, synonym: None }
}

impl Setting {
    const fn or(self, default: &'static str) -> Setting {
        Setting { default: Some(default), ..self }
    }

    const fn dynamic(self) -> Setting {
        Setting { is_dynamic: true, ..self }
    }

    const fn internal(self) -> Setting {
        Setting { is_internal: true, ..self }
    }

    const fn overrides(self, synonym: &'static str) -> Setting {
        Setting { synonym: Some(synonym), ..self }
    }

    /// Checks a value. The error does not repeat it.
    pub fn check(&self, value: &str) -> Result<(), String> {
        let (value, default) = (value.trim(), self.default.unwrap_or(""));
        self.kind.check(value)?;
        match self.support {
            Support::DefaultOnly(feature) if !value.eq_ignore_ascii_case(default) => {
                Err(format!("Tribunal does not support {feature}; remove the setting"))
            }
            _ => Ok(()),
        }
    }

    /// Whether a value may hold a secret. That includes URLs with credentials, and a line that a stray backslash has joined to
    /// the value before it.
    pub fn may_be_secret(&self, value: &str) -> bool {
        self.kind == Kind::Password || value.contains(['=', '@'])
    }

    /// Whether a value needs a class or a variable that a plain installation of Kafka lacks.
    pub fn needs_plugin(&self, value: &str) -> bool {
        (self.kind == Kind::Class || self.name.contains(".class")) && !value.starts_with("org.apache.kafka.")
            || value.contains("${")
    }

    /// Whether it is accepted without an effect.
    pub fn is_ignored(&self) -> bool {
        matches!(self.support, Support::Ignored)
    }

    /// The implemented topic setting whose default this broker setting is.
    pub fn default_of(&self) -> Option<&'static Setting> {
        TOPIC.iter().find(|topic| topic.synonym == Some(self.name) && matches!(topic.support, Support::Read))
    }

    /// Whether the admin APIs may change this broker setting here. A password would be stored in the metadata log.
    pub fn is_alterable(&self) -> bool {
        self.is_dynamic && self.kind != Kind::Password && (self.is_ignored() || self.default_of().is_some())
    }

    /// The value of this broker setting in the fields of `cfg`.
    pub fn get(&self, cfg: &BrokerConfig) -> Option<String> {
        match self.support {
            Support::Field(get, _) | Support::Flag(_, get) => get(cfg),
            _ => None,
        }
    }
}

impl Kind {
    /// Kafka's number of the type (KIP-569).
    pub fn code(self) -> i8 {
        match self {
            Kind::Boolean => 1,
            Kind::OneOf(_) | Kind::Text => 2,
            Kind::GzipLevel | Kind::Int(..) => 3,
            Kind::Short(..) => 4,
            Kind::Long(..) => 5,
            Kind::Double(..) => 6,
            Kind::List | Kind::Replicas => 7,
            Kind::Class => 8,
            Kind::Password => 9,
        }
    }

    fn check(self, value: &str) -> Result<(), String> {
        let require = |holds: bool, why: &str| if holds { Ok(()) } else { Err(why.to_owned()) };
        match self {
            Kind::Boolean => {
                require(value.to_ascii_lowercase().parse::<bool>().is_ok(), "Expected value to be either true or false")
            }
            Kind::Double(min, max) => within(value, "DOUBLE", min, max),
            Kind::GzipLevel => {
                require(matches!(value.parse::<i32>(), Ok(-1 | 1..=9)), "Value must be from 1 to 9, or -1")
            }
            Kind::Int(min, max) => within(value, "INT", min, max),
            Kind::Long(min, max) => within(value, "LONG", min, max),
            Kind::Short(min, max) => within(value, "SHORT", min, max),
            Kind::OneOf(words) => {
                require(words.contains(&value), &format!("String must be one of: {}", words.join(", ")))
            }
            Kind::Replicas => {
                let is_id = |id: &str| id.parse::<u32>().is_ok();
                let is_pair = |pair: &str| pair.split_once(':').is_some_and(|(a, b)| is_id(a) && is_id(b));
                require(value == "*" || items(value).all(is_pair), "Value must be * or a list of PARTITION:BROKER")
            }
            Kind::Class | Kind::List | Kind::Password | Kind::Text => Ok(()),
        }
    }
}

/// The items of a list.
pub fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn within<T: std::str::FromStr + PartialOrd + std::fmt::Display>(
    value: &str,
    kind: &str,
    min: T,
    max: T,
) -> Result<(), String> {
    match value.parse::<T>() {
        Ok(number) if number > max => Err(format!("Value must be no more than {max}")),
        Ok(number) if number >= min => Ok(()),
        Ok(_) => Err(format!("Value must be at least {min}")),
        Err(_) => Err(format!("Not a number of type {kind}")),
    }
}
