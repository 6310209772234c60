//! Admin requests on topics: DeleteRecords, AlterConfigs, CreatePartitions, and topics that are deleted and created again.

use tribunal_language::{AlterTopic, Before, DeleteRecords, Plan, RecreateTopic};
use tribunal_model::RunEvent;
use tribunal_protocol::Str;

use crate::apps::AdminInput;
use crate::cluster;
use crate::faults::Faults;
use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::node::{Node, NodeInput};

/// The offset that means the high watermark in DeleteRecords.
const HIGH_WATERMARK: i64 = -1;

impl Faults {
    /// Has the admin client delete a topic and create it again, unless too few brokers are left for its replicas.
    pub(super) fn recreate_topic(&mut self, plan: &Plan, kernel: &mut SimKernel, again: &RecreateTopic) {
        if !self.has_brokers_for(plan, &again.topic) {
            return self.log.leave_move_out();
        }
        let topic = Str::from(again.topic.as_str());
        let now = kernel.now();
        let observer = kernel.observer_mut();
        // A program's history is read from its requests, which need not say which topic of a name they mean.
        let has_program_history = observer.outside.reported.is_some();
        if !has_program_history && let Some(id) = self.ids.get(&topic) {
            observer.checks.invariants.note(now, RunEvent::DeletingTopic(*id));
        }
        kernel.input(ADMIN, NodeInput::Admin(AdminInput::Recreate { topic }));
    }

    /// Asks the admin to delete records. A share counts the committed records by ground truth.
    pub(crate) fn delete_records(&mut self, kernel: &mut SimKernel, delete: &DeleteRecords) {
        let Some(partition) = self.partition(&delete.partition) else { return };
        let before = match delete.before {
            Before::HighWatermark => HIGH_WATERMARK,
            Before::Offset(offset) => offset as i64,
            Before::Share(percent) => {
                let (start, end) = cluster::of(kernel).committed(kernel, partition);
                let records = (end - start).max(0);
                start + (i128::from(records) * i128::from(percent) / 100) as i64
            }
        };
        self.deletions.push((
            kernel.now(),
            delete.partition.clone(),
            partition,
            (before != HIGH_WATERMARK).then_some(before),
        ));
        let topic = Str::from(delete.partition.topic.as_str());
        let input = AdminInput::DeleteRecords { topic, partition: partition.partition, before };
        kernel.input(ADMIN, NodeInput::Admin(input));
    }

    /// Whether as many brokers as a topic has replicas are there to stay. Otherwise it could be deleted, and not created again.
    pub(crate) fn has_brokers_for(&self, plan: &Plan, topic: &str) -> bool {
        let gone = self.buried.iter().filter(|node| !self.dedicated.contains(node)).count() + self.absent.len();
        let wanted = plan.topics.iter().find(|one| one.name == topic).map_or(0, |one| one.replication);
        plan.cluster.brokers as usize >= gone + wanted as usize
    }

    /// Takes over the ids of topics that were recreated.
    pub(crate) fn renew_topics(&mut self, kernel: &mut SimKernel) {
        let Some(Node::Admin(admin)) = kernel.machine(ADMIN) else { return };
        // A user's program has topics that the admin does not know.
        let of_program = kernel.observer().outside.attachment.as_ref().filter(|_| self.program.is_some());
        let ids = of_program.map_or_else(|| admin.topic_ids().clone(), |real| real.facts().borrow().topics.clone());
        if ids.iter().all(|(name, id)| self.ids.get(name) == Some(id))
            && (self.program.is_some() || ids.len() == self.ids.len())
        {
            return;
        }
        let known = self.ids.clone();
        // A deleted topic keeps its id until its successor is there.
        self.ids.retain(|_, _| self.program.is_some());
        self.ids.extend(ids);
        self.atlas.name_topics(&self.ids);
        for (name, &id) in &self.ids {
            kernel.observer_mut().checks.invariants.name_topic(id, name);
            if let Some(&old) = known.get(name).filter(|old| **old != id) {
                self.renewed.insert(id);
                kernel.observer_mut().checks.service.iter_mut().for_each(|service| service.renew_topic(old, id));
            }
        }
    }
}

/// The admin commands for new settings and more partitions of a topic.
pub(crate) fn alter_topic(alter: &AlterTopic) -> impl Iterator<Item = AdminInput> {
    let topic = Str::from(alter.topic.as_str());
    let configs = [
        ("min.insync.replicas", alter.min_insync.map(u64::from)),
        ("retention.ms", alter.retention_ms),
        ("retention.bytes", alter.retention_bytes),
        ("max.message.bytes", alter.max_message_bytes),
    ];
    let configs: Vec<_> = configs
        .into_iter()
        .filter_map(|(name, value)| Some((Str::from_static(name), Str::from(value?.to_string()))))
        .collect();
    let more = alter.partitions.map(|count| AdminInput::AddPartitions { topic: topic.clone(), count: count as i32 });
    let set = (!configs.is_empty()).then_some(AdminInput::AlterTopic { topic, configs });
    more.into_iter().chain(set)
}

pub(super) fn send_alteration(kernel: &mut SimKernel, alter: &AlterTopic) {
    for command in alter_topic(alter) {
        kernel.input(ADMIN, NodeInput::Admin(command));
    }
}
