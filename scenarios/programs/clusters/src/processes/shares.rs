//! Feeds the checks of share groups from their requests, whoever sends those, and writes the results.

use std::ops::Range;
use std::time::Instant;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, StableSort, Time};
use tribunal_hosts::clock;
use tribunal_language::{Api, From, Group, Isolation, KafkaApi, Workload};
use tribunal_model::Property;
use tribunal_model::libraries::Incident;
use tribunal_model::share_groups::{Acknowledgement, Broken, Delivery, Load, SharePartition};
use tribunal_protocol::messages::{ShareAcknowledgeResponse, ShareFetchResponse, ShareGroupHeartbeatResponse};
use tribunal_protocol::{Bytes, RequestBody, Str};
use tribunal_records::{Batch, BatchHeader, ControlType};
use tribunal_reports::words::count;
use tribunal_reports::{ShareDelivery, thousands};
use tribunal_server::GroupView;
use tribunal_world::external::{LibraryIncident, RealCluster};

use super::changes::{Change, GROUP_RESOURCE};
use super::cluster::Cluster;
use super::error::UnsuitableBroker;
use super::settings;
use super::share_messages::{Body, LONGEST_RANGE, ShareRequest, is_forgotten, partitions, response_body};
use crate::drivers::{DrivenCluster, ShareProxy};

/// The broker's setting for the most deliveries of a record, and its default.
const LIMIT: (&str, i16) = ("group.share.delivery.count.limit", 5);
const ISOLATION: &str = "share.isolation.level";
/// A group without a fetch for so long has no member that could get a record.
const IDLE: Span = Span::from_secs(10);
/// The time in which a group's new setting reaches all brokers.
const SPREADS_WITHIN: Span = Span::from_secs(5);
/// The most batches that are remembered while no share group exists.
const MOST_UNSHARED_BATCHES: usize = 100_000;

#[derive(Default)]
struct ShareGroup {
    partitions: SortedMap<TopicIdPartition, SharePartition>,
    loads: SortedMap<(NodeId, TopicIdPartition), Load>,
    /// The highest limit that a client has given it.
    limit: Option<i16>,
    /// From when until when it has certainly had `share.isolation.level=read_committed`.
    reads_committed: Option<Range<Time>>,
    /// The partitions in each member's session with each broker.
    sessions: SortedMap<(Str, NodeId), Vec<TopicIdPartition>>,
    last_fetch: Time,
    /// The client ids by the member ids.
    members: SortedMap<Str, Str>,
}

#[derive(Default)]
pub(super) struct Shares {
    groups: SortedMap<Str, ShareGroup>,
    /// The stored batches by their first offsets, each with the time at which it arrived.
    written: SortedMap<(TopicIdPartition, i64), (BatchHeader, Time)>,
    /// For each group, the offset below which a partition owes nothing.
    served: SortedMap<(Str, TopicIdPartition), i64>,
    pub(super) violated: SortedSet<(Property, TopicIdPartition)>,
    /// When a fetch last had its response.
    pub(super) last_fetch: Option<Instant>,
    /// A request in a version that our codec lacks.
    pub(super) unreadable: Option<(KafkaApi, i16)>,
}

/// When a request reached its broker, and the deliveries that it acknowledges.
pub(super) struct Asked(Time, Vec<(TopicIdPartition, i64, Acknowledgement, Delivery)>);

impl ShareGroup {
    fn see_isolation(&mut self, at: Time, is_committed: bool) {
        match &mut self.reads_committed {
            Some(time) if !is_committed => time.end = time.end.min(at),
            None if is_committed => {
                let has_read = !self.loads.is_empty();
                self.reads_committed = Some(if has_read { at + SPREADS_WITHIN } else { at }..Time(u64::MAX));
            }
            _ => {}
        }
    }

