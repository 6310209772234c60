//! Fetch sessions (KIP-227): a request names the partitions whose position has moved, and an answer those with news.
//!
//! A partition that an answer leaves out stays asked. One that is paused, removed or led by another broker is forgotten
//! when an answer names it, or after a wait without news. So neither a request nor an answer looks at all partitions.

use tribunal_contract::{NodeId, SortedMap, Span};
use tribunal_protocol::messages::fetch_request::{FetchRequest, ForgottenTopic};
use tribunal_protocol::messages::fetch_response::FetchResponse;
use tribunal_protocol::{ErrorCode, Uuid};

use crate::consumer::Consumer;
use crate::consumer::answers::{FetchCall, Query};
use crate::io::DynClientIo;
use crate::versions;

/// The session at one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Session {
    /// The id that the broker chose. It outlives the session, so that the next one replaces it there.
    id: i32,
    /// The epoch of the next request. 0 opens a session.
    epoch: i32,
    /// The last query of each partition. Empty if no session is open.
    named: SortedMap<(Uuid, i32), Query>,
    /// The partitions that may no longer be wanted.
    doubtful: Vec<(Uuid, i32)>,
    is_asked: bool,
    /// Whether an end offset was forgotten, which only a new session tells again if it has not moved.
    pub(super) renews: bool,
}

impl Session {
    fn is_open(&self) -> bool {
        !self.named.is_empty()
    }
}

impl Consumer {
    /// Whether the fetches to a broker belong to a session.
    pub(super) fn has_session(&self, node: NodeId) -> bool {
        self.sessions.get(&node).is_some_and(Session::is_open)
    }

    /// Whether a fetch of so many partitions opens a session. Without a wait at the broker, each partition backs off after
    /// an empty answer.
    pub(super) fn opens_session(&self, partitions: usize) -> bool {
        partitions >= self.config.sessions_from as usize && self.config.max_wait > Span::ZERO
    }

    /// Fetches again in the sessions in which no position has moved.
    pub(super) fn continue_sessions(&mut self, io: &mut DynClientIo<'_>) {
        if self.sessions.is_empty() {
            return;
        }
        let idle = self.sessions.iter().filter(|(_, session)| session.is_open() && !session.is_asked);
        for node in idle.map(|(node, _)| *node).collect::<Vec<_>>() {
            if !self.holds_of(node) && self.fetches.ready(io.fx, node, 1) {
                self.fetch_in_session(node, Vec::new(), io);
            }
        }
    }

    pub(super) fn fetch_in_session(&mut self, node: NodeId, queries: Vec<Query>, io: &mut DynClientIo<'_>) {
        let mut session = std::mem::take(self.sessions.entry(node).or_default());
        let mut request =
            FetchRequest { session_id: session.id, session_epoch: session.epoch, ..self.fetch_request(&queries) };
        for query in queries {
            let (source, key) = (query.source, (query.topic, self.metadata.slot(query.slot).partition));
            let Some(before) = session.named.insert(key, query) else { continue };
            session.renews |= self.partitions[source as usize].high_watermark.is_none();
            // The partition is assigned twice.
            if before.source != source && self.is_current(node, &before) {
                self.back_off(before.source, io);
            }
        }
        for (topic_id, partition) in session.doubtful.drain(..) {
            if session.named.get(&(topic_id, partition)).is_some_and(|query| !self.is_current(node, query)) {
                session.named.remove(&(topic_id, partition));
                let forgotten = ForgottenTopic { topic_id, partitions: vec![partition], ..Default::default() };
                request.forgotten_topics_data.push(forgotten);
            }
        }
        if session.is_open() {
            (session.epoch, session.is_asked) = (session.epoch.checked_add(1).unwrap_or(1), true);
            self.fetches.send(io.fx, node, versions::FETCH, request.into(), FetchCall(Vec::new()));
        } else {
            session.epoch = 0;
        }
        self.sessions.insert(node, session);
    }

    pub(super) fn session_answered(&mut self, node: NodeId, response: FetchResponse, io: &mut DynClientIo<'_>) {
        let error = ErrorCode::from_code(response.error_code);
        if error.is_error() || response.session_id == 0 && response.responses.is_empty() {
            return self.end_session(node).into_iter().for_each(|source| self.try_later(source, error, io));
        }
        let mut session = std::mem::take(self.sessions.entry(node).or_default());
        if response.responses.is_empty() {
            session.doubtful.extend(session.named.keys());
        }
        for topic in response.responses {
            for partition in topic.partitions {
                let key = (topic.topic_id, partition.partition_index);
                if let Some(query) = session.named.get(&key) {
                    self.on_fetched(node, query, partition, io);
                    session.doubtful.push(key);
                }
            }
        }
        // A broker without room for a session answers with id 0.
        let ends = session.renews || response.session_id == 0;
        self.sessions.insert(node, Session { id: response.session_id, is_asked: false, ..session });
        if ends {
            self.renew_session(node);
        }
    }

    /// Ends the session at a broker, and asks for its partitions again.
    pub(super) fn renew_session(&mut self, node: NodeId) {
        self.end_session(node).into_iter().for_each(|source| self.enlist(source));
    }

    /// Ends the session at a broker. Returns the partitions that still wait in it.
    fn end_session(&mut self, node: NodeId) -> Vec<u32> {
        let Some(session) = self.sessions.get_mut(&node) else { return Vec::new() };
        let ended = std::mem::replace(session, Session { id: session.id, ..Session::default() });
        ended.named.values().filter(|query| self.is_current(node, query)).map(|query| query.source).collect()
    }
}
