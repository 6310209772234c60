//! `--world` with `--deterministic`, on our own broker as a simulated process. tests/deterministic has Apache Kafka.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{err, out, own_broker, scratch, tribunal};

const RUN: &str = "run s.toml --world processes --deterministic --no-report";

fn with_faults(test: &str, cluster: &str, faults: &str) -> PathBuf {
    let folder = scratch(&format!("simulated-brokers-{test}"));
    let scenario = format!(
        "name = 's'\nduration = '3s'\ncluster = {{ brokers = 1, fault_atlas = false{cluster} }}\n\
         topic = [{{ name = 'orders', partitions = 1, replication = 1, min_insync = 1 }}]\n\
         workload = [{{ kind = 'producer', topic = 'orders', rate = '5/s' }}]\nfault = [{faults}]\n"
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    folder
}

fn said(folder: &Path, line: &str, code: i32) -> String {
    let output = tribunal(folder, &Vec::from_iter(line.split(' ')));
    let said = out(&output) + &err(&output);
    assert_eq!(output.status.code(), Some(code), "{line}: {said}");
    said
}

#[test]
fn a_power_loss_replays_with_the_same_logs_and_files() {
    let fault = "{ at = '1s', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' }";
    let folder = with_faults("power", "", fault);
    let first = said(&folder, RUN, 100);
    assert!(first.contains("lost-write") && first.contains("bytes of orders-0"), "{first}");
    let again = said(&folder, "replay target/tribunal/latest --no-report --out again --log broker1", 100);
    assert!(again.contains("identical") && again.contains(" s  broker 1  logs: "), "{again}");
    assert!(again.contains("1.000 s  broker 1  loses power\n"), "{again}");
    for name in ["broker-1.log", "broker-files.txt"] {
        let [a, b] =
            ["target/tribunal", "again"].map(|out| fs::read(folder.join(out).join("latest").join(name)).unwrap());
        assert!(!a.is_empty() && a == b, "{name}");
    }
    said(&with_faults("synced", ", flush = 'every-write'", fault), RUN, 0);
}

#[test]
fn a_fault_can_begin_during_the_first_start() {
    let fault = "{ during_start = '5ms', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' }";
    let folder = with_faults("start", "", fault);
    assert!(said(&folder, RUN, 0).contains("lost power"));
    assert!(said(&folder, "run s.toml --seed 0 --no-report", 0).contains("1 fault"));
    assert!(said(&folder, "run s.toml --world processes", 96).contains("add --deterministic"));
    let folder = with_faults("start-target", "", &fault.replace("broker 1", "leader:orders/0"));
    assert!(said(&folder, RUN, 96).contains("is not known during the start"));
}

#[test]
fn a_delay_that_finds_no_thread_is_noted() {
    let folder = with_faults("thread", "", "{ at = '1s', process = { of = 'broker 1', delayed_thread = 'absent' } }");
    assert!(said(&folder, RUN, 0).contains("no thread of broker 1 with \"absent\""));
    assert!(said(&folder, "run s.toml --deterministic", 96).contains("add --world kafka"));
}

#[test]
fn the_folder_that_a_hunt_keeps_of_a_failed_run_replays() {
    let folder =
        with_faults("hunt", "", "{ at = '1s', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' }");
    said(&folder, "hunt s.toml --world processes --deterministic --seeds 0..1 --no-shrink --no-report", 100);
    assert!(said(&folder, "replay target/tribunal/hunt/latest --no-report", 100).contains("identical"));
}
