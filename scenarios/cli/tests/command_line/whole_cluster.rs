//! `tribunal check` for what one partition cannot show: controllers, zones, internal topics, replica lists and releases.

use std::fs;

use serde_json::Value;

use super::support::{err, lines, out, scratch, tribunal};

const ORDERS: &str = "topic = [{ name = 'orders', replication = 3, min_insync = 2 }]\n";

/// The answers for each set of topics, the worst first. The limit suffices for one fault, and mostly for two.
fn check(test: &str, text: &str, limit: &str) -> Vec<Value> {
    let folder = scratch(test);
    fs::write(folder.join("s.toml"), format!("name = 's'\n{text}")).unwrap();
    let done = tribunal(&folder, &["check", "s.toml", "--limit", limit, "--message-format", "json"]);
    let all = lines(&done, "tolerance");
    assert_eq!(all[0]["exit_code"], done.status.code().unwrap(), "{}{}", out(&done), err(&done));
    for harm in all.iter().flat_map(|answer| answer["harms"].as_array().unwrap()) {
        assert!(harm["faults"].is_null() || harm["runs"][0]["showed"] == true, "{harm}");
    }
    all
}

fn harm<'a>(answer: &'a Value, name: &str) -> &'a Value {
    answer["harms"].as_array().unwrap().iter().find(|harm| harm["harm"] == name).unwrap()
}

