//! What each of Kafka's settings means in a scenario.

use tribunal_common::BrokerConfig;
use tribunal_common::settings::{self, Support, items};

use self::Form::{Is, Limit, Millis, Near, Other, Word};
use super::SettingError;
use crate::nearest::nearest;
use crate::syntax::units::{LONGEST, quote};

/// The kind of table that has settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// `[cluster]`.
    Broker,
    /// `[[topic]]`.
    Topic,
    /// A producer workload.
    Producer,
    /// A consumer workload.
    Consumer,
    /// A group or listener workload.
    Group,
    /// A group that commits in transactions.
    Pipeline,
}

pub(super) enum Meaning {
    /// This key has this value, in TOML.
    Key(&'static str, String),
    /// The key has only an approximate value, or none for no limit. So the setting also reaches the broker by its name.
    Inexact(&'static str, Option<String>),
    /// It has no key, and reaches the broker or client by its name.
    Passed,
    /// It means what a missing key means, or is only a default of other tables.
    Implied,
    /// Only real brokers may have it.
    Unsimulated,
    /// No world has it, or its value must not be kept.
    Ignored,
    Unknown,
}

/// How Kafka's value becomes that of a key.
#[derive(Clone, Copy)]
enum Form {
    /// A number or a boolean.
    Is,
    /// A number, which is negative or huge for no limit.
    Limit,
    /// A duration in units of so many milliseconds.
    Millis(u64),
    Word,
    /// The function returns the nearest value that the key can have, and whether that is exact.
    Near(fn(&str) -> Option<(String, bool)>),
    /// The function returns none for a value that means the key's default.
    Other(fn(&str) -> Option<String>),
}

type Row = (&'static str, &'static str, Form);

const MS: Form = Millis(1);
const FLUSH: Form = Near(|messages| {
    let messages: i64 = messages.parse().ok()?;
    Some((quote(if messages == 1 { "every-write" } else { "never" }), messages == 1 || messages == i64::MAX))
});
/// A simulated segment has at most 1 GiB, which is more than a run can fill.
const SEGMENT: Form = Near(|bytes| at_most(bytes, 1 << 30));

fn at_most(number: &str, most: u64) -> Option<(String, bool)> {
    number.parse::<u64>().ok().map(|number| (number.min(most).to_string(), number <= most))
}

const BROKER: &[Row] = &[
    (
        "auto.leader.rebalance.enable",
        "leader_rebalance",
        Other(|on| on.eq_ignore_ascii_case("false").then(|| quote("never"))),
    ),
    ("broker.heartbeat.interval.ms", "heartbeat_interval", MS),
    ("broker.session.timeout.ms", "session_timeout", MS),
    ("controller.quorum.election.timeout.ms", "election_timeout", MS),
    ("controller.quorum.fetch.timeout.ms", "fetch_timeout", MS),
    ("controller.quorum.request.timeout.ms", "request_timeout", MS),
    ("group.initial.rebalance.delay.ms", "rebalance_delay", MS),
    ("leader.imbalance.check.interval.seconds", "leader_rebalance", Millis(1_000)),
    ("log.cleaner.backoff.ms", "cleaner_backoff", MS),
    ("log.flush.interval.messages", "flush", FLUSH),
    ("log.retention.check.interval.ms", "retention_check", MS),
    ("log.segment.bytes", "segment_bytes", SEGMENT),
    ("min.insync.replicas", "offsets_min_insync", Is),
    ("offsets.retention.minutes", "offsets_retention", Millis(60_000)),
    ("offsets.topic.num.partitions", "offsets_partitions", Is),
    ("offsets.topic.segment.bytes", "offsets_segment_bytes", SEGMENT),
    ("replica.fetch.wait.max.ms", "replica_fetch_wait", MS),
    ("replica.lag.time.max.ms", "replica_lag", MS),
    ("transaction.partition.verification.enable", "verify_transactions", Is),
    ("transaction.version", "transaction_version", Is),
];

/// Only a run that predicts Kafka applies these. The plans of earlier releases have them without an effect.
pub(crate) const BROKER_PREDICTED: &str = "controlled.shutdown.enable fetch.max.bytes replica.fetch.min.bytes \
    replica.fetch.response.max.bytes request.timeout.ms";
/// The timeouts of a new connection, which both brokers and clients have.
pub(crate) const CONNECT_TIMEOUTS: &str = "socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms";

const BROKER_PASSED: &str = "controller.quorum.retry.backoff.ms group.consumer.assignors group.consumer.max.size \
    group.consumer.migration.policy group.max.session.timeout.ms group.max.size group.min.session.timeout.ms \
    log.cleaner.dedupe.buffer.size log.flush.start.offset.checkpoint.interval.ms log.index.interval.bytes \
    log.segment.delete.delay.ms offset.metadata.max.bytes offsets.commit.timeout.ms offsets.retention.check.interval.ms \
    offsets.topic.replication.factor producer.id.expiration.check.interval.ms producer.id.expiration.ms replica.fetch.backoff.ms \
    replica.fetch.max.bytes replica.high.watermark.checkpoint.interval.ms replica.socket.timeout.ms \
    transaction.abort.timed.out.transaction.cleanup.interval.ms transaction.max.timeout.ms \
    transaction.remove.expired.transaction.cleanup.interval.ms transaction.state.log.min.isr \
    transaction.state.log.num.partitions transaction.state.log.replication.factor transaction.state.log.segment.bytes \
    transactional.id.expiration.ms";

const TOPIC: &[Row] = &[
    ("cleanup.policy", "cleanup", Word),
    ("default.replication.factor", "replication", Is),
    ("delete.retention.ms", "delete_retention_ms", Near(|millis| at_most(millis, LONGEST.as_millis()))),
    ("flush.messages", "flush", FLUSH),
    ("internal.segment.bytes", "segment_bytes", Is),
    ("max.compaction.lag.ms", "max_compaction_lag_ms", Limit),
    ("max.message.bytes", "max_message_bytes", Is),
    ("message.timestamp.type", "log_append_time", Other(|kind| Some((kind == "LogAppendTime").to_string()))),
    (
        "min.cleanable.dirty.ratio",
        "min_dirty_percent",
        Near(|ratio| {
            let ratio: f64 = ratio.parse().ok()?;
            let percent = (ratio * 100.0).round();
            Some((percent.to_string(), percent / 100.0 == ratio))
        }),
    ),
    ("min.compaction.lag.ms", "min_compaction_lag_ms", Is),
    ("min.insync.replicas", "min_insync", Is),
    ("num.partitions", "partitions", Is),
    ("retention.bytes", "retention_bytes", Limit),
    ("retention.ms", "retention_ms", Limit),
    ("segment.bytes", "segment_bytes", SEGMENT),
    ("segment.ms", "segment_ms", Limit),
    ("unclean.leader.election.enable", "unclean_election", Is),
];

const CLIENT: &[Row] =
    &[("metadata.max.age.ms", "metadata_max_age", MS), ("request.timeout.ms", "request_timeout", MS)];
const WRITER: &[Row] =
    &[("compression.type", "compression", Word), ("transaction.timeout.ms", "transaction_timeout", MS)];

const PRODUCER: &[Row] = &[
    ("acks", "acks", Word),
    ("batch.size", "batch_size", Is),
    ("delivery.timeout.ms", "delivery_timeout", MS),
    ("enable.idempotence", "idempotent", Is),
    ("linger.ms", "linger", MS),
    ("max.in.flight.requests.per.connection", "max_in_flight", Is),
    ("max.request.size", "max_request_size", Is),
    ("retries", "retries", Is),
    ("retry.backoff.ms", "retry_backoff", MS),
    ("transactional.id", "transactional_id", Other(|id| Some(quote(id)))),
];

const READER: &[Row] = &[
    ("auto.offset.reset", "from", Word),
    ("fetch.max.wait.ms", "fetch_max_wait", MS),
    ("isolation.level", "isolation", Word),
    ("max.poll.records", "max_poll_records", Is),
];

const CONSUMER: &[Row] =
    &[("fetch.min.bytes", "fetch_min_bytes", Is), ("max.partition.fetch.bytes", "max_partition_fetch_bytes", Is)];

const GROUP: &[Row] = &[
    ("auto.commit.interval.ms", "commit_interval", MS),
    (
        "enable.auto.commit",
        "commit",
        Other(|on| Some(on.to_lowercase().parse().map_or(quote(on), |on| quote(if on { "auto" } else { "after" })))),
    ),
    ("group.instance.id", "static", Other(|id| Some((!id.is_empty()).to_string()))),
    ("group.protocol", "protocol", Word),
    ("group.remote.assignor", "assignor", Word),
    ("heartbeat.interval.ms", "heartbeat_interval", MS),
    ("max.poll.interval.ms", "max_poll_interval", MS),
    ("partition.assignment.strategy", "assignor", Other(assignor)),
    ("session.timeout.ms", "session_timeout", MS),
];

const CLIENT_PASSED: &str = "reconnect.backoff.max.ms reconnect.backoff.ms retry.backoff.max.ms retry.backoff.ms";
const PRODUCER_PASSED: &str = "batch.size buffer.memory delivery.timeout.ms linger.ms max.block.ms";
const READER_PASSED: &str = "fetch.max.bytes fetch.min.bytes max.partition.fetch.bytes";

/// How the names of client settings without an effect begin.
pub(crate) const CLIENT_IGNORED: &str = "allow.auto. auto.include. basic.auth. bootstrap. check.crcs client. compression. config.providers \
    connections. default.api. enable.metrics. exclude.internal. group.id interceptor. key. metadata.max.idle. metadata.recovery. \
    metric partitioner. receive.buffer. sasl. schema.registry. security. send.buffer. socket. ssl. value.";

/// The first strategy of a list, by Java's or librdkafka's name. A consumer rebalances cooperatively only if every strategy
/// can, so in a mixed list the cooperative one assigns as the eager `sticky` does.
fn assignor(list: &str) -> Option<String> {
    const COOPERATIVE: &str = "cooperative-sticky";
    let mut names = items(list).map(|class| {
        let name = class.rsplit('.').next().unwrap_or(class).trim_end_matches("Assignor").to_lowercase();
        name.replace("roundrobin", "round-robin").replace("cooperativesticky", COOPERATIVE)
    });
    let first = names.next()?;
    Some(quote(if first == COOPERATIVE && names.any(|name| name != COOPERATIVE) { "sticky" } else { &first }))
}

/// Whether a text may be shown as the name of a setting. A stray line of a file may be part of a secret.
pub fn is_name(text: &str) -> bool {
    let Some((first, _)) = text.split_once('.') else {
        return settings::broker(text).or(settings::topic(text)).is_some();
    };
    let known = [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Pipeline].into_iter().flat_map(Scope::names);
    let mut known = known.chain(CLIENT_IGNORED.split(' ')).chain(["zookeeper", "confluent", "super"]);
    text.len() < 100
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c))
        && known.any(|name| name.split('.').next() == Some(first))
}

