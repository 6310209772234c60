//! Which mistakes a simulated hunt reaches, and that each is one finding. The programs are those of `service_shapes.rs`.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::program_hunts::record;
use crate::service_shapes::{PROGRAM, check, write_service};
use crate::support::{own_broker, scratch};

const HUNT: [&str; 6] = ["hunt", "--deterministic", "--no-report", "--single-faults", "--budget=5m", "-j1"];

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn all_faults_that_end_at_one_call_are_one_finding_and_one_accepted_cause() {
    const CAUSE: &str = "duplicate: relay's Produce to orders runs again";
    let folder = scratch("mistake-once");
    write_service(&folder, "1m", "");
    let scenario = fs::read_to_string(folder.join("s.toml")).unwrap();
    fs::write(folder.join("s.toml"), own_broker(scenario.replace("within = \"2s\"", "guarantee = 'at-most-once'")))
        .unwrap();
    let hunt = [&HUNT[..], &["s.toml", "--requests-only", "--max-delay=1s"]].concat();
    check(&folder, "", &hunt, 100, &[&format!("cause:  {CAUSE}"), "also follows", "arrived more than once"]);
    assert_eq!(record(&folder).findings.len(), 1);
    // The second is what 8e6612b9 has printed for the first of its findings.
    for cause in [CAUSE, "at-most-once after unknown outcome at Produce orders"] {
        fs::write(folder.join("known.toml"), format!("accept = [{{ cause = {cause:?}, reason = 'known' }}]")).unwrap();
        check(&folder, "", &[&hunt[..], &["--accept=known.toml"]].concat(), 0, &[&format!("accepted `{cause}`")]);
    }
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_service_gets_input_after_an_hour() {
    let folder = scratch("mistake-hour");
    write_service(&folder, "1m", "");
    let scenario = fs::read_to_string(folder.join("s.toml")).unwrap();
    fs::write(folder.join("s.toml"), own_broker(scenario.replace(", within = \"2s\"", ""))).unwrap();
    check(&folder, "expires", &[&HUNT[..], &["s.toml", "--fail-fast"]].concat(), 100, &["after one and two hours"]);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_command_meets_a_restart_of_its_broker() {
    let folder = scratch("mistake-restart");
    let hunt = [&HUNT[..], &["--brokers=1", "--create=orders:1:1", "--fail-fast", "--", "sh", "-c", PROGRAM]].concat();
    check(&folder, "connects once", &hunt, 110, &["restart of broker 1", "the broker is down"]);
}

/// A sink of one key with these deliveries, each of which reads the file of its name.
fn write_sink(folder: &std::path::Path, names: &[&str], keys: &str, faults: &str) {
    let delivery = |name| {
        format!(
            "{{ name = '{name}', from = 'orders', match = 'json:id', to_command = ['cat', '${{TMPDIR}}/{name}'], {keys} }}"
        )
    };
    let scenario = format!(
        "name = 'sink'
        cluster = {{ brokers = 1 }}
        topic = [{{ name = 'orders', partitions = 1 }}]
        app = [{{ name = 'sink', command = ['sh', '-c', '{PROGRAM}'] }}]
        workload = [{{ kind = 'producer', topic = 'orders', serializer = 'json', keys = 1, at = ['0s'] }}]
        delivery = [{}]
        fault = [{faults}]",
        Vec::from_iter(names.iter().map(delivery)).join(", ")
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
}

#[test]
fn an_overwritten_value_is_progress_and_an_outdated_one_fails() {
    let folder = scratch("mistake-last-value");
    let input = "{ episode = 1, input = { records = 3 } }, { episode = 2, input = { records = 2 } }";
    write_sink(&folder, &["a"], "last_value = true", input);
    let run = ["serve", "--deterministic", "s.toml", "--no-report"];
    check(&folder, "overwrites", &run, 0, &["6 in, 1 keys, 0 without their last value"]);
    check(&folder, "keeps first", &run, 100, &["last-value", "has \"p0-0\", but its last input is \"p0-3\""]);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn an_accepted_harm_does_not_hide_that_of_another_delivery() {
    let folder = scratch("mistake-hidden");
    write_sink(&folder, &["a", "b"], "guarantee = 'at-most-once'", "");
    fs::write(folder.join("known.toml"), "accept = [{ cause = 'duplicate in delivery a', reason = 'known' }]").unwrap();
    let hunt = [&HUNT[..], &["s.toml", "--fail-fast", "--accept=known.toml"]].concat();
    check(&folder, "appends", &hunt, 100, &["accepted `duplicate in delivery a`", "cause:  duplicate in delivery b"]);
}