    /// A broker has accepted a request of a member's session, which arrived at `asked`. A negative epoch closes the session.
    fn see_session(&mut self, (member, epoch): (&Str, i32), broker: NodeId, request: &ShareRequest, asked: Time) {
        let session = self.sessions.entry((member.clone(), broker)).or_default();
        if epoch < 0 {
            session.drain(..).for_each(|id| self.partitions.entry(id).or_default().close(member.clone(), asked));
        } else if let Body::Fetch(fetch) = &request.body {
            let named = request.partitions();
            session.retain(|id| epoch != 0 && !named.contains(id) && !is_forgotten(fetch, *id));
            session.extend(named);
        }
    }
}

/// The batches of a log that a marker has aborted.
fn aborted_batches(log: &[Batch]) -> Vec<BatchHeader> {
    let (mut open, mut aborted) = (SortedMap::<i64, Vec<BatchHeader>>::new(), Vec::new());
    for batch in log.iter().filter(|batch| batch.header.attributes.is_transactional()) {
        let own = open.entry(batch.header.producer_id).or_default();
        if !batch.header.attributes.is_control() {
            own.push(batch.header);
            continue;
        }
        let marker = || ControlType::from_key(&batch.records().ok()?.next()?.ok()?.key?);
        aborted.extend(own.drain(..).filter(|_| marker() == Some(ControlType::Abort)));
    }
    aborted
}

impl Shares {
    /// When a record arrived. `None` for a transaction's marker, and for a record whose write was not confirmed.
    fn arrival(&self, id: TopicIdPartition, offset: i64) -> Option<Time> {
        let (_, (batch, at)) = self.written.range((id, i64::MIN)..=(id, offset)).next_back()?;
        (offset < batch.next_offset()).then_some(*at)
    }

    /// An administrator has moved or deleted offsets, after which Kafka delivers records anew.
    pub(super) fn forget_deliveries(&mut self) {
        self.groups.values_mut().for_each(|group| group.partitions.clear());
        self.served.clear();
    }

    pub(super) fn see_administration(&mut self, at: Time, body: &RequestBody) {
        match body {
            RequestBody::DeleteGroups(request)
                if request.groups_names.iter().any(|name| self.groups.contains_key(name)) =>
            {
                self.forget_deliveries()
            }
            RequestBody::IncrementalAlterConfigs(request) => {
                for group in request.resources.iter().filter(|one| one.resource_type == GROUP_RESOURCE) {
                    for one in group.configs.iter().filter(|one| one.name == *ISOLATION && !request.validate_only) {
                        let own = self.groups.entry(group.resource_name.clone()).or_default();
                        own.see_isolation(at, one.value.as_deref() == Some("read_committed"));
                    }
                    for one in group.configs.iter().filter(|one| one.name == *"share.delivery.count.limit") {
                        let limit = &mut self.groups.entry(group.resource_name.clone()).or_default().limit;
                        *limit = one.value.as_ref().and_then(|value| value.parse().ok()).max(*limit);
                    }
                }
            }
            _ => {}
        }
    }
}

impl Cluster {
    pub(super) fn time(&self) -> Time {
        Time(self.now().as_nanos() as u64)
    }

    fn share_workload(&self, name: &str) -> Option<&Group> {
        self.plan
            .workloads
            .iter()
            .filter_map(Workload::share_group)
            .map(|(group, _)| group)
            .find(|group| group.group == name)
    }

    /// These settings belong to a group, and not to its members.
    pub(super) fn configure_share_groups(&self) {
        for workload in &self.plan.workloads {
            let Some((group, share)) = workload.share_group() else { continue };
            let written = |name, span: Span| (!workload.is_left_to_library(name)).then(|| span.as_millis().to_string());
            let values = [
                (
                    "share.auto.offset.reset",
                    Some(if group.from == From::Latest { "latest" } else { "earliest" }.to_owned()),
                ),
                ("share.heartbeat.interval.ms", written("heartbeat.interval.ms", group.heartbeat_interval)),
                (ISOLATION, (group.isolation == Some(Isolation::ReadCommitted)).then(|| "read_committed".to_owned())),
                ("share.record.lock.duration.ms", share.lock_duration.map(|lock| lock.as_millis().to_string())),
                ("share.session.timeout.ms", written("session.timeout.ms", group.session_timeout)),
            ];
            let is_committed = group.isolation == Some(Isolation::ReadCommitted);
            if is_committed {
                self.shares
                    .borrow_mut()
                    .groups
                    .entry(group.group.as_str().into())
                    .or_default()
                    .see_isolation(self.time(), true);
            }
            let values = values.into_iter().filter_map(|(name, value)| Some((name, value?)));
            self.order_change(Change::GroupSettings(group.group.clone(), values.collect()));
        }
    }

