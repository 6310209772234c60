//! Gives one workload of a drawn scenario to a client library. The others keep our client, so that a failure has one suspect.

use tribunal_contract::Span;
use tribunal_language::{
    Acks, Action, Assignor, Client, ClientKind, Cluster, Commit, Compression, Consumer, Fault, From, Group, Library,
    ProcessFault, Producer, Protocol, RequestFault, Reset, Scenario, Target, Workload,
};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_world::run::HuntedLibrary;

use super::draws::Draws;
use super::themes::add;

/// The keys that a library gets even with our defaults, because its own would make a run last minutes.
const TIMEOUTS: [&str; 7] = [
    "delivery_timeout",
    "heartbeat_interval",
    "max_poll_interval",
    "metadata_max_age",
    "request_timeout",
    "session_timeout",
    "transaction_timeout",
];

/// The `segment.bytes` of a pipeline's output. librdkafka's batches have up to 1,000,000 bytes.
const OUTPUT_SEGMENT: u64 = 1 << 20;

/// Keeps the producers and at most one reader, and limits the library's workload to what its driver supports.
pub(super) fn assign(scenario: &mut Scenario, library: &HuntedLibrary, draws: &mut Draws) {
    let has_transactions = super::requests::coordinated(scenario).1;
    let reads_alone = library.supports("assign") && draws.percent(if has_transactions { 15 } else { 30 });
    let reader = scenario.workloads.iter().rev().find(|workload| match workload {
        Workload::Consumer(_) => reads_alone,
        Workload::Group(own) => library.supports(if own.to.is_some() { "pipeline" } else { "subscribe" }),
        Workload::Producer(_) | Workload::Registry(_) => false,
    });
    let reader = reader.cloned();
    scenario.workloads.retain(|workload| matches!(workload, Workload::Producer(_)));
    // KafkaJS needs further packages to read the other codecs.
    if matches!(library.client, Client::Library(Library::Kafkajs, _)) {
        for workload in &mut scenario.workloads {
            if let Workload::Producer(own) = workload {
                own.compression = own.compression.map(|_| Compression::Gzip);
            }
        }
    }
    // Few libraries notice that a log was truncated (KIP-320), and none promises anything about expired offsets.
    scenario.topics.iter_mut().for_each(|topic| topic.unclean_election = false);
    scenario.cluster.offsets_retention = Cluster::default().offsets_retention;
    // Most libraries have the old protocol of transactions, whose late writes only the verification refuses.
    scenario.cluster.verify_transactions = true;
    let index = if reader.is_some() { scenario.workloads.len() } else { 0 };
    scenario.workloads.extend(reader);
    give(scenario, index, library);
}

/// Gives the workload with this index to the library.
pub(super) fn give(scenario: &mut Scenario, index: usize, library: &HuntedLibrary) {
    match &mut scenario.workloads[index] {
        Workload::Consumer(own) => consumer(own, library),
        Workload::Group(own) => {
            group(own, library);
            // The library chooses the size of its batches, and a broker refuses one that is larger than a segment.
            for output in scenario.topics.iter_mut().filter(|topic| own.to.as_ref() == Some(&topic.name)) {
                output.segment_bytes = Some(OUTPUT_SEGMENT);
            }
        }
        Workload::Producer(own) => producer(own, library),
        Workload::Registry(_) => {}
    }
    Workload::use_client(&mut scenario.workloads[index..=index], &library.client);
    scenario.workloads[index].leave_to_library(|key| !TIMEOUTS.contains(&key));
}

fn consumer(own: &mut Consumer, library: &HuntedLibrary) {
    let usual = Consumer::default();
    own.seek_every = own.seek_every.filter(|_| library.supports("seek"));
    (own.from, own.clients, own.request_timeout) = (From::Earliest, 1, usual.request_timeout);
    (own.fetch_min_bytes, own.fetch_max_wait, own.settings) =
        (usual.fetch_min_bytes, usual.fetch_max_wait, usual.settings);
}

fn group(own: &mut Group, library: &HuntedLibrary) {
    let usual = Group::default();
    own.members = own.members.min(if own.to.is_none() || library.supports("shared-pipeline") { 2 } else { 1 });
    (own.by_pattern, own.instances, own.from, own.settings) = (false, None, From::Earliest, usual.settings);
    (own.session_timeout, own.max_poll_interval) = (usual.session_timeout, usual.max_poll_interval);
    (own.request_timeout, own.compression) = (usual.request_timeout, own.compression.map(|_| Compression::Gzip));
    own.transaction_timeout = own.to.as_ref().map(|_| own.max_poll_interval);
    (own.heartbeat_interval, own.fetch_max_wait) = (usual.heartbeat_interval, usual.fetch_max_wait);
    own.fixed &= library.supports("static");
    if own.protocol != Protocol::Classic && !library.supports("consumer-protocol")
        || own.assignor == Assignor::CooperativeSticky && !library.supports("cooperative")
    {
        (own.protocol, own.assignor) = (Protocol::Classic, Assignor::Range);
    }
    if own.commit == Commit::Auto && !library.supports("auto-commit")
        || own.commit == Commit::Before && !library.supports("commit-outcome")
    {
        own.commit = Commit::After;
    }
}

