//! The registry as its clients see it: requests in, answers out, and every change through its record.

mod depth;
mod metadata;
mod odd_input;
mod published;
mod settings;
mod texts;
mod work;

use serde_json::{Value, json};
use tribunal_registry::record::Change;
use tribunal_registry::state::{Basis, Place, State};
use tribunal_registry::{Decision, Request};

/// The place of a record that one registry alone has written.
fn place(offset: usize) -> Place {
    let offset = offset as i64;
    Place { offset, timestamp: offset, basis: Basis::Read(offset) }
}

#[derive(Default)]
struct Registry {
    state: State,
    /// The topic.
    log: Vec<(bytes::Bytes, Option<bytes::Bytes>)>,
}

impl Registry {
    /// Sends a request. Returns the status and the body.
    fn ask(&mut self, method: &str, url: &str, body: Value) -> (u16, Value) {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = match Request::new(method, path, query, body.as_bytes()) {
            Err(refusal) => refusal.into(),
            Ok(request) => match self.state.decide(&request) {
                Decision::Answer(answer) => answer,
                Decision::Write(written) => {
                    for change in written.changes.iter().chain(&written.afterwards) {
                        let (key, value) = change.encode();
                        let read = Change::decode(Some(&key), value.as_deref()).unwrap();
                        assert_eq!(read, *change, "a record says what was decided");
                        self.state.apply(read, place(self.log.len())).unwrap();
                        self.log.push((key, value));
                    }
                    assert!(!written.is_undone(&self.state));
                    written.answer
                }
            },
        };
        let body = serde_json::from_str(&answer.body).unwrap_or(Value::String(answer.body));
        (answer.status, body)
    }

    fn get(&mut self, url: &str) -> (u16, Value) {
        self.ask("GET", url, Value::Null)
    }

    /// Registers an Avro schema. Returns its id, or the error code.
    fn register(&mut self, subject: &str, schema: &str) -> Result<i64, i64> {
        let (_, body) = self.ask("POST", &format!("/subjects/{subject}/versions"), json!({ "schema": schema }));
        body["id"].as_i64().ok_or_else(|| body["error_code"].as_i64().unwrap())
    }

    /// Requires that a registry which reads the topic has the same state.
    fn check_log(&self) {
        let mut state = State::default();
        for (offset, (key, value)) in self.log.iter().enumerate() {
            let change = Change::decode(Some(key), value.as_deref()).unwrap();
            state.apply(change, place(offset)).unwrap();
        }
        assert!(state == self.state);
    }
}

fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#)
}

const A: &str = r#"{"name":"a","type":"int"}"#;
const B: &str = r#"{"name":"b","type":"int"}"#;

#[test]
fn equal_schemas_have_one_id_and_versions_grow() {
    let mut registry = Registry::default();
    assert_eq!(registry.register("x", &record(A)), Ok(1));
    assert_eq!(registry.register("y", &format!(" {} ", record(A))), Ok(1));
    assert_eq!(registry.register("x", &record("")), Ok(2));
    assert_eq!(registry.register("x", &record(A)), Ok(1), "a known schema is not registered again");
    assert_eq!(registry.get("/subjects/x/versions"), (200, json!([1, 2])));
    assert_eq!(registry.get("//subjects"), (200, json!(["x", "y"])));
    let (_, versions) = registry.get("/schemas/ids/1/versions");
    assert_eq!(versions, json!([{ "subject": "x", "version": 1 }, { "subject": "y", "version": 1 }]));
    assert_eq!(registry.get("/schemas/ids/1").1["schema"], json!(record(A)));
    assert_eq!(registry.get("/schemas/ids/1/schema").1, serde_json::from_str::<Value>(&record(A)).unwrap());
    registry.check_log();
}

#[test]
fn incompatible_schemas_are_refused_with_the_reason() {
    let mut registry = Registry::default();
    registry.register("x", &record(A)).unwrap();
    let new = json!({ "schema": record(&format!("{A},{B}")) });
    let (status, body) = registry.ask("POST", "/subjects/x/versions", new.clone());
    assert_eq!((status, &body["error_code"]), (409, &json!(40901)));
    let message = body["message"].as_str().unwrap();
    assert!(message.starts_with("Schema being registered is incompatible with an earlier schema for subject \"x\""));
    for part in ["READER_FIELD_MISSING_DEFAULT_VALUE", "{oldSchemaVersion: 1}", "compatibility: 'BACKWARD'}"] {
        assert!(message.contains(part), "{message}");
    }
    let (_, checked) = registry.ask("POST", "/compatibility/subjects/x/versions/latest?verbose=True", new.clone());
    assert_eq!(checked["is_compatible"], json!(false));
    assert!(!checked["messages"].as_array().unwrap().is_empty());
    let level = json!({ "compatibility": "FORWARD" });
    assert_eq!(registry.ask("PUT", "/config/x", level.clone()), (200, level));
    assert_eq!(registry.ask("POST", "/subjects/x/versions", new).1["id"], json!(2));
    registry.check_log();
}

