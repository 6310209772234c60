//! A consumer that seeks anywhere in any topic, with every limit, and with or without a session.

use tribunal_contract::SortedMap;
use tribunal_protocol::messages::{fetch_request::*, list_offsets_request::*};
use tribunal_protocol::{ResponseBody, Str, Uuid};
use tribunal_records::BatchHeaders;

use super::{Actor, Call, Known, To};

#[derive(Default)]
pub(super) struct Reader {
    /// The partition whose leader it fetches from.
    home: Option<(Str, i32)>,
    isolation_level: i8,
    session: (i32, i32),
    /// For each partition: the position, and the position that the session has.
    positions: SortedMap<(Uuid, i32), (i64, Option<i64>)>,
}

impl Actor for Reader {
    fn ask(&mut self, known: &mut Known) -> Call {
        let all = Vec::from_iter(
            known
                .topics
                .iter()
                .flat_map(|(name, topic)| topic.partitions.iter().map(|one| (name.clone(), one.partition_index))),
        );
        let (name, partition) = if all.is_empty() || known.percent(70) { known.partition() } else { known.pick(&all) };
        if self.home.is_none() || known.percent(3) {
            *self = Reader {
                home: Some((name.clone(), partition)),
                isolation_level: known.pick(&[0, 1, 1]),
                session: (0, known.pick(&[0, 0, -1])),
                positions: SortedMap::new(),
            };
        }
        if known.percent(10) {
            let timestamp = known.pick(&[-1, -1, -2, -3, 0, known.now_ms - 500, known.now_ms - 20]);
            let topics = vec![ListOffsetsTopic {
                name: name.clone(),
                partitions: vec![ListOffsetsPartition { partition_index: partition, timestamp, ..Default::default() }],
            }];
            return (
                To::Leader(name, partition),
                8,
                ListOffsetsRequest {
                    replica_id: -1,
                    isolation_level: self.isolation_level,
                    topics,
                    ..Default::default()
                }
                .into(),
            );
        }
        let (key, mut forgotten_topics_data) = ((known.id(&name), partition), Vec::new());
        match known.below(10) {
            0 if self.session.1 > 0 && self.positions.remove(&key).is_some() => forgotten_topics_data
                .push(ForgottenTopic { topic_id: key.0, partitions: vec![partition], ..Default::default() }),
            1..4 => {
                let (position, _) = self.positions.entry(key).or_default();
                *position = known.below(*position as usize + 3) as i64;
            }
            _ => {}
        }
        let changed =
            self.positions.iter_mut().filter(|(_, (position, sent))| self.session.1 <= 0 || *sent != Some(*position));
        let topics = changed
            .map(|(&(topic_id, partition), (position, sent))| {
                let current_leader_epoch = if known.errs() { known.pick(&[0, 1, 2]) } else { -1 };
                let one = FetchPartition {
                    partition,
                    fetch_offset: *sent.insert(*position),
                    current_leader_epoch,
                    partition_max_bytes: known.pick(&[1, 300, 2_000, 20_000]),
                    ..Default::default()
                };
                FetchTopic { topic_id, partitions: vec![one], ..Default::default() }
            })
            .collect();
        let (session_id, session_epoch) =
            if self.session.1 > 2 { (self.session.0, self.session.1 + i32::from(known.off())) } else { self.session };
        let (max_wait_ms, min_bytes, max_bytes) =
            (known.pick(&[0, 30, 250]), known.pick(&[1, 1, 1, 500]), known.pick(&[200, 1_000, 1 << 20]));
        let to = self.home.clone().map_or(To::Any, |(name, partition)| To::Leader(name, partition));
        (
            to,
            known.pick(&[13, 16]),
            FetchRequest {
                max_wait_ms,
                min_bytes,
                max_bytes,
                isolation_level: self.isolation_level,
                session_id,
                session_epoch,
                topics,
                forgotten_topics_data,
                ..Default::default()
            }
            .into(),
        )
    }

    fn hear(&mut self, _: &mut Known, response: &ResponseBody) {
        let ResponseBody::Fetch(response) = response else { return };
        if self.session.1 >= 0 {
            self.session = if response.error_code != 0 || response.session_id == 0 {
                (0, 0)
            } else {
                (response.session_id, self.session.1 + 1)
            };
        }
        for topic in &response.responses {
            for data in &topic.partitions {
                let (key, last) = (
                    (topic.topic_id, data.partition_index),
                    BatchHeaders::new(data.records.as_deref().unwrap_or_default()).map_while(Result::ok).last(),
                );
                self.positions
                    .entry(key)
                    .and_modify(|(position, _)| *position = last.map_or(*position, |(_, header)| header.next_offset()));
                // A partition with an error would keep every fetch from waiting.
                if data.error_code != 0 && self.positions.remove(&key).is_some() {
                    self.session.1 = self.session.1.min(0);
                }
            }
        }
    }
}
