//! The scenario: the checked contents of a scenario file.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use toml::de::DeTable;
use tribunal_contract::Span;
use tribunal_model::Property;

use super::check::{self, Checked, Setup};
use super::cluster::{Cluster, Topic};
use super::expect::Expect;
use super::sweep::{Sweep, SweepKeys};
use super::target::Target;
use super::workload::{Producer, Workload};
use crate::budget::Budget;
use crate::faults::ScenarioFault;
use crate::live::Live;
use crate::syntax::diagnostic::{Diagnostic, Diagnostics};
use crate::syntax::keys::{Clients, Context, Keys, Table, Visitor, Writer, read_keys};
use crate::syntax::source::Source;
use crate::syntax::units::{LONGEST, Rate, Seeds};
use crate::workload::records::{checksum, parse_columns};
use crate::{files, settings};

/// A scenario file that has been read and checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The path of the file, as reports show it.
    pub path: String,
    /// The name: the promise that the scenario checks.
    pub name: String,
    /// A description in a sentence; may be empty.
    pub about: String,
    /// The seeds that `run` uses.
    pub seeds: Seeds,
    /// The length of the safety phase.
    pub duration: Span,
    /// The cluster.
    pub cluster: Cluster,
    /// The topics.
    pub topics: Vec<Topic>,
    /// The workloads.
    pub workloads: Vec<Workload>,
    /// The faults.
    pub faults: Vec<ScenarioFault>,
    /// The expectations.
    pub expect: Expect,
    /// The error budget, for `tribunal drill`; none if the file has none.
    pub budget: Option<Budget>,
    /// The sweep of a key over several values, for `tribunal sweep`; none if the file has none.
    pub sweep: Option<Sweep>,
    /// The tables that only a live cluster has.
    pub live: Live,
}

/// The default seeds.
const DEFAULT_SEEDS: Seeds = Seeds { start: 0, end: 5 };
/// The default duration of a workload and of a scenario.
const DEFAULT_DURATION: Span = Span::from_secs(30);
/// Kafka's default of `log.segment.bytes`.
const KAFKA_SEGMENT_BYTES: u64 = 1 << 30;
/// The default rate of a producer.
const DEFAULT_RATE: Rate = Rate { count: 100, per: Span::from_secs(1) };

/// Whether a text has the form of a value of `world`.
pub fn is_world_name(name: &str) -> bool {
    matches!(name.split_once(':'), Some(("adapter" | "kafka", _)))
        || ["madsim", "processes", "sim", "turmoil"].contains(&name)
}

/// The keys of a scenario file.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScenarioKeys {
    name: String,
    about: String,
    seeds: Option<Seeds>,
    duration: Option<Span>,
    /// These two stand for flags, which the command line reads from the file itself.
    time: Option<String>,
    world: Option<String>,
    cluster: Cluster,
    topics: Vec<Topic>,
    workloads: Vec<Workload>,
    faults: Vec<ScenarioFault>,
    expect: Expect,
    budget: Budget,
    sweep: SweepKeys,
    live: Live,
}

impl Keys for ScenarioKeys {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("name", "Name of the scenario, and of the folder of its runs.", &mut self.name);
        v.key("about", "What the scenario tests, in a sentence.", &mut self.about);
        v.key("seeds", "Which seeds `run` uses, the end not included; \"0..5\" if left out.", &mut self.seeds);
        v.key(
            "duration",
            "Length of the safety phase, in simulated time; to the end of the workloads and of the written faults if left out.",
            &mut self.duration,
        );
        v.key("time", "\"simulated\", as with --deterministic, or \"real\".", &mut self.time);
        v.key(
            "world",
            "Whose brokers run, as for --world, such as \"kafka:4.1.1\". The flag overrides it.",
            &mut self.world,
        );
        v.table("cluster", "The cluster; may be left out.", &mut self.cluster);
        v.tables("topic", "A topic, created before the workload begins.", &mut self.topics);
        v.tables("workload", "Clients and what they do; `kind` is the first key.", &mut self.workloads);
        self.live.keys(v);
        v.tables("fault", "A fault: its trigger and one action.", &mut self.faults);
        v.table("expect", "What runs must, may and must not show; may be left out.", &mut self.expect);
        v.table("budget", "A month's error budget, for `tribunal drill`; `run` ignores it.", &mut self.budget);
        v.table("sweep", "A key over several values, for `tribunal sweep`; `run` ignores it.", &mut self.sweep);
    }
}

