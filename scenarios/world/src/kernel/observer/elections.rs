//! Tells the excuses what has permitted each unclean election.

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet};
use tribunal_language::Plan;
use tribunal_model::UncleanElection;
use tribunal_protocol::{RequestBody, Str};
use tribunal_sim::Machines;

use super::Observer;
use crate::node::Node;

/// The `election_type` of ElectLeaders for an unclean election.
const UNCLEAN: i8 = 1;

pub(crate) struct Elections {
    /// `unclean.leader.election.enable` of the scenario's topics, and of the others.
    enabled: SortedMap<String, bool>,
    is_enabled_by_default: bool,
    last_leaders: SortedMap<TopicIdPartition, i32>,
    /// The partitions for which an unclean election was requested. `None` stands for all.
    requested: SortedSet<Option<(Str, i32)>>,
    /// The elections of the present event, with their leader epochs.
    recent: Vec<(TopicIdPartition, i32, UncleanElection)>,
}

impl Elections {
    pub(super) fn of(plan: &Plan) -> Elections {
        let default: Option<String> = plan.cluster.settings.get("unclean.leader.election.enable");
        Elections {
            enabled: plan.topics.iter().map(|topic| (topic.name.clone(), topic.unclean_election)).collect(),
            is_enabled_by_default: default.is_some_and(|value| value.eq_ignore_ascii_case("true")),
            last_leaders: SortedMap::new(),
            requested: SortedSet::new(),
            recent: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn see_request(&mut self, request: &RequestBody) {
        match request {
            RequestBody::ElectLeaders(request) if request.election_type == UNCLEAN => match &request.topic_partitions {
                Some(topics) => self.requested.extend(
                    topics.iter().flat_map(|own| own.partitions.iter().map(|index| Some((own.topic.clone(), *index)))),
                ),
                None => _ = self.requested.insert(None),
            },
            _ => {}
        }
    }
}

impl Observer {
    /// Takes a change of a partition, before the checks do.
    pub(super) fn note_election(&mut self, state: &PartitionState) {
        let (id, before) = (state.partition, self.known.partitions.get(&state.partition));
        if state.leader < 0 || before.is_some_and(|before| before.partition_epoch >= state.partition_epoch) {
            return;
        }
        let last_leader = self.elections.last_leaders.insert(id, state.leader);
        if state.unclean {
            let topic = self.checks.invariants.truth().names().of_topic(id);
            let enabled = topic.and_then(|name| self.elections.enabled.get(name));
            let election = UncleanElection {
                is_of_last_leader: last_leader == Some(state.leader),
                had_eligible: before.is_some_and(|before| !before.elr.is_empty()),
                is_enabled: enabled.copied().unwrap_or(self.elections.is_enabled_by_default),
                may_be_requested: self.may_have_requested_election(id),
            };
            self.checks.excuses.note_election(id, state.leader_epoch, election);
            self.elections.recent.push((id, state.leader_epoch, election));
        }
    }

    /// The requests of a program to real brokers do not pass the kernel.
    pub(crate) fn may_have_requested_election(&self, id: TopicIdPartition) -> bool {
        let (requested, topic) = (&self.elections.requested, self.checks.invariants.truth().names().of_topic(id));
        self.outside.reported.is_some() && self.checks.oracles.is_none()
            || requested.contains(&None)
            || topic.map_or(!requested.is_empty(), |name| requested.contains(&Some((name.into(), id.partition))))
    }

    /// A client may have changed the setting, so the metadata of the broker that has reported an election decides.
    #[inline]
    pub(super) fn read_election_settings(&mut self, node: NodeId, machines: Machines<'_, Node>) {
        while let Some((id, epoch, election)) = self.elections.recent.pop() {
            if let Some(Node::Broker(broker)) = machines.get(node)
                && let Some(image) = broker.image()
                && let Some(topic) = image.topic(id.topic)
            {
                let is_enabled = image.topic_config(&topic.name, broker.config()).unclean_leader_election;
                self.checks.excuses.note_election(id, epoch, UncleanElection { is_enabled, ..election });
            }
        }
    }
}
