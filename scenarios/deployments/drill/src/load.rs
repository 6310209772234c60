//! Makes sure that every topic is written and read throughout a drill.

use std::collections::{BTreeMap, BTreeSet};

use toml_edit::{Array, InlineTable};
use tribunal_contract::{Span, StableSort};
use tribunal_language::{Acks, Commit, From, Group, Producer, Rate, RecordKeys, SCHEMAS, Scenario, Workload};
use tribunal_reports::thousands;
use tribunal_reports::words::list;

use crate::base::Base;
use crate::draft::{Draft, seconds, set, table};
use crate::origin::Origin;

/// Records per second of all producers, unless the partitions are more. An outage is exact to the time between two records.
const RATE: f64 = 30.0;
/// Enough keys that compaction hides no loss.
pub(crate) const KEYS: i64 = 1_000_000;
/// The producers or groups that are added for all topics together, unless that is fewer than two for each topic.
const MAX_ADDED: usize = 48;
/// With one of these keys, the rate decides the result.
const DEPENDS_ON_RATE: &str = "bandwidth calibration consumer_lag disk_throughput machine_bandwidth processing";
/// The keys that describe a client, as opposed to its load.
const CLIENT_KEYS: &str = "acks assignor batch_size bootstrap commit commit_interval delivery_timeout fetch_max_wait from heartbeat_interval \
    idempotent isolation linger max_in_flight max_poll_interval max_poll_records metadata_max_age protocol request_timeout retries \
    retry_backoff session_timeout settings settings_file static";

/// Whether a pipeline, listener or registry writes this topic, so that its checks allow no other producer.
pub(crate) fn is_reserved(workloads: &[Workload], topic: &str) -> bool {
    workloads.iter().any(|workload| match workload {
        Workload::Group(group) => {
            let is_derived = |own: &String| topic != own && topic.starts_with(own);
            group.to.as_deref() == Some(topic) || group.listener.is_some() && group.topics.iter().any(is_derived)
        }
        Workload::Registry(_) => topic == SCHEMAS,
        Workload::Producer(_) | Workload::Consumer(_) => false,
    })
}

pub(crate) fn producers(workloads: &[Workload]) -> impl Iterator<Item = (usize, &Producer)> {
    workloads.iter().enumerate().filter_map(|(at, workload)| match workload {
        Workload::Producer(producer) => Some((at, producer)),
        _ => None,
    })
}

pub(crate) fn groups(scenario: &Scenario) -> impl Iterator<Item = (usize, &Group)> {
    scenario.workloads.iter().enumerate().filter_map(|(at, workload)| match workload {
        Workload::Group(group) => Some((at, group)),
        _ => None,
    })
}

/// The weakest `acks` of a topic's producers, unless that is `all`. A topic that a large cluster leaves out has every producer.
pub(crate) fn weak_acks(scenario: &Scenario, topic: &str) -> Option<Acks> {
    let is_kept = scenario.topics.iter().any(|kept| kept.name == topic);
    let own = producers(&scenario.workloads).filter(|(_, own)| !is_kept || own.topic == topic);
    own.map(|(_, own)| own.acks).filter(|acks| *acks != Acks::All).max_by_key(|acks| *acks == Acks::None)
}

/// The producers that would hide a stop: their partitions go on acknowledging while another producer waits for `acks=all`.
pub(crate) fn hiding_stops(scenario: &Scenario) -> impl Iterator<Item = (usize, &Producer)> {
    let waits =
        |topic: &str| producers(&scenario.workloads).any(|(_, own)| own.topic == topic && own.acks == Acks::All);
    producers(&scenario.workloads).filter(move |(_, own)| own.acks != Acks::All && waits(&own.topic))
}

/// The longest that a client waits for a response.
pub(crate) fn request_timeout(scenario: &Scenario) -> Span {
    let timeouts = scenario.workloads.iter().map(|workload| match workload {
        Workload::Producer(producer) => producer.request_timeout,
        Workload::Consumer(consumer) => consumer.request_timeout,
        Workload::Group(group) => group.request_timeout,
        Workload::Registry(_) => Span::ZERO,
    });
    timeouts.max().unwrap_or_default()
}

