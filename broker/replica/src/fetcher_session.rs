//! The follower's half of a fetch session (KIP-227): what a leader was told of each partition, so that a request names
//! only those that have changed.

use tribunal_common::{BrokerConfig, DynIo, TopicIdPartition, TruncationMode, lanes};
use tribunal_contract::{Derived, IndexedMap, NodeId, SortedSet};
use tribunal_protocol::RequestBody;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};

use crate::fetcher::{Asked, FETCH_VERSION};
use crate::partition::{Partition, Phase, Role};
use crate::replicas::Replicas;
use crate::sessions::{INITIAL_EPOCH, next_epoch};

/// What a leader knows of the partitions that this broker follows there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct FetcherSession {
    /// The id of the session, which the leader chose.
    id: i32,
    /// The epoch of the next request. [`INITIAL_EPOCH`] without a session.
    epoch: i32,
    /// The partitions of the session by dense index.
    partitions: IndexedMap<u32, Named>,
    /// The partitions that may have changed since the last request.
    changed: SortedSet<u32>,
    /// Whether every partition may have changed.
    all: bool,
    /// The value of [`Replicas::unnoted_changes`] when a request was last made from all partitions. `None` if one may have changed
    /// since in another way.
    compared_at: Derived<Option<u64>>,
    /// A partition for whose sync the next request was last found to wait.
    waits_for: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Named {
    id: TopicIdPartition,
    /// The last request for the partition. `None` once it is answered: the next request names the partition again.
    last: Option<(Asked, FetchPartition)>,
}

impl FetcherSession {
    /// Whether a session is open.
    pub(crate) fn is_open(&self) -> bool {
        self.epoch != INITIAL_EPOCH
    }

    /// Notes that the leader knows nothing any more.
    pub(crate) fn forget(&mut self) {
        *self = FetcherSession::default();
    }

    /// Notes that a partition may have changed.
    pub(crate) fn note(&mut self, at: u32) {
        self.changed.insert(at);
    }

    /// Notes that every partition may have changed.
    pub(crate) fn note_all(&mut self) {
        self.all = true;
        *self.compared_at = None;
    }

    /// Notes an answer to a request. An answer without partitions ends a quiet time, in which retention may have moved
    /// the start of any log.
    pub(crate) fn answered(&mut self, id: i32, is_quiet: bool) {
        if id == 0 {
            return self.forget();
        }
        self.id = id;
        self.all |= is_quiet;
    }

    /// Whether the next request must be made from all partitions, given the present value of [`Replicas::unnoted_changes`].
    fn must_compare_all(&self, unnoted_changes: u64) -> bool {
        let is_unchanged = self.changed.is_empty() && *self.compared_at == Some(unnoted_changes);
        !self.is_open() || self.all && !is_unchanged
    }

    /// The state in which a partition was asked for, once for each answer.
    pub(crate) fn take(&mut self, at: u32) -> Option<Asked> {
        let (asked, _) = self.partitions.get_mut(&at)?.last.take()?;
        self.changed.insert(at);
        Some(asked)
    }
}

