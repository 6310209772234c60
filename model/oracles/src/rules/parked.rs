//! A request stays parked at a partition only while its outcome is open.
//!
//! The state after a step decides, and no clock, so pauses and slow disks change nothing.

use tribunal_common::{FlushPolicy, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap};
use tribunal_model::Property;
use tribunal_protocol::{ApiKey, RequestBody};
use tribunal_replica::{Awaited, ParkedPart, Partition, Replicas};

use super::{Finding, State};
use crate::exchange::Exchange;

#[derive(Clone, Default)]
pub(super) struct Parked {
    /// As in Kafka, a changed setting completes no request by itself. So each partition is held to its strictest settings so far.
    strictest: SortedMap<TopicIdPartition, Settings>,
    /// The offset of the metadata at which each broker's settings were last read.
    read_at: SortedMap<NodeId, i64>,
    /// The partitions whose role or high watermark the present step has changed.
    changed: Vec<TopicIdPartition>,
}

#[derive(Clone, Copy, Default)]
struct Settings {
    min_insync: i32,
    flushes: bool,
}

/// What a request waits for at one partition.
#[derive(Clone, Copy)]
struct Wait {
    awaited: Awaited,
    offset: i64,
    leader_epoch: i32,
}

/// How far a leader has come. An offset that counts for nothing now is `None`.
#[derive(Clone, Copy, Default)]
struct Leader {
    epoch: i32,
    log_end: i64,
    high_watermark: i64,
    flushed: Option<i64>,
    last_stable: Option<i64>,
    /// The lowest log end in the ISR, and the lowest log start of its followers, if the ISR is large enough.
    isr_end: Option<i64>,
    isr_start: Option<i64>,
}

impl Wait {
    /// Why its outcome is certain.
    fn is_over(self, leader: Option<Leader>) -> Option<&'static str> {
        let Some(leader) = leader else { return Some("it does not lead the partition") };
        if self.leader_epoch >= 0 && self.leader_epoch != leader.epoch {
            return Some("it leads in another epoch than the request names");
        }
        let (reached, why) = match self.awaited {
            Awaited::Flushed => (leader.flushed?, "the records are on its disk"),
            Awaited::HighWatermark if leader.high_watermark >= self.offset => return Some("the records are committed"),
            Awaited::HighWatermark => (leader.isr_end?, "the whole ISR has the records"),
            Awaited::LastStable => (leader.last_stable?, "it has stable records for it"),
            Awaited::LogEnd => (leader.log_end, "it has records for it"),
            Awaited::LowWatermark(own) => (leader.isr_start?.min(own), "the whole ISR has deleted the records"),
            _ => return None,
        };
        (reached >= self.offset).then_some(why)
    }
}

/// One partition ends the wait of a fetch. Other requests need an outcome for each.
fn first_outcome<T>(api: ApiKey, mut outcomes: impl Iterator<Item = Option<T>>) -> Option<T> {
    match api {
        ApiKey::Fetch => outcomes.flatten().next(),
        _ => outcomes.next()?.filter(|_| outcomes.all(|other| other.is_some())),
    }
}

fn needless_wait(api: ApiKey, sender: &str, partition: Option<TopicIdPartition>, why: &str) -> Finding {
    let property = match api {
        ApiKey::DeleteRecords => Property::DeletedAsAsked,
        ApiKey::Fetch => Property::FetchSpec,
        _ => Property::ProducerSpec,
    };
    Err((property, partition, format!("lets a {} of {sender} wait, although {why}", api.name())))
}

/// Whether a request without a response can be nowhere else than at its partitions. That of a transaction may be in verification.
fn must_be_parked(request: &RequestBody) -> bool {
    match request {
        RequestBody::DeleteRecords(_) => true,
        RequestBody::Produce(request) => request.transactional_id.is_none(),
        _ => false,
    }
}

impl Parked {
    pub(super) fn begin_step(&mut self) {
        self.changed.clear();
    }

    pub(super) fn observe(&mut self, obs: &Obs) {
        if let Obs::FollowerStarted { partition, .. }
        | Obs::HighWatermark { partition, leader: true, .. }
        | Obs::LeaderStarted { partition, .. }
        | Obs::LogDeleted { log: partition } = obs
        {
            self.changed.push(*partition);
        }
    }

