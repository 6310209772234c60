//! Settings and modes: each has its effect, or is refused.

use serde_json::{Value, json};
use tribunal_registry::record::Change;

use super::{Registry, place};

const INT: &str = "\"int\"";

#[test]
fn an_alias_stands_for_its_subject() {
    let mut registry = Registry::default();
    assert_eq!(registry.ask("PUT", "/config/short", json!({ "alias": "long" })), (200, json!({ "alias": "long" })));
    assert_eq!(registry.get("/config/short").1["alias"], json!("long"));
    assert_eq!(registry.register("short", INT), Ok(1));
    assert_eq!(registry.get("/subjects").1, json!(["long"]));
    assert_eq!(registry.get("/subjects/short/versions/1").1["subject"], json!("long"));
    registry.ask("PUT", "/config/long", json!({ "alias": "short" }));
    assert_eq!(registry.get("/subjects/short/versions").1, json!([1]), "one alias is followed");
    registry.ask("DELETE", "/config/short", Value::Null);
    assert_eq!(registry.get("/subjects/short/versions").0, 404);
    registry.check_log();
}

#[test]
fn settings_without_effect_are_refused() {
    let mut registry = Registry::default();
    let (metadata, rules) = (json!({ "properties": { "a": "b" } }), json!({ "domainRules": [{ "name": "a" }] }));
    for (name, value) in [
        ("defaultMetadata", &metadata),
        ("overrideMetadata", &metadata),
        ("defaultRuleSet", &rules),
        ("overrideRuleSet", &rules),
        ("validateFields", &json!(true)),
    ] {
        let (status, answer) = registry.ask("PUT", "/config", json!({ "compatibility": "NONE", name: value }));
        assert!(status == 422 && answer["message"].as_str().unwrap().contains(name), "{answer}");
    }
    assert_eq!(registry.ask("PUT", "/mode", json!({ "mode": "FORWARD" })).1["error_code"], json!(42205));
    assert!(registry.log.is_empty());
    let harmless = json!({ "compatibility": "NONE", "validateFields": false, "defaultMetadata": null });
    assert_eq!(registry.ask("PUT", "/config", harmless).0, 200);
}

#[test]
fn readonly_override_keeps_changes_out() {
    let mut registry = Registry::default();
    assert_eq!(registry.ask("PUT", "/mode", json!({ "mode": "READONLY_OVERRIDE" })).0, 200);
    assert_eq!(registry.get("/mode").1, json!({ "mode": "READONLY_OVERRIDE" }));
    assert_eq!(registry.register("x", INT), Err(42205));
}

#[test]
fn stored_modes_of_confluent_keep_changes_out() {
    for mode in ["READONLY_OVERRIDE", "FORWARD"] {
        let mut registry = Registry::default();
        let (key, value) = (br#"{"keytype":"MODE","subject":"x","magic":0}"#, json!({ "mode": mode }).to_string());
        registry.state.apply(Change::decode(Some(key), Some(value.as_bytes())).unwrap(), place(0)).unwrap();
        assert_eq!(registry.register("x", INT), Err(42205), "{mode}");
    }
}
