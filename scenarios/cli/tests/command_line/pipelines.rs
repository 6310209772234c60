//! Pipelines between topics that delete, compact or grow.

use std::fs;

use crate::support::{err, out, own_broker, scratch, tribunal};

const PIPELINE: &str = include_str!("../../../catalog/transactional-offsets-survive-rebalances.toml");
const KEYED: (&str, &str) = ("kind = \"producer\"", "keys = 500\npartitioner = \"key\"");
const INPUT: &str = "name = \"orders\"";
const OUTPUT: &str = "name = \"bills\"";
const COMPACTED: &str = "cleanup = \"compact\"\nsegment_bytes = 2048";
const LAST_FAULT: &str = "restart_after = \"500ms\"";

/// Runs the pipeline with more lines after some of its own. Returns the exit code and what was said.
fn run(test: &str, more: &[(&str, &str)], flags: &[&str]) -> (i32, String) {
    let folder = scratch(test);
    let text = more.iter().fold(PIPELINE.to_owned(), |text, (line, more)| {
        assert!(text.contains(line), "{line}");
        text.replace(line, &format!("{line}\n{more}"))
    });
    fs::write(folder.join("pipeline.toml"), own_broker(text)).unwrap();
    let done = tribunal(&folder, &[&["run", "pipeline.toml", "--no-report"], flags].concat());
    (done.status.code().unwrap(), out(&done) + &err(&done))
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_record_that_is_processed_twice_is_noticed_wherever_it_is_left() {
    let deletes = "[[fault]]\nat = \"2s\"\ndelete_records = { partition = \"bills/0\", before = 5 }";
    for more in [(INPUT, "retention_ms = 604800000"), (INPUT, COMPACTED), (LAST_FAULT, deletes)] {
        let (code, said) = run("twice", &[KEYED, more], &[]);
        assert_eq!(code, 0, "{said}");
        let (_, said) = run("twice", &[KEYED, more], &["--bug", "KIP-447"]);
        assert!(said.contains("the output of billing has it 2 times"), "{more:?}: {said}");
    }
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_correct_pipeline_holds_whatever_becomes_of_its_topics() {
    let renewed = "[[fault]]\nat = \"2s\"\nrecreate_topic = { topic = \"bills\" }";
    let grown = "[[fault]]\nat = \"2s\"\nalter_topic = { topic = \"orders\", partitions = 7 }";
    let reader =
        "[[workload]]\nkind = \"group\"\ngroup = \"audit\"\ntopics = [\"bills\"]\nisolation = \"read-committed\"";
    let late = ("to = \"bills\"", "from = \"latest\"");
    for more in [late, (OUTPUT, COMPACTED), (LAST_FAULT, renewed), (LAST_FAULT, grown), (LAST_FAULT, reader)] {
        let (code, said) = run("correct", &[KEYED, more], &[]);
        assert_eq!(code, 0, "{more:?}: {said}");
    }
    let (_, said) = run("correct", &[(LAST_FAULT, reader)], &["--bug", "KAFKA-5376"]);
    assert!(said.contains("transaction-isolation") && said.contains("of audit"), "{said}");
}

#[test]
fn records_without_keys_cannot_be_passed_on_to_a_compacted_topic() {
    let (code, said) = run("keyless", &[(OUTPUT, COMPACTED)], &[]);
    assert!(code == 96 && said.contains("give this producer `keys`"), "{said}");
}
