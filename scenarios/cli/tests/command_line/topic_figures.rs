//! The figures, objectives and charts of single topics and groups.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;

use super::support::{err, lines, out, own_broker, scratch, tribunal};

/// The leader of `orders` is cut off from the other brokers, and `audit` is on brokers that stay together.
const SCENARIO: &str = r#"name = "s"
duration = "12s"
cluster = { brokers = 4, dedicated_controllers = 1, assignment = { orders = [[1, 2, 3]], audit = [[2, 3, 4]] } }
topic = [{ name = "audit", min_insync = 2 }, { name = "orders", min_insync = 2 }]
workload = [
    { kind = "producer", topic = "audit", rate = "10/s" },
    { kind = "producer", topic = "orders", rate = "10/s" },
    { kind = "group", group = "auditors", topics = ["audit"] },
    { kind = "group", group = "billing", topics = ["orders"] },
]
fault = [{ name = "the <leader> dies", at = "4s", crash = { broker = "broker 1" }, restart_after = "4s" }]
"#;

/// Runs seed 0 of the scenario with these further lines, and returns the test's folder.
fn run_with(test: &str, more: &str, options: &[&str]) -> (PathBuf, Output) {
    let folder = scratch(test);
    fs::write(folder.join("s.toml"), own_broker(format!("{SCENARIO}{more}"))).unwrap();
    let output = tribunal(&folder, &[&["run", "s.toml", "--seed", "0", "--out", "."], options].concat());
    (folder, output)
}

fn figures_with(test: &str, more: &str) -> Value {
    let (_, output) = run_with(test, more, &["--message-format", "json", "--no-report"]);
    lines(&output, "run").remove(0)["figures"].take()
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).unwrap()
}

#[test]
fn each_topic_and_group_has_its_own_figures() {
    let figures = figures_with("topic-figures", "");
    let (audit, orders) = (&figures["topics"]["audit"], &figures["topics"]["orders"]);
    assert_eq!(audit["availability"], 1.0);
    assert!(orders["availability"].as_f64() < figures["availability"].as_f64(), "{figures}");
    assert_eq!(orders["unavailable_sends"], figures["unavailable_sends"]);
    assert_eq!(figures["groups"]["billing"]["consumer_stall"], orders["consumer_stall"]);

    let patient = figures_with("topic-figures-patient", "expect = { available_within = \"10s\" }");
    assert_eq!(patient["availability"], 1.0);
    assert_eq!(patient["send_p99_s"], figures["send_p99_s"]);
}

#[test]
fn an_objective_of_a_topic_judges_only_that_topic() {
    let objective = |topic| format!("expect = {{ objectives = [{{ topic = \"{topic}\", availability = \"99%\" }}] }}");
    let (_, met) = run_with("topic-objective-met", &objective("audit"), &["--no-report"]);
    assert_eq!(met.status.code(), Some(0), "{}", out(&met));
    let (_, missed) = run_with("topic-objective-missed", &objective("orders"), &["--no-report"]);
    assert_eq!(missed.status.code(), Some(100));
    assert!(out(&missed).contains("of the sends to orders were acknowledged within 0.5 s"), "{}", out(&missed));

    let stall = "expect = { objectives = [{ group = \"billing\", consumer_stall = \"1s\" }] }";
    let (_, stalled) = run_with("group-objective-missed", stall, &["--no-report"]);
    assert!(out(&stalled).contains("group billing got nothing from orders/0"), "{}", out(&stalled));
}

#[test]
fn an_objective_that_could_measure_nothing_is_refused() {
    for (objective, message) in [
        ("{ topic = \"order\", availability = \"99%\" }", "unknown topic `order`"),
        ("{ group = \"biling\", consumer_lag = 1 }", "unknown group `biling`"),
        ("{ group = \"billing\", availability = \"99%\" }", "it measures sends"),
        ("{ group = \"billing\", topic = \"audit\", consumer_lag = 1 }", "the group does not read that topic"),
        ("{ availability = \"99%\" }", "without `topic` or `group`"),
        ("{ topic = \"orders\" }", "without a limit"),
    ] {
        let (_, output) =
            run_with("topic-objective-refused", &format!("expect = {{ objectives = [{objective}] }}"), &[]);
        assert!(err(&output).contains(message), "{objective}: {}", err(&output));
    }
}

