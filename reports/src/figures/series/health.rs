//! The leader and the ISR of each partition as the controller has them, and the counts that operators watch.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, StableSort};

use crate::Scope;
use crate::figures::cluster_records::{ClusterChange, Committed};
use crate::figures::data::Data;
use crate::figures::operations::{by_partition, is_internal, topic_of};

/// The histories of all partitions, each list in the order of the partitions.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// Those of the user's topics.
    pub(crate) own: Vec<PartitionHistory>,
    /// Those of Kafka's internal topics, whose `min.insync.replicas` is taken to be 1.
    pub(crate) internal: Vec<PartitionHistory>,
}

/// The states of one partition.
#[derive(Debug)]
pub(crate) struct PartitionHistory {
    pub(crate) partition: String,
    /// In the order of time. Of the warm-up only the last one is left, at time 0.
    states: Vec<State>,
}

/// A partition from some time on.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct State {
    pub(crate) since_s: f64,
    /// The id of its leader. `None` while it is offline.
    pub(crate) leader: Option<u32>,
    pub(crate) epoch: i32,
    pub(crate) isr_size: u32,
    pub(crate) condition: Condition,
}

/// How near a partition is to refusing writes. As in the filters of `kafka-topics.sh`, each condition includes the graver ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    InSync,
    UnderReplicated,
    UnderMinimum,
    Offline,
}

impl Condition {
    pub(crate) const UNHEALTHY: [Condition; 3] =
        [Condition::UnderReplicated, Condition::UnderMinimum, Condition::Offline];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Condition::InSync => "all in sync",
            Condition::UnderReplicated => "under-replicated",
            Condition::UnderMinimum => "under min.insync.replicas",
            Condition::Offline => "offline",
        }
    }
}

/// A count over time: each time in seconds at which it changes, with its new value. It begins at time 0.
pub(crate) type Steps = Vec<(f64, i64)>;

/// What a partition's condition is judged by.
#[derive(Default)]
struct Reading {
    states: Vec<State>,
    /// The number of replicas that should be in sync. A replica that is being added does not count until it has caught up.
    wanted: u32,
}

impl Reading {
    /// Takes the partition's next state.
    fn add(&mut self, time_s: f64, committed: &Committed, min_insync: u32) {
        let (replicas, isr_size) = (committed.replicas.len() as u32, committed.isr.len() as u32);
        self.wanted = if self.states.is_empty() { replicas } else { self.wanted.max(isr_size).min(replicas) };
        let leader = committed.leader.and_then(|id| u32::try_from(id).ok());
        let state = State { since_s: time_s, leader, epoch: committed.epoch, isr_size, condition: Condition::InSync };
        self.push(state, min_insync);
    }

    /// Appends a state with the condition that its leader and its ISR have.
    fn push(&mut self, state: State, min_insync: u32) {
        // Kafka lowers the minimum to the replication factor.
        let condition = if state.leader.is_none() {
            Condition::Offline
        } else if state.isr_size < min_insync.min(self.wanted) {
            Condition::UnderMinimum
        } else if state.isr_size < self.wanted {
            Condition::UnderReplicated
        } else {
            Condition::InSync
        };
        let since_s = state.since_s.max(0.0);
        self.states.pop_if(|last| last.since_s == since_s);
        self.states.push(State { since_s, condition, ..state });
    }
}

impl Health {
    pub(super) fn of(data: &Data) -> Health {
        let mut readings = committed_states(data);
        if readings.is_empty() {
            readings = states_of_leaders(data);
        }
        let mut all =
            Vec::from_iter(readings.into_iter().map(|(partition, reading)| PartitionHistory {
                partition: partition.to_owned(),
                states: reading.states,
            }));
        all.stable_sort_by(|a, b| by_partition(&a.partition, &b.partition));
        let (internal, own) = all.into_iter().partition(|history| is_internal(&history.partition));
        Health { own, internal }
    }

    /// The histories of the partitions of a topic, or of all the user's topics.
    pub(crate) fn of_scope(&self, scope: &Scope) -> &[PartitionHistory] {
        scope.partitions_of(&self.own, |history| &history.partition)
    }
}

/// The `min.insync.replicas` of each topic at the start.
fn first_minimums(data: &Data) -> SortedMap<&str, u32> {
    data.run.topics.iter().map(|topic| (topic.name.as_str(), topic.min_insync)).collect()
}

/// The states that the controller has committed, by partition.
fn committed_states(data: &Data) -> BTreeMap<&str, Reading> {
    let mut minimums = first_minimums(data);
    let mut readings = BTreeMap::<&str, Reading>::new();
    for record in &data.changes {
        match &record.change {
            ClusterChange::Partition { partition, state } => {
                let min_insync = minimums.get(topic_of(partition)).copied().unwrap_or(1);
                readings.entry(partition).or_default().add(record.time_s, state, min_insync);
            }
            ClusterChange::Minimum { topic, min_insync } => {
                minimums.insert(topic, *min_insync);
                for (_, reading) in readings.iter_mut().filter(|(partition, _)| topic_of(partition) == topic) {
                    if let Some(&last) = reading.states.last() {
                        reading.push(State { since_s: record.time_s, ..last }, *min_insync);
                    }
                }
            }
            ClusterChange::Controller { .. } | ClusterChange::Cut { .. } | ClusterChange::Process { .. } => {}
        }
    }
    readings
}