/// Whether some kind of workload has a setting.
pub(super) fn is_of_clients(name: &str) -> bool {
    [Scope::Producer, Scope::Pipeline].into_iter().flat_map(Scope::names).any(|known| known == name)
}

/// Whether a broker setting decides how topics behave that do not say.
pub(super) fn is_topic_default(name: &str) -> bool {
    name == "log.flush.scheduler.interval.ms"
        || of_topics(name, "1").is_some()
        || settings::broker(name).is_some_and(|known| known.default_of().is_some())
}

/// The topic setting with a key of which a broker setting is the default.
pub fn of_topics(name: &str, value: &str) -> Option<(String, String)> {
    let scaled = |name: &str, unit: i64| {
        Some((name.to_owned(), value.parse::<i64>().ok()?.saturating_mul(unit).max(-1).to_string()))
    };
    match name {
        "log.retention.hours" => scaled("retention.ms", 3_600_000),
        "log.retention.minutes" => scaled("retention.ms", 60_000),
        "log.roll.hours" => scaled("segment.ms", 3_600_000),
        "num.partitions" | "default.replication.factor" => scaled(name, 1),
        "log.retention.ms" => scaled("retention.ms", 1),
        // A topic takes it from the key of the cluster.
        "log.segment.bytes" => None,
        _ => {
            let (own, ..) =
                TOPIC.iter().find(|(own, ..)| settings::topic(own).is_some_and(|known| known.synonym == Some(name)))?;
            Some(((*own).to_owned(), value.to_owned()))
        }
    }
}