#[test]
fn the_charts_of_one_topic_and_time_are_saved() {
    let (folder, output) = run_with("topic-charts", "", &[]);
    let said = out(&output);
    assert!(said.find("topic orders: ") < said.find("topic audit: "), "the worst topic is first: {said}");
    assert!(said.contains("no objective is set"), "{said}");
    assert!(read(&folder, "s/0x0/csv/latency.csv").contains(",topic,orders\n"));

    let saved = tribunal(&folder, &["report", "s/0x0", "--topic", "orders", "--from", "3", "--to", "9s"]);
    assert_eq!(out(&saved), "s/0x0/charts-topic-orders-from-3s-to-9s\n");
    assert!(err(&saved).starts_with("topic orders, over the whole run: acknowledged 12"), "{}", err(&saved));
    let isr = read(&folder.join(out(&saved).trim()), "isr.svg");
    for text in ["s · seed 0x0 · topic orders", "the &lt;leader&gt; dies", "orders/0", "2 replicas"] {
        assert!(isr.contains(text), "{text}: {isr}");
    }
    assert!(!isr.contains("audit") && !isr.contains("\n10\n"), "{isr}");

    fs::write(folder.join("isr.svg"), "<svg>mine</svg>").unwrap();
    let beside_mine = tribunal(&folder, &["report", "s/0x0", "--topic", "orders", "--out", "."]);
    assert!(!beside_mine.status.success() && read(&folder, "isr.svg") == "<svg>mine</svg>");

    let unknown = tribunal(&folder, &["report", "s/0x0", "--topic", "payments"]);
    assert!(err(&unknown).contains("the run has no topic payments; it has orders and audit"), "{}", err(&unknown));
    let reversed = tribunal(&folder, &["report", "s/0x0", "--from", "9s", "--to", "3s"]);
    assert!(err(&reversed).contains("its end, 3 s, is not after its beginning"), "{}", err(&reversed));
    let too_late = tribunal(&folder, &["report", "s/0x0", "--from", "1h"]);
    assert!(err(&too_late).contains("the range begins at 3600 s"), "{}", err(&too_late));
}

#[test]
fn a_comparison_names_the_topic_that_differs() {
    let folder = scratch("topic-comparison");
    fs::write(folder.join("s.toml"), own_broker(SCENARIO)).unwrap();
    let slow = SCENARIO
        .replace("name = \"s\"", "name = \"slow\"")
        .replace("\"audit\", rate", "\"audit\", linger = \"90ms\", rate");
    fs::write(folder.join("slow.toml"), own_broker(slow)).unwrap();
    let said = out(&tribunal(&folder, &["compare", "s.toml", "slow.toml", "--seeds", "0..3"]));
    let of_audit = said.lines().find(|line| line.starts_with("topic audit: slow against s: ")).expect(&said);
    assert!(of_audit.contains("send p50 is") && of_audit.contains("send max is"), "{said}");
    assert!(read(&folder, "target/tribunal/compare/compare_parts.csv").contains(",group,billing\n"));
}

#[test]
fn a_comparison_names_another_limit_of_availability_and_no_topic_that_both_sides_lack() {
    let folder = scratch("topic-comparison-sides");
    let named = |name: &str| SCENARIO.replace("name = \"s\"", &format!("name = \"{name}\""));
    fs::write(folder.join("s.toml"), own_broker(SCENARIO)).unwrap();
    fs::write(folder.join("patient.toml"), own_broker(named("patient") + "expect = { available_within = \"10s\" }"))
        .unwrap();
    fs::write(folder.join("other.toml"), own_broker(named("other").replace("audit", "ledger"))).unwrap();
    let said = out(&tribunal(&folder, &["compare", "s.toml", "patient.toml", "other.toml", "--seeds", "0..2"]));
    assert!(said.contains("expect.available_within: not set → 10s"), "{said}");
    assert!(!said.contains("topic ledger: patient against s"), "{said}");
}

