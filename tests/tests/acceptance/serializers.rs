//! Serializers of registered schemas: in the simulator, with faults, and against a real registry.

mod evolution;
#[path = "serializers/orders.rs"]
mod guide;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal::testing::Trials;
use tribunal::testing::app::{
    Bytes, Context, Deserializer, Header, NewTopic, ProducerRecord, Record, SerdeError, Serializer, Span, TypedRecord,
};
use tribunal_registry_client::{
    Answer, Answering, Avro, Error, Json, Part, Protobuf, Registry, Schema, Schemas, SubjectName,
};
use tribunal_registry_http::Http;
use tribunal_server::{Cluster, ClusterConfig};

/// The leader of both topics and the application are killed.
const SCENARIO: &str = r#"
name = "orders-have-schemas"
cluster = { defaults = "short", fault_atlas = true }
seeds = "0..5"
duration = "12s"

[[topic]]
name = "_schemas"
partitions = 1
replication = 3
min_insync = 2
cleanup = "compact"

[[topic]]
name = "orders"
partitions = 1
replication = 3
min_insync = 2

[[fault]]
at = "40ms"
crash = { broker = "leader:_schemas/0" }
restart_after = "1s"

[[fault]]
at = "3s"
crash = { broker = "app:orders" }
restart_after = "500ms"

[[fault]]
at = "5s"
crash = { broker = "leader:orders/0", power = "lost" }
restart_after = "1s"
"#;

#[test]
fn the_guides_program_runs_as_it_is_written() {
    let page = include_str!("../../../docs/reference/registry.md");
    assert!(
        page.contains(include_str!("serializers/orders.rs")),
        "the page shows tests/tests/acceptance/serializers/orders.rs"
    );
    let done = Arc::new(AtomicU32::new(0));
    let count = done.clone();
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            guide::orders(ctx.clone(), Schemas::of_cluster(&ctx)).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), Box<dyn std::error::Error>>(())
        }
    };
    Trials::of_text(SCENARIO).app("orders", app).run();
    assert!(done.load(Ordering::Relaxed) >= 5, "it came to its end at each seed");
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    item: String,
    count: i64,
}

/// The same order, with a field that its first schema does not have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Paid {
    item: String,
    count: i64,
    by: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Line {
    #[prost(string, tag = "1")]
    item: String,
    #[prost(int32, tag = "2")]
    count: i32,
}

const ORDER: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "item", "type": "string"}, {"name": "count", "type": "long"}]}"#;
const PAID: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "item", "type": "string"}, {"name": "count", "type": "long"},
    {"name": "by", "type": "string", "default": "cash"}]}"#;
const LINES: &str = r#"syntax = "proto3"; package shop;
    message Order { message Line { string item = 1; int32 count = 2; } repeated Line lines = 1; }"#;
const JSON: &str = r#"{"title": "Order", "type": "object", "properties": {"item": {"type": "string"}}}"#;

/// Sends a record and returns it as it is read.
async fn through(ctx: &Context, record: ProducerRecord) -> Record {
    let topic = record.topic.clone();
    let placed = ctx.producer().send(record.to_partition(0)).await.expect("it is written");
    let reader = ctx.reader(&[(&topic, 0)]);
    loop {
        let records = reader.poll(Duration::from_secs(10)).await.expect("it can be read");
        if let Some(found) = records.into_iter().find(|record| record.offset == placed.offset) {
            return found;
        }
    }
}

/// One body for both worlds: all formats, evolution, subjects, ids in headers, refusals.
async fn everything(ctx: Context, schemas: Schemas, others: Schemas) -> Result<(), Box<dyn std::error::Error>> {
    let (topic, order) = ("orders", Order { item: "tea".into(), count: 2 });
    let avro = Avro::register(&schemas, Part::Value(topic), ORDER).await?;
    assert_eq!(Avro::register(&schemas, Part::Value(topic), ORDER).await?.id(), avro.id());
    assert_eq!(Avro::lookup(&others, Part::Value(topic), ORDER).await?.id(), avro.id());
    let old = through(&ctx, ProducerRecord::new(topic, avro.serialize(topic, &order)?)).await;

    // A later schema reads an earlier record with its defaults, and the earlier one leaves out what it does not know.
    let newer = Avro::register(&others, Part::Value(topic), PAID).await?;
    let paid = Paid { item: "tea".into(), count: 2, by: "card".into() };
    assert_eq!(newer.read(&old).await?, Some(Paid { by: "cash".into(), ..paid.clone() }));
    let new = through(&ctx, ProducerRecord::new(topic, newer.serialize(topic, &paid)?)).await;
    let bytes = new.value.clone().expect("a value");
    let unknown: Result<Order, SerdeError> = avro.deserialize(topic, &bytes);
    assert!(unknown.unwrap_err().to_string().contains("not loaded"));
    assert_eq!(avro.read(&new).await?, Some(order.clone()));
    assert_eq!(avro.deserialize(topic, &bytes), Ok(order.clone()), "the schema is known now");

    // A schema that may not follow is refused, and nothing is kept of it.
    let wrong =
        r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "price", "type": "double"}]}"#;
    for _ in 0..2 {
        let refused = Avro::register(&schemas, Part::Value(topic), wrong).await.expect_err("it is incompatible");
        assert!(matches!(refused, Error::Refused { code: 40901, .. }), "{refused}");
    }

    // The message is in another one, and the id in a header.
    let by_record = schemas.clone().named_by(SubjectName::TopicRecord);
    let schema = Schema { message: Some("shop.Order.Line".into()), ..LINES.into() };
    let lines = Protobuf::register(&by_record, Part::Value(topic), schema).await?;
    let json = Json::register(&by_record, Part::Key(topic), JSON).await?.with_id_in_header();
    let line = Line { item: "häuser".into(), count: 3 };
    let record = TypedRecord::new(topic.into(), order.clone(), line.clone()).serialize(&json, &lines)?;
    assert!(json.serialize(topic, &order).is_err(), "there is no place for the id");
    let value = record.value.as_deref().expect("a value");
    assert_eq!(value[5..8], [4, 0, 0], "the first message in the first message");
    assert_eq!(record.key.as_deref(), Some(&br#"{"item":"tea","count":2}"#[..]));
    let both = through(&ctx, record).await;
    assert_eq!(Json::reader(&others, Part::Key(topic)).read(&both).await?, Some(order));
    assert_eq!(Protobuf::reader(&others, Part::Value(topic)).read(&both).await?, Some(line));
    let outer = Protobuf::register(&by_record, Part::Value(topic), LINES).await?;
    let wrong: Result<Option<Line>, Error> = outer.read(&both).await;
    assert_eq!(wrong.unwrap_err().to_string(), "the record is a shop.Order.Line and no shop.Order");
    Ok(())
}

#[test]
fn serializers_work_in_the_simulator() {
    let done = Arc::new(AtomicU32::new(0));
    let count = done.clone();
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            // Two registries in one process, with nothing in common but the topic.
            everything(ctx.clone(), Schemas::of_cluster(&ctx), Schemas::of_cluster(&ctx)).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), Box<dyn std::error::Error>>(())
        }
    };
    let calm = SCENARIO.split("[[fault]]").next().expect("the part before the faults");
    Trials::of_text(calm).seeds(0..3).app("orders", app).twice().run();
    assert!(done.load(Ordering::Relaxed) >= 3, "it came to its end at each seed");
}

