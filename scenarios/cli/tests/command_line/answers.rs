//! What a run leads with, and keeping a failure as a regression.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tribunal_language::Plan;

use crate::support::{err, lines, out, own_broker, scratch, tribunal};

const ORDERS: &str = r#"name = "orders"
seeds = "0..3"
topic = [{ name = "orders", replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "orders", acks = 1, rate = "10/s", for = "10s", linger = "7ms" }]
fault = [{ at = "2s", partition = { isolate = "leader:orders/0" }, heal_after = "7s" }]
"#;

pub(crate) fn with_scenario(test: &str, text: &str) -> PathBuf {
    let folder = scratch(test);
    fs::write(folder.join("s.toml"), own_broker(text)).unwrap();
    folder
}

pub(crate) fn words(folder: &Path, line: &str) -> std::process::Output {
    tribunal(folder, &Vec::from_iter(line.split(' ')))
}

pub(crate) fn first_run(test: &str, text: &str) -> Value {
    let ran = words(&with_scenario(test, text), "run s.toml --seed 0 --no-report --message-format json");
    lines(&ran, "run").pop().unwrap_or_else(|| panic!("{}", out(&ran)))
}

#[test]
fn every_output_leads_with_the_loss() {
    let folder = with_scenario("answer-loss", ORDERS);
    let said = out(&words(&folder, "run s.toml --junit j.xml"));
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let verdict: Value = serde_json::from_str(&read("target/tribunal/orders/0x0/verdict.json")).unwrap();
    let harm = format!("{} of 100 acknowledged records were lost from orders/0", verdict["figures"]["lost"]);
    assert!(said.lines().nth(1).unwrap().contains(&harm), "{said}");
    assert!(read("j.xml").contains(&format!("message=\"seed 0x0: {harm}")));
    assert!(read("target/tribunal/orders/0x0/report.html").contains(&format!("id=\"harm\">{harm}")));
    assert_eq!(verdict["findings"].as_array().unwrap().len(), 1);
    assert!(verdict["violations"].as_array().unwrap().len() > 1);
    let fixed = first_run("answer-fixed", &ORDERS.replace("acks = 1", "acks = \"all\""));
    let stall = fixed["figures"]["write_outage"]["length_s"].as_f64().unwrap();
    assert!(
        said.contains(&format!("with acks = \"all\" the same run loses nothing, and writes stall for {stall:.1} s")),
        "{said}"
    );
}

#[test]
fn a_remedy_that_misses_an_objective_is_not_printed() {
    let run = first_run("answer-no-remedy", &format!("{ORDERS}expect = {{ longest_outage = \"1s\" }}"));
    assert_eq!(run["findings"][0]["settings"][0], "acks");
    assert_eq!(run["findings"][0]["remedy"], Value::Null);
}

#[test]
fn passing_seeds_give_the_median_and_the_worst() {
    let folder = with_scenario("answer-seeds", &ORDERS.replace("acks = 1", "acks = \"all\""));
    for world in ["sim", "turmoil"] {
        let ran =
            words(&folder, &format!("run s.toml --no-report --junit j.xml --message-format json --world {world}"));
        let mut runs = lines(&ran, "run");
        let outage = |run: &Value| run["figures"]["write_outage"]["length_s"].as_f64().unwrap();
        runs.sort_by(|a, b| outage(a).total_cmp(&outage(b)));
        let expected =
            serde_json::json!({ "median": outage(&runs[1]), "worst": outage(&runs[2]), "worst_seed": runs[2]["seed"] });
        assert_eq!(lines(&ran, "scenario")[0]["figures"]["write_outage_s"], expected);
        let junit = fs::read_to_string(folder.join("j.xml")).unwrap();
        assert!(junit.contains("over 3 seeds: acknowledged 300 · lost 0 · duplicated 0"), "{junit}");
    }
}

