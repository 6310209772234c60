//! Connections and timers of several clients in one machine.
//!
//! A client of `broker/client` is made to be alone in its machine: it chooses lanes and timers by constants. Here each
//! client keeps its own names for them, and this table translates between those and the names that the world sees.

use tribunal_common::{Obs, lanes};
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, SortedMap, SortedSet, Span, TimerId};
use tribunal_protocol::Message;

use crate::Observed;

/// The owner of one of the world's lanes.
#[derive(Clone, Copy, Debug)]
struct Owner {
    /// None if the client has ended before its connections were open.
    client: Option<u32>,
    /// The client's own name for the lane.
    lane: Lane,
    /// The number of connections that are being opened.
    opening: u32,
}

/// The table.
#[derive(Debug, Default)]
pub(crate) struct Wiring {
    /// By the world's lane.
    owners: SortedMap<Lane, Owner>,
    lanes: SortedMap<(u32, Lane), Lane>,
    /// The connections that are open, by the world's names.
    open: SortedSet<ConnId>,
    /// The world's index of each timer of a client. Indices are dense within a class, because worlds keep timers in arrays.
    timers: SortedMap<(u32, TimerId), u32>,
    /// The owner of each timer, by class and the world's index.
    timer_owners: SortedMap<u8, Vec<Option<(u32, u32)>>>,
}

impl Wiring {
    /// The client that an event is for, and the event with the client's own names. `None` if no client wants it.
    pub(crate) fn inward<F: Effects<Message, Observed>>(
        &mut self,
        event: Event<Message, ()>,
        fx: &mut F,
    ) -> Option<(u32, Event<Message, ()>)> {
        match event {
            Event::Timer(id) => {
                let (client, index) = (*self.timer_owners.get(&id.class)?.get(id.index as usize)?)?;
                Some((client, Event::Timer(TimerId { class: id.class, index })))
            }
            Event::Up { conn, peer, inbound: false } => match self.opened(conn.lane)? {
                Owner { client: Some(client), lane, .. } => {
                    self.open.insert(conn);
                    Some((client, Event::Up { conn: ConnId { lane, ..conn }, peer, inbound: false }))
                }
                Owner { client: None, .. } => {
                    fx.close(conn);
                    None
                }
            },
            Event::Refused { peer, lane } => {
                let owner = self.opened(lane)?;
                Some((owner.client?, Event::Refused { peer, lane: owner.lane }))
            }
            Event::Down { conn, peer } => {
                self.open.remove(&conn);
                let owner = self.owners.get(&conn.lane)?;
                Some((owner.client?, Event::Down { conn: ConnId { lane: owner.lane, ..conn }, peer }))
            }
            Event::Msg { conn, peer, msg } => {
                let owner = self.owners.get(&conn.lane)?;
                Some((owner.client?, Event::Msg { conn: ConnId { lane: owner.lane, ..conn }, peer, msg }))
            }
            // Nobody calls an application.
            Event::Up { .. } | Event::Start | Event::Synced { .. } | Event::Input(()) => None,
        }
    }

    /// Notes that an attempt to connect has ended. Returns the lane's owner of until now.
    fn opened(&mut self, lane: Lane) -> Option<Owner> {
        let owner = self.owners.get_mut(&lane)?;
        owner.opening = owner.opening.saturating_sub(1);
        let owner = *owner;
        if owner.client.is_none() && owner.opening == 0 {
            self.owners.remove(&lane);
        }
        Some(owner)
    }

    /// Ends everything that a client has.
    pub(crate) fn close<F: Effects<Message, Observed>>(&mut self, client: u32, fx: &mut F) {
        let lanes: Vec<_> = self.lanes.extract_if(.., |(owner, _), _| *owner == client).map(|(_, lane)| lane).collect();
        for lane in lanes {
            self.open.extract_if(.., |conn| conn.lane == lane).for_each(|conn| fx.close(conn));
            if let Some(owner) = self.owners.get_mut(&lane) {
                owner.client = None;
                if owner.opening == 0 {
                    self.owners.remove(&lane);
                }
            }
        }
        for ((_, id), index) in self.timers.extract_if(.., |(owner, _), _| *owner == client) {
            fx.cancel_timer(TimerId { class: id.class, index });
            if let Some(owners) = self.timer_owners.get_mut(&id.class) {
                owners[index as usize] = None;
            }
        }
    }

    /// The world's lane for a client's own.
    fn lane(&mut self, client: u32, lane: Lane) -> Lane {
        if let Some(known) = self.lanes.get(&(client, lane)) {
            return *known;
        }
        let mut free = (0..=u8::MAX).map(Lane).filter(|lane| !lanes::is_of_brokers(*lane));
        let found = free.find(|lane| !self.owners.contains_key(lane));
        let found = found.expect("an application has at most 80 consumers, or 240 other clients, at a time");
        self.owners.insert(found, Owner { client: Some(client), lane, opening: 0 });
        self.lanes.insert((client, lane), found);
        found
    }

    /// The world's timer for a client's own.
    fn timer(&mut self, client: u32, id: TimerId) -> TimerId {
        if let Some(index) = self.timers.get(&(client, id)) {
            return TimerId { class: id.class, index: *index };
        }
        let owners = self.timer_owners.entry(id.class).or_default();
        let index = owners.iter().position(Option::is_none).unwrap_or(owners.len());
        if index == owners.len() {
            owners.push(None);
        }
        owners[index] = Some((client, id.index));
        self.timers.insert((client, id), index as u32);
        TimerId { class: id.class, index: index as u32 }
    }
}

/// The world as one client sees it.
pub(crate) struct Wire<'a, F> {
    pub(crate) client: u32,
    pub(crate) wiring: &'a mut Wiring,
    pub(crate) fx: &'a mut F,
}

impl<F: Effects<Message, Observed>> Effects<Message, Obs> for Wire<'_, F> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        let lane = self.wiring.lane(self.client, conn.lane);
        self.fx.send(ConnId { lane, ..conn }, msg);
    }

    fn close(&mut self, conn: ConnId) {
        let conn = ConnId { lane: self.wiring.lane(self.client, conn.lane), ..conn };
        self.wiring.open.remove(&conn);
        self.fx.close(conn);
    }

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        let lane = self.wiring.lane(self.client, lane);
        if let Some(owner) = self.wiring.owners.get_mut(&lane) {
            owner.opening += 1;
        }
        self.fx.connect(peer, lane);
    }

    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        let id = self.wiring.timer(self.client, id);
        self.fx.set_timer(id, min, max);
    }

    fn cancel_timer(&mut self, id: TimerId) {
        let id = self.wiring.timer(self.client, id);
        self.fx.cancel_timer(id);
    }

    fn observe(&mut self, observation: Obs) {
        self.fx.observe(Observed { client: Some(self.client), obs: observation });
    }

    fn choose(&mut self, n: u32) -> u32 {
        self.fx.choose(n)
    }

    fn rare(&mut self, site: u8) -> bool {
        self.fx.rare(site)
    }

    fn halt(&mut self, reason: &'static str) {
        self.fx.halt(reason);
    }
}