impl Scenario {
    /// The text of the key `about`.
    pub fn description(&self) -> &str {
        &self.about
    }

    /// Parses a scenario. Files that it names are relative to it.
    pub fn parse(source: Source) -> Result<Scenario, Diagnostics> {
        Scenario::read(&mut Context::new(source, false), true)
    }

    /// Parses the scenario of a test, which adds applications. They may be its only clients.
    pub fn parse_for_apps(source: Source) -> Result<Scenario, Diagnostics> {
        Scenario::read(&mut Context { clients: Clients::Applications, ..Context::new(source, false) }, true)
    }

    /// Parses a scenario for a cluster that real clients connect to. It needs no workload, and `duration` ends nothing.
    /// The places are for a world that cannot do all that the file asks for.
    pub fn parse_live(source: Source) -> Result<(Scenario, Places), Diagnostics> {
        Scenario::parse_served(source, settings::Overrides::default())
    }

    /// As [`Scenario::parse_live`], with the broker settings of a command line.
    pub fn parse_served(source: Source, overrides: settings::Overrides) -> Result<(Scenario, Places), Diagnostics> {
        let mut cx = Context { overrides, clients: Clients::Real, ..Context::new(source, false) };
        let scenario = Scenario::read(&mut cx, false)?;
        Ok((scenario, Places { source: cx.source, spans: cx.spans }))
    }

    /// Parses a scenario. With `swept`, also parses the scenario at each value of its sweep.
    fn read(cx: &mut Context, swept: bool) -> Result<Scenario, Diagnostics> {
        let keys: Option<ScenarioKeys> = parse_file(cx);
        let sweep = keys.as_ref().map(|keys| keys.sweep.clone());
        let mut scenario = keys.map(|keys| keys.resolve(cx));
        if let Some(scenario) = &scenario {
            check::name(cx, "name", &scenario.name);
            check::setup(cx, &scenario.setup());
            if let Some(budget) = &scenario.budget {
                budget.check(cx, scenario.setup().declared());
            }
        }
        if let (Some(scenario), Some(sweep), true) = (&mut scenario, sweep, swept) {
            let clients = cx.clients;
            scenario.sweep = sweep.resolve(cx, |source| {
                let mut cx = Context { clients, ..Context::new(source, false) };
                Scenario::read(&mut cx, false).map(drop)
            });
        }
        match scenario {
            Some(scenario) if cx.diagnostics.0.is_empty() => Ok(scenario),
            _ => Err(std::mem::take(&mut cx.diagnostics).in_order()),
        }
    }

    /// What the checks of a file read.
    pub(crate) fn setup(&self) -> Setup<'_> {
        let faults = self.faults.iter().map(|fault| match fault {
            ScenarioFault::Once(fault) => Checked::Once(fault),
            ScenarioFault::Random(random) => Checked::Random(random),
        });
        Setup {
            duration: self.duration,
            cluster: &self.cluster,
            topics: &self.topics,
            workloads: &self.workloads,
            faults: faults.collect(),
            expect: &self.expect,
        }
    }

    /// The scenario as a file with every key. Parsing the file gives a scenario with the same runs.
    pub fn to_toml(&self) -> String {
        let mut writer = Writer::default();
        let mut workloads = self.workloads.clone();
        for workload in &mut workloads {
            if let Workload::Producer(producer) = workload {
                producer.file_checksum = None;
                if producer.at.is_some() {
                    (producer.rate, producer.lasts) = (None, None);
                }
            }
        }
        let mut faults = self.faults.clone();
        for fault in &mut faults {
            if let ScenarioFault::Once(fault) = fault {
                fault.line = 0;
            }
        }
        ScenarioKeys {
            name: self.name.clone(),
            about: self.about.clone(),
            seeds: Some(self.seeds),
            duration: Some(self.duration),
            time: None,
            world: None,
            cluster: self.cluster.clone(),
            topics: self.topics.clone(),
            workloads,
            faults,
            expect: self.expect.for_libraries(&self.workloads),
            budget: Budget::default(),
            sweep: SweepKeys::default(),
            live: self.live.clone(),
        }
        .keys(&mut writer);
        writer.finish()
    }

    /// The applications that faults strike, by name, except those with an outbox. Only a test has them.
    pub fn apps(&self) -> Vec<&str> {
        let targets = self.faults.iter().flat_map(|fault| match fault {
            ScenarioFault::Once(fault) => fault.action.targets(),
            ScenarioFault::Random(_) => Vec::new(),
        });
        let is_own = |name: &str| self.workloads.iter().filter_map(Workload::outbox).any(|(_, own)| own.name == name);
        targets.filter_map(Target::app).filter(|name| !is_own(name)).collect()
    }

    /// Reads a scenario file.
    pub fn load(path: &Path) -> Result<Scenario, files::LoadError> {
        Ok(Scenario::parse(files::load(path)?)?)
    }
}

