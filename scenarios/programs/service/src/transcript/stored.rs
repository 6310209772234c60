//! Keeps what brokers have acknowledged for a delivery's topics. Retention or DeleteRecords may remove it before the check reads it.

use std::ops::Range;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str, Uuid};
use tribunal_records::{Batch, Record};

/// A topic's id and one of its partitions.
type Partition = (Uuid, i32);
/// A partition and a base offset.
type Place = (Partition, i64);

/// A request without a response.
enum Pending {
    Produce(Vec<(Partition, Batch)>),
    End { producer: (i64, i16), commits: bool },
}

#[derive(Default)]
pub(crate) struct Stored {
    names: SortedSet<String>,
    ids: SortedMap<String, Uuid>,
    /// By the request's place in the log.
    pending: SortedMap<usize, Pending>,
    /// A transaction's batches enter when it commits.
    batches: SortedMap<Place, Batch>,
    /// By producer id and epoch.
    uncommitted: SortedMap<(i64, i16), Vec<(Place, Batch)>>,
}

impl Stored {
    pub(super) fn of(names: SortedSet<String>) -> Stored {
        Stored { names, ..Stored::default() }
    }

    pub(super) fn learn_ids(&mut self, topics: &SortedMap<String, Uuid>) {
        self.ids.extend(self.names.iter().filter_map(|name| Some((name.clone(), *topics.get(name)?))));
    }

    fn id(&self, name: &Str, id: Uuid) -> Option<Uuid> {
        self.ids.iter().find(|(own, known)| **known == id || own.as_str() == name.as_str()).map(|(_, id)| *id)
    }

    pub(super) fn is_wanted(&self) -> bool {
        !self.names.is_empty()
    }

    /// Takes a request of the log, or its response.
    pub(super) fn see(&mut self, place: usize, message: &Message) {
        match message {
            Message::Request { body, .. } => self.pending.extend(self.pending_of(body).map(|own| (place, own))),
            Message::Response { body, .. } => {
                self.pending.remove(&place).into_iter().for_each(|own| self.answer(own, body))
            }
        }
    }

    pub(super) fn see_exchange(&mut self, request: &RequestBody, response: &ResponseBody) {
        self.pending_of(request).into_iter().for_each(|own| self.answer(own, response));
    }

    fn pending_of(&self, request: &RequestBody) -> Option<Pending> {
        match request {
            RequestBody::Produce(request) if request.acks != 0 => {
                let mut all = Vec::new();
                for topic in &request.topic_data {
                    let Some(id) = self.id(&topic.name, topic.topic_id) else { continue };
                    let batches = topic.partition_data.iter();
                    all.extend(
                        batches.filter_map(|one| Some(((id, one.index), Batch::validated(one.records.clone()?).ok()?))),
                    );
                }
                (!all.is_empty()).then_some(Pending::Produce(all))
            }
            RequestBody::EndTxn(end) => {
                Some(Pending::End { producer: (end.producer_id, end.producer_epoch), commits: end.committed })
            }
            _ => None,
        }
    }

    fn answer(&mut self, request: Pending, response: &ResponseBody) {
        match (request, response) {
            (Pending::Produce(sent), ResponseBody::Produce(response)) => {
                for topic in &response.responses {
                    let id = self.id(&topic.name, topic.topic_id);
                    for one in
                        topic.partition_responses.iter().filter(|one| one.error_code == 0 && one.base_offset >= 0)
                    {
                        let own = sent.iter().find(|(own, _)| (Some(own.0), own.1) == (id, one.index));
                        let Some((partition, batch)) = own.cloned() else { continue };
                        let (place, header) = ((partition, one.base_offset), batch.header);
                        match header.attributes.is_transactional() {
                            true => self
                                .uncommitted
                                .entry((header.producer_id, header.producer_epoch))
                                .or_default()
                                .push((place, batch)),
                            false => _ = self.batches.insert(place, batch),
                        }
                    }
                }
            }
            (Pending::End { producer, commits }, ResponseBody::EndTxn(response)) if response.error_code == 0 => {
                self.batches.extend(self.uncommitted.remove(&producer).into_iter().flatten().filter(|_| commits));
            }
            _ => {}
        }
    }

    /// The acknowledged and committed records at these offsets.
    pub(crate) fn records(&self, topic: &str, partition: i32, offsets: Range<i64>) -> Vec<Record> {
        let Some(partition) = self.ids.get(topic).map(|id| (*id, partition)) else { return Vec::new() };
        // A later write at the same offset follows a truncation, and replaces the earlier one.
        let mut all = SortedMap::new();
        for ((_, base), batch) in self.batches.range((partition, 0)..(partition, offsets.end)) {
            for record in batch.decompressed_records().into_iter().flatten().map_while(Result::ok) {
                let offset = base + record.offset - batch.header.base_offset;
                all.extend(offsets.contains(&offset).then_some((offset, Record { offset, ..record })));
            }
        }
        all.into_values().collect()
    }
}
