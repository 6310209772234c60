//! The requests that a broker has not responded to. It serves those of a connection one at a time, in order.

use std::collections::VecDeque;

use tribunal_contract::{ConnId, IndexedMap, SortedSet, Time};
use tribunal_model::Entity;
use tribunal_protocol::{RequestBody, Str};

use crate::exchange::Exchange;

#[derive(Clone, Default)]
pub(crate) struct Open {
    connections: IndexedMap<ConnId, VecDeque<Box<Exchange>>>,
    /// The requests that are being served, by group and by transactional id.
    groups: IndexedMap<Str, Served>,
    transactions: IndexedMap<Str, Served>,
    /// The connections on which a DeleteGroups of several groups is being served.
    deleting: SortedSet<ConnId>,
}

/// The requests about one group or transactional id that are being served. Each is the first of its connection.
#[derive(Clone, Default)]
struct Served {
    /// The connections whose request may still change the coordinator.
    active: SortedSet<ConnId>,
    /// The connections whose request has had its effect, and only waits for its response.
    dormant: SortedSet<ConnId>,
    /// Requests of closed connections, which a coordinator may still carry out.
    orphans: Vec<Exchange>,
}

impl Open {
    pub(crate) fn connect(&mut self, conn: ConnId) {
        self.pop(conn, Rest::Dropped);
        self.connections.insert(conn, VecDeque::new());
    }

    pub(crate) fn has(&self, conn: ConnId) -> bool {
        self.connections.contains_key(&conn)
    }

    /// Forgets a connection. Returns the request that was being served on it.
    pub(crate) fn close(&mut self, conn: ConnId) -> Option<Box<Exchange>> {
        let first = self.pop(conn, Rest::Dropped);
        self.connections.remove(&conn);
        let first = first?;
        if let (RequestBody::TxnOffsetCommit(_), Some(entity)) = (&first.request, &first.entity) {
            self.served_mut(entity).orphans.push(Exchange::clone(&first));
        }
        Some(first)
    }

    /// The exchange of a request that arrives now. `None` if its connection is unknown, or if it gets no response.
    pub(crate) fn begin(
        &self,
        asked: Time,
        conn: ConnId,
        version: i16,
        request: &RequestBody,
    ) -> Option<Box<Exchange>> {
        if !request.has_response() {
            return None;
        }
        let is_exact = self.connections.get(&conn)?.is_empty();
        Some(Box::new(Exchange::new(asked, conn, version, request, is_exact)))
    }

    pub(crate) fn push(&mut self, exchange: Box<Exchange>) {
        if exchange.is_exact {
            self.index(&exchange);
        }
        self.connections.entry(exchange.conn).or_default().push_back(exchange);
    }

    /// Takes the request that the next response on a connection answers.
    pub(crate) fn answer(&mut self, conn: ConnId) -> Option<Box<Exchange>> {
        self.pop(conn, Rest::Served)
    }

    /// Takes the first request of a connection.
    fn pop(&mut self, conn: ConnId, rest: Rest) -> Option<Box<Exchange>> {
        let queue = self.connections.get_mut(&conn)?;
        let first = queue.pop_front()?;
        let next = if rest == Rest::Served { queue.pop_front_if(|next| is_indexed(next)) } else { None };
        self.unindex(&first);
        if let Some(next) = next {
            self.index(&next);
            self.connections.entry(conn).or_default().push_front(next);
        }
        Some(first)
    }

    /// Notes that the broker begins to serve a request.
    fn index(&mut self, exchange: &Exchange) {
        if let Some(entity) = &exchange.entity {
            self.served_mut(entity).active.insert(exchange.conn);
        } else if is_indexed(exchange) {
            self.deleting.insert(exchange.conn);
        }
    }

    /// Notes that the broker no longer serves a request.
    fn unindex(&mut self, exchange: &Exchange) {
        if let Some(entity) = &exchange.entity {
            let served = self.served_mut(entity);
            served.active.remove(&exchange.conn);
            served.dormant.remove(&exchange.conn);
        } else if is_indexed(exchange) {
            self.deleting.remove(&exchange.conn);
        }
    }

    /// Ends the step in which a request has arrived on this connection.
    pub(crate) fn end_arrival(&mut self, conn: ConnId) {
        let Some(first) = self.first_mut(conn) else { return };
        first.is_new = false;
        if first.is_dormant()
            && let Some(entity) = first.entity.clone()
        {
            let served = self.served_mut(&entity);
            served.active.remove(&conn);
            served.dormant.insert(conn);
        }
    }

    fn served(&self, entity: &Entity) -> Option<&Served> {
        match entity {
            Entity::Group(id) => self.groups.get(id),
            Entity::Transaction(id) => self.transactions.get(id),
        }
    }

    fn served_mut(&mut self, entity: &Entity) -> &mut Served {
        match entity {
            Entity::Group(id) => self.groups.entry(id.clone()).or_default(),
            Entity::Transaction(id) => self.transactions.entry(id.clone()).or_default(),
        }
    }

