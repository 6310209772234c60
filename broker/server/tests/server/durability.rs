//! Acknowledged records survive a restart and the departure of a broker, and every client can read them.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::common::{Client, PATIENCE, batch, block_on, first, produce, start, start_with};
use tempfile::tempdir;
use tokio::net::TcpSocket;
use tribunal_protocol::messages::DeleteTopicsRequest;
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_server::admin::{CreateError, NewTopic, create_topics};
use tribunal_server::{Cluster, ClusterConfig, Member, StartError};

#[test]
fn a_restart_keeps_topics_and_records() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    assert_eq!(client.produce("t", -1, &["a", "b"]), Ok(0));
    block_on(cluster.shut_down());

    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    client.leader("t", 0);
    assert_eq!(client.values("t"), ["a", "b"]);
    assert_eq!(client.produce_at_last("t", &["c"]), 2);
    block_on(cluster.shut_down());
}

#[test]
fn a_deleted_topics_folder_is_renamed_and_then_removed() {
    let folder = tempdir().unwrap();
    let cluster = start_with(1, folder.path(), |config| {
        // The test must see the renamed folder, even on a busy machine.
        config.settings.file_delete_delay = tribunal_contract::Span::from_secs(5);
    });
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["old"]);
    let folders = || partition_folders(folder.path(), "t-0");
    assert_eq!(folders(), ["t-0"]);
    let gone = DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 10_000, ..Default::default() };
    client.call(5, gone);
    until(|| matches!(&folders()[..], [name] if name.starts_with("t-0.") && name.ends_with("-delete")));
    client.create("t", 1, 1);
    client.leader("t", 0);
    client.produce_at_last("t", &["new"]);
    assert_eq!(client.values("t"), ["new"]);
    until(|| folders() == ["t-0"]);
    block_on(cluster.shut_down());
}

#[test]
fn a_folder_of_no_topic_is_set_aside_and_kept() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    for topic in ["t", "other"] {
        client.create(topic, 1, 1);
        client.leader(topic, 0);
        client.produce_at_last(topic, &[topic]);
    }
    block_on(cluster.shut_down());
    // The operator swaps one topic's folder for another's, and adds a folder without an owner.
    let data = folder.path().join("broker-1");
    fs::remove_dir_all(data.join("t-0")).unwrap();
    fs::rename(data.join("other-0"), data.join("t-0")).unwrap();

    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    for topic in ["t", "other"] {
        client.leader(topic, 0);
        let offset = client.produce_at_last(topic, &["again"]);
        assert_eq!((offset, client.values(topic)), (0, vec!["again".to_owned()]), "{topic}");
    }
    block_on(cluster.shut_down());
    let strays = partition_folders(folder.path(), "t-0.");
    assert!(matches!(&strays[..], [name] if name.ends_with("-stray")), "{strays:?}");
    let records = data.join(&strays[0]).join("00000000000000000000.log");
    assert!(fs::metadata(records).unwrap().len() > 0, "the folder that was set aside has lost its records");
}

#[test]
fn large_batches_need_a_limit_that_allows_them() {
    let folder = tempdir().unwrap();
    let cluster = start_with(3, folder.path(), |config| {
        config.settings.log.max_message_bytes = 6 << 20;
        config.settings.topic.min_insync_replicas = 2;
    });
    let mut client = Client::connect(first(&cluster));
    client.create("large", 1, 3);
    let leader = client.leader("large", 0);
    let mut client = Client::connect(leader);
    let five = "x".repeat(5 << 20);
    client.produce_at_last("large", &[&five]);
    assert_eq!(client.values("large"), [five]);
    let ResponseBody::Produce(answer) = client.call(9, produce("large", -1, batch(&["x".repeat(7 << 20).as_str()])))
    else {
        panic!("another answer")
    };
    assert_eq!(answer.responses[0].partition_responses[0].error_code, ErrorCode::MessageTooLarge.code());
    block_on(cluster.shut_down());
}

