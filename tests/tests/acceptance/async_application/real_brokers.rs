//! An application of the simulator's tests, on brokers with real sockets and files.

use std::time::Duration;

use tribunal::testing::app::Context;
use tribunal_app_database::OpenDatabase;
use tribunal_server::{Cluster, ClusterConfig};

use super::round_trip;

#[test]
fn a_function_does_the_same_with_real_brokers() {
    let folder = tempfile::tempdir().unwrap();
    let config = ClusterConfig::local(3, "127.0.0.1:0".parse().unwrap(), &folder.path().join("brokers")).unwrap();
    let cluster = Cluster::start(config).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(cluster.ready(Duration::from_secs(30))).unwrap();
    let brokers: Vec<String> = cluster.addresses().map(|(_, address)| address.to_string()).collect();
    let run = tribunal_app_tokio::run(brokers, folder.path().join("app"), async |ctx: Context| {
        // The outbox library turns on the write-ahead log, and keeps the file open.
        let outbox = tribunal_outbox::open(&ctx.folder().unwrap().join("shared.db")).unwrap();
        let database = ctx.database("shared.db").await.unwrap();
        database.call(|sql| sql.execute_batch("CREATE TABLE shared (id)")).await.unwrap();
        assert_eq!(outbox.execute("INSERT INTO shared VALUES (1)", []), Ok(1));
        round_trip(ctx).await
    });
    let within = Duration::from_secs(60);
    let returned = runtime.block_on(async { tokio::time::timeout(within, run).await });
    returned.expect("it ends in time").unwrap().unwrap();
    runtime.block_on(cluster.shut_down());
}
