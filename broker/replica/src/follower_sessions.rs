//! Fetch sessions of followers (KIP-227). A follower names a partition when its log has changed, and the leader answers
//! with the partitions that have news. Both cost what has changed, however many partitions are followed.
//!
//! A session belongs to a connection. It counts as a fetch of each of its partitions whenever the follower asks.

use tribunal_common::{Answer, DynIo, TopicIdPartition};
use tribunal_contract::{ConnId, Effects, IndexedMap, SortedSet};
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest};
use tribunal_protocol::messages::fetch_response::{FetchResponse, FetchableTopicResponse, PartitionData};
use tribunal_protocol::{ErrorCode, ResponseBody};

use crate::fetch::{Fetcher, is_refused, nothing_of};
use crate::parked_fetch::parked_timer;
use crate::partition::Role;
use crate::replicas::Replicas;
use crate::sessions::{INITIAL_EPOCH, next_epoch};

/// The id of every session of a follower. Its connection tells it from others.
const ID: i32 = 1;
/// The maximum number of partitions in all sessions of followers, which limits their memory to some tens of megabytes.
/// Requests beyond it are served without a session.
const MAX_PARTITIONS: usize = 200_000;

/// The partitions that a follower fetches on one connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FollowerSession {
    /// The epoch of the next request.
    epoch: i32,
    version: i16,
    broker: i32,
    broker_epoch: i64,
    max_bytes: i32,
    /// The partitions by dense index.
    partitions: IndexedMap<u32, Followed>,
    /// The partitions that the next answer may have to name.
    news: SortedSet<u32>,
    /// The partition from which the next answer begins, so that a full answer does not always leave out the same ones.
    next: u32,
    /// Whether a request waits for records.
    waits: bool,
    /// Whether the follower has asked since the last check of lag.
    asked: bool,
}

/// What a follower asks of a partition, and the offsets that it was last told.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Followed {
    id: TopicIdPartition,
    wanted: FetchPartition,
    high_watermark: i64,
    log_start: i64,
}

impl FollowerSession {
    /// Whether a request waits for records.
    pub(crate) fn waits(&self) -> bool {
        self.waits
    }

    /// What the follower asks of each partition, by dense index.
    pub(crate) fn fetches(&self) -> impl Iterator<Item = (u32, &FetchPartition)> {
        self.partitions.iter().map(|(at, followed)| (*at, &followed.wanted))
    }

    fn fetcher(&self) -> Fetcher {
        Fetcher::Follower { broker: self.broker, broker_epoch: self.broker_epoch }
    }
}

impl Replicas {
    /// Opens the session of a connection. Returns false if there is no room.
    pub(crate) fn open_session(
        &mut self,
        conn: ConnId,
        version: i16,
        request: &FetchRequest,
        io: &mut DynIo<'_>,
    ) -> bool {
        if let Some(older) = self.parked_on_lane(conn).filter(|parked| parked.attempt <= conn.attempt) {
            self.forget_fetch(older, io);
        }
        self.close_sessions(conn, io);
        let wanted: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
        let held: usize = self.follower_sessions.values().map(|session| session.partitions.len()).sum();
        if held + wanted > MAX_PARTITIONS {
            return false;
        }
        let session = FollowerSession {
            epoch: INITIAL_EPOCH,
            version,
            broker: -1,
            broker_epoch: -1,
            max_bytes: 0,
            partitions: IndexedMap::new(),
            news: SortedSet::new(),
            next: 0,
            waits: false,
            asked: false,
        };
        self.follower_sessions.insert(conn, session);
        true
    }

    /// Ends the session of a connection, and those of its lane that came before.
    pub(crate) fn close_sessions(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        if self.follower_sessions.is_empty() {
            return;
        }
        let lane = ConnId { attempt: 0, ..conn }..=conn;
        while let Some((&older, _)) = self.follower_sessions.range(lane.clone()).next() {
            self.close_session(older, io);
        }
    }

