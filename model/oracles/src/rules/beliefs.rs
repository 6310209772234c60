//! What a broker believes about its followers and its own past, compared with the ground truth in the step that sets it.
//!
//! The other rules read these beliefs. So they would accept any decision that follows from a wrong one.

use std::ops::Range;

use tribunal_common::{METADATA_LOG, Obs, TopicIdPartition, lanes};
use tribunal_contract::{ConnId, NodeId, SortedSet};
use tribunal_core::{Broker, MetadataImage};
use tribunal_model::{Case, Property, Violation};
use tribunal_protocol::messages::{AlterPartitionResponse, FetchRequest};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Uuid};
use tribunal_replica::Partition;

use super::{Finding, NodeView, State, violation};
use crate::examination::memory;

#[derive(Clone, Default)]
pub(super) struct Beliefs {
    /// What the present step may have set.
    set: Vec<(TopicIdPartition, Set)>,
    /// The entries of `set` that come from a follower's fetch, and whose high watermark the step has not reported yet.
    fetched: Range<usize>,
    /// The nodes that have died in the middle of a step, so that the truth may lack what they did in it.
    interrupted: SortedSet<NodeId>,
}

#[derive(Clone, Copy, PartialEq)]
enum Set {
    /// A leader's knowledge of its followers and of its ISR.
    Followers,
    /// Everything that a replica takes from its files and from the checkpoints.
    Loaded,
    /// The knowledge with which a leader begins its epoch, at this log end.
    NewLeader(i64),
    /// What a truncation leaves of the leader epochs and producers.
    Truncated,
}

impl Beliefs {
    pub(super) fn observe(&mut self, obs: &Obs) {
        let set = match obs {
            // Beliefs are compared after the step, so a second entry would only repeat the comparison.
            Obs::HighWatermark { partition, leader: true, .. } if self.pass_fetched(*partition) => return,
            Obs::HighWatermark { partition, leader: true, .. } | Obs::IsrProposed { partition, .. } => {
                (*partition, Set::Followers)
            }
            Obs::LeaderStarted { partition, end, .. } => (*partition, Set::NewLeader(*end)),
            Obs::LogOpened { log, .. } => (*log, Set::Loaded),
            Obs::PartitionCommitted { state, .. } => (state.partition, Set::Followers),
            Obs::Truncated { log, .. } => (*log, Set::Truncated),
            _ => return,
        };
        self.set.push(set);
    }

    /// Whether the fetch of this step names a partition. A leader reports them in the order of the fetch, so the search goes on
    /// from the last one that was found.
    fn pass_fetched(&mut self, id: TopicIdPartition) -> bool {
        let Some(index) = self.fetched.clone().find(|index| self.set[*index].0 == id) else { return false };
        self.fetched.start = index + 1;
        true
    }

    /// A broker with this metadata is about to get a message.
    pub(super) fn receive(&mut self, image: &MetadataImage, conn: ConnId, message: &Message) {
        match message {
            Message::Request { body: RequestBody::Fetch(request), .. } if conn.lane == lanes::REPLICA_FETCH => {
                let first = self.set.len();
                self.note_fetch(image, request);
                self.fetched = first..self.set.len();
            }
            Message::Response { body: ResponseBody::AlterPartition(response), .. } => self.altered(response),
            _ => {}
        }
    }

    fn note_fetch(&mut self, image: &MetadataImage, request: &FetchRequest) {
        for asked in &request.topics {
            let known = Some(asked.topic_id).filter(|id| *id != Uuid::ZERO);
            let Some(topic) = known.or_else(|| image.topic_id(&asked.topic)) else { continue };
            let ids = asked.partitions.iter().map(|one| TopicIdPartition { topic, partition: one.partition });
            self.set.extend(ids.map(|id| (id, Set::Followers)));
        }
    }

    fn altered(&mut self, response: &AlterPartitionResponse) {
        for topic in &response.topics {
            let ids = topic
                .partitions
                .iter()
                .map(|one| TopicIdPartition { topic: topic.topic_id, partition: one.partition_index });
            self.set.extend(ids.map(|id| (id, Set::Followers)));
        }
    }

    pub(super) fn on_unseen_step(&mut self, node: NodeId) {
        self.interrupted.insert(node);
    }

