//! The key figures of a run, and of several seeds.

use serde::{Deserialize, Serialize};
use tribunal_contract::StableSort;

use crate::thousands;
use crate::words::{count, duration, percent};

/// What the clients of a run's workload experienced. Times are seconds since the workload's zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyFigures {
    /// The records that their producer reported as written.
    pub acknowledged: u64,
    /// Those of them that are missing at the end. `None` if the run did not finish its final reads.
    pub lost: Option<u64>,
    /// The surplus copies of records in the final logs. `None` as for `lost`.
    pub duplicated: Option<u64>,
    /// The records that are in the log behind one that their producer has sent later, or that a service has passed on behind a later
    /// one of their key.
    #[serde(skip_serializing_if = "is_zero")]
    pub reordered: u64,
    /// The failed sends whose records are in the log all the same.
    #[serde(skip_serializing_if = "is_zero")]
    pub failed_but_written: u64,
    /// The share of the sends that were acknowledged within 0.5 s, from 0 to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<f64>,
    /// The records that a group or consumer polled more than once, added over all of them.
    pub redelivered: u64,
    /// The acknowledged records that a group or consumer went past without processing them, added over all of them. `None` if the
    /// run has followed no reader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<u64>,
    /// The sends that ended with an error.
    pub failed: u64,
    /// The longest time in which a partition acknowledged nothing while a record waited.
    pub write_outage: Option<Outage>,
    /// The longest time in which a group or consumer got nothing from a partition although a record had been sent to it.
    pub consumer_stall: Option<Outage>,
    /// The most records that a group or consumer had yet to poll, of those written since it began.
    pub peak_lag: Option<u64>,
    /// The median time from a send to its outcome.
    pub send_p50_s: Option<f64>,
    /// Its 99th percentile.
    pub send_p99_s: Option<f64>,
    /// The records that were due, and that a blocked producer never sent.
    #[serde(skip_serializing_if = "is_zero")]
    pub unsent: u64,
    /// The clients that could not go on, so that their application had to replace them.
    #[serde(skip_serializing_if = "is_zero")]
    pub replaced_clients: u64,
    /// The longest call in which an application waited for its client, if it took more than 0.5 s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_call: Option<BlockedCall>,
    /// The topics that no longer exist, although nobody has deleted them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vanished_topics: Vec<String>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A call in which an application waited for its client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BlockedCall {
    /// The client's name.
    pub client: String,
    /// The call, such as `commit_transaction`.
    pub call: String,
    /// When it began.
    pub start_s: f64,
    /// How long it took.
    pub length_s: f64,
}

/// A time in which a partition did not serve a client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outage {
    /// The partition's topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The brokers that hold it at the end of the run.
    pub replicas: Vec<u32>,
    /// When it began.
    pub start_s: f64,
    /// How long it took.
    pub length_s: f64,
}

/// A key figure. Less is better, except for a share.
pub(crate) struct Figure {
    /// Its name in JSON.
    key: &'static str,
    pub(crate) name: &'static str,
    of: fn(&KeyFigures) -> Option<f64>,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    /// What became of records.
    Records,
    /// A count that is shown only if it is not zero.
    Rare,
    Seconds,
    Lag,
    /// A part of 1, of which more is better.
    Share,
}

