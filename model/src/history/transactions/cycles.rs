//! Cycles of dependencies: g0, g1c, g-single, g2-item, and those with the orders of processes and real time.
//!
//! A cycle is reported once for each anomaly, as a sentence and as steps to draw. The anomalies exclude each other: a g1c has
//! a read, a g-single has one missed write, a g2-item has several.

use std::collections::{BTreeMap, VecDeque};
use tribunal_contract::{SortedMap, SortedSet};

use super::graph::{Edge, PROCESS, REALTIME, RW, WR, WW, components, edges};
use super::{Analysis, Transactions};
use crate::{CycleStep, Property, Violation};

/// An anomaly: a cycle that begins with an edge of one kind and continues with others.
struct Class {
    property: Property,
    first: u8,
    rest: u8,
    /// A kind that the rest must contain. 0 for none.
    also: u8,
}

const CLASSES: [Class; 8] = [
    Class { property: Property::G0, first: WW, rest: WW, also: 0 },
    Class { property: Property::G0Process, first: PROCESS, rest: WW | PROCESS, also: WW },
    Class { property: Property::G0Realtime, first: REALTIME, rest: WW | PROCESS | REALTIME, also: WW },
    Class { property: Property::G1c, first: WR, rest: WW | WR, also: 0 },
    Class { property: Property::G1cProcess, first: PROCESS, rest: WW | WR | PROCESS, also: WR },
    Class { property: Property::G1cRealtime, first: REALTIME, rest: WW | WR | PROCESS | REALTIME, also: WR },
    Class { property: Property::GSingle, first: RW, rest: WW | WR, also: 0 },
    Class { property: Property::G2Item, first: RW, rest: WW | WR | RW, also: RW },
];

/// The number of first edges that are tried for an anomaly, so that a history full of other cycles is judged in time.
const MAX_TRIES: usize = 1_000;

pub(super) fn check(
    analysis: &Analysis,
    transactions: &Transactions,
    violations: &mut Vec<Violation>,
) -> BTreeMap<Property, Vec<CycleStep>> {
    let count = transactions.all.len();
    let mut edges = edges(transactions);
    let of = components(count, &edges);
    let within = |of: &[Option<u32>], edge: &Edge| {
        of[edge.from as usize].is_some() && of[edge.from as usize] == of[edge.to as usize]
    };
    // Good histories end here.
    edges.retain(|edge| within(&of, edge));
    edges.sort_unstable();
    let mut found = BTreeMap::new();
    for class in &CLASSES {
        let allowed: Vec<Edge> =
            edges.iter().filter(|edge| edge.kind & (class.first | class.rest) != 0).copied().collect();
        if !allowed.iter().any(|edge| edge.kind == class.first) {
            continue;
        }
        let of = components(count, &allowed);
        let allowed: Vec<Edge> = allowed.into_iter().filter(|edge| within(&of, edge)).collect();
        // A search that cannot succeed would go through all of its component.
        let enough = allowed.iter().filter(|edge| class.also == 0 || edge.kind == class.also);
        let enough: SortedSet<_> = enough.map(|edge| of[edge.from as usize]).collect();
        let firsts = allowed.iter().filter(|edge| edge.kind == class.first && enough.contains(&of[edge.from as usize]));
        let firsts = firsts.take(MAX_TRIES);
        if let Some(cycle) = firsts.filter_map(|first| cycle(&allowed, *first, class)).next() {
            violations.push(violation(analysis, transactions, class.property, &cycle));
            found.insert(class.property, cycle.iter().map(|edge| step(analysis, transactions, edge)).collect());
        }
    }
    found
}

/// A transaction, and whether the way there has an edge of the required kind.
type Place = (u32, bool);

/// The shortest cycle that begins with `first`. `edges` are sorted.
fn cycle(edges: &[Edge], first: Edge, class: &Class) -> Option<Vec<Edge>> {
    let start: Place = (first.to, class.also == 0);
    // The place before each, and the edge from there.
    let mut came: SortedMap<Place, Option<(Place, Edge)>> = SortedMap::from([(start, None)]);
    let mut queue = VecDeque::from([start]);
    while let Some(place) = queue.pop_front() {
        if place == (first.from, true) {
            let (mut cycle, mut at) = (Vec::new(), place);
            while let Some(Some((before, edge))) = came.get(&at) {
                cycle.push(*edge);
                at = *before;
            }
            cycle.push(first);
            cycle.reverse();
            // A way that meets itself joins two cycles, each of which may be another anomaly.
            let mut met = SortedSet::new();
            return cycle.iter().all(|edge| met.insert(edge.from)).then_some(cycle);
        }
        if place.0 == first.from {
            continue;
        }
        let from = edges.partition_point(|edge| edge.from < place.0);
        for edge in edges[from..].iter().take_while(|edge| edge.from == place.0) {
            let next = (edge.to, place.1 || edge.kind == class.also);
            if edge.kind & class.rest != 0 && edge.to != first.to && !came.contains_key(&next) {
                came.insert(next, Some((place, *edge)));
                queue.push_back(next);
            }
        }
    }
    None
}

fn violation(analysis: &Analysis, transactions: &Transactions, property: Property, cycle: &[Edge]) -> Violation {
    let steps = cycle.iter().map(|edge| {
        let (from, to) = (transactions.called(edge.from, analysis), transactions.called(edge.to, analysis));
        let place = record_of(analysis, transactions, edge);
        match edge.kind {
            WW => format!("{from} writes {place}, and {to} the next record there"),
            WR => format!("{from} writes {place}, which {to} reads"),
            RW => format!("{from} reads up to {place} and not that record, which {to} writes"),
            PROCESS => format!("{to} follows {from} in its process"),
            _ => format!("{to} begins after the end of {from}"),
        }
    });
    let detail = steps.collect::<Vec<_>>().join("; ");
    let last = cycle.iter().map(|edge| transactions.all[edge.from as usize].ended).max().unwrap_or_default();
    Violation { property, partition: None, at: last, node: None, detail, cause: Vec::new(), subjects: Vec::new() }
}

fn step(analysis: &Analysis, transactions: &Transactions, edge: &Edge) -> CycleStep {
    let place = record_of(analysis, transactions, edge);
    let (kind, operation) = match edge.kind {
        WW => ("ww", format!("writes {place}, after which the next writes")),
        WR => ("wr", format!("writes {place}, which the next reads")),
        RW => ("rw", format!("misses {place}, which the next writes")),
        PROCESS => ("process", "precedes the next in its process".to_owned()),
        _ => ("realtime", "ends before the next begins".to_owned()),
    };
    let transaction = &transactions.all[edge.from as usize];
    CycleStep { node: transaction.node, began: transaction.began, edge: kind, operation }
}

/// The record that makes an edge: `orders/0 offset 2`. Empty if the edge has none.
fn record_of(analysis: &Analysis, transactions: &Transactions, edge: &Edge) -> String {
    let write = transactions.writes.get(edge.write as usize);
    write.map(|write| format!("{} offset {}", analysis.called(write.partition), write.offset)).unwrap_or_default()
}
