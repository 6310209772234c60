//! An idle cluster with its faults, and the moves that are possible in it.

use std::sync::Arc;

use tribunal_contract::NodeId;
use tribunal_model::Violation;

use super::search::Sent;
use super::settle::Settling;
use super::view::View;
use super::{Acks, Fault, Move, Settings};
use crate::config::CheckConfig;
use crate::hash::Hashed;
use crate::node::Node;
use crate::parts::{Client, Part};
use crate::world::{Action, State, World};

/// The number of the record that is written before the first fault. Two more follow in [`Move::Write`].
const FIRST_RECORD: u8 = 1;
/// The number of the last record.
pub(super) const LAST_RECORD: u8 = 3;

/// Which moves a search tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// Every fault of every broker.
    All,
    /// Crashes and power losses of the leader and of the last follower that runs.
    Few,
    /// Crashes, for the question of whether writes go on.
    Crashes,
}

/// The world of some settings.
pub(super) struct Partition {
    pub(super) world: World,
    pub(super) settings: Settings,
}

/// A state in which nothing happens until the next move.
#[derive(Clone)]
pub(super) struct Situation {
    pub(super) state: State,
    /// Bit `n`: broker `n` is isolated.
    pub(super) isolated: u8,
    /// The broker that its followers cannot reach.
    pub(super) unreachable_leader: Option<u8>,
    /// The number of the last record that was sent.
    pub(super) sent: u8,
    /// The offsets and numbers of the records that some leader has had below its high watermark, sorted.
    pub(super) read: Vec<(usize, u8)>,
    /// The broker that got the last Produce request. The producer believes that it leads.
    pub(super) target: u8,
}

impl Situation {
    pub(super) fn is_isolated(&self, id: u8) -> bool {
        self.isolated >> id & 1 == 1
    }
}

pub(super) fn node(id: u8) -> NodeId {
    NodeId(id.into())
}

impl Partition {
    pub(super) fn new(settings: Settings) -> Partition {
        Partition { world: World::new(CheckConfig::of_topic(&settings)), settings }
    }

    pub(super) fn controller(&self) -> NodeId {
        node(self.settings.replicas)
    }

    pub(super) fn producer(&self) -> NodeId {
        node(self.settings.replicas + 1)
    }

    /// The healthy cluster, with one record in every log unless it `is_empty`.
    pub(super) fn begin(&self, is_empty: bool) -> Result<Situation, Arc<Violation>> {
        let mut state = self.world.begin();
        let client = Client::reporting(&self.settings, self.world.members().collect());
        let producer = &mut state.nodes[self.producer().index()];
        *producer = Hashed::new(Node { part: Some(Hashed::new(Part::Client(client))), ..Node::clone(producer) });
        let first = Situation { state, isolated: 0, unreachable_leader: None, sent: 0, read: Vec::new(), target: 0 };
        let mut settling = Settling::new(self, first, None);
        settling.settle();
        if is_empty {
            settling.now.sent = FIRST_RECORD;
        } else {
            settling.send(FIRST_RECORD);
            settling.settle();
        }
        settling.finish()
    }

    /// The moves that are possible, those first that a scenario shows most plainly.
    pub(super) fn moves(&self, now: &Situation, view: &View, scope: Scope) -> Vec<Move> {
        let brokers = || 0..self.settings.replicas;
        let is_healthy = |id: &u8| now.state.is_up(node(*id)) && !now.is_isolated(*id);
        let last_follower = brokers().filter(is_healthy).rfind(|id| Some(*id) != view.leader);
        let is_tried = |id: &u8| scope != Scope::Few || [view.leader, last_follower].contains(&Some(*id));
        let targets = || brokers().filter(is_healthy).filter(is_tried);
        let mut moves = Vec::from_iter((now.sent == FIRST_RECORD).then_some(Move::Write(None)));
        moves.extend(targets().map(|id| Move::Fault(Fault::Crash(id))));
        if scope == Scope::Crashes {
            return if now.sent == FIRST_RECORD { moves } else { Vec::new() };
        }
        moves.extend(targets().map(|id| Move::Fault(Fault::PowerLoss(id))));
        moves.extend(brokers().filter(|id| !now.state.is_up(node(*id))).map(Move::Restart));
        if scope == Scope::Few {
            return moves;
        }
        moves.extend(targets().map(|id| Move::Fault(Fault::Isolation(id))));
        moves.extend(brokers().filter(|id| now.is_isolated(*id)).map(Move::Reconnect));
        match (now.unreachable_leader, view.leader.filter(|_| last_follower.is_some())) {
            (Some(_), _) => moves.push(Move::CatchUp),
            (None, leader) => moves.extend(leader.map(|id| Move::Fault(Fault::FollowersLag(id)))),
        }
        if now.sent == FIRST_RECORD {
            let of_requests: &[Fault] = match self.settings.acks {
                Acks::None => &[Fault::LostRequest],
                _ => &[Fault::LostResponse, Fault::Refusal],
            };
            moves.extend(of_requests.iter().map(|fault| Move::Write(Some(*fault))));
        }
        moves
    }

    /// The situation after a move. `messages` gets those that have changed something. An error is a machine's panic.
    pub(super) fn after(
        &self,
        before: &Situation,
        (next, scope): (Move, Scope),
        messages: Option<&mut Vec<Sent>>,
    ) -> Result<Situation, Arc<Violation>> {
        let mut settling = Settling::new(self, before.clone(), messages);
        match next {
            Move::Fault(Fault::Crash(id)) => settling.perform(Action::Crash(node(id))),
            Move::Fault(Fault::PowerLoss(id)) => settling.perform(Action::PowerLoss(node(id))),
            Move::Fault(Fault::Isolation(id)) => settling.now.isolated |= 1 << id,
            Move::Fault(Fault::FollowersLag(id)) => settling.now.unreachable_leader = Some(id),
            Move::Fault(fault) | Move::Write(Some(fault)) => settling.request_fault = Some(fault),
            Move::Write(None) => {}
            Move::Restart(id) => settling.perform(Action::Start(node(id))),
            Move::Reconnect(id) => settling.now.isolated &= !(1 << id),
            Move::CatchUp => settling.now.unreachable_leader = None,
        }
        self.cut_links(&mut settling.now);
        if let Move::Write(_) = next {
            settling.send(FIRST_RECORD + 1);
            // A producer without retries loses its first record to old metadata, although writes go on.
            if scope == Scope::Crashes {
                settling.settle();
            }
            settling.send(LAST_RECORD);
        }
        settling.settle();
        settling.finish()
    }

    fn cut_links(&self, now: &mut Situation) {
        let controller = self.settings.replicas;
        for (a, b) in (0..controller).flat_map(|a| (a + 1..=controller).map(move |b| (a, b))) {
            let is_of_leader = b < controller && [Some(a), Some(b)].contains(&now.unreachable_leader);
            let is_cut = now.is_isolated(a) || now.is_isolated(b) || is_of_leader;
            now.state.set_cut(node(a), node(b), is_cut);
        }
    }
}
