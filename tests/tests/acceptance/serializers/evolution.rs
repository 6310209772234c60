//! Records with evolving schemas, written while the leaders of both topics fail.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use serde_json::json;
use tribunal::testing::Trials;
use tribunal::testing::app::{Context, ProducerRecord, Serializer, Span};
use tribunal_registry_client::{Avro, Error as RegistryError, Part, Schemas};

use super::{Order, Paid, SCENARIO};

const FAULTS: &str = r#"
[[fault]]
at = "2s"
crash = { broker = "leader:_schemas/0", power = "lost" }
restart_after = "1s"

[[fault]]
at = "6s"
crash = { broker = "leader:orders/0", power = "lost" }
restart_after = "1s"

[[fault]]
at = "10s"
crash = { broker = "leader:_schemas/0" }
restart_after = "1s"
"#;

const TOPIC: &str = "orders";
/// The number of versions. With a pause after each, the writer outlasts the faults.
const VERSIONS: i64 = 60;

/// Odd versions have the field `by`, so a record cannot be read with the schema of a neighbouring version.
fn schema(version: i64) -> String {
    let mut fields = vec![json!({ "name": "item", "type": "string" }), json!({ "name": "count", "type": "long" })];
    if version % 2 == 1 {
        fields.push(json!({ "name": "by", "type": "string", "default": "cash" }));
    }
    json!({ "type": "record", "name": "Order", "doc": format!("version {version}"), "fields": fields }).to_string()
}

/// Registers a version, and tries again while the cluster does not confirm it.
async fn register(ctx: &Context, schemas: &Schemas, version: i64) -> Avro {
    let text = schema(version);
    loop {
        match Avro::register(schemas, Part::Value(TOPIC), text.as_str()).await {
            Ok(avro) => return avro,
            Err(RegistryError::NoAnswer(_) | RegistryError::Refused { code: 50_000.., .. }) => {}
            Err(error) => panic!("version {version} is refused: {error}"),
        }
        ctx.sleep(Span::from_millis(100)).await;
    }
}

/// Writes a record with each version. Returns the acknowledged ones by offset, as the last version reads them.
async fn write(ctx: &Context) -> Result<BTreeMap<i64, Paid>, Box<dyn Error>> {
    let (schemas, producer) = (Schemas::of_cluster(ctx), ctx.producer());
    let (mut acknowledged, mut ids) = (BTreeMap::new(), BTreeSet::new());
    for version in 0..VERSIONS {
        let avro = register(ctx, &schemas, version).await;
        assert!(ids.insert(avro.id()), "version {version} has an id of its own");
        let paid = |by: &str| Paid { item: "tea".into(), count: version, by: by.into() };
        let (value, wanted) = match version % 2 {
            0 => (avro.serialize(TOPIC, &Order { item: "tea".into(), count: version })?, paid("cash")),
            _ => (avro.serialize(TOPIC, &paid("card"))?, paid("card")),
        };
        if let Ok(placed) = producer.send(ProducerRecord::new(TOPIC, value)).await {
            acknowledged.insert(placed.offset, wanted);
        }
        ctx.sleep(Span::from_millis(200)).await;
    }
    Ok(acknowledged)
}

/// Reads the records with a registry and a cache that share nothing with the writer's.
async fn read(ctx: &Context, mut unread: BTreeMap<i64, Paid>) -> Result<(), Box<dyn Error>> {
    let avro = Avro::lookup(&Schemas::of_cluster(ctx), Part::Value(TOPIC), schema(VERSIONS - 1).as_str()).await?;
    let reader = ctx.reader(&[(TOPIC, 0)]);
    while !unread.is_empty() {
        for record in reader.poll(Span::from_secs(1)).await? {
            let found: Option<Paid> = avro.read(&record).await?;
            if let Some(wanted) = unread.remove(&record.offset) {
                assert_eq!(found, Some(wanted), "at offset {}", record.offset);
            }
        }
    }
    Ok(())
}

#[test]
fn acknowledged_records_are_decoded_after_failovers() {
    let done = Arc::new(AtomicU32::new(0));
    let count = done.clone();
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            let acknowledged = write(&ctx).await?;
            assert!(acknowledged.len() as i64 > VERSIONS / 2, "most records are acknowledged");
            read(&ctx, acknowledged).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), Box<dyn Error>>(())
        }
    };
    let calm = SCENARIO.split("[[fault]]").next().expect("the part before the faults");
    let scenario = calm.replace(r#"duration = "12s""#, r#"duration = "60s""#) + FAULTS;
    Trials::of_text(&scenario).app("orders", app).run();
    assert!(done.load(Ordering::Relaxed) >= 5, "it came to its end at each seed");
}
