//! In a run that predicts Kafka, a setting or a disk fault works as it does there, or is refused.

use std::fs;

use tribunal_language::{Assignor, Commit, From, Isolation, Partitioner, Plan, Scenario, Source, Workload};
use tribunal_world::capabilities::ON_KAFKA;

use crate::support::{err, out, scratch, tribunal};

const SAFE: &str = "behaviour = 'safe',";

/// The exit code and output of a producer's run with these keys of `[cluster]`, and further lines.
fn run(test: &str, cluster: &str, lines: &str) -> (i32, String) {
    let text = format!(
        "name = 's'\nduration = '16s'\ncluster = {{ {cluster} dedicated_controllers = 1 }}\n\
         topic = [{{ name = 't', partitions = 3, replication = 3, min_insync = 2 }}]\n\
         workload = [{{ kind = 'producer', topic = 't', rate = '6/s' }}]\n{lines}"
    );
    let folder = scratch(test);
    fs::write(folder.join("s.toml"), text).unwrap();
    let output = tribunal(&folder, &["run", "s.toml", "--seed=0", "-j1", "--no-report"]);
    (output.status.code().unwrap(), out(&output) + &err(&output))
}

#[track_caller]
fn assert_exit(expected: i32, (code, said): (i32, String)) -> String {
    assert_eq!(code, expected, "{said}");
    said
}

#[test]
fn an_uncontrolled_shutdown_stops_writes() {
    let lines = "fault = [{ at = '2s', shutdown = { broker = 'leader:t/0' }, restart_after = '13s' }]\n\
                 expect = { longest_outage = '4s' }";
    let off = "settings = { 'controlled.shutdown.enable' = false },";
    assert_exit(0, run("uncontrolled", "", lines));
    assert_exit(100, run("uncontrolled", off, lines));
    let said = assert_exit(0, run("uncontrolled", &format!("{SAFE} {off}"), lines));
    assert!(said.contains("without effect: controlled.shutdown.enable"), "{said}");
}

#[test]
fn followers_wait_for_their_minimum_bytes() {
    let (lines, waits) =
        ("expect = { latency = { p50 = '100ms' } }", "settings = { 'replica.fetch.min.bytes' = 65536 },");
    assert_exit(0, run("minimum-bytes", "", lines));
    assert_exit(100, run("minimum-bytes", waits, lines));
}

#[test]
fn a_stalled_leader_stops_writes_throughout() {
    let stall = |keys: &str| {
        format!(
            "fault = [{{ at = '1s', stall_disk = {{ broker = 'leader:t/0'{keys} }}, for = '14s' }}]\n\
             expect = {{ longest_outage = '13s' }}"
        )
    };
    // A broker that stood still would be replaced sooner.
    assert_exit(100, run("stalled-leader", "", &stall("")));
    assert_exit(0, run("stalled-leader", "", &stall(", writes = false")));
    assert_exit(0, run("stalled-leader", SAFE, &stall("")));
}

#[test]
fn a_slow_disk_delays_writes() {
    let lines = "fault = [{ at = '1s', slow_disk = { broker = 'broker 2', factor = 100 }, for = '14s' }]\n\
                 expect = { latency = { p50 = '50ms' } }";
    assert_exit(100, run("slow-disk", "", lines));
    assert_exit(0, run("slow-disk", SAFE, lines));
}

#[test]
fn only_a_decisive_setting_is_refused() {
    let said = assert_exit(96, run("decisive", "settings = { 'max.connections' = 5 },", ""));
    assert!(said.contains("max.connections") && said.contains(ON_KAFKA), "{said}");
    let everyday = "settings = { 'max.connections' = 5000, 'num.io.threads' = 16, 'delete.topic.enable' = false, \
                    'socket.send.buffer.bytes' = 1048576, 'ssl.keystore.type' = 'PKCS12' },";
    let said = assert_exit(0, run("decisive", everyday, ""));
    assert!(!said.contains("without effect"), "{said}");
}

#[test]
fn a_socket_buffer_is_refused_where_it_limits_throughput() {
    let of_brokers = "settings = { 'socket.receive.buffer.bytes' = 8192 }";
    let of_producer = ", settings = { 'send.buffer.bytes' = 8192 }";
    for (cluster, producer) in [(of_brokers, ""), ("", of_producer)] {
        for (latency, code) in [("1ms", 0), ("50ms", 96)] {
            let text = format!(
                "name = 's'\ncluster = {{ latency = '{latency}', {cluster} }}\ntopic = [{{ name = 't' }}]\n\
                 workload = [{{ kind = 'producer', topic = 't', rate = '20/s', value_size = 10000, for = '1s'{producer} }}]"
            );
            let folder = scratch("socket-buffer");
            fs::write(folder.join("s.toml"), &text).unwrap();
            let output = tribunal(&folder, &["run", "s.toml", "--seed=0", "--no-report"]);
            assert_eq!(output.status.code(), Some(code), "{text}\n{}", err(&output));
        }
    }
}

#[test]
fn a_client_file_has_javas_defaults() {
    let folder = scratch("client-file");
    fs::write(folder.join("c"), "client.id=shop\n").unwrap();
    let workloads = |cluster: &str| {
        let text = format!(
            "name = 's'\ncluster = {{ {cluster} }}\ntopic = [{{ name = 't' }}, {{ name = 'out' }}]\nworkload = [\n\
             {{ kind = 'producer', topic = 't', keys = 9, settings_file = 'c' }},\n\
             {{ kind = 'producer', topic = 't', settings_file = 'c' }},\n\
             {{ kind = 'group', group = 'a', topics = ['t'], protocol = 'consumer', settings_file = 'c' }},\n\
             {{ kind = 'group', group = 'b', topics = ['t'], commit = 'transaction', to = 'out', from = 'earliest', \
             settings_file = 'c' }}]"
        );
        let source = Source::new(folder.join("s.toml").display().to_string(), text);
        let plan = Plan::generate(&Scenario::parse(source).unwrap(), 0);
        assert_eq!(Plan::parse(Source::new("plan", plan.to_toml())).unwrap().workloads, plan.workloads);
        let [Workload::Producer(keyed), Workload::Producer(plain), Workload::Group(group), Workload::Group(pipeline)] =
            &plan.workloads[..]
        else {
            panic!()
        };
        let of_group = (group.from, group.commit, group.assignor);
        ([keyed.partitioner, plain.partitioner], of_group, (pipeline.from, pipeline.isolation))
    };
    assert_eq!(
        workloads(""),
        (
            [Partitioner::Key, Partitioner::Sticky],
            (From::Latest, Commit::Auto, Assignor::Uniform),
            (From::Earliest, Some(Isolation::ReadUncommitted))
        )
    );
    assert_eq!(
        workloads("defaults = 'short'"),
        ([Partitioner::RoundRobin; 2], (From::Earliest, Commit::After, Assignor::Range), (From::Earliest, None))
    );
}