#[test]
fn serializers_work_with_a_real_registry() {
    let folder = tempfile::tempdir().unwrap();
    let config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), &folder.path().join("brokers")).unwrap();
    let cluster = Cluster::start(config).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let brokers: Vec<String> = cluster.addresses().map(|(_, address)| address.to_string()).collect();
    let (addresses, path) = (brokers.clone(), folder.path().join("app"));
    let all = async {
        cluster.ready(Duration::from_secs(30)).await.unwrap();
        let app = async move |ctx: Context| {
            let compacted = vec![("cleanup.policy".into(), "compact".into())];
            for (name, configs) in [("_schemas", compacted), ("orders", Vec::new())] {
                let topic = NewTopic { partitions: Some(1), replication: Some(1), configs, ..NewTopic::new(name) };
                ctx.admin().create_topic(topic).await.expect("it is created");
            }
            let listen = "127.0.0.1:0".parse().expect("an address");
            let registry = tribunal_registry_server::Running::start(tribunal_registry_server::RegistryConfig::new(
                listen, addresses,
            ))
            .await
            .expect("it listens");
            registry.ready().await.expect("it reads its topic");
            let http = Http::new(&format!("http://{}/", registry.address())).expect("a URL");
            guide::orders(ctx.clone(), Schemas::new(http.clone())).await.expect("the guide's program runs");
            ctx.sleep(Span::from_millis(1)).await;
            ctx.admin().delete_topic("orders").await.expect("it is deleted");
            everything(ctx.clone(), Schemas::new(http), Schemas::of_cluster(&ctx))
                .await
                .map_err(|error| error.to_string())
        };
        tribunal_app_tokio::run(brokers, path, app).await.unwrap().unwrap();
        cluster.shut_down().await;
    };
    runtime.block_on(async { tokio::time::timeout(Duration::from_secs(60), all).await }).expect("it ends in time");
}

/// A registry that does not answer its first requests.
struct Flaky(std::cell::Cell<u32>);

impl Registry for Flaky {
    fn ask<'a>(&'a self, method: &'static str, path: &'a str, _: &'a str, _: String) -> Answering<'a> {
        let number = self.0.replace(self.0.get() + 1);
        let body = match (method, path) {
            ("POST", "/subjects/orders-value/versions") => r#"{"id":7}"#.to_owned(),
            ("GET", "/schemas/ids/7") => r#"{"schema":"\"string\""}"#.to_owned(),
            _ => panic!("{method} {path} is not asked"),
        };
        Box::pin(async move {
            match number {
                0 => Err("connection refused".to_owned()),
                1 => Ok(Answer { status: 500, body: r#"{"error_code":50001,"message":"no"}"#.into() }),
                // The schema is registered, and then cannot be had.
                3 => Err("connection reset".to_owned()),
                _ => Ok(Answer { status: 200, body }),
            }
        })
    }
}

#[test]
fn a_schema_is_kept_only_once_it_is_answered() {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let schemas = Schemas::new(Flaky(std::cell::Cell::new(0)));
    let register = || runtime.block_on(Avro::register(&schemas, Part::Value("orders"), r#""string""#));
    assert_eq!(register().unwrap_err(), Error::NoAnswer("connection refused".into()));
    assert_eq!(register().unwrap_err(), Error::Refused { code: 50001, message: "no".into() });
    assert_eq!(register().unwrap_err(), Error::NoAnswer("connection reset".into()));
    let reader = Avro::reader(&schemas, Part::Value("orders"));
    let bytes = Bytes::from_static(&[0, 0, 0, 0, 7, 2, b'a']);
    assert!(Deserializer::<String>::deserialize(&reader, "orders", &bytes).is_err(), "nothing is known yet");
    let avro = register().expect("it answers");
    assert_eq!(avro.serialize("orders", &"a"), Ok(bytes.clone()));
    assert_eq!(reader.deserialize("orders", &bytes), Ok("a".to_owned()));
    let header = Header::new("__value_schema_id", Some(Bytes::from_static(b"?")));
    assert!(Deserializer::<String>::deserialize_with_headers(&reader, "orders", &[header], &bytes).is_err());
}
