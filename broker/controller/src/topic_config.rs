//! The settings of topics: their names, their permitted values, and the values in effect for a topic.

use core::fmt;

use tribunal_common::{BrokerConfig, CleanupPolicy, FlushPolicy, settings};
use tribunal_protocol::Str;
use tribunal_records::Compression;

use crate::{ConfigResource, MetadataImage};

/// The time that a record's timestamp stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimestampType {
    /// The time at which the producer made the record.
    CreateTime,
    /// The time at which the leader appended the record.
    LogAppendTime,
}

/// The settings in effect for a topic: its own, or else the broker's. They are parsed once, and users keep the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TopicConfig {
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election: bool,
    /// `retention.ms`, in milliseconds. `None` keeps records of any age.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`, for each partition. `None` keeps logs of any size.
    pub retention_bytes: Option<u64>,
    /// `segment.bytes`.
    pub segment_bytes: u32,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// Whether `flush.messages` is 1. [`MetadataImage::flush_intervals`] has other values.
    pub flush: FlushPolicy,
    /// `max.message.bytes`.
    pub max_message_bytes: u32,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `compression.type`. `None` keeps the producer's codec.
    pub compression: Option<Compression>,
    /// `cleanup.policy`.
    pub cleanup_policy: CleanupPolicy,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_dirty_ratio_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_lag_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
}

/// An unknown setting, or a value that is not permitted. The text is in Kafka's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidConfig(String);

impl InvalidConfig {
    pub(crate) fn new(why: String) -> InvalidConfig {
        InvalidConfig(why)
    }
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl core::error::Error for InvalidConfig {}

/// The values of `compression.type`, in Kafka's order.
const CODECS: [(&str, Option<Compression>); 6] = [
    ("uncompressed", Some(Compression::None)),
    ("zstd", Some(Compression::Zstd)),
    ("lz4", Some(Compression::Lz4)),
    ("snappy", Some(Compression::Snappy)),
    ("gzip", Some(Compression::Gzip)),
    ("producer", None),
];

/// The smallest `segment.bytes` that Kafka 4.1 accepts.
const MIN_SEGMENT_BYTES: i64 = 1 << 20;
/// The smallest `internal.segment.bytes`, which must hold a batch header.
const MIN_INTERNAL_SEGMENT_BYTES: i64 = 61;

impl TopicConfig {
    /// The settings of a topic without settings of its own.
    pub fn defaults(cfg: &BrokerConfig) -> TopicConfig {
        TopicConfig {
            min_insync_replicas: cfg.topic.min_insync_replicas,
            unclean_leader_election: cfg.topic.unclean_leader_election,
            retention_ms: cfg.log.retention_ms,
            retention_bytes: cfg.log.retention_bytes,
            segment_bytes: cfg.log.segment_bytes,
            segment_ms: cfg.log.segment_ms,
            flush: cfg.log.flush,
            max_message_bytes: cfg.log.max_message_bytes,
            timestamp_type: match cfg.given("log.message.timestamp.type") {
                Some("LogAppendTime") => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: cfg.log.timestamp_before_max_ms,
            timestamp_after_max_ms: cfg.log.timestamp_after_max_ms,
            compression: cfg.given("compression.type").and_then(|value| codec("compression.type", value).ok()?),
            cleanup_policy: cfg.log.cleanup_policy,
            min_dirty_ratio_ppm: cfg.cleaner.min_dirty_ratio_ppm,
            min_lag_ms: cfg.cleaner.min_lag_ms,
            max_lag_ms: cfg.cleaner.max_lag_ms,
            delete_retention_ms: cfg.cleaner.delete_retention_ms,
        }
    }

    /// Sets `name` to `value`. The error says in Kafka's words why that is not possible.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), InvalidConfig> {
        let number = |min, max| number(name, value, min, max);
        match name {
            "min.insync.replicas" => self.min_insync_replicas = number(1, i64::from(i32::MAX))? as i32,
            "unclean.leader.election.enable" => self.unclean_leader_election = boolean(name, value)?,
            "retention.ms" => self.retention_ms = Some(number(-1, i64::MAX)?).filter(|ms| *ms >= 0),
            "retention.bytes" => self.retention_bytes = u64::try_from(number(i64::MIN, i64::MAX)?).ok(),
            "segment.bytes" => self.segment_bytes = number(MIN_SEGMENT_BYTES, i64::from(i32::MAX))? as u32,
            // Kafka's own tests use this setting for small segments.
            "internal.segment.bytes" => {
                self.segment_bytes = number(MIN_INTERNAL_SEGMENT_BYTES, i64::from(i32::MAX))? as u32
            }
            "segment.ms" => self.segment_ms = number(1, i64::MAX)?,
            "max.message.bytes" => self.max_message_bytes = number(0, i64::from(i32::MAX))? as u32,
            "flush.messages" => {
                self.flush = match number(1, i64::MAX)? {
                    1 => FlushPolicy::EveryWrite,
                    _ => FlushPolicy::OperatingSystem,
                }
            }
            "message.timestamp.after.max.ms" => self.timestamp_after_max_ms = number(0, i64::MAX)?,
            "message.timestamp.before.max.ms" => self.timestamp_before_max_ms = number(0, i64::MAX)?,
            "message.timestamp.type" => {
                self.timestamp_type = match value {
                    "CreateTime" => TimestampType::CreateTime,
                    "LogAppendTime" => TimestampType::LogAppendTime,
                    _ => return Err(invalid(name, value, "String must be one of: CreateTime, LogAppendTime")),
                }
            }
            "cleanup.policy" => self.cleanup_policy = policy(name, value)?,
            "compression.type" => self.compression = codec(name, value)?,
            "delete.retention.ms" => self.delete_retention_ms = number(0, i64::MAX)?,
            "max.compaction.lag.ms" => self.max_lag_ms = number(1, i64::MAX)?,
            "min.compaction.lag.ms" => self.min_lag_ms = number(0, i64::MAX)?,
            "min.cleanable.dirty.ratio" => self.min_dirty_ratio_ppm = ratio(name, value)?,
            _ => {
                let unknown = || InvalidConfig(format!("Unknown topic config name: {name}"));
                settings::topic(name).ok_or_else(unknown)?.check(value).map_err(|why| invalid(name, value, &why))?;
            }
        }
        Ok(())
    }

