//! Divides a history into parts that can be judged one at a time, so that only one is ever unpacked.
//!
//! Two partitions are in the same part if a validation may compare their operations:
//!
//! | they have | because of |
//! |---|---|
//! | the same value, or a send and its acknowledgement | every validation that asks how often a value was sent |
//! | the same name | a topic that was deleted and created again |
//! | operations of one client that has transactions | the outcomes of transactions, and `fractured-read` |
//! | the input or the output of one pipeline | `exactly-once` |

use petgraph::unionfind::UnionFind;
use tribunal_contract::{IndexedMap, NodeId, SortedMap};
use tribunal_protocol::Uuid;

use super::excerpt::Excerpt;
use super::homes::WindowRef;
use super::op::PartitionRef;
use super::packed::Entry;
use super::store::{OpenSend, Store};
use super::{History, Promises};
use crate::Names;

/// A history with at most so many operations is one part.
const SMALL_HISTORY: u64 = 50_000;

/// Operations that the validations compare with no others.
pub(super) enum Part {
    Whole,
    Partitions(Linked),
}

/// Partitions that are judged together.
#[derive(Default)]
pub(super) struct Linked {
    /// In ascending order.
    partitions: Vec<PartitionRef>,
    /// The clients that have transactions, and operations in these partitions.
    transactional: Vec<NodeId>,
}

/// The parts of a history.
pub(super) struct Parts<'h> {
    history: &'h History,
    /// In the order of their first partitions.
    pub(super) all: Vec<Part>,
    /// The operations that follow the packed ones of each window.
    unpacked: SortedMap<WindowRef, Vec<Entry>>,
    open_sends: SortedMap<WindowRef, Vec<OpenSend>>,
}

impl<'h> Parts<'h> {
    /// Divides a history, unless it is small or the validations need all of it at once.
    pub(super) fn of(history: &'h History, promises: &Promises, names: &Names) -> Parts<'h> {
        // The order of real time joins all transactions, and the send of a stray outcome may be in any partition.
        let is_indivisible = promises.cycles || history.store.has_strays();
        if is_indivisible || history.operations() <= SMALL_HISTORY {
            return Parts::whole(history);
        }
        Parts::divided(history, promises, names)
    }

    pub(super) fn whole(history: &'h History) -> Parts<'h> {
        Parts { history, all: vec![Part::Whole], unpacked: SortedMap::new(), open_sends: SortedMap::new() }
    }

    pub(super) fn divided(history: &'h History, promises: &Promises, names: &Names) -> Parts<'h> {
        let store = &history.store;
        let mut parts =
            Parts { history, all: Vec::new(), unpacked: store.unpacked_by_window(), open_sends: store.open_sends() };
        let mut links = Links::new(store);
        links.link_shared_records(&parts.open_sends);
        links.link_namesakes(names);
        links.link_pipelines(promises);
        let transactional = parts.link_transactions(&mut links);
        parts.all = links.into_parts(&transactional);
        parts
    }

    /// Keeps only the parts that have a partition of this topic.
    pub(super) fn with_topic(mut self, topic: Uuid) -> Parts<'h> {
        self.all.retain(|part| match part {
            Part::Whole => true,
            Part::Partitions(linked) => linked.partitions.iter().any(|one| self.history.partition(*one).topic == topic),
        });
        self
    }

    /// Links the partitions in which a client with transactions has operations. Returns one of them for each such client.
    fn link_transactions(&self, links: &mut Links<'_>) -> IndexedMap<NodeId, PartitionRef> {
        let store = &self.history.store;
        let mut first_partitions = IndexedMap::new();
        if store.transactions.is_empty() {
            return first_partitions;
        }
        for window in (0..store.windows.len() as u32).map(WindowRef) {
            let partition = store.window(window).partition;
            for entry in self.entries_of(window).filter(|entry| store.transactions.contains_key(&entry.op.node)) {
                let first = *first_partitions.entry(entry.op.node).or_insert(partition);
                links.link(first, partition);
            }
        }
        first_partitions
    }

    /// The sends, outcomes and polls of a window.
    fn entries_of(&self, window: WindowRef) -> impl Iterator<Item = Entry> {
        let open = self.open_sends.get(&window).into_iter().flatten().map(|send| send.entry);
        let unpacked = self.unpacked.get(&window).into_iter().flatten().copied();
        self.history.store.window(window).ops.iter().chain(unpacked).chain(open)
    }

    pub(super) fn unpack(&self, part: &Part) -> Excerpt<'h> {
        let Part::Partitions(Linked { partitions, transactional }) = part else { return self.history.unpack() };
        let store = &self.history.store;
        let mut entries = Vec::new();
        for partition in partitions.iter().map(|partition| store.partition(*partition)) {
            partition.windows.values().for_each(|window| entries.extend(self.entries_of(*window)));
            entries.extend(&partition.positions);
        }
        for client in transactional {
            entries.extend(store.transactions[client].iter());
        }
        Excerpt::new(self.history, partitions, &entries)
    }

    /// The partition of a part that may be judged window by window: it is alone and has several windows, which share no value
    /// and no transaction.
    pub(super) fn partition_with_windows(&self, part: &Part) -> Option<PartitionRef> {
        let Part::Partitions(Linked { partitions, transactional }) = part else { return None };
        let [partition] = partitions[..] else { return None };
        let stored = self.history.store.partition(partition);
        (transactional.is_empty() && !stored.has_shared_value && stored.windows.len() > 1).then_some(partition)
    }

    /// Unpacks the windows of a partition in the order of their offsets, each with all assignments and resets of the partition.
    pub(super) fn unpack_windows(&self, partition: PartitionRef) -> impl Iterator<Item = Excerpt<'h>> {
        let stored = self.history.store.partition(partition);
        let mut entries = Vec::new();
        stored.windows.values().map(move |window| {
            entries.clear();
            entries.extend(self.entries_of(*window));
            entries.extend(&stored.positions);
            let mut excerpt = Excerpt::new(self.history, &[partition], &entries);
            excerpt.is_window = true;
            excerpt
        })
    }
}

