//! `tribunal check` for a user's scenario, and the pages of counterexamples.

use std::fs;

use super::support::{err, lines, out, scratch, tribunal};

const ORDERS: &str = r#"name = "shop"
topic = [{ name = "orders", replication = 2, partitions = 6 }, { name = "refunds", replication = 2 }]
workload = [{ kind = "producer", topic = "orders", acks = 1 }]
"#;

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn each_counterexample_of_a_topic_shows_as_a_scenario() {
    let folder = scratch("tolerance");
    fs::write(folder.join("shop.toml"), ORDERS).unwrap();
    let done = tribunal(&folder, &["check", "shop.toml", "--message-format", "json"]);
    assert_eq!(done.status.code(), Some(100), "{}", err(&done));
    let [kind] = &lines(&done, "tolerance")[..] else { panic!("both topics are of one kind: {}", out(&done)) };
    let harms = &kind["harms"].as_array().unwrap()[..5];
    assert_eq!(Vec::from_iter(harms.iter().map(|harm| harm["faults"].as_u64().unwrap())), [1, 1, 1, 2, 2]);
    for harm in harms {
        assert_eq!(harm["runs"][0]["showed"], true, "{harm}");
        let run = tribunal(&folder, &["run", harm["scenario"].as_str().unwrap(), "--no-report"]);
        let shown = if harm["harm"] == "reordered" { "reordered 1" } else { "FAIL" };
        assert!(out(&run).contains(shown), "{harm}: {}", out(&run));
    }
    let page = fs::read_to_string(folder.join("target/tribunal/check/shop/lost.html")).unwrap();
    for part in ["broker 1 (the leader) is isolated", "believes that it leads<br>log r1 r2 r3", "class=\"sequence\""] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn the_pages_of_a_check_show_each_harm_and_link_to_its_files() {
    let folder = scratch("tolerance-pages");
    fs::write(folder.join("s.toml"), "name = 's'\ntopic = [{ name = 't', replication = 3, min_insync = 2 }]\n")
        .unwrap();
    let done = tribunal(&folder, &["check", "s.toml"]);
    assert_eq!(done.status.code(), Some(0), "{}", err(&done));
    let pages: [(&str, &[&str]); 4] = [
        ("s/lost.html", &["broker 3 is elected with an empty log", "broker 2 truncates its log", "lost: r1"]),
        ("s/skipped.html", &["__consumer_offsets/0 with an empty log", "past offsets 30 to", "harm: a group skipped"]),
        ("s/commit-lost.html", &["gets offsets 0 to 29 again", "resumed at offset 0", "href=\"./commit-lost.toml\""]),
        ("check.html", &[">tolerates<", ">1 fault<", "./s/lost.toml", "href=\"#defect-0\"", "browse/KAFKA-12207"]),
    ];
    for (name, parts) in pages {
        let page = fs::read_to_string(folder.join("target/tribunal/check").join(name)).unwrap();
        for part in parts {
            assert!(page.contains(part), "{name}: {part}");
        }
    }
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn the_exit_code_follows_the_tolerated_faults_and_the_limit() {
    let folder = scratch("tolerated");
    let text = "name = \"one\"\ntopic = [{ name = \"t\", replication = 2 }]\n";
    fs::write(folder.join("one.toml"), text).unwrap();
    for (flags, code, said) in [
        (&[][..], 0, "PASS t: tolerates 1 fault"),
        (&["--tolerate", "2"], 100, "FAIL t: 2 faults can do harm"),
        (&["--limit", "3"], 120, "was cut short"),
    ] {
        let done = tribunal(&folder, &[&["check", "one.toml"], flags].concat());
        assert_eq!(done.status.code(), Some(code), "{}{}", out(&done), err(&done));
        assert!(out(&done).contains(said), "{}", out(&done));
    }
}

#[test]
fn a_configuration_names_its_invariants_and_an_excused_loss() {
    let folder = scratch("excused-loss");
    let text =
        "machines = \"replicas\"\nnodes = 1\nexpect = { limit = 100_000 }\nbudgets = { fences = 1, records = 1, ";
    for (fault, is_lost) in [("power_losses", true), ("crashes", false)] {
        fs::write(folder.join("one.toml"), format!("{text}{fault} = 1 }}\n")).unwrap();
        let said = out(&tribunal(&folder, &["check", "one.toml"]));
        assert!(said.contains("log-matching"), "{said}");
        assert_eq!(said.contains("committed records are lost"), is_lost, "{said}");
    }
}
