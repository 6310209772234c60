//! Registries behind HTTP, on a real broker.

use std::time::Duration;

use serde_json::{Value, json};
use tribunal::testing::app::{Context, NewTopic};
use tribunal_registry_client::Registry;
use tribunal_registry_http::Http;
use tribunal_registry_server::{RegistryConfig, Running, TOPIC};
use tribunal_server::{Cluster, ClusterConfig};

/// Runs a test with the addresses of a cluster that has the registry's topic.
pub(crate) fn on_a_cluster(test: impl AsyncFnOnce(Context, Vec<String>) + 'static) {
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

pub(crate) async fn start(brokers: Vec<String>) -> Running {
    let registry =
        Running::start(RegistryConfig::new("127.0.0.1:0".parse().unwrap(), brokers)).await.expect("it listens");
    registry.ready().await.expect("it reads its topic");
    registry
}

pub(crate) async fn ask(registry: &Running, method: &'static str, path: &str, body: String) -> Value {
    let http = Http::new(&format!("http://{}", registry.address())).expect("a URL");
    let answer = http.ask(method, path, "", body).await.expect("it answers");
    serde_json::from_str(&answer.body).expect("an answer is JSON")
}

pub(crate) async fn register(registry: &Running, subject: &str, schema: &str) -> Value {
    ask(registry, "POST", &format!("/subjects/{subject}/versions"), json!({ "schema": schema }).to_string()).await
}
