//! Keys that the released types have no field for.
//!
//! Programs build [`Plan`], [`Scenario`] and their parts by their fields, so a new field would break them. Such keys follow the text
//! of `about` instead, after a NUL, as JSON. A file without them has a plain `about`. There a table is identified by its content and
//! not by its index, so that its keys stay with it when a shrinker removes other tables.

use std::collections::BTreeMap;

use tribunal_model::{Excuse, Objective};

use super::{Plan, Released};
pub use crate::calibration::Calibration;
pub use crate::settings::Defaults;
use crate::settings::Settings;
use crate::{Action, Fault, Scenario, ScenarioFault, SpanRange, Workload, internal};

/// Values in TOML, by the path of their table and their key.
pub(super) type Texts = BTreeMap<String, BTreeMap<String, String>>;

/// How the path of a topic begins. Its name follows, so the path is its identity.
pub(super) const TOPIC: &str = "topic ";

/// The values of these keys in a plan.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Annex {
    /// `defaults`.
    pub defaults: Defaults,
    /// `machine_bandwidth`.
    pub machine_bandwidth: Option<u64>,
    /// `rack_latency`.
    pub rack_latency: Option<SpanRange>,
    /// `calibration`.
    pub calibration: Option<Calibration>,
    /// The broker settings that [`Cluster`](crate::Cluster) has no field for.
    pub brokers: Settings,
    /// The same for each workload.
    pub workloads: Vec<Settings>,
    /// The given settings that have no effect.
    pub ignored: Vec<String>,
    /// `min_insync` of `alter_topic`, by the index of its fault.
    pub min_insync: BTreeMap<usize, u32>,
    /// The service objectives.
    pub objectives: Vec<Objective>,
    /// `excuse`.
    pub excuses: Vec<Excuse>,
    /// `fuzz_clients`.
    pub fuzz_clients: u32,
}

/// The path and the identity of each table that can have such keys.
fn tables<'f>(workloads: &[Workload], faults: impl Iterator<Item = Option<&'f Fault>>) -> Vec<(String, String)> {
    let workloads = workloads.iter().enumerate().map(|(index, workload)| {
        let identity = match workload {
            Workload::Group(group) => format!("group {}", group.group),
            Workload::Producer(producer) => format!("producer {}", producer.topic),
            other => format!("reader {}", other.topic()),
        };
        (format!("workload[{index}]"), identity)
    });
    let faults = faults.enumerate().filter_map(|(index, fault)| {
        let Fault { action: Action::AlterTopic(alter), line, .. } = fault? else { return None };
        Some((format!("fault[{index}].alter_topic"), format!("alter {} {line}", alter.topic)))
    });
    let mut seen: BTreeMap<String, u32> = BTreeMap::new();
    let numbered = workloads.chain(faults).map(|(path, identity)| {
        let nth = seen.entry(identity.clone()).and_modify(|nth| *nth += 1).or_default();
        (path, format!("{identity} {nth}"))
    });
    numbered.chain(["cluster", "expect"].map(|name| (name.to_owned(), name.to_owned()))).collect()
}

pub(super) fn pack<'f>(
    about: &str,
    texts: &Texts,
    workloads: &[Workload],
    faults: impl Iterator<Item = Option<&'f Fault>>,
) -> String {
    let keys = |(path, identity)| Some((identity, texts.get(&path).filter(|keys| !keys.is_empty())?));
    let mut packed: BTreeMap<_, _> = tables(workloads, faults).into_iter().filter_map(keys).collect();
    packed.extend(
        texts.keys().filter(|path| path.starts_with(TOPIC)).map(|path| (path.clone(), path.clone())).filter_map(keys),
    );
    if packed.is_empty() && !about.contains('\0') {
        about.to_owned()
    } else {
        format!("{about}\0{}", serde_json::json!(packed))
    }
}

fn unpack<'f>(about: &str, workloads: &[Workload], faults: impl Iterator<Item = Option<&'f Fault>>) -> Texts {
    let Some((_, packed)) = about.rsplit_once('\0') else { return Texts::new() };
    let mut packed: Texts = serde_json::from_str(packed).unwrap_or_default();
    let topics =
        Vec::from_iter(packed.keys().filter(|path| path.starts_with(TOPIC)).map(|path| (path.clone(), path.clone())));
    tables(workloads, faults)
        .into_iter()
        .chain(topics)
        .filter_map(|(path, identity)| Some((path, packed.remove(&identity)?)))
        .collect()
}

fn description(about: &str) -> &str {
    about.rsplit_once('\0').map_or(about, |(text, _)| text)
}

impl Plan {
    /// The text of the key `about`.
    pub fn description(&self) -> &str {
        description(&self.about)
    }

    /// The keys that have no field.
    #[doc(hidden)]
    pub fn annex(&self) -> Annex {
        let working = self.to_working();
        let ignored = working.settings_without_effect(|_| false);
        let internal::Plan { cluster, workloads, faults, expect, .. } = working;
        let min_insync = faults.iter().enumerate().filter_map(|(index, fault)| match &fault.action {
            internal::Action::AlterTopic(alter) => Some((index, alter.min_insync?)),
            _ => None,
        });
        Annex {
            defaults: cluster.defaults.unwrap_or_default(),
            machine_bandwidth: cluster.machine_bandwidth,
            rack_latency: cluster.rack_latency,
            calibration: cluster.calibration,
            brokers: cluster.broker_settings(),
            workloads: workloads.iter().map(internal::Workload::client_settings).collect(),
            ignored,
            min_insync: min_insync.collect(),
            objectives: expect.objectives.all(),
            excuses: expect.excuses.unwrap_or_default(),
            fuzz_clients: cluster.fuzz_clients.unwrap_or(0),
        }
    }

    /// The table and the name of each key that has no field.
    #[doc(hidden)]
    pub fn annexed_keys(&self) -> Vec<(String, String)> {
        self.annexed()
            .into_iter()
            .flat_map(|(table, keys)| keys.into_keys().map(move |key| (table.clone(), key)))
            .collect()
    }

    /// Sets such a key to a value in TOML, or removes it.
    #[doc(hidden)]
    pub fn set_annexed(&mut self, table: &str, key: &str, text: Option<String>) {
        self.about = pack(
            self.description(),
            &with(self.annexed(), table, key, text),
            &self.workloads,
            self.faults.iter().map(Some),
        );
    }

    pub(super) fn annexed(&self) -> Texts {
        unpack(&self.about, &self.workloads, self.faults.iter().map(Some))
    }
}

impl Scenario {
    /// The text of the key `about`.
    pub fn description(&self) -> &str {
        description(&self.about)
    }

    /// Sets a key that has no field to a value in TOML, or removes it.
    #[doc(hidden)]
    pub fn set_annexed(&mut self, table: &str, key: &str, text: Option<String>) {
        self.about = pack(
            self.description(),
            &with(self.annexed(), table, key, text),
            &self.workloads,
            self.faults.iter().map(ScenarioFault::once),
        );
    }

    pub(super) fn annexed(&self) -> Texts {
        unpack(&self.about, &self.workloads, self.faults.iter().map(ScenarioFault::once))
    }
}

fn with(mut texts: Texts, table: &str, key: &str, text: Option<String>) -> Texts {
    let keys = texts.entry(table.to_owned()).or_default();
    keys.remove(key);
    keys.extend(text.map(|text| (key.to_owned(), text)));
    texts
}