impl Replicas {
    /// Asks a leader for what is new, and tells it what has changed.
    pub(crate) fn send_changes(&mut self, leader: i32, io: &mut DynIo<'_>) {
        let Some(fetcher) = self.fetchers.get(&leader) else { return };
        // After a start thousands of syncs complete one by one, and each of them comes here.
        let awaited = fetcher.session.waits_for.and_then(|at| self.partitions[at as usize].as_ref());
        if awaited.is_some_and(|one| one.leader == leader && one.is_in(Phase::Flush)) {
            return;
        }
        let mut changed = Vec::new();
        let compares_all = fetcher.session.must_compare_all(*self.unnoted_changes);
        if compares_all {
            changed.clone_from(&fetcher.partitions);
        }
        changed.extend(&fetcher.session.changed);
        // A partition that has another leader now may wait for a sync as well, but only the fetch to that leader waits then.
        let followed = |at: &u32| self.partitions[*at as usize].as_ref().filter(|one| one.leader == leader);
        let here: Vec<u32> = changed.iter().copied().filter(|at| followed(at).is_some()).collect();
        self.flush_first(&here, io);
        let waits = |at: &u32| self.partitions[*at as usize].as_ref().is_some_and(|one| one.is_in(Phase::Flush));
        let waits_for = here.into_iter().rfind(waits);
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        let session = &mut fetcher.session;
        session.waits_for = waits_for;
        if self.offline || waits_for.is_some() {
            // The whole fetch waits for the sync, as one without a session does.
            return;
        }
        let (mut topics, mut forgotten) = (Vec::new(), Vec::new());
        for at in changed {
            let followed = self.partitions[at as usize].as_ref();
            let Some(partition) = followed.filter(|one| one.leader == leader && one.is_in(Phase::Fetch)) else {
                if let Some(named) = session.partitions.remove(&at) {
                    forget(&mut forgotten, named.id);
                }
                continue;
            };
            let (asked, wanted) = partition.next_fetch(at, io.cfg);
            let named = session.partitions.entry(at).or_insert(Named { id: partition.id, last: None });
            if named.last.as_ref().is_none_or(|last| *last != (asked, wanted.clone())) {
                named.last = Some((asked, wanted.clone()));
                name(&mut topics, partition.id, wanted);
            }
        }
        if session.partitions.is_empty() {
            return session.forget();
        }
        let mut request = self.fetch_request(io.cfg);
        request.topics = topics;
        request.forgotten_topics_data = forgotten;
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        let session = &mut fetcher.session;
        (request.session_id, request.session_epoch) = (session.id, session.epoch);
        let peer = NodeId(leader as u32);
        if !io.net.call(io.fx, peer, lanes::REPLICA_FETCH, FETCH_VERSION, RequestBody::Fetch(request)) {
            return session.forget();
        }
        session.epoch = next_epoch(session.epoch);
        session.changed.clear();
        session.all = false;
        if compares_all {
            *session.compared_at = Some(*self.unnoted_changes);
        }
        fetcher.sent(leader, Vec::new(), io);
    }
}

impl Partition {
    pub(crate) fn is_in(&self, phase: Phase) -> bool {
        matches!(&self.role, Role::Follower(following) if following.phase == phase)
    }

    /// What this follower asks its leader next, and the state in which the answer counts.
    pub(crate) fn next_fetch(&self, at: u32, cfg: &BrokerConfig) -> (Asked, FetchPartition) {
        let end = self.log.end_offset();
        let last_fetched_epoch = match cfg.truncation {
            TruncationMode::Fetch => self.log.latest_epoch().unwrap_or(-1),
            TruncationMode::Lookup => -1,
        };
        let wanted = FetchPartition {
            partition: self.id.partition,
            current_leader_epoch: self.leader_epoch,
            fetch_offset: end,
            last_fetched_epoch,
            log_start_offset: self.reported_start(),
            partition_max_bytes: cfg.replica_fetch_bytes as i32,
            ..Default::default()
        };
        (Asked { at, leader_epoch: self.leader_epoch, end, phase: Phase::Fetch }, wanted)
    }
}

/// Adds a partition to a request. Partitions of one topic in a row share an entry.
pub(crate) fn name(topics: &mut Vec<FetchTopic>, id: TopicIdPartition, wanted: FetchPartition) {
    match topics.last_mut().filter(|topic| topic.topic_id == id.topic) {
        Some(topic) => topic.partitions.push(wanted),
        None => topics.push(FetchTopic { topic_id: id.topic, partitions: vec![wanted], ..Default::default() }),
    }
}

fn forget(topics: &mut Vec<ForgottenTopic>, id: TopicIdPartition) {
    match topics.last_mut().filter(|topic| topic.topic_id == id.topic) {
        Some(topic) => topic.partitions.push(id.partition),
        None => {
            topics.push(ForgottenTopic { topic_id: id.topic, partitions: vec![id.partition], ..Default::default() })
        }
    }
}