    /// The lowest and the highest delivery limit that a group may have had.
    fn delivery_limits(&self, group: &ShareGroup) -> (i16, i16) {
        let first = settings::written(self, LIMIT.0).and_then(|limit| limit.parse().ok()).unwrap_or(LIMIT.1);
        let altered = self
            .plan
            .faults
            .iter()
            .flat_map(|fault| fault.action.broker_settings())
            .filter(|(name, _)| *name == LIMIT.0);
        let others = altered.filter_map(|(_, limit)| limit.parse().ok()).chain(group.limit);
        others.fold((first, first), |(low, high), limit: i16| (low.min(limit), high.max(limit)))
    }

    pub(super) fn see_stored_batch(&self, id: TopicIdPartition, batch: BatchHeader, arrived: Instant) {
        let shares = &mut *self.shares.borrow_mut();
        if self.has_share_groups() && (!shares.groups.is_empty() || shares.written.len() < MOST_UNSHARED_BATCHES) {
            let at = Time(self.time().0 - clock::since(arrived).as_nanos() as u64);
            shares.written.entry((id, batch.base_offset)).or_insert((batch, at));
            shares
                .served
                .iter_mut()
                .filter(|((_, own), _)| *own == id)
                .for_each(|(_, end)| *end = batch.base_offset.min(*end));
        }
    }

    pub(super) fn see_share_request(&self, sender: NodeId, request: &ShareRequest) -> Asked {
        let (at, (member, epoch)) = (self.time(), request.session().unwrap_or((Str::default(), 1)));
        if epoch <= 0 {
            self.end_share_session(&(request.group(), member.clone()), &|_| false);
        }
        let groups = &mut self.shares.borrow_mut().groups;
        let group = groups.entry(request.group()).or_default();
        if let Body::ReadState(read) = &request.body {
            for (id, one) in partitions!(read.topics, partition) {
                group.loads.insert((sender, id), Load { at, leader_epoch: one.leader_epoch });
                group.partitions.entry(id).or_default();
            }
        }
        let acknowledged = request.acknowledgements().into_iter().filter_map(|(id, offset, kind)| {
            Some((id, offset, kind, group.partitions.get_mut(&id)?.acknowledge(offset, &member, kind)?))
        });
        Asked(at, acknowledged.collect())
    }

