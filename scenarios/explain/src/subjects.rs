//! The subjects of violations and the uses of excuses, as the verdict stores them.

use tribunal_common::TopicIdPartition;
use tribunal_model::{ExcuseUse, Identity, Names, Violation};
use tribunal_reports::{ExcuseRecord, SubjectRecord};

/// What a violation is about, in its stored form. `identities` are those of its records, partition, group, producer and process.
pub fn subject_record(violation: &Violation, identities: Vec<Identity>, names: &Names) -> SubjectRecord {
    let property = violation.property.name().to_owned();
    let mut record = SubjectRecord { property, all_offsets: offset_ranges(violation), ..SubjectRecord::default() };
    for identity in identities {
        add_identity(&mut record, identity, names);
    }
    record
}

/// The first and the last offset of each subject of a violation. Single records with consecutive offsets become one range.
fn offset_ranges(violation: &Violation) -> Vec<[i64; 2]> {
    let mut ranges: Vec<[i64; 2]> = Vec::new();
    let mut previous_was_single = false;
    for (_, first, last) in violation.subjects.iter().filter_map(|subject| subject.records) {
        let is_single = first == last;
        match ranges.last_mut() {
            Some([_, end]) if previous_was_single && is_single && first == *end + 1 => *end = last,
            _ => ranges.push([first, last]),
        }
        previous_was_single = is_single;
    }
    ranges
}

/// Fills in the fields of a stored subject that one identity knows.
fn add_identity(record: &mut SubjectRecord, identity: Identity, names: &Names) {
    match identity {
        Identity::Records { partition, leader_epoch, offset, last_offset, .. } => {
            add_partition(record, partition, leader_epoch, names);
            record.offsets = Some([offset, last_offset]);
        }
        Identity::Partition { partition, leader_epoch } => add_partition(record, partition, leader_epoch, names),
        Identity::Group { group, coordinator_epoch, generation } => {
            record.group = Some(group.to_string());
            record.coordinator_epoch = coordinator_epoch;
            record.generation = generation;
        }
        Identity::Producer { transactional_id, producer } => {
            record.transactional_id = Some(transactional_id.to_string());
            (record.producer_id, record.producer_epoch) = producer.unzip();
        }
        Identity::Process { node, restarts } => {
            record.process = Some(names.of_node(node));
            record.restarts = Some(restarts);
        }
    }
}

fn add_partition(record: &mut SubjectRecord, id: TopicIdPartition, leader_epoch: Option<i32>, names: &Names) {
    record.topic = names.of_topic(id).map(str::to_owned);
    record.topic_id = Some(id.topic.to_string());
    record.partition = Some(id.partition);
    record.leader_epoch = leader_epoch;
}

/// The uses of excuses in their stored form.
pub fn excuse_records(uses: Vec<ExcuseUse>) -> Vec<ExcuseRecord> {
    let record = |used: ExcuseUse| ExcuseRecord {
        excuse: used.rule.name().to_owned(),
        property: used.property.name().to_owned(),
        cases: used.cases,
        event: used.event,
    };
    uses.into_iter().map(record).collect()
}
