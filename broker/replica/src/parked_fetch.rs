//! Parked fetches: a fetch that found too little waits, at the partitions that it names, for records or for the end of
//! its wait.

use tribunal_common::{Bugs, DynIo, lanes, planted, rare, timers};
use tribunal_contract::{ConnId, Effects, Span, TimerId};
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::fetch_request::FetchRequest;
use tribunal_protocol::messages::fetch_response::FetchResponse;

use crate::by_conn::opened_by;
use crate::fetch::{Fetcher, bytes_in, has_error};
use crate::replicas::Replicas;
use crate::sessions::Session;

/// A fetch that found too little and waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ParkedFetch {
    pub(crate) version: i16,
    pub(crate) request: FetchRequest,
    pub(crate) session: Session,
    /// The dense index of each partition of the request, in the request's order. `None` if this broker does not have
    /// it.
    pub(crate) places: Vec<Option<u32>>,
}

impl Replicas {
    pub(crate) fn park(&mut self, conn: ConnId, parked: Box<ParkedFetch>, io: &mut DynIo<'_>) {
        let fetcher = Fetcher::of(&parked.request, parked.version);
        for at in parked.places.iter().flatten() {
            let Some(partition) = self.partitions[*at as usize].as_mut() else { continue };
            let watchers = match fetcher {
                Fetcher::Follower { .. } => &mut partition.append_watchers,
                Fetcher::Consumer { .. } => &mut partition.commit_watchers,
            };
            if !watchers.contains(&conn) {
                watchers.push(conn);
            }
        }
        self.arm_wait(conn, parked.request.max_wait_ms, io);
        self.parked_fetches.insert(conn, parked);
    }

    /// Sets the timer at which a parked fetch is answered with what there is.
    pub(crate) fn arm_wait(&self, conn: ConnId, max_wait_ms: i32, io: &mut DynIo<'_>) {
        let early = rare!(io, EarlyTimer);
        let wait = if early { Span::ZERO } else { Span::from_millis(max_wait_ms.max(0) as u64) };
        io.fx.set_timer(parked_timer(conn), wait, wait);
    }

    /// The connection of the same peer and lane that has a parked fetch, if any.
    pub(crate) fn parked_on_lane(&self, conn: ConnId) -> Option<ConnId> {
        self.parked_fetches.on_lane(conn)
    }

    /// Whether `conn` has a parked fetch in a session for which a change of this partition is no news. Such a fetch may name
    /// thousands of partitions, and a failover changes each of them.
    pub(crate) fn sleeps_through(&self, conn: ConnId, at: u32, bugs: Bugs) -> bool {
        let Some(parked) = self.parked_fetches.get(&conn).filter(|parked| parked.session != Session::None) else {
            return false;
        };
        let Some(mut place) = parked.places.iter().position(|place| *place == Some(at)) else { return false };
        let fetcher = Fetcher::of(&parked.request, parked.version);
        for topic in &parked.request.topics {
            match topic.partitions.get(place) {
                Some(wanted) => return !self.has_news(Some(at), fetcher, wanted, parked.version, bugs),
                None => place -= topic.partitions.len(),
            }
        }
        false
    }

    /// Checks a parked fetch again, and answers it if it is ready. Returns whether `conn` still has a waiting fetch.
    pub(crate) fn recheck_fetch(&mut self, conn: ConnId, io: &mut DynIo<'_>) -> bool {
        let Some(parked) = self.parked_fetches.get(&conn) else { return false };
        self.prefetch_positions(&parked.places);
        let version = parked.version;
        let fetcher = Fetcher::of(&parked.request, version);
        let wanted = parked.request.topics.iter().flat_map(|topic| &topic.partitions);
        let ready = parked
            .places
            .iter()
            .zip(wanted)
            .any(|(at, wanted)| self.has_news(*at, fetcher, wanted, version, io.cfg.bugs));
        if !ready {
            return true;
        }
        let Some(parked) = self.parked_fetches.remove(&conn) else { return false };
        let mut response = self.build(&parked.request, &parked.places, version, io);
        if planted!(io.cfg.bugs, Kafka5376) {
            let partitions = response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.aborted_transactions = None);
        }
        if bytes_in(&response) < parked.request.min_bytes.max(0) as usize
            && parked.request.min_bytes > 1
            && !has_error(&response)
        {
            self.parked_fetches.insert(conn, parked);
            return true;
        }
        self.unwatch(&parked, conn);
        io.fx.cancel_timer(parked_timer(conn));
        self.reply(conn, &parked, response, io);
        false
    }

    /// Wakes a partition in the sessions of consumers. A fetch of theirs that is parked names it from now on.
    pub(crate) fn wake_consumers(&mut self, at: u32, io: &mut DynIo<'_>) {
        if !self.sessions.has_sleepers() {
            return;
        }
        for (conn, session, woken) in self.sessions.wake(at) {
            let Some(parked) = self.parked_fetches.get_mut(&conn).filter(|parked| parked.session == session) else {
                continue;
            };
            woken.name_in(&mut parked.request.topics);
            parked.places.push(Some(at));
            let (fetcher, version) = (Fetcher::of(&parked.request, parked.version), parked.version);
            if let Some(partition) = self.partitions[at as usize].as_mut() {
                partition.commit_watchers.push(conn);
            }
            if self.has_news(Some(at), fetcher, &woken.wanted, version, io.cfg.bugs) {
                self.recheck_fetch(conn, io);
            }
        }
    }

    /// Handles `FETCH_PARKED`: the wait is over, and the fetch is answered with what there is.
    pub(crate) fn fetch_waited(&mut self, index: u32, io: &mut DynIo<'_>) {
        if let Some(conn) = self.waiting_session(index) {
            return self.answer_session(conn, io);
        }
        let Some(conn) = self.parked_fetches.of_timer(index) else { return };
        let Some(parked) = self.parked_fetches.remove(&conn) else { return };
        self.prefetch_positions(&parked.places);
        self.unwatch(&parked, conn);
        let response = self.build(&parked.request, &parked.places, parked.version, io);
        self.reply(conn, &parked, response, io);
    }

    /// The connection of a follower's session that waits for the timer with this index.
    fn waiting_session(&self, index: u32) -> Option<ConnId> {
        let mut sessions = lanes::peers_of(index).flat_map(|peer| self.follower_sessions.range(opened_by(peer)));
        let (conn, _) = sessions.find(|(conn, session)| session.waits() && parked_timer(**conn).index == index)?;
        Some(*conn)
    }

    fn reply(&mut self, conn: ConnId, parked: &ParkedFetch, response: FetchResponse, io: &mut DynIo<'_>) {
        let ParkedFetch { session, version, request, places } = parked;
        let response = self.sessions.answer(*session, *version, (request, places), response, io.cfg.incarnation);
        io.net.reply(io.fx, conn, ResponseBody::Fetch(response));
    }

    pub(crate) fn forget_fetch(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        if let Some(parked) = self.parked_fetches.remove(&conn) {
            self.unwatch(&parked, conn);
            io.fx.cancel_timer(parked_timer(conn));
        }
    }

    fn unwatch(&mut self, parked: &ParkedFetch, conn: ConnId) {
        for at in parked.places.iter().flatten() {
            let Some(partition) = self.partitions[*at as usize].as_mut() else { continue };
            partition.append_watchers.retain(|&watcher| watcher != conn);
            partition.commit_watchers.retain(|&watcher| watcher != conn);
        }
    }
}

pub(crate) fn parked_timer(conn: ConnId) -> TimerId {
    TimerId { class: timers::FETCH_PARKED, index: lanes::index(conn.initiator, conn.lane) }
}