#[test]
fn a_broker_that_shuts_down_moves_its_leaders() {
    let folder = tempdir().unwrap();
    let (addresses, _kept) = free_addresses();
    let one = |id: i32| {
        let mut elsewhere: BTreeMap<i32, String> =
            addresses.iter().map(|(id, address)| (*id, address.to_string())).collect();
        elsewhere.remove(&id);
        let member = Member::new(id, addresses[&id], folder.path().join(id.to_string()));
        let mut config = ClusterConfig::new(vec![member], elsewhere);
        config.cluster_id = Some("MkU3OEVBNTcwNTJENDM2Qg".into());
        config.settings.topic.min_insync_replicas = 2;
        Cluster::start(config).unwrap()
    };
    let mut brokers: BTreeMap<i32, Cluster> = (1..=3).map(|id| (id, one(id))).collect();
    for broker in brokers.values() {
        block_on(broker.ready(PATIENCE)).unwrap();
    }
    let mut client = Client::connect(addresses[&1]);
    // The controller must know all three brokers before it can create a topic with three replicas.
    while broker_count(&mut client) < 3 {
        std::thread::yield_now();
    }
    client.create("t", 1, 3);
    let mut expected = Vec::new();
    for round in 0..3 {
        let any = brokers.keys().next().copied().unwrap();
        let leader = Client::connect(addresses[&any]).leader("t", 0);
        let value = format!("round {round}");
        let offset = Client::connect(leader).produce_at_last("t", &[&value]);
        assert_eq!(offset, expected.len() as i64);
        expected.push(value);
        // The leader shuts down and returns.
        let leaves = addresses.iter().find(|(_, address)| **address == leader).map(|(id, _)| *id).unwrap();
        block_on(brokers.remove(&leaves).unwrap().shut_down());
        let other = brokers.keys().next().copied().unwrap();
        let mut client = Client::connect(addresses[&other]);
        let next = client.leader("t", 0);
        assert_ne!(next, leader, "the broker that has shut down still leads");
        assert_eq!(Client::connect(next).values("t"), expected);
        brokers.insert(leaves, one(leaves));
        block_on(brokers[&leaves].ready(PATIENCE)).unwrap();
    }
    for (_, broker) in brokers {
        block_on(broker.shut_down_now());
    }
}

#[test]
fn a_topic_waits_for_as_many_brokers_as_it_needs() {
    let folder = tempdir().unwrap();
    let (addresses, _kept) = free_addresses();
    let one = |id: i32| {
        let elsewhere = addresses.iter().filter(|(other, _)| **other != id);
        let elsewhere = elsewhere.map(|(id, address)| (*id, address.to_string())).collect();
        let member = Member::new(id, addresses[&id], folder.path().join(id.to_string()));
        let mut config = ClusterConfig::new(vec![member], elsewhere);
        config.cluster_id = Some("MkU3OEVBNTcwNTJENDM2Qg".into());
        Cluster::start(config).unwrap()
    };
    // A new cluster elects its first controller once every voter is there. Then the others may still have to register.
    let brokers = [one(1), one(2), one(3)];
    block_on(brokers[0].ready(PATIENCE)).unwrap();
    let topics = ["t:1:3".parse::<NewTopic>().unwrap()];
    block_on(create_topics(addresses[&1], &topics, 3, PATIENCE)).unwrap();
    Client::connect(addresses[&1]).leader("t", 0);
    // There will be no fourth broker.
    let never = ["u:1:4".parse::<NewTopic>().unwrap()];
    let never = block_on(create_topics(addresses[&1], &never, 3, Duration::from_secs(3_600)));
    assert!(matches!(never, Err(CreateError::Refused { .. })), "{never:?}");
    for broker in brokers {
        block_on(broker.shut_down_now());
    }
}