/// Whether a producer can go on for any time, unlike one that sends a list of records.
pub(crate) fn is_steady(producer: &Producer) -> bool {
    producer.file.is_none() && producer.at.is_none()
}

pub(crate) fn add(base: &mut Base, origin: Origin, is_whole: bool) {
    let mut notes = Vec::new();
    if origin == Origin::Imported {
        forget_order(base);
    }
    notes.extend(run_throughout(base));
    if !is_whole {
        notes.extend(lower_rates(base));
    }
    notes.extend(raise_keys(base));
    let mut left_out = Vec::new();
    notes.extend(add_producers(base, is_whole, &mut left_out));
    notes.extend(add_groups(base, origin, is_whole, &mut left_out));
    write_to_every_partition(&mut base.draft.workloads);
    base.notes.append(&mut left_out);
    match origin {
        Origin::Written => base.notes.append(&mut notes),
        Origin::Imported => base.notes.push(
            "every topic gets a light load, with the settings of each imported client or else Kafka's defaults (acks=all)"
                .to_owned(),
        ),
    }
}

/// Under a light load, the partitioner of a client's settings may send nothing to the partition that a failure hits.
fn write_to_every_partition(workloads: &mut [InlineTable]) {
    for table in workloads {
        let is_producer = table.get("kind").and_then(|kind| kind.as_str()) == Some("producer");
        let has_settings = table.contains_key("settings") || table.contains_key("settings_file");
        if is_producer && has_settings && !table.contains_key("partitioner") {
            table.insert("partitioner", "round-robin".into());
        }
    }
}

/// The records per second that a drill sends to a topic: at least one for each partition.
pub(crate) fn rate_of(base: &Base, name: &str) -> u64 {
    let topics = &base.scenario.topics;
    let all: u32 = topics.iter().map(|topic| topic.partitions).sum();
    let own = topics.iter().find(|topic| topic.name == name).map_or(1, |topic| topic.partitions);
    (f64::from(own) * (RATE / f64::from(all)).max(1.0)).ceil() as u64
}

/// The records per second of a rate.
pub(crate) fn per_second(rate: Rate) -> f64 {
    f64::from(rate.count) / rate.per.as_secs_f64()
}

fn run_throughout(base: &mut Base) -> Option<String> {
    let mut is_changed = false;
    for table in &mut base.draft.workloads {
        for key in ["start", "start_apart", "for"] {
            is_changed |= table.remove(key).is_some();
        }
    }
    is_changed.then(|| "the workloads run throughout each failure, whatever their `start` and `for`".to_owned())
}

/// The second by which the groups have formed. The initial delay starts again when a second member joins. The sound
/// cluster has Kafka's delay of 3 s.
pub(crate) fn start(scenario: &Scenario) -> u64 {
    scenario.cluster.rebalance_delay.max(Span::from_secs(3)).times(2).as_millis() / 1_000 + 2
}

/// Keeps the start of the cluster and its groups out of the figures and objectives.
pub(crate) fn start_after_groups(base: &mut Base) {
    for (at, _) in producers(&base.scenario.workloads) {
        base.draft.workloads[at].insert("start", seconds(start(&base.scenario)).into());
    }
}

fn depends_on_rate(draft: &Draft) -> bool {
    let mut tables = draft.workloads.iter().chain([&draft.cluster, &draft.expect]).chain(draft.single_objectives());
    tables.any(|table| DEPENDS_ON_RATE.split(' ').any(|key| table.contains_key(key)))
}