/// The places of a scenario's keys in its file.
#[derive(Clone, Debug)]
pub struct Places {
    source: Source,
    spans: BTreeMap<String, Range<usize>>,
}

impl Places {
    /// Whether the file has a key, given by its path, such as `fault[0].crash.power`.
    pub fn has(&self, path: &str) -> bool {
        self.spans.contains_key(path)
    }

    /// A mistake at the value of a key.
    pub fn mistake(&self, path: &str, message: impl Into<String>, label: impl Into<String>) -> Diagnostic {
        let range = self.spans.get(path).cloned().unwrap_or_default();
        Diagnostic { source: self.source.clone(), range, message: message.into(), label: label.into(), help: None }
    }

    /// The value at this path as it is written.
    pub fn text(&self, path: &str) -> Option<&str> {
        self.source.text().get(self.spans.get(path)?.clone())
    }

    /// What the file itself forbids, without the language's defaults.
    pub fn forbidden(&self, expect: &Expect) -> Vec<Property> {
        let also = self.text("expect.also_never").unwrap_or_default();
        let is_named = |property: &Property| {
            self.has("expect.never") || also.split(['"', '\'']).any(|name| name == property.name())
        };
        expect.never.iter().copied().filter(is_named).collect()
    }

    /// Whether the file forbids or requires `lost-write` by name.
    pub fn names_lost_write(&self, expect: &Expect) -> bool {
        self.forbidden(expect).contains(&Property::LostWrite) || expect.must.contains(&Property::LostWrite)
    }

    /// Whether the file sets a bound that only the final reads can check.
    pub fn asks_for_final_reads(&self) -> bool {
        self.has("expect.eventually.produce_within") || self.has("expect.eventually.consume_within")
    }
}

/// Reads the tables of a file. None if the file is not TOML; the mistake is in `cx`.
pub(crate) fn parse_file<T: Keys>(cx: &mut Context) -> Option<T> {
    let source = cx.source.clone();
    if !check::totals::text(cx) {
        return None;
    }
    let (root, errors) = DeTable::parse_recoverable(source.text());
    for error in &errors {
        let end = source.text().len();
        let range = error.span().unwrap_or(end..end);
        let label = source.text().get(range.start..).map_or("", pasted_character);
        cx.error(range, format!("not TOML: {}", error.message()), label);
    }
    if !errors.is_empty() {
        return None;
    }
    let mut table = Table::new(cx, String::new(), "the file".into(), root.get_ref(), 0..0);
    let keys = read_keys(cx, &mut table);
    table.finish(cx);
    Some(keys)
}

/// Names a character from a web page or word processor that looks like one of TOML's. Empty unless the text begins with one.
fn pasted_character(text: &str) -> &'static str {
    if text.starts_with(['\u{a0}', '\u{202f}']) {
        "this is a no-break space; type a plain one"
    } else if text.starts_with(['\u{200b}', '\u{feff}']) {
        "this is an invisible character; delete it"
    } else if text.starts_with(['“', '”', '„', '‘', '’']) {
        "these are curly quotes; type straight ones"
    } else {
        ""
    }
}

impl ScenarioKeys {
    /// The values of the keys that a file leaves out.
    pub(crate) fn unwritten() -> ScenarioKeys {
        ScenarioKeys { cluster: crate::Defaults::Kafka.cluster(), ..ScenarioKeys::default() }
    }

