//! Our rules of compatibility against the verdicts that Avro and Confluent publish.
//!
//! A line of a table is `READER reads WRITER` or `READER refuses WRITER`. The comment above it names the source of the
//! verdict. The schemas are written for these tables: each pair makes the change that its source describes.

use serde_json::json;

use super::Registry;

fn check(kind: &str, table: &str) {
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let reads = line.contains(" reads ");
        let (reader, writer) = line.split_once(if reads { " reads " } else { " refuses " }).expect("a verdict");
        for (level, old, new) in [("BACKWARD", writer, reader), ("FORWARD", reader, writer)] {
            let mut registry = Registry::default();
            registry.ask("PUT", "/config", json!({ "compatibility": level }));
            for (schema, wanted) in [(old, 200), (new, if reads { 200 } else { 409 })] {
                let body = json!({ "schema": schema, "schemaType": kind });
                let (status, answer) = registry.ask("POST", "/subjects/x/versions", body);
                assert_eq!(status, wanted, "{level}: {line}: {answer}");
            }
        }
    }
}

#[test]
fn avro_has_the_published_verdicts() {
    check("AVRO", include_str!("published/avro.txt"));
}

#[test]
fn json_schema_has_the_published_verdicts() {
    check("JSON", include_str!("published/json.txt"));
}

#[test]
fn protobuf_has_the_published_verdicts() {
    check("PROTOBUF", include_str!("published/protobuf.txt"));
}
