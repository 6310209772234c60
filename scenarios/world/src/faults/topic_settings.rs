//! The settings that a topic may have at each moment, so that a change neither promises nor excuses anything before its request.

use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_language::{Action, Plan, Topic};
use tribunal_model::TopicFacts;
use tribunal_protocol::Str;

use crate::checks::service::{PossibleSettings, limits};
use crate::faults::Faults;
use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::node::Node;

/// The time in which a change reaches all brokers of a cluster that no fault has disturbed.
const SPREADS_WITHIN: Span = Span::from_secs(5);

/// For each topic: the number of happened faults whose changes all brokers are known to have.
pub(crate) type Confirmed = SortedMap<String, usize>;

impl Faults {
    /// Tells the checks what the topics may have from now on.
    pub(crate) fn tell_settings(&self, plan: &Plan, kernel: &mut SimKernel) {
        for topic in plan.topics.iter().filter(|topic| is_altered(plan, topic)) {
            let Some(&id) = self.ids.get(topic.name.as_str()) else { continue };
            let possible = self.possible_settings(plan, topic, self.confirmed.get(&topic.name).copied().unwrap_or(0));
            let known = Some(of_brokers(topic, kernel)).filter(|known| !known.ages.is_empty());
            let facts @ TopicFacts { kept, .. } = possible.facts(plan, topic, known.as_ref());
            let (now, checks) = (kernel.now(), &mut kernel.observer_mut().checks);
            checks.service.iter_mut().for_each(|service| service.set_topic(id, facts.clone()));
            kept.into_iter().for_each(|kept| checks.history.note_retention(now, id, kept));
        }
    }

    /// Forgets the values that every broker has replaced.
    pub(crate) fn confirm_settings(&mut self, plan: &Plan, kernel: &SimKernel) {
        let count = self.log.happened.len();
        for topic in plan.topics.iter().filter(|topic| is_altered(plan, topic)) {
            let last = self.log.happened.iter().rfind(|one| alters(&plan.faults[one.fault].action, topic));
            // A recreated topic may have its first settings again.
            let is_recreated =
                |action: &Action| matches!(action, Action::RecreateTopic(own) if own.topic == topic.name);
            if let Some(last) = last.filter(|_| !plan.faults.iter().any(|fault| is_recreated(&fault.action)))
                && self.has_spread(plan, last.began, kernel)
                && of_brokers(topic, kernel).is_within(&self.possible_settings(plan, topic, count))
            {
                self.confirmed.insert(topic.name.clone(), count);
            }
        }
    }

    /// Whether every broker has heard of a change. Without their metadata, only the time without faults tells.
    fn has_spread(&self, plan: &Plan, asked: Time, kernel: &SimKernel) -> bool {
        let present = self.brokers.iter().copied().filter(|node| !self.absent.contains(node));
        let nodes: Vec<NodeId> = present.chain([ADMIN]).collect();
        let Some(calm) = kernel.calm_since(&nodes).filter(|_| self.zombies.is_empty()) else { return false };
        let recovered = if calm == Time(0) || !self.has_disturbed(plan) { asked } else { calm + limits(plan).settle };
        kernel.observer().checks.has_truth || kernel.now() >= recovered.max(asked) + SPREADS_WITHIN
    }

    fn has_disturbed(&self, plan: &Plan) -> bool {
        let is_harmless = |action: &Action| matches!(action, Action::AlterTopic(_) | Action::DeleteRecords(_));
        !self.log.happened.iter().all(|one| is_harmless(&plan.faults[one.fault].action))
    }

    /// The values after the first `confirmed` faults, and all that were requested later.
    fn possible_settings(&self, plan: &Plan, topic: &Topic, confirmed: usize) -> PossibleSettings {
        let mut possible = PossibleSettings::at_start(topic);
        for (index, one) in self.log.happened.iter().enumerate() {
            possible.add(topic, &plan.faults[one.fault].action, index < confirmed);
        }
        possible
    }
}

fn alters(action: &Action, topic: &Topic) -> bool {
    matches!(action, Action::AlterTopic(alter) if alter.topic == topic.name)
}

fn is_altered(plan: &Plan, topic: &Topic) -> bool {
    plan.faults.iter().any(|fault| alters(&fault.action, topic) || fault.action.broker_settings().next().is_some())
}

/// The settings in the metadata of the simulated brokers that run. `answers-agree` compares them with what was requested.
fn of_brokers(topic: &Topic, kernel: &SimKernel) -> PossibleSettings {
    let (name, mut known) = (Str::from(topic.name.as_str()), PossibleSettings::default());
    for (_, machine) in kernel.machines().iter() {
        let Node::Broker(broker) = machine else { continue };
        let Some(config) = broker.image().map(|image| image.topic_config(&name, broker.config())) else { continue };
        known.ages.push(config.retention_ms.map(|ms| ms as u64));
        known.sizes.push(config.retention_bytes);
        known.min_insync.push(config.min_insync_replicas as u32);
    }
    known
}