    pub(super) fn begin_step(&mut self) {
        self.set.clear();
        self.fetched = 0..0;
    }

    pub(super) fn stepped(&self, state: &State<'_>) -> Finding {
        for (index, &(id, set)) in self.set.iter().enumerate() {
            if (id, set) == (METADATA_LOG, Set::Loaded) {
                check_vote(state)?;
            }
            let Some(replica) = state.replicas().and_then(|all| all.get(id)) else { continue };
            match set {
                Set::Followers => check_followers(state, replica, false)?,
                Set::Loaded => check_loaded(state, replica, self.interrupted.contains(&state.node))?,
                Set::NewLeader(end) => {
                    check_epoch_start(replica, end, &self.set[index + 1..])?;
                    check_followers(state, replica, true)?
                }
                Set::Truncated => check_derived(state, replica)?,
            }
        }
        Ok(())
    }
}

/// These rules alone, for a run without `protocol_rules`. It keeps the first wrong belief.
#[derive(Default)]
pub struct BeliefRules {
    beliefs: Beliefs,
    /// The broker whose step has begun and not ended.
    stepping: Option<NodeId>,
    first: Option<Violation>,
}

impl BeliefRules {
    /// A step of a broker begins, which this message may have caused.
    #[inline]
    pub fn begin_step(&mut self, broker: &Broker, received: Option<(ConnId, &Message)>) {
        self.beliefs.begin_step();
        self.stepping = Some(broker.config().node());
        if let Some(((conn, message), image)) = received.zip(broker.image()) {
            self.beliefs.receive(image, conn, message);
        }
    }

    /// A node reports something.
    #[inline]
    pub fn observe(&mut self, obs: &Obs) {
        if self.stepping.is_some() {
            self.beliefs.observe(obs);
        }
    }

    /// A step has ended. Returns whether it may have set a belief, which [`BeliefRules::compare`] must then see.
    #[inline]
    pub fn end_step(&mut self) -> bool {
        self.stepping.take().is_some() && !self.beliefs.set.is_empty() && self.first.is_none()
    }

    /// Compares the beliefs that the last step has set.
    pub fn compare(&mut self, view: &NodeView<'_>) {
        let broken = State::of(view).and_then(|state| self.beliefs.stepped(&state).err());
        self.first = broken.map(|broken| violation(view.at, view.node, view.truth.names(), broken));
    }

    /// The process of a node has ended.
    pub fn on_stop(&mut self, node: NodeId) {
        self.stepping.take_if(|own| *own == node).into_iter().for_each(|node| self.beliefs.on_unseen_step(node));
    }

    /// The first wrong belief.
    pub fn take(&mut self) -> Option<Violation> {
        self.first.take()
    }
}

/// `later` has what the step has set afterwards, which may be a further leader epoch.
fn check_epoch_start(replica: &Partition, end: i64, later: &[(TopicIdPartition, Set)]) -> Finding {
    let is_last = !later.iter().any(|(id, set)| *id == replica.id && matches!(set, Set::NewLeader(_)));
    let believed = replica.leading().filter(|_| is_last).map_or(end, |leading| leading.epoch_start);
    require!(
        believed == end,
        StrongIsr,
        replica.id,
        "believes that its leader epoch starts at offset {believed}, but it starts at {end}"
    );
    Ok(())
}