    pub(super) fn see_share_response(
        &self,
        (sender, broker): (NodeId, NodeId),
        name: &str,
        (request, Asked(asked, acknowledged)): (&ShareRequest, Asked),
        frame: Bytes,
    ) -> Option<()> {
        let (body, version, at) = (&mut response_body(frame)?, request.version(), self.time());
        let (mut shares, mut broken) = (self.shares.borrow_mut(), Vec::new());
        let group = shares.groups.get_mut(&request.group())?;
        let (confirmed, fetched): (Vec<_>, _) = match &request.body {
            Body::Acknowledge(_) => {
                let said = ShareAcknowledgeResponse::decode(version, body).ok().filter(|said| said.error_code == 0)?;
                (
                    partitions!(said.responses, partition_index)
                        .filter(|(_, one)| one.error_code == 0)
                        .map(|(id, _)| id)
                        .collect(),
                    None,
                )
            }
            Body::Fetch(_) => {
                let said = ShareFetchResponse::decode(version, body).ok().filter(|said| said.error_code == 0)?;
                (
                    partitions!(said.responses, partition_index)
                        .filter(|(_, one)| one.acknowledge_error_code == 0)
                        .map(|(id, _)| id)
                        .collect(),
                    Some(said),
                )
            }
            Body::Heartbeat(heartbeat) => {
                ShareGroupHeartbeatResponse::decode(version, body).ok().filter(|said| said.error_code == 0)?;
                group.members.insert(heartbeat.member_id.clone(), name.into());
                return self.drivers.get(sender).map(|driver| driver.see_heartbeat());
            }
            Body::ReadState(_) | Body::WriteState(_) => return None,
        };
        for (id, offset, kind, delivery) in acknowledged.into_iter().filter(|(id, ..)| confirmed.contains(id)) {
            group.partitions.entry(id).or_default().confirm(offset, delivery, kind, at);
        }
        let ((member, epoch), (_, limit)) = (request.session()?, self.delivery_limits(group));
        group.see_session((&member, epoch), broker, request, asked);
        let said = fetched?;
        let is_empty = partitions!(said.responses, partition_index)
            .all(|(_, one)| one.acquired_records.is_empty() && one.error_code == 0);
        if is_empty && epoch >= 0 && matches!(&request.body, Body::Fetch(fetch) if fetch.max_records > 0) {
            for id in group.sessions.get(&(member.clone(), broker)).into_iter().flatten() {
                let both = group.partitions.get_mut(id).zip(group.loads.get(&(broker, *id)));
                both.into_iter().for_each(|(own, load)| own.fetch_nothing(asked, *load));
            }
        }
        let lock = Span::from_millis(said.acquisition_lock_timeout_ms.try_into().unwrap_or(0));
        for (id, one) in partitions!(said.responses, partition_index) {
            let Some(&load) = group.loads.get(&(broker, id)) else {
                if !one.acquired_records.is_empty() {
                    self.fail(UnsuitableBroker::UnreadableShareState { broker: broker.0 }.into());
                }
                continue;
            };
            for range in &one.acquired_records {
                let delivery = Delivery {
                    member: member.clone(),
                    name: name.into(),
                    load,
                    asked,
                    at,
                    lock,
                    count: range.delivery_count,
                };
                let (own, offsets) = (
                    group.partitions.entry(id).or_default(),
                    (range.first_offset..=range.last_offset).take(LONGEST_RANGE),
                );
                let locked = offsets.clone().find_map(|offset| Some((offset, own.stayed_locked(offset, &delivery)?)));
                if let Some((offset, (since_close, what))) = locked {
                    let what =
                        Incident::Locked { since_close, detail: self.about(&request.group(), (id, offset), &what) };
                    let incident = LibraryIncident { node: sender, request_timeout: Span::ZERO, what, at: None };
                    self.facts.borrow_mut().incidents.push(incident);
                }
                broken.extend(
                    offsets.filter_map(|offset| Some((id, offset, own.deliver(offset, delivery.clone(), limit)?))),
                );
            }
        }
        group.last_fetch = at;
        shares.last_fetch = Some(clock::now());
        drop(shares);
        broken.into_iter().for_each(|(id, offset, what)| self.report_share(&request.group(), (id, offset), what));
        Some(())
    }

    pub(super) fn end_share_session(
        &self,
        (group, member): &(Str, Str),
        was_fetched: &dyn Fn(TopicIdPartition) -> bool,
    ) {
        for (id, own) in
            self.shares.borrow_mut().groups.get_mut(group).into_iter().flat_map(|group| &mut group.partitions)
        {
            own.end_session(member.clone(), self.time());
            if was_fetched(*id) {
                own.lose_response(self.time());
            }
        }
    }

    fn report_share(&self, group: &str, (id, offset): (TopicIdPartition, i64), (property, what): Broken) {
        if self.shares.borrow_mut().violated.insert((property, id)) {
            let detail = self.about(group, (id, offset), &what);
            self.facts.borrow_mut().findings.push((property, Some(id), detail));
        }
    }

    fn about(&self, group: &str, (id, offset): (TopicIdPartition, i64), what: &str) -> String {
        let topic = self.topic_name(id.topic).unwrap_or_default();
        format!("in share group {group}, {topic}/{} offset {offset} {what}", id.partition)
    }

