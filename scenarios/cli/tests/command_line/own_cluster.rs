//! Kafka's defaults and settings, imports, objectives and the limits of long runs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tribunal::language::{Scenario, Source, Workload};
use tribunal::plan::Plan;

use crate::support::{TRIBUNAL, err, out, own_broker, scratch, tribunal};

const LOAD: &str = "[[topic]]\nname='t'\nreplication=3\nmin_insync=2\n[[workload]]\nkind='producer'\ntopic='t'\nrate='20/s'\nfor='20s'\n";
const GROUP: &str = "[[workload]]\nkind='group'\ngroup='g'\ntopics=['t']\n";
const CRASH: &str = "[[fault]]\nat='4s'\ncrash={broker='leader:t/0'}\nrestart_after='15s'\n";

fn expect(folder: &Path, arguments: &[&str], code: i32) -> String {
    let output = tribunal(folder, arguments);
    let text = out(&output) + &err(&output);
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

fn run(name: &str, scenario: &str, code: i32) -> (String, PathBuf) {
    let folder = scratch(name);
    fs::write(folder.join("s.toml"), own_broker(format!("name='s'\n{scenario}"))).unwrap();
    (expect(&folder, &["run", "s.toml", "--seed", "0", "--out", ".", "--no-report"], code), folder)
}

/// The value of the one objective of a scenario that passes.
fn measured(name: &str, scenario: &str) -> f64 {
    let verdict: Value =
        serde_json::from_slice(&fs::read(run(name, scenario, 0).1.join("latest/verdict.json")).unwrap()).unwrap();
    verdict["objectives"][0]["measured"].as_f64().unwrap()
}

#[test]
fn an_outage_follows_the_session_timeout() {
    for (cluster, range) in [
        ("", 1.5..6.0),
        ("defaults='kafka'", 7.0..14.0),
        ("defaults='kafka'\nsettings={broker.session.timeout.ms=3000}", 1.0..7.0),
    ] {
        let outage =
            measured("own-outage", &format!("[cluster]\n{cluster}\n{LOAD}{CRASH}[expect]\nlongest_outage='60s'"));
        assert!(range.contains(&outage), "{cluster}: {outage}");
    }
}

#[test]
fn a_full_disk_halts_its_broker_until_there_is_space() {
    let full = "[[fault]]\nat='2s'\nfull_disk={broker='leader:t/0',free=0}\nfor='14s'\n[expect]\nlongest_outage='60s'";
    // With other replicas the session has to end. The only one returns with the space.
    for (load, range) in [(LOAD, 7.0..14.0), (&LOAD.replace("replication=3\nmin_insync=2", ""), 14.0..17.5)] {
        let outage = measured("own-full", &format!("[cluster]\ndefaults='kafka'\nfault_atlas=false\n{load}{full}"));
        assert!(range.contains(&outage), "{outage}");
    }
}

#[test]
fn flush_intervals_limit_what_a_power_loss_takes() {
    let rest = "[[workload]]\nkind='producer'\ntopic='t'\nacks='1'\nrate='100/s'\nfor='1990ms'\n\
        [[fault]]\nat='2s'\ncrash={broker='broker 1',power='lost'}\nrestart_after='1s'";
    for (cluster, topic, range) in [
        ("", "", 60..200),
        ("log.flush.interval.messages=20", "", 1..20),
        ("log.flush.interval.messages=1", "settings={flush.messages=20}", 1..20),
        ("log.flush.interval.messages=20", "flush='never'", 60..200),
        ("log.flush.interval.ms=300", "", 60..200),
        ("log.flush.interval.ms=300,log.flush.scheduler.interval.ms=50", "", 1..36),
        ("log.flush.scheduler.interval.ms=50", "settings={flush.ms=60000}", 60..200),
    ] {
        let start = format!(
            "duration='4s'\n[cluster]\nbrokers=1\nfault_atlas=false\nsettings={{{cluster}}}\n[[topic]]\nname='t'"
        );
        let (text, _) = run("own-flush", &format!("{start}\n{topic}\n{rest}"), 100);
        let lost = text
            .lines()
            .find(|line| line.contains("acknowledged record"))
            .and_then(|line| line.split_whitespace().next());
        assert!(range.contains(&lost.unwrap().parse::<u32>().unwrap()), "{cluster} {topic}: {text}");
        assert_eq!(text.contains("without log.flush.scheduler"), cluster == "log.flush.interval.ms=300", "{text}");
    }
}

#[test]
fn timestamps_beyond_a_limit_are_refused() {
    for (cluster, topic, jump, is_refused) in [
        ("defaults='kafka'", "", "-2h", true),
        ("defaults='kafka'", "message.timestamp.after.max.ms=9000000", "-2h", false),
        ("settings={log.message.timestamp.before.max.ms=60000}", "", "2m", true),
        ("settings={log.message.timestamp.before.max.ms=60000}", "", "-2m", false),
    ] {
        let scenario = format!(
            "duration='2s'\n[cluster]\nbrokers=1\n{cluster}\n[[topic]]\nname='t'\nsettings={{{topic}}}\n[[workload]]\nkind='producer'\n\
             topic='t'\n[[fault]]\nat='1s'\nclock={{broker='broker 1',offset='{jump}'}}\n[expect]\navailability='1%'"
        );
        assert_eq!(measured("own-timestamps", &scenario) < 60.0, is_refused, "{scenario}");
    }
}

#[test]
fn racks_machines_and_calibration_add_their_times() {
    // A record lingers for 5 ms and crosses four links, three of them towards a broker.
    for (cluster, range) in [
        ("racks=['a','b','c']\nrack_latency='10ms'", 25.0..29.0),
        ("calibration={link='1ms',service='2ms',sync='1ms'}", 14.9..15.1),
        ("machine_bandwidth='100KB/s'", 12.0..25.0),
    ] {
        let p50 = measured("own-times", &format!("[cluster]\n{cluster}\n{LOAD}[expect]\nlatency={{p50='1s'}}"));
        assert!(range.contains(&p50), "{cluster}: {p50}");
    }
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn each_objective_is_met_without_its_fault_and_missed_with_it() {
    let member = "[[fault]]\nat='4s'\ncrash={broker='members:g'}\nrestart_after='3s'\n";
    for (objective, fault, said) in [
        ("latency={p99='600ms'}", CRASH, "ms, allowed at most 600 ms"),
        ("availability='97%'", CRASH, "%, allowed at least 97 %"),
        ("longest_outage='1.2s'", CRASH, "s, allowed at most 1.2 s"),
        ("delivery_latency={max='2s'}", member, "max delivery latency: measured"),
        ("consumer_lag=40", member, "allowed at most 40 records"),
        ("rebalance_time='2s'", member, "in group g"),
    ] {
        run("own-objective", &format!("{LOAD}start='1s'\n{GROUP}[expect]\n{objective}"), 0);
        let (text, _) = run("own-objective", &format!("{LOAD}start='1s'\n{GROUP}{fault}[expect]\n{objective}"), 100);
        assert!(text.contains(said), "{text}");
    }
}

#[test]
fn a_miss_is_plotted_and_shrinks() {
    let idle = "[[fault]]\nat='1s'\nslow_disk={broker='any'}\n";
    let (_, folder) = run("own-shrink", &format!("{LOAD}{idle}{CRASH}[expect]\nlongest_outage='1.5s'"), 100);
    expect(&folder, &["report", "latest"], 0);
    assert!(
        fs::read_to_string(folder.join("latest/charts/objective-longest-outage.svg"))
            .unwrap()
            .contains("allowed: 1.5 s")
    );
    assert!(fs::read_to_string(folder.join("latest/report.html")).unwrap().contains("Timeouts: shorter than Kafka's"));
    let shrunk = out(&tribunal(&folder, &["shrink", "latest"]));
    assert!(shrunk.contains("2 faults → 1"), "{shrunk}");
}

#[test]
fn a_raised_min_insync_stops_a_partition() {
    let faults = "[[fault]]\nat='2s'\nshutdown={broker='follower:t/0'}\nrestart_after='17s'\n\
        [[fault]]\nat='6s'\nalter_topic={topic='t',min_insync=3}\n[[fault]]\nat='11s'\nalter_topic={topic='t',min_insync=2}\n";
    let outage = measured("own-insync", &format!("{LOAD}{faults}[expect]\nlongest_outage='60s'"));
    assert!((4.5..6.5).contains(&outage), "{outage}");
}

#[test]
fn a_crashed_producer_resumes_or_blocks_readers_until_its_timeout() {
    let crash = "[[fault]]\nat='4.12s'\ncrash={broker='client producer 0'}\n";
    let (_, folder) = run("own-producer", &format!("{LOAD}{crash}restart_after='5s'"), 0);
    let operations = fs::read_to_string(folder.join("latest/operations.csv")).unwrap();
    assert_eq!(operations.lines().filter(|line| line.starts_with("producer 0,send")).count(), 300);
    let open = "[[workload]]\nkind='producer'\ntopic='t'\nrate='20/s'\nfor='20s'\ntransactional_id='x'\ntransaction_timeout='8s'\n";
    let wait = measured(
        "own-producer",
        &format!("{open}{LOAD}{GROUP}isolation='read-committed'\n{crash}[expect]\ndelivery_latency={{max='60s'}}"),
    );
    assert!((7_500.0..9_500.0).contains(&wait), "{wait}");
}

#[test]
fn settings_have_an_order_and_stay_with_their_table() {
    let folder = scratch("own-settings");
    fs::write(
        folder.join("p.properties"),
        "linger.ms=1\nbatch.size=100\nretries=7\nretry.backoff.max.ms=300\nssl.key.password=hunter2\nhunter3\n",
    )
    .unwrap();
    let cluster = "[cluster]\ndefaults='kafka'\nsettings={'log.retention.hours'=1,'log.retention.minutes'=2}\n";
    let text = format!(
        "name='s'\nabout='A'\n{cluster}{GROUP}{LOAD}linger='3ms'\nsettings_file='p.properties'\nsettings={{'linger.ms'=2,'batch.size'=200}}"
    );
    let scenario = Scenario::parse(Source::new(folder.join("s.toml").to_str().unwrap(), text)).unwrap();
    let mut plan = Plan::generate(&scenario, 0);
    plan.workloads.remove(0);
    assert!(!plan.to_toml().contains("hunter"));
    let plan = Plan::parse(Source::new("plan", plan.to_toml())).unwrap();
    let Workload::Producer(producer) = &plan.workloads[0] else { panic!() };
    assert_eq!(
        (producer.linger.as_millis(), producer.batch_size, producer.retries, producer.request_timeout.as_millis()),
        (3, 200, 7, 30_000)
    );
    assert_eq!(tribunal::world::producers(&plan)[0].client.net.retry_backoff_max.as_millis(), 300);
    assert_eq!((plan.description(), plan.topics[0].retention_ms), ("A", Some(120_000)));
    assert_eq!(plan.settings_without_effect(|_| false), ["p.properties:6", "ssl.key.password"]);
}

#[test]
fn wrong_keys_are_refused() {
    for (more, said) in [
        ("settings={'lingr.ms'=1}", "did you mean `linger.ms`?"),
        ("settings={'linger.ms'='soon'}", "a wrong value of `linger.ms`"),
        ("settings_file='none'", "cannot read the settings"),
        ("[cluster]\ninternal_replication=4", "there are 3 brokers"),
        ("[cluster]\nrack_latency='1ms'", "different racks"),
        ("[expect]\nconsumer_lag=1", "would measure nothing"),
        ("[expect]\nlatency={}", "name a percentile"),
    ] {
        let (text, _) = run("own-wrong", &format!("{LOAD}{more}"), 96);
        assert!(text.contains(said), "{text}");
    }
}

#[test]
fn a_scenario_is_made_from_the_files_of_a_cluster() {
    let folder = scratch("own-import");
    let compose = "x-env: &env\n  KAFKA_PROCESS_ROLES: broker\n  KAFKA_REPLICA_LAG_TIME_MAX_MS: ${LAG:-12000}\n  KAFKA_SSL_KEY_PASSWORD: hunter2\n\
        services:\n  a: {environment: {<<: *env, KAFKA_BROKER_RACK: x}}\n  b: {environment: [KAFKA_CFG_NODE_ID=2, KAFKA_CFG_BROKER_RACK=y]}\n  \
        ui: {environment: {KAFKA_CLUSTERS_0_NAME: local}}\n";
    let topics = "Topic: pay\tTopicId: x\tPartitionCount: 4\tReplicationFactor: 2\tConfigs: cleanup.policy=compact,delete,retention.ms=-1\n\
        \tTopic: pay\tPartition: 0\tLeader: 7\tReplicas: 7,9\tIsr: 7,9\n";
    let server = "process.roles=controller\nbroker.session.timeout.ms=4000\nlisteners=SSL://secret.example:9093\n";
    for (name, text) in [("c.yml", compose), ("t.txt", topics), ("s.properties", server)] {
        fs::write(folder.join(name), text).unwrap();
    }
    let said = expect(&folder, &["new", "mine", "--from", "c.yml", "--from", "t.txt", "--from", "s.properties"], 0);
    assert!(said.contains("ignored: listeners, node.id, ssl.key.password"), "{said}");
    let all = said + &fs::read_to_string(folder.join("mine.toml")).unwrap();
    assert!(!all.contains("hunter2") && !all.contains("secret"), "{all}");
    let Scenario { cluster, topics, .. } = Scenario::load(&folder.join("mine.toml")).unwrap();
    assert_eq!(
        (cluster.racks.join(""), cluster.replica_lag.as_millis(), cluster.session_timeout.as_millis()),
        ("xy".to_owned(), 12_000, 4_000)
    );
    assert_eq!((topics[0].partitions, topics[0].cleanup.text()), (4, "compact,delete"));
    expect(&folder, &["run", "mine.toml", "--seed", "0", "--no-report"], 0);

    let unknown = expect(&folder, &["new", "other", "--from", "c.yml", "--cluster", "z"], 96);
    assert!(unknown.contains("the files describe a (2 brokers)"), "{unknown}");

    let aliases: String = (1..60).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]\n", n - 1)).collect();
    fs::write(folder.join("c.yml"), format!("a0: &a0 x\n{aliases}")).unwrap();
    assert!(expect(&folder, &["new", "other", "--from", "c.yml"], 96).contains("aliases"));
}

#[test]
fn an_import_asks_for_the_version_that_decides_the_nodes() {
    let folder = scratch("chart-version");
    fs::write(folder.join("kafka.yaml"), "replicaCount: 2\n").unwrap();
    let new = |flags: &[&str], code| expect(&folder, &[&["new", "mine", "--from", "kafka.yaml"], flags].concat(), code);
    assert!(new(&[], 96).contains("--chart-version VERSION"));
    assert!(new(&["--chart-version", "3.6.0"], 2).contains("not Kafka's"));
    assert!(new(&["--strimzi-version", "0.48.0"], 96).contains("leave the flag out"));
    assert!(new(&["--chart-version", "kafka-23.0.7"], 0).contains("controllers: 2, on brokers"));
    assert!(expect(&folder, &["drill", "mine.toml", "--chart-version", "23"], 2).contains("--chart-version"));
}

#[test]
fn a_run_beyond_the_memory_limit_is_inconclusive() {
    let folder = scratch("own-limit");
    fs::write(folder.join("s.toml"), own_broker(format!("name='s'\n{}", LOAD.replace("'20s'", "'20h'")))).unwrap();
    let output = Command::new(TRIBUNAL)
        .args(["run", "s.toml", "--seed", "0", "--check-determinism"])
        .env("TRIBUNAL_MEMORY_LIMIT", "1MiB")
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.code() == Some(120) && out(&output).contains("memory limit of 1 MiB"), "{output:?}");
}

