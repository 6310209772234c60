//! The clients of the end of a run: the prober and the auditor.

use tribunal_client::{ConsumerConfig, Isolation, NetConfig, OffsetReset, ProducerConfig, ProducerRecord};
use tribunal_contract::Span;
use tribunal_language::{Plan, Workload};
use tribunal_protocol::Str;

use super::{all_partitions, broker_nodes, has_transactions};
use crate::apps::{ConsumerAppConfig, DueRecord, ProducerAppConfig, Source, ValueFormat, Values};

/// The auditor, which reads everything from the beginning at the end of a run.
pub(crate) fn auditor(plan: &Plan) -> ConsumerAppConfig {
    let mut client = ConsumerConfig::new(broker_nodes(&plan.cluster));
    client.offset_reset = OffsetReset::Earliest;
    // It reaches the end only if every transaction has ended.
    if has_transactions(plan) {
        client.isolation = Isolation::ReadCommitted;
    }
    client.net = quick(plan, client.net);
    if let Some(bandwidth) = super::bandwidth(plan) {
        // A fetch takes a second at most, and leaves room for every partition. Its first batch comes whole, whatever its size.
        client.max_bytes = client.max_bytes.min(bandwidth.try_into().unwrap_or(i32::MAX));
        let share = client.max_bytes / all_partitions(plan).len().max(1) as i32;
        client.max_partition_bytes = client.max_partition_bytes.min(share.max(1));
        let largest = plan.topics.iter().map(|topic| topic.max_message_bytes.unwrap_or(1 << 20)).max().unwrap_or(0);
        client.net.request_timeout = client.net.request_timeout.max(transfer_time(plan, largest).times(2));
    }
    let listens = |workload: &Workload| matches!(workload, Workload::Group(group) if group.listener.is_some());
    ConsumerAppConfig {
        client,
        partitions: all_partitions(plan),
        begins_at: None,
        start_after: Span::ZERO,
        max_poll_records: 10_000,
        tells_headers: plan.workloads.iter().any(listens),
        seeks: None,
    }
}

/// The prober, which writes a few records to every partition once the cluster is healed.
pub(crate) fn prober(plan: &Plan) -> ProducerAppConfig {
    let mut client = ProducerConfig::new(broker_nodes(&plan.cluster));
    client.net = quick(plan, client.net);
    client.delivery_timeout = Span::from_secs(60);
    client.max_block = Span::from_secs(60);
    // Each partition takes a batch, and those without a leader must not hold up the others.
    client.buffer_memory = u64::from(u32::MAX) * u64::from(client.batch_size);
    let records = all_partitions(plan).into_iter().enumerate().map(|(n, partition)| probe(plan, n as u64, partition));
    let source = Source::Given(records.collect());
    ProducerAppConfig {
        client,
        start_after: Span::ZERO,
        source,
        transactions: None,
        compression: Default::default(),
        timestamp_lag: None,
    }
}

/// The `n`th record of the prober for a partition.
pub(crate) fn probe(plan: &Plan, n: u64, (topic, partition): (Str, i32)) -> DueRecord {
    let values = Values { client: Str::from_static("probe"), number: u32::from(u16::MAX), format: ValueFormat::Text };
    // A compacted topic refuses records without key.
    let keyed = Workload::compacted_end(&plan.workloads, &plan.topics, &topic).is_some();
    let record = ProducerRecord {
        topic,
        partition: Some(partition),
        timestamp: None,
        key: keyed.then(|| values.value(n, 0)),
        value: Some(values.value(n, 16)),
        headers: Vec::new(),
    };
    DueRecord { due: Span::ZERO, record }
}

/// The time that so many bytes take on one link.
pub(crate) fn transfer_time(plan: &Plan, bytes: u64) -> Span {
    Span::from_millis(super::bandwidth(plan).map_or(0, |bandwidth| bytes.saturating_mul(1_000) / bandwidth.max(1)))
}

/// Shortens waits, because clients of the liveness phase must not wait longer than the cluster.
fn quick(plan: &Plan, mut net: NetConfig) -> NetConfig {
    let (message, sync) = super::slowest(plan);
    net.request_timeout = Span::from_secs(2).max((message + sync).times(8));
    net.retry_backoff = Span::from_millis(50);
    net.retry_backoff_max = Span::from_millis(200);
    net.reconnect_backoff = Span::from_millis(50);
    net.reconnect_backoff_max = Span::from_millis(200);
    net.allow_auto_create = false;
    net
}