    /// Checks the settings that depend on each other, once all are set.
    ///
    /// # Errors
    /// In Kafka's words.
    pub fn check(&self) -> Result<(), InvalidConfig> {
        if self.min_lag_ms <= self.max_lag_ms {
            return Ok(());
        }
        Err(InvalidConfig(format!(
            "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
            self.min_lag_ms, self.max_lag_ms
        )))
    }

    /// Every setting that has a field, with its value as text.
    pub fn entries(&self) -> impl Iterator<Item = (&'static str, String)> {
        let config = *self;
        settings::TOPIC.iter().filter_map(move |setting| Some((setting.name, config.text(setting.name)?)))
    }

    /// `None` if no field has the setting.
    pub(crate) fn text(&self, name: &str) -> Option<String> {
        Some(match name {
            "cleanup.policy" => self.cleanup_policy.text().to_owned(),
            "compression.type" => {
                CODECS.iter().filter(|(_, codec)| *codec == self.compression).map(|(word, _)| *word).collect()
            }
            "delete.retention.ms" => self.delete_retention_ms.to_string(),
            "max.compaction.lag.ms" => self.max_lag_ms.to_string(),
            "min.compaction.lag.ms" => self.min_lag_ms.to_string(),
            "min.cleanable.dirty.ratio" => ratio_text(self.min_dirty_ratio_ppm),
            "flush.messages" => match self.flush {
                FlushPolicy::EveryWrite => "1".to_owned(),
                FlushPolicy::OperatingSystem => i64::MAX.to_string(),
            },
            "max.message.bytes" => self.max_message_bytes.to_string(),
            "message.timestamp.after.max.ms" => self.timestamp_after_max_ms.to_string(),
            "message.timestamp.before.max.ms" => self.timestamp_before_max_ms.to_string(),
            "message.timestamp.type" => match self.timestamp_type {
                TimestampType::CreateTime => "CreateTime".to_owned(),
                TimestampType::LogAppendTime => "LogAppendTime".to_owned(),
            },
            "min.insync.replicas" => self.min_insync_replicas.to_string(),
            "retention.bytes" => self.retention_bytes.map_or("-1".to_owned(), |bytes| bytes.to_string()),
            "retention.ms" => self.retention_ms.map_or("-1".to_owned(), |ms| ms.to_string()),
            "segment.bytes" => self.segment_bytes.to_string(),
            "segment.ms" => self.segment_ms.to_string(),
            "unclean.leader.election.enable" => self.unclean_leader_election.to_string(),
            _ => return None,
        })
    }
}

impl MetadataImage {
    /// The settings in effect for the topic with this name. A value in the log that this code does not know is ignored.
    pub fn topic_config(&self, name: &Str, cfg: &BrokerConfig) -> TopicConfig {
        let mut config = self.topic_defaults(cfg);
        for (key, value) in self.config(&ConfigResource::topic(name.clone())).into_iter().flatten() {
            let _ = config.set(key, value);
        }
        config
    }
}

pub(crate) fn number(name: &str, value: &str, min: i64, max: i64) -> Result<i64, InvalidConfig> {
    let kind = if max == i64::MAX { "LONG" } else { "INT" };
    let not_a_number = |_| invalid(name, value, &format!("Not a number of type {kind}"));
    let parsed: i64 = value.trim().parse().map_err(not_a_number)?;
    if parsed < min {
        return Err(invalid(name, value, &format!("Value must be at least {min}")));
    }
    if parsed > max {
        return Err(invalid(name, value, &format!("Not a number of type {kind}")));
    }
    Ok(parsed)
}

/// Parses `cleanup.policy`. Like Kafka, the error names the first word that is not a policy.
fn policy(name: &str, value: &str) -> Result<CleanupPolicy, InvalidConfig> {
    let wrong = || value.split(',').map(str::trim).find(|word| !matches!(*word, "compact" | "delete"));
    CleanupPolicy::from_text(value)
        .ok_or_else(|| invalid(name, wrong().unwrap_or(value), "String must be one of: compact, delete"))
}

fn codec(name: &str, value: &str) -> Result<Option<Compression>, InvalidConfig> {
    let found = CODECS.iter().find(|(word, _)| *word == value.trim()).map(|(_, codec)| *codec);
    found.ok_or_else(|| {
        invalid(name, value, &format!("String must be one of: {}", CODECS.map(|(word, _)| word).join(", ")))
    })
}

/// Parses a share from 0 to 1. The result is in millionths.
fn ratio(name: &str, value: &str) -> Result<u32, InvalidConfig> {
    let parsed: f64 = value.trim().parse().map_err(|_| invalid(name, value, "Not a number of type DOUBLE"))?;
    if parsed.is_nan() || parsed < 0.0 {
        return Err(invalid(name, value, "Value must be at least 0"));
    }
    if parsed > 1.0 {
        return Err(invalid(name, value, "Value must be no more than 1"));
    }
    Ok((parsed * 1e6).round() as u32)
}

/// A share in the format of Java: `0.5`, and below a thousandth `1.0E-4`.
pub(crate) fn ratio_text(ppm: u32) -> String {
    if ppm == 0 || ppm >= 1_000 {
        let fraction = format!("{:06}", ppm % 1_000_000);
        let digits = fraction.trim_end_matches('0');
        return format!("{}.{}", ppm / 1_000_000, if digits.is_empty() { "0" } else { digits });
    }
    let digits = ppm.to_string();
    let (first, rest) = digits.split_at(1);
    let rest = rest.trim_end_matches('0');
    format!("{first}.{}E-{}", if rest.is_empty() { "0" } else { rest }, 7 - digits.len())
}

fn boolean(name: &str, value: &str) -> Result<bool, InvalidConfig> {
    match value.trim() {
        text if text.eq_ignore_ascii_case("true") => Ok(true),
        text if text.eq_ignore_ascii_case("false") => Ok(false),
        _ => Err(invalid(name, value, "Expected value to be either true or false")),
    }
}

pub(crate) fn invalid(name: &str, value: &str, why: &str) -> InvalidConfig {
    InvalidConfig(format!("Invalid value {value} for configuration {name}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reported_setting_can_be_set() {
        let config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        let mut changed =
            TopicConfig { retention_ms: None, retention_bytes: Some(1), min_insync_replicas: 3, ..config };
        changed.timestamp_type = TimestampType::LogAppendTime;
        changed.compression = Some(Compression::Lz4);
        changed.flush = FlushPolicy::EveryWrite;
        changed.unclean_leader_election = true;
        changed.cleanup_policy = CleanupPolicy::DeleteCompact;
        changed.min_dirty_ratio_ppm = 20;
        (changed.min_lag_ms, changed.max_lag_ms, changed.delete_retention_ms) = (1, 2, 3);
        for (from, mut to) in [(config, changed), (changed, config)] {
            for (name, value) in from.entries() {
                to.set(name, &value).expect("it is a value");
            }
            assert_eq!(to, from);
        }
    }

    #[test]
    fn the_table_names_what_is_implemented_and_its_defaults() {
        let mut config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        for setting in settings::TOPIC.iter().filter(|setting| !setting.is_internal) {
            let implemented = setting
                .default
                .filter(|_| matches!(setting.support, settings::Support::Read) && setting.name != "flush.ms");
            assert_eq!(config.text(setting.name).as_deref(), implemented, "{}", setting.name);
            assert_eq!(config.set(setting.name, setting.default.unwrap()), Ok(()));
            assert!(config.set(setting.name, "nonsense").is_err(), "{}", setting.name);
        }
        assert!(config.set("remote.storage.enable", "true").is_err());
    }

    /// The bounds of Kafka's `LogConfig`, inclusive. For `retention.bytes`, -1 and below mean no limit.
    const NUMBERS: [(&str, i64, i64); 13] = [
        ("delete.retention.ms", 0, i64::MAX),
        ("max.compaction.lag.ms", 1, i64::MAX),
        ("min.compaction.lag.ms", 0, i64::MAX),
        ("internal.segment.bytes", 61, i32::MAX as i64),
        ("max.message.bytes", 0, i32::MAX as i64),
        ("message.timestamp.after.max.ms", 0, i64::MAX),
        ("message.timestamp.before.max.ms", 0, i64::MAX),
        ("min.insync.replicas", 1, i32::MAX as i64),
        ("retention.bytes", i64::MIN, i64::MAX),
        ("retention.ms", -1, i64::MAX),
        ("segment.bytes", 1 << 20, i32::MAX as i64),
        ("segment.ms", 1, i64::MAX),
        ("flush.messages", 1, i64::MAX),
    ];

    #[test]
    fn every_number_has_kafkas_bounds() {
        let mut config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        for (name, min, max) in NUMBERS {
            for value in [min, max] {
                assert_eq!(config.set(name, &value.to_string()), Ok(()), "{name}={value}");
            }
            let (below, above) = (i128::from(min) - 1, i128::from(max) + 1);
            for value in [&below.to_string(), &above.to_string(), "", "many", "1.5", "0x10", "1 0"] {
                let refused = config.set(name, value).expect_err(name).to_string();
                assert!(refused.starts_with(&format!("Invalid value {value} for configuration {name}: ")), "{refused}");
            }
        }
    }

    #[test]
    fn only_booleans_ignore_case() {
        let mut config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        for (name, taken, refused) in [
            ("unclean.leader.election.enable", ["TRUE", "False"], ["yes", "1"]),
            ("message.timestamp.type", ["CreateTime", "LogAppendTime"], ["createtime", ""]),
            ("compression.type", ["producer", "uncompressed"], ["GZIP", "none"]),
        ] {
            assert!(taken.iter().all(|value| config.set(name, value).is_ok()), "{name}");
            assert!(refused.iter().all(|value| config.set(name, value).is_err()), "{name}");
        }
        assert!(config.set("no.such.setting", "1").is_err());
    }

    #[test]
    fn a_policy_is_a_list_and_a_ratio_a_share() {
        let mut config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        for (text, policy) in [
            ("compact", CleanupPolicy::Compact),
            ("compact, delete", CleanupPolicy::CompactDelete),
            ("delete,compact,delete", CleanupPolicy::DeleteCompact),
            ("", CleanupPolicy::Keep),
        ] {
            config.set("cleanup.policy", text).expect(text);
            assert_eq!(config.cleanup_policy, policy, "{text}");
        }
        let refused = config.set("cleanup.policy", "compact,keep").unwrap_err().to_string();
        assert_eq!(
            refused,
            "Invalid value keep for configuration cleanup.policy: String must be one of: compact, delete"
        );
        for text in ["Compact", "compact,", "compact;delete"] {
            assert!(config.set("cleanup.policy", text).is_err(), "{text}");
        }
        for (text, told) in [("0", "0.0"), ("1", "1.0"), ("0.01", "0.01"), ("0.0001", "1.0E-4"), ("0.000025", "2.5E-5")]
        {
            config.set("min.cleanable.dirty.ratio", text).expect(text);
            assert_eq!(config.text("min.cleanable.dirty.ratio").unwrap(), told);
        }
        for text in ["-0.1", "1.1", "NaN", "half", ""] {
            assert!(config.set("min.cleanable.dirty.ratio", text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_least_lag_is_not_above_the_greatest() {
        let mut config = TopicConfig::defaults(&BrokerConfig::new(0, vec![0]));
        (config.min_lag_ms, config.max_lag_ms) = (5, 5);
        assert_eq!(config.check(), Ok(()));
        config.max_lag_ms = 4;
        let why = "conflict topic config setting min.compaction.lag.ms (5) > max.compaction.lag.ms (4)";
        assert_eq!(config.check(), Err(InvalidConfig(why.to_owned())));
    }
}
