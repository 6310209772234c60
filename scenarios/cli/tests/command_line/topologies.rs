//! Dedicated controllers, quorums of any size, and racks.

use serde_json::Value;

use crate::answers::{first_run, with_scenario, words};
use crate::support::{err, lines, out};

/// Three brokers with a topic on all of them, under a fault of 8 s.
fn scenario(cluster: &str, target: &str) -> String {
    format!(
        r#"name = "s"
        cluster = {{ fault_atlas = false, {cluster} }}
        topic = [{{ name = "t", partitions = 3, replication = 3, min_insync = 2 }}]
        workload = [{{ kind = "producer", topic = "t", rate = "20/s", for = "10s" }}]
        fault = [{{ at = "1s", crash = {{ broker = "{target}" }}, restart_after = "8s" }}]"#
    )
}

fn outage(run: &Value) -> f64 {
    assert_eq!(run["verdict"], "held", "{run}");
    run["figures"]["write_outage"]["length_s"].as_f64().unwrap()
}

#[test]
fn an_outage_lasts_only_if_the_quorum_is_lost_with_a_broker() {
    let zones = "racks = ['a', 'b', 'c'], dedicated_controllers";
    for (cluster, target, seconds, is_warned) in [
        ("controllers = 1".to_owned(), "broker 1", 8.0..20.0, false),
        ("controllers = 2".to_owned(), "controller 2", 8.0..20.0, false),
        ("dedicated_controllers = 1".to_owned(), "broker 1", 1.0..4.0, false),
        ("dedicated_controllers = 3".to_owned(), "controller", 0.0..0.1, false),
        ("dedicated_controllers = 3".to_owned(), "controllers", 0.0..0.1, false),
        ("dedicated_controllers = 2".to_owned(), "standby controller", 0.0..0.1, false),
        (format!("{zones} = 3"), "rack:a", 1.0..7.9, false),
        (format!("{zones} = 4"), "rack:a", 8.0..20.0, true),
        (format!("{zones} = 3, controller_racks = ['a', 'x']"), "rack:a", 8.0..20.0, true),
        (format!("{zones} = 3, controller_racks = ['a', 'x']"), "rack:x", 0.0..0.1, true),
    ] {
        let run = first_run("topology-outage", &scenario(&cluster, target));
        assert!(seconds.contains(&outage(&run)) && run["faults"] == 1, "{cluster}, {target}: {run}");
        assert_eq!(run["cautions"].to_string().contains("rack a holds 2 of the"), is_warned, "{cluster}: {run}");
    }
}

#[test]
fn the_report_places_voters_and_replicas() {
    let text = scenario("racks = ['a', 'b'], dedicated_controllers = 3", "controller 2");
    for (objective, code) in [("", 0), ("\nexpect.longest_outage = '1ms'", 100)] {
        let folder = with_scenario("topology-report", &format!("{text}{objective}"));
        assert_eq!(words(&folder, "run s.toml --seed 0").status.code(), Some(code));
        let page = std::fs::read_to_string(folder.join("target/tribunal/s/0x0/report.html")).unwrap();
        for row in ["a|broker 3|no|t: 0, 1, 2", "b|controller 2|yes|</td>", "rack a holds 2 of the 3 voters"] {
            assert!(page.replace("</td><td>", "|").contains(row), "{row}");
        }
        assert!(out(&words(&folder, "replay target/tribunal/s/0x0")).contains("identical"));
    }
}

#[test]
fn real_brokers_go_on_without_their_dedicated_controller() {
    let text = scenario("dedicated_controllers = 1", "controller").replace("10s", "4s").replace("8s", "2s");
    let folder = with_scenario("topology-worlds", &text);
    for world in ["turmoil", "processes"] {
        let ran = words(&folder, &format!("run s.toml --seed 0 --no-report --message-format json --world {world}"));
        assert_eq!(lines(&ran, "run")[0]["verdict"], "held", "{}", out(&ran));
        let faults = std::fs::read_to_string(folder.join("target/tribunal/latest/faults.jsonl")).unwrap();
        assert!(faults.contains(r#""nodes":["controller 1"]"#), "{world}: {faults}");
    }
    let command = ["sh", "-c", "echo servers $KAFKA_BOOTSTRAP_SERVERS; sleep 4"];
    let flags = ["serve", "--scenario", "s.toml", "--listen", "127.0.0.1:0", "--"];
    let served = crate::support::tribunal(&folder, &[&flags[..], &command].concat());
    assert!(served.status.success() && err(&served).contains("crash controller 1"), "{}", err(&served));
    assert_eq!(out(&served).lines().find(|line| line.starts_with("servers")).unwrap().split(',').count(), 3);
}

#[test]
fn a_topology_that_cannot_exist_is_refused() {
    for (cluster, target, message) in [
        ("controllers = 0", "any", "the controller quorum has 0 voters"),
        ("dedicated_controllers = 2000000000", "controller 1", "it needs 1 to 64"),
        ("controller_racks = ['a']", "any", "1 racks for 0 dedicated controllers"),
        ("dedicated_controllers = 3", "controller 4", "there is no controller 4"),
        ("dedicated_controllers = 3", "broker 4", "there is no broker 4"),
    ] {
        let said = err(&words(&with_scenario("topology-wrong", &scenario(cluster, target)), "validate s.toml"));
        assert!(said.contains(message), "{said}");
    }
}

#[test]
fn a_start_time_lengthens_each_restart() {
    let text = scenario("dedicated_controllers = 1, start_time = '3s'", "broker 1").replace("10s", "16s");
    let text = text.replace("replication = 3, min_insync = 2", "replication = 1");
    assert!((11.0..13.0).contains(&outage(&first_run("start-time", &text))));
    // After a controlled shutdown the old session must expire too.
    let clean = text.replace("crash =", "shutdown =").replace(r#""8s""#, "'1s'");
    let clean = clean.replace("start_time", "heartbeat_interval = '1s', session_timeout = '6s', start_time");
    assert!((7.0..9.0).contains(&outage(&first_run("start-time", &clean))));
    // The next broker's turn waits, so two replicas are never down together.
    let rolling = text
        .replace(
            r#"crash = { broker = "broker 1" }, restart_after = "8s""#,
            "rolling_restart = { every = '2s', down = '1s' }",
        )
        .replace("replication = 1", "replication = 3, min_insync = 2");
    assert!(outage(&first_run("start-time", &rolling)) < 1.5);
}