#[test]
fn compressed_files_are_read_like_plain_ones() {
    let (_, folder) = run("own-compressed", &format!("{LOAD}{GROUP}{CRASH}"), 0);
    let read = |name: &str| fs::read(folder.join("latest").join(name)).unwrap();
    let derive = || {
        expect(&folder, &["report", "latest"], 0);
        expect(&folder, &["export", "latest", "--as", "edn"], 0);
        ["report.html", "history.edn"].map(read)
    };
    let (derived, plain) = (derive(), tribunal_reports::stored::LARGE.map(read));
    for (name, bytes) in tribunal_reports::stored::LARGE.iter().zip(&plain) {
        let (path, mut sink) =
            (folder.join("latest").join(name), tribunal_reports::stored::Sink::create(&folder.join("part")).unwrap());
        std::io::Write::write_all(&mut sink, &bytes[10..50]).and_then(|()| sink.compress()).unwrap();
        std::io::Write::write_all(&mut sink, &bytes[50..])
            .and_then(|()| sink.finish_as(&path, &bytes[..10]))
            .and_then(|()| fs::remove_file(path))
            .unwrap();
    }
    assert!(derive() == derived);
    assert!(expect(&folder, &["replay", "latest", "--no-report"], 0).contains("identical"));
    expect(&folder, &["export", "latest", "--as", "plain"], 0);
    assert!(tribunal_reports::stored::LARGE.map(read) == plain);
}

