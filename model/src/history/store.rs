//! Keeps the operations of a history packed, and apart by partition and by window of offsets.
//!
//! A window has the polls of its offsets, and the sends that were acknowledged at them. A send has no offset at first, so it
//! waits for its outcome. The store notes each value that appears in two windows, because those cannot be judged apart.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet};

use super::by_id::ById;
use super::homes::{Homes, WindowRef};
use super::op::{OpKind, PartitionRef};
use super::packed::{Entry, PackedOps};
use super::templates::PackedValue;

/// The number of offsets in a window. Unpacked and analysed, a window takes about two megabytes.
pub(super) const WINDOW_OFFSETS: i64 = 2_048;

/// The operations of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct Store {
    pub(super) partitions: Vec<StoredPartition>,
    places: IndexedMap<TopicIdPartition, PartitionRef>,
    pub(super) windows: Vec<Window>,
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
    /// The assignments and resets of its consumers.
    pub(super) positions: Vec<Entry>,
    /// Whether it has a null value, or one value in two windows.
    pub(super) has_shared_value: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Window {
    pub(super) partition: PartitionRef,
    first_offset: i64,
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
        *self.places.entry(id).or_insert_with(|| {
            let partition = PartitionRef(self.partitions.len() as u32);
            let window = add_window(&mut self.windows, partition, 0);
            self.partitions.push(StoredPartition {
                id,
                windows: SortedMap::from([(0, window)]),
                last_window: window,
                positions: Vec::new(),
                has_shared_value: false,
            });
            partition
        })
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
                    self.add_send(&earlier, self.window_without_offset(&earlier));
                }
            }
            OpKind::Acknowledged { id, .. } | OpKind::Failed { id, .. } => match self.open.remove(&(node, id)) {
                Some(send) => self.add_outcome(&send, entry),
                None => self.strays.push(entry),
            },
            OpKind::Polled { partition, offset, value, .. } => {
                let window = self.window_at(partition, offset);
                self.note_value(value, window);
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
        let window = match outcome.op.kind {
            OpKind::Acknowledged { partition, offset: offset @ 0.., .. } => self.window_at(partition, offset),
            OpKind::Acknowledged { partition, .. } => self.partition(partition).last_window,
            _ => self.window_without_offset(send),
        };
        self.add_send(send, window);
        self.push(window, outcome);
    }

    fn add_send(&mut self, send: &OpenSend, window: WindowRef) {
        self.link(send.partition, self.window(window).partition);
        self.note_value(send.value, window);
        self.push(window, &send.entry);
    }

    fn push(&mut self, window: WindowRef, entry: &Entry) {
        self.windows[window.0 as usize].ops.push(entry);
    }

    /// The window of an offset. Adds the window if it is new.
    #[inline]
    fn window_at(&mut self, partition: PartitionRef, offset: i64) -> WindowRef {
        let first_offset = offset - offset.rem_euclid(WINDOW_OFFSETS);
        let stored = &mut self.partitions[partition.index()];
        let last_first_offset = self.windows[stored.last_window.0 as usize].first_offset;
        if first_offset == last_first_offset {
            return stored.last_window;
        }
        let add = || add_window(&mut self.windows, partition, first_offset);
        let window = *stored.windows.entry(first_offset).or_insert_with(add);
        if first_offset > last_first_offset {
            stored.last_window = window;
        }
        window
    }

    /// The window for a send whose offset is unknown: the one that has its value, or else the last one of its partition.
    fn window_without_offset(&self, send: &OpenSend) -> WindowRef {
        self.homes.get(send.value).unwrap_or(self.partition(send.partition).last_window)
    }

    /// Notes that a window has a value, and ties the window to the one in which the value has appeared first.
    #[inline]
    fn note_value(&mut self, value: PackedValue, window: WindowRef) {
        let partition = self.window(window).partition;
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
        let mut entries = Vec::with_capacity(lists.clone().map(PackedOps::len).sum());
        lists.for_each(|list| entries.extend(list.iter()));
        entries.extend(self.partitions.iter().flat_map(|partition| &partition.positions));
        entries.extend(self.open.values().map(|send| send.entry));
        entries
    }
}

fn add_window(windows: &mut Vec<Window>, partition: PartitionRef, first_offset: i64) -> WindowRef {
    windows.push(Window { partition, first_offset, ops: PackedOps::default() });
    WindowRef(windows.len() as u32 - 1)
}