/// Runs seed 0 of a scenario with Kafka's defaults and one partition on brokers 1, 2 and 3.
fn run_one_partition(test: &str, lines: &str) -> (PathBuf, String) {
    let folder = scratch(test);
    let cluster = "name = 's'\nduration = '30s'\ntopic = [{ name = 't' }]\n\
        cluster = { dedicated_controllers = 1, assignment = { t = [[1, 2, 3]] } }\n";
    fs::write(folder.join("s.toml"), format!("{cluster}{lines}")).unwrap();
    let said = out(&tribunal(&folder, &["run", "s.toml", "--seed", "0", "--out", "."]));
    (folder.join("s/0x0"), said)
}

const PRODUCER: &str = "{ kind = 'producer', topic = 't', rate = '20/s', acks = 1 }";

#[test]
fn an_election_counts_although_its_leader_never_hears_of_it() {
    let faults = "fault = [{ at = '2s', crash = { broker = 'broker 1' }, restart_after = '25s' },
        { at = '6s', partition = { isolate = 'broker 2' }, heal_after = '20s' }]";
    let (run, _) = run_one_partition("unheard-election", &format!("workload = [{PRODUCER}]\n{faults}"));
    let recovery = read(&run, "csv/recovery.csv");
    assert!(recovery.contains("\n2,crash,t/0,1,2,1,") && recovery.contains("\n6,partition,t/0,2,3,2,"), "{recovery}");
}

#[test]
fn a_bound_on_lost_records_has_the_steps_of_the_loss() {
    let rest = "fault = [{ at = '2s', partition = { isolate = 'broker 1' }, heal_after = '15s' }]
        expect = { excuse = ['unreplicated-write'], at_most = [{ records = 'lost', topic = 't', count = 10 }] }";
    let (_, said) = run_one_partition("bound-on-losses", &format!("workload = [{PRODUCER}]\n{rest}"));
    for text in ["and the scenario allows 10", "becomes leader of t/0", "broker 1 truncates its log"] {
        assert!(said.contains(text), "{text}: {said}");
    }
}

#[test]
fn the_backlog_of_a_first_join_is_lag_only_after_a_fault() {
    let healthy = format!(
        "workload = [{PRODUCER}, {{ kind = 'group', group = 'g', topics = ['t'] }}]\nexpect = {{ consumer_lag = 20 }}\n"
    );
    let (_, said) = run_one_partition("first-join", &healthy);
    assert!(said.starts_with("PASS"), "{said}");
    let fault = "fault = [{ at = '1s', pause = { broker = 'member 0 of g' }, for = '5s' }]";
    let (_, said) = run_one_partition("first-join-after-fault", &(healthy + fault));
    let measured = said.split_once("consumer lag: measured ").expect(&said).1.split(' ').next().unwrap();
    assert!(said.contains(&format!("peak lag {measured}\n")), "the figure is the objective's: {said}");
}

#[test]
fn a_quick_rolling_restart_stops_one_broker_at_a_time() {
    let fault = "fault = [{ at = '1s', rolling_restart = { every = '1s', down = '500ms' } }]";
    let (run, _) = run_one_partition("quick-roll", &format!("workload = [{PRODUCER}]\n{fault}"));
    let record: Value = serde_json::from_str(&read(&run, "faults.jsonl")).unwrap();
    let turns = record["turns"].as_array().unwrap();
    assert!(turns.len() > 1, "{record}");
    assert!(turns.windows(2).all(|pair| pair[0]["ended_s"].as_f64() <= pair[1]["began_s"].as_f64()), "{record}");
}
