//! The service objectives of `[expect]`.

use tribunal_contract::Span;
use tribunal_model::{Focus, Measure, Objective, PROMPT};

use crate::syntax::keys::{Keys, Visitor, tables};
use crate::syntax::units::string_value;

/// The objectives of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Objectives {
    /// The limits of all topics and readers together.
    pub cluster: Limits,
    /// The limits of single topics and groups.
    pub parts: Vec<PartLimits>,
    /// The time within which a send counts as available. None is 0.5 s.
    pub available_within: Option<Span>,
}

/// `{ topic = "orders", availability = "99.9%" }`
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PartLimits {
    /// The topic whose writers and readers are measured. None is all topics.
    pub topic: Option<String>,
    /// The group that is measured. None is all clients.
    pub group: Option<String>,
    /// Their limits.
    pub limits: Limits,
}

/// The limits that a cluster, a topic or a group must keep. None sets no limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Limits {
    /// The time from a send to its acknowledgement.
    pub latency: Option<Percentiles>,
    /// The time from a send until each reader first polls the record.
    pub delivery_latency: Option<Percentiles>,
    /// The least share of sends that are acknowledged promptly.
    pub availability: Option<Share>,
    /// The longest time in which a partition acknowledges nothing while a record waits.
    pub longest_outage: Option<Span>,
    /// The longest time in which a reader gets nothing from a partition although a record has been sent to it.
    pub consumer_stall: Option<Span>,
    /// The most records that a reader is behind.
    pub consumer_lag: Option<u32>,
    /// The longest time in which a group's partition is between two owners.
    pub rebalance_time: Option<Span>,
}

/// The keys of a latency objective, with their ranks in parts per thousand.
const RANKS: [(&str, u16, &str); 6] = [
    ("p50", 500, "Limit of the median."),
    ("p90", 900, "Limit for 90% of the records."),
    ("p95", 950, "Limit for 95%."),
    ("p99", 990, "Limit for 99%."),
    ("p999", 999, "Limit for 99.9%."),
    ("max", 1_000, "Limit for all."),
];

/// The limits of a latency, by percentile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Percentiles([Option<Span>; RANKS.len()]);

tables! {
    Percentiles, "a table such as { p50 = \"10ms\", p99 = \"200ms\" }", |this, v| {
        RANKS.iter().zip(&mut this.0).for_each(|((name, _, about), limit)| v.key(name, about, limit));
    };
    PartLimits, "a table such as { topic = \"orders\", availability = \"99.9%\" }", |this, v| {
        v.key("topic", "The topic whose sends and readers are measured.", &mut this.topic);
        v.key("group", "Or the group that is measured. With `topic`, only what it reads of that topic counts.", &mut this.group);
        this.limits.keys(v);
    };
}

/// Parts per million.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Share(pub u64);

fn parse_share(text: &str) -> Result<Share, ShareError> {
    let percent = text.strip_suffix('%').and_then(|number| number.trim().parse::<f64>().ok());
    let percent = percent.filter(|percent| (0.0001..=100.0).contains(percent)).ok_or(ShareError)?;
    Ok(Share((percent * 1e4).round() as u64))
}

string_value! {
    Share, "a share, such as \"99.9%\"", parse_share, |share: &Share| format!("{}%", share.0 as f64 / 1e4);
}

impl Keys for Objectives {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        self.cluster.keys(v);
        v.key(
            "available_within",
            "Time within which a send must be acknowledged to count as available, in objectives, figures and charts; 0.5s if left out.",
            &mut self.available_within,
        );
        // Plans list every key, and one without such objectives must stay as it is.
        let mut parts = (!self.parts.is_empty()).then(|| std::mem::take(&mut self.parts));
        v.key("objectives", "Objectives of single topics and groups, each with the keys above.", &mut parts);
        self.parts = parts.unwrap_or_default();
    }
}

impl Keys for Limits {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "latency",
            "Objective: time from a send to its acknowledgement, such as { p99 = \"200ms\" }.",
            &mut self.latency,
        );
        v.key(
            "delivery_latency",
            "Objective: time from a send until each group or consumer first polls the record.",
            &mut self.delivery_latency,
        );
        v.key(
            "availability",
            "Objective: least share of sends that are acknowledged within `available_within`, such as \"99.9%\".",
            &mut self.availability,
        );
        v.key(
            "longest_outage",
            "Objective: longest time in which a partition acknowledges nothing while a record waits.",
            &mut self.longest_outage,
        );
        v.key(
            "consumer_stall",
            "Objective: longest time in which a group or consumer gets nothing from a partition although a record has been sent to it.",
            &mut self.consumer_stall,
        );
        v.key(
            "consumer_lag",
            "Objective: most records that a group or consumer is behind, over all its partitions.",
            &mut self.consumer_lag,
        );
        v.key(
            "rebalance_time",
            "Objective: longest time in which a group's partition is between two owners.",
            &mut self.rebalance_time,
        );
    }
}

impl Objectives {
    /// Every limit that is set.
    pub fn all(&self) -> Vec<Objective> {
        let mut all = self.cluster.objectives(&Focus::default());
        for PartLimits { topic, group, limits } in &self.parts {
            let focus = Focus { topic: topic.as_deref().map(Into::into), group: group.as_deref().map(Into::into) };
            all.extend(limits.objectives(&focus));
        }
        all
    }

    /// The time within which a send counts as available.
    pub fn available_within(&self) -> Span {
        self.available_within.unwrap_or(PROMPT)
    }

    /// Takes away some limits, from the cluster and from each topic and group.
    pub fn remove_limits(&mut self, remove: impl Fn(&mut Limits)) {
        remove(&mut self.cluster);
        self.parts.iter_mut().for_each(|part| remove(&mut part.limits));
        self.parts.retain(|part| part.limits != Limits::default());
    }
}

impl Limits {
    /// An objective for each limit that is set.
    fn objectives(&self, focus: &Focus) -> Vec<Objective> {
        let percentiles = |limits: Option<Percentiles>, measure: fn(u16) -> Measure| {
            let Percentiles(limits) = limits.unwrap_or_default();
            RANKS.iter().zip(limits).map(move |((_, rank, _), limit)| (measure(*rank), limit.map(Span::as_nanos)))
        };
        let others = [
            (Measure::Availability, self.availability.map(|share| share.0)),
            (Measure::Outage, self.longest_outage.map(Span::as_nanos)),
            (Measure::Stall, self.consumer_stall.map(Span::as_nanos)),
            (Measure::Lag, self.consumer_lag.map(u64::from)),
            (Measure::Rebalance, self.rebalance_time.map(Span::as_nanos)),
        ];
        let all = percentiles(self.latency, Measure::Latency)
            .chain(percentiles(self.delivery_latency, Measure::Delivery))
            .chain(others);
        all.filter_map(|(measure, allowed)| Some(Objective { measure, allowed: allowed?, focus: focus.clone() }))
            .collect()
    }
}

/// A text that is no percentage in the allowed range.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write more than \"0%\", up to \"100%\"")]
struct ShareError;
