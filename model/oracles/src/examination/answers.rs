//! What a broker says about a replica, compared with the replica's batches.

use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::Case;
use tribunal_protocol::messages::describe_log_dirs_request::{DescribableLogDirTopic, DescribeLogDirsRequest};
use tribunal_protocol::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use tribunal_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use tribunal_protocol::{ErrorCode, ResponseBody, Str};

use super::stored::Stored;
use super::{Ask, Finding};

/// The number of batches of a log whose times are looked up.
const LOOKUPS: usize = 4;
/// The timestamp of ListOffsets that asks for the newest record (KIP-734).
pub const MAX_TIMESTAMP: i64 = -3;
/// The timestamps that ask for the ends of a log.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// A replica that is examined.
pub struct Replica {
    pub id: TopicIdPartition,
    pub topic: Str,
    pub dir: String,
    /// From the log start offset to the high watermark.
    pub readable: Range<i64>,
    /// Whether it leads and knows what earlier leaders have committed (KIP-207).
    pub leads: bool,
}

impl Replica {
    pub fn of(own: &tribunal_replica::Partition) -> Replica {
        Replica {
            id: own.id,
            topic: own.topic.clone(),
            dir: own.log.dir().to_owned(),
            readable: own.log.start_offset()..own.high_watermark,
            leads: own.leading().is_some_and(|leading| own.high_watermark >= leading.epoch_start),
        }
    }
}

fn list_offset(replica: &Replica, timestamp: i64, ask: Ask<'_>) -> Option<ListOffsetsPartitionResponse> {
    let wanted = ListOffsetsPartition { partition_index: replica.id.partition, timestamp, ..Default::default() };
    let topics = vec![ListOffsetsTopic { name: replica.topic.clone(), partitions: vec![wanted] }];
    match ask(10, ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }.into()) {
        Some(ResponseBody::ListOffsets(answer)) => answer.topics.into_iter().flat_map(|topic| topic.partitions).next(),
        _ => None,
    }
}

/// From the log start offset to the high watermark, as the broker gives them. `None` unless it leads.
pub fn readable(replica: &Replica, ask: Ask<'_>) -> Option<Range<i64>> {
    let mut offset = |timestamp| Some(list_offset(replica, timestamp, ask).filter(|one| one.error_code == 0)?.offset);
    Some(offset(EARLIEST)?..offset(LATEST)?)
}

/// A leader finds the first readable record from a time on, and the newest one (KIP-79, KIP-734).
pub fn lookups(replica: &Replica, stored: &Stored, ask: Ask<'_>) -> Finding {
    lookups_unless(replica, stored, ask, &|_| false)
}

/// Checks [`lookups`], but accepts a wrong offset for a timestamp that `is_excused`.
pub fn lookups_unless(replica: &Replica, stored: &Stored, ask: Ask<'_>, is_excused: &dyn Fn(i64) -> bool) -> Finding {
    if !replica.leads {
        return Ok(());
    }
    let first = |time: i64, from: i64| {
        let batches =
            stored.batches().filter(|(.., header)| header.max_timestamp >= time && header.last_offset() >= from);
        let mut records = batches.flat_map(|(segment, position, header)| segment.records(position, header));
        records.find(|record| record.timestamp >= time && record.offset >= from).map(|record| record.offset)
    };
    let times: Vec<i64> = stored.batches().map(|(.., header)| header.max_timestamp.max(0)).collect();
    let some = times.iter().rev().step_by(times.len().div_ceil(LOOKUPS).max(1));
    let by_time = some.flat_map(|&time| [time, time.saturating_add(1)]).chain([0]);
    let start = replica.readable.start;
    let left = stored.batches().filter(|(.., header)| header.records_count > 0 && header.last_offset() >= start);
    let greatest = left.filter_map(|(segment, position, header)| match header.base_offset >= start {
        true => Some(header.max_timestamp),
        false => segment.records(position, header).filter(|one| one.offset >= start).map(|one| one.timestamp).max(),
    });
    let newest = greatest.max().and_then(|time| first(time.max(0), start));
    // KIP-734 defines no response for a log without timestamps.
    let newest = (stored.greatest_timestamp(|_| true) >= Some(0)).then_some((MAX_TIMESTAMP, newest));
    for (timestamp, right) in by_time.map(|time| (time, first(time, start))).chain(newest) {
        let right = right.filter(|offset| replica.readable.contains(offset)).unwrap_or(-1);
        let said = match list_offset(replica, timestamp, ask) {
            Some(answer) if answer.error_code != 0 => ErrorCode::from_code(answer.error_code).name().to_owned(),
            Some(answer) if answer.offset == right || is_excused(timestamp) => continue,
            Some(answer) => format!("offset {}", answer.offset),
            None => "nothing".to_owned(),
        };
        let asked =
            if timestamp == MAX_TIMESTAMP { "MAX_TIMESTAMP".to_owned() } else { format!("timestamp {timestamp}") };
        return Err(format!("answers ListOffsets for {asked} with {said}, and its log says offset {right}"));
    }
    Ok(())
}

