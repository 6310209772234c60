//! Makes sure that every topic is written and read throughout a drill.

use toml_edit::{Array, InlineTable};
use tribunal_contract::Span;
use tribunal_language::internal::{Acks, Group, Producer, SCHEMAS, Scenario, Workload};
use tribunal_reports::words::list;

use crate::base::{Base, Origin};
use crate::draft::{Draft, seconds, set, table};
use crate::failures::ADDED_TRANSACTIONS;

/// Records per second of all producers, unless the partitions are more. An outage is exact to the time between two records.
const RATE: f64 = 30.0;
/// Enough keys that compaction hides no loss.
const KEYS: i64 = 1_000_000;
/// With one of these keys, the rate decides the result.
const DEPENDS_ON_RATE: &str = "bandwidth calibration consumer_lag disk_throughput machine_bandwidth processing";
/// The keys that describe a client, as opposed to its load.
const CLIENT_KEYS: &str = "acks assignor batch_size commit commit_interval delivery_timeout fetch_max_wait from heartbeat_interval \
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

/// The weakest `acks` of a topic's producers, unless that is `all`. A topic that a large cluster leaves out has the first producer's.
pub(crate) fn weak_acks(scenario: &Scenario, topic: &str) -> Option<Acks> {
    let is_kept = scenario.topics.iter().any(|kept| kept.name == topic);
    let own = producers(&scenario.workloads)
        .enumerate()
        .filter(|(nth, (_, own))| if is_kept { own.topic == topic } else { *nth == 0 });
    own.map(|(_, (_, own))| own.acks).filter(|acks| *acks != Acks::All).max_by_key(|acks| *acks == Acks::None)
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

/// Adds a transactional producer, on a topic that outlasts the crash of a broker.
pub(crate) fn add_transactions(draft: &mut Draft, scenario: &Scenario) {
    let (name, replicas) = (ADDED_TRANSACTIONS, i64::from(scenario.cluster.brokers.min(3)));
    // The file of an earlier drill has it already.
    if scenario.topics.iter().all(|topic| topic.name != name) {
        draft.topics.push(table! { "name" => name, "partitions" => 1, "replication" => replicas, "min_insync" => (replicas - 1).max(1) });
        draft.workloads.push(table! {
            "kind" => "producer", "topic" => name, "transactional_id" => name, "rate" => "10/s", "keys" => KEYS,
            "start" => seconds(start(scenario)),
        });
    }
}

/// Whether a producer can go on for any time, unlike one that sends a list of records.
fn is_steady(producer: &Producer) -> bool {
    producer.file.is_none() && producer.at.is_none()
}

pub(crate) fn add(base: &mut Base, origin: Origin, is_whole: bool) {
    let mut notes = Vec::new();
    notes.extend(run_throughout(base));
    if !is_whole {
        notes.extend(lower_rates(base));
    }
    notes.extend(add_producers(base));
    notes.extend(add_group(base, origin));
    match origin {
        Origin::Written => base.notes.append(&mut notes),
        Origin::Imported => base.notes.push(
            "every topic gets a light load, with the imported client settings or else Kafka's defaults (acks=all)"
                .to_owned(),
        ),
    }
}

/// The records per second that a drill sends to a topic: at least one for each partition.
fn rate_of(base: &Base, name: &str) -> u64 {
    let topics = &base.scenario.topics;
    let all: u32 = topics.iter().map(|topic| topic.partitions).sum();
    let own = topics.iter().find(|topic| topic.name == name).map_or(1, |topic| topic.partitions);
    (f64::from(own) * (RATE / f64::from(all)).max(1.0)).ceil() as u64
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

fn lower_rates(base: &mut Base) -> Option<String> {
    let tables = || base.draft.workloads.iter().chain([&base.draft.cluster, &base.draft.expect]);
    if tables().any(|table| DEPENDS_ON_RATE.split(' ').any(|key| table.contains_key(key))) {
        return None;
    }
    let mut lowered = Vec::new();
    for (at, producer) in producers(&base.scenario.workloads).filter(|(_, producer)| is_steady(producer)) {
        let most = rate_of(base, &producer.topic);
        if producer.rate.is_some_and(|rate| f64::from(rate.count) / rate.per.as_secs_f64() > most as f64) {
            let written = base.draft.workloads[at].insert("rate", format!("{most}/s").into());
            lowered.extend(written.map(|_| format!("{most}/s for {}", producer.topic)));
        }
    }
    (!lowered.is_empty())
        .then(|| format!("the rate is lowered to {}, so a loss is smaller than yours; --whole keeps it", list(lowered)))
}

/// A workload with `own` keys, and the client settings of the workload at index `like`.
fn workload(base: &Base, mut own: InlineTable, like: Option<usize>) -> InlineTable {
    let mut client = like.map(|at| base.draft.workloads[at].clone()).unwrap_or_default();
    client.retain(|key, _| CLIENT_KEYS.split(' ').any(|known| known == key));
    set(&mut own, client);
    own
}

fn settings_of(like: Option<usize>, kind: &str) -> String {
    like.map_or("Kafka's default settings".to_owned(), |_| format!("the settings of the first {kind}"))
}

fn add_producers(base: &mut Base) -> Option<String> {
    let workloads = &base.scenario.workloads;
    let first = producers(workloads).next();
    let (like, mut added) = (first.map(|(at, _)| at), Vec::new());
    for name in base.scenario.topics.iter().map(|topic| &topic.name) {
        if is_reserved(workloads, name) || producers(workloads).any(|(_, own)| own.topic == *name && is_steady(own)) {
            continue;
        }
        let rate = format!("{}/s", rate_of(base, name));
        let mut table =
            workload(base, table! { "kind" => "producer", "topic" => name, "rate" => rate, "keys" => KEYS }, like);
        // Producers with one transactional id would fence each other.
        if first.is_some_and(|(_, first)| first.transactional_id.is_some()) {
            table.insert("transactional_id", format!("drill-{}", added.len()).into());
        }
        base.draft.workloads.push(table);
        added.push(name);
    }
    (!added.is_empty())
        .then(|| format!("a producer with {} is added for {}", settings_of(like, "producer"), list(added)))
}

fn add_group(base: &mut Base, origin: Origin) -> Option<String> {
    let workloads = &base.scenario.workloads;
    let is_read =
        |name| workloads.iter().any(|one| !matches!(one, Workload::Producer(_)) && one.topics().contains(name));
    let names = || base.scenario.topics.iter().map(|topic| &topic.name).filter(|name| !is_reserved(workloads, name));
    let unread: Vec<_> = names().filter(|name| !is_read(name)).collect();
    let like = workloads.iter().position(|one| matches!(one, Workload::Group(group) if group.to.is_none()));
    match like {
        _ if unread.is_empty() => return None,
        Some(at) if origin == Origin::Imported => {
            base.draft.workloads[at].insert("topics", Array::from_iter(names()).into());
        }
        _ => {
            let topics = Array::from_iter(unread.iter().copied());
            let mut own = table! { "kind" => "group", "group" => "drill-readers", "topics" => topics };
            if like.is_none() {
                set(&mut own, table! { "commit" => "auto", "from" => "latest" });
            }
            let table = workload(base, own, like);
            base.draft.workloads.push(table);
        }
    }
    Some(format!("a group with {} is added for {}", settings_of(like, "group"), list(unread)))
}
