//! The operations timeline, thinned out if there are very many operations.

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet, StableSort};

use crate::Role;
use crate::figures::data::Data;
use crate::figures::operations::{Kind, Numbered, Operation};
use crate::figures::selection::Worst;
use crate::words::count;

/// The number of clients with a row.
const MOST_CLIENTS: usize = 12;

/// The timeline.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Timeline {
    /// What it leaves out.
    note: String,
    clients: Vec<String>,
    kinds: Vec<&'static str>,
    partitions: Numbered,
    /// The operations: client, kind, outcome, start and length in microseconds, partition or -1, offset or -1, records.
    operations: Vec<Line>,
}

/// A line of [`Timeline::operations`].
type Line = (usize, u8, u8, i64, i64, i64, i64, u32);

impl Timeline {
    pub(super) fn of(data: &Data) -> Timeline {
        let labels = &data.totals.labels;
        let mut shown = data.totals.longest.kept();
        let is_thinned = shown.len() < data.totals.longest.count();
        let slowest = slowest_clients(&shown);
        shown.retain(|op| slowest.shown.contains(&op.client));
        let mut notes = vec![slowest.note("clients")];
        if is_thinned {
            notes.push(format!("the longest of {}", count(data.totals.longest.count() as u64, "operation")));
        }
        notes.retain(|note| !note.is_empty());
        let clients = clients_in_order(&shown, data);
        let rows = SortedMap::from_iter(clients.iter().copied().zip(0..));
        let mut partitions = Numbered::default();
        let micros = |time_s: f64| (time_s * 1e6).round() as i64;
        let mut operations = Vec::new();
        for op in &shown {
            let partition = op.partition.map_or(-1, |number| partitions.number(labels.partitions.name(number)).into());
            let (start, length) = (micros(op.invoked_s), micros(op.took_s()));
            operations.push((
                rows[&op.client],
                op.kind as u8,
                op.outcome as u8,
                start,
                length,
                partition,
                op.offset,
                op.records,
            ));
        }
        Timeline {
            note: notes.join(" · "),
            clients: clients.iter().map(|client| labels.clients.name(*client).to_owned()).collect(),
            kinds: Kind::ALL.map(Kind::name).into(),
            partitions,
            operations,
        }
    }
}

/// The numbers of the clients that have the longest of these operations.
fn slowest_clients(operations: &[Operation]) -> Worst<u32> {
    let mut longest_ms = SortedMap::<u32, u64>::new();
    for op in operations {
        let longest = longest_ms.entry(op.client).or_default();
        *longest = (*longest).max((op.took_s() * 1e3) as u64);
    }
    Worst::of(longest_ms, MOST_CLIENTS, |(_, longest)| *longest).map(|(client, _)| client)
}

/// The numbers of the clients of these operations: producers first, and then by name.
fn clients_in_order(operations: &[Operation], data: &Data) -> Vec<u32> {
    let producers = data.run.nodes.iter().filter(|node| node.role == Role::Producer);
    let producers = SortedSet::from_iter(producers.map(|node| node.name.as_str()));
    let mut clients = Vec::from_iter(SortedSet::from_iter(operations.iter().map(|op| op.client)));
    clients.stable_sort_by_key(|client| {
        let name = data.totals.labels.clients.name(*client);
        (!producers.contains(name), name)
    });
    clients
}