    /// Compares what the groups with `read_committed` have got with the markers in a leader's final log.
    pub(super) fn find_aborted_deliveries(&self, id: TopicIdPartition, log: &[Batch]) {
        let (shares, mut broken) = (self.shares.borrow(), Vec::new());
        for (name, group) in &shares.groups {
            let Some((time, own)) = group.reads_committed.as_ref().zip(group.partitions.get(&id)) else { continue };
            for batch in aborted_batches(log) {
                // After a loss, an earlier delivery of these offsets may have had other records.
                let stored = shares.written.get(&(id, batch.base_offset)).filter(|(own, _)| own.crc == batch.crc);
                let Some((_, arrived)) = stored else { continue };
                let found =
                    own.check_aborted(batch.base_offset..batch.next_offset(), time.start.max(*arrived)..time.end);
                broken.extend(found.map(|(offset, what)| (name.clone(), offset, what)));
            }
        }
        drop(shares);
        broken.into_iter().for_each(|(name, offset, what)| self.report_share(&name, (id, offset), what));
    }

    pub(super) fn count_share_attempts(&self, topic: &str, (partition, offset): (i32, i64)) -> Option<usize> {
        let groups = &self.shares.borrow().groups;
        let is_meant =
            |id: &TopicIdPartition| id.partition == partition && self.topic_name(id.topic).as_deref() == Some(topic);
        let all = groups.values().flat_map(|group| &group.partitions).filter(|(id, _)| is_meant(id));
        all.map(|(_, own)| own.attempts(offset)).max()
    }

    /// The groups as the checks of a service see them: the first owed record stands for a committed offset.
    pub(super) fn share_views(&self) -> Vec<GroupView> {
        let all = Vec::from_iter(self.shares.borrow().groups.iter().map(|(name, group)| {
            (name.clone(), Vec::from_iter(group.partitions.keys().copied()), group.members.clone())
        }));
        Vec::from_iter(all.into_iter().map(|(name, ids, members)| {
            let offsets = Vec::from_iter(ids.into_iter().filter_map(|id| {
                let end = self.facts.borrow().offsets.get(&id)?.high_watermark;
                Some((self.topic_name(id.topic)?.to_string(), id.partition, self.first_owed(&name, id).unwrap_or(end)))
            }));
            GroupView {
                group: name.to_string(),
                state: "Stable".to_owned(),
                members: members.iter().map(|(member, client)| (member.to_string(), client.to_string())).collect(),
                topics: offsets.iter().map(|(topic, ..)| topic.clone()).collect(),
                offsets,
            }
        }))
    }

    /// Checks at the end that no workload has lost a record, and says what has become of each group's records.
    pub(super) fn examine_shares(&self) {
        let mut awaited = Vec::new();
        for (name, group) in &self.shares.borrow().groups {
            let records = || group.partitions.values().flat_map(SharePartition::all);
            let (all, deliveries) = (records().count() as u64, records().map(|(_, own, _)| own.len() as u64).sum());
            let [accepted, rejected] = [Acknowledgement::Accept, Acknowledgement::Reject]
                .map(|kind| thousands(records().filter(|(.., last)| *last == Some(kind)).count() as u64));
            let (limit, _) = self.delivery_limits(group);
            let spent = records().filter(|(_, own, last)| {
                last.is_none_or(|kind| kind == Acknowledgement::Release) && own.iter().any(|one| one.count >= limit)
            });
            self.facts.borrow_mut().notes.push(format!(
                "share group {name} got {}: {accepted} accepted, {rejected} rejected, {} given up after {limit} deliveries; redeliveries: {}",
                count(all, "offset"), thousands(spent.count() as u64), thousands(deliveries - all)
            ));
            for property in [Property::AttemptsBounded, Property::GroupRepeated, Property::OneOwnerPerGeneration] {
                self.checks.borrow_mut().count(property, deliveries, "delivery to a share group");
            }
            if self.share_workload(name).is_some() && self.time().since(group.last_fetch) < IDLE {
                self.checks.borrow_mut().count(Property::GroupMissed, all, "record of a share group");
                self.checks.borrow_mut().count(Property::GroupStuck, 1, "share group");
                awaited.extend(group.partitions.keys().map(|id| (name.clone(), *id, limit)));
            }
        }
        for (name, id, limit) in awaited {
            let check =
                |offset| Some((offset, self.shares.borrow().groups[&name].partitions[&id].check_owed(offset, limit)?));
            if let Some((offset, what)) = self.first_owed(&name, id).and_then(check) {
                self.report_share(&name, (id, offset), what);
            }
        }
        if let Some((api, version)) = self.shares.borrow().unreadable {
            let note = format!(
                "share groups were not fully checked, because Tribunal cannot read version {version} of {}",
                Api::OfKafka(api).name()
            );
            self.facts.borrow_mut().notes.push(note);
        }
    }