#[test]
fn transitive_levels_ask_every_version() {
    let mut registry = Registry::default();
    let b = |default: &str| record(&format!(r#"{{"name":"b","type":"string"{default}}}"#));
    assert_eq!(registry.register("x", &record(A)), Ok(1));
    assert_eq!(registry.register("x", &b(r#","default":"""#)), Ok(2));
    registry.ask("PUT", "/config", json!({ "compatibility": "backward_transitive" }));
    assert_eq!(registry.register("x", &b("")), Err(40901), "the first version has no b");
    registry.ask("PUT", "/config", json!({ "compatibility": "BACKWARD" }));
    assert_eq!(registry.register("x", &b("")), Ok(3));
}

#[test]
fn deletes_are_soft_first_and_never_free_a_version() {
    let mut registry = Registry::default();
    registry.register("x", &record(A)).unwrap();
    registry.register("x", &record("")).unwrap();
    let delete = |registry: &mut Registry, url: &str| registry.ask("DELETE", url, Value::Null);
    assert_eq!(delete(&mut registry, "/subjects/x/versions/1?permanent=true").1["error_code"], json!(40407));
    assert_eq!(delete(&mut registry, "/subjects/x/versions/latest"), (200, json!(2)));
    assert_eq!(delete(&mut registry, "/subjects/x/versions/2").1["error_code"], json!(40406));
    assert_eq!(registry.get("/subjects/x/versions?deleted=true"), (200, json!([1, 2])));
    assert_eq!(registry.get("/subjects/x/versions/2").1["error_code"], json!(40402));
    assert_eq!(registry.get("/schemas/ids/2").0, 200, "messages with the id can still be read");
    assert_eq!(registry.register("x", &record("")), Ok(2), "the same schema gets its id back");
    assert_eq!(registry.get("/subjects/x/versions"), (200, json!([1, 3])));
    assert_eq!(delete(&mut registry, "/subjects/x?permanent=true").1["error_code"], json!(40405));
    assert_eq!(delete(&mut registry, "/subjects/x"), (200, json!([1, 3])));
    assert_eq!(delete(&mut registry, "/subjects/x").1["error_code"], json!(40404));
    assert_eq!(delete(&mut registry, "/subjects/x?permanent=true"), (200, json!([1, 3])));
    assert_eq!(registry.get("/schemas/ids/2").1["error_code"], json!(40403));
    assert_eq!(registry.get("/subjects/x/versions").1["error_code"], json!(40401));
    assert_eq!(registry.register("x", &record(B)), Ok(3), "an id is not given again");
    registry.check_log();
}

#[test]
fn references_keep_what_they_refer_to() {
    let mut registry = Registry::default();
    registry.register("address", r#"{"type":"record","name":"a.Address","fields":[]}"#).unwrap();
    let text = r#"{"type":"record","name":"a.User","fields":[{"name":"home","type":"a.Address"}]}"#;
    assert_eq!(registry.register("user", text), Err(42201));
    let reference = json!({ "name": "a.Address", "subject": "address", "version": -1 });
    let user = json!({ "schema": text, "references": [reference] });
    let (_, registered) = registry.ask("POST", "/subjects/user/versions", user);
    assert_eq!((&registered["id"], &registered["references"][0]["version"]), (&json!(2), &json!(1)));
    assert_eq!(registry.get("/subjects/address/versions/1/referencedby"), (200, json!([2])));
    assert_eq!(registry.ask("DELETE", "/subjects/address", Value::Null).1["error_code"], json!(42206));
    let resolved = r#"{"type":"record","name":"User","namespace":"a","fields":[{"name":"home","type":{"type":"record","name":"Address","fields":[]}}]}"#;
    let (status, found) = registry.ask("POST", "/subjects/user", json!({ "schema": resolved }));
    assert_eq!((status, &found["id"]), (200, &json!(2)), "Java's serializer looks up the whole schema");
    registry.check_log();
}

#[test]
fn contexts_have_ids_of_their_own() {
    let mut registry = Registry::default();
    assert_eq!(registry.register("x", "\"int\""), Ok(1));
    assert_eq!(registry.register(":.stage:x", "\"string\""), Ok(1));
    assert_eq!(registry.get("/contexts"), (200, json!([".", ".stage"])));
    assert_eq!(registry.get("/schemas/ids/1").1["schema"], json!("\"int\""));
    assert_eq!(registry.get("/schemas/ids/1?subject=:.stage:").1["schema"], json!("\"string\""));
    assert_eq!(registry.get("/subjects?subjectPrefix=:.stage:"), (200, json!([":.stage:x"])));
    registry.check_log();
}

#[test]
fn modes_protect_and_import() {
    let mut registry = Registry::default();
    let mode = |name: &str| json!({ "mode": name });
    assert_eq!(registry.get("/mode"), (200, mode("READWRITE")));
    assert_eq!(registry.get("/mode/x").1["error_code"], json!(40409));
    assert_eq!(registry.ask("PUT", "/mode/x", mode("readonly")), (200, mode("READONLY")));
    assert_eq!(registry.register("x", "\"int\""), Err(42205));
    assert_eq!(registry.ask("PUT", "/mode/x", mode("IMPORT")).0, 200);
    let imported = json!({ "schema": "\"int\"", "id": 77, "version": 5 });
    assert_eq!(registry.ask("POST", "/subjects/x/versions", imported).1["id"], json!(77));
    assert_eq!(registry.ask("DELETE", "/mode/x", Value::Null), (200, mode("IMPORT")));
    assert_eq!(registry.register("y", "\"string\""), Ok(78));
    assert_eq!(registry.get("/subjects/x/versions"), (200, json!([5])));
    assert_eq!(registry.ask("PUT", "/mode/x", mode("sleep")).1["error_code"], json!(42204));
    registry.check_log();
}

#[test]
fn settings_are_confluents() {
    let mut registry = Registry::default();
    assert_eq!(registry.get("/config"), (200, json!({ "compatibilityLevel": "BACKWARD" })));
    let (status, missing) = registry.get("/config/x");
    assert_eq!((status, &missing["error_code"]), (404, &json!(40408)));
    assert_eq!(registry.get("/config/x?defaultToGlobal=true").0, 200);
    assert_eq!(registry.ask("PUT", "/config/x", json!({ "compatibility": "most" })).1["error_code"], json!(42203));
    registry.ask("PUT", "/config/x", json!({ "compatibility": "NONE" }));
    registry.register("x", "\"int\"").unwrap();
    assert_eq!(registry.register("x", "\"string\""), Ok(2));
    assert_eq!(registry.ask("DELETE", "/config/x", Value::Null), (200, json!({ "compatibilityLevel": "NONE" })));
    registry.check_log();
}

#[test]
fn unknown_things_have_confluents_codes() {
    let mut registry = Registry::default();
    registry.register("x", "\"int\"").unwrap();
    for (url, status, code) in [
        ("/subjects/none/versions", 404, 40401),
        ("/subjects/x/versions/9", 404, 40402),
        ("/subjects/x/versions/0", 422, 42202),
        ("/subjects/x/versions/first", 422, 42202),
        ("/schemas/ids/9", 404, 40403),
        ("/schemas/guids/nonsense", 404, 40403),
        ("/associations/resources/-/orders?resourceType=topic&associationType=value", 404, 40410),
        ("/nothing", 404, 404),
        ("/subjects/x", 405, 405),
    ] {
        let (got, body) = registry.get(url);
        assert_eq!((got, &body["error_code"]), (status, &json!(code)), "{url}");
    }
    for (body, code) in [
        (json!({ "schema": "{" }), 42201),
        (json!({ "schema": "" }), 42201),
        (json!({ "schema": "\"int\"", "schemaType": "XML" }), 42201),
        (json!({ "schema": 3 }), 42201),
        (Value::Null, 422),
    ] {
        let (_, answer) = registry.ask("POST", "/subjects/x/versions", body.clone());
        assert_eq!(answer["error_code"], json!(code), "{body}");
    }
}

#[test]
fn a_guid_finds_its_schema() {
    let mut registry = Registry::default();
    let (_, registered) = registry.ask("POST", "/subjects/x/versions", json!({ "schema": "\"int\"" }));
    let guid = registered["guid"].as_str().unwrap().to_owned();
    // The MD5 of the text, which is what Confluent's registry gives.
    assert_eq!(guid, "ef524ea1-b91e-7317-3d93-8ade36c1db32");
    assert_eq!(registry.get(&format!("/schemas/guids/{guid}")).1["schema"], json!("\"int\""));
    assert_eq!(registry.get(&format!("/schemas/guids/{guid}/ids")).1, json!([{ "context": ".", "id": 1 }]));
}

#[test]
fn bodies_are_taken_as_java_takes_them() {
    let status = |body: &str| match Request::new("POST", "/subjects/a/versions", "", body.as_bytes()) {
        Err(refusal) => refusal.status,
        Ok(request) => match State::default().decide(&request) {
            Decision::Answer(answer) => answer.status,
            Decision::Write(_) => 200,
        },
    };
    for (body, wanted) in [
        (r#"{"schema":"\"int\"","unknown":1}"#, 200),
        (r#"{"schema":7}"#, 422),
        (r#"{"schema":["int"]}"#, 400),
        (r#"[null,null,null,null,null,null,"\"int\""]"#, 400),
        ("7", 400),
        ("{", 400),
        ("null", 422),
        ("", 422),
    ] {
        assert_eq!(status(body), wanted, "{body}");
    }
}
