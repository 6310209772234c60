//! The graph of dependencies between transactions.

use petgraph::algo::kosaraju_scc;
use petgraph::graph::DiGraph;
use tribunal_contract::SortedMap;

use super::{Access, Transactions};

/// The kinds of edges, as bits of a set.
pub(super) const WW: u8 = 1;
pub(super) const WR: u8 = 2;
pub(super) const RW: u8 = 4;
pub(super) const PROCESS: u8 = 8;
pub(super) const REALTIME: u8 = 16;

/// A dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: u8,
    /// The index of the write that makes the dependency: the earlier one for ww, the one that was not read for rw.
    pub(super) write: u32,
}

/// All dependencies of the transactions, without those of a transaction on itself.
pub(super) fn edges(transactions: &Transactions) -> Vec<Edge> {
    let Transactions { writes, reads, .. } = transactions;
    let mut edges = Vec::with_capacity(writes.len() * 2 + reads.len() * 2);
    let mut add = |from: u32, to: u32, kind: u8, write: usize| {
        if from != to {
            edges.push(Edge { from, to, kind, write: write as u32 });
        }
    };
    for (n, pair) in writes.windows(2).enumerate() {
        if pair[0].partition == pair[1].partition {
            add(pair[0].transaction, pair[1].transaction, WW, n);
        }
    }
    let place = |access: &Access| (access.partition, access.offset);
    let mut next = 0;
    for read in reads {
        while writes.get(next).is_some_and(|write| place(write) < place(read)) {
            next += 1;
        }
        if writes.get(next).is_some_and(|write| place(write) == place(read)) {
            add(writes[next].transaction, read.transaction, WR, next);
        }
    }
    // The highest offset that each transaction has read in each partition comes last.
    let mut highest: Vec<_> = reads.iter().map(|read| (read.transaction, read.partition, read.offset)).collect();
    highest.sort_unstable();
    for (n, read) in highest.iter().enumerate() {
        if highest.get(n + 1).is_some_and(|other| (other.0, other.1) == (read.0, read.1)) {
            continue;
        }
        let after = writes.partition_point(|write| place(write) <= (read.1, read.2));
        if writes.get(after).is_some_and(|write| write.partition == read.1) {
            add(read.0, writes[after].transaction, RW, after);
        }
    }
    in_order(transactions, &mut add);
    edges
}

/// The orders of processes and of real time. Only the last transactions to end before another began have an edge to it,
/// because the others follow from those.
fn in_order(transactions: &Transactions, add: &mut impl FnMut(u32, u32, u8, usize)) {
    let all = &transactions.all;
    let mut events = Vec::with_capacity(all.len() * 2);
    for (n, one) in all.iter().enumerate() {
        // What ends at the moment at which another begins does not precede it.
        events.push((one.began, false, n as u32));
        events.push((one.ended, true, n as u32));
    }
    events.sort_unstable();
    let mut last_of = SortedMap::new();
    let mut frontier: Vec<u32> = Vec::new();
    let mut before: Vec<Box<[u32]>> = vec![Box::default(); all.len()];
    for (_, ends, n) in events {
        if !ends {
            if let Some(previous) = last_of.insert(all[n as usize].node, n) {
                add(previous, n, PROCESS, 0);
            }
            frontier.iter().for_each(|&other| add(other, n, REALTIME, 0));
            before[n as usize] = frontier.clone().into_boxed_slice();
        } else {
            let known = std::mem::take(&mut before[n as usize]);
            frontier.retain(|other| !known.contains(other));
            frontier.push(n);
        }
    }
}

/// The component of each transaction that lies on a cycle. `None` for the others.
pub(super) fn components(count: usize, edges: &[Edge]) -> Vec<Option<u32>> {
    let mut graph: DiGraph<(), (), u32> = DiGraph::with_capacity(count, edges.len());
    for _ in 0..count {
        graph.add_node(());
    }
    for edge in edges {
        graph.add_edge(edge.from.into(), edge.to.into(), ());
    }
    let mut of = vec![None; count];
    for (number, component) in kosaraju_scc(&graph).into_iter().filter(|component| component.len() > 1).enumerate() {
        for node in component {
            of[node.index()] = Some(number as u32);
        }
    }
    of
}