/// The sets of partitions that are known to belong together.
struct Links<'h> {
    store: &'h Store,
    sets: UnionFind<u32>,
}

impl<'h> Links<'h> {
    fn new(store: &'h Store) -> Links<'h> {
        Links { store, sets: UnionFind::new(store.partitions.len()) }
    }

    fn link(&mut self, one: PartitionRef, other: PartitionRef) {
        self.sets.union(one.0, other.0);
    }

    fn link_shared_records(&mut self, open_sends: &SortedMap<WindowRef, Vec<OpenSend>>) {
        for (one, other) in &self.store.links {
            self.link(*one, *other);
        }
        for (window, sends) in open_sends {
            let partition = self.store.window(*window).partition;
            sends.iter().for_each(|send| self.link(send.partition, partition));
        }
    }

    fn link_namesakes(&mut self, names: &Names) {
        let mut first_of_name = SortedMap::new();
        for (partition, stored) in (0..).map(PartitionRef).zip(&self.store.partitions) {
            let Some(topic) = names.of_topic(stored.id) else { continue };
            let first = *first_of_name.entry((stored.id.partition, topic)).or_insert(partition);
            self.link(first, partition);
        }
    }

    fn link_pipelines(&mut self, promises: &Promises) {
        for pipeline in &promises.pipelines {
            let mut first = None;
            for (partition, stored) in (0..).map(PartitionRef).zip(&self.store.partitions) {
                if pipeline.uses(stored.id.topic) {
                    self.link(*first.get_or_insert(partition), partition);
                }
            }
        }
    }

    /// A part for each set. `transactional` has a partition of each client with transactions.
    fn into_parts(self, transactional: &SortedMap<NodeId, PartitionRef>) -> Vec<Part> {
        let set_of = self.sets.into_labeling();
        let mut by_set: SortedMap<u32, Linked> = SortedMap::new();
        for (partition, set) in (0..).map(PartitionRef).zip(&set_of) {
            by_set.entry(*set).or_default().partitions.push(partition);
        }
        for (client, partition) in transactional {
            by_set.entry(set_of[partition.index()]).or_default().transactional.push(*client);
        }
        let mut sets = Vec::from_iter(by_set.into_values());
        sets.sort_unstable_by_key(|linked| linked.partitions[0]);
        sets.into_iter().map(Part::Partitions).collect()
    }
}