const FIGURES: [Figure; 17] = [
    Figure { key: "lost", name: "lost", of: |run| Some(run.lost? as f64), kind: Kind::Records },
    Figure { key: "duplicated", name: "duplicated", of: |run| Some(run.duplicated? as f64), kind: Kind::Records },
    Figure { key: "reordered", name: "reordered", of: |run| Some(run.reordered as f64), kind: Kind::Rare },
    Figure { key: "skipped", name: "skipped", of: |run| Some(run.skipped? as f64), kind: Kind::Rare },
    Figure { key: "failed", name: "failed", of: |run| Some(run.failed as f64), kind: Kind::Rare },
    Figure {
        key: "failed_but_written",
        name: "failed but written",
        of: |run| Some(run.failed_but_written as f64),
        kind: Kind::Rare,
    },
    Figure {
        key: "redelivered",
        name: "redelivered",
        of: |run| Some(run.observed_redelivered()? as f64),
        kind: Kind::Rare,
    },
    Figure { key: "unsent", name: "unsent", of: |run| Some(run.unsent as f64), kind: Kind::Rare },
    Figure {
        key: "vanished_topics",
        name: "vanished topics",
        of: |run| Some(run.vanished_topics.len() as f64),
        kind: Kind::Rare,
    },
    Figure {
        key: "replaced_clients",
        name: "replaced clients",
        of: |run| Some(run.replaced_clients as f64),
        kind: Kind::Rare,
    },
    Figure { key: "availability", name: "availability", of: |run| run.availability, kind: Kind::Share },
    Figure {
        key: "write_outage_s",
        name: "longest outage",
        of: |run| Some(run.write_outage.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
    Figure { key: "send_p50_s", name: "send p50", of: |run| run.send_p50_s, kind: Kind::Seconds },
    Figure { key: "send_p99_s", name: "send p99", of: |run| run.send_p99_s, kind: Kind::Seconds },
    Figure {
        key: "consumer_stall_s",
        name: "consumer stall",
        of: |run| Some(run.consumer_stall.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
    Figure { key: "peak_lag", name: "peak lag", of: |run| Some(run.peak_lag? as f64), kind: Kind::Lag },
    Figure {
        key: "blocked_call_s",
        name: "blocked call",
        of: |run| Some(run.blocked_call.as_ref()?.length_s),
        kind: Kind::Seconds,
    },
];

impl Figure {
    fn shown(&self, value: f64) -> String {
        match self.kind {
            Kind::Seconds => duration(value),
            Kind::Share => percent(value),
            Kind::Lag | Kind::Rare | Kind::Records => thousands(value as u64),
        }
    }
}

impl KeyFigures {
    /// The name and the text of each figure that the run has. Rare figures are left out if they are zero.
    pub(crate) fn named(&self) -> Vec<(&'static str, String)> {
        let mut named = vec![("acknowledged", thousands(self.acknowledged))];
        for figure in &FIGURES {
            let Some(value) = (figure.of)(self) else {
                // Silence about losses would read as if there were none.
                if figure.key == "lost" {
                    named.push((figure.name, "unknown".to_owned()));
                }
                continue;
            };
            if figure.kind == Kind::Rare && value == 0.0 {
                continue;
            }
            let mut text = figure.shown(value);
            if figure.key == "blocked_call_s"
                && let Some(blocked) = &self.blocked_call
            {
                text += &format!(" ({})", blocked.call);
            }
            named.push((figure.name, text));
        }
        named
    }

    /// The redelivered records. `None` if the run has followed no reader.
    pub fn observed_redelivered(&self) -> Option<u64> {
        (self.redelivered > 0 || self.skipped.or(self.peak_lag).is_some()).then_some(self.redelivered)
    }

    /// The figures on one line.
    pub fn line(&self) -> String {
        Vec::from_iter(self.named().into_iter().map(|(name, value)| format!("{name} {value}"))).join(" · ")
    }
}

/// The key figures of a scenario's runs.
#[derive(Clone, Debug, Default)]
pub struct SeedFigures {
    acknowledged: u64,
    first: Option<KeyFigures>,
    /// Each seed, with its value of each figure. NaN stands for none, which keeps millions of runs small.
    runs: Vec<(u64, [f64; FIGURES.len()])>,
}

#[derive(Serialize)]
struct Spread {
    median: f64,
    worst: f64,
    worst_seed: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    total: Option<u64>,
}

impl SeedFigures {
    /// Adds a run.
    pub fn add(&mut self, seed: u64, run: &KeyFigures) {
        self.first.get_or_insert_with(|| run.clone());
        self.acknowledged += run.acknowledged;
        self.runs.push((seed, FIGURES.map(|figure| (figure.of)(run).unwrap_or(f64::NAN))));
    }

    fn spreads(&self) -> impl Iterator<Item = (&'static Figure, Spread)> {
        FIGURES.iter().enumerate().filter_map(|(place, figure)| {
            let values = || self.runs.iter().map(|(_, values)| values[place]).filter(|value| !value.is_nan());
            let [least, median, most] = range_and_median(values())?;
            let worst = if figure.kind == Kind::Share { least } else { most };
            let (seed, _) = self.runs.iter().find(|(_, values)| values[place] == worst)?;
            let total = matches!(figure.kind, Kind::Records | Kind::Rare).then(|| values().sum::<f64>() as u64);
            Some((figure, Spread { median, worst, worst_seed: format!("{seed:#x}"), total }))
        })
    }

    /// The totals of records, and then the median and the worst of each other figure. One run has one line.
    pub fn lines(&self) -> Vec<String> {
        if self.runs.len() < 2 {
            return self.first.iter().map(KeyFigures::line).collect();
        }
        let seeds = count(self.runs.len() as u64, "seed");
        let mut totals = format!("over {seeds}: acknowledged {}", thousands(self.acknowledged));
        let mut spreads = Vec::new();
        for (figure, Spread { median, worst, worst_seed, total }) in self.spreads() {
            if let Some(total) = total
                && (figure.kind == Kind::Records || total > 0)
            {
                totals += &format!(" · {} {}", figure.name, thousands(total));
            }
            // A count that is zero in every run has no spread to show.
            if total != Some(0) {
                let (median, worst) = (figure.shown(median), figure.shown(worst));
                spreads.push(format!("{:<14}  median {median:>7}  worst {worst:>7}  (seed {worst_seed})", figure.name));
            }
        }
        let mut lines = vec![totals];
        lines.extend(spreads);
        let unknown_losses = self.runs.iter().filter(|(_, [lost, ..])| lost.is_nan()).count() as u64;
        if unknown_losses > 0 {
            lines.push(format!("the losses of {} without final reads are unknown", count(unknown_losses, "run")));
        }
        lines
    }
}

impl Serialize for SeedFigures {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("acknowledged", &self.acknowledged)?;
        self.spreads().try_for_each(|(figure, spread)| map.serialize_entry(figure.key, &spread))?;
        map.end()
    }
}

/// The least value, the median and the greatest. Of two middle values the median is the lower one, so that a run has had it.
pub fn range_and_median(values: impl Iterator<Item = f64>) -> Option<[f64; 3]> {
    let mut values: Vec<f64> = values.filter(|value| value.is_finite()).collect();
    values.stable_sort_by(f64::total_cmp);
    let last = values.len().checked_sub(1)?;
    Some([0, last / 2, last].map(|place| values[place]))
}
