//! Shows a state to people: roles, epochs, log ends and ISR, not a dump of the machines.

use core::fmt::{self, Debug, Formatter};

use tribunal_common::timers;
use tribunal_contract::NodeId;
use tribunal_protocol::Message;
use tribunal_quorum::{Quorum, QuorumView};
use tribunal_replica::{Partition, Replicas};

use super::{Action, Budget, State, UNLIMITED, Wire, World, lane, timer};
use crate::node::Node;
use crate::parts::{Active, Part};

impl Debug for State {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (id, node) in self.nodes.iter().enumerate() {
            write!(f, "b{id}  ")?;
            describe(node, f)?;
            if let Some(feed) = self.feeds.get(id).filter(|feed| !feed.is_empty()) {
                write!(f, " · {} metadata changes behind", feed.len())?;
            }
            writeln!(f)?;
        }
        for wire in self.wires.iter().filter(|wire| wire.ways.iter().any(|way| !way.items.is_empty())) {
            in_flight(wire, f)?;
        }
        let nodes = self.nodes.len() as u32;
        for (a, b) in (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b))) {
            if self.is_cut(NodeId(a), NodeId(b)) {
                writeln!(f, "b{a} and b{b} are cut off from each other")?;
            }
        }
        let left: Vec<String> = Budget::ALL
            .iter()
            .filter(|budget| (1..UNLIMITED).contains(&self.left(**budget)))
            .map(|budget| format!("{} {}", self.left(*budget), budget.key().replace('_', " ")))
            .collect();
        if !left.is_empty() {
            writeln!(f, "left: {}", left.join(", "))?;
        }
        if let Some(violation) = &self.violation {
            writeln!(f, "VIOLATION {}: {}", violation.property, violation.detail)?;
        }
        Ok(())
    }
}

fn describe(node: &Node, f: &mut Formatter<'_>) -> fmt::Result {
    let Some(part) = &node.part else { return f.write_str("down") };
    write!(f, "{}", **part)?;
    match node.disk.open_syncs().count() {
        0 => Ok(()),
        1 => f.write_str(" · a sync under way"),
        n => write!(f, " · {n} syncs under way"),
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match (self.as_voter(), self.as_replica(), self.as_controller()) {
            (Some(voter), ..) => f.write_str(&of_voter(voter.quorum())),
            (_, Some(replica), _) => f.write_str(&of_replicas(replica.replicas())),
            (.., Some(active)) => of_controller(active, f),
            _ => match self.as_client() {
                Some(client) => write!(f, "{client}"),
                None => f.write_str("starting"),
            },
        }
    }
}

pub(crate) fn of_voter(quorum: &Quorum) -> String {
    fmt::from_fn(|f| write_voter(quorum.view(), f)).to_string()
}

fn write_voter(view: QuorumView, f: &mut Formatter<'_>) -> fmt::Result {
    write!(f, "{:<11} epoch {}", format!("{:?}", view.role).to_lowercase(), view.epoch)?;
    if let Some(leader) = view.leader {
        write!(f, " · leader b{leader}")?;
    }
    if let Some(voted) = view.voted {
        write!(f, " · voted b{voted}{}", if view.durable { "" } else { ", not yet on disk" })?;
    }
    write!(f, " · log {}..{} of epoch {}", view.log_start, view.log_end, view.last_epoch)?;
    if view.flushed < view.log_end {
        write!(f, ", durable to {}", view.flushed)?;
    }
    write!(f, " · high watermark {}", view.high_watermark)?;
    match view.snapshot_end {
        Some(end) => write!(f, " · snapshot to {end}"),
        None => Ok(()),
    }
}

fn of_replicas(replicas: &Replicas) -> String {
    let all = Vec::from_iter(replicas.iter().map(|partition| of_replica(partition, replicas.iter().count() > 1)));
    match () {
        () if replicas.is_offline() => "log directory offline".to_owned(),
        () if all.is_empty() => "no partition".to_owned(),
        () => all.join("; "),
    }
}

pub(crate) fn of_replica(partition: &Partition, is_named: bool) -> String {
    let name = if is_named { format!("{}/{}: ", partition.topic, partition.id.partition) } else { String::new() };
    format!("{name}{}", fmt::from_fn(|f| write_replica(partition, f)))
}