#[test]
fn a_pass_says_what_it_does_not_promise() {
    let healthy = ORDERS.split("fault =").next().unwrap();
    let said = out(&words(&with_scenario("answer-weak", healthy), "run s.toml --no-report"));
    assert_eq!(said.matches("note: with acks=1 Kafka does not promise").count(), 1, "{said}");
    let safe = healthy.replace("acks = 1", "acks = \"all\"");
    assert_eq!(first_run("answer-safe", &safe)["cautions"], Value::Null);
    let expired = first_run(
        "answer-excused",
        r#"name = "s"
        cluster = { offsets_retention = "60s" }
        topic = [{ name = "orders", replication = 3 }]
        workload = [{ kind = "producer", topic = "orders", rate = "1/s", for = "120s" }, { kind = "group", group = "g", topics = ["orders"], commit = "before" }]
        fault = [{ at = "9500ms", shutdown = { broker = "members:g" }, restart_after = "100s" }]"#,
    );
    assert!(expired["cautions"][0].as_str().unwrap().contains("expired-offsets excuses group-repeated"));
    assert_eq!(expired["figures"]["redelivered"], 10);
}

#[test]
fn a_regression_keeps_the_settings_and_passes_with_corrected_ones() {
    let folder = scratch("answer-regression");
    assert!(words(&folder, "init").status.success());
    fs::write(folder.join("tribunal/s.toml"), own_broker(ORDERS)).unwrap();
    words(&folder, "run tribunal/s.toml --no-report");
    let original = Plan::load(&folder.join("target/tribunal/latest/plan.toml")).unwrap();
    assert_eq!(words(&folder, "shrink target/tribunal/latest").status.code(), Some(100));
    let saved = fs::read_dir(folder.join("tribunal/regressions")).unwrap().next().unwrap().unwrap().path();
    fs::rename(saved, folder.join("moved.toml")).unwrap();
    let shrunk = Plan::load(&folder.join("moved.toml")).unwrap();
    assert_eq!((&shrunk.cluster, &shrunk.topics), (&original.cluster, &original.topics));
    assert!(shrunk.to_toml().contains("linger = \"7ms\""));
    let rerun = || words(&folder, "run moved.toml --no-report --settings-from tribunal");
    let said = out(&rerun());
    assert!(
        said.starts_with("FAIL") && said.contains("(moved.toml:") && said.contains("1 of 1 acknowledged"),
        "{said}"
    );
    fs::write(
        folder.join("tribunal/s.toml"),
        own_broker(ORDERS.replace("acks = 1", "acks = \"all\"") + "expect = { availability = \"10%\" }"),
    )
    .unwrap();
    let fixed = rerun();
    assert!(
        fixed.status.success() && out(&fixed).starts_with("note: moved.toml runs with acks = \"all\""),
        "{}",
        out(&fixed)
    );
    fs::write(
        folder.join("tribunal/s.toml"),
        own_broker(ORDERS.replace("orders", "other").replacen("other", "orders", 1)),
    )
    .unwrap();
    assert!(err(&rerun()).contains("moved.toml does not fit tribunal/s.toml"));
}

#[test]
fn a_project_keeps_its_folder_and_a_hunt_writes_its_page() {
    let folder = with_scenario("answer-hunt", ORDERS);
    let said = out(&words(&folder, "hunt s.toml --seeds 0..1"));
    assert!(said.contains("saved scenarios/regressions/lost-write-") && said.contains("with acks = \"all\""), "{said}");
    assert!(
        fs::read_to_string(folder.join("target/tribunal/hunt/hunt.html"))
            .unwrap()
            .contains("is cut off from the other brokers")
    );
    words(&folder, "init");
    fs::write(folder.join("s.toml"), own_broker(ORDERS.replacen("orders", "second", 1))).unwrap();
    assert!(err(&words(&folder, "shrink s.toml --seed 0")).contains("the CI file runs tribunal/regressions"));
    assert_eq!(fs::read_dir(folder.join("scenarios/regressions")).unwrap().count(), 2);
}

#[test]
fn an_interrupted_shrinking_returns_its_best_plan() {
    use std::ops::ControlFlow::{Break, Continue};
    let plan = Plan::generate(
        &tribunal_language::Scenario::parse(tribunal_language::Source::new("s.toml", own_broker(ORDERS))).unwrap(),
        0,
    );
    let shrink = |until: u64| {
        let progress =
            |_, size: tribunal_hunt::shrink::Size| if size.operations < until { Break(()) } else { Continue(()) };
        tribunal_hunt::shrink::shrink_while(&plan, &[], 1_000, &tribunal_world::KernelWorld, &progress)
            .unwrap()
            .unwrap()
    };
    let (early, whole) = (shrink(100), shrink(0));
    assert!(early.runs < whole.runs && early.after.operations < 100 && early.plan.found.is_some());
}
