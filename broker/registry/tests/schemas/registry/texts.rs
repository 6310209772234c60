//! The texts that the registry accepts and returns.

use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use serde_json::json;
use tribunal_registry::record::Change;
use tribunal_registry::schema::{Kind, Schema};

use super::{Registry, place};

/// A registry that has read this text as version 1 of the subject `x`.
pub(super) fn stored(kind: &str, text: &str) -> Registry {
    let key = json!({ "keytype": "SCHEMA", "subject": "x", "version": 1, "magic": 1 }).to_string();
    let value = json!({ "subject": "x", "version": 1, "id": 1, "schemaType": kind, "schema": text }).to_string();
    let mut registry = Registry::default();
    registry.state.apply(Change::decode(Some(key.as_bytes()), Some(value.as_bytes())).unwrap(), place(0)).unwrap();
    registry.log.push((key.into(), Some(value.into())));
    registry
}

/// The expected texts are those of Avro 1.12.2 for Java.
#[test]
fn avro_is_read_as_java_reads_it() {
    let record = |a: &str, b: &str| {
        format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{a}}},{{"name":"b","type":{b}}}]}}"#)
    };
    let canonical = |a: &str, b: &str| Schema::parse(Kind::Avro, &record(a, b), &[]).map(|one| one.canonical(false));
    let (defined, used) = (r#"{"type":"enum","name":"E","symbols":["A"]}"#, r#""E""#);
    for (written, expected) in [
        (defined, used),
        ("/** \" **/ \"E\" // é\n", used),
        (r#""E","doc":"\"//","default":"Z""#, r#""E","doc":"\"//","default":"Z""#),
        (r#""double","default":" 1.5f ""#, r#""double","default":1.5"#),
        (r#""float","default":"+Infinity""#, r#""float","default":"Infinity""#),
    ] {
        assert_eq!(canonical(defined, written), Ok(record(defined, expected)));
    }
    assert_eq!(canonical(used, defined), Ok(record(defined, used)));
    for wrong in [&defined.replace('A', "B"), r#""F""#, r#""float","default":"inf""#, r#""E" /*"#] {
        assert!(canonical(defined, wrong).is_err(), "{wrong}");
    }
    let link = |n: u32| json!({ "type": "record", "name": format!("R{n}"), "fields": [{ "name": "f", "type": format!("R{}", (n + 1) % 9_000) }] });
    let chain: serde_json::Value = (0..9_000).map(link).collect();
    assert!(Schema::parse(Kind::Avro, &chain.to_string(), &[]).unwrap_err().contains("before its first use"));
}

/// The encoded descriptor of a text, with its custom options.
fn descriptor(text: &str) -> Vec<u8> {
    struct One(File);
    impl FileResolver for One {
        fn open_file(&self, _: &str) -> Result<File, protox::Error> {
            Ok(self.0.clone())
        }
    }
    let mut files = ChainFileResolver::new();
    files.add(GoogleFileResolver::new());
    files.add(One(File::from_source("a.proto", text).expect(text)));
    protox::Compiler::with_file_resolver(files).open_file("a.proto").expect(text).encode_file_descriptor_set()
}

fn protobuf(text: &str) -> Schema {
    Schema::parse(Kind::Protobuf, text, &[]).expect(text)
}

const OPTIONS: &str = r#"syntax = "proto2"; import "google/protobuf/descriptor.proto";
    message Rule { optional double least = 1; optional string unit = 2; optional bytes raw = 3; }
    extend google.protobuf.FieldOptions { optional Rule rule = 50001; }
    extend google.protobuf.OneofOptions { optional bool needed = 50001; }
    extend google.protobuf.ExtensionRangeOptions { optional bool open = 50001; }"#;
const DEGREES: &str = r#"message A { optional int32 a = 1 [(rule) = { least: -90 unit: "°" }]; }"#;

#[test]
fn protobuf_text_keeps_the_descriptor() {
    for body in [
        DEGREES,
        r#"message A { optional int32 a = 1 [(rule) = { unit: "a - \"b' . \\x" raw: "\xff\0" }]; }"#,
        r#"message A { optional int32 a = 1 [(rule).least = 1e30, (rule).raw = "\xff", (rule).unit = "\u0085"]; }"#,
        r#"message A { optional bytes a = 1 [default = "\001\"\\"]; optional int64 b = 2 [jstype = JS_STRING]; }"#,
        "message A { optional double a = 1 [default = 1e30]; optional float b = 2 [default = nan]; }",
        "message A { optional double a = 1 [default = -inf]; oneof o { option (needed) = true; int32 b = 2; } }",
        "message A { extensions 5 to max [(open) = true]; optional group G = 1 [deprecated = true] {} }",
        "message A { extensions 5; } extend A { optional group G = 5 { optional int32 a = 1; } }",
        "enum E { B = 0; A = -1; reserved 5 to 600000000, 700000000 to max; }",
        "service S { option deprecated = true; rpc F(Rule) returns (Rule) { option idempotency_level = IDEMPOTENT; } }",
        r#"import weak "google/protobuf/any.proto";"#,
    ] {
        let text = format!("{OPTIONS} {body}");
        for normal in [false, true] {
            let returned = protobuf(&text).canonical(normal);
            assert!(descriptor(&returned) == descriptor(&text), "{body}\n{returned}");
        }
    }
    assert!(protobuf(&format!("{OPTIONS} {DEGREES}")).canonical(false).contains(r#"least : -90 unit : "°""#));
}

#[test]
fn compiled_schemas_keep_their_message_indexes() {
    let text = r#"syntax = "proto3"; message A { map<string, string> tags = 1; message B {} }"#;
    let returned = protobuf(&protobuf(text).formatted("serialized").unwrap()).canonical(false);
    assert!(returned.find("message TagsEntry").unwrap() < returned.find("message B").unwrap());
    assert_eq!(descriptor(&returned), descriptor(text));
    assert!(protobuf(text).canonical(false).contains("map<string, string>"));
}

#[test]
fn texts_of_earlier_releases_are_found() {
    let text = format!("{OPTIONS} {DEGREES}");
    let old = protobuf(&text).canonical(false).replace("-90", "- 90").replace('°', r"\xc2\xb0");
    for url in ["/subjects/x", "/subjects/x/versions"] {
        let (_, said) = stored("PROTOBUF", &old).ask("POST", url, json!({ "schemaType": "PROTOBUF", "schema": text }));
        assert_eq!(said["id"], 1, "{said}");
    }
}

#[test]
fn incomplete_texts_are_found_but_not_reused() {
    for (body, old) in [
        ("enum E { A = 0; reserved 5 to 600000000; }", "enum E {\n  reserved 5 to max;\n  A = 0;\n}"),
        ("service S { option deprecated = true; }", "service S {}"),
    ] {
        let mut registry = stored("PROTOBUF", &format!("syntax = \"proto2\";\n\n{old}\n"));
        let request = json!({ "schemaType": "PROTOBUF", "schema": body });
        assert_eq!(registry.ask("POST", "/subjects/x", request.clone()).1["id"], 1, "{body}");
        assert_eq!(registry.ask("POST", "/subjects/x/versions", request).1["id"], 2, "{body}");
    }
}