    /// The time at which the workloads and the written faults are over.
    fn end_of_faults(&self, workloads_end: Span) -> Span {
        let ends = self.faults.iter().filter_map(|fault| match fault {
            ScenarioFault::Once(fault) => Some(fault.latest_end(&self.cluster, workloads_end).min(LONGEST)),
            ScenarioFault::Random(_) => None,
        });
        ends.fold(workloads_end, Span::max)
    }

    /// A dead process keeps its partitions until its session ends, unless its app says otherwise.
    fn wait_for_sessions(&mut self, cx: &Context) {
        for (index, app) in self.live.apps.iter_mut().enumerate() {
            if !cx.has(&format!("app[{index}].expire_sessions")) {
                app.expire_sessions = false;
            }
        }
    }

    /// Fills in values that follow from other keys.
    fn resolve(mut self, cx: &mut Context) -> Scenario {
        if cx.source.is_for_simulated_processes() && self.live != Live::default() {
            cx.clients = Clients::Real;
        }
        settings::resolve(cx, &mut self.cluster, &mut self.topics, &mut self.workloads, &mut self.expect, &self.live);
        if self.cluster.has_all_kafka_defaults() {
            self.wait_for_sessions(cx);
        }
        check::live::check(cx, &self.live);
        if !matches!(self.time.as_deref(), None | Some("real" | "simulated")) {
            cx.error_at(
                "time",
                "this is no kind of time",
                "write \"simulated\" or \"real\"; `duration` is the length of a run",
            );
        }
        if !self.world.as_deref().is_none_or(is_world_name) {
            cx.error_at(
                "world",
                "this is no world",
                "write \"sim\", \"turmoil\", \"madsim\", \"processes\", \"kafka:VERSION\" or \"adapter:FILE\"",
            );
        }
        self.cluster.complete_topology(cx);
        if !cx.has("expect.never") {
            self.expect.yield_defaults();
        }
        if cx.source.is_for_simulated_processes() && cx.clients == Clients::Real {
            self.resolve_for_programs(cx);
        }
        for (index, workload) in self.workloads.iter_mut().enumerate() {
            if let Workload::Producer(producer) = workload {
                resolve_producer(cx, &format!("workload[{index}]"), producer, self.duration);
            }
        }
        // A batch must fit into a segment, and the simulator's are smaller than Kafka's.
        let fills_segment = |workload: &Workload| matches!(workload, Workload::Producer(of) if u64::from(of.value_size.max) + 1024 > self.cluster.segment_bytes);
        if !cx.has("cluster.segment_bytes") && self.workloads.iter().any(fills_segment) {
            self.cluster.segment_bytes = self.cluster.settings.get("log.segment.bytes").unwrap_or(KAFKA_SEGMENT_BYTES);
        }
        let ends = self.workloads.iter().map(|workload| match workload {
            Workload::Producer(producer) => producer.start.0.saturating_add(producer.lasts.unwrap_or_default().0),
            Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => 0,
        });
        let workloads_end = ends.max().filter(|&end| end > 0).map_or(DEFAULT_DURATION, Span);
        // A program ends its own run, and its workloads last for `duration`.
        let waits_for_faults = self.cluster.predicts_kafka() && self.live == Live::default();
        let end = if waits_for_faults { self.end_of_faults(workloads_end) } else { workloads_end };
        Scenario {
            path: cx.source.name().to_owned(),
            name: self.name,
            about: self.about,
            seeds: self.seeds.unwrap_or(DEFAULT_SEEDS),
            duration: self.duration.unwrap_or(end),
            cluster: self.cluster,
            topics: self.topics,
            workloads: self.workloads,
            faults: self.faults,
            expect: self.expect,
            budget: cx.has("budget").then_some(self.budget),
            sweep: None,
            live: self.live,
        }
    }

    /// Writes down what follows from the keys that the file names, because a plan has every key.
    fn resolve_for_programs(&mut self, cx: &Context) {
        let (places, serve) = (Places { source: cx.source.clone(), spans: cx.spans.clone() }, &mut self.live.serve);
        serve.final_reads = places.asks_for_final_reads().then_some(true).or(serve.final_reads);
        serve.fails_on_lost_write = places.names_lost_write(&self.expect).then_some(true).or(serve.fails_on_lost_write);
        // A program's records may be larger than the simulator's segments.
        if !cx.has("cluster.segment_bytes") && !self.live.has_final_reads(&self.workloads) {
            self.cluster.segment_bytes = self.cluster.settings.get("log.segment.bytes").unwrap_or(KAFKA_SEGMENT_BYTES);
        }
    }
}