/// The harms that one fault does.
fn after_one_fault(answer: &Value) -> Vec<&str> {
    let harms = answer["harms"].as_array().unwrap().iter().filter(|harm| harm["faults"] == 1 && harm["counts"] == true);
    harms.map(|harm| harm["harm"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn one_controller_or_one_replica_of_the_offsets_fails() {
    let answer = &check("one-controller", &format!("cluster = {{ controllers = 1 }}\n{ORDERS}"), "150")[0];
    assert_eq!(after_one_fault(answer), ["writes-stop", "consumers-stop"]);
    assert_eq!(answer["remedies"].to_string(), r#"[["3 controllers"]]"#);
    let answer =
        &check("one-offsets-replica", &format!("cluster = {{ internal_replication = 1 }}\n{ORDERS}"), "150")[0];
    assert_eq!(after_one_fault(answer), ["commit-lost", "skipped", "consumers-stop"]);
    assert_eq!((&harm(answer, "transactions-stop")["faults"], &answer["exit_code"]), (&1.into(), &100.into()));
    assert_eq!(answer["remedies"].to_string(), r#"[["3 replicas for each partition of __consumer_offsets"]]"#);
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn a_topic_is_as_safe_as_its_weakest_partition() {
    let text = "topic = [{ name = 'crowded', min_insync = 2 }, { name = 'short', min_insync = 2 }, { name = 'spread', min_insync = 2 }]
        [cluster]
        brokers = 6
        racks = ['a', 'b', 'c']
        assignment = { crowded = [[1, 2, 3], [5, 3, 2]], short = [[1, 2, 3], [5], [3, 1, 2]], spread = [[4, 5, 6]] }";
    let [short, crowded, spread] = &check("weakest-partition", text, "300")[..] else { panic!("the topics differ") };
    assert_eq!(harm(short, "lost")["partition"], "short/1 on broker 5");
    let stop = harm(crowded, "writes-stop");
    assert_eq!((&stop["faults"], &stop["partition"]), (&1.into(), &"crowded/1 on brokers 5, 3 and 2".into()));
    assert_eq!(stop["steps"].to_string(), r#"["zone b loses power"]"#);
    assert!(crowded["remedies"][0][0].as_str().unwrap().starts_with("a reassignment"), "{crowded}");
    assert_eq!((&spread["topics"][0], &spread["exit_code"]), (&"spread".into(), &0.into()));
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn two_zones_need_four_replicas_and_lose_records_after_two_faults() {
    let cluster = "cluster = { brokers = 4, racks = ['east', 'west'], dedicated_controllers = 3, \
                   controller_racks = ['east', 'west', 'witness'], deployment = { unchangeable = ['racks'] } }";
    let answer = &check("two-zones", &format!("{cluster}\n{ORDERS}"), "200")[0];
    assert_eq!(["writes-stop", "lost"].map(|name| harm(answer, name)["zones"]["faults"].as_u64()), [Some(1), Some(2)]);
    assert_eq!(answer["remedies"].to_string(), r#"[["4 replicas for each partition of the topic"]]"#);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn the_answer_is_that_of_the_users_release_and_library() {
    let text = format!(
        "cluster = {{ deployment = {{ release = '3.9.1' }} }}\n{ORDERS}\
         workload = [{{ kind = 'producer', topic = 'orders', client = 'librdkafka' }}]"
    );
    let answer = &check("old-release", &text, "30000")[0];
    assert_eq!(harm(answer, "lost")["faults"], 2);
    assert!(harm(answer, "lost")["defects"].to_string().contains("librdkafka"), "{answer}");
    assert!(answer["remedies"][0][0].as_str().unwrap().starts_with("eligible leader replicas"), "{answer}");
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_producer_that_starts_and_a_pipeline_depend_on_more_than_their_partitions() {
    let text = "cluster = { dedicated_controllers = 1, assignment = { __transaction_state = [[1, 2, 3], [3]] } }
        topic = [{ name = 'in', replication = 3, min_insync = 2 }, { name = 'out', replication = 3, min_insync = 2 }]
        workload = [{ kind = 'group', group = 'g', topics = ['in'], commit = 'transaction', to = 'out' }]";
    let answers = check("dependencies", text, "120");
    let input = answers.iter().find(|answer| answer["topics"][0] == "in").unwrap();
    assert_eq!(after_one_fault(input), ["writes-stop", "consumers-stop", "transactions-stop"]);
    assert_eq!(harm(input, "writes-stop")["steps"][2], "a producer starts");
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_transactional_producer_that_starts_needs_the_quorum() {
    let text = "cluster = { dedicated_controllers = 2, offsets_min_insync = 2 }\ntopic = [{ name = 't', replication = 3, min_insync = 2 }]
        workload = [{ kind = 'producer', topic = 't', transactional_id = 'x' }]";
    let answer = check("transactions-and-quorum", text, "200").remove(0);
    assert!(
        ["writes-stop", "transactions-stop"].iter().all(|harm| after_one_fault(&answer).contains(harm)),
        "{answer}"
    );
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn an_old_release_takes_no_writes_below_its_minimum() {
    let text = "cluster = { deployment = { release = '3.4.1' }, settings = { 'min.insync.replicas' = 2 } }\ntopic = [{ name = 't' }]";
    let answer = check("old-minimum", text, "1000").remove(0);
    assert_eq!(answer["always"]["harm"], "writes-stop");
    assert!(answer["remedies"].to_string().contains("3 replicas for each partition of the topic"), "{answer}");
}

#[test]
fn a_cluster_that_cannot_create_its_offsets_topic_fails() {
    let folder = scratch("no-offsets-topic");
    let broker = |id| format!("  k{id}: {{ image: 'apache/kafka:4.1.1', environment: {{ KAFKA_NODE_ID: {id} }} }}\n");
    fs::write(folder.join("compose.yml"), format!("services:\n{}{}", broker(1), broker(2))).unwrap();
    let done = tribunal(&folder, &["check", "--from", "compose.yml", "--limit", "1"]);
    assert_eq!(done.status.code(), Some(100), "{}", err(&done));
    assert!(out(&done).starts_with("FAIL orders: consumers stop without any fault"), "{}", out(&done));
}

#[test]
fn a_run_has_the_replica_lists_of_its_file() {
    let folder = scratch("assignment");
    let text = "name = 's'\nduration = '3s'\ntopic = [{ name = 'a.b' }]\nworkload = [{ kind = 'group', group = 'g', topics = ['a.b'] }]
        fault = [{ at = '2s', crash = { broker = 'coordinator:g' }, restart_after = '500ms' }]
        [cluster]\nbrokers = 4\n[cluster.assignment]\n__consumer_offsets = [[4]]\n";
    fs::write(folder.join("s.toml"), format!("{text}'a.b' = [[1, 2, 3], [2], [3, 1]]")).unwrap();
    let done = tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report", "--message-format", "json"]);
    let nodes = lines(&done, "run").remove(0)["nodes"].take();
    let held = Vec::from_iter(nodes.as_array().unwrap().iter().map(|node| node["replicas"]["a.b"].to_string()));
    assert_eq!(held, ["[0,2]", "[0,1]", "[0,2]", "null"]);
    let faults = fs::read_to_string(folder.join("target/tribunal/s/0x0/faults.jsonl")).unwrap();
    assert!(faults.contains("b4"), "{faults}");
    for (lists, said) in [
        ("'a.b' = [[1, 5]]", "the ids 1 to 4"),
        ("'a.b' = [[1, 1]]", "name each broker once"),
        ("'a.b' = [[]]", "at least one broker"),
        ("a.b = [[1]]", "put quotes around"),
        ("ab = [[1]]", "unknown topic `ab`"),
    ] {
        fs::write(folder.join("s.toml"), format!("{text}{lists}")).unwrap();
        let refused = tribunal(&folder, &["validate", "s.toml"]);
        assert!(refused.status.code() == Some(96) && err(&refused).contains(said), "{lists}: {}", err(&refused));
    }
}
