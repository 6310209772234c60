//! Metadata and rules of schemas.

use serde_json::json;

use super::Registry;

/// The guid is the MD5 of `"int" 1 R.a PII PRIVATE owner me size 3 owner 1 check TRANSFORM WRITEREAD CEL a b k v true ERROR 1`,
/// without the spaces, and with a byte for each 1.
#[test]
fn metadata_and_rules_have_confluents_guid() {
    let metadata = json!({
        "tags": { "R.a": ["PRIVATE", "PII"] }, "properties": { "owner": "me", "size": 3 }, "sensitive": ["owner"],
    });
    let rule = json!({
        "name": "check", "doc": null, "type": "CEL", "tags": ["b", "a", "b"], "params": { "k": "v" }, "expr": "true",
        "onFailure": "ERROR", "disabled": true,
    });
    let body = json!({ "schema": "\"int\"", "metadata": metadata, "ruleSet": { "domainRules": [rule] } });
    let (_, answer) = Registry::default().ask("POST", "/subjects/x/versions", body);
    assert_eq!(answer["guid"], json!("703e8c50-ea96-bfb6-c143-c091ba930eb3"));
}

#[test]
fn metadata_alone_makes_a_version_of_the_latest_text() {
    let mut registry = Registry::default();
    let (url, metadata) = ("/subjects/x/versions", json!({ "properties": { "owner": "me" } }));
    assert_eq!(registry.ask("POST", url, json!({ "metadata": metadata })).1["error_code"], json!(42201));
    registry.ask("POST", url, json!({ "schema": "{}", "schemaType": "JSON" }));
    let (_, answer) = registry.ask("POST", url, json!({ "metadata": metadata }));
    assert_eq!([&answer["version"], &answer["id"], &answer["schema"]], [&json!(2), &json!(2), &json!("{}")]);
    let (_, answer) = registry.ask("POST", url, json!({ "ruleSet": { "domainRules": [] } }));
    assert_eq!([&answer["version"], &answer["metadata"]], [&json!(3), &metadata]);
}

#[test]
fn the_server_names_its_cluster_and_version() {
    let mut registry = Registry::default();
    let request = tribunal_registry::Request::new("GET", "/v1/metadata/id", "", b"").unwrap();
    assert!(registry.state.answer_in("abc", &request).unwrap().body.contains(r#""kafka-cluster":"abc""#));
    assert_eq!(registry.get("/v1/metadata/version").1["version"], env!("CARGO_PKG_VERSION"));
}