fn write_replica(partition: &Partition, f: &mut Formatter<'_>) -> fmt::Result {
    let (epoch, leader) = (partition.leader_epoch, partition.leader);
    match partition.leading() {
        Some(leading) => {
            write!(f, "leads epoch {epoch} · isr {:?}", partition.isr)?;
            if let Some(pending) = &leading.pending {
                let members: Vec<i32> = pending.members.iter().map(|(id, _)| *id).collect();
                write!(f, " → {members:?} pending")?;
            }
            for follower in leading.followers.iter().filter(|follower| follower.end >= 0) {
                write!(f, " · b{} at {}", follower.broker, follower.end)?;
            }
        }
        None if leader < 0 => write!(f, "epoch {epoch} · no leader")?,
        None => write!(f, "follows b{leader} in epoch {epoch}")?,
    }
    write!(f, " · log end {} · high watermark {}", partition.log.end_offset(), partition.high_watermark)?;
    if partition.log.flushed_offset() < partition.log.end_offset() {
        write!(f, " · durable to {}", partition.log.flushed_offset())?;
    }
    let epochs: Vec<String> =
        partition.log.epochs().entries().iter().map(|e| format!("{}@{}", e.epoch, e.start_offset)).collect();
    if !epochs.is_empty() {
        write!(f, " · epochs {}", epochs.join(" "))?;
    }
    Ok(())
}

fn of_controller(active: &Active, f: &mut Formatter<'_>) -> fmt::Result {
    f.write_str("controller")?;
    for (_, partition) in active.image().partitions() {
        let (leader, epoch) = (partition.leader, partition.leader_epoch);
        match leader {
            ..0 => write!(f, " · nobody leads, epoch {epoch}")?,
            leader => write!(f, " · b{leader} leads epoch {epoch}")?,
        }
        write!(f, " · isr {:?}", partition.isr)?;
        if !partition.elr.is_empty() {
            write!(f, " · elr {:?}", partition.elr)?;
        }
    }
    let fenced: Vec<i32> = active.image().brokers().filter(|broker| broker.fenced).map(|broker| broker.id).collect();
    if fenced.is_empty() { Ok(()) } else { write!(f, " · fenced {fenced:?}") }
}

fn in_flight(wire: &Wire, f: &mut Formatter<'_>) -> fmt::Result {
    for (at, way) in wire.ways.iter().enumerate().filter(|(_, way)| !way.items.is_empty()) {
        let names: Vec<String> = way.items.iter().map(|msg| name(msg)).collect();
        let old = if wire.conn.attempt > 0 { ", a later connection" } else { "" };
        let ends = if way.ends { ", then the connection ends" } else { "" };
        let (from, to, lane) = (wire.sender(at).0, wire.receiver(at).0, lane(wire.conn.lane.0));
        writeln!(f, "b{from} → b{to}  {} ({lane}{old}{ends})", names.join(", "))?;
    }
    Ok(())
}

/// The name of a message.
pub fn name(msg: &Message) -> String {
    match msg {
        Message::Request { body, .. } => body.api_key().name().to_owned(),
        Message::Response { body, .. } => format!("{} answered", body.api_key().name()),
    }
}

impl World {
    /// The actions of a path in words. Unlike an action alone, it knows each message and each file.
    pub fn in_words(&self, path: &[Action]) -> Vec<String> {
        let mut state = Some(self.init());
        let tell = |action: &Action| {
            let before = state.take();
            state = before.as_ref().and_then(|before| self.after(before, *action));
            before.and_then(|before| in_words(&before, *action)).unwrap_or_else(|| action.to_string())
        };
        path.iter().map(tell).collect()
    }
}

fn in_words(state: &State, action: Action) -> Option<String> {
    let file = |node: NodeId, at: u8| Some(state.nodes[node.index()].disk.open_sync(at.into())?.1);
    Some(match action {
        Action::Deliver(conn, is_request, _) => {
            let (wire, way) = (state.wires.iter().find(|wire| wire.conn == conn)?, usize::from(!is_request));
            let (api, kind) = (wire.ways[way].items.first()?.api_key().name(), ["request", "response"][way]);
            format!("b{} handles the {api} {kind} of b{}", wire.receiver(way).0, wire.sender(way).0)
        }
        Action::FailSync(node, at) => format!("b{} fails to sync {}", node.0, file(node, at)?),
        Action::Sync(node, at) => format!("b{} has synced {}", node.0, file(node, at)?),
        Action::Timer(node, id, _) if id.class == timers::SESSION => {
            format!("the session of b{} expires at the controller b{}", id.index, node.0)
        }
        Action::Timer(node, id, _) => format!("b{}: {}", node.0, timer(id.class)),
        _ => return None,
    })
}
