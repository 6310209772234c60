//! `--world` with brokers in child processes. `.ci/real.sh` has the runs on Apache Kafka.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use crate::support::{TRIBUNAL, err, out, own_broker, scratch, tribunal};

pub(crate) const ONE: &str = "name='s'\nduration='2s'\n[cluster]\nbrokers=1\nfault_atlas=false\n[[topic]]\nname='t'\npartitions=1\n\
                   replication=1\nmin_insync=1\n[[workload]]\nkind='producer'\ntopic='t'\nrate='20/s'\n";

#[track_caller]
pub(crate) fn expect(output: &Output, code: i32, texts: &[&str]) {
    let said = out(output) + &err(output);
    assert!(
        output.status.code() == Some(code) && texts.iter().all(|text| said.contains(text)),
        "{}: {said}",
        output.status
    );
}

#[test]
fn a_failover_and_a_late_request_hold_and_are_reported() {
    let folder = scratch("real-failover");
    let text = "name='s'\nduration='11s'\n[[topic]]\nname='t'\nreplication=3\nmin_insync=2\n[[workload]]\nkind='producer'\ntopic='t'\n\
                rate='20/s'\n[[fault]]\nat='0s'\nrequest={api='Produce',late='100ms'}\n\
                [[fault]]\nat='1s'\ncrash={broker='leader:t/0'}\nrestart_after='6s'\n";
    fs::write(folder.join("s.toml"), own_broker(text)).unwrap();
    expect(&tribunal(&folder, &["run", "s.toml", "--world", "processes"]), 0, &["2 faults", "not checked"]);
    let read = |file: &str| fs::read_to_string(folder.join("target/tribunal/latest").join(file)).unwrap();
    assert!(["leader-elected", "produce-retried"].iter().all(|kind| read("verdict.json").contains(kind)));
    assert!(
        read("properties.json").contains("batch in two replicas") && read("report.html").contains("ran on Tribunal")
    );
    assert!(read("broker-1.log").contains("ready"));
    let verdict: serde_json::Value = serde_json::from_str(&read("verdict.json")).unwrap();
    // One for each kind of input.
    for name in [
        "consistent-read",
        "follower-rejoins",
        "isr-within-replicas",
        "monotonic-high-watermark",
        "offset-lookup",
        "quorum-vote-safety",
        "strong-isr",
    ] {
        let record = verdict["properties"].as_array().unwrap().iter().find(|record| record["property"] == name);
        assert_eq!(record.unwrap()["outcome"], "held", "{name}");
    }
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn a_simulated_failure_is_replayed_and_shrunk_on_real_brokers() {
    let folder = scratch("real-replay");
    let faults = "[[fault]]\nwhen={acknowledged='t/0',at_least=5}\ncrash={broker='broker 1',power='lost'}\nrestart_after='100ms'\n\
                  [[fault]]\nat='0s'\nrequest={api='Produce',delay='10ms'}\n";
    fs::write(folder.join("s.toml"), own_broker(format!("{ONE}{faults}"))).unwrap();
    expect(&tribunal(&folder, &["run", "s.toml", "--no-report"]), 100, &["lost-write"]);
    let replay = tribunal(&folder, &["replay", "target/tribunal/latest", "--world", "processes", "--repeats", "1"]);
    expect(&replay, 100, &["lost-write", "failed in 2 of 2 runs", "tribunal replay --world processes"]);
    expect(
        &tribunal(&folder, &["shrink", "target/tribunal/replay/latest", "--out", "small"]),
        100,
        &["--world processes"],
    );
    let small =
        fs::read_to_string(fs::read_dir(folder.join("small")).unwrap().next().unwrap().unwrap().path()).unwrap();
    assert!(small.contains("crash =") && !small.contains("request ="), "{small}");
}

#[test]
fn bad_input_says_what_to_do() {
    let folder = scratch("real-input");
    let files = [
        ("s.toml", ONE.to_owned()),
        ("clock.toml", format!("{ONE}[[fault]]\nat='1s'\nclock={{broker='any',offset='1s'}}")),
        ("ends.toml", "start=['sh','-c','echo no licence for ${ID}']".into()),
        ("hangs.toml", "start=['sh','-c','echo waiting; sleep 600']\nready_within='2s'".into()),
        ("typo.toml", "start=['broker','${PROT}']".into()),
    ];
    files.iter().for_each(|(name, text)| fs::write(folder.join(name), text).unwrap());
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let cases = [
        (
            "run clock.toml --world processes",
            "clock.toml:17: `clock` is not supported on Tribunal's brokers (processes) in real time",
        ),
        ("run s.toml --world kafka:4.1.1", "install Java"),
        ("run s.toml --world kafka:4.1", "three numbers"),
        ("run s.toml --world kafka:2.8.0", "3.3.0 or later"),
        ("run s.toml --world kafka --kafka-home .", "an unpacked binary release"),
        ("run s.toml --world kafka:4.1.1 --bug KIP-101", "--bug does not work"),
        ("run s.toml --world processes --check-determinism", "--check-determinism does not work"),
        ("run s.toml --world mars", "is no world"),
        ("run s.toml --world adapter:ends.toml", "| no licence for 1"),
        ("run s.toml --world adapter:hangs.toml", "not ready after 2s; its log ends:\n  | waiting"),
        ("run s.toml --world adapter:typo.toml", "no variable ${PROT}"),
        ("serve --world processes --config log.dirs=x", "leave it out"),
        (&format!("serve --world processes --listen {}", taken.local_addr().unwrap()), "choose another port"),
    ];
    for (line, text) in cases {
        let mut command = Command::new(TRIBUNAL);
        let output = command
            .args(line.split(' '))
            .current_dir(&folder)
            .envs([("JAVA_HOME", &folder), ("TRIBUNAL_CACHE", &folder)])
            .output()
            .unwrap();
        assert!(!output.status.success() && err(&output).contains(text), "{line}: {}", err(&output));
    }
}

#[test]
fn no_broker_and_no_file_outlives_a_kill() {
    let folder = scratch("real-kill");
    fs::create_dir(folder.join("tmp")).unwrap();
    let start = format!(
        "echo ${{PORT}} >port; exec {TRIBUNAL} serve --data ${{DATA}} --listen 127.0.0.1:${{PORT}} --advertised 127.0.0.1:${{ADVERTISED_PORT}}"
    );
    fs::write(folder.join("a.toml"), format!("start=['sh','-c','{start}']")).unwrap();
    let mut serve = Command::new(TRIBUNAL);
    serve
        .args(["serve", "--world", "adapter:a.toml", "--listen", "127.0.0.1:0"])
        .current_dir(&folder)
        .env("TMPDIR", folder.join("tmp"));
    let mut serve = serve.stdout(Stdio::piped()).spawn().unwrap();
    assert!(
        BufReader::new(serve.stdout.take().unwrap()).lines().next().unwrap().unwrap().starts_with("ready: 1 broker")
    );
    let broker = format!("127.0.0.1:{}", fs::read_to_string(folder.join("port")).unwrap().trim());
    let left = || (TcpStream::connect(&broker).is_ok(), fs::read_dir(folder.join("tmp")).unwrap().count());
    assert_eq!(left(), (true, 1));
    serve.kill().and(serve.wait()).unwrap();
    (0..600).take_while(|_| left() != (false, 0)).for_each(|_| std::thread::sleep(Duration::from_millis(100)));
    assert_eq!(left(), (false, 0));
}

#[test]
fn only_runs_with_equal_settings_share_a_storage_format() {
    use std::os::unix::fs::PermissionsExt;
    let folder = scratch("real-java");
    // This Java formats storage with a copy of the settings. As a broker it shows that copy and its options, and ends.
    let java = r#"#!/bin/sh
        for word; do case $word in -Dmine=*) echo "[$word]";; -*) ;; *) config=$word;; esac; done
        [ -n "$config" ] || exit 0
        data=$(sed -n 's/^log.dirs=//p' "$config")
        case $* in
        *StorageTool*) mkdir "$data"; cp "$config" "$data/format"; printf x >>formats;;
        *) echo "unstable: $(grep -c ^unstable "$data/format")";;
        esac"#;
    ["jdk/bin", "kafka-4.1.1/libs"].iter().for_each(|path| fs::create_dir_all(folder.join(path)).unwrap());
    fs::write(folder.join("kafka-4.1.1/libs/kafka_2.13-4.1.1.jar"), "").unwrap();
    fs::write(folder.join("jdk/bin/java"), java).unwrap();
    fs::set_permissions(folder.join("jdk/bin/java"), fs::Permissions::from_mode(0o755)).unwrap();
    let unstable = Some("--config=unstable.feature.versions.enable=true");
    for (flag, format) in [(unstable, "unstable: 1"), (None, "unstable: 0"), (unstable, "unstable: 1")] {
        let mut serve = Command::new(TRIBUNAL);
        serve.args(["serve", "--world=kafka:4.1.1", "--listen=127.0.0.1:0"]).args(flag).current_dir(&folder);
        serve.envs([("JAVA_HOME", "jdk"), ("TRIBUNAL_CACHE", "."), ("TRIBUNAL_JAVA_OPTS", "-Dmine='a b'")]);
        expect(&serve.output().unwrap(), 1, &[format, "[-Dmine=a b]"]);
    }
    assert_eq!(fs::read_to_string(folder.join("formats")).unwrap(), "xx");
}
