//! The polls, partitions and commits of a driven client.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tribunal_common::{ClientObs, DynFx, Obs, TopicIdPartition};
use tribunal_contract::Effects;
use tribunal_hosts::clock;
use tribunal_model::Property;
use tribunal_protocol::Str;
use tribunal_records::Header;
use tribunal_world::external::{ClientCall, Content};

use super::backlog::Backlog;
use super::protocol::{Change, Latin1, Place, Rebalance, Record};
use super::{Driver, DriverProblem, group_of};

/// A poll can be empty although the library has fetched records, as during a rebalance. It has none left once its polls have
/// been empty for this long.
const DELIVERS_WITHIN: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Reads {
    /// The records of the last poll.
    pub(super) batch: Vec<(TopicIdPartition, Record)>,
    owned: BTreeSet<Place>,
    /// The offset after the last record that was polled since the partition was assigned.
    next: BTreeMap<TopicIdPartition, i64>,
    /// The offsets from which the library fetched when the last poll began.
    fetched: BTreeMap<TopicIdPartition, i64>,
    /// The fetch offset of each partition, and the first empty poll at that offset since its last record and the last rebalance.
    empty_since: BTreeMap<TopicIdPartition, (i64, Instant)>,
    /// What the library may have held when a poll began. `None` once a later record has been polled.
    backlog: Option<Backlog>,
}

impl Reads {
    pub(super) fn rebalanced(
        &mut self,
        Rebalance { event, partitions }: Rebalance,
        driver: &Driver,
        fx: &mut DynFx<'_>,
    ) -> Result<(), DriverProblem> {
        self.empty_since.clear();
        if event == Change::Assigned {
            driver.shared.progress.borrow_mut().assigned(driver.driven.node);
        }
        if event == Change::Lost && partitions.iter().any(|place| self.owned.contains(place)) {
            driver.lost_partitions();
        }
        for place in &partitions {
            if event == Change::Assigned {
                let id = driver.partition(&place.topic, place.partition)?;
                self.next.remove(&id);
                self.fetched.remove(&id);
                self.owned.insert(place.clone());
            } else if self.owned.remove(place) && event == Change::Revoked {
                let id = driver.partition(&place.topic, place.partition)?;
                self.next.get(&id).into_iter().for_each(|next| driver.hand_over(id, *next));
            }
        }
        let Some(group) = group_of(&driver.driven.work).cloned() else { return Ok(()) };
        let (member, generation) = driver.wire.borrow().member.clone();
        let partitions = Vec::from_iter(partitions.into_iter().map(|place| (place.topic.into(), place.partition)));
        fx.observe(Obs::Client(match event {
            Change::Assigned => ClientObs::PartitionsAssigned { group, member, generation, partitions },
            _ if partitions.is_empty() => return Ok(()),
            Change::Lost => ClientObs::PartitionsLost { group, member, generation, partitions },
            Change::Revoked => ClientObs::PartitionsRevoked { group, member, generation, partitions },
        }));
        Ok(())
    }

    /// Gives up every partition, because the consumer is replaced.
    pub(super) fn abandon(&mut self, driver: &Driver, fx: &mut DynFx<'_>) -> Result<(), DriverProblem> {
        let partitions = Vec::from_iter(std::mem::take(self).owned);
        self.rebalanced(Rebalance { event: Change::Revoked, partitions }, driver, fx)
    }

    /// The library has gone back to the committed offsets.
    pub(super) fn rewound(&mut self) {
        self.next.clear();
        self.empty_since.clear();
    }

    /// The library has accepted a seek.
    pub(super) fn moved(&mut self, (partition, offset): (TopicIdPartition, i64), driver: &Driver, fx: &mut DynFx<'_>) {
        self.next.insert(partition, offset);
        driver.called(ClientCall::Seek { partition, offset });
        fx.observe(Obs::Client(ClientObs::Assigned { partition, offset }));
    }

    pub(super) fn begin_poll(&mut self, driver: &Driver) {
        self.batch.clear();
        driver.wire.borrow_mut().membership.begin_poll();
        let wire = driver.wire.borrow();
        self.fetched.clone_from(&wire.fetched);
        self.backlog.get_or_insert_with(|| Backlog { at: clock::now(), high_watermarks: wire.exposed.clone() });
    }

