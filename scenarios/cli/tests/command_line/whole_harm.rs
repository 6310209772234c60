//! Figures count all harm, a fault that hit nothing passes no objective, and evidence survives a full disk and a second command.

use std::fs;
use std::process::{Command, Stdio};

use crate::answers::{first_run, with_scenario, words};
use crate::support::{TRIBUNAL, err, out};

const TOPIC: &str = "name = 's'\ntopic = [{ name = 't', replication = 3, min_insync = 2 }]\n";
const LOSS: &str = "workload = [{ kind = 'producer', topic = 't', acks = 1, rate = '20/s', for = '6s' }]
fault = [{ at = '1s', partition = { isolate = 'leader:t/0' }, heal_after = '4s' }]";

#[test]
fn overtaken_records_are_counted_and_named() {
    let scenario = |keys: &str| {
        format!(
            "{TOPIC}cluster = {{ defaults = 'kafka', latency = '10ms..12ms' }}
            workload = [{{ kind = 'producer', topic = 't', rate = '100/s', for = '3s', {keys} }}]
            fault = [{{ at = '2s', request = {{ api = 'Produce', error = 'NOT_ENOUGH_REPLICAS' }} }}]"
        )
    };
    let run = first_run("reordered", &scenario("idempotent = false, max_in_flight = 5"));
    assert!(
        run["figures"]["reordered"].as_u64() > Some(0) && run["notes"].to_string().contains("reordered record"),
        "{run}"
    );
    assert!(first_run("in-order", &scenario("idempotent = true"))["figures"]["reordered"].is_null());
}

#[test]
fn a_failed_send_in_the_log_and_the_availability_are_figures() {
    let run = first_run(
        "failed-but-written",
        &format!(
            "{TOPIC}workload = [{{ kind = 'producer', topic = 't', rate = '1/s', for = '4s', idempotent = false, retries = 0 }}]
            fault = [{{ at = '1500ms', request = {{ api = 'Produce', close = true, applied = true }} }}]"
        ),
    );
    let figures = &run["figures"];
    assert_eq!((&figures["failed"], &figures["failed_but_written"]), (&1.into(), &1.into()), "{run}");
    assert_eq!(figures["availability"], 0.75, "{run}");
}

#[test]
fn a_hunt_names_the_loss_of_the_whole_run() {
    let two = "name = 's'
        cluster = { dedicated_controllers = 1 }
        topic = [{ name = 't', replication = 3 }, { name = 'u', replication = 3 }]
        workload = [{ kind = 'producer', topic = 't', acks = 1, for = '4s' }, { kind = 'producer', topic = 'u', acks = 1, start = '9s', for = '4s' }]
        fault = [
            { at = '1s', partition = { isolate = 'leader:t/0' }, heal_after = '4s' },
            { at = '10s', partition = { isolate = 'leader:u/0' }, heal_after = '4s' },
        ]";
    let (lost, folder) = (first_run("whole-loss", two)["figures"]["lost"].clone(), with_scenario("whole-hunt", two));
    let said = out(&words(&folder, "hunt s.toml --seeds 0..1 --no-shrink --no-report --junit j.xml"));
    let whole = format!("the run has lost {lost} records in all");
    assert!(
        said.contains(&whole) && fs::read_to_string(folder.join("j.xml")).unwrap().contains(&whole),
        "{whole}: {said}"
    );
}

#[test]
fn a_second_crash_takes_a_follower_that_runs_or_gives_no_pass() {
    let crashes = |target: &str| {
        format!(
            "{TOPIC}cluster = {{ fault_atlas = false, dedicated_controllers = 1 }}
            workload = [{{ kind = 'producer', topic = 't', rate = '5/s', for = '8s' }}]
            fault = [{{ at = '1s', crash = {{ broker = '{target}' }}, restart_after = '7s' }},
                {{ at = '1200ms', crash = {{ broker = '{target}' }}, restart_after = '7s' }}]
            expect = {{ longest_outage = '5s' }}"
        )
    };
    let folder = with_scenario("second-crash", &crashes("follower:t/0"));
    assert!(out(&words(&folder, "run s.toml --seeds 0..4 --no-report --no-fail-fast")).contains(": 4 failed"));
    assert_eq!(first_run("idle-crash", &crashes("broker 1"))["verdict"], "inconclusive");
}

#[test]
fn a_file_that_cannot_be_written_comes_after_the_verdict_and_leaves_no_part() {
    let folder = with_scenario("file-too-large", &format!("{TOPIC}{LOSS}"));
    let limited = format!("trap '' XFSZ; ulimit -f 16; exec '{TRIBUNAL}' run s.toml --seed 0 --out o");
    let done = Command::new("sh").args(["-c", &limited]).current_dir(&folder).output().unwrap();
    assert!(out(&done).starts_with("FAIL") && err(&done).contains("File too large"), "{}{}", out(&done), err(&done));
    assert_eq!(fs::read_dir(folder.join("o/s")).unwrap().count(), 0);
}

#[test]
fn two_commands_share_a_folder() {
    let folder = with_scenario("shared-folder", &format!("{TOPIC}{LOSS}"));
    for line in ["run s.toml --seed 0", "hunt s.toml --seeds 0..1 --no-shrink"] {
        let start = |_| {
            Command::new(TRIBUNAL).args(line.split(' ')).current_dir(&folder).stdout(Stdio::null()).spawn().unwrap()
        };
        assert_eq!([0; 3].map(start).map(|mut one| one.wait().unwrap().code()), [Some(100); 3], "{line}");
    }
}

#[test]
fn a_value_of_several_megabytes_is_written_where_the_settings_allow_it() {
    let text = format!(
        "{TOPIC}cluster.settings = {{ 'message.max.bytes' = 3000000 }}
        workload = [{{ kind = 'producer', topic = 't', at = ['1s'], value_size = 2000000, settings.'max.request.size' = 3000000 }}]"
    );
    let ran = words(&with_scenario("large-value", &text), "run s.toml --seed 0 --no-report");
    assert!(ran.status.success() && out(&ran).contains("acknowledged 1 · lost 0"), "{ran:?}");
}