    pub(crate) fn first(&self, conn: ConnId) -> Option<&Exchange> {
        Some(self.connections.get(&conn)?.front()?)
    }

    pub(crate) fn first_mut(&mut self, conn: ConnId) -> Option<&mut Exchange> {
        Some(self.connections.get_mut(&conn)?.front_mut()?)
    }

    /// The requests that the broker is serving.
    pub(crate) fn serving(&self) -> impl Iterator<Item = &Exchange> + Clone {
        self.connections.values().filter_map(|queue| Some(&**queue.front()?))
    }

    pub(crate) fn serving_mut(&mut self) -> impl Iterator<Item = &mut Exchange> {
        self.connections.values_mut().filter_map(|queue| Some(&mut **queue.front_mut()?))
    }

    pub(crate) fn all_mut(&mut self) -> impl Iterator<Item = &mut Exchange> {
        self.connections.values_mut().flatten().map(|exchange| &mut **exchange)
    }

    /// The requests about an entity that have ended in this step, or that may have changed its coordinator in it.
    pub(crate) fn acting<'o>(&'o self, entity: &'o Entity, done: &'o [Exchange]) -> impl Iterator<Item = &'o Exchange> {
        let served = self.served(entity);
        let conns = served.into_iter().flat_map(|served| &served.active).chain(&self.deleting);
        let waiting = conns.filter_map(|conn| self.first(*conn));
        let orphans = served.into_iter().flat_map(|served| &served.orphans);
        done.iter().chain(waiting).filter(|one| one.is_about(entity)).chain(orphans)
    }

    /// The requests about an entity that have had their effect in an earlier step, and still wait for their response.
    pub(crate) fn dormant<'o>(&'o self, entity: &Entity) -> impl Iterator<Item = &'o Exchange> + use<'o> {
        let conns = self.served(entity).into_iter().flat_map(|served| &served.dormant);
        conns.filter_map(|conn| self.first(*conn))
    }

    /// The requests on this and earlier or later connections of the same client and lane.
    pub(crate) fn of_lane(&mut self, conn: ConnId) -> impl Iterator<Item = &mut Exchange> {
        let attempts = ConnId { attempt: 0, ..conn }..=ConnId { attempt: u32::MAX, ..conn };
        self.connections.range_mut(attempts).flat_map(|(_, queue)| queue).map(|exchange| &mut **exchange)
    }
}

/// What becomes of the further requests of a connection when its first one ends.
#[derive(Clone, Copy, PartialEq)]
enum Rest {
    Dropped,
    Served,
}

/// Whether a request is about groups or about a transactional id.
fn is_indexed(exchange: &Exchange) -> bool {
    exchange.entity.is_some() || matches!(exchange.request, RequestBody::DeleteGroups(_))
}

/// These requests, each from another client.
#[cfg(test)]
pub(crate) fn open_with(requests: impl IntoIterator<Item = RequestBody>) -> Open {
    use tribunal_contract::{Lane, NodeId};
    let mut open = Open::default();
    for (client, request) in (9..).zip(requests) {
        let conn = ConnId { initiator: NodeId(client), acceptor: NodeId(1), lane: Lane(0), attempt: 0 };
        open.connect(conn);
        open.push(open.begin(Time(0), conn, 9, &request).unwrap());
    }
    open
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::ErrorCode;
    use tribunal_protocol::messages::{DeleteGroupsRequest, HeartbeatRequest};

    use super::*;

    fn heartbeat(group: &str) -> RequestBody {
        HeartbeatRequest { group_id: group.into(), ..Default::default() }.into()
    }

    fn acting(open: &Open, group: &str) -> usize {
        open.acting(&Entity::Group(group.into()), &[]).count()
    }

    #[test]
    fn a_queued_request_acts_once_it_is_first() {
        let mut open = open_with([heartbeat("a")]);
        let conn = open.serving().next().unwrap().conn;
        open.push(open.begin(Time(0), conn, 4, &heartbeat("b")).unwrap());
        assert_eq!([acting(&open, "a"), acting(&open, "b")], [1, 0]);
        open.answer(conn);
        assert_eq!([acting(&open, "a"), acting(&open, "b")], [0, 1]);
        open.close(conn);
        assert_eq!(acting(&open, "b"), 0);
    }

    #[test]
    fn a_deletion_acts_on_each_of_its_groups() {
        let open = open_with([DeleteGroupsRequest { groups_names: vec!["a".into(), "b".into()] }.into()]);
        assert_eq!(["a", "b", "c"].map(|group| acting(&open, group)), [1, 1, 0]);
    }

    #[test]
    fn a_predicted_request_acts_only_in_its_step() {
        let mut open = open_with([heartbeat("a")]);
        let conn = open.serving().next().unwrap().conn;
        open.first_mut(conn).unwrap().predicted.error = Some(ErrorCode::None);
        open.end_arrival(conn);
        assert_eq!([acting(&open, "a"), open.dormant(&Entity::Group("a".into())).count()], [0, 1]);
    }
}
