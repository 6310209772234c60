//! What waits on each connection.

use std::ops::RangeInclusive;

use tribunal_common::lanes;
use tribunal_contract::{ConnId, Lane, NodeId};

/// All connections that a peer may have opened.
pub(crate) fn opened_by(initiator: NodeId) -> RangeInclusive<ConnId> {
    let first = ConnId { initiator, acceptor: NodeId(0), lane: Lane(0), attempt: 0 };
    first..=ConnId { initiator, acceptor: NodeId(u32::MAX), lane: Lane(u8::MAX), attempt: u32::MAX }
}

/// A map in the order of its connections. Nearly every request enters and leaves one, and few wait at a time, so it is a list:
/// that costs a fraction of what a tree does.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ByConn<T>(Vec<(ConnId, Box<T>)>);

impl<T> ByConn<T> {
    pub(crate) const fn new() -> ByConn<T> {
        ByConn(Vec::new())
    }

    #[inline]
    fn place(&self, conn: &ConnId) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.cmp(conn))
    }

    pub(crate) fn get(&self, conn: &ConnId) -> Option<&T> {
        self.place(conn).ok().map(|at| &*self.0[at].1)
    }

    pub(crate) fn get_mut(&mut self, conn: &ConnId) -> Option<&mut T> {
        self.place(conn).ok().map(|at| &mut *self.0[at].1)
    }

    pub(crate) fn insert(&mut self, conn: ConnId, waiting: Box<T>) {
        match self.place(&conn) {
            Ok(at) => self.0[at].1 = waiting,
            Err(at) => self.0.insert(at, (conn, waiting)),
        }
    }

    pub(crate) fn remove(&mut self, conn: &ConnId) -> Option<Box<T>> {
        self.place(conn).ok().map(|at| self.0.remove(at).1)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &ConnId> {
        self.0.iter().map(|(conn, _)| conn)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (ConnId, &T)> {
        self.0.iter().map(|(conn, waiting)| (*conn, &**waiting))
    }

    /// The first connection whose timers have this index.
    pub(crate) fn of_timer(&self, index: u32) -> Option<ConnId> {
        lanes::peers_of(index).find_map(|peer| {
            let (Ok(first) | Err(first)) = self.place(opened_by(peer).start());
            let mut of_peer = self.0[first..].iter().map(|(conn, _)| *conn).take_while(|conn| conn.initiator == peer);
            of_peer.find(|conn| lanes::index(peer, conn.lane) == index)
        })
    }

    /// The oldest connection with the same ends and the same lane as `conn`.
    pub(crate) fn on_lane(&self, conn: ConnId) -> Option<ConnId> {
        let lane = ConnId { attempt: 0, ..conn };
        let (Ok(at) | Err(at)) = self.place(&lane);
        self.0.get(at).map(|(known, _)| *known).filter(|known| ConnId { attempt: 0, ..*known } == lane)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_list_answers_as_a_map_does(steps in prop::collection::vec((0..3u32, 0..2u8, 0..3u32, any::<Option<u8>>()), 0..60)) {
            let (mut list, mut map) = (ByConn::new(), BTreeMap::new());
            for (node, lane, attempt, value) in steps {
                let conn = ConnId { initiator: NodeId(node), acceptor: NodeId(9), lane: Lane(lane), attempt };
                prop_assert_eq!(list.get(&conn), map.get(&conn));
                if let Some(value) = value {
                    list.insert(conn, Box::new(value));
                    map.insert(conn, value);
                } else {
                    prop_assert_eq!(list.remove(&conn).map(|value| *value), map.remove(&conn));
                }
                let on_lane = map.keys().find(|known| (known.initiator, known.lane) == (conn.initiator, conn.lane));
                prop_assert_eq!(list.on_lane(conn), on_lane.copied());
                prop_assert_eq!(list.of_timer(lanes::index(conn.initiator, conn.lane)), on_lane.copied());
                prop_assert!(list.keys().eq(map.keys()));
            }
        }
    }
}
