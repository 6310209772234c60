//! The service objectives of `[expect]`.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;
use tribunal_model::{Measure, Objective};

use crate::action::tables;
use crate::annex::{Texts, get};
use crate::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use crate::units::{quote, read_str, string_value};

/// The keys of a latency objective, with their ranks in parts per thousand.
const RANKS: [(&str, u16, &str); 6] = [
    ("p50", 500, "Limit of the median."),
    ("p90", 900, "Limit for 90% of the records."),
    ("p95", 950, "Limit for 95%."),
    ("p99", 990, "Limit for 99%."),
    ("p999", 999, "Limit for 99.9%."),
    ("max", 1_000, "Limit for all."),
];

#[derive(Clone, Debug, Default)]
pub(crate) struct Percentiles([Option<Span>; RANKS.len()]);

tables! {
    Percentiles, "a table such as { p50 = \"10ms\", p99 = \"200ms\" }", |this, v| {
        RANKS.iter().zip(&mut this.0).for_each(|((name, _, about), limit)| v.key(name, about, limit));
    };
}

/// Parts per million.
struct Share(u64);

fn parse_share(text: &str) -> Result<Share, String> {
    let percent = text.strip_suffix('%').and_then(|number| number.trim().parse::<f64>().ok());
    let percent =
        percent.filter(|percent| (0.0001..=100.0).contains(percent)).ok_or("write more than \"0%\", up to \"100%\"")?;
    Ok(Share((percent * 1e4).round() as u64))
}

string_value! {
    Share, "a share, such as \"99.9%\"", parse_share, |share: &Share| format!("{}%", share.0 as f64 / 1e4);
}

pub(crate) fn keys<V: Visitor>(v: &mut V) {
    v.annexed::<Percentiles>(
        "latency",
        "Objective: time from a send to its acknowledgement, such as { p99 = \"200ms\" }.",
    );
    v.annexed::<Percentiles>(
        "delivery_latency",
        "Objective: time from a send until each group or consumer first polls the record.",
    );
    v.annexed::<Share>(
        "availability",
        "Objective: least share of sends that are acknowledged within 0.5s, such as \"99.9%\".",
    );
    v.annexed::<Span>(
        "longest_outage",
        "Objective: longest time in which a partition acknowledges nothing while a record waits.",
    );
    v.annexed::<u32>(
        "consumer_lag",
        "Objective: most records that a group or consumer is behind, over all its partitions.",
    );
    v.annexed::<Span>("rebalance_time", "Objective: longest time in which a group's partition is between two owners.");
}

pub(crate) fn of(texts: &Texts) -> Vec<Objective> {
    let span = |key| get::<Span>(texts, "expect", key).map(Span::as_nanos);
    let percentiles = |key, measure: fn(u16) -> Measure| {
        let Percentiles(limits) = get(texts, "expect", key).unwrap_or_default();
        RANKS.iter().zip(limits).map(move |((_, rank, _), limit)| (measure(*rank), limit.map(Span::as_nanos)))
    };
    let others = [
        (Measure::Availability, get::<Share>(texts, "expect", "availability").map(|share| share.0)),
        (Measure::Outage, span("longest_outage")),
        (Measure::Lag, get::<u32>(texts, "expect", "consumer_lag").map(u64::from)),
        (Measure::Rebalance, span("rebalance_time")),
    ];
    let all = percentiles("latency", Measure::Latency)
        .chain(percentiles("delivery_latency", Measure::Delivery))
        .chain(others);
    all.filter_map(|(measure, allowed)| Some(Objective { measure, allowed: allowed? })).collect()
}
