//! Keeps the operations of a history packed, and apart by partition and by window of offsets.
//!
//! A window has the polls of its offsets, and the sends that were acknowledged at them. A send has no offset at first, so it
//! waits for its outcome. The store notes each value that appears in two windows, because those cannot be judged apart.

use tribunal_common::{PartitionIndex, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, prefetch};

use super::by_id::ById;
use super::homes::{Homes, WindowRef};
use super::op::{OpKind, PartitionRef};
use super::packed::{Entry, PackedOps};
use super::templates::PackedValue;

/// The number of offsets in a window. Unpacked and analysed, a window takes about two megabytes.
pub(super) const WINDOW_OFFSETS: i64 = 2_048;

/// The operations of windows are packed whenever there are so many. Those of a short run never are.
const MOST_UNPACKED: usize = if cfg!(test) { 7 } else { 50_000 };

/// The operations of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct Store {
    pub(super) partitions: Vec<StoredPartition>,
    places: PartitionIndex,
    pub(super) windows: Vec<Window>,
    /// The newest operations of all windows, which follow the packed ones.
    unpacked: Vec<(WindowRef, Entry)>,
    /// The beginnings and ends of the transactions of each client.
    pub(super) transactions: IndexedMap<NodeId, PackedOps>,
    /// The retries, which no validation reads.
    retries: PackedOps,
    /// The outcomes for which no send was waiting, such as a second outcome of one send.
    strays: PackedOps,
    /// The pairs of partitions that share a value or a send.
    pub(super) links: SortedSet<(PartitionRef, PartitionRef)>,
    open: ById<OpenSend>,
    homes: Homes,
}

#[derive(Clone, Debug)]
pub(super) struct StoredPartition {
    pub(super) id: TopicIdPartition,
    /// Its windows, by their first offset. There is at least one.
    pub(super) windows: SortedMap<i64, WindowRef>,
    /// The window with the highest offsets.
    last_window: WindowRef,
    /// The first offset of that window.
    last_first_offset: i64,
    /// The assignments and resets of its consumers.
    pub(super) positions: Vec<Entry>,
    /// Whether it has a null value, or one value in two windows.
    pub(super) has_shared_value: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Window {
    pub(super) partition: PartitionRef,
    pub(super) ops: PackedOps,
}

/// A send without an outcome, with the two fields of its entry that decide its window.
#[derive(Clone, Copy, Debug)]
pub(super) struct OpenSend {
    pub(super) entry: Entry,
    pub(super) partition: PartitionRef,
    value: PackedValue,
}

impl Store {
    /// The index of a partition. Adds the partition if it is new.
    #[inline]
    pub(super) fn place(&mut self, id: TopicIdPartition) -> PartitionRef {
        match self.places.get(&id) {
            Some(&index) => PartitionRef(index),
            None => self.add_partition(id),
        }
    }

    #[cold]
    fn add_partition(&mut self, id: TopicIdPartition) -> PartitionRef {
        let partition = PartitionRef(self.partitions.len() as u32);
        let window = add_window(&mut self.windows, partition);
        self.places.insert(id, partition.0);
        self.partitions.push(StoredPartition {
            id,
            windows: SortedMap::from([(0, window)]),
            last_window: window,
            last_first_offset: 0,
            positions: Vec::new(),
            has_shared_value: false,
        });
        partition
    }

    #[inline]
    pub(super) fn prefetch(&self, id: TopicIdPartition) {
        if let Some(&index) = self.places.get(&id) {
            prefetch(self.partition(PartitionRef(index)));
        }
    }

    pub(super) fn partition(&self, partition: PartitionRef) -> &StoredPartition {
        &self.partitions[partition.index()]
    }

    pub(super) fn window(&self, window: WindowRef) -> &Window {
        &self.windows[window.0 as usize]
    }

    /// Whether a client has reported an outcome for which no send was waiting.
    pub(super) fn has_strays(&self) -> bool {
        self.strays.len() > 0
    }

    pub(super) fn add(&mut self, entry: &Entry) {
        let node = entry.op.node;
        match entry.op.kind {
            OpKind::Send { id, partition, value, .. } => {
                // A producer that starts again uses its ids again, so the earlier send never gets an outcome.
                if let Some(earlier) = self.open.insert((node, id), OpenSend { entry: *entry, partition, value }) {
                    let window = self.window_without_offset(&earlier);
                    self.add_send(&earlier, self.window(window).partition, window);
                }
            }
            OpKind::Acknowledged { id, .. } | OpKind::Failed { id, .. } => match self.open.remove(&(node, id)) {
                Some(send) => self.add_outcome(&send, entry),
                None => self.strays.push(entry),
            },
            OpKind::Polled { partition, offset, value, .. } => {
                let window = self.window_at(partition, offset);
                self.note_value(value, partition, window);
                self.push(window, entry);
            }
            OpKind::Assigned { partition, .. } | OpKind::Reset { partition, .. } => {
                self.partitions[partition.index()].positions.push(*entry);
            }
            OpKind::Retried { .. } => self.retries.push(entry),
            OpKind::TransactionBegun { .. } | OpKind::TransactionEnded { .. } => {
                self.transactions.entry(node).or_default().push(entry);
            }
        }
    }

