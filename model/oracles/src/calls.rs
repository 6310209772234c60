//! Compares what applications have handed to their clients with what comes out: records, seeks and commits.

mod auto_commits;
mod call;
#[cfg(test)]
mod tests;

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, Span, Time, prefetch};
use tribunal_model::{Names, Property, Subject, Violation};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Uuid};

pub use self::auto_commits::AutoCommitCall;
use self::auto_commits::AutoCommits;
pub use self::call::{ClientCall, Content};

/// The comparison of records begins anew after this many, which bounds the memory of a long run.
const MOST_RECORDS: usize = 100_000;

struct Topic {
    log_append_time: bool,
    compacts: bool,
}

/// The checks of the calls of all applications of a run.
#[derive(Default)]
pub struct CallChecks {
    topics: IndexedMap<String, Topic>,
    /// Kafka acknowledges a duplicate batch with its greatest timestamp. So a delivery's timestamp counts only in partitions that
    /// have had none, which real brokers do not tell.
    had_duplicates: SortedSet<TopicIdPartition>,
    /// Whether brokers or clients are real ones.
    pub has_libraries: bool,
    deleted: SortedSet<Uuid>,
    /// By node.
    clients: Vec<Client>,
    /// Each record as it was sent, or as it was first polled.
    records: IndexedMap<TopicIdPartition, SortedMap<i64, (NodeId, Content)>>,
    record_count: usize,
    /// The first violation of each property in each partition.
    found: Vec<Violation>,
}

/// What is known of one client.
#[derive(Default)]
pub struct Client {
    /// The sends without an outcome.
    pub pending: SortedMap<u64, (Option<i32>, Content)>,
    /// The partitions that it has read.
    pub reads: IndexedMap<TopicIdPartition, Reading>,
    /// When a coordinator last accepted its heartbeat.
    pub last_heartbeat: Option<Time>,
    /// The offsets of its last OffsetCommit, and whether it has sent that in the present step.
    commit: Vec<(TopicIdPartition, i64)>,
    is_commit_new: bool,
    is_heartbeat_new: bool,
    auto_commits: AutoCommits,
}

impl Client {
    /// Whether it has read any partition of a topic.
    fn has_read(&self, topic: Uuid) -> bool {
        let first = self.reads.range(TopicIdPartition { topic, partition: i32::MIN }..).next();
        first.is_some_and(|(id, _)| id.topic == topic)
    }
}

/// One partition of a consumer.
#[derive(Clone, Copy, Default)]
pub struct Reading {
    /// The offset after the last record that the application has got, or that of its seek.
    pub next: Option<i64>,
    /// The position of a driven library.
    pub position: Option<i64>,
    /// Whether the library has ever reported a position as out of range or truncated.
    pub was_reset: bool,
    awaits_seek: bool,
    highest_next: i64,
    /// The highest offset that it has tried to commit since its position was set, and the last one that was stored.
    requested: i64,
    stored: Option<i64>,
}

type Wrong = (Property, TopicIdPartition, i64, String);

impl CallChecks {
    /// Adds a topic, with whether brokers set its timestamps and whether they compact it.
    pub fn add_topic(&mut self, name: &str, log_append_time: bool, compacts: bool) {
        self.topics.entry(name.to_owned()).or_insert(Topic { log_append_time, compacts });
    }

