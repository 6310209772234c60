//! Faults of a running cluster: processes, machines, links and requests.

use std::io::Write;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use crate::common::{Client, PATIENCE, block_on, first, start, start_with};
use tempfile::tempdir;
use tribunal_common::Obs;
use tribunal_contract::{DiskError, Span};
use tribunal_protocol::{ApiKey, ErrorCode, ResponseBody};
use tribunal_server::faults::{DiskOperation, Effect, End, RequestFault, Slowness};
use tribunal_server::{Death, Report};

/// Lets a fault happen to the next produce only.
fn next_produce(effect: Effect) -> Arc<RequestFault> {
    Arc::new(RequestFault { times: 1, ..RequestFault::new(ApiKey::Produce, effect) })
}

#[test]
fn a_killed_broker_returns_at_its_port_with_its_records() {
    let folder = tempdir().unwrap();
    let mut cluster = start_with(1, folder.path(), |config| {
        config.restarts = true;
        // The broker can register again once its old session has ended.
        config.settings.session_timeout = Span::from_secs(1);
        config.settings.heartbeat_interval = Span::from_millis(200);
    });
    let address = first(&cluster);
    let mut client = Client::connect(address);
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["a", "b"]);
    cluster.kill(1, Death::Killed);
    assert!(client.answer(ApiKey::Produce, 9).is_none(), "the connection is closed");
    assert!(std::net::TcpStream::connect(address).is_err(), "nobody listens");
    assert!(!cluster.is_up(1));
    cluster.start_again(1).unwrap();
    block_on(cluster.ready(PATIENCE)).unwrap();
    let mut client = Client::connect(address);
    client.leader("t", 0);
    client.produce_at_last("t", &["c"]);
    assert_eq!(client.values("t"), ["a", "b", "c"]);
    cluster.drop_all();
}

#[test]
fn a_power_loss_takes_what_was_not_synced() {
    let folder = tempdir().unwrap();
    let mut cluster = start_with(1, folder.path(), |config| config.restarts = true);
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["lost"]);
    cluster.kill(1, Death::PowerLoss);
    let log = folder.path().join("broker-1/t-0/00000000000000000000.log");
    assert_eq!(std::fs::metadata(log).unwrap().len(), 0);
    cluster.drop_all();
}

#[test]
fn a_request_fails_before_or_after_it_takes_effect() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let network = cluster.network().clone();
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["0"]);
    let error = ErrorCode::NotEnoughReplicas;
    network.refuse(next_produce(Effect::Error { error, applied: false }));
    assert_eq!(client.produce("t", -1, &["refused"]), Err(error));
    network.refuse(next_produce(Effect::Error { error: ErrorCode::RequestTimedOut, applied: true }));
    assert_eq!(client.produce("t", -1, &["1"]), Err(ErrorCode::RequestTimedOut));
    network.refuse(next_produce(Effect::Throttle(Duration::from_millis(70))));
    let records = crate::common::produce("t", -1, crate::common::batch(&["2"]));
    let ResponseBody::Produce(answer) = client.call(9, records) else { panic!("another answer") };
    assert_eq!((answer.throttle_time_ms, answer.responses[0].partition_responses[0].error_code), (70, 0));
    for (value, applied) in [("dropped", false), ("3", true)] {
        network.refuse(next_produce(Effect::Close { applied }));
        let (_, frame) = client.frame(9, crate::common::produce("t", -1, crate::common::batch(&[value])));
        client.stream.write_all(&frame).unwrap();
        assert!(client.answer(ApiKey::Produce, 9).is_none(), "the connection is closed");
        client = Client::connect(first(&cluster));
    }
    network.refuse(next_produce(Effect::Delay(Duration::from_millis(1))));
    assert_eq!(client.produce("t", -1, &["4"]), Ok(4));
    assert_eq!(client.values("t"), ["0", "1", "2", "3", "4"]);
    cluster.drop_all();
}