    /// Whether a newer connection of the same peer and lane fetches. Nobody then waits for an answer on this one.
    pub(crate) fn is_leftover(&self, conn: ConnId) -> bool {
        let newer = ConnId { attempt: conn.attempt.saturating_add(1), ..conn }..=ConnId { attempt: u32::MAX, ..conn };
        let has_newer_session =
            !self.follower_sessions.is_empty() && self.follower_sessions.range(newer).next().is_some();
        has_newer_session || self.parked_on_lane(conn).is_some_and(|parked| parked.attempt > conn.attempt)
    }

    /// Ends the session of a connection, if it has one.
    pub(crate) fn close_session(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        let Some(session) = self.follower_sessions.remove(&conn) else { return };
        if session.waits {
            io.fx.cancel_timer(parked_timer(conn));
        }
        for &at in session.partitions.keys() {
            if let Some(partition) = self.partitions[at as usize].as_mut() {
                partition.sessions.retain(|&other| other != conn);
            }
        }
    }

    /// Serves a request of a follower's session.
    pub(crate) fn fetch_changes(
        &mut self,
        conn: ConnId,
        version: i16,
        request: FetchRequest,
        io: &mut DynIo<'_>,
    ) -> Answer {
        let refuse = |error: ErrorCode| {
            Answer::Now(ResponseBody::Fetch(FetchResponse { error_code: error.code(), ..Default::default() }))
        };
        let Some(session) = self.follower_sessions.get_mut(&conn) else {
            return refuse(ErrorCode::FetchSessionIdNotFound);
        };
        if session.epoch != request.session_epoch || session.version != version {
            self.close_session(conn, io);
            return refuse(ErrorCode::InvalidFetchSessionEpoch);
        }
        session.epoch = next_epoch(session.epoch);
        session.max_bytes = request.max_bytes;
        session.asked = true;
        if let Fetcher::Follower { broker, broker_epoch } = Fetcher::of(&request, version)
            && (broker, broker_epoch) != (session.broker, session.broker_epoch)
        {
            // The progress of every partition is noted with the broker epoch.
            (session.broker, session.broker_epoch) = (broker, broker_epoch);
            session.news.extend(session.partitions.keys());
        }
        let fetcher = session.fetcher();
        let unknown = self.note_changes(conn, &request);
        let news =
            self.follower_sessions.get(&conn).map_or_else(Vec::new, |session| session.news.iter().copied().collect());
        let mut ready = request.max_wait_ms <= 0 || !unknown.is_empty();
        for at in news {
            self.prefetch_replica(at);
            let Some(wanted) = self.wanted(conn, at) else { continue };
            if let Fetcher::Follower { broker, broker_epoch } = fetcher {
                self.learn(at, broker, broker_epoch, &wanted, version, io);
            }
            ready = ready || self.has_news(Some(at), fetcher, &wanted, version, io.cfg.bugs);
        }
        if ready || self.is_leftover(conn) {
            return Answer::Now(ResponseBody::Fetch(self.news_of(conn, unknown, io)));
        }
        if let Some(session) = self.follower_sessions.get_mut(&conn) {
            session.waits = true;
        }
        self.arm_wait(conn, request.max_wait_ms, io);
        Answer::Later
    }