    /// [Prefetches](prefetch) the newest record of a partition, with which a call is likely to be compared.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        if let Some(newest) = self.records.get(&id).and_then(|records| records.values().next_back()) {
            prefetch(newest);
        }
    }

    /// The client of a node.
    pub fn client(&self, node: NodeId) -> Option<&Client> {
        self.clients.get(node.index())
    }

    fn client_mut(&mut self, node: NodeId) -> &mut Client {
        if self.clients.len() <= node.index() {
            self.clients.resize_with(node.index() + 1, Client::default);
        }
        &mut self.clients[node.index()]
    }

    fn reading(&mut self, node: NodeId, partition: TopicIdPartition) -> &mut Reading {
        self.client_mut(node).reads.entry(partition).or_default()
    }

    /// The process of a node has ended.
    pub fn on_stop(&mut self, node: NodeId) {
        self.clients.get_mut(node.index()).map(std::mem::take);
    }

    /// The history checks whether the library was right to set a position.
    #[inline]
    pub fn observe(&mut self, node: NodeId, obs: &Obs) {
        match *obs {
            Obs::DuplicateBatch { partition, .. } => _ = self.had_duplicates.insert(partition),
            Obs::TopicRemoved { topic, .. } => _ = self.deleted.insert(topic),
            Obs::Client(ClientObs::Assigned { partition, .. }) => {
                // While brokers disagree about a recreated topic, a client begins anew whenever the topic's id changes.
                let has_read = |topic: &Uuid| self.client(node).is_some_and(|client| client.has_read(*topic));
                let may_begin_anew = self.deleted.iter().any(has_read);
                let reading = self.reading(node, partition);
                (reading.requested, reading.awaits_seek) = (0, reading.awaits_seek && !may_begin_anew);
            }
            Obs::Client(ClientObs::CommitAbandoned { .. }) => self.client_mut(node).auto_commits.disturb(),
            Obs::Client(ClientObs::Reset { partition, .. }) => {
                let reading = self.reading(node, partition);
                (reading.was_reset, reading.awaits_seek, reading.requested) = (true, false, 0);
            }
            _ => {}
        }
    }

    /// Notes a request that a member sends, or a response that it gets.
    pub fn message(&mut self, at: Time, node: NodeId, message: &Message, names: &Names) {
        let client = self.client_mut(node);
        match message {
            Message::Request { body: RequestBody::OffsetCommit(request), .. } => {
                client.is_commit_new = true;
                client.auto_commits.is_in_flight = true;
                client.commit.clear();
                for (topic, all) in
                    request.topics.iter().filter_map(|one| Some((names.id_of(&one.name)?, &one.partitions)))
                {
                    let offsets = all
                        .iter()
                        .map(|one| (TopicIdPartition { topic, partition: one.partition_index }, one.committed_offset));
                    client.commit.extend(offsets);
                }
            }
            Message::Response { body, .. } if crate::error_of(body).is_none() => match body {
                ResponseBody::OffsetCommit(_) => {
                    client.auto_commits.is_in_flight = false;
                    for (partition, offset) in client.commit.drain(..) {
                        client.reads.entry(partition).or_default().stored = Some(offset);
                    }
                }
                ResponseBody::ConsumerGroupHeartbeat(_) | ResponseBody::Heartbeat(_) | ResponseBody::SyncGroup(_) => {
                    (client.last_heartbeat, client.is_heartbeat_new) = (Some(at), true);
                }
                _ => {}
            },
            Message::Response { body: ResponseBody::OffsetCommit(_), .. } => client.auto_commits.disturb(),
            _ => {}
        }
    }

    /// Checks the calls of one step.
    pub fn step(&mut self, at: Time, node: NodeId, calls: &[ClientCall], names: &Names) {
        for call in calls {
            if let Some(wrong) = self.check(at, node, *call, names) {
                self.report(at, node, wrong, names);
            }
        }
        // Only now, because a commit may cover the records of its own step.
        let client = self.client_mut(node);
        if std::mem::take(&mut client.is_commit_new) {
            for &(partition, offset) in &client.commit {
                let requested = &mut client.reads.entry(partition).or_default().requested;
                *requested = offset.max(*requested);
            }
        }
    }

    /// Checks one step of a member with automatic commits. Without `interval`, their timing is not checked.
    pub fn auto_commits(
        &mut self,
        (at, node): (Time, NodeId),
        calls: &[AutoCommitCall],
        interval: Option<Span>,
        names: &Names,
    ) {
        if calls.is_empty() && interval.is_none() {
            return;
        }
        let Client { reads, auto_commits, is_heartbeat_new, .. } = self.client_mut(node);
        let stored = &|id| reads.get(&id)?.stored;
        let mut found = Vec::from_iter(calls.iter().filter_map(|call| auto_commits.call(*call, stored).err()));
        if let Some(interval) = interval.filter(|_| std::mem::take(is_heartbeat_new)) {
            found.extend(auto_commits.heartbeat(at, interval, stored).err());
        }
        // A commit names its topic, so it may count for the next topic of that name.
        found.retain(|(id, ..)| {
            !self.deleted.contains(&id.topic)
                && names.of_topic(*id).and_then(|name| names.id_of(name)) == Some(id.topic)
        });
        for (partition, offset, what) in found {
            self.report(at, node, (Property::CommittedOffsetsKept, partition, offset, what), names);
        }
    }

    #[cold]
    fn report(&mut self, at: Time, node: NodeId, (property, partition, offset, what): Wrong, names: &Names) {
        if !self.found.iter().any(|known| (known.property, known.partition) == (property, Some(partition))) {
            let detail = format!("{}: {} {what}", names.of_partition(partition), names.of_node(node));
            let subjects = vec![Subject::between(partition, offset, offset)];
            let (partition, node) = (Some(partition), Some(node));
            self.found.push(Violation { property, partition, at, node, detail, cause: Vec::new(), subjects });
        }
    }

    fn check(&mut self, at: Time, node: NodeId, call: ClientCall, names: &Names) -> Option<Wrong> {
        match call {
            ClientCall::Opened => self.on_stop(node),
            ClientCall::Sent { id, partition, content } => {
                _ = self.client_mut(node).pending.insert(id, (partition, content))
            }
            ClientCall::Delivered { id, place, timestamp } => {
                let ((asked, mut content), (partition, offset)) = (self.client_mut(node).pending.remove(&id)?, place?);
                if let Some(asked) = asked.filter(|asked| *asked != partition.partition) {
                    return Some((
                        Property::InconsistentOffsets,
                        partition,
                        offset,
                        format!("sent the record at offset {offset} to partition {asked}"),
                    ));
                }
                let given = content
                    .timestamp
                    .filter(|_| self.topic(partition, names).is_some_and(|topic| !topic.log_append_time));
                content.timestamp =
                    given.or(timestamp.filter(|_| !self.has_libraries && !self.had_duplicates.contains(&partition)));
                return (offset >= 0).then(|| self.compare(node, "sent", (partition, offset), content, names))?;
            }
            ClientCall::Polled { partition, offset, content } => {
                let changed = self.compare(node, "got", (partition, offset), content, names);
                return self.polled(node, partition, offset, names).or(changed);
            }
            // A seek names its topic, and the client may already know the next topic of that name.
            ClientCall::Seek { partition, .. } if self.deleted.contains(&partition.topic) => {
                let reads = self.client_mut(node).reads.iter_mut();
                for (_, reading) in reads.filter(|(id, _)| id.partition == partition.partition) {
                    (reading.was_reset, reading.awaits_seek) = (true, false);
                }
            }
            ClientCall::Seek { partition, offset } => {
                let reading = self.reading(node, partition);
                (reading.next, reading.position, reading.awaits_seek) = (Some(offset), None, true);
            }
            ClientCall::Committed { partition, offset } => {
                let reading = self.reading(node, partition);
                let instead = match reading.stored {
                    _ if reading.was_reset || reading.stored >= Some(offset) => return None,
                    Some(stored) => format!("the coordinator has acknowledged offset {stored}"),
                    None => "no coordinator has acknowledged it".to_owned(),
                };
                return Some((
                    Property::CommittedOffsetsKept,
                    partition,
                    offset,
                    format!("is told that offset {offset} is committed, but {instead}"),
                ));
            }
            ClientCall::Position { partition, offset } => self.reading(node, partition).position = Some(offset),
            ClientCall::Heartbeat => self.client_mut(node).last_heartbeat = Some(at),
        }
        None
    }

    fn polled(&mut self, node: NodeId, partition: TopicIdPartition, offset: i64, names: &Names) -> Option<Wrong> {
        let reading = self.reading(node, partition);
        let before = *reading;
        (reading.next, reading.awaits_seek, reading.highest_next) =
            (Some(offset + 1), false, before.highest_next.max(offset + 1));
        if let Some(target) = before.next.filter(|target| before.awaits_seek && *target != offset) {
            let property = if offset < target { Property::NonmonotonicPoll } else { Property::PollSkip };
            let may_be_gone = offset > target && self.topic(partition, names).is_some_and(|topic| topic.compacts);
            return (!may_be_gone)
                .then(|| (property, partition, target, format!("seeks to offset {target} and then gets {offset}")));
        }
        (!before.was_reset && (before.highest_next..before.requested).contains(&offset)).then(|| {
            let what = format!("commits offset {} before its application gets offset {offset}", before.requested);
            (Property::CommittedOffsetsKept, partition, offset, what)
        })
    }

    fn compare(
        &mut self,
        node: NodeId,
        verb: &str,
        (partition, offset): (TopicIdPartition, i64),
        own: Content,
        names: &Names,
    ) -> Option<Wrong> {
        if self.record_count == MOST_RECORDS {
            self.records.values_mut().for_each(SortedMap::clear);
            self.record_count = 0;
        }
        let (other, known) = self.records.entry(partition).or_default().entry(offset).or_insert_with(|| {
            self.record_count += 1;
            (node, own)
        });
        (known.headers, known.timestamp) = (known.headers.or(own.headers), known.timestamp.or(own.timestamp));
        let part = match own.timestamp.zip(known.timestamp) {
            _ if own.value != known.value => "another value".to_owned(),
            _ if own.key != known.key => "another key".to_owned(),
            _ if own.headers.is_some() && own.headers != known.headers => "other headers".to_owned(),
            Some((own, known)) if own != known => format!("another timestamp ({own}, not {known})"),
            _ => return None,
        };
        let what = format!("{verb} the record at offset {offset} with {part} than {}", names.of_node(*other));
        Some((Property::InconsistentOffsets, partition, offset, what))
    }

    fn topic(&self, partition: TopicIdPartition, names: &Names) -> Option<&Topic> {
        self.topics.get(names.of_topic(partition)?)
    }

    /// Adds the violations that other checks have not found, since those know more of the causes.
    pub fn finish(&mut self, others: &mut Vec<Violation>) {
        self.found.retain(|own| {
            !others.iter().any(|known| (known.property, known.partition) == (own.property, own.partition))
        });
        others.append(&mut self.found);
    }
}
