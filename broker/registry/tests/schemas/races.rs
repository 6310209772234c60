//! Registries that write at the same time, and the records that compaction leaves of it.

use serde_json::json;
use tribunal_registry::json::Json;
use tribunal_registry::record::{Change, Reference, SchemaValue};
use tribunal_registry::state::{Basis, Place, State, Which};
use tribunal_registry::{Answer, Written};

/// A version with this id. Its schema has one field.
fn schema(subject: &str, version: i32, id: i32, field: &str) -> Change {
    let schema = format!(r#"{{"type":"record","name":"E","fields":[{{"name":"{field}","type":"int","default":0}}]}}"#);
    let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1 }).to_string();
    let value =
        json!({ "subject": subject, "version": version, "id": id, "schema": schema, "deleted": false }).to_string();
    Change::decode(Some(key.as_bytes()), Some(value.as_bytes())).unwrap()
}

/// The versions of every subject: version, id, schema.
fn versions(state: &State) -> Vec<(String, i32, i32, String)> {
    let all = state.entries(None, Which::All);
    all.map(|entry| (entry.value.subject.clone(), entry.value.version, entry.value.id, entry.value.schema.to_string()))
        .collect()
}

/// The topic after a race for version 2 of `events`. The third record came too late, so the second one counts, and `drafts` has
/// the same schema. Compaction removes the second record, because the third one has its key.
fn race() -> Vec<(i64, Basis, Change)> {
    vec![
        (0, Basis::Read(0), schema("events", 1, 1, "a")),
        (1, Basis::Read(1), schema("events", 2, 2, "b")),
        (2, Basis::Read(1), schema("events", 2, 2, "c")),
        (3, Basis::Read(3), schema("drafts", 1, 2, "b")),
        (4, Basis::Repair(4), schema("events", 2, 2, "b")),
    ]
}

fn read(records: Vec<(i64, Basis, Change)>) -> State {
    let mut state = State::default();
    for (offset, basis, change) in records {
        // The fold leaves records out.
        let _ = state.apply(change, Place { offset, timestamp: offset, basis });
    }
    state
}

#[test]
fn the_first_record_of_a_race_counts_until_all_is_repaired() {
    let mut records = race();
    let repair = records.pop().unwrap();
    let mut state = read(records);
    assert!(state.needs_repairs(), "compaction would keep the late record");
    assert_eq!(state.repairs(), std::slice::from_ref(&repair.2));
    state.apply(repair.2, Place { offset: 4, timestamp: 4, basis: repair.1 }).unwrap();
    assert!(!state.needs_repairs());
}

#[test]
fn a_deletion_that_knew_fewer_versions_brings_none_back() {
    let delete = |last: i32| {
        let key = json!({ "keytype": "DELETE_SUBJECT", "subject": "events", "magic": 0 }).to_string();
        let value = json!({ "subject": "events", "version": last }).to_string();
        Change::decode(Some(key.as_bytes()), Some(value.as_bytes())).unwrap()
    };
    let mut records = vec![
        (0, Basis::Read(0), schema("events", 1, 1, "a")),
        (1, Basis::Read(1), schema("events", 2, 2, "b")),
        (2, Basis::Read(2), delete(2)),
        (3, Basis::Read(1), delete(1)),
    ];
    let all = read(records.clone());
    let live = |state: &State| state.entries(None, Which::Live).count();
    assert_eq!(live(&all), 0);
    let repairs = all.repairs();
    assert_eq!(repairs.len(), 1, "compaction would keep the second deletion only");
    records.remove(2);
    assert_eq!(live(&read(records.clone())), 1);
    records.extend(repairs.into_iter().map(|repair| (4, Basis::Repair(4), repair)));
    let compacted = read(records);
    assert_eq!((live(&compacted), compacted.needs_repairs()), (0, false));
}

#[test]
fn a_registry_that_reads_the_compacted_topic_has_what_the_others_have() {
    let all = read(race());
    let compacted = read(race().into_iter().filter(|(offset, ..)| *offset != 1).collect());
    assert_eq!(versions(&compacted), versions(&all));
    assert_eq!(versions(&all).len(), 3);
    assert!(!compacted.needs_repairs(), "it would write what nobody else has: {:?}", compacted.repairs());
}

