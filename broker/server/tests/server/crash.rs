//! The state of a broker on real files after its process was killed.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use crate::common::{Client, PATIENCE, block_on, first, start_with};
use tempfile::tempdir;
use tribunal_contract::Span;
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use tribunal_protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest};
use tribunal_server::ClusterConfig;

/// The ListOffsets timestamp for the log start offset.
const EARLIEST: i64 = -2;

/// Shortens the session timeout of a killed broker.
fn quick(config: &mut ClusterConfig) {
    config.settings.session_timeout = Span::from_millis(1_000);
    config.settings.heartbeat_interval = Span::from_millis(200);
}

/// Copies the present files of the brokers, which are those that a killed process leaves.
fn killed(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        match entry.file_type().unwrap().is_dir() {
            true => killed(&entry.path(), &to.join(entry.file_name())),
            // A file may be renamed in the meantime. The files that matter here are no longer written.
            false => drop(fs::copy(entry.path(), to.join(entry.file_name()))),
        }
    }
}

fn until(mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "the condition never held");
        std::thread::yield_now();
    }
}

/// The log start offset of partition 0 of the topic.
fn log_start(client: &mut Client, topic: &str) -> i64 {
    let partitions = vec![ListOffsetsPartition { timestamp: EARLIEST, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.into(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let ResponseBody::ListOffsets(answer) = client.call(5, request) else { panic!("another answer") };
    answer.topics[0].partitions[0].offset
}

#[test]
fn deleted_records_stay_deleted_when_the_broker_is_killed() {
    let (folder, copy) = (tempdir().unwrap(), tempdir().unwrap());
    let cluster = start_with(1, folder.path(), quick);
    let mut client = Client::connect(first(&cluster));
    client.create("orders", 1, 1);
    client.leader("orders", 0);
    for n in 0..10 {
        client.produce_at_last("orders", &[n.to_string().as_str(); 10]);
    }
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 65 }];
    let topics = vec![DeleteRecordsTopic { name: "orders".into(), partitions }];
    client.call(2, DeleteRecordsRequest { topics, timeout_ms: 10_000 });
    let data = folder.path().join("broker-1");
    let reads = |file: &str, text: &str| fs::read_to_string(data.join(file)).is_ok_and(|found| found == text);
    assert!(reads("log-start-offset-checkpoint", "0\n1\norders 0 65\n"));
    assert!(reads("orders-0/leader-epoch-checkpoint", "0\n1\n0 65\n"));
    killed(folder.path(), copy.path());
    block_on(cluster.shut_down());

    let cluster = start_with(1, copy.path(), quick);
    let mut client = Client::connect(first(&cluster));
    client.leader("orders", 0);
    until(|| log_start(&mut client, "orders") == 65);
    assert_eq!(client.produce_at_last("orders", &["next"]), 100);
    block_on(cluster.shut_down());
}

#[test]
fn a_client_waits_while_a_killed_broker_outlasts_its_session() {
    let (folder, copy) = (tempdir().unwrap(), tempdir().unwrap());
    let cluster = start_with(1, folder.path(), quick);
    let mut client = Client::connect(first(&cluster));
    client.create("orders", 1, 1);
    client.leader("orders", 0);
    killed(folder.path(), copy.path());
    block_on(cluster.shut_down());

    let mut config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), copy.path()).unwrap();
    quick(&mut config);
    config.settings.session_timeout = Span::from_secs(5);
    let cluster = tribunal_server::Cluster::start(config).unwrap();
    let mut client = Client::connect(first(&cluster));
    assert!(!cluster.serves(1));
    assert_eq!(client.leader("orders", 0), first(&cluster));
    block_on(cluster.shut_down());
}

/// The lines of the log of this process's brokers, at WARN and above.
#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Lines {
    /// The lines that contain this text.
    fn with(&self, text: &str) -> Vec<String> {
        let all = String::from_utf8(self.0.lock().unwrap().clone()).unwrap();
        all.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
    }
}

/// The segments of partition 0 of a topic, oldest first.
fn segments(data: &Path, topic: &str) -> Vec<PathBuf> {
    let names = fs::read_dir(data.join(format!("broker-1/{topic}-0"))).unwrap().map(|entry| entry.unwrap().path());
    let mut logs: Vec<PathBuf> = names.filter(|path| path.extension().is_some_and(|end| end == "log")).collect();
    logs.sort_unstable();
    logs
}

#[test]
fn a_recovery_reports_removed_records_with_offsets() {
    let lines = Lines::default();
    let writer = lines.clone();
    let log = tracing_subscriber::fmt()
        .with_writer(move || writer.clone())
        .with_ansi(false)
        .with_max_level(tracing_subscriber::filter::LevelFilter::WARN);
    log.init();
    let (folder, copy) = (tempdir().unwrap(), tempdir().unwrap());
    let small = |config: &mut ClusterConfig| {
        quick(config);
        config.settings.log.segment_bytes = 2_000;
    };
    let cluster = start_with(1, folder.path(), small);
    let mut client = Client::connect(first(&cluster));
    for topic in ["rotten", "torn", "whole", "stray"] {
        client.create(topic, 1, 1);
        client.leader(topic, 0);
        for n in 0..20 {
            client.produce_at_last(topic, &[format!("{n:0200}").as_str(); 2]);
        }
    }
    killed(folder.path(), copy.path());
    block_on(cluster.shut_down());
    // The damage: zeros in the middle of the third segment, a truncated tail, and a folder of no topic.
    let rotten = segments(copy.path(), "rotten");
    let count = rotten.len();
    assert!(count > 4);
    let mut bytes = fs::read(&rotten[2]).unwrap();
    bytes[600..900].fill(0);
    fs::write(&rotten[2], bytes).unwrap();
    let torn = segments(copy.path(), "torn").pop().unwrap();
    let bytes = fs::read(&torn).unwrap();
    fs::write(&torn, &bytes[..bytes.len() - 1]).unwrap();
    fs::rename(copy.path().join("broker-1/stray-0"), copy.path().join("broker-1/foreign-0")).unwrap();

    let cluster = start_with(1, copy.path(), small);
    let told = lines.with("records are lost");
    let of = |topic: &str| told.iter().find(|line| line.contains(&format!("partition=\"{topic}-0\""))).cloned();
    let line = of("rotten").expect("a line for the rotten log");
    let cut: i64 = rotten[2].file_stem().unwrap().to_str().unwrap().parse().unwrap();
    let from = cut + 2;
    for part in [
        " WARN ".to_owned(),
        format!("from={from} "),
        format!("records={} ", 40 - from),
        format!("{cut:020}.log, byte "),
        format!("{} segments were removed", count - 3),
    ] {
        assert!(line.contains(&part), "{part}: {line}");
    }
    let line = of("torn").expect("a line for the torn log");
    assert!(line.contains("from=38 "), "{line}");
    assert_eq!(of("whole"), None);
    let stray = lines.with("was set aside");
    assert!(stray.iter().any(|line| line.contains("foreign-0.") && line.contains("start=0 end=40 ")), "{stray:?}");
    block_on(cluster.shut_down());
}
