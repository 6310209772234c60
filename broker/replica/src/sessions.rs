//! Fetch sessions (KIP-227): a client names its partitions once. Its later requests carry only what has changed, and
//! the answers only what is new.
//!
//! A session knows no logs. It expands an incremental request to the partitions that may have news, and reduces their
//! answer to an incremental one. A partition that its consumer has read to the end sleeps until its replica wakes it, so a
//! fetch costs what has changed.

use tribunal_contract::{ConnId, IndexedMap, SortedMap, SortedSet};
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::fetch_response::{FetchResponse, PartitionData};
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::fetch::{Fetcher, is_refused};

/// The first version that names topics by id (KIP-516).
const TOPIC_IDS_SINCE: i16 = 13;
/// `max.incremental.fetch.session.cache.slots`.
const MAX_SESSIONS: usize = 1_000;
/// The maximum number of partitions in all sessions. It limits their cost to some tens of megabytes per broker.
const MAX_PARTITIONS: usize = 100_000;
/// The epoch of a request that opens a session.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch of a request without a session. It closes the session that it names.
pub(crate) const FINAL_EPOCH: i32 = -1;
/// The id that stands for no session.
const NO_SESSION: i32 = 0;

/// The session of the request that is being served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Session {
    /// The request has no session.
    None,
    /// The answer opens a session.
    Opens(ConnId),
    /// The request belongs to session `id`, and the next request of the session has epoch `next_epoch`.
    Of { id: i32, next_epoch: i32 },
}

/// A partition as requests of every version name it: partition, topic id, topic name. What is cheap to compare is first.
type Key = (i32, Uuid, Str);

/// A partition of a session, with the offsets that its client was last told.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cached {
    key: Key,
    pub(crate) wanted: FetchPartition,
    high_watermark: i64,
    log_start: i64,
    /// The dense index of the replica at which it last fell asleep.
    slept_at: Option<u32>,
}

impl Cached {
    /// Adds this partition to a request. Consecutive partitions of one topic share an entry.
    pub(crate) fn name_in(&self, topics: &mut Vec<FetchTopic>) {
        let Cached { key: (_, topic_id, topic), wanted, .. } = self;
        match topics.last_mut() {
            Some(last) if last.topic == *topic && last.topic_id == *topic_id => last.partitions.push(wanted.clone()),
            _ => {
                topics.push(FetchTopic { topic: topic.clone(), topic_id: *topic_id, partitions: vec![wanted.clone()] })
            }
        }
    }