    /// `keeps_sessions` says whether a node follows the rules of fetch sessions, which the fuzzer does not.
    pub(super) fn stepped<'e>(
        &mut self,
        state: &State<'_>,
        serving: impl Iterator<Item = &'e Exchange>,
        keeps_sessions: impl Fn(NodeId) -> bool,
    ) -> Finding {
        let Some(replicas) = state.replicas() else { return Ok(()) };
        if self.read_at.insert(state.node, state.image.offset()) != Some(state.image.offset()) {
            replicas.iter().for_each(|replica| _ = self.settings(replica));
        }
        let (parked, names) = (replicas.parked(), state.truth.names());
        for parts in parked.chunk_by(|one, other| one.conn == other.conn) {
            let ParkedPart { conn, api, awaited, .. } = parts[0];
            if awaited == Awaited::LogEnd && !keeps_sessions(conn.initiator) {
                continue;
            }
            let outcomes = parts.iter().map(|&ParkedPart { replica, awaited, offset, leader_epoch, .. }| {
                let why = Wait { awaited, offset, leader_epoch }.is_over(self.leader(replica))?;
                Some((replica.map(|replica| replica.id), why))
            });
            if let Some((partition, why)) = first_outcome(api, outcomes) {
                return needless_wait(api, &names.of_node(conn.initiator), partition, why);
            }
        }
        for exchange in serving {
            let (api, sender) = (exchange.request.api_key(), exchange.conn.initiator);
            if must_be_parked(&exchange.request) && parked.iter().all(|part| part.conn != exchange.conn) {
                return needless_wait(api, &names.of_node(sender), None, "no partition has anything left to do for it");
            }
            if let Some((id, why)) = self.news_in_session(replicas, exchange).filter(|_| keeps_sessions(sender)) {
                return needless_wait(api, &names.of_node(sender), Some(id), why);
            }
        }
        Ok(())
    }

    /// A parked fetch of a consumer lacks the idle partitions of its session. The specification of Fetch has them.
    fn news_in_session(
        &mut self,
        replicas: &Replicas,
        exchange: &Exchange,
    ) -> Option<(TopicIdPartition, &'static str)> {
        let (request, wanted) = (crate::fetch::of_consumer(exchange)?, exchange.predicted.wanted.as_ref()?);
        let awaited = match request.isolation_level {
            _ if request.min_bytes > 1 => Awaited::Bytes,
            0 => Awaited::HighWatermark,
            _ => Awaited::LastStable,
        };
        self.changed.clone().into_iter().find_map(|id| {
            let one = wanted.positions.get(&id)?;
            let wait =
                Wait { awaited, offset: one.fetch_offset.saturating_add(1), leader_epoch: one.current_leader_epoch };
            Some((id, wait.is_over(self.leader(replicas.get(id)))?))
        })
    }

    fn settings(&mut self, replica: &Partition) -> Settings {
        let strictest = self.strictest.entry(replica.id).or_default();
        strictest.min_insync = strictest.min_insync.max(replica.min_insync_replicas);
        strictest.flushes |= replica.flush == FlushPolicy::EveryWrite;
        *strictest
    }

    fn leader(&mut self, replica: Option<&Partition>) -> Option<Leader> {
        let replica = replica?;
        let (leading, settings) = (replica.leading()?, self.settings(replica));
        let is_proposed =
            |broker| leading.pending.iter().flat_map(|pending| &pending.members).any(|one| one.0 == broker);
        let isr = leading.followers.iter().filter(|one| replica.isr.contains(&one.broker) || is_proposed(one.broker));
        let is_enough = replica.isr.len() >= replica.replicas.len().min(settings.min_insync as usize);
        let own_end = (replica.flush == FlushPolicy::EveryWrite || !settings.flushes).then(|| replica.own_end());
        Some(Leader {
            epoch: replica.leader_epoch,
            log_end: replica.log.end_offset(),
            high_watermark: replica.high_watermark,
            flushed: own_end,
            // Deleted records move it too, which wakes no fetch in Kafka either.
            last_stable: self.changed.contains(&replica.id).then(|| replica.last_stable_offset()),
            isr_end: own_end.filter(|_| is_enough).map(|own| isr.clone().map(|one| one.end).fold(own, i64::min)),
            isr_start: is_enough.then(|| isr.map(|one| one.start).fold(i64::MAX, i64::min)),
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::ProduceRequest;

    use super::*;

    #[test]
    fn a_wait_is_over_exactly_when_its_own_offset_is_reached() {
        let idle = Leader::default();
        for (awaited, leader) in [
            (Awaited::Flushed, Leader { flushed: Some(5), ..idle }),
            (Awaited::HighWatermark, Leader { high_watermark: 5, log_end: 9, ..idle }),
            (Awaited::HighWatermark, Leader { isr_end: Some(5), ..idle }),
            (Awaited::LastStable, Leader { last_stable: Some(5), high_watermark: 9, ..idle }),
            (Awaited::LogEnd, Leader { log_end: 5, ..idle }),
            (Awaited::LowWatermark(9), Leader { isr_start: Some(5), ..idle }),
            (Awaited::LowWatermark(5), Leader { isr_start: Some(9), ..idle }),
        ] {
            let is_over = |offset, leader| Wait { awaited, offset, leader_epoch: -1 }.is_over(Some(leader)).is_some();
            assert_eq!([is_over(5, leader), is_over(6, leader), is_over(5, idle)], [true, false, false], "{awaited:?}");
        }
    }

    #[test]
    fn no_wait_outlasts_its_leader_or_the_epoch_that_it_names() {
        let wait = Wait { awaited: Awaited::Bytes, offset: 0, leader_epoch: 3 };
        assert_eq!(wait.is_over(None), Some("it does not lead the partition"));
        assert_eq!(
            [3, 4].map(|epoch| wait.is_over(Some(Leader { epoch, ..Leader::default() })).is_some()),
            [false, true]
        );
    }

    #[test]
    fn only_a_fetch_ends_with_one_of_its_partitions() {
        assert_eq!(first_outcome(ApiKey::Fetch, [None, Some(2)].into_iter()), Some(2));
        assert_eq!(first_outcome(ApiKey::Produce, [Some(1), None].into_iter()), None);
        assert_eq!(first_outcome(ApiKey::Produce, [Some(1), Some(2)].into_iter()), Some(1));
    }

    #[test]
    fn only_the_produce_of_a_transaction_may_wait_elsewhere() {
        let must = |transactional_id| must_be_parked(&ProduceRequest { transactional_id, ..Default::default() }.into());
        assert_eq!([None, Some("t".into())].map(must), [true, false]);
    }
}