#[test]
fn a_repair_that_has_missed_a_loser_is_written_again() {
    let mut records = vec![
        (0, Basis::Read(0), schema("events", 1, 1, "a")),
        (1, Basis::Read(0), schema("events", 1, 1, "b")),
        (2, Basis::Read(0), schema("events", 1, 1, "c")),
        (3, Basis::Repair(2), schema("events", 1, 1, "a")),
    ];
    let all = read(records.clone());
    assert_eq!(all.repairs(), [schema("events", 1, 1, "a")]);
    records.push((4, Basis::Repair(4), schema("events", 1, 1, "a")));
    for compacted in 0..records.len() {
        let state = read(records[compacted..].to_vec());
        assert_eq!((versions(&state), state.needs_repairs()), (versions(&all), false), "from {compacted} on");
    }
}

#[test]
fn a_late_repair_removes_no_version_that_was_registered_since() {
    // Compaction has removed the race that the repair is about.
    let state = read(vec![
        (7, Basis::Read(7), schema("events", 1, 1, "a")),
        (8, Basis::Repair(3), Change::SchemaGone("events".into(), 1)),
    ]);
    assert_eq!(versions(&state).len(), 1);
    assert_eq!(state.repairs(), [schema("events", 1, 1, "a")]);
}

#[test]
fn equal_texts_with_other_references_or_metadata_clash() {
    let changes: [fn(&mut SchemaValue); 3] = [
        |value| value.references.push(Reference { name: "R".into(), subject: "other".into(), version: 1 }),
        |value| value.metadata = Json::parse(r#"{"properties":{"owner":"me"}}"#).ok(),
        |value| value.rule_set = Json::parse(r#"{"domainRules":[{"name":"check"}]}"#).ok(),
    ];
    for change in changes {
        for subject in ["events", "drafts"] {
            let Change::Schema(mut value) = schema(subject, 1, 1, "a") else { unreachable!() };
            change(&mut value);
            let late = Change::Schema(value);
            let state = read(vec![(0, Basis::Read(0), schema("events", 1, 1, "a")), (1, Basis::Read(0), late.clone())]);
            assert_eq!(versions(&state).len(), 1, "{late:?}");
            let answer = Answer { status: 200, body: String::new() };
            assert!(Written { changes: vec![late], afterwards: Vec::new(), answer }.is_undone(&state), "{subject}");
        }
    }
}

#[test]
fn a_permanently_deleted_subject_stays_away_after_compaction() {
    let state = read(vec![
        (1, Basis::Read(1), Change::DeleteSubject("events".into(), 1)),
        (2, Basis::Read(2), Change::SchemaGone("events".into(), 1)),
    ]);
    assert_eq!(state.subjects().count(), 0);
}

#[test]
fn a_loser_that_compaction_has_left_alone_makes_no_later_version_late() {
    // The second record had won version 2. The writer of version 3 had read it, and not the third one.
    let mut state = read(vec![
        (0, Basis::Read(0), schema("events", 1, 1, "a")),
        (2, Basis::Read(1), schema("events", 2, 2, "c")),
        (3, Basis::Read(2), schema("events", 3, 3, "d")),
    ]);
    let _ = state.apply(schema("events", 2, 2, "b"), Place { offset: 4, timestamp: 4, basis: Basis::Repair(4) });
    assert_eq!(versions(&state).iter().map(|version| version.1).collect::<Vec<_>>(), [1, 2, 3]);
    assert!(!state.needs_repairs());
}

#[test]
fn a_version_is_late_if_the_one_before_it_was_exchanged_meanwhile() {
    let state = read(vec![
        (0, Basis::Read(0), schema("events", 1, 1, "a")),
        (1, Basis::Read(1), Change::SchemaGone("events".into(), 1)),
        (2, Basis::Read(2), schema("events", 1, 2, "b")),
        (3, Basis::Read(1), schema("events", 2, 3, "c")),
    ]);
    assert_eq!(versions(&state).len(), 1);
}