/// A lookup as a case for the excuse `hidden-timestamp`. The records outside `readable` may hide others.
pub fn lookup_case(replica: &Replica, stored: &Stored, readable: &Range<i64>, asked: i64) -> Case<'static> {
    let timestamp = stored.greatest_timestamp(|_| asked == MAX_TIMESTAMP).unwrap_or(asked);
    // Only the first segment that reaches the time is searched.
    let searched = stored.batches().find(|(.., header)| header.max_timestamp >= timestamp).map(|(segment, ..)| segment);
    let unreadable = searched.and_then(|segment| {
        let batches = segment.batches.iter().filter(|(_, header)| header.max_timestamp >= timestamp);
        let mut found = batches.flat_map(|(position, header)| {
            let emptied = (header.records_count == 0).then_some((header.max_timestamp, false));
            let records = segment.records(*position, header).filter(move |one| one.timestamp >= timestamp);
            records.map(|one| (one.timestamp, readable.contains(&one.offset))).chain(emptied)
        });
        // A search for a time goes on to the end of the segment, and one for the greatest timestamp takes the first record.
        let (first, _) = found.next().filter(|(_, is_readable)| !is_readable)?;
        (asked == MAX_TIMESTAMP || !found.any(|(_, is_readable)| is_readable)).then_some(first)
    });
    Case::Lookup { partition: replica.id, timestamp, unreadable }
}

/// A replica knows the last batch of each producer (KIP-664). Only those that have written since `recent` cannot have expired.
pub fn producers(replica: &Replica, stored: &Stored, recent: Option<i64>, ask: Ask<'_>) -> Finding {
    let topics = vec![TopicRequest { name: replica.topic.clone(), partition_indexes: vec![replica.id.partition] }];
    let answer = match ask(0, DescribeProducersRequest { topics }.into()) {
        Some(ResponseBody::DescribeProducers(answer)) => {
            answer.topics.into_iter().flat_map(|topic| topic.partitions).next()
        }
        _ => None,
    };
    let known = answer.ok_or("does not answer DescribeProducers")?.active_producers;
    let mut last = SortedMap::new();
    for (.., header) in stored.batches().filter(|(.., header)| header.producer_id >= 0) {
        last.insert(header.producer_id, header);
    }
    for (id, batch) in last.into_iter().filter(|(_, batch)| batch.base_offset >= replica.readable.start) {
        let offset = batch.base_offset;
        let Some(known) = known.iter().find(|known| known.producer_id == id) else {
            match recent.is_some_and(|recent| batch.max_timestamp >= recent) {
                true => return Err(format!("does not know producer {id}, whose last batch is at offset {offset}")),
                false => continue,
            }
        };
        let is_marker = batch.attributes.is_control();
        let sequence = if is_marker { known.last_sequence } else { batch.last_sequence() };
        let right = (i32::from(batch.producer_epoch), sequence, batch.attributes.is_transactional() && !is_marker);
        let said = (known.producer_epoch, known.last_sequence, known.current_txn_start_offset >= 0);
        if said != right {
            let [said, right] = [said, right].map(|(epoch, sequence, open)| {
                format!("epoch {epoch}, sequence {sequence} and {} open transaction", if open { "an" } else { "no" })
            });
            return Err(format!(
                "describes producer {id} with {said}; its last batch, at offset {offset}, means {right}"
            ));
        }
    }
    Ok(())
}

/// The size of a replica is that of its segments, and only a replica that moves between folders lags (KIP-113).
pub fn size(replica: &Replica, stored: &Stored, ask: Ask<'_>) -> Finding {
    let topic = DescribableLogDirTopic { topic: replica.topic.clone(), partitions: vec![replica.id.partition] };
    let answer = match ask(4, DescribeLogDirsRequest { topics: Some(vec![topic]) }.into()) {
        Some(ResponseBody::DescribeLogDirs(answer)) => {
            answer.results.into_iter().flat_map(|dir| dir.topics).flat_map(|topic| topic.partitions).next()
        }
        _ => None,
    };
    let answer = answer.ok_or("leaves it out of DescribeLogDirs")?;
    let right: i64 = stored.0.iter().map(|segment| segment.contents.size as i64).sum();
    match (answer.partition_size, answer.offset_lag) {
        (size, 0) if size == right => Ok(()),
        (size, lag) => {
            Err(format!("describes it with {size} bytes and a lag of {lag}, and its segments have {right} bytes"))
        }
    }
}
