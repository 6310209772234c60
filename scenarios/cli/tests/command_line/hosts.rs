//! The hosts of apps, with programs that need only a shell. tests/deterministic/hosts.py has databases and every fault.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::path::PathBuf;

use crate::answers::{with_scenario, words};
use crate::deterministic::printed;
use crate::support::{TRIBUNAL, err, out};

const RUN: &str = "run s.toml --deterministic --no-report --seed 0";

fn folder(test: &str, tables: &str) -> PathBuf {
    with_scenario(&format!("hosts-{test}"), &format!("name = 's'\ncluster = {{ brokers = 1 }}\n{tables}"))
}

#[test]
fn a_power_loss_takes_only_the_young_unsynced_bytes_of_its_host() {
    let folder = folder(
        "power",
        r#"duration = "45s"
        fault = [{ at = "42s", crash = { broker = "app:a", power = "lost" }, restart_after = "never" }]
        app = [{ name = "a", command = ["sh", "a.sh"] }, { name = "b", command = ["sh", "b.sh"] }]"#,
    );
    let writer =
        "ln -s \"$PWD\" $TMPDIR/link; cd $TMPDIR; echo a >old; sleep 40; echo a >shared; echo aaa >page; sync page
        sleep 1; printf x 1<>page; echo a >>old; echo a >new; echo a >link/mine; sleep 99";
    fs::write(folder.join("a.sh"), writer).unwrap();
    fs::write(folder.join("b.sh"), "cd $TMPDIR; sleep 40.5; echo b >>shared; echo b >other; sleep 3; grep -s . new old other page shared link/mine; true").unwrap();
    let ran = words(&folder, RUN);
    assert!(out(&ran).contains("app a lost power before it had synced 2 bytes of new"), "{}{}", out(&ran), err(&ran));
    assert_eq!(printed(&folder), "old:a\nother:b\npage:aaa\nshared:a\nshared:b\nlink/mine:a");
}

#[test]
fn the_registry_is_a_host_that_other_hosts_reach_by_name_and_at_localhost() {
    let folder = folder(
        "registry",
        r#"duration = "9s"
        fault = [{ at = "1s", partition = { isolate = "app:schemas" }, heal_after = "2500ms" }, { at = "6s", crash = { broker = "app:schemas" }, restart_after = "never" }]
        app = [{ name = "schemas", server = "registry" }, { name = "user", command = ["bash", "ask.sh"] }]
        schema = [{ topic = "t", file = "t.avsc" }]"#,
    );
    fs::write(folder.join("t.avsc"), "\"string\"").unwrap();
    let ask = r#"for host in schemas localhost localhost; do
            began=${EPOCHREALTIME/[.,]/}
            said=$(exec 2>&1 3<>/dev/tcp/$host/8081 && printf 'GET /subjects HTTP/1.0\r\n\r\n' >&3 && tail -1 <&3)
            echo "got ${said##* } after $(((${EPOCHREALTIME/[.,]/} - began) / 1000000)) s"; sleep 2
        done"#;
    fs::write(folder.join("ask.sh"), ask).unwrap();
    let ran = words(&folder, RUN);
    assert!(ran.status.success(), "{}{}", out(&ran), err(&ran));
    let said = printed(&folder);
    let got = Vec::from_iter(said.lines().filter_map(|line| line.strip_prefix("got ")));
    assert_eq!(got, [r#"["t-value"] after 0 s"#, r#"["t-value"] after 3 s"#, "refused after 0 s"], "{said}");
}

#[test]
fn a_wrong_server_or_schema_is_refused_with_what_to_do() {
    let input = "app = [{ name = 'a', command = ['true'] }]\ntopic = [{ name = 't' }]\nschema = [{ topic = 't', file = 't.avsc' }]\nworkload = [{ kind = 'producer', topic = 't', serializer = 'json', rate = '1/s'";
    for (tables, expected) in [
        ("app = [{ name = 'a' }]", "an app needs a `command`, or a `server`"),
        ("app = [{ name = 'a', server = 'redis', instances = 2 }]", "a `server` has one instance"),
        ("app = [{ name = 'a', command = ['true'], init = 'a.sql' }]", "`init` is for a database"),
        (&format!("{input} }}]"), "the schema has no field `id`; a generated record has only an `id`"),
        (&format!("{input}, file = 't.csv' }}]"), "record 1 of t.csv: in `n`, 1.5 does not fit its type"),
    ] {
        let folder = folder("mistakes", tables);
        fs::write(folder.join("t.avsc"), r#"{"type":"record","name":"T","fields":[{"name":"n","type":"int"}]}"#)
            .unwrap();
        fs::write(folder.join("t.csv"), "key,value,timestamp\n,\"{\"\"n\"\":1.5}\",0\n").unwrap();
        let ran = words(&folder, RUN);
        assert!(!ran.status.success() && err(&ran).contains(expected), "{}{}", out(&ran), err(&ran));
    }
}

#[test]
fn the_broker_of_an_adapter_repeats_from_a_seed() {
    let folder = folder(
        "adapter",
        r#"duration = "3s"
        topic = [{ name = "t", partitions = 1 }]
        workload = [{ kind = "producer", topic = "t", rate = "2/s" }]
        fault = [{ at = "1s", partition = { isolate = "broker 1", clients = true }, heal_after = "1s" }]"#,
    );
    let start = "serve --data ${DATA} --listen 127.0.0.1:${PORT} --advertised 127.0.0.1:${ADVERTISED_PORT}";
    fs::write(folder.join("a.toml"), format!("start = ['sh', '-c', 'exec {TRIBUNAL} {start}']")).unwrap();
    let ran = words(&folder, &format!("{RUN} --world adapter:a.toml --check-determinism"));
    assert!(ran.status.success() && out(&ran).contains("longest outage 1."), "{}{}", out(&ran), err(&ran));
}