fn lower_rates(base: &mut Base) -> Option<String> {
    if depends_on_rate(&base.draft) {
        return None;
    }
    let mut lowered = Vec::new();
    let mut own_rates = BTreeMap::new();
    for (at, producer) in producers(&base.scenario.workloads).filter(|(_, producer)| is_steady(producer)) {
        let most = rate_of(base, &producer.topic);
        if let Some(rate) = producer.rate.filter(|rate| per_second(*rate) > most as f64) {
            own_rates.insert(at, rate);
            let written = base.draft.workloads[at].insert("rate", format!("{most}/s").into());
            lowered.extend(written.map(|_| format!("{most}/s for {}", producer.topic)));
        }
    }
    base.lowered_rates = Some(own_rates);
    (!lowered.is_empty())
        .then(|| format!("the rate is lowered to {}, so a loss is smaller than yours; --whole keeps it", list(lowered)))
}

/// In a compacted topic, a missing record does not count as lost once a later one has its key.
fn raise_keys(Base { draft, scenario, .. }: &mut Base) -> Option<String> {
    let mut topics = BTreeSet::new();
    for (at, producer) in producers(&scenario.workloads) {
        if matches!(producer.record_keys, RecordKeys::Distinct(keys) if i64::from(keys) < KEYS)
            && producer.file.is_none()
            && Workload::compacted_end(&scenario.workloads, &scenario.topics, &producer.topic).is_some()
        {
            draft.workloads[at].insert("keys", KEYS.into());
            topics.insert(&producer.topic);
        }
    }
    let keys = thousands(KEYS as u64);
    (!topics.is_empty())
        .then(|| format!("the producers of {} get {keys} keys, so that compaction hides no loss", list(topics)))
}

/// The keys of a workload that describe its client.
fn client(table: &InlineTable) -> InlineTable {
    let mut client = table.clone();
    client.retain(|key, _| CLIENT_KEYS.split(' ').any(|known| known == key));
    client.sort_values();
    client.fmt();
    client
}

/// Equal for two workloads with the same client, and smaller for a client that is likely to suffer more.
fn client_rank(workload: &Workload, table: &InlineTable) -> impl Ord + Clone + use<> {
    let weakness = match workload {
        Workload::Producer(own) => (
            0,
            own.acks == Acks::All,
            own.acks != Acks::None,
            own.idempotent != Some(false),
            own.transactional_id.is_none(),
        ),
        Workload::Group(own) => (1, own.commit != Commit::Before, own.from == From::Earliest, false, false),
        Workload::Consumer(_) | Workload::Registry(_) => (2, false, false, false, false),
    };
    (weakness, client(table).to_string())
}

/// An import has its workloads in the order of their files, which must not change a run.
fn forget_order(Base { draft, scenario, .. }: &mut Base) {
    let mut all = Vec::from_iter(scenario.workloads.drain(..).zip(draft.workloads.drain(..)));
    all.stable_sort_by_key(|(workload, table)| client_rank(workload, table));
    (scenario.workloads, draft.workloads) = all.into_iter().unzip();
}

/// One of these workloads for each distinct client, as far as so many topics allow. A note names the others.
fn distinct_clients(
    base: &Base,
    workloads: impl Iterator<Item = usize>,
    (topics, kind): (usize, &str),
    is_whole: bool,
    notes: &mut Vec<String>,
) -> Vec<usize> {
    let mut by_rank = BTreeMap::new();
    for at in workloads {
        by_rank.entry(client_rank(&base.scenario.workloads[at], &base.draft.workloads[at])).or_insert(at);
    }
    let most = if is_whole { usize::MAX } else { (MAX_ADDED / topics).max(2) };
    notes.extend((by_rank.len() > most).then(|| {
        format!(
            "of {} {kind}s with different settings, the {most} least durable are tried on every topic, and the others on \
             their own; --whole tries all",
            by_rank.len()
        )
    }));
    by_rank.into_values().take(most).collect()
}

/// The note for the clients that are added like these workloads.
fn added(like: &[usize], kind: &str, topics: &[String]) -> String {
    let topics = list(topics);
    match like {
        [] => format!("a {kind} with Kafka's default settings is added for {topics}"),
        [_] => format!("a {kind} with the settings of yours is added for {topics}"),
        _ => format!("a {kind} for each of your {} kinds of {kind} is added for {topics}", like.len()),
    }
}

