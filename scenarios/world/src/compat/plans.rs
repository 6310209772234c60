//! Released functions that derive something from a plan.

use tribunal_common::{BrokerConfig, Bug};
use tribunal_language::internal::Released;
use tribunal_language::plan::Plan;
use tribunal_language::{Cluster, Topic};
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_reports::{Conditions, ReportError};

use crate::apps::ProducerAppConfig;
use crate::{Triggers, build, hosted};

/// The plan's producers, except those with an outbox.
pub fn producers(plan: &Plan) -> Vec<ProducerAppConfig> {
    build::producers(&plan.to_working())
}

/// The configuration of broker `id` in its given incarnation, counted from 0.
pub fn broker_config(cluster: &Cluster, seed: u64, bugs: &[Bug], id: u32, incarnation: u32) -> BrokerConfig {
    build::broker_config(&cluster.to_working(), seed, bugs, id, incarnation)
}

/// The request that creates a topic of a scenario.
pub fn creatable_topic(topic: &Topic) -> CreatableTopic {
    build::creatable_topic(&topic.to_working())
}

/// The session timeout and the heartbeat interval of the consumer protocol, in milliseconds. Brokers have one for all
/// groups: the longest session and the shortest interval that a group of the plan asks for.
pub fn consumer_sessions(plan: &Plan) -> (i32, i32) {
    build::consumer_sessions(&plan.to_working())
}

/// Sets the broker settings that `[cluster]` has no key for. They were checked when the file was read.
pub fn apply_settings(plan: &Plan, cfg: &mut BrokerConfig) {
    build::apply_settings(&plan.to_working(), cfg);
}

/// The settings that all brokers of a plan share.
pub fn broker_settings(plan: &Plan) -> BrokerConfig {
    build::broker_settings(&plan.to_working())
}

/// The timeouts that decide how long an outage lasts, for the report.
pub fn conditions(plan: &Plan, brokers: &BrokerConfig) -> Conditions {
    build::conditions(&plan.to_working(), brokers)
}

/// The first thing in a plan that needs our own simulator's network, with its line.
pub fn unsupported(world: &str, plan: &Plan) -> Option<ReportError> {
    hosted::refusal(world, &plan.to_working())
}

impl Triggers {
    /// The conditions of a plan's faults.
    pub fn new(plan: &Plan) -> Triggers {
        Triggers::of(&plan.to_working())
    }
}