/// Within a leader epoch, a follower's process gives up no record that the leader has too.
fn check_followers(state: &State<'_>, replica: &Partition, is_new: bool) -> Finding {
    let (id, truth) = (replica.id, state.truth);
    let known = truth.state(id).filter(|known| known.leader_epoch == replica.leader_epoch && !truth.is_removed(id));
    let Some((leading, known)) = replica.leading().zip(known) else { return Ok(()) };
    require!(
        known.partition_epoch != replica.partition_epoch
            || known.isr.len() == replica.isr.len() && known.isr.iter().all(|broker| replica.isr.contains(broker)),
        StrongIsr,
        id,
        "believes that the ISR of partition epoch {} is {}, but the controller has committed {}",
        known.partition_epoch,
        truth.names().of_brokers(&replica.isr),
        truth.names().of_brokers(&known.isr)
    );
    for follower in leading.followers.iter().filter(|follower| follower.end > 0) {
        let (broker, node, believed) = (follower.broker, NodeId(follower.broker as u32), follower.end);
        if !is_new && !truth.still_runs(node, follower.broker_epoch) {
            continue;
        }
        let end = truth.log_end(id, node);
        require!(
            believed <= end,
            StrongIsr,
            id,
            "believes that broker {broker} has its records below offset {believed}, but that log ends at {end}"
        );
        let start = truth.log_starts(id, node).map_or(0, |(start, _)| start);
        if believed > start.max(replica.log.start_offset())
            && let [Some(ours), Some(theirs)] = [state.node, node].map(|node| truth.epoch_at(id, node, believed - 1))
        {
            require!(
                ours == theirs,
                StrongIsr,
                id,
                "believes that broker {broker} has its records below offset {believed}, but offset {} is of leader epoch \
                 {theirs} there and of epoch {ours} here",
                believed - 1
            );
        }
        // As in Kafka, an empty log that fetches from the middle of a batch begins anew at that batch.
        let has_begun_anew = || follower.start == believed && truth.base_at(id, state.node, believed) == Some(start);
        require!(
            follower.start <= start || has_begun_anew(),
            DeletedAsAsked,
            id,
            "believes that broker {broker} has deleted its records below offset {}, but that log starts at {start}",
            follower.start
        );
    }
    Ok(())
}

fn check_loaded(state: &State<'_>, replica: &Partition, was_interrupted: bool) -> Finding {
    let (id, log) = (replica.id, &replica.log);
    check_committed(state, id, "high watermark", replica.high_watermark)?;
    check_committed(state, id, "end of its compacted part", log.cleaned_offset())?;
    check_flushed(state, replica)?;
    if let Some((start, before)) = state.truth.log_starts(id, state.node).filter(|_| !was_interrupted) {
        require!(
            start <= before || state.truth.excuses(Property::DeletedAsAsked, Case::Disk(state.node)),
            DeletedAsAsked,
            id,
            "believes that its log starts at offset {start}, but it has deleted only the records below {before}"
        );
    }
    check_derived(state, replica)
}

/// What a replica derives from its batches. The examination reads the files for the rest.
fn check_derived(state: &State<'_>, replica: &Partition) -> Finding {
    let (id, log) = (replica.id, &replica.log);
    memory::within_log(log).map_err(|wrong| (Property::FilesAgree, Some(id), wrong))?;
    let last = log.end_offset() - 1;
    if let Some(epoch) = state.truth.epoch_at(id, state.node, last).filter(|_| last >= log.start_offset()) {
        require!(
            log.epoch_for_offset(last) == Some(epoch) || log.config().gaps,
            FilesAgree,
            id,
            "does not know that offset {last} is of leader epoch {epoch}"
        );
    }
    Ok(())
}

/// `what` names an offset below which a replica takes all records as committed.
pub(super) fn check_committed(state: &State<'_>, id: TopicIdPartition, what: &str, offset: i64) -> Finding {
    let committed = state.truth.committed_end(id);
    require!(
        offset <= committed
            || state.truth.is_removed(id)
            || state.truth.excuses(Property::ValidHighWatermark, Case::Records(id, offset - 1)),
        ValidHighWatermark,
        id,
        "believes that the {what} is {offset}, but leaders have committed only up to {committed}"
    );
    Ok(())
}

pub(super) fn check_flushed(state: &State<'_>, replica: &Partition) -> Finding {
    let log = &replica.log;
    let is_flushed = log.flushed_offset() == log.end_offset();
    match is_flushed.then(|| state.unsynced_segment(log.dir(), Property::FilesAgree)).flatten() {
        Some(path) => {
            Err((Property::FilesAgree, Some(replica.id), format!("counts its whole log as flushed, but {path} is not")))
        }
        None => Ok(()),
    }
}

/// A voter that starts without a leader knows the vote that it has given in its epoch.
fn check_vote(state: &State<'_>) -> Finding {
    let own = &state.quorum;
    let Some(candidate) = state.truth.stored_vote(state.node, own.epoch).filter(|_| own.leader.is_none()) else {
        return Ok(());
    };
    require!(
        own.voted == Some(candidate),
        QuorumVoteSafety,
        METADATA_LOG,
        "does not know that it has voted for node {candidate} in epoch {}",
        own.epoch
    );
    Ok(())
}