    /// Whether the answer must include this partition. Notes the offsets that the client is told.
    fn takes(&mut self, data: &PartitionData) -> bool {
        let moved = self.high_watermark != data.high_watermark || self.log_start != data.log_start_offset;
        (self.high_watermark, self.log_start) = (data.high_watermark, data.log_start_offset);
        let is_refused = is_refused(data);
        if is_refused {
            // The client takes no offset from such an answer, so the first successful one must be sent as well.
            self.high_watermark = -1;
        }
        moved || is_refused || has_records(data)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Open {
    /// The epoch of the next request.
    epoch: i32,
    by_topic_id: bool,
    /// The connection of its client. `None` once the connection is gone. The client may still resume the session from
    /// another.
    conn: Option<ConnId>,
    /// The value of the use counter at the session's last use. The session with the smallest value was idle for
    /// longest.
    used: u64,
    /// The partitions in the order in which they are served. A partition that got records moves to the end.
    partitions: SortedMap<u64, Cached>,
    places: IndexedMap<Key, u64>,
    /// The places of the partitions that do not sleep.
    awake: SortedSet<u64>,
    next_place: u64,
}

impl Open {
    fn put(&mut self, cached: Cached) {
        let place = self.next_place;
        self.next_place += 1;
        self.places.insert(cached.key.clone(), place);
        self.partitions.insert(place, cached);
        self.awake.insert(place);
    }

    /// Moves a partition behind all others, and wakes it.
    fn serve_last(&mut self, place: u64) {
        self.awake.remove(&place);
        if let Some(cached) = self.partitions.remove(&place) {
            self.put(cached);
        }
    }

    fn take(&mut self, key: &Key) -> Option<Cached> {
        let place = self.places.remove(key)?;
        self.awake.remove(&place);
        self.partitions.remove(&place)
    }

    /// A request for the partitions that are awake.
    fn topics(&self) -> Vec<FetchTopic> {
        let mut topics = Vec::new();
        self.awake.iter().for_each(|place| self.partitions[place].name_in(&mut topics));
        topics
    }
}

/// All open sessions of a broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Sessions {
    open: IndexedMap<i32, Open>,
    /// The places of partitions that fell asleep, by dense index and session. A request may have woken one since.
    asleep: SortedMap<(u32, i32), u64>,
    /// The number of partitions in all sessions together.
    partitions: usize,
    uses: u64,
    made: u64,
}

impl Sessions {
    /// Expands a request to all partitions of its session that are awake.
    ///
    /// # Errors
    /// If there is no such session, or the request is not its next one.
    pub(crate) fn complete(
        &mut self,
        conn: ConnId,
        version: i16,
        mut request: FetchRequest,
    ) -> Result<(FetchRequest, Session), ErrorCode> {
        if matches!(request.session_epoch, INITIAL_EPOCH | FINAL_EPOCH) {
            self.close(request.session_id);
            let session = if request.session_epoch == FINAL_EPOCH { Session::None } else { Session::Opens(conn) };
            return Ok((request, session));
        }
        let id = request.session_id;
        let open = self.open.get_mut(&id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if open.epoch != request.session_epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if open.by_topic_id != (version >= TOPIC_IDS_SINCE) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let before = open.partitions.len();
        for topic in &request.topics {
            for wanted in &topic.partitions {
                let key = (wanted.partition, topic.topic_id, topic.topic.clone());
                let place = open.places.get(&key);
                open.awake.extend(place);
                match place.and_then(|place| open.partitions.get_mut(place)) {
                    Some(cached) => cached.wanted = wanted.clone(),
                    None => open.put(Cached {
                        key,
                        wanted: wanted.clone(),
                        high_watermark: -1,
                        log_start: -1,
                        slept_at: None,
                    }),
                }
            }
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                if let Some(at) =
                    open.take(&(*partition, topic.topic_id, topic.topic.clone())).and_then(|one| one.slept_at)
                {
                    self.asleep.remove(&(at, id));
                }
            }
        }
        self.partitions = self.partitions - before + open.partitions.len();
        if open.partitions.is_empty() || self.partitions > MAX_PARTITIONS {
            // The request is still served, but its session is closed.
            open.awake.extend(open.partitions.keys());
            request.topics = open.topics();
            self.close(id);
            return Ok((request, Session::None));
        }
        self.uses += 1;
        (open.used, open.conn) = (self.uses, Some(conn));
        open.epoch = next_epoch(open.epoch);
        request.topics = open.topics();
        Ok((request, Session::Of { id, next_epoch: open.epoch }))
    }

    /// Reduces a full answer to what the session's client does not know yet. `incarnation` keeps the ids of new
    /// sessions distinct from those of earlier processes. `replicas` has the dense index of each partition of the request.
    pub(crate) fn answer(
        &mut self,
        session: Session,
        version: i16,
        (request, replicas): (&FetchRequest, &[Option<u32>]),
        mut response: FetchResponse,
        incarnation: Uuid,
    ) -> FetchResponse {
        match session {
            Session::None => response,
            Session::Opens(conn) => {
                response.session_id = self.begin(conn, version, request, &response, incarnation);
                response
            }
            Session::Of { id, next_epoch } => {
                let open = self.open.get_mut(&id).filter(|open| open.epoch == next_epoch);
                let Some(open) = open else {
                    let error_code = ErrorCode::InvalidFetchSessionEpoch.code();
                    return FetchResponse { error_code, session_id: id, ..Default::default() };
                };
                response.session_id = id;
                // Each fetch of a follower counts for the ISR.
                let may_sleep = matches!(Fetcher::of(request, version), Fetcher::Consumer { .. });
                let mut replicas = replicas.iter().map(|at| at.filter(|_| may_sleep));
                for topic in &mut response.responses {
                    topic.partitions.retain(|data| {
                        let key = (data.partition_index, topic.topic_id, topic.topic.clone());
                        let replica = replicas.next().flatten();
                        let Some(&place) = open.places.get(&key) else { return true };
                        let Some(cached) = open.partitions.get_mut(&place) else { return true };
                        let told = cached.takes(data);
                        let is_at_end = !is_refused(data) && cached.wanted.fetch_offset >= data.high_watermark;
                        if let Some(at) = replica.filter(|_| is_at_end) {
                            cached.slept_at = Some(at);
                            open.awake.remove(&place);
                            self.asleep.insert((at, id), place);
                        }
                        if has_records(data) {
                            open.serve_last(place);
                        }
                        told
                    });
                }
                response.responses.retain(|topic| !topic.partitions.is_empty());
                response
            }
        }
    }