    /// Notes what a request says of partitions. Returns the answers for those that this broker does not have.
    fn note_changes(&mut self, conn: ConnId, request: &FetchRequest) -> Vec<(TopicIdPartition, PartitionData)> {
        let mut unknown = Vec::new();
        let Some(session) = self.follower_sessions.get_mut(&conn) else { return unknown };
        for topic in &request.forgotten_topics_data {
            for &partition in &topic.partitions {
                let id = TopicIdPartition { topic: topic.topic_id, partition };
                let Some(&at) = self.index.get(&id) else { continue };
                session.partitions.remove(&at);
                session.news.remove(&at);
                if let Some(partition) = self.partitions[at as usize].as_mut() {
                    partition.sessions.retain(|&other| other != conn);
                }
            }
        }
        for topic in &request.topics {
            for wanted in &topic.partitions {
                let id = TopicIdPartition { topic: topic.topic_id, partition: wanted.partition };
                let known = self.index.get(&id).copied();
                let Some((at, partition)) = known.and_then(|at| Some((at, self.partitions[at as usize].as_mut()?)))
                else {
                    unknown.push((id, nothing_of(wanted)));
                    continue;
                };
                let followed = session.partitions.entry(at).or_insert_with(|| {
                    partition.sessions.push(conn);
                    Followed { id, wanted: wanted.clone(), high_watermark: -1, log_start: -1 }
                });
                followed.wanted.clone_from(wanted);
                session.news.insert(at);
            }
        }
        for (id, data) in &mut unknown {
            data.error_code = self.not_here(Some(id.topic), id.partition, ErrorCode::UnknownTopicId).code();
        }
        unknown
    }

    /// What a session asks of a partition.
    fn wanted(&self, conn: ConnId, at: u32) -> Option<FetchPartition> {
        Some(self.follower_sessions.get(&conn)?.partitions.get(&at)?.wanted.clone())
    }

    /// Makes the answer of a session: the partitions with news, as far as there is room for their records.
    fn news_of(
        &mut self,
        conn: ConnId,
        unknown: Vec<(TopicIdPartition, PartitionData)>,
        io: &mut DynIo<'_>,
    ) -> FetchResponse {
        let mut response = FetchResponse { session_id: ID, ..Default::default() };
        unknown.into_iter().for_each(|(id, data)| push(&mut response, id, data));
        let Some(session) = self.follower_sessions.get_mut(&conn) else { return response };
        let news = std::mem::take(&mut session.news);
        let (fetcher, version, next) = (session.fetcher(), session.version, session.next);
        let (mut budget, mut first) = (session.max_bytes.max(0) as usize, true);
        for &at in news.range(next..).chain(news.range(..next)) {
            if self.partitions[at as usize].is_none() {
                let session = self.follower_sessions.get_mut(&conn);
                if let Some(deleted) = session.and_then(|session| session.partitions.remove(&at)) {
                    let error_code = ErrorCode::UnknownTopicId.code();
                    push(&mut response, deleted.id, PartitionData { error_code, ..nothing_of(&deleted.wanted) });
                }
                continue;
            }
            let Some(wanted) = self.wanted(conn, at) else { continue };
            let data = self.read(at, &wanted, fetcher, version, budget, first, io);
            let read = data.records.as_ref().map_or(0, |records| records.len());
            budget = budget.saturating_sub(read);
            first = first && read == 0;
            let is_left = data.error_code == 0
                && (read == 0 && self.has_news(Some(at), fetcher, &wanted, version, io.cfg.bugs)
                    || !self.is_settled(at, fetcher, wanted.fetch_offset));
            let Some(session) = self.follower_sessions.get_mut(&conn) else { return response };
            if is_left {
                // It had no room, or the leader must look at each fetch where the follower is.
                session.news.insert(at);
            } else if read > 0 {
                session.next = at + 1;
            }
            let Some(followed) = session.partitions.get_mut(&at) else { continue };
            let is_refused = is_refused(&data);
            let told = (data.high_watermark, data.log_start_offset);
            let has_moved = told != (followed.high_watermark, followed.log_start);
            // A follower takes no offset from such an answer. It may have to learn that all of its records are deleted.
            (followed.high_watermark, followed.log_start) = if is_refused { (-1, -1) } else { told };
            if has_moved || read > 0 || is_refused {
                push(&mut response, followed.id, data);
            }
        }
        response
    }

    /// Whether a follower is in the ISR, and the leader knows that it has reached this offset.
    fn is_settled(&self, at: u32, fetcher: Fetcher, offset: i64) -> bool {
        let Fetcher::Follower { broker, .. } = fetcher else { return true };
        self.partitions[at as usize].as_ref().is_none_or(|partition| {
            let known = partition.leading().and_then(|leading| leading.follower(broker));
            partition.isr.contains(&broker) && known.is_none_or(|known| !(0..offset).contains(&known.end))
        })
    }

