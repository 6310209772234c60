//! A registry behind HTTP, on a real broker, goes on after bad input.

use std::time::Duration;

use serde_json::{Value, json};
use tribunal::testing::app::{Context, NewTopic, ProducerRecord};
use tribunal_registry_client::Registry;
use tribunal_registry_http::Http;
use tribunal_registry_server::{Running, TOPIC};
use tribunal_server::{Cluster, ClusterConfig};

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

/// Runs a test with the addresses of a cluster that has the registry's topic.
fn on_a_cluster(test: impl AsyncFnOnce(Context, Vec<String>) + 'static) {
    let folder = tempfile::tempdir().unwrap();
    let config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), &folder.path().join("brokers")).unwrap();
    let cluster = Cluster::start(config).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let brokers: Vec<String> = cluster.addresses().map(|(_, address)| address.to_string()).collect();
    let (addresses, path) = (brokers.clone(), folder.path().join("app"));
    let all = async {
        cluster.ready(Duration::from_secs(30)).await.unwrap();
        let app = async move |ctx: Context| {
            let configs = vec![("cleanup.policy".into(), "compact".into())];
            let topic = NewTopic { partitions: Some(1), replication: Some(1), configs, ..NewTopic::new(TOPIC) };
            ctx.admin().create_topic(topic).await.expect("it is created");
            test(ctx, addresses).await;
            Ok::<(), String>(())
        };
        tribunal_app_tokio::run(brokers, path, app).await.unwrap().unwrap();
        cluster.shut_down().await;
    };
    runtime.block_on(async { tokio::time::timeout(Duration::from_secs(120), all).await }).expect("it ends");
}

async fn start(brokers: Vec<String>) -> Running {
    let registry = Running::start("127.0.0.1:0".parse().unwrap(), brokers).await.expect("it listens");
    registry.ready().await.expect("it reads its topic");
    registry
}

async fn ask(registry: &Running, method: &'static str, path: &str, body: String) -> Value {
    let http = Http::new(&format!("http://{}", registry.address())).expect("a URL");
    let answer = http.ask(method, path, "", body).await.expect("it answers");
    serde_json::from_str(&answer.body).expect("an answer is JSON")
}

async fn register(registry: &Running, subject: &str, schema: &str) -> Value {
    ask(registry, "POST", &format!("/subjects/{subject}/versions"), json!({ "schema": schema }).to_string()).await
}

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