fn producer(own: &mut Producer, library: &HuntedLibrary) {
    let usual = Producer::default();
    (own.clients, own.settings, own.compression) = (1, usual.settings, own.compression.map(|_| Compression::Gzip));
    (own.request_timeout, own.transaction_timeout) = (usual.request_timeout, usual.transaction_timeout);
    (own.delivery_timeout, own.max_request_size) =
        (own.delivery_timeout.max(Span::from_secs(3)), usual.max_request_size);
    if !library.supports("transactions") || !library.supports("idempotence") {
        (own.transactional_id, own.transaction_records, own.abort_percent) = (None, usual.transaction_records, 0);
    }
    own.idempotent = Some(own.is_idempotent() && library.supports("idempotence"));
    if !own.is_idempotent() {
        // Libraries differ in whether one request in flight keeps the order of retries.
        own.max_in_flight = usual.max_in_flight;
    }
}

/// The workload that has the library.
pub(super) fn suspect(scenario: &Scenario) -> Option<&Workload> {
    scenario.workloads.iter().find(|workload| workload.driver().is_some())
}

/// Its first client.
pub(super) fn target(workload: &Workload) -> Target {
    match workload {
        Workload::Group(own) => Target::Member(own.group.clone(), 0),
        Workload::Producer(_) => Target::Client(ClientKind::Producer, 0),
        Workload::Consumer(_) | Workload::Registry(_) => Target::Client(ClientKind::Consumer, 0),
    }
}

/// Adds a fault of the library's threads or sockets. Two outlast the usual timeout of a connect, which is 30 s.
pub(super) fn add_process_fault(scenario: &mut Scenario, draws: &mut Draws) {
    let Some(of) = suspect(scenario).map(target) else { return };
    let (none, at) = (ProcessFault { of: of.clone(), ..ProcessFault::default() }, 400 + draws.below(2_500));
    let (what, millis) = match draws.below(7) {
        0 => (ProcessFault { connect_hangs: true, ..none }, 35_000),
        1 => (ProcessFault { full_send_buffer: true, ..none }, 35_000),
        2 => (ProcessFault { packet_loss: 30, ..none }, 10_000),
        3 => (ProcessFault { unresolved_names: true, ..none }, 5_000),
        _ => (ProcessFault { delayed_thread: Some(String::new()), ..none }, draws.pick(&[200, 1_000, 5_000])),
    };
    // Only a client without connections connects, and looks names up.
    let needs_reset = what.connect_hangs || what.unresolved_names;
    add(scenario, at, Fault::new(what).lasting(Span::from_millis(millis)));
    if needs_reset {
        add(scenario, at, Fault::new(Reset { between: [of, Target::All], half_open: false }));
    }
}

/// Whether a correct library survives an action, whichever versions of requests it sends.
pub(super) fn is_fair(action: &Action, scenario: &Scenario) -> bool {
    use ApiKey::*;
    use ErrorCode::{
        CoordinatorNotAvailable, FencedLeaderEpoch, FetchSessionIdNotFound, NotCoordinator, OffsetNotAvailable,
        UnknownLeaderEpoch, UnknownTopicOrPartition, UnstableOffsetCommit,
    };
    let RequestFault { api, error, applied, delay, late, .. } = match action {
        // The Java producer measures `linger.ms` on the wall clock, and sends nothing until it has made up for a jump back.
        Action::Clock(clock) => return clock.offset.0 > -5_000_000_000,
        Action::Request(request) if request.from.is_none() => request,
        _ => return true,
    };
    let is_plain = |has: fn(&Producer) -> bool| matches!(suspect(scenario), Some(Workload::Producer(own)) if has(own));
    let Some(api) = api.ours() else { return true };
    match (api, error) {
        // Before KIP-890 a late one ends the next transaction, whatever the client does.
        (EndTxn, None) => late.is_none() && (delay.is_none() || *applied),
        (InitProducerId, Some(NotCoordinator | CoordinatorNotAvailable)) => {
            !is_plain(|own| own.transactional_id.is_none())
        }
        (Produce, Some(_)) => !is_plain(|own| own.acks == Acks::None),
        // To a library this may mean that the topic was deleted.
        (Fetch | ListOffsets, Some(UnknownTopicOrPartition)) | (Metadata, Some(_)) => false,
        // Only newer versions get these.
        (_, Some(FencedLeaderEpoch | FetchSessionIdNotFound | OffsetNotAvailable | UnknownLeaderEpoch)) => false,
        (_, error) => *error != Some(UnstableOffsetCommit),
    }
}
