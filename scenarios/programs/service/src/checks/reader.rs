//! Reads the committed records of topics.

use std::net::SocketAddr;
use std::time::Instant;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_records::Record;
use tribunal_registry::TOPIC as SCHEMAS;
use tribunal_server::{ReplicaView, View};

use super::schemas::Schemas;
use crate::run::handle::Handle;
use crate::visible_batches::visible;

/// The last version of Fetch that has topic names.
const VERSION: i16 = 12;

/// The records of a topic by partition.
pub(super) type Topic = SortedMap<i32, Vec<Record>>;

#[derive(Default)]
pub(super) struct Reader {
    topics: SortedMap<String, Topic>,
    positions: SortedMap<(String, i32), i64>,
    /// The end and the time of each read of a partition.
    reads: SortedMap<(String, i32), Vec<(i64, Instant)>>,
    /// The number of records so far.
    pub(super) records: usize,
    /// The size of their keys and values.
    pub(super) bytes: usize,
    schemas: Option<Schemas>,
    /// The topics that may have values with a schema, with such values as JSON.
    decoded: SortedMap<String, Topic>,
}

impl Reader {
    pub(super) fn new(schemas: Option<Schemas>) -> Reader {
        Reader { schemas, ..Reader::default() }
    }

    /// The records of a topic, as deliveries compare them.
    pub(super) fn topic(&self, name: &str) -> &Topic {
        self.decoded.get(name).unwrap_or_else(|| self.undecoded(name))
    }

    pub(super) fn undecoded(&self, name: &str) -> &Topic {
        static EMPTY: Topic = Topic::new();
        self.topics.get(name).unwrap_or(&EMPTY)
    }

    /// When a record was first seen. `None` for the first read, whose records may be much older.
    pub(super) fn seen_at(&self, topic: &str, (partition, offset): (i32, i64)) -> Option<Instant> {
        let mut pairs = self.reads.get(&(topic.to_owned(), partition))?.windows(2);
        pairs.find(|two| (two[0].0..two[1].0).contains(&offset)).map(|two| two[1].1)
    }

    /// Reads what is new. Returns whether every partition has been read to its log end.
    pub(super) async fn read(
        &mut self,
        cluster: &Handle,
        topics: &SortedSet<&str>,
        views: &[View],
        brokers: &SortedMap<i32, SocketAddr>,
    ) -> bool {
        let mut complete = SortedMap::new();
        for view in views {
            for replica in view.replicas.iter().filter(|replica| topics.contains(replica.topic.as_str())) {
                let at_end =
                    replica.leads && self.fetch(cluster, brokers[&view.broker], replica).await >= Some(replica.end);
                *complete.entry((&replica.topic, replica.partition)).or_insert(false) |= at_end;
            }
        }
        // A schema is registered before its first record is written, so its topic is read last.
        let replicas = views.iter().flat_map(|view| view.replicas.iter().map(move |replica| (view, replica)));
        for (view, replica) in replicas.filter(|(_, replica)| replica.topic == SCHEMAS && replica.leads) {
            if self.schemas.is_some() {
                self.fetch(cluster, brokers[&view.broker], replica).await;
            }
        }
        self.decode();
        !views.is_empty() && complete.into_values().all(|at_end| at_end)
    }

    /// Decodes the new records, and after a new schema all of them.
    fn decode(&mut self) {
        let Some(schemas) = &mut self.schemas else { return };
        for record in self.topics.remove(SCHEMAS).unwrap_or_default().into_values().flatten() {
            schemas.learn(record.value.as_deref().unwrap_or_default());
            self.decoded.clear();
        }
        for (name, topic) in &self.topics {
            if !schemas.may_decode(name) {
                continue;
            }
            for (partition, records) in topic {
                let decoded = self.decoded.entry(name.clone()).or_default().entry(*partition).or_default();
                for record in &records[decoded.len()..] {
                    let json = record.value.as_deref().and_then(|value| schemas.decode(name, value));
                    decoded.push(Record {
                        value: json.map(|json| json.to_string().into()).or(record.value.clone()),
                        ..record.clone()
                    });
                }
            }
        }
    }

    /// Returns the new position.
    async fn fetch(&mut self, cluster: &Handle, leader: SocketAddr, replica: &ReplicaView) -> Option<i64> {
        let (topic, partition) = (&replica.topic, replica.partition);
        let position = self.positions.entry((topic.clone(), partition)).or_default();
        let fetch_offset = replica.start.max(*position);
        if *position < fetch_offset {
            let (name, deleted) = (topic.clone(), *position..fetch_offset);
            let records = cluster.with(move |context, _| context.stored_records(&name, partition, deleted)).await;
            self.records += records.len();
            self.topics.entry(topic.clone()).or_default().entry(partition).or_default().extend(records);
            *position = fetch_offset;
        }
        if fetch_offset >= replica.high_watermark {
            return Some(fetch_offset);
        }
        let partitions =
            vec![FetchPartition { partition, fetch_offset, partition_max_bytes: 8 << 20, ..Default::default() }];
        let topics = vec![FetchTopic { topic: topic.as_str().into(), partitions, ..Default::default() }];
        let fetch = FetchRequest { isolation_level: 1, topics, ..Default::default() };
        let ResponseBody::Fetch(response) = cluster.request(leader, VERSION, fetch.into()).await? else { return None };
        let (batches, next) = visible(response.responses.first()?.partitions.first()?, fetch_offset, true);
        let kept = self.topics.entry(topic.clone()).or_default().entry(partition).or_default();
        let records = batches.iter().flat_map(|batch| batch.decompressed_records()).flatten().map_while(Result::ok);
        for record in records.filter(|record| record.offset >= fetch_offset) {
            self.records += 1;
            self.bytes += record.key.iter().chain(&record.value).map(|bytes| bytes.len()).sum::<usize>();
            kept.push(record);
        }
        if next > *position {
            self.reads.entry((topic.clone(), partition)).or_default().push((next, tribunal_hosts::clock::now()));
        }
        *position = next;
        Some(next)
    }
}