    /// A late fetch on an old connection has moved a follower back. Its session does not repeat the true offset, so the leader must
    /// look at that again.
    pub(crate) fn doubt_sessions(&mut self, at: u32) {
        for conn in self.partitions[at as usize].iter().flat_map(|partition| &partition.sessions) {
            if let Some(session) = self.follower_sessions.get_mut(conn) {
                session.news.insert(at);
            }
        }
    }

    /// Notes that a partition may have news for its sessions. Those that wait get an answer, if the news is worth one.
    pub(crate) fn tell_sessions(&mut self, at: u32, io: &mut DynIo<'_>) {
        self.wake_consumers(at, io);
        // An answer opens and closes no session, so the list stays as it is.
        let mut told = 0;
        while let Some(&conn) = self.partitions[at as usize].as_ref().and_then(|partition| partition.sessions.get(told))
        {
            self.tell_session(conn, at, io);
            told += 1;
        }
    }

    /// The same for one session, and also for a partition that was deleted.
    pub(crate) fn tell_session(&mut self, conn: ConnId, at: u32, io: &mut DynIo<'_>) {
        let Some(session) = self.follower_sessions.get_mut(&conn) else { return };
        session.news.insert(at);
        if !session.waits {
            return;
        }
        let (fetcher, version) = (session.fetcher(), session.version);
        let Some(wanted) = session.partitions.get(&at).map(|followed| followed.wanted.clone()) else { return };
        if self.has_news(Some(at), fetcher, &wanted, version, io.cfg.bugs) {
            io.fx.cancel_timer(parked_timer(conn));
            self.answer_session(conn, io);
        }
    }

    /// Answers the waiting request of a session with what there is.
    pub(crate) fn answer_session(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        let Some(session) = self.follower_sessions.get_mut(&conn).filter(|session| session.waits) else { return };
        session.waits = false;
        let response = self.news_of(conn, Vec::new(), io);
        io.net.reply(io.fx, conn, ResponseBody::Fetch(response));
    }

    /// Tells every session of every partition that the log directory is offline.
    pub(crate) fn fail_sessions(&mut self, io: &mut DynIo<'_>) {
        (0..self.partitions.len() as u32).for_each(|at| self.wake_consumers(at, io));
        let conns: Vec<ConnId> = self.follower_sessions.keys().copied().collect();
        for conn in conns {
            let Some(session) = self.follower_sessions.get_mut(&conn) else { continue };
            session.news.extend(session.partitions.keys());
            if session.waits {
                io.fx.cancel_timer(parked_timer(conn));
                self.answer_session(conn, io);
            }
        }
    }

    /// Notes for the check of lag that a follower which has asked was still caught up where it had been, and where
    /// nothing has come since.
    pub(crate) fn count_sessions(&mut self) {
        for session in self.follower_sessions.values_mut() {
            if !std::mem::take(&mut session.asked) {
                continue;
            }
            for &at in session.partitions.keys() {
                let Some(Role::Leader(leading)) = self.partitions[at as usize].as_mut().map(|one| &mut one.role) else {
                    continue;
                };
                let of_session = |follower: &&mut crate::leader::Progress| follower.broker == session.broker;
                if let Some(follower) = leading.followers.iter_mut().find(of_session)
                    && follower.end >= follower.end_at_last_fetch
                    && follower.end >= 0
                {
                    follower.ticks = 0;
                }
            }
        }
    }
}

/// Adds a partition to an answer. Partitions of one topic in a row share an entry.
fn push(response: &mut FetchResponse, id: TopicIdPartition, data: PartitionData) {
    match response.responses.last_mut().filter(|topic| topic.topic_id == id.topic) {
        Some(topic) => topic.partitions.push(data),
        None => response.responses.push(FetchableTopicResponse {
            topic_id: id.topic,
            partitions: vec![data],
            ..Default::default()
        }),
    }
}