    /// Wakes the partitions that sleep at a replica. Returns each with the connection and the newest request of its session.
    pub(crate) fn wake(&mut self, at: u32) -> Vec<(ConnId, Session, Cached)> {
        let sleepers = self.asleep.extract_if((at, i32::MIN)..=(at, i32::MAX), |_, _| true);
        let woken = sleepers.filter_map(|((_, id), place)| {
            let open = self.open.get_mut(&id)?;
            let cached = open.partitions.get(&place).filter(|_| open.awake.insert(place))?;
            Some((open.conn?, Session::Of { id, next_epoch: open.epoch }, cached.clone()))
        });
        woken.collect()
    }

    /// Whether any partition may sleep.
    pub(crate) fn has_sleepers(&self) -> bool {
        !self.asleep.is_empty()
    }

    /// Notes that a connection is gone. Its sessions stay open until others need their place.
    pub(crate) fn on_conn_down(&mut self, conn: ConnId) {
        for open in self.open.values_mut().filter(|open| open.conn == Some(conn)) {
            open.conn = None;
        }
    }

    /// Opens a session if there is room. Returns its id, or [`NO_SESSION`].
    fn begin(
        &mut self,
        conn: ConnId,
        version: i16,
        request: &FetchRequest,
        response: &FetchResponse,
        incarnation: Uuid,
    ) -> i32 {
        let wanted: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
        while self.open.len() >= MAX_SESSIONS || self.partitions + wanted > MAX_PARTITIONS {
            let idle = self.open.iter().filter(|(_, open)| open.conn.is_none());
            match idle.min_by_key(|(_, open)| open.used).map(|(id, _)| *id) {
                Some(id) => self.close(id),
                None => return NO_SESSION,
            }
        }
        self.uses += 1;
        let mut open = Open {
            epoch: next_epoch(INITIAL_EPOCH),
            by_topic_id: version >= TOPIC_IDS_SINCE,
            conn: Some(conn),
            used: self.uses,
            partitions: SortedMap::new(),
            places: IndexedMap::new(),
            awake: SortedSet::new(),
            next_place: 0,
        };
        let answered = response.responses.iter().flat_map(|topic| &topic.partitions);
        let asked = request.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |wanted| (topic, wanted)));
        for ((topic, wanted), data) in asked.zip(answered) {
            let key = (wanted.partition, topic.topic_id, topic.topic.clone());
            let mut cached = Cached { key, wanted: wanted.clone(), high_watermark: -1, log_start: -1, slept_at: None };
            cached.takes(data);
            open.put(cached);
        }
        self.partitions += open.partitions.len();
        let id = loop {
            self.made += 1;
            let id = session_id(incarnation, self.made);
            if id != NO_SESSION && !self.open.contains_key(&id) {
                break id;
            }
        };
        self.open.insert(id, open);
        id
    }

    fn close(&mut self, id: i32) {
        if let Some(closed) = self.open.remove(&id) {
            self.partitions -= closed.partitions.len();
            for at in closed.partitions.values().filter_map(|cached| cached.slept_at) {
                self.asleep.remove(&(at, id));
            }
        }
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|records| !records.is_empty())
}

/// The epoch after `epoch`. Epochs wrap to 1, because 0 opens a session.
pub(crate) fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

/// The id of the `n`th session of an incarnation. The ids are scattered, so that an id from before a restart most
/// likely names no session.
fn session_id(incarnation: Uuid, n: u64) -> i32 {
    let mut mixed =
        (incarnation.0 as u64 ^ (incarnation.0 >> 64) as u64).wrapping_add(n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    (mixed >> 33) as i32
}
