//! Avro and JSON Schema. The input is two versions of a schema, with an empty line between them.
#![no_main]

use tribunal_registry::record::Level;
use tribunal_registry::schema::{Kind, Schema, Version};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let (old, new) = text.split_once("\n\n").unwrap_or((&text, &text));
    for kind in [Kind::Avro, Kind::Json] {
        if let (Some(schema), Some(new)) = (parse(kind, old), parse(kind, new)) {
            let found = new.violations(Level::Full, [Version { version: 1, text: old, schema }].into_iter());
            assert!(found.concat().len() < 4 << 20, "a refusal is bounded");
        }
    }
});

fn parse(kind: Kind, text: &str) -> Option<Schema> {
    let schema = Schema::parse(kind, text, &[]).ok()?;
    for normal in [false, true] {
        Schema::parse(kind, &schema.canonical(normal), &[]).expect("the stored text can be read again");
    }
    Some(schema)
}
