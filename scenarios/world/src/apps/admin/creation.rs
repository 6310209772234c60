//! The requests that create topics. As in Kafka, one request may write 10,000 metadata records.

use std::collections::VecDeque;

use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody};

use super::{AdminInput, CREATE_TOPICS_VERSION, partitions_of};

const MAX_RECORDS: usize = 10_000;

/// The requests that create these topics, in their order. A topic that is too large for one gets the rest of its partitions
/// afterwards, on brokers that the controller chooses.
pub(super) fn requests(topics: &[CreatableTopic]) -> VecDeque<(i16, RequestBody)> {
    let (mut batches, mut room, mut growths) = (vec![Vec::new()], MAX_RECORDS, Vec::new());
    for topic in topics {
        let (mut topic, wanted, others) = (topic.clone(), partitions_of(topic), 1 + topic.configs.len());
        let first = wanted.min(MAX_RECORDS - others);
        if first < wanted {
            topic.num_partitions = topic.num_partitions.min(first as i32);
            topic.assignments.truncate(first);
            growths.push(AdminInput::AddPartitions { topic: topic.name.clone(), count: wanted as i32 }.request());
        }
        if first + others > room {
            batches.push(Vec::new());
            room = MAX_RECORDS;
        }
        room -= first + others;
        batches.last_mut().expect("there is a first one").push(topic);
    }
    let request = |topics| CreateTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    batches.into_iter().map(|topics| (CREATE_TOPICS_VERSION, request(topics).into())).chain(growths).collect()
}

/// Whether this answers that such a request was performed, now or by an earlier attempt.
pub(super) fn is_done(answer: &ResponseBody) -> bool {
    let fine = |code: i16, again: ErrorCode| code == 0 || code == again.code();
    match answer {
        ResponseBody::CreateTopics(all) => {
            all.topics.iter().all(|one| fine(one.error_code, ErrorCode::TopicAlreadyExists))
        }
        ResponseBody::CreatePartitions(all) => {
            all.results.iter().all(|one| fine(one.error_code, ErrorCode::InvalidPartitions))
        }
        ResponseBody::AlterPartitionReassignments(all) => {
            let mut partitions = all.responses.iter().flat_map(|topic| &topic.partitions);
            all.error_code == 0 && partitions.all(|one| one.error_code == 0)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_request_writes_more_records_than_the_controller_allows() {
        let topic = |num_partitions| CreatableTopic { num_partitions, ..CreatableTopic::default() };
        let counts = |(_, request): (i16, RequestBody)| match request {
            RequestBody::CreateTopics(request) => request.topics.iter().map(|topic| topic.num_partitions).collect(),
            RequestBody::CreatePartitions(request) => vec![request.topics[0].count],
            other => panic!("{other:?}"),
        };
        let asked: Vec<Vec<i32>> = requests(&[3, 6_000, 6_000, 10_000].map(topic)).into_iter().map(counts).collect();
        assert_eq!(asked, [vec![3, 6_000], vec![6_000], vec![9_999], vec![10_000]]);
    }
}
