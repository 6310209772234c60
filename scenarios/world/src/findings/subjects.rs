//! The subjects of violations and the uses of excuses, as the verdict stores them.

use tribunal_model::{ExcuseUse, Identity, Names, Violation};
use tribunal_reports::{ExcuseRecord, SubjectRecord};

pub(crate) fn subject_record(violation: &Violation, identities: Vec<Identity>, names: &Names) -> SubjectRecord {
    let mut record = SubjectRecord { property: violation.property.name().to_owned(), ..SubjectRecord::default() };
    let mut follows_single = false;
    for (_, first, last) in violation.subjects.iter().filter_map(|subject| subject.records) {
        match record.all_offsets.last_mut() {
            Some([_, end]) if follows_single && first == last && first == *end + 1 => *end = last,
            _ => record.all_offsets.push([first, last]),
        }
        follows_single = first == last;
    }
    for identity in identities {
        if let Identity::Records { offset, last_offset, .. } = identity {
            record.offsets = Some([offset, last_offset]);
        }
        match identity {
            Identity::Records { partition: id, leader_epoch, .. }
            | Identity::Partition { partition: id, leader_epoch } => {
                (record.topic, record.topic_id) = (names.of_topic(id).map(str::to_owned), Some(id.topic.to_string()));
                (record.partition, record.leader_epoch) = (Some(id.partition), leader_epoch);
            }
            Identity::Group { group, coordinator_epoch, generation } => {
                record.group = Some(group.to_string());
                (record.coordinator_epoch, record.generation) = (coordinator_epoch, generation);
            }
            Identity::Producer { transactional_id, producer } => {
                record.transactional_id = Some(transactional_id.to_string());
                (record.producer_id, record.producer_epoch) = producer.unzip();
            }
            Identity::Process { node, restarts } => {
                (record.process, record.restarts) = (Some(names.of_node(node)), Some(restarts))
            }
        }
    }
    record
}

pub(crate) fn excuse_records(uses: Vec<ExcuseUse>) -> Vec<ExcuseRecord> {
    Vec::from_iter(uses.into_iter().map(|one| {
        let mut record = ExcuseRecord::default();
        (record.excuse, record.property) = (one.rule.name().to_owned(), one.property.name().to_owned());
        (record.cases, record.event) = (one.cases, one.event);
        record
    }))
}