#[test]
fn calibration_is_written_into_the_scenario() {
    let folder = scratch("own-calibrate");
    fs::write(folder.join("s.toml"), own_broker(format!("# mine\nname='s'\n{}", LOAD.replace("'20s'", "'2s'"))))
        .unwrap();
    assert!(expect(&folder, &["calibrate", "s.toml"], 2).contains("--world"));
    expect(&folder, &["calibrate", "s.toml", "--world", "processes", "--write"], 0);
    let text = fs::read_to_string(folder.join("s.toml")).unwrap();
    assert!(text.starts_with("# mine") && text.contains("start_time = "), "{text}");
    assert!(Plan::generate(&Scenario::load(&folder.join("s.toml")).unwrap(), 0).cluster.calibration.is_some());
}

#[test]
fn listeners_and_registries_hold_with_kafkas_defaults() {
    let folder = scratch("defaults-of-patterns");
    for name in ["long-waits-keep-a-listener-in-its-group", "schemas-survive-failovers"] {
        let text = fs::read_to_string(format!("{}/../catalog/{name}.toml", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let lines: Vec<_> = text.lines().filter(|line| !line.starts_with("eventually")).collect();
        fs::write(folder.join("s.toml"), lines.join("\n").replace("defaults = \"short\"", "")).unwrap();
        let output = tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report"]);
        assert!(output.status.success(), "{output:?}");
    }
}