    /// The deliveries in the order of time, which counts from `zero`.
    pub(super) fn share_deliveries(&self, zero: Time) -> Vec<ShareDelivery> {
        let (shares, mut all) = (self.shares.borrow(), Vec::new());
        for (name, (id, own)) in
            shares.groups.iter().flat_map(|(name, group)| group.partitions.iter().map(move |one| (name, one)))
        {
            let partition = format!("{}/{}", self.topic_name(id.topic).unwrap_or_default(), id.partition);
            for (offset, deliveries, _) in own.all() {
                all.extend(deliveries.iter().zip(1..).map(|(one, attempt)| ShareDelivery {
                    time_s: one.at.since(zero).as_secs_f64(),
                    group: name.to_string(),
                    member: one.name.to_string(),
                    partition: partition.clone(),
                    offset,
                    attempt,
                    delivery_count: one.count,
                    latency_ms: shares.arrival(*id, offset).map(|at| one.at.since(at).as_secs_f64() * 1e3),
                }));
            }
        }
        all.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s));
        all
    }
}

impl ShareProxy for Cluster {
    /// A library has told the member with this name that its acknowledgement has succeeded.
    fn see_reported_acknowledgement(
        &self,
        (group, name): (&Str, &str),
        (id, offset): (TopicIdPartition, i64),
        kind: Acknowledgement,
    ) -> Option<()> {
        let groups = &mut self.shares.borrow_mut().groups;
        // After a release, the member's last delivery may be the next one already.
        let own = groups.get_mut(group)?.partitions.get_mut(&id).filter(|_| kind != Acknowledgement::Release)?;
        own.confirm(offset, own.last_delivery(offset, name)?, kind, self.time());
        Some(())
    }

    /// The first record of a partition that Kafka must still deliver to a group.
    fn first_owed(&self, name: &Str, id: TopicIdPartition) -> Option<i64> {
        let (Shares { groups, written, served, .. }, workload) =
            (&mut *self.shares.borrow_mut(), self.share_workload(name));
        let (group, log) = (groups.entry(name.clone()).or_default(), self.facts.borrow().offsets.get(&id).copied()?);
        let ((limit, _), untouched) = (self.delivery_limits(group), SharePartition::default());
        let own = group.partitions.get(&id).unwrap_or(&untouched);
        let begins = if workload.is_some_and(|group| group.from == From::Earliest) {
            0
        } else {
            own.delivered(0..i64::MAX).next()?
        };
        let topic = self.topic_name(id.topic)?;
        // Compaction may have removed any record but the last.
        let is_compacted = self.plan.topics.iter().any(|own| own.name == *topic && own.cleanup.compacts());
        let kept = (if is_compacted { log.high_watermark - 1 } else { 0 }).max(begins).max(log.start)..log.end;
        let reads_aborted = workload.is_some_and(|group| group.isolation != Some(Isolation::ReadCommitted));
        let from = served.entry((name.clone(), id)).or_default();
        written.range((id, *from)..=(id, i64::MAX)).find_map(|(_, (batch, at))| {
            *from = if batch.base_offset < log.end { batch.base_offset } else { *from };
            (reads_aborted || !batch.attributes.is_transactional()).then_some(())?;
            (batch.base_offset..batch.next_offset())
                .find(|offset| kept.contains(offset) && own.is_owed((*offset, *at), limit))
        })
    }
}