#[test]
fn a_folder_serves_one_broker_of_one_cluster_at_a_time() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let again = |change: &dyn Fn(&mut ClusterConfig)| {
        let mut config = ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), folder.path()).unwrap();
        change(&mut config);
        match Cluster::start(config) {
            Ok(_) => panic!("it starts"),
            Err(error) => error,
        }
    };
    assert!(matches!(again(&|_| ()), StartError::Locked { .. }));
    let taken = first(&cluster);
    assert!(matches!(again(&|config| config.members[0].listen = taken), StartError::Bind { .. }));
    block_on(cluster.shut_down());

    let other = again(&|config| config.cluster_id = Some("MkU3OEVBNTcwNTJENDM2Qg".into()));
    assert!(matches!(other, StartError::OtherCluster { .. }), "{other}");
    let other = again(&|config| config.members[0].id = 2);
    assert!(matches!(other, StartError::OtherNode { theirs: 1, ours: 2, .. }), "{other}");
    assert!(other.to_string().contains("--data"), "it does not say what to do: {other}");
    let broker = folder.path().join("broker-1");
    fs::write(broker.join("meta.properties"), "version=1\nnode.id=one\n").unwrap();
    let damaged = again(&|_| ()).to_string();
    assert!(damaged.contains("meta.properties: line 2: `node.id` is no number; restore the file"), "{damaged}");
    for of_kafka in ["bootstrap.checkpoint", "__cluster_metadata-0/partition.metadata"] {
        fs::write(broker.join(of_kafka), "").unwrap();
    }
    assert!(matches!(again(&|_| ()), StartError::OfKafka { .. }));
}

#[test]
fn a_broker_with_a_new_directory_id_leads_its_partitions() {
    let folder = tempdir().unwrap();
    for (value, offset) in [("a", 0), ("b", 1)] {
        let cluster = start_with(1, folder.path(), |config| config.cluster_id = Some("MkU3OEVBNTcwNTJENDM2Qg".into()));
        let mut client = Client::connect(first(&cluster));
        if offset == 0 {
            client.create("t", 1, 1);
        }
        client.leader("t", 0);
        assert_eq!(client.produce_at_last("t", &[value]), offset);
        block_on(cluster.shut_down());
        fs::remove_file(folder.path().join("broker-1/meta.properties")).unwrap();
    }
}

/// The names in the folder of broker 1 that begin with `begin`.
fn partition_folders(data: &Path, begin: &str) -> Vec<String> {
    let names =
        fs::read_dir(data.join("broker-1")).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut found: Vec<String> = names.filter(|name| name.starts_with(begin)).collect();
    found.sort_unstable();
    found
}

fn until(holds: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "the condition never held");
        std::thread::yield_now();
    }
}

fn broker_count(client: &mut Client) -> usize {
    let ResponseBody::Metadata(answer) = client.call(12, tribunal_protocol::messages::MetadataRequest::default())
    else {
        panic!("another answer")
    };
    answer.brokers.len()
}

/// Free addresses for the brokers 1 to 3, and sockets that keep other tests from being given their ports. Only Linux lets a
/// broker listen beside such a socket.
fn free_addresses() -> (BTreeMap<i32, SocketAddr>, Option<[TcpSocket; 3]>) {
    let sockets = [(); 3].map(|()| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        socket
    });
    let addresses = (1..).zip(sockets.iter().map(|socket| socket.local_addr().unwrap())).collect();
    (addresses, cfg!(target_os = "linux").then_some(sockets))
}

#[test]
fn a_broker_that_is_busy_at_its_start_is_waited_for() {
    let (folder, within) = (tempdir().unwrap(), Duration::from_secs(5));
    let cluster =
        Cluster::start(ClusterConfig::local(1, "127.0.0.1:0".parse().unwrap(), folder.path()).unwrap()).unwrap();
    // A pause blocks the broker's thread, as a long recovery does.
    let host = cluster.host(1).unwrap();
    host.pause();
    let recovery = async {
        tokio::time::sleep(within + Duration::from_secs(1)).await;
        host.resume();
    };
    block_on(async { tokio::join!(cluster.ready(within), recovery).0 }).unwrap();
}
