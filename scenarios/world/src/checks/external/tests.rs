//! For each property: input that keeps it, and input that violates it.

mod files;
mod running;

use tribunal_language::{Scenario, Source};
use tribunal_model::Excuse;
use tribunal_model::Property::*;
use tribunal_protocol::Uuid;
use tribunal_protocol::messages::metadata_response::*;

use super::*;

const ID: TopicIdPartition = TopicIdPartition { topic: Uuid(77), partition: 0 };
const BROKERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LEADER: NodeId = BROKERS[0];

/// The properties that three serving brokers violate by what `happens`.
pub(crate) fn violated(happens: impl FnOnce(&mut ExternalChecks)) -> Vec<Property> {
    outcome(happens).0
}

/// The same, and the excuses that were used.
fn outcome(happens: impl FnOnce(&mut ExternalChecks)) -> (Vec<Property>, Vec<Excuse>) {
    let source = Source::new(
        "s.toml",
        "name='s'\ncluster = { defaults = 'short', fault_atlas = true }\n[[topic]]\nname='t'\n[[workload]]\nkind='producer'\ntopic='t'\nrate='1/s'",
    );
    let plan = Plan::generate(&Scenario::parse(source).unwrap_or_else(|wrong| panic!("{wrong}")), 0);
    let mut checks = ExternalChecks::new(&plan, &["producer.id.expiration.ms=1000".into()]);
    checks.names.topic(ID.topic, "t");
    BROKERS.iter().for_each(|node| checks.see_process(*node, ProcessState::Serving));
    happens(&mut checks);
    let used = checks.results.events.truth().excused().all().into_iter().map(|one| one.rule);
    (checks.results.violations.iter().map(|violation| violation.property).collect(), used.collect())
}

fn metadata(leader_id: i32, leader_epoch: i32, isr: &[i32]) -> MetadataResponse {
    let (replica_nodes, isr_nodes) = (vec![1, 2, 3], isr.to_vec());
    let partitions =
        vec![MetadataResponsePartition { leader_id, leader_epoch, replica_nodes, isr_nodes, ..Default::default() }];
    MetadataResponse {
        brokers: (1..=3).map(|node_id| MetadataResponseBroker { node_id, ..Default::default() }).collect(),
        topics: vec![MetadataResponseTopic { topic_id: ID.topic, partitions, ..Default::default() }],
        ..Default::default()
    }
}

/// Polls the leader until its high watermark, last stable offset and log start count.
fn poll(checks: &mut ExternalChecks, epoch: i32, isr: &[i32], [high_watermark, stable, start]: [i64; 3]) {
    for _ in 0..3 {
        checks.see_metadata(LEADER, &metadata(1, epoch, isr));
        checks.see_offsets(LEADER, ID, high_watermark, Some(stable), Some(start));
    }
}
