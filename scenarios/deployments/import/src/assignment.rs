//! Turns the replica lists of topics into the key `assignment`, with the scenario's broker ids.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use crate::model::Topic;
use crate::remarks::Remarks;
use crate::settings::NOT_SIMULATED;
use crate::topology::Topology;

/// The replicas of each partition of a topic, the preferred leader first.
pub(crate) struct Lists(Vec<Vec<u32>>);

#[derive(Default)]
pub(crate) struct Assignment(SortedMap<String, Lists>);

impl Lists {
    /// None if the topic has no lists that the scenario can use.
    fn of(topic: &Topic, partitions: u32, topology: &Topology, remarks: &mut Remarks) -> Option<Lists> {
        let mut given = Vec::new();
        for (index, list) in &topic.lists {
            let own = Vec::from_iter(list.iter().filter_map(|id| topology.ids.get(id).copied()));
            if SortedSet::from_iter(&own).len() < list.len() {
                lacks("they name a broker twice, or one that the scenario lacks", &topic.name, remarks);
                return None;
            }
            given.push((*index, own));
        }
        if given.last()?.0 >= partitions {
            // Of too many partitions, the weakest stay.
            given.stable_sort_by_key(|(_, list)| (list.len(), topology.racks_of(list)));
            given.iter_mut().zip(0..).for_each(|((index, _), new)| *index = new);
        }
        let (mut given, length) = (SortedMap::from_iter(given), topic.replication?.min(topology.brokers));
        if given.len() < partitions as usize {
            remarks.list("topics with unlisted partitions, whose replicas are spread evenly", &topic.name);
            remarks.list(NOT_SIMULATED, "the replicas of unlisted partitions");
        }
        let mut spread = SortedMap::new();
        let list = |index: u32| {
            let leader = index % topology.brokers;
            given
                .remove(&index)
                .unwrap_or_else(|| spread.entry(leader).or_insert_with(|| evenly(leader, length, topology)).clone())
        };
        Some(Lists((0..partitions).map(list).collect()))
    }

    /// The lengths of the shortest and of the longest list.
    pub(crate) fn lengths(&self) -> [u32; 2] {
        let lengths = || self.0.iter().map(|list| list.len() as u32);
        [lengths().min(), lengths().max()].map(|length| length.unwrap_or(1))
    }

    /// Whether replicas that are spread evenly would be about as safe.
    fn is_usual(&self, topology: &Topology) -> bool {
        let ([shortest, longest], racks) = (self.lengths(), SortedSet::from_iter(&topology.racks).len());
        shortest == longest && self.0.iter().all(|list| topology.racks_of(list) >= racks.min(list.len()))
    }

    fn line(&self, name: &str) -> String {
        let rows = self.0.chunks(8).map(|row| Vec::from_iter(row.iter().map(|list| format!("{list:?}"))).join(", "));
        let (key, rows) = (toml_edit::Key::new(name), Vec::from_iter(rows));
        match &rows[..] {
            [row] => format!("{key} = [{row}]\n"),
            _ => format!("{key} = [\n  {},\n]\n", rows.join(",\n  ")),
        }
    }
}

/// A list that starts at the broker at this position, and uses as many racks as it can.
fn evenly(leader: u32, length: u32, topology: &Topology) -> Vec<u32> {
    let mut used = SortedMap::new();
    let mut ranked = Vec::from_iter((0..topology.brokers).map(|step| {
        let at = (leader + step) % topology.brokers;
        let earlier = used.entry(topology.racks.get(at as usize)).or_insert(0);
        *earlier += 1;
        (*earlier, at + 1)
    }));
    ranked.stable_sort_by_key(|(earlier, _)| *earlier);
    ranked.into_iter().take(length as usize).map(|(_, id)| id).collect()
}

fn lacks(why: &str, topic: &str, remarks: &mut Remarks) {
    remarks.list(
        format!("replica lists that are replaced by an even spread of the shortest one's length, because {why}"),
        topic,
    );
    remarks.list(NOT_SIMULATED, "the assignment of replicas");
}

impl Assignment {
    /// The lists of these topics, each with its number of partitions, as far as they fit into `room` bytes.
    pub(crate) fn of<'t>(
        topics: impl Iterator<Item = (&'t Topic, u32)>,
        mut room: usize,
        topology: &Topology,
        remarks: &mut Remarks,
    ) -> Assignment {
        let (mut all, mut replicas) = (Vec::new(), 0);
        for (topic, partitions) in topics.filter(|(topic, _)| !topic.lists.is_empty()) {
            // A small file can state many topics with thousands of unlisted partitions.
            replicas += u64::from(partitions) * u64::from(topic.replication.unwrap_or(1).min(topology.brokers));
            match replicas > 5_000_000 {
                true => lacks("a scenario holds 4 MiB", &topic.name, remarks),
                false => all.extend(Lists::of(topic, partitions, topology, remarks).map(|lists| (&topic.name, lists))),
            }
        }
        all.stable_sort_by_key(|(name, _)| !name.starts_with("__"));
        let (usual, unusual): (Vec<_>, Vec<_>) = all.into_iter().partition(|(_, lists)| lists.is_usual(topology));
        let mut kept = Assignment::default();
        for (name, lists) in unusual.into_iter().chain(usual) {
            match room.checked_sub(lists.line(name).len()) {
                Some(left) => (room, _) = (left, kept.0.insert(name.clone(), lists)),
                None => lacks("a scenario holds 4 MiB; unusual lists are kept first", name, remarks),
            }
        }
        kept
    }

    pub(crate) fn get(&self, topic: &str) -> Option<&Lists> {
        self.0.get(topic)
    }

    pub(crate) fn remove(&mut self, topic: &str) {
        self.0.remove(topic);
    }

    pub(crate) fn table(&self) -> String {
        let lines = String::from_iter(self.0.iter().map(|(name, lists)| lists.line(name)));
        match lines.is_empty() {
            true => lines,
            false => format!(
                "\n# The replicas of each partition, the preferred leader first.\n[cluster.assignment]\n{lines}"
            ),
        }
    }
}
