//! What the console shows, as one value.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_protocol::ErrorCode;
use tribunal_server::{Answered, View};

/// Everything that there is to see.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct State {
    pub(crate) bootstrap: String,
    pub(crate) brokers: Vec<Broker>,
    pub(crate) topics: Vec<Topic>,
    pub(crate) groups: Vec<Group>,
    pub(crate) transactions: Vec<Transaction>,
    pub(crate) requests: Vec<Requests>,
    pub(crate) recording: Option<Recorded>,
    /// The faults that have begun and not ended.
    pub(crate) faults: Vec<Fault>,
    /// Whether a `rolling_restart` or a `restart_loop` has steps left.
    pub(crate) restarting: bool,
    /// The promises that broke, in sentences.
    pub(crate) violations: Vec<String>,
    /// What happened last, the newest first.
    pub(crate) events: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Broker {
    pub(crate) id: i32,
    pub(crate) address: String,
    /// Whether its process runs.
    pub(crate) up: bool,
    /// Whether the controller lets it serve.
    pub(crate) serves: bool,
    pub(crate) controller: bool,
    /// For a dedicated controller, the target that names it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) dedicated: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) partitions: Vec<Partition>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Partition {
    pub(crate) partition: i32,
    /// -1 if there is none.
    pub(crate) leader: i32,
    pub(crate) leader_epoch: i32,
    pub(crate) replicas: Vec<i32>,
    pub(crate) isr: Vec<i32>,
    /// The offsets of the leader. -1 while it does not answer.
    pub(crate) log_start: i64,
    pub(crate) high_watermark: i64,
    pub(crate) log_end: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Group {
    pub(crate) group: String,
    pub(crate) state: String,
    /// Member id and client id.
    pub(crate) members: Vec<(String, String)>,
    pub(crate) offsets: Vec<Committed>,
    /// The sum over its partitions.
    pub(crate) lag: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Committed {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// -1 while the leader does not answer.
    pub(crate) lag: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Fault {
    pub(crate) id: u64,
    pub(crate) what: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Transaction {
    pub(crate) transactional_id: String,
    pub(crate) state: &'static str,
    pub(crate) producer_id: i64,
    pub(crate) producer_epoch: i16,
    pub(crate) partitions: Vec<String>,
}

/// The answers of one API to clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Requests {
    pub(crate) api: &'static str,
    pub(crate) answered: u64,
    /// The number of each error, by Kafka's name.
    pub(crate) errors: BTreeMap<String, u64>,
    /// The median, the 99th percentile and the maximum of the last 10 s.
    pub(crate) latency_us: Option<[u64; 3]>,
}

impl From<Answered> for Requests {
    fn from(Answered { api, requests, errors, latency }: Answered) -> Requests {
        let name = |code: i16| ErrorCode::from_code(code).name().to_owned();
        Requests {
            api: api.name(),
            answered: requests,
            errors: errors.into_iter().map(|(code, count)| (name(code), count)).collect(),
            latency_us: latency.map(|times| times.map(|time| time.as_micros() as u64)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Recorded {
    pub(crate) folder: String,
    pub(crate) events: u64,
    pub(crate) bytes: u64,
    /// Whether it has ended at its limit.
    pub(crate) full: bool,
}

/// What the run itself knows, without asking a broker.
#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    pub(crate) bootstrap: String,
    /// Id, address, and whether the process runs.
    pub(crate) brokers: Vec<(i32, String, bool)>,
    /// The names of those that are dedicated controllers.
    pub(crate) dedicated: SortedMap<i32, String>,
    pub(crate) requests: Vec<Requests>,
    pub(crate) recording: Option<Recorded>,
    pub(crate) faults: Vec<Fault>,
    /// Whether a `rolling_restart` or a `restart_loop` has steps left.
    pub(crate) restarting: bool,
    pub(crate) violations: Vec<String>,
    pub(crate) events: Vec<String>,
}

impl State {
    /// Joins what the run knows with what the brokers say. The one that has applied most of the metadata is believed.
    pub(crate) fn new(facts: Facts, views: &[View]) -> State {
        let newest = views.iter().max_by_key(|view| view.metadata_offset);
        let controller = views.iter().filter(|view| view.controller_epoch.is_some());
        let controller = controller.max_by_key(|view| view.controller_epoch).map(|view| view.broker);
        let brokers = facts.brokers.into_iter().map(|(id, address, up)| Broker {
            id,
            address,
            up,
            serves: up && newest.is_some_and(|view| view.unfenced.contains(&id)),
            controller: controller == Some(id),
            dedicated: facts.dedicated.get(&id).cloned(),
        });
        let led: SortedMap<(i32, &str, i32), _> = views
            .iter()
            .flat_map(|view| view.replicas.iter().map(|replica| (view.broker, replica)))
            .filter(|(_, replica)| replica.leads)
            .map(|(broker, replica)| ((broker, replica.topic.as_str(), replica.partition), replica))
            .collect();
        let topics = newest.into_iter().flat_map(|view| &view.topics).map(|(name, topic)| Topic {
            name: name.clone(),
            partitions: topic
                .partitions
                .iter()
                .map(|partition| {
                    let leader = led.get(&(partition.leader, name.as_str(), partition.index));
                    Partition {
                        partition: partition.index,
                        leader: partition.leader,
                        leader_epoch: partition.leader_epoch,
                        replicas: partition.replicas.clone(),
                        isr: partition.isr.clone(),
                        log_start: leader.map_or(-1, |leader| leader.start),
                        high_watermark: leader.map_or(-1, |leader| leader.high_watermark),
                        log_end: leader.map_or(-1, |leader| leader.end),
                    }
                })
                .collect(),
        });
        let topics: Vec<Topic> = topics.collect();
        let end = |topic: &str, partition: i32| {
            let topic = topics.iter().find(|known| known.name == topic)?;
            let partition = topic.partitions.iter().find(|known| known.partition == partition)?;
            Some(partition.high_watermark).filter(|end| *end >= 0)
        };
        // A coordinator that is cut off does not know that it has been replaced.
        let mut newest_first: Vec<&View> = views.iter().collect();
        newest_first.stable_sort_by_key(|view| std::cmp::Reverse(view.metadata_offset));
        let groups = newest_first.iter().flat_map(|view| &view.groups).map(|group| {
            let offsets = group.offsets.iter().map(|(topic, partition, offset)| Committed {
                topic: topic.clone(),
                partition: *partition,
                offset: *offset,
                lag: end(topic, *partition).map_or(-1, |end| (end - offset).max(0)),
            });
            let mut offsets: Vec<Committed> = offsets.collect();
            let known: SortedSet<(&String, i32)> =
                group.offsets.iter().map(|(topic, index, _)| (topic, *index)).collect();
            let read: SortedSet<&String> = known.iter().map(|(topic, _)| *topic).chain(&group.topics).collect();
            for Topic { name, partitions } in topics.iter().filter(|topic| read.contains(&topic.name)) {
                // A partition without a commit is unread from its log start on.
                offsets.extend(partitions.iter().filter(|one| !known.contains(&(name, one.partition))).map(|one| {
                    Committed {
                        topic: name.clone(),
                        partition: one.partition,
                        offset: -1,
                        lag: if one.high_watermark < 0 { -1 } else { one.high_watermark - one.log_start },
                    }
                }));
            }
            Group {
                group: group.group.clone(),
                state: group.state.clone(),
                members: group.members.clone(),
                lag: offsets.iter().map(|committed| committed.lag.max(0)).sum(),
                offsets,
            }
        });
        let mut groups: Vec<Group> = groups.collect();
        groups.stable_sort_by(|a, b| a.group.cmp(&b.group));
        groups.dedup_by(|a, b| a.group == b.group);
        State {
            bootstrap: facts.bootstrap,
            brokers: brokers.collect(),
            groups,
            topics,
            transactions: transactions(&newest_first),
            requests: facts.requests,
            recording: facts.recording,
            faults: facts.faults,
            restarting: facts.restarting,
            violations: facts.violations,
            events: facts.events,
        }
    }

    /// The partition with this name, such as `orders/0`.
    pub(crate) fn partition(&self, name: &str) -> Option<&Partition> {
        let (topic, index) = name.rsplit_once('/')?;
        let index: i32 = index.parse().ok()?;
        let topic = self.topics.iter().find(|known| known.name == topic)?;
        topic.partitions.iter().find(|known| known.partition == index)
    }
}

/// The transactional ids by name, each as the first view has it.
fn transactions(views: &[&View]) -> Vec<Transaction> {
    let mut found = SortedMap::new();
    for view in views.iter().flat_map(|view| &view.transactions) {
        found.entry(&view.id).or_insert_with(|| Transaction {
            transactional_id: view.id.clone(),
            state: view.state,
            producer_id: view.producer.0,
            producer_epoch: view.producer.1,
            partitions: view.partitions.clone(),
        });
    }
    found.into_values().collect()
}

#[cfg(test)]
pub(super) mod tests {
    use tribunal_protocol::Uuid;
    use tribunal_server::{GroupView, PartitionView, ReplicaView, TopicView};

    use super::*;

    /// Two brokers. Broker 2 leads `orders/0` with 10 records, of which the group `payments` has 7, and `shipping` none.
    pub(crate) fn state() -> State {
        let partition = PartitionView { index: 0, leader: 2, leader_epoch: 4, replicas: vec![1, 2], isr: vec![2] };
        let topics = |offset| View {
            metadata_offset: offset,
            unfenced: vec![2],
            topics: [("orders".to_owned(), TopicView { id: Uuid(9), partitions: vec![partition.clone()] })].into(),
            ..View::default()
        };
        let replica = ReplicaView {
            topic: "orders".into(),
            partition: 0,
            leads: true,
            start: 2,
            high_watermark: 10,
            end: 11,
            bytes: 900,
        };
        let group = GroupView {
            group: "payments".into(),
            state: "Stable".into(),
            members: vec![("m-1".into(), "app".into())],
            topics: vec!["orders".into()],
            offsets: vec![("orders".into(), 0, 7)],
        };
        let stale = GroupView { offsets: vec![("orders".into(), 0, 4)], ..group.clone() };
        let idle = GroupView { group: "shipping".into(), offsets: Vec::new(), ..group.clone() };
        let one = View { broker: 1, controller_epoch: Some(3), groups: vec![stale], ..View::default() };
        let two = View {
            broker: 2,
            replicas: vec![replica],
            groups: vec![group, idle],
            controller_epoch: Some(5),
            ..topics(8)
        };
        let brokers = vec![(1, "127.0.0.1:1".to_owned(), true), (2, "127.0.0.1:2".to_owned(), true)];
        State::new(Facts { brokers, ..Facts::default() }, &[one, two])
    }

    #[test]
    fn the_broker_that_knows_most_is_believed() {
        let state = state();
        let serving: Vec<(bool, bool)> =
            state.brokers.iter().map(|broker| (broker.serves, broker.controller)).collect();
        assert_eq!(serving, [(false, false), (true, true)]);
        assert_eq!(state.partition("orders/0").map(|partition| partition.high_watermark), Some(10));
        assert_eq!(state.partition("orders/1"), None);
        assert_eq!((state.groups.len(), state.groups[0].lag), (2, 3));
    }
}
