//! A registry behind HTTP, on a real broker, goes on after bad input.

use serde_json::json;
use tribunal::testing::app::{Context, ProducerRecord};
use tribunal_registry_server::TOPIC;

use super::real::{ask, on_a_cluster, register, start};

/// The key of the first version of the subject `before`.
const KEY: &[u8] = br#"{"keytype":"SCHEMA","subject":"before","version":1,"magic":1}"#;
/// Keys and values that no registry writes.
const BAD_RECORDS: [(&[u8], &[u8]); 6] = [
    (b"order-7", b"tea"),
    (b"\xff\xfe", b"\xff"),
    (br#"{"keytype":"FUTURE","magic":0}"#, b"{}"),
    (KEY, br#"{"subject":"before","version":1,"id":1,"sche"#),
    (KEY, b"\xff\xfe"),
    (KEY, b"[]"),
];

#[test]
fn bodies_of_ten_megabytes_are_refused() {
    on_a_cluster(async |_: Context, brokers: Vec<String>| {
        let registry = start(brokers).await;
        let text = "x".repeat(10_000_000);
        let schema = format!(r#"{{"type":"string","doc":"{text}"}}"#);
        assert_eq!(register(&registry, "x", &schema).await["error_code"], json!(42209));
        assert_eq!(ask(&registry, "POST", "/subjects/x/versions", text).await["error_code"], json!(400));
        assert_eq!(register(&registry, "x", r#""int""#).await["id"], json!(1));
    });
}

#[test]
fn foreign_and_rotten_records_are_skipped() {
    on_a_cluster(async |ctx: Context, brokers: Vec<String>| {
        let running = start(brokers.clone()).await;
        assert_eq!(register(&running, "before", r#""int""#).await["id"], json!(1));
        let producer = ctx.producer();
        for (key, value) in BAD_RECORDS {
            producer.send(ProducerRecord::new(TOPIC, value).with_key(key)).await.expect("it is written");
        }
        // A write is answered once it is read back, so the registry has passed the bad records.
        assert_eq!(register(&running, "after", r#""long""#).await["id"], json!(2));
        for registry in [running, start(brokers).await] {
            assert_eq!(ask(&registry, "GET", "/subjects", String::new()).await, json!(["after", "before"]));
            let first = ask(&registry, "GET", "/subjects/before/versions/1", String::new()).await;
            assert_eq!(first["schema"], json!(r#""int""#));
        }
    });
}
