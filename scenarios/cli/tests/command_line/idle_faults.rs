//! Faults that a scenario names, and that never strike.

use std::fs;

use super::answers::{first_run, with_scenario, words};
use super::support::{err, out, scratch, tribunal};
use crate::support::own_broker;

const SCENARIO: &str = r#"name = "idle"
seeds = "0..2"
duration = "3s"
[[topic]]
name = "orders"
replication = 3
min_insync = 1
[[workload]]
kind = "producer"
topic = "orders"
rate = "20/s"
[[fault]]
at = "1s"
corrupt = { broker = "leader:orders/0" }
[[fault]]
when = { event = "leader-elected", count = 50 }
pause = { broker = "subject" }
[[fault]]
at = "2s"
pause = { broker = "broker 1" }
"#;

#[test]
fn a_fault_that_strikes_in_no_run_gets_a_warning_with_its_reason() {
    let folder = scratch("idle-faults");
    fs::write(folder.join("idle.toml"), own_broker(SCENARIO)).unwrap();
    let done = tribunal(&folder, &["run", "idle.toml", "--no-report"]);
    let said = out(&done);
    assert_eq!(done.status.code(), Some(0), "{said}{}", err(&done));
    assert!(said.contains("the fault at idle.toml:15 was injected in no run\n  The fault atlas left it out"), "{said}");
    assert!(
        said.contains("the fault at idle.toml:18 was injected in no run\n  Its trigger did not come true"),
        "{said}"
    );
    assert_eq!(said.matches("warning:").count(), 2, "{said}");
}

const ZONES: &str = r#"name = "s"
topic = [{ name = "t", partitions = 4, replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "t", rate = "20/s", for = "12s" }]
cluster = { brokers = 4, racks = ["a", "b"], dedicated_controllers = 1, controller_racks = ["c"] }
"#;

#[test]
fn a_broker_whose_data_is_protected_still_goes_down() {
    for (fault, said) in [
        ("crash = { broker = 'rack:a', power = 'lost' }, restart_after = '9s'", "broker 3 only paused"),
        ("crash = { broker = 'all', disk = 'wiped' }, restart_after = '9s'", "only paused"),
        ("crash = { broker = 'rack:a' }, restart_after = 'never'", "broker 3 returned for the final reads"),
        ("shutdown = { broker = 'rack:a' }, restart_after = 'never'", "returned for the final reads"),
    ] {
        let run = first_run("weakened", &format!("{ZONES}fault = [{{ at = '2s', {fault} }}]"));
        let (figures, notes) = (&run["figures"], run["notes"].to_string());
        assert!(figures["lost"] == 0 && figures["write_outage"]["length_s"].as_f64().unwrap() > 8.5, "{fault}: {run}");
        assert!(notes.contains(said) && notes.contains("`fault_atlas = false`"), "{fault}: {notes}");
    }
}

#[test]
fn every_output_names_a_weakened_fault_and_one_that_never_came() {
    let faults = "fault = [{ at = '2s', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' },
        { when = { acknowledged = 't/0', at_least = 9999 }, crash = { broker = 'any' } }]";
    let text = ZONES.replace("min_insync = 2", "min_insync = 1").replace("12s", "4s") + faults;
    let folder = with_scenario("weakened-outputs", &text);
    let ran = words(&folder, "run s.toml --seeds 7..9 --junit j.xml");
    assert!(ran.status.success(), "{}", out(&ran));
    let files = ["j.xml", "target/tribunal/s/0x7/verdict.json", "target/tribunal/s/0x7/report.html"];
    for said in files.map(|file| std::fs::read_to_string(folder.join(file)).unwrap()).into_iter().chain([out(&ran)]) {
        assert!(said.contains("line 5 was weakened to protect data: broker 1 went down without losing data"), "{said}");
        assert!(said.contains("line 6 was not injected: its trigger did not come true"), "{said}");
    }
    let run = first_run("weakened-objective", &format!("{text}\nexpect = {{ longest_outage = '60s' }}"));
    assert_eq!(run["verdict"], "inconclusive");
    assert!(run["limit"].as_str().unwrap().contains("line 6"), "{run}");
}

#[test]
fn other_seeds_are_held_to_sometimes_and_must() {
    for expect in ["sometimes = ['isr-shrunk']", "must = ['lost-write']"] {
        let folder = with_scenario("other-seeds", &format!("{}expect = {{ {expect} }}", ZONES.replace("12s", "1s")));
        assert_eq!(words(&folder, "run s.toml --no-report --seeds 100..105").status.code(), Some(100));
        let few = words(&folder, "run s.toml --no-report --seeds 100..102");
        assert!(few.status.success() && out(&few).contains("which these runs did not show"), "{}", out(&few));
    }
}