fn add_producers(base: &mut Base, is_whole: bool, notes: &mut Vec<String>) -> Option<String> {
    let workloads = &base.scenario.workloads;
    let mut unwritten = Vec::from_iter(base.scenario.topics.iter().map(|topic| topic.name.clone()));
    unwritten.retain(|name| {
        !is_reserved(workloads, name) && !producers(workloads).any(|(_, own)| own.topic == *name && is_steady(own))
    });
    if unwritten.is_empty() {
        return None;
    }
    let all = producers(workloads).map(|(at, _)| at);
    let like = distinct_clients(base, all, (unwritten.len(), "producer"), is_whole, notes);
    let mut ids = (0..).map(|number| format!("drill-{number}"));
    for name in &unwritten {
        let rate = format!("{}/s", rate_of(base, name).div_ceil(like.len().max(1) as u64));
        let plain = table! { "kind" => "producer", "topic" => name, "rate" => rate, "keys" => KEYS };
        base.draft.workloads.extend(like.is_empty().then(|| plain.clone()));
        for at in &like {
            let mut table = plain.clone();
            set(&mut table, client(&base.draft.workloads[*at]));
            // Producers with one transactional id would fence each other.
            if matches!(&workloads[*at], Workload::Producer(own) if own.transactional_id.is_some()) {
                table.insert("transactional_id", ids.next()?.into());
            }
            base.draft.workloads.push(table);
        }
    }
    base.chosen.with_copied_clients.extend(unwritten.iter().filter(|_| !like.is_empty()).cloned());
    Some(added(&like, "producer", &unwritten))
}

fn add_groups(base: &mut Base, origin: Origin, is_whole: bool, notes: &mut Vec<String>) -> Option<String> {
    let workloads = &base.scenario.workloads;
    let is_read =
        |name| workloads.iter().any(|one| !matches!(one, Workload::Producer(_)) && one.topics().contains(name));
    let names = || base.scenario.topics.iter().map(|topic| &topic.name).filter(|name| !is_reserved(workloads, name));
    let unread = Vec::from_iter(names().filter(|name| !is_read(name)).cloned());
    let all = || groups(&base.scenario).filter(|(_, group)| group.to.is_none()).map(|(at, _)| at);
    base.chosen.has_default_group = origin == Origin::Imported && all().any(|at| is_example(&base.draft.workloads[at]));
    if unread.is_empty() {
        return None;
    }
    let like = distinct_clients(base, all(), (unread.len(), "group"), is_whole, notes);
    let plain = |name: &str| table! { "kind" => "group", "group" => name, "topics" => Array::from_iter(&unread) };
    if like.is_empty() {
        let mut table = plain("drill-readers");
        set(&mut table, table! { "commit" => "auto", "from" => "latest" });
        base.draft.workloads.push(table);
        base.chosen.has_default_group = true;
    }
    for (nth, at) in (1..).zip(&like) {
        if origin == Origin::Imported {
            base.draft.workloads[*at].insert("topics", Array::from_iter(names()).into());
        } else {
            let mut table = plain(&if nth == 1 { "drill-readers".to_owned() } else { format!("drill-readers-{nth}") });
            set(&mut table, client(&base.draft.workloads[*at]));
            base.draft.workloads.push(table);
        }
    }
    base.chosen.with_copied_clients.extend(unread.iter().filter(|_| !like.is_empty()).cloned());
    Some(added(&like, "group", &unread))
}

/// Whether an imported group has only the two defaults that the import gives a consumer without settings.
fn is_example(group: &InlineTable) -> bool {
    group.get("settings").and_then(|settings| settings.as_inline_table()).is_some_and(|settings| {
        settings.len() == 2
            && settings.get("auto.offset.reset").and_then(|reset| reset.as_str()) == Some("latest")
            && settings.get("enable.auto.commit").and_then(|commits| commits.as_bool()) == Some(true)
    })
}
