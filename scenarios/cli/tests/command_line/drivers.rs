//! `--client` and `client`, as far as a shell can stand for a driver. `tests/drivers` has the real libraries.

use std::fs;
use std::process::Command;

use crate::real_brokers::{ONE, expect};
use crate::support::{TRIBUNAL, own_broker, scratch, tribunal};

const HELLO: &str = r#"echo '{"protocol":1,"library":"shell","supports":["idempotence"]}'"#;

#[test]
fn a_broken_driver_is_an_error_and_no_finding() {
    let folder = scratch("drivers-broken");
    fs::write(folder.join("s.toml"), own_broker(ONE.replace("'2s'", "'3s'"))).unwrap();
    let responds = |line: &str| format!("{HELLO}; read request; echo '{line}'; sleep 60");
    for (script, said) in [
        ("echo starting".to_owned(), "wrote `starting` as line 1"),
        (HELLO.replace(":1", ":2"), "another version of the protocol"),
        (format!("{HELLO}; read request; echo 'Error: no memory' >&2; exit 3"), "| Error: no memory"),
        (responds(r#"{"id":1,"outcome":"fine"}"#), "as line 2"),
        (responds(r#"{"id":9,"outcome":"ok"}"#), "responds to id 9"),
        (responds(r#"{"id":1,"outcome":"unsupported","error":"no acks"}"#), "refuses the workload: no acks"),
        (
            format!(r#"{HELLO}; n=0; while read request; do n=$((n+1)); echo '{{"id":'$n',"outcome":"ok"}}'; done"#),
            "never connected",
        ),
    ] {
        fs::write(folder.join("d.sh"), script).unwrap();
        expect(
            &tribunal(&folder, &["run", "s.toml", "--client", "driver:sh d.sh"]),
            if said.starts_with("refuses") { 96 } else { 1 },
            &["the driver `driver:sh d.sh`", said],
        );
    }
    expect(&tribunal(&folder, &["hunt", "--client", "driver:./none"]), 1, &["cannot be run"]);
}

#[test]
fn a_hunt_keeps_its_record_when_the_driver_crashes() {
    let folder = scratch("drivers-crash");
    fs::write(folder.join("s.toml"), own_broker(format!("{ONE}settings={{'send.buffer.bytes'=4096}}"))).unwrap();
    fs::write(folder.join("d.sh"), format!("{HELLO}; read request; echo $request > given")).unwrap();
    let line = ["hunt", "s.toml", "--client", "driver:sh d.sh", "--seeds", "0..2", "--no-report", "--out", "o"];
    expect(&tribunal(&folder, &line), 1, &["seed 0x1 has no verdict", "has ended"]);
    assert!(folder.join("o/hunt.json").exists());
    assert!(fs::read_to_string(folder.join("given")).unwrap().contains(r#""send.buffer.bytes":4096"#));
}

#[test]
fn a_missing_toolchain_is_named() {
    let folder = scratch("drivers-toolchain");
    fs::write(folder.join("s.toml"), own_broker(ONE)).unwrap();
    for (client, tool) in [("aiokafka", "Python"), ("java", "JDK"), ("kafkajs", "Node.js"), ("sarama", "Go")] {
        let mut run = Command::new(TRIBUNAL);
        run.current_dir(&*folder).env("PATH", "/none").env("TRIBUNAL_CACHE", "cache").env_remove("JAVA_HOME");
        expect(
            &run.args(["run", "s.toml", "--client", client]).output().unwrap(),
            1,
            &[&format!("needs {tool}"), "install it"],
        );
    }
}

#[test]
fn what_a_client_cannot_do_is_refused() {
    let folder = scratch("drivers-refused");
    fs::write(folder.join("d.sh"), HELLO).unwrap();
    fs::write(folder.join("s.toml"), own_broker(format!("{ONE}transactional_id='t'\nclient='driver:sh d.sh'")))
        .unwrap();
    fs::write(folder.join("own.toml"), own_broker(ONE)).unwrap();
    fs::create_dir(folder.join("run")).unwrap();
    fs::copy(folder.join("s.toml"), folder.join("run/plan.toml")).unwrap();
    for (line, code, said) in [
        ("run s.toml", 96, "does not support `transactional_id`"),
        ("run s.toml own.toml", 96, "needs --deterministic for simulated time"),
        ("run s.toml --world sim", 2, "kafka:VERSION for real time"),
        ("run s.toml --client tribunal --seed 0 --no-report", 0, "PASS"),
        ("run failed-records-become-dead-letters --client java", 96, "a listener is not supported"),
        ("run s.toml --client rdkafka", 2, "the clients are aiokafka"),
        ("run s.toml --client java:../1.2.3", 2, "a version has three numbers"),
        ("replay run", 2, "give that as --client"),
    ] {
        expect(&tribunal(&folder, &Vec::from_iter(line.split(' '))), code, &[said]);
    }
}

#[test]
fn looking_for_clients_leaves_a_pipe_unread() {
    let (folder, script) = (scratch("drivers-pipe"), r#"echo "$1" | "$0" run /dev/stdin --seed 0 --no-report"#);
    let output = Command::new("sh").args(["-c", script, TRIBUNAL, ONE]).current_dir(&*folder).output().unwrap();
    expect(&output, 0, &["PASS"]);
}