#[test]
fn what_a_cut_holds_back_arrives_when_it_heals() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let network = cluster.network().clone();
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["a"]);
    for (from, to) in [(End::Clients, End::Broker(1)), (End::Broker(1), End::Clients)] {
        network.cut(from, to);
        let (_, frame) = client.frame(9, crate::common::produce("t", -1, crate::common::batch(&["b"])));
        client.stream.write_all(&frame).unwrap();
        client.stream.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
        let mut byte = [0];
        let waited = client.stream.peek(&mut byte).unwrap_err().kind();
        assert_eq!(waited, std::io::ErrorKind::WouldBlock, "{from:?} to {to:?}");
        client.stream.set_read_timeout(Some(PATIENCE)).unwrap();
        network.uncut(from, to);
        assert!(client.answer(ApiKey::Produce, 9).is_some());
    }
    network.slow(
        End::Clients,
        End::Broker(1),
        Some(Slowness { latency: (Duration::from_millis(5), Duration::from_millis(9)), bandwidth: Some(100_000) }),
    );
    assert_eq!(client.produce("t", -1, &["c"]), Ok(3));
    network.reset(End::Clients, End::Broker(1));
    assert!(client.answer(ApiKey::Produce, 9).is_none());
    cluster.drop_all();
}

#[test]
fn a_fault_of_one_client_spares_the_others() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let network = cluster.network().clone();
    let (named, broker) = (End::client(b"billing"), End::Broker(1));
    // The link is cut before the broker can know whose connection it is.
    network.cut(named, broker);
    let mut struck = Client::connect(first(&cluster));
    let versions = [&[0, 0, 0, 17, 0, 18, 0, 0, 0, 0, 0, 1, 0, 7][..], b"billing"].concat();
    struck.stream.write_all(&versions).unwrap();
    let mut other = Client::connect(first(&cluster));
    other.create("t", 1, 1);
    struck.stream.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
    assert_eq!(struck.stream.peek(&mut [0]).unwrap_err().kind(), std::io::ErrorKind::WouldBlock);
    struck.stream.set_read_timeout(Some(PATIENCE)).unwrap();
    network.uncut(named, broker);
    assert!(struck.answer(ApiKey::ApiVersions, 0).is_some());
    network.reset(named, broker);
    assert!(struck.answer(ApiKey::ApiVersions, 0).is_none());
    other.leader("t", 0);
    cluster.drop_all();
}

#[test]
fn brokers_that_are_cut_off_replicate_again_after_healing() {
    let folder = tempdir().unwrap();
    let cluster = start(3, folder.path());
    let network = cluster.network().clone();
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 3);
    let address = client.leader("t", 0);
    let leader = cluster.addresses().find(|(_, found)| *found == address).unwrap().0;
    let mut client = Client::connect(address);
    client.produce_at_last("t", &["a"]);
    let others: Vec<i32> = (1..=3).filter(|id| *id != leader).collect();
    for &other in &others {
        network.cut(End::Broker(other), End::Broker(leader));
    }
    // The leader has its own copy, but no follower fetches any more.
    assert_eq!(client.produce("t", 1, &["b"]), Ok(1));
    assert_eq!(client.values("t"), ["a"]);
    network.heal();
    client.produce_at_last("t", &["c"]);
    assert_eq!(client.values("t"), ["a", "b", "c"]);
    cluster.drop_all();
}

#[test]
fn a_failed_disk_ends_its_broker_only() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["a"]);
    cluster.host(1).unwrap().fail(DiskOperation::Append, DiskError::Io, false);
    let _ = client.produce("t", 1, &["b"]);
    let (broker, reason) = block_on(cluster.failed());
    assert_eq!(broker, 1);
    assert!(reason.contains("input/output error"), "{reason}");
}

#[test]
fn a_cause_is_reported_before_its_effects() {
    let folder = tempdir().unwrap();
    let (witness, reports) = sync_channel(1 << 14);
    let cluster = start_with(3, folder.path(), |config| config.witness = Some(witness));
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 3);
    let mut client = Client::connect(client.leader("t", 0));
    client.produce_at_last("t", &["a", "b"]);
    cluster.drop_all();
    let reports: Vec<Report> = reports.iter().collect();
    let told = reports.iter().position(|report| matches!(report, Report::Acknowledged(told) if told.all));
    let told = told.expect("the client was told");
    let Report::Acknowledged(acknowledged) = &reports[told] else { panic!("found above") };
    assert_eq!((acknowledged.base, acknowledged.count), (0, 2));
    let appends = |reports: &[Report]| {
        let observed = reports.iter().filter_map(|report| match report {
            Report::Observed { broker, observations, .. } => Some((broker, observations)),
            _ => None,
        });
        let of_topic = |obs: &Obs| matches!(obs, Obs::Appended { log, .. } if log.topic == acknowledged.topic);
        observed.filter(|(_, observations)| observations.iter().any(of_topic)).count()
    };
    assert_eq!(appends(&reports[..told]), 3, "every replica has the batch before it is acknowledged");
    let ended = reports.iter().filter(|report| matches!(report, Report::Ended { .. })).count();
    assert_eq!(ended, 3);
}