/// For a run that has not seen its controller: the states that the leaders have had, by partition. None of them is offline.
fn states_of_leaders(data: &Data) -> BTreeMap<&str, Reading> {
    let minimums = first_minimums(data);
    let isr_changes = data.replicas.isr_by_partition();
    let mut starts = BTreeMap::<&str, Vec<_>>::new();
    for start in &data.replicas.leader_starts {
        starts.entry(&start.partition).or_default().push(start);
    }
    let mut readings = BTreeMap::new();
    for (partition, starts) in starts {
        let sizes = isr_changes.get(partition).map_or(&[][..], Vec::as_slice);
        let mut times_s =
            Vec::from_iter(starts.iter().map(|start| start.time_s).chain(sizes.iter().map(|isr| isr.time_s)));
        times_s.stable_sort_by(f64::total_cmp);
        let mut reading = Reading { wanted: sizes.iter().map(|isr| isr.size).max().unwrap_or(0), states: Vec::new() };
        for since_s in times_s {
            let Some(start) = starts.iter().rfind(|start| start.time_s <= since_s) else { continue };
            let isr_size = sizes.iter().rfind(|isr| isr.time_s <= since_s).map_or(reading.wanted, |isr| isr.size);
            let (leader, epoch) = (Some(start.broker), start.epoch);
            let min_insync = minimums.get(topic_of(partition)).copied().unwrap_or(1);
            reading.push(State { since_s, leader, epoch, isr_size, condition: Condition::InSync }, min_insync);
        }
        readings.insert(partition, reading);
    }
    readings
}

impl PartitionHistory {
    /// The first state of each stretch in which `key` stays the same, with the time at which that stretch ends.
    pub(crate) fn stretches<K: PartialEq>(&self, end_s: f64, key: impl Fn(&State) -> K) -> Vec<(State, f64)> {
        let mut firsts = self.states.clone();
        firsts.dedup_by_key(|state| key(state));
        let ends_s = firsts.iter().skip(1).map(|next| next.since_s).chain([end_s]);
        firsts.iter().copied().zip(ends_s).collect()
    }

    /// The seconds in which it had this condition or a graver one.
    pub(crate) fn time_in_s(&self, condition: Condition, end_s: f64) -> f64 {
        let stretches = self.stretches(end_s, |state| state.condition);
        let own = stretches.iter().filter(|(state, _)| state.condition >= condition);
        own.fold(0.0, |sum, (state, until_s)| sum + (until_s - state.since_s).max(0.0))
    }

    /// How often its leader has changed or gone.
    pub(crate) fn leader_changes(&self) -> usize {
        self.states.windows(2).filter(|pair| pair[0].leader != pair[1].leader).count()
    }
}

/// The number of these partitions that have a condition or a graver one.
pub(crate) fn counts_over_time(partitions: &[PartitionHistory], condition: Condition) -> Steps {
    let mut counts = count_by(partitions, |state| (state.condition >= condition).then_some(()));
    counts.remove(&()).unwrap_or_else(|| vec![(0.0, 0)])
}

/// The number of these partitions that each broker leads, by its id.
pub(crate) fn leaders_over_time(partitions: &[PartitionHistory]) -> BTreeMap<u32, Steps> {
    count_by(partitions, |state| state.leader)
}

/// For each key, the number of partitions whose state has it.
fn count_by<K: Ord + Copy>(partitions: &[PartitionHistory], key: impl Fn(&State) -> Option<K>) -> BTreeMap<K, Steps> {
    let mut changes = BTreeMap::<K, Vec<(f64, i64)>>::new();
    for history in partitions {
        for (state, until_s) in history.stretches(f64::INFINITY, &key) {
            let Some(key) = key(&state) else { continue };
            changes.entry(key).or_default().extend([(state.since_s, 1), (until_s, -1)]);
        }
    }
    changes.into_iter().map(|(key, changes)| (key, added_up(changes))).collect()
}

/// The steps of a count that begins at 0 and changes by these amounts at these times. Changes of one moment are one step.
fn added_up(mut changes: Vec<(f64, i64)>) -> Steps {
    changes.retain(|(time_s, _)| time_s.is_finite());
    changes.stable_sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut steps = vec![(0.0, 0)];
    let mut count = 0;
    for (time_s, change) in changes {
        count += change;
        steps.pop_if(|(last_s, _)| *last_s == time_s);
        steps.push((time_s, count));
    }
    steps.dedup_by_key(|(_, count)| *count);
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A time, and the leader, replicas and ISR from then on.
    type State<'s> = (f64, Option<i32>, &'s [i32], &'s [i32]);

    /// The history of a partition with `min.insync.replicas=2`.
    fn history(states: &[State]) -> PartitionHistory {
        let mut reading = Reading::default();
        for &(time_s, leader, replicas, isr) in states {
            let committed = Committed { leader, replicas: replicas.into(), isr: isr.into(), ..Committed::default() };
            reading.add(time_s, &committed, 2);
        }
        PartitionHistory { partition: "orders/0".to_owned(), states: reading.states }
    }

    #[test]
    fn each_count_includes_the_graver_conditions() {
        let all = &[1, 2, 3][..];
        let failing = history(&[
            (-1.0, Some(1), all, all),
            (2.0, Some(2), all, &[2, 3]),
            (3.0, Some(3), all, &[3]),
            (4.0, None, all, &[]),
            (5.0, Some(3), all, all),
        ]);
        let moving = history(&[(0.0, Some(1), all, all), (1.0, Some(1), &[1, 2, 3, 4], all)]);
        let both = [failing, moving];
        let counts = Condition::UNHEALTHY.map(|condition| counts_over_time(&both, condition));
        assert_eq!(counts, [2.0, 3.0, 4.0].map(|since_s| vec![(0.0, 0), (since_s, 1), (5.0, 0)]));
        assert_eq!(leaders_over_time(&both)[&1], [(0.0, 2), (2.0, 1)]);
    }
}