    /// Passes the records of one poll on to the checks, and adds them to the batch that the workload processes.
    pub(super) fn polled(
        &mut self,
        records: Vec<Record>,
        driver: &Driver,
        fx: &mut DynFx<'_>,
    ) -> Result<(), DriverProblem> {
        if records.is_empty() {
            self.note_empty_poll(driver);
        }
        for record in records {
            let (partition, offset) = (driver.partition(&record.topic, record.partition)?, i64::from(record.offset));
            driver.shared.progress.borrow_mut().polled(partition);
            driver.check_auto_commit(partition, |check| check.polled(&record.topic, record.partition, offset));
            self.empty_since.remove(&partition);
            // The backlog is what the library may have held when a poll began. A later record shows that it has reported all of that.
            if let Some(passed) = self.backlog.take_if(|backlog| backlog.precedes(partition, offset)) {
                let wire = &mut *driver.wire.borrow_mut();
                wire.drained = wire.drained.max(Some(passed.at));
            }
            match self.next.insert(partition, offset + 1) {
                None => {
                    driver.take_over(partition, &record.topic, offset);
                    fx.observe(Obs::Client(ClientObs::Assigned { partition, offset }));
                }
                Some(next) if let Some(truncated) = driver.wire.borrow_mut().take_reset(partition, next, offset) => {
                    fx.observe(Obs::Client(ClientObs::Reset { partition, offset, truncated }));
                }
                Some(_) => {}
            }
            let [key, value] = [&record.key, &record.value].map(|text| text.as_ref().map(Latin1::bytes));
            let headers = record.headers.as_ref().map(|all| {
                Vec::from_iter(all.iter().map(|one| Header::new(&one.key, one.value.as_ref().map(Latin1::bytes))))
            });
            let content = Content::new(&key, &value, headers.as_deref(), Some(record.timestamp));
            driver.called(ClientCall::Polled { partition, offset, content });
            fx.observe(Obs::Client(ClientObs::Polled { partition, offset, timestamp: record.timestamp, key, value }));
            self.batch.push((partition, record));
        }
        Ok(())
    }

    /// Reports the position of each partition, and notes since when it has stood there.
    fn note_empty_poll(&mut self, driver: &Driver) {
        for (&partition, &offset) in self.fetched.iter() {
            driver.called(ClientCall::Position { partition, offset });
            if self.empty_since.get(&partition).is_none_or(|(earlier, _)| *earlier != offset) {
                self.empty_since.insert(partition, (offset, clock::now()));
            }
        }
    }

    /// The positions after an empty poll. Only fetches show that the library has passed markers and aborted records.
    pub(super) fn positions(&self, driver: &Driver) -> Vec<((Str, i32), i64)> {
        let position = |place: &Place| {
            let id = driver.partition(&place.topic, place.partition).ok()?;
            let passed = self.empty_since.get(&id).filter(|(_, since)| clock::since(*since) >= DELIVERS_WITHIN);
            Some((
                (place.topic.as_str().into(), place.partition),
                *self.next.get(&id).max(passed.map(|(offset, _)| offset))?,
            ))
        };
        self.owned.iter().filter_map(position).collect()
    }

    pub(super) fn processed(&self, group: &Str, fx: &mut DynFx<'_>) {
        for &(partition, Record { offset, .. }) in &self.batch {
            fx.observe(Obs::Client(ClientObs::Processed {
                group: group.clone(),
                partition,
                offset: offset.into(),
                leader_epoch: -1,
            }));
        }
    }

    fn ends(&self) -> BTreeMap<TopicIdPartition, (&str, i64)> {
        self.batch.iter().map(|(id, record)| (*id, (&*record.topic, i64::from(record.offset) + 1))).collect()
    }

    /// The fields of a request that commits the last poll.
    pub(super) fn commit(&self) -> Value {
        let offsets = self
            .ends()
            .into_iter()
            .map(|(id, (topic, offset))| json!({ "topic": topic, "partition": id.partition, "offset": offset }));
        json!({ "offsets": Vec::from_iter(offsets) })
    }

    /// The library has reported that commit as written.
    pub(super) fn committed(&self, group: &Str, driver: &Driver, fx: &mut DynFx<'_>) {
        for (id, (topic, offset)) in self.ends() {
            let (wire, partition) = (&mut *driver.wire.borrow_mut(), id.partition);
            let Some(instead) = wire.stored_instead(id, offset) else {
                let (group, generation, topic) = (group.clone(), wire.member.1, topic.into());
                fx.observe(Obs::Client(ClientObs::OffsetCommitted { group, generation, topic, partition, offset }));
                continue;
            };
            let name = &driver.driven.name;
            let detail = format!(
                "the library of {name} reports offset {offset} of {topic}/{partition} as committed, but {instead}"
            );
            driver.cluster().facts().borrow_mut().findings.push((Property::CommittedOffsetsKept, Some(id), detail));
        }
    }
}
