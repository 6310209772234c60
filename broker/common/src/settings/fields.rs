//! Conversions between the text of a setting and the fields of [`BrokerConfig`]. The text has passed its type's check.

use tribunal_contract::Span;

use super::{Support, items};
use crate::{BrokerConfig, CleanupPolicy, FlushPolicy, MigrationPolicy, ServerAssignor};

type Parsed<T> = Result<T, &'static str>;

/// A field in the unit of its setting.
pub(super) trait Value: Sized {
    fn read(text: &str) -> Parsed<Self>;
    fn show(&self) -> String;
}

macro_rules! field {
    ($($path:ident).+) => {
        super::Support::Field(
            |cfg| Some(super::fields::Value::show(&cfg.$($path).+)),
            |cfg, text| super::fields::Value::read(text).map(|value| cfg.$($path).+ = value),
        )
    };
}
pub(super) use field;

macro_rules! plain {
    ($($Type:ty),*) => {$(
        impl Value for $Type {
            fn read(text: &str) -> Parsed<Self> {
                text.to_ascii_lowercase().parse().map_err(|_| "it is out of range")
            }

            fn show(&self) -> String {
                self.to_string()
            }
        }
    )*};
}
plain!(bool, f64, i16, i32, i64, u32, u64, usize);

impl Value for Span {
    fn read(text: &str) -> Parsed<Self> {
        u64::read(text).map(Span::from_millis)
    }

    fn show(&self) -> String {
        self.as_millis().to_string()
    }
}

/// A limit. Any negative number means none.
impl Value for Option<u64> {
    fn read(text: &str) -> Parsed<Self> {
        i64::read(text).map(|limit| limit.try_into().ok())
    }

    fn show(&self) -> String {
        self.map_or("-1".to_owned(), |limit| limit.to_string())
    }
}

impl Value for CleanupPolicy {
    fn read(text: &str) -> Parsed<Self> {
        CleanupPolicy::from_text(text).ok_or("it is a list of compact and delete")
    }

    fn show(&self) -> String {
        self.text().to_owned()
    }
}

impl Value for MigrationPolicy {
    fn read(text: &str) -> Parsed<Self> {
        let found = MigrationPolicy::ALL.iter().find(|policy| policy.name().eq_ignore_ascii_case(text));
        found.copied().ok_or("it is bidirectional, upgrade, downgrade or disabled")
    }

    fn show(&self) -> String {
        self.name().to_owned()
    }
}

/// Assignors by their names, or by those of Kafka's classes.
impl Value for Vec<ServerAssignor> {
    fn read(text: &str) -> Parsed<Self> {
        let one = |name: &str| {
            let class = name.strip_prefix("org.apache.kafka.coordinator.group.assignor.");
            let name = class.and_then(|class| class.strip_suffix("Assignor")).unwrap_or(name);
            ServerAssignor::from_name(&name.to_ascii_lowercase())
        };
        let all: Option<Self> = items(text).map(one).collect();
        all.filter(|all| !all.is_empty()).ok_or("it is a list of uniform and range")
    }

    fn show(&self) -> String {
        self.iter().map(|assignor| assignor.name()).collect::<Vec<_>>().join(",")
    }
}

pub(super) const DIRTY_RATIO: Support = Support::Field(
    |cfg| Some(format!("{:?}", f64::from(cfg.cleaner.min_dirty_ratio_ppm) / 1e6)),
    |cfg, text| f64::read(text).map(|ratio| cfg.cleaner.min_dirty_ratio_ppm = (ratio * 1e6).round() as u32),
);

/// The field says whether it is 1. Other values are read by name.
pub(super) const FLUSH_MESSAGES: Support = Support::Field(
    |cfg| match cfg.log.flush {
        FlushPolicy::EveryWrite => Some("1".to_owned()),
        FlushPolicy::OperatingSystem => {
            Some(cfg.given("log.flush.interval.messages").map_or(i64::MAX.to_string(), str::to_owned))
        }
    },
    |cfg, text| {
        cfg.log.flush = if i64::read(text)? == 1 { FlushPolicy::EveryWrite } else { FlushPolicy::OperatingSystem };
        Ok(())
    },
);

pub(super) const OFFSETS_MINUTES: Support = Support::Field(
    |cfg| Some((cfg.groups.offsets_retention_ms / 60_000).to_string()),
    |cfg, text| i64::read(text).map(|minutes| cfg.groups.offsets_retention_ms = minutes * 60_000),
);

/// In Kafka 4.1, too, naming `share` or `streams` does not switch those groups on.
pub(super) const PROTOCOLS: Support = Support::Field(
    |cfg| Some((if cfg.groups.consumer.enabled { "classic,consumer" } else { "classic" }).to_owned()),
    |cfg, text| {
        let text = text.to_ascii_lowercase();
        let names: Vec<&str> = items(&text).collect();
        if !names.contains(&"classic")
            || !names.iter().all(|name| matches!(*name, "classic" | "consumer" | "share" | "streams"))
        {
            return Err("it is a list of classic and any of consumer, share and streams");
        }
        cfg.groups.consumer.enabled = names.contains(&"consumer");
        Ok(())
    },
);

pub(super) const REBALANCES: Support = Support::Field(
    |cfg| Some((cfg.rebalance_interval > Span::ZERO).to_string()),
    |cfg, text| {
        if !bool::read(text)? {
            cfg.rebalance_interval = Span::ZERO;
        } else if cfg.rebalance_interval == Span::ZERO {
            cfg.rebalance_interval = BrokerConfig::new(0, Vec::new()).rebalance_interval;
        }
        Ok(())
    },
);

pub(super) const REBALANCE_SECONDS: Support = Support::Field(
    |cfg| (cfg.rebalance_interval > Span::ZERO).then(|| cfg.rebalance_interval.as_millis().div_ceil(1_000).to_string()),
    |cfg, text| u64::read(text).map(|seconds| cfg.rebalance_interval = Span::from_secs(seconds)),
);

pub(super) const ROLL_HOURS: Support =
    Support::Field(|_| None, |cfg, text| i64::read(text).map(|hours| cfg.log.segment_ms = hours * 3_600_000));

pub(super) const fn retention<const UNIT_MS: i64>() -> Support {
    Support::Field(
        |cfg| (UNIT_MS == 1).then(|| cfg.log.retention_ms.unwrap_or(-1).to_string()),
        |cfg, text| {
            let time =
                i64::read(text).ok().filter(|time| *time != 0).ok_or("it is -1 for no limit, or a number from 1")?;
            cfg.log.retention_ms = (time > 0).then(|| time.saturating_mul(UNIT_MS));
            Ok(())
        },
    )
}

pub(super) fn listener(cfg: &BrokerConfig) -> Option<String> {
    let (host, port) = &cfg.advertised;
    Some(if host.contains(':') { format!("PLAINTEXT://[{host}]:{port}") } else { format!("PLAINTEXT://{host}:{port}") })
}

pub(super) fn node_id(cfg: &BrokerConfig) -> Option<String> {
    Some(cfg.node_id.to_string())
}
