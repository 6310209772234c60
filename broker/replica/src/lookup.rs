//! A follower's requests other than fetches: for the point where its log diverges, and for the leader's log start
//! offset.

use tribunal_common::{Bugs, DynIo, Fx, Io, Obs, TopicIdPartition, erase, lanes, planted};
use tribunal_contract::{Disk, Effects, NodeId};
use tribunal_protocol::RequestBody;
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use tribunal_protocol::messages::list_offsets_response::ListOffsetsResponse;
use tribunal_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use tribunal_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderEpochResponse};

use crate::fetcher::{Asked, Delayed, arm_backoff, lookup_timer, set_phase};
use crate::metadata::first_phase;
use crate::offsets::EARLIEST_TIMESTAMP;
use crate::partition::{Phase, Role};
use crate::replicas::Replicas;

/// The OffsetForLeaderEpoch version between brokers.
const LOOKUP_VERSION: i16 = 4;
/// The ListOffsets version between brokers.
const LIST_OFFSETS_VERSION: i16 = 9;

impl Replicas {
    /// Asks the leader for points of divergence, or for its log start offset.
    pub(crate) fn send_lookup(&mut self, leader: i32, io: &mut DynIo<'_>) {
        if self.fetchers.get(&leader).is_none_or(|fetcher| *fetcher.no_lookups) {
            return;
        }
        let (lookups, starts) = (self.asked_in(leader, Phase::Lookup), self.asked_in(leader, Phase::FindStart));
        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            *fetcher.no_lookups = lookups.is_empty() && starts.is_empty();
        }
        let (version, asked, body) = if lookups.is_empty() {
            if starts.is_empty() {
                return;
            }
            let request = self.starts_request(&starts);
            (LIST_OFFSETS_VERSION, starts, RequestBody::ListOffsets(request))
        } else {
            let request = self.epochs_request(&lookups);
            (LOOKUP_VERSION, lookups, RequestBody::OffsetForLeaderEpoch(request))
        };
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        if io.net.call(io.fx, NodeId(leader as u32), lanes::EPOCH_LOOKUP, version, body) {
            fetcher.looking_up = Some(asked);
            let timeout = io.cfg.request_timeout;
            io.fx.set_timer(lookup_timer(leader), timeout, timeout);
        }
    }

    /// Notes that a partition has come to need a lookup.
    pub(crate) fn expect_lookups(&mut self) {
        self.fetchers.values_mut().for_each(|fetcher| *fetcher.no_lookups = false);
    }

    /// The partitions followed at `leader` that are in this phase.
    fn asked_in(&self, leader: i32, phase: Phase) -> Vec<Asked> {
        let partitions = self.fetchers.get(&leader).map_or(&[][..], |fetcher| &fetcher.partitions);
        let in_phase = partitions.iter().filter_map(|&at| {
            let partition = self.partitions[at as usize].as_ref()?;
            let Role::Follower(following) = &partition.role else { return None };
            let (leader_epoch, end) = (partition.leader_epoch, partition.log.end_offset());
            (following.phase == phase).then_some(Asked { at, leader_epoch, end, phase })
        });
        in_phase.collect()
    }

    fn epochs_request(&self, asked: &[Asked]) -> OffsetForLeaderEpochRequest {
        let mut topics: Vec<OffsetForLeaderTopic> = Vec::new();
        for partition in asked.iter().filter_map(|asked| self.partitions[asked.at as usize].as_ref()) {
            let wanted = OffsetForLeaderPartition {
                partition: partition.id.partition,
                current_leader_epoch: partition.leader_epoch,
                leader_epoch: partition.log.latest_epoch().unwrap_or(-1),
            };
            match topics.last_mut().filter(|topic| topic.topic == partition.topic) {
                Some(topic) => topic.partitions.push(wanted),
                None => {
                    topics.push(OffsetForLeaderTopic { topic: partition.topic.clone(), partitions: vec![wanted] });
                }
            }
        }
        OffsetForLeaderEpochRequest { replica_id: self.me, topics }
    }

    fn starts_request(&self, asked: &[Asked]) -> ListOffsetsRequest {
        let mut topics: Vec<ListOffsetsTopic> = Vec::new();
        for partition in asked.iter().filter_map(|asked| self.partitions[asked.at as usize].as_ref()) {
            let wanted = ListOffsetsPartition {
                partition_index: partition.id.partition,
                current_leader_epoch: partition.leader_epoch,
                timestamp: EARLIEST_TIMESTAMP,
            };
            match topics.last_mut().filter(|topic| topic.name == partition.topic) {
                Some(topic) => topic.partitions.push(wanted),
                None => topics.push(ListOffsetsTopic { name: partition.topic.clone(), partitions: vec![wanted] }),
            }
        }
        ListOffsetsRequest { replica_id: self.me, topics, ..Default::default() }
    }

    /// Handles the leader's answer to OffsetForLeaderEpoch.
    pub fn on_epoch_ends<D: Disk, F: Fx>(
        &mut self,
        leader: i32,
        response: OffsetForLeaderEpochResponse,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        let Some(asked) = self.lookup_answered(leader, io) else { return };
        let mut delayed = false;
        for topic in &response.topics {
            let Some(id) = self.topic_id(&topic.topic) else { continue };
            for data in &topic.partitions {
                if let Some(at) =
                    self.answers(leader, TopicIdPartition { topic: id, partition: data.partition }, &asked, io.cfg.bugs)
                {
                    delayed |= self.epoch_end(at, data, io).is_err();
                }
            }
        }
        if delayed {
            arm_backoff(leader, io);
        }
        self.fetcher_run(leader, io);
    }

    fn epoch_end(&mut self, at: u32, data: &EpochEndOffset, io: &mut DynIo<'_>) -> Result<(), Delayed> {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return Ok(()) };
        if data.error_code != 0 {
            set_phase(partition, Phase::Backoff);
            return Err(Delayed);
        }
        let cut = partition.truncation_point(data.leader_epoch, data.end_offset, io.cfg.bugs);
        if let Err(error) = partition.truncate(cut.offset, io) {
            self.fail(&error, io);
            return Ok(());
        }
        if cut.agreed || partition.log.latest_epoch().is_none() {
            if let Some(following) = partition.following_mut() {
                following.agreed = true;
            }
            set_phase(partition, Phase::Fetch);
        }
        Ok(())
    }

    /// Handles the leader's answer to ListOffsets, its log start offset. A log that ends before it is emptied and
    /// begins there.
    pub fn on_log_starts<D: Disk, F: Fx>(&mut self, leader: i32, response: ListOffsetsResponse, io: &mut Io<'_, D, F>) {
        erase!(io);
        let Some(asked) = self.lookup_answered(leader, io) else { return };
        let mut delayed = false;
        for topic in &response.topics {
            let Some(topic_id) = self.topic_id(&topic.name) else { continue };
            for data in &topic.partitions {
                let id = TopicIdPartition { topic: topic_id, partition: data.partition_index };
                let Some(at) = self.answers(leader, id, &asked, io.cfg.bugs) else { continue };
                let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
                if data.error_code != 0 || data.offset < 0 {
                    set_phase(partition, Phase::Backoff);
                    delayed = true;
                    continue;
                }
                if partition.log.end_offset() < data.offset {
                    if let Err(error) = partition.log.truncate_fully_and_start_at(data.offset, io.disk) {
                        self.fail(&error, io);
                        return;
                    }
                    io.fx.observe(Obs::LogStart { log: id, start: data.offset, emptied: true });
                    set_phase(partition, Phase::Fetch);
                    // No record below the leader's log start exists any more, so the high watermark is at least there
                    // (KAFKA-9491).
                    if !planted!(io.cfg.bugs, Kafka9491) {
                        partition.high_watermark = data.offset;
                        io.fx.observe(Obs::HighWatermark { partition: id, value: data.offset, leader: false });
                    }
                } else if partition.log.latest_epoch().is_none() && partition.log.start_offset() > data.offset {
                    // An empty log has no epoch to compare. After an unclean election it may begin beyond the leader's end.
                    if let Err(error) = partition.truncate(data.offset, io) {
                        return self.fail(&error, io);
                    }
                    set_phase(partition, Phase::Fetch);
                } else {
                    // This log now ends within the leader's range, or beyond its end, so the epochs can be compared.
                    set_phase(partition, first_phase(partition, io.cfg.truncation));
                    self.expect_lookups();
                    delayed = true;
                }
            }
        }
        if delayed {
            arm_backoff(leader, io);
        }
        self.fetcher_run(leader, io);
    }

    /// Ends the lookup in flight. Returns its partitions, ordered by dense index.
    fn lookup_answered(&mut self, leader: i32, io: &mut DynIo<'_>) -> Option<Vec<Asked>> {
        let fetcher = self.fetchers.get_mut(&leader)?;
        let mut asked = fetcher.looking_up.take()?;
        asked.sort_unstable_by_key(|asked| asked.at);
        fetcher.session.note_all();
        io.fx.cancel_timer(lookup_timer(leader));
        (!self.is_stopped()).then_some(asked)
    }

    fn answers(&self, leader: i32, id: TopicIdPartition, asked: &[Asked], bugs: Bugs) -> Option<u32> {
        let at = *self.index.get(&id)?;
        let asked = &asked[asked.binary_search_by_key(&at, |asked| asked.at).ok()?];
        self.still_asked(leader, asked, bugs).then_some(at)
    }

    /// Handles a failed lookup at a leader.
    pub(crate) fn on_lookup_failed<D: Disk, F: Fx>(&mut self, leader: i32, io: &mut Io<'_, D, F>) {
        erase!(io);
        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            fetcher.looking_up = None;
            io.fx.cancel_timer(lookup_timer(leader));
            self.fetcher_back_off(leader, io);
        }
    }
}
