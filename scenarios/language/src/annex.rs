//! Keys that the public types have no field for.
//!
//! Programs build [`Plan`], [`Scenario`] and their parts by their fields, so a new field would break them. Such keys follow the text
//! of `about` instead, after a NUL, as JSON. A file without them has a plain `about`. There a table is identified by its content and
//! not by its index, so that its keys stay with it when a shrinker removes other tables.

use std::collections::BTreeMap;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;
use tribunal_model::{Excuse, Objective};

use crate::action::{defaults, tables};
use crate::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use crate::plan::Plan;
use crate::settings::Settings;
use crate::units::{quote, read_str, string_value, word_value};
use crate::{Action, Fault, Scenario, ScenarioFault, Source, SpanRange, Workload, objectives};

/// Values in TOML, by the path of their table and their key.
pub(crate) type Texts = BTreeMap<String, BTreeMap<String, String>>;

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

/// The timeouts that apply where a file gives none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Defaults {
    /// Shortened, so that a brief run sees several failovers.
    #[default]
    Short,
    /// Those of Apache Kafka 4.1 and its Java clients.
    Kafka,
}

word_value! {
    Defaults, "\"short\" or \"kafka\"", { "short" => Defaults::Short, "kafka" => Defaults::Kafka };
}

string_value! {
    Excuse, "the name of an excuse", parse_excuse, |rule: &Excuse| rule.name().to_owned();
}

fn parse_excuse(text: &str) -> Result<Excuse, String> {
    let optional = || Excuse::ALL.iter().copied().filter(|rule| !rule.is_standing());
    optional()
        .find(|rule| rule.name() == text)
        .ok_or_else(|| crate::nearest::suggestion(text, &Vec::from_iter(optional().map(Excuse::name))))
}

/// Times that real machines take by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Calibration {
    /// For every message.
    pub link: SpanRange,
    /// For a message that a broker receives.
    pub service: SpanRange,
    /// For a sync.
    pub sync: SpanRange,
    /// For a broker to take in a change of metadata.
    pub metadata: SpanRange,
}

const INSTANT: SpanRange = SpanRange::exactly(Span::ZERO);

defaults! {
    Calibration Calibration { link: INSTANT, service: INSTANT, sync: INSTANT, metadata: INSTANT };
}

tables! {
    Calibration, "a table such as { link = \"100us\", service = \"1ms..3ms\", sync = \"2ms\" }", |this, v| {
        v.required("link", "Time for every message. It replaces the default `latency`, and adds to any other.", &mut this.link);
        v.required("service", "Time that a broker needs for each message that it receives.", &mut this.service);
        v.required("sync", "Duration of a sync. It replaces the default `sync_latency`.", &mut this.sync);
        v.key("metadata", "Time that a broker needs in addition to take in a change of metadata.", &mut this.metadata);
    };
}

impl Calibration {
    /// The value as a file has it.
    pub fn to_toml(&self) -> String {
        write_inline(self)
    }
}

impl Annex {
    pub(crate) fn of(texts: &Texts, workloads: usize, faults: usize) -> Annex {
        if texts.is_empty() {
            return Annex { workloads: vec![Settings::default(); workloads], ..Annex::default() };
        }
        let defaults = get(texts, "cluster", "defaults").unwrap_or_default();
        let mut brokers: Settings = get(texts, "cluster", "settings").unwrap_or_default();
        if let Some(replicas) = get::<u32>(texts, "cluster", "internal_replication") {
            brokers.set("offsets.topic.replication.factor", replicas);
            brokers.set("transaction.state.log.replication.factor", replicas);
        }
        let workload = |index| {
            let path = format!("workload[{index}]");
            let mut settings: Settings = get(texts, &path, "settings").unwrap_or_default();
            for (key, name) in
                [("metadata_max_age", "metadata.max.age.ms"), ("transaction_timeout", "transaction.timeout.ms")]
            {
                get::<Span>(texts, &path, key).into_iter().for_each(|span| settings.set(name, span.as_millis()));
            }
            settings
        };
        let altered = |index| Some((index, get(texts, &format!("fault[{index}].alter_topic"), "min_insync")?));
        Annex {
            defaults,
            brokers,
            machine_bandwidth: get(texts, "cluster", "machine_bandwidth"),
            rack_latency: get(texts, "cluster", "rack_latency"),
            calibration: get(texts, "cluster", "calibration"),
            workloads: (0..workloads).map(workload).collect(),
            ignored: get(texts, "cluster", "ignored_settings").unwrap_or_default(),
            min_insync: (0..faults).filter_map(altered).collect(),
            objectives: objectives::of(texts),
            excuses: get(texts, "expect", "excuse").unwrap_or_default(),
            fuzz_clients: get(texts, "cluster", "fuzz_clients").unwrap_or(0),
        }
    }
}

impl Context {
    /// Sets or removes a key that has no field.
    pub(crate) fn annex(&mut self, table: &str, key: &str, text: Option<String>) {
        match text {
            Some(text) => self.annexed.entry(table.to_owned()).or_default().insert(key.to_owned(), text),
            None => self.annexed.get_mut(table).and_then(|table| table.remove(key)),
        };
    }
}

pub(crate) fn get<T: Value>(texts: &Texts, table: &str, key: &str) -> Option<T> {
    parse(texts.get(table)?.get(key)?).ok()
}

/// Reads a value from its text in TOML.
pub(crate) fn parse<T: Value>(text: &str) -> Result<T, String> {
    let mut cx = Context::new(Source::new("", ""), true);
    let value = DeValue::parse(text).ok().and_then(|value| T::read(&mut cx, "value", &value));
    let label = cx.diagnostics.0.pop().map(|wrong| wrong.label).filter(|label| !label.is_empty());
    value.ok_or_else(|| label.unwrap_or_else(|| format!("expected {}", T::FORM)))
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

pub(crate) fn pack<'f>(
    about: &str,
    texts: &Texts,
    workloads: &[Workload],
    faults: impl Iterator<Item = Option<&'f Fault>>,
) -> String {
    let keys = |(path, identity)| Some((identity, texts.get(&path).filter(|keys| !keys.is_empty())?));
    let packed: BTreeMap<_, _> = tables(workloads, faults).into_iter().filter_map(keys).collect();
    if packed.is_empty() && !about.contains('\0') {
        about.to_owned()
    } else {
        format!("{about}\0{}", serde_json::json!(packed))
    }
}

fn unpack<'f>(about: &str, workloads: &[Workload], faults: impl Iterator<Item = Option<&'f Fault>>) -> Texts {
    let Some((_, packed)) = about.rsplit_once('\0') else { return Texts::new() };
    let mut packed: Texts = serde_json::from_str(packed).unwrap_or_default();
    tables(workloads, faults)
        .into_iter()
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
        Annex::of(&self.annexed(), self.workloads.len(), self.faults.len())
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

    pub(crate) fn annexed(&self) -> Texts {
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

    pub(crate) fn annexed(&self) -> Texts {
        unpack(&self.about, &self.workloads, self.faults.iter().map(ScenarioFault::once))
    }
}

fn with(mut texts: Texts, table: &str, key: &str, text: Option<String>) -> Texts {
    let keys = texts.entry(table.to_owned()).or_default();
    keys.remove(key);
    keys.extend(text.map(|text| (key.to_owned(), text)));
    texts
}
