//! Unusual names, spellings and references.

use serde_json::{Value, json};
use tribunal_registry::record::Change;

use super::{Registry, place};

#[test]
fn subjects_take_all_but_control_characters() {
    let mut registry = Registry::default();
    for character in ('\0'..='\u{17f}').chain(['\u{2028}', '\u{feff}', '語', '🦀', char::MAX]) {
        let subject = format!("{character}a{character}");
        let escaped = percent_encoding::utf8_percent_encode(&subject, percent_encoding::NON_ALPHANUMERIC).to_string();
        let registered = registry.register(&escaped, "\"int\"");
        if character.is_control() {
            assert_eq!(registered, Err(42208), "{subject:?}");
        } else {
            assert_eq!(registered, Ok(1), "{subject:?}");
            assert_eq!(registry.get(&format!("/subjects/{escaped}/versions/1")).1["subject"], json!(subject));
        }
    }
    registry.check_log();
}

#[test]
fn normalized_spellings_have_one_id() {
    for (kind, texts) in [
        ("AVRO", [r#"{"type":"int","a":1,"b":2}"#, r#"{"type":"int","b":2,"a":1}"#]),
        ("JSON", [r#"{"title":"N","type":"string"}"#, r#"{"type":"string","title":"N"}"#]),
        (
            "PROTOBUF",
            [
                r#"syntax = "proto3"; message N { int32 a = 1; int32 b = 2; }"#,
                r#"syntax = "proto3"; message N { int32 b = 2; int32 a = 1; }"#,
            ],
        ),
    ] {
        for (normalize, wanted) in [(true, [1, 1]), (false, [1, 2])] {
            let mut registry = Registry::default();
            let url = format!("/subjects/x/versions?normalize={normalize}");
            for (text, id) in texts.into_iter().zip(wanted) {
                let (_, answer) = registry.ask("POST", &url, json!({ "schema": text, "schemaType": kind }));
                assert_eq!(answer["id"], json!(id), "{url}: {text}");
            }
        }
    }
}

/// The schema `name`, which refers to the first version of the subject `other`.
fn referring(kind: &str, name: &str, other: &str) -> Value {
    let schema = match kind {
        "AVRO" => json!({ "type": "record", "name": name, "fields": [{ "name": "next", "type": other }] }).to_string(),
        "JSON" => json!({ "title": name, "$ref": other }).to_string(),
        _ => format!(r#"syntax = "proto3"; import "{other}"; message {name} {{ {other} next = 1; }}"#),
    };
    json!({ "schema": schema, "schemaType": kind, "references": [{ "name": other, "subject": other, "version": 1 }] })
}

#[test]
fn references_in_a_circle_are_refused() {
    let mut registry = Registry::default();
    for kind in ["AVRO", "JSON", "PROTOBUF"] {
        for (name, other) in [("A", "A"), ("A", "B"), ("B", "A")] {
            let (_, answer) = registry.ask("POST", &format!("/subjects/{name}/versions"), referring(kind, name, other));
            assert_eq!(answer["error_code"], json!(42201), "{kind}: {name} refers to {other}");
        }
    }
    assert!(registry.log.is_empty());
}

/// Only a foreign writer can put a circle into the topic.
#[test]
fn a_stored_circle_blocks_no_request() {
    for kind in ["AVRO", "JSON", "PROTOBUF"] {
        let mut registry = Registry::default();
        for (offset, (name, other)) in [("A", "B"), ("B", "A")].into_iter().enumerate() {
            let key = json!({ "keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1 }).to_string();
            let mut value = referring(kind, name, other);
            value["subject"] = json!(name);
            value["version"] = json!(1);
            value["id"] = json!(offset + 1);
            let value = value.to_string();
            let change = Change::decode(Some(key.as_bytes()), Some(value.as_bytes())).unwrap();
            registry.state.apply(change, place(offset)).unwrap();
            registry.log.push((key.into(), Some(value.into())));
        }
        let check = "/compatibility/subjects/A/versions/1";
        assert_eq!(registry.ask("POST", check, referring(kind, "C", "A")).1["error_code"], json!(42201), "{kind}");
        assert_eq!(registry.get("/subjects/A/versions/1/referencedby"), (200, json!([2])));
        assert_eq!(registry.register("x", "\"int\""), Ok(3));
    }
}

#[test]
fn the_largest_id_or_version_has_no_successor() {
    for (id, version) in [(i32::MAX, 1), (1, i32::MAX)] {
        let mut registry = Registry::default();
        registry.ask("PUT", "/mode", json!({ "mode": "IMPORT" }));
        let imported = json!({ "schema": "\"int\"", "id": id, "version": version });
        assert_eq!(registry.ask("POST", "/subjects/x/versions", imported).0, 200);
        registry.ask("PUT", "/mode", json!({ "mode": "READWRITE" }));
        assert_eq!(registry.register("x", "\"long\""), Err(42205));
        assert_eq!(registry.register("y", "\"int\""), Ok(id.into()));
    }
}
