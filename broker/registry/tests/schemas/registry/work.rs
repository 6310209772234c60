//! Schemas that multiply work. Unbounded, each needs gigabytes or minutes.

use serde_json::{Value, json};

use super::Registry;

fn members(count: usize, value: impl Fn(usize) -> Value) -> Value {
    (0..count).map(|n| (format!("d{n}"), value(n))).collect()
}

/// The response to the second of two JSON Schemas.
fn evolve(old: &Value, new: &Value) -> (u16, String) {
    let mut registry = Registry::default();
    let [first, second] = [old, new].map(|schema| {
        registry.ask("POST", "/subjects/x/versions", json!({ "schemaType": "JSON", "schema": schema.to_string() }))
    });
    assert_eq!(first.0, 200, "{}", first.1);
    (second.0, second.1.to_string())
}

#[test]
fn shared_references_give_few_differences() {
    let schema = |leaf: &str| {
        let next = |n: usize| json!({ "$ref": format!("#/$defs/d{}", n + 1) });
        let mut levels = members(60, |n| json!({ "properties": { "a": next(n), "b": next(n) } }));
        levels["d60"] = json!({ "type": leaf });
        json!({ "$ref": "#/$defs/d0", "$defs": levels })
    };
    let (status, said) = evolve(&schema("string"), &schema("integer"));
    assert_eq!((status, said.matches("TYPE_CHANGED").count()), (409, 100));
    assert_eq!(evolve(&schema("integer"), &schema("number")).0, 200);
}

#[test]
fn many_anchors_are_resolved() {
    let types = members(10_000, |n| json!({ "$anchor": format!("a{n}") }));
    let uses = members(10_000, |n| json!({ "$ref": format!("#a{n}") }));
    let schema = |title| json!({ "title": title, "$defs": types, "properties": uses });
    assert_eq!(evolve(&schema("a"), &schema("b")).0, 200);
}

#[test]
fn large_parts_in_many_pairs_are_too_complex() {
    let many = json!({ "properties": members(10_000, |n| json!({ "const": n })) });
    let patterns: Value = (0..20_000).map(|n| (format!("[a-z]{{1,2000}}{n}"), json!({}))).collect();
    for large in
        [json!({ "additionalProperties": { "enum": vec![0; 100_000] } }), json!({ "patternProperties": patterns })]
    {
        let (status, said) = evolve(&many, &large);
        assert!(status == 409 && said.contains("TOO_COMPLEX"), "{said:.300}");
    }
}

#[test]
fn long_names_are_refused_unless_stored() {
    let name = "n".repeat(2_000);
    let avro =
        |fields: Value| json!({ "type": "record", "name": "R", "namespace": name, "fields": fields }).to_string();
    let mut registry = Registry::default();
    for (kind, text) in [("AVRO", avro(json!([]))), ("PROTOBUF", format!("package {name};"))] {
        let (_, said) = registry.ask("POST", "/subjects/x/versions", json!({ "schemaType": kind, "schema": text }));
        assert!(said.to_string().contains("longer than 1024 bytes"), "{said}");
    }
    let mut registry = super::texts::stored("AVRO", &avro(json!([])));
    assert_eq!(registry.get("/schemas/ids/1").1["schema"], avro(json!([])));
    assert_eq!(registry.ask("POST", "/subjects/x/versions", json!({ "schema": "\"int\"" })).0, 409);
}