/// Reads the producer's file of records, and fills in its rate and duration.
pub(crate) fn resolve_producer(cx: &mut Context, path: &str, producer: &mut Producer, duration: Option<Span>) {
    if producer.file_checksum.is_some() && !cx.plan {
        cx.error_at(&format!("{path}.file_checksum"), "`file_checksum` is for plans", "leave it out");
    }
    producer.idempotent = producer.idempotent.or(Some(producer.is_idempotent()));
    if let Some(at) = &producer.at {
        let key = format!("{path}.at");
        for other in ["rate", "for", "file"] {
            if cx.has(&format!("{path}.{other}")) && !cx.plan {
                cx.error_at(&format!("{path}.{other}"), format!("`{other}` does not go with `at`"), "leave it out");
            }
        }
        match at.last() {
            None => cx.error_at(&key, "the list of times is empty", "name at least one time"),
            Some(_) if !at.is_sorted() => cx.error_at(&key, "the times are not in order", ""),
            Some(_) if producer.clients != 1 => cx.error_at(&key, "`at` is for one client", "clients = 1"),
            Some(last) => producer.lasts = Some(Span(last.0.saturating_add(1))),
        }
    }
    let Some(file) = producer.file.clone() else {
        let key = format!("{path}.columns");
        if cx.has(&key) {
            cx.error_at(&key, "`columns` goes with `file`", "name a CSV file, or leave it out");
        }
        producer.rate = producer.rate.or(Some(DEFAULT_RATE));
        let rest = duration.map(|duration| Span(duration.0.saturating_sub(producer.start.0)));
        producer.lasts = producer.lasts.or(rest).or(Some(DEFAULT_DURATION));
        return;
    };
    // A duration until the file is read, so that an unreadable file causes one mistake only.
    producer.lasts = producer.lasts.or(Some(Span(1)));
    let at = format!("{path}.file");
    for (key, why) in [
        ("keys", "the keys are in the file"),
        ("value_size", "the values are in the file"),
        ("headers", "the headers are in the file"),
        ("for", "each record of the file is sent once"),
    ] {
        if cx.has(&format!("{path}.{key}")) && !cx.plan {
            cx.error_at(&format!("{path}.{key}"), format!("`{key}` does not go with `file`"), why);
        }
    }
    let source = match files::load_beside(cx.source.name(), &file) {
        Ok(source) => source,
        Err(why) => return cx.error_at(&at, format!("cannot read {file}"), why.to_string()),
    };
    let found = checksum(source.text());
    let noted = producer.file_checksum.get_or_insert_with(|| found.clone());
    // Older plans hashed the byte order mark of a UTF-8 file with its text.
    if *noted != found && *noted != checksum(&format!("\u{feff}{}", source.text())) {
        let label = format!("it hashes to {found} now");
        return cx.error_at(&format!("{path}.file_checksum"), format!("{file} is not what it was ({noted})"), label);
    }
    producer.file = Some(source.name().to_owned());
    let longest = producer.rate.is_none().then_some(LONGEST);
    match parse_columns(
        &source,
        &producer.columns.clone().unwrap_or_default(),
        producer.serializer,
        longest,
        producer.null_value.as_deref(),
    ) {
        Ok(records) => producer.records = records,
        Err(mut wrong) => return cx.diagnostics.0.append(&mut wrong.0),
    }
    if !cx.has(&format!("{path}.partitioner")) {
        producer.stick_without_keys();
    }
    let count = producer.records.len() as u64;
    producer.lasts = Some(match producer.rate {
        Some(rate) => {
            let lasts = u128::from(count) * u128::from(rate.per.0) / u128::from(rate.count);
            if lasts > u128::from(LONGEST.0) {
                let label = format!("the {count} records of {file} take longer than a year");
                return cx.error_at(&format!("{path}.rate"), "too low a rate for the file", label);
            }
            Span(lasts as u64)
        }
        None => {
            let (first, last) = (producer.records[0].timestamp_ms, producer.records[count as usize - 1].timestamp_ms);
            Span::from_millis((last - first) as u64 + 1)
        }
    });
}
