//! What `jepsen.tests.kafka` demands of a history: values that are sent once, completions for all sends, and an `:assign` where
//! a consumer gets a new position.

use std::fs;
use std::path::PathBuf;

use tribunal_reports::{Format, RUN_FORMAT, RunFolder, RunRecord, export};

/// Exports a history. Returns `:type`, `:process`, `:f`, `:value` of each operation.
fn exported(name: &str, read_committed: &[&str], lines: &[&str]) -> Vec<String> {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let folder = RunFolder::create(&path).unwrap();
    folder.write_text("history.jsonl", &lines.join("\n")).unwrap();
    let run = RunRecord {
        format: RUN_FORMAT,
        about: String::new(),
        zero_ns: 0,
        healed_s: None,
        end_s: 1.0,
        nodes: Vec::new(),
        read_committed: read_committed.iter().map(|&name| name.to_owned()).collect(),
        topics: Vec::new(),
        sometimes: Vec::new(),
        reached: Default::default(),
    };
    folder.write_run(&run).unwrap();
    let text = fs::read_to_string(export(&folder, Format::Edn, None).unwrap()).unwrap();
    let operation = |line: &str| line.split_once(":type ").unwrap().1.trim_end_matches('}').to_owned();
    text.lines().map(operation).collect()
}

#[test]
fn a_value_that_is_sent_twice_is_told_apart() {
    let told = exported(
        "edn-twice",
        &[],
        &[
            r#"{"time_s":0.1,"client":"p","event":"send","partition":"t/0","record":0,"value":"a"}"#,
            r#"{"time_s":0.2,"client":"p","event":"failed","partition":"t/0","record":0,"definite":true}"#,
            r#"{"time_s":0.3,"client":"p","event":"send","partition":"t/0","record":1,"value":"a"}"#,
            r#"{"time_s":0.4,"client":"c","event":"polled","partition":"t/0","offset":0,"value":"a"}"#,
            r#"{"time_s":0.5,"client":"p","event":"acknowledged","partition":"t/0","record":1,"offset":0}"#,
        ],
    );
    let expected = [
        r#":invoke, :process 0, :f :send, :value [[:send "t/0" "a (1)"]]"#,
        r#":fail, :process 0, :f :send, :value [[:send "t/0" "a (1)"]]"#,
        r#":invoke, :process 0, :f :send, :value [[:send "t/0" "a (2)"]]"#,
        r#":invoke, :process 1, :f :poll, :value [[:poll]]"#,
        r#":ok, :process 1, :f :poll, :value [[:poll {"t/0" [[0 "a (2)"]]"#,
        r#":ok, :process 0, :f :send, :value [[:send "t/0" [0 "a (2)"]]]"#,
    ];
    assert_eq!(told.len(), expected.len(), "{told:#?}");
    for (told, expected) in told.iter().zip(expected) {
        assert!(told.starts_with(expected), "{told}");
    }
}

#[test]
fn a_send_without_an_answer_ends_as_unknown_where_its_record_was_read() {
    let told = exported(
        "edn-unanswered",
        &[],
        &[
            r#"{"time_s":0.1,"client":"p","event":"send","partition":"t/0","record":0,"value":"a"}"#,
            r#"{"time_s":0.2,"client":"c","event":"polled","partition":"t/0","deleted_before":1,"offset":0,"value":"a"}"#,
        ],
    );
    assert_eq!(told.last().unwrap(), r#":info, :process 0, :f :send, :value [[:send "t/0 (2)" "a"]]"#);
}

#[test]
fn a_partition_that_is_assigned_again_was_given_up_before() {
    let assigned =
        |partition| format!(r#"{{"time_s":0.1,"client":"c","event":"assigned","partition":"{partition}","offset":0}}"#);
    let lines = [assigned("t/0"), assigned("t/1"), assigned("t/0")];
    let told = exported("edn-assigned", &[], &lines.each_ref().map(String::as_str));
    let done = told.iter().filter(|line| line.starts_with(":ok")).map(|line| line.split_once(":value ").unwrap().1);
    assert_eq!(done.collect::<Vec<_>>(), [r#"["t/0"]"#, r#"["t/0" "t/1"]"#, r#"["t/1"]"#, r#"["t/0" "t/1"]"#]);
}

#[test]
fn with_transactions_only_readers_of_committed_records_count() {
    let lines = [
        r#"{"time_s":0.1,"client":"p","event":"transaction-begun","partition":"","transaction":0}"#,
        r#"{"time_s":0.2,"client":"p","event":"send","partition":"t/0","record":0,"value":"a"}"#,
        r#"{"time_s":0.3,"client":"dirty","event":"polled","partition":"t/0","offset":0,"value":"a"}"#,
        r#"{"time_s":0.4,"client":"p","event":"transaction-aborted","partition":"","transaction":0}"#,
        r#"{"time_s":0.5,"client":"clean","event":"polled","partition":"t/0","offset":2,"value":"b"}"#,
    ];
    let told = exported("edn-isolation", &["clean"], &lines);
    let polls: Vec<_> = told.iter().filter(|line| line.starts_with(":ok") && line.contains(":poll {")).collect();
    assert!(matches!(&polls[..], [only] if only.contains(r#"[2 "b"]"#)), "{told:#?}");
}