    /// Puts a send and its acknowledgement or failure into one window.
    fn add_outcome(&mut self, send: &OpenSend, outcome: &Entry) {
        let (partition, window) = match outcome.op.kind {
            OpKind::Acknowledged { partition, offset: offset @ 0.., .. } => {
                (partition, self.window_at(partition, offset))
            }
            OpKind::Acknowledged { partition, .. } => (partition, self.partition(partition).last_window),
            _ => {
                let window = self.window_without_offset(send);
                (self.window(window).partition, window)
            }
        };
        self.add_send(send, partition, window);
        self.push(window, outcome);
    }

    /// Puts a send into a window of `partition`.
    fn add_send(&mut self, send: &OpenSend, partition: PartitionRef, window: WindowRef) {
        self.link(send.partition, partition);
        self.note_value(send.value, partition, window);
        self.push(window, &send.entry);
    }

    fn push(&mut self, window: WindowRef, entry: &Entry) {
        self.unpacked.push((window, *entry));
        if self.unpacked.len() == MOST_UNPACKED {
            self.pack();
        }
    }

    #[cold]
    fn pack(&mut self) {
        for (window, entry) in &self.unpacked {
            self.windows[window.0 as usize].ops.push(entry);
        }
        self.unpacked.clear();
    }

    /// The operations that follow the packed ones of each window.
    pub(super) fn unpacked_by_window(&self) -> SortedMap<WindowRef, Vec<Entry>> {
        let mut by_window: SortedMap<WindowRef, Vec<Entry>> = SortedMap::new();
        for (window, entry) in &self.unpacked {
            by_window.entry(*window).or_default().push(*entry);
        }
        by_window
    }

    /// The window of an offset. Adds the window if it is new.
    #[inline]
    fn window_at(&mut self, partition: PartitionRef, offset: i64) -> WindowRef {
        let first_offset = offset - offset.rem_euclid(WINDOW_OFFSETS);
        let stored = &mut self.partitions[partition.index()];
        if first_offset == stored.last_first_offset {
            return stored.last_window;
        }
        let window = *stored.windows.entry(first_offset).or_insert_with(|| add_window(&mut self.windows, partition));
        if first_offset > stored.last_first_offset {
            stored.last_window = window;
            stored.last_first_offset = first_offset;
        }
        window
    }

    /// The window for a send whose offset is unknown: the one that has its value, or else the last one of its partition.
    fn window_without_offset(&self, send: &OpenSend) -> WindowRef {
        self.homes.get(send.value).unwrap_or(self.partition(send.partition).last_window)
    }

    /// Notes that a window of `partition` has a value, and ties the window to the one in which the value has appeared first.
    #[inline]
    fn note_value(&mut self, value: PackedValue, partition: PartitionRef, window: WindowRef) {
        // The null value identifies no record, so it ties no partitions together.
        if value == PackedValue::NULL {
            self.partitions[partition.index()].has_shared_value = true;
            return;
        }
        let home = self.homes.get_or_set(value, window);
        if home != window {
            self.partitions[partition.index()].has_shared_value = true;
            self.link(self.window(home).partition, partition);
        }
    }

    #[inline]
    fn link(&mut self, one: PartitionRef, other: PartitionRef) {
        if one != other {
            self.links.insert((one, other));
        }
    }

    /// The sends that still have no outcome, by the window to which they belong. Those of a window are in no order.
    pub(super) fn open_sends(&self) -> SortedMap<WindowRef, Vec<OpenSend>> {
        let mut sends: SortedMap<WindowRef, Vec<OpenSend>> = SortedMap::new();
        for send in self.open.values() {
            sends.entry(self.window_without_offset(send)).or_default().push(*send);
        }
        sends
    }

    /// Every operation, in no order.
    pub(super) fn entries(&self) -> Vec<Entry> {
        let of_windows = self.windows.iter().map(|window| &window.ops);
        let lists = of_windows.chain(self.transactions.values()).chain([&self.retries, &self.strays]);
        let positions = self.partitions.iter().flat_map(|partition| &partition.positions);
        let packed: usize = lists.clone().map(PackedOps::len).sum();
        let mut entries =
            Vec::with_capacity(packed + self.unpacked.len() + positions.clone().count() + self.open.len());
        lists.for_each(|list| entries.extend(list.iter()));
        entries.extend(self.unpacked.iter().map(|(_, entry)| entry));
        entries.extend(positions);
        entries.extend(self.open.values().map(|send| send.entry));
        entries
    }
}

fn add_window(windows: &mut Vec<Window>, partition: PartitionRef) -> WindowRef {
    windows.push(Window { partition, ops: PackedOps::default() });
    WindowRef(windows.len() as u32 - 1)
}
