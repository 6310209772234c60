//! The operations timeline, thinned out if there are very many operations.

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet, StableSort};

use crate::Role;
use crate::figures::data::Data;
use crate::figures::operations::{Kind, Numbered, Operation};

/// The timeline.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Timeline {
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
        let shown = data.totals.longest.kept();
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
            clients: clients.iter().map(|client| labels.clients.name(*client).to_owned()).collect(),
            kinds: Kind::ALL.map(Kind::name).into(),
            partitions,
            operations,
        }
    }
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