/// The client setting that a broker setting replaces under the consumer protocol.
pub(super) fn of_members(name: &str, value: &str) -> Option<(String, String)> {
    let own = name
        .strip_prefix("group.consumer.")
        .filter(|own| ["session.timeout.ms", "heartbeat.interval.ms"].contains(own))?;
    Some((own.to_owned(), value.to_owned()))
}

impl Scope {
    /// The settings that have keys, and the lists of those that are passed on.
    fn tables(self) -> (&'static [&'static [Row]], &'static [&'static str]) {
        match self {
            Scope::Broker => (&[BROKER], &[BROKER_PASSED, BROKER_PREDICTED, CONNECT_TIMEOUTS]),
            Scope::Topic => (&[TOPIC], &[]),
            Scope::Producer => (&[CLIENT, PRODUCER, WRITER], &[CLIENT_PASSED, CONNECT_TIMEOUTS, PRODUCER_PASSED]),
            Scope::Consumer => (&[CLIENT, READER, CONSUMER], &[CLIENT_PASSED, CONNECT_TIMEOUTS, READER_PASSED]),
            Scope::Group => (&[CLIENT, READER, GROUP], &[CLIENT_PASSED, CONNECT_TIMEOUTS, READER_PASSED]),
            Scope::Pipeline => {
                (&[CLIENT, READER, GROUP, WRITER], &[CLIENT_PASSED, CONNECT_TIMEOUTS, READER_PASSED, PRODUCER_PASSED])
            }
        }
    }

    fn rows(self) -> impl Iterator<Item = &'static Row> {
        self.tables().0.iter().copied().flatten()
    }

    /// The settings that reach brokers or clients by their names.
    pub fn passed(self) -> impl Iterator<Item = &'static str> {
        self.tables().1.iter().flat_map(|names| names.split(' '))
    }

    /// Each setting that has an effect, with its key if it has one.
    pub fn keys(self) -> impl Iterator<Item = (&'static str, Option<&'static str>)> {
        let passed = self.passed().filter(move |name| self.rows().all(|row| row.0 != *name));
        self.rows().map(|row| (row.0, Some(row.1))).chain(passed.map(|name| (name, None)))
    }

    fn of_kafka(self) -> &'static [settings::Setting] {
        match self {
            Scope::Broker => settings::BROKER,
            Scope::Topic => settings::TOPIC,
            _ => &[],
        }
    }

    pub(crate) fn known(self, name: &str) -> Option<&'static settings::Setting> {
        self.of_kafka().iter().find(|known| known.name == name)
    }

    fn names(self) -> impl Iterator<Item = &'static str> {
        self.rows().map(|row| row.0).chain(self.passed()).chain(self.of_kafka().iter().map(|known| known.name))
    }

    /// The error for a name that is no setting of this scope.
    pub(super) fn unknown(self, name: &str) -> SettingError {
        SettingError::Unknown { near: nearest(name, self.names()) }
    }

    /// Whether a setting has an effect in the simulator. The error says what is wrong with its value.
    pub fn uses(self, name: &str, value: &str) -> Result<bool, SettingError> {
        Ok(!matches!(self.meaning(name, value)?, Meaning::Ignored | Meaning::Unknown | Meaning::Unsimulated))
    }

    /// Checks a value that a fault gives to a setting of real brokers.
    pub(crate) fn check_altered(self, name: &str, value: &str) -> Result<&'static settings::Setting, SettingError> {
        let known = self.known(name).ok_or_else(|| self.unknown(name))?;
        if self.is_portable(known, value) {
            return Ok(known);
        }
        known.check(value).map_err(SettingError::RefusedByBroker)?;
        Err(SettingError::NotPortable)
    }

    /// The key that a setting becomes.
    pub(super) fn key(self, name: &str) -> Option<&'static str> {
        self.rows().find(|row| row.0 == name).map(|row| row.1)
    }

    /// Whether a value can go into a plan, and from there to a real broker.
    fn is_portable(self, known: &settings::Setting, value: &str) -> bool {
        let is_valid = match known.support {
            Support::DefaultOnly(_) if self == Scope::Broker => value.to_lowercase().parse::<bool>().is_ok(),
            _ => known.check(value).is_ok() && fits_field(known, value),
        };
        is_valid
            && value.len() <= crate::syntax::setting_table::MAX_LENGTH
            && !(settings::is_of_deployment(known.name) || known.may_be_secret(value) || known.needs_plugin(value))
    }

    pub(super) fn meaning(self, name: &str, value: &str) -> Result<Meaning, SettingError> {
        if self == Scope::Producer
            && let Some(partitioner) = super::client_files::partitioner(name, value)
        {
            return Ok(Meaning::Key("partitioner", quote(partitioner)));
        }
        let (row, known) = (self.rows().find(|row| row.0 == name), self.known(name));
        let is_passed = self.passed().any(|passed| passed == name);
        let is_of_tables = match self {
            Scope::Broker => is_topic_default(name) || of_members(name, "1").is_some(),
            _ => known.is_some_and(|known| matches!(known.support, Support::Read)),
        };
        if row.is_none() && !is_passed && !is_of_tables {
            let is_rack = name == crate::syntax::setting_table::CLIENT_RACK
                && matches!(self, Scope::Consumer | Scope::Group | Scope::Pipeline)
                && crate::target::rack_name(value)
                && value.len() <= crate::syntax::setting_table::MAX_LENGTH;
            if is_rack || known.is_some_and(|known| self.is_portable(known, value)) {
                return Ok(Meaning::Unsimulated);
            }
            let is_known = known.is_some()
                || self.of_kafka().is_empty() && CLIENT_IGNORED.split(' ').any(|start| name.starts_with(start));
            return Ok(if is_known { Meaning::Ignored } else { Meaning::Unknown });
        }
        if value.len() > crate::syntax::setting_table::MAX_LENGTH {
            return Err(SettingError::TooLong);
        }
        known.map_or(Ok(()), |known| known.check(value)).map_err(SettingError::RefusedByBroker)?;
        let number = || value.parse::<u64>().map_err(|_| SettingError::NotANumber);
        let Some(&(_, key, form)) = row else {
            match known.map(|known| known.support) {
                _ if !is_passed && known.is_some_and(|known| fits_field(known, value)) => return Ok(Meaning::Passed),
                _ if !is_passed => return Ok(Meaning::Implied),
                Some(Support::Field(_, set)) => set(&mut BrokerConfig::new(1, vec![1]), value)
                    .map_err(|why| SettingError::RefusedByBroker(why.into()))?,
                _ if number()? > MOST => return Err(SettingError::Above(MOST)),
                _ => {}
            }
            // A timer of zero would fire for ever without time passing.
            let is_period = name.contains("interval.ms") || name.contains("backoff");
            return if is_period && number()? == 0 { Err(SettingError::ZeroPeriod) } else { Ok(Meaning::Passed) };
        };
        let text = match form {
            Is => Some(value.to_lowercase()),
            Limit if number().is_ok_and(|number| number <= MOST) => Some(number()?.to_string()),
            Limit => return Ok(Meaning::Inexact(key, None)),
            Near(convert) => match convert(value) {
                Some((text, false)) => return Ok(Meaning::Inexact(key, Some(text))),
                exact => exact.map(|(text, _)| text),
            },
            Millis(unit) => Some(format!("\"{}ms\"", number()?.saturating_mul(unit).min(LONGEST.as_millis()))),
            Word => Some(quote(&value.to_lowercase().replace('_', "-").replace(' ', ""))),
            Other(convert) => convert(value),
        };
        Ok(text.map_or(Meaning::Implied, |text| Meaning::Key(key, text)))
    }
}

fn fits_field(known: &settings::Setting, value: &str) -> bool {
    !matches!(known.support, Support::Field(_, set) if set(&mut BrokerConfig::new(1, vec![1]), value).is_err())
}

/// More milliseconds or bytes than any run reaches, and few enough to count in nanoseconds.
const MOST: u64 = 1 << 40;

pub(crate) fn is_connect_timeout(name: &str) -> bool {
    CONNECT_TIMEOUTS.split(' ').any(|known| known == name)
}
