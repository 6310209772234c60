//! Blocked calls, replaced clients and vanished topics in the key figures, and secrets in no output.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::answers::{first_run, with_scenario, words};
use crate::support::{TRIBUNAL, err, out};

const TRANSACTIONS: &str = "transactional_id = 't', transaction_records = 1";

fn scenario(producer: &str, fault: &str) -> String {
    format!(
        "name = 's'\nduration = '8s'\ncluster = {{ brokers = 1, defaults = 'kafka', fault_atlas = false }}\n\
         topic = [{{ name = 'a', partitions = 1 }}]\nfault = [{fault}]\n\
         workload = [{{ kind = 'producer', topic = 'a', rate = '2/s', {producer} }}]\n"
    )
}

fn figures(test: &str, producer: &str, fault: &str) -> Value {
    first_run(test, &scenario(producer, fault))["figures"].take()
}

fn seconds(wait: &Value) -> f64 {
    wait["length_s"].as_f64().unwrap().round()
}

#[test]
fn a_blocked_commit_misses_each_objective_of_writes() {
    let objectives = "expect = { longest_outage = '1s', availability = '90%', latency = { p99 = '1s' } }";
    let fault = "{ at = '1900ms', request = { api = 'EndTxn', delay = '4s' } }";
    for (fault, is_missed) in [(fault, true), ("", false)] {
        let folder = with_scenario("harm-commit", &(scenario(TRANSACTIONS, fault) + objectives));
        let said = out(&words(&folder, "run s.toml --seed 0 --no-report"));
        for part in [
            "blocked call 4.0 s (commit_transaction)",
            "outage-objective",
            "availability-objective",
            "latency-objective",
        ] {
            assert_eq!((said.contains(part), said.contains("PASS")), (is_missed, !is_missed), "{part}: {said}");
        }
    }
    let last = figures("harm-commit", &format!("{TRANSACTIONS}, for = '2100ms'"), fault);
    assert_eq!(seconds(&last["write_outage"]), 4.0, "{last}");
    let endless = figures("harm-commit", TRANSACTIONS, &fault.replace("4s", "20s"));
    assert_eq!(endless["unsent"], 10, "{endless}");
}

#[test]
fn a_wait_for_metadata_is_an_outage() {
    let run = figures("harm-metadata", "start = '1s'", "{ at = '0s', pause = { broker = 'broker 1' }, for = '4s' }");
    assert_eq!(seconds(&run["write_outage"]), 3.0, "{run}");
    let producer = "start = '1s', settings = { 'max.block.ms' = 1000 }";
    let run = figures("harm-metadata", producer, "{ at = '0s', pause = { broker = 'broker 1' }, for = '4s' }");
    assert!(run["failed"] != 0 && seconds(&run["write_outage"]) == 3.0, "{run}");
}

#[test]
fn sends_that_fail_without_metadata_stall_a_consumer() {
    let text = "name = 's'\nduration = '14s'\ntopic = [{ name = 'a', partitions = 1 }]\n\
        cluster = { brokers = 1, dedicated_controllers = 1, defaults = 'kafka', fault_atlas = false }\n\
        fault = [{ at = '2s', shutdown = { broker = 'broker 1' }, restart_after = '8s' }]\n\
        workload = [\n\
            { kind = 'producer', topic = 'a', rate = '2/s', settings = { 'max.block.ms' = 500 } },\n\
            { kind = 'consumer', topic = 'a' },\n\
        ]\n";
    let run = first_run("harm-stall", text)["figures"].take();
    let [outage, stall] = ["write_outage", "consumer_stall"].map(|wait| seconds(&run[wait]));
    assert!(run["failed"] != 0 && outage >= 7.0 && (stall - outage).abs() <= 1.0, "{run}");
}

#[test]
fn each_fenced_producer_counts_once() {
    let run = figures(
        "harm-fenced",
        TRANSACTIONS,
        "{ at = '2s', request = { api = 'EndTxn', error = 'PRODUCER_FENCED', times = 2 } }",
    );
    assert_eq!(run["replaced_clients"], 2, "{run}");
}

#[test]
fn the_records_of_a_vanished_topic_are_lost() {
    let run = figures(
        "harm-vanished",
        "for = '2s'",
        "{ at = '3s', crash = { broker = 'broker 1', disk = 'wiped', metadata = true }, restart_after = '1s' }",
    );
    assert!(run["lost"] == 4 && run["vanished_topics"][0] == "a", "{run}");
    let run = figures(
        "harm-vanished",
        "for = '2s'",
        "{ at = '3s', crash = { broker = 'broker 1' }, restart_after = 'never' }",
    );
    assert!(run["lost"].is_null() && run["vanished_topics"].is_null(), "{run}");
}

#[test]
fn a_printed_secret_is_in_no_output() {
    let text = r#"name = "s"
cluster = { brokers = 1 }
serve = { command = ["sh", "-c", "echo out $0; printf 'error: %s' $0 >&2; exit 1", "${secret:WORD}"] }"#;
    let simulated = cfg!(all(target_os = "linux", target_arch = "x86_64")).then_some("--deterministic");
    for how in simulated.into_iter().chain(["--listen=127.0.0.1:0"]) {
        let (folder, mut serve) = (with_scenario("harm-secret", text), Command::new(TRIBUNAL));
        serve.args(["serve", how, "--scenario=s.toml", "--junit=junit.xml", "--out=o"]).env("WORD", "swordfish");
        let served = serve.current_dir(&folder).output().unwrap();
        let said = out(&served) + &err(&served);
        assert!(
            said.contains("out [hidden]") && said.contains("error: [hidden]") && !said.contains("swordfish"),
            "{said}"
        );
        let files = fs::read_dir(folder.join("o/latest")).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|path| path.is_file()).chain([folder.join("junit.xml")]) {
            assert!(!String::from_utf8_lossy(&fs::read(&file).unwrap()).contains("swordfish"), "{}", file.display());
        }
    }
}
