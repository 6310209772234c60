//! Episodes of a simulated service, and the hunt's use of them. The programs are this executable.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::io::Write;
use std::path::Path;
use std::process::Stdio;
use std::thread::sleep;
use std::time::Duration;
use std::{env, fs};

use crate::program_hunts::{command, record};
use crate::service_shapes::{PROGRAM, check};
use crate::support::{own_broker, scratch};

const SERVE: [&str; 4] = ["serve", "--deterministic", "--no-report", "--scenario=s.toml"];

/// An app that never talks to Kafka. Its mistake is to remove an input before it has passed it on.
fn move_files(rest_after_restart: u64) {
    let [inbox, outbox] = ["inbox", "outbox"].map(|name| env::temp_dir().join(name));
    println!("instance {} is up", env::var("TRIBUNAL_INSTANCE").unwrap());
    if fs::create_dir(&inbox).is_err() {
        sleep(Duration::from_secs(rest_after_restart));
    }
    loop {
        sleep(Duration::from_secs(1));
        for file in fs::read_dir(&inbox).unwrap().flatten() {
            if fs::remove_file(file.path()).is_ok() {
                fs::File::create(outbox.join(file.file_name())).unwrap();
            }
        }
    }
}

fn write_service(folder: &Path, faults: &str, of_mover: &str) {
    let scenario = format!(
        r#"name = "files"
        cluster = {{ brokers = 1 }}
        topic = [{{ name = "orders" }}]
        delivery = [{{ from_command = ["touch", "${{TMPDIR}}/inbox/${{TRIBUNAL_ID}}"], inputs = 2, to = "orders" }}]
        fault = [{faults}]
        [[app]]
        name = "relay"
        command = ["sh", "-c", '{PROGRAM}']
        ready = ["test", "-d", "${{TMPDIR}}/outbox"]
        [[app]]
        name = "mover"
        command = ["sh", "-c", 'exec "$PROGRAM" a_fault_happens_at_its_place --nocapture']
        ready = ["test", "-d", "${{TMPDIR}}/inbox"]
        {of_mover}"#
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
}

fn kill_at_removal(applied: bool) -> String {
    format!(
        "{{ episode = 1, input = {{ records = 3 }} }}, \
         {{ episode = 1, place = {{ of = 'app:mover', call = 'remove', nth = 2, event = 'kill', applied = {applied} }} }}"
    )
}

#[test]
fn a_fault_happens_at_its_place() {
    if let (Ok(rest), Ok(_)) = (env::var("ROLE"), env::var("TRIBUNAL_BOOTSTRAP")) {
        return move_files(rest.parse().unwrap());
    }
    let folder = scratch("episode-place");
    let extra = ", { episode = 2, extra_instance = { of = 'app:mover' }, for = '2s' }";
    write_service(&folder, &(kill_at_removal(false) + extra), "");
    check(&folder, "0", &SERVE, 0, &["5 in, 5 out", "instance 1 is up"]);
    check(&folder, "0", &["serve", "--listen=127.0.0.1:0", "--scenario=s.toml"], 0, &["needs simulated time"]);
    write_service(&folder, &kill_at_removal(true), "");
    check(&folder, "0", &SERVE, 100, &["1 missing of 5"]);
}

#[test]
fn the_excuse_recovery_has_a_limit() {
    let folder = scratch("episode-recovery");
    write_service(&folder, &kill_at_removal(false), "");
    check(&folder, "65", &SERVE, 0, &["excused by `recovery`"]);
    check(&folder, "95", &SERVE, 100, &["late, not lost"]);
    // Input that keeps coming does not suspend a chosen `within`.
    write_service(&folder, &(kill_at_removal(false) + ", { episode = 1, input = { records = 8, every = '5s' } }"), "");
    let scenario = fs::read_to_string(folder.join("s.toml")).unwrap();
    fs::write(folder.join("s.toml"), own_broker(scenario.replace("inputs = 2", "inputs = 2, within = '8s'"))).unwrap();
    check(&folder, "4", &SERVE, 0, &[]);
    check(&folder, "20", &SERVE, 100, &["late, not lost"]);
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn a_hunt_disturbs_every_app_with_any_number_of_jobs() {
    let folder = scratch("episode-hunt");
    write_service(&folder, "", "never = ['pause', 'power-loss']");
    let attempts = ["-j1", "-j5"].map(|jobs| {
        let hunt = ["hunt", "--deterministic", "--scenario=s.toml", "--fail-fast", "--budget=5m", jobs];
        let says = [
            "process killed after the removal at mover's removal",
            "add `skip_faults = [\"restart\"]` to the [[app]] mover",
            "`skip_faults` rules out",
        ];
        check(&folder, "0", &hunt, 100, &says);
        Vec::from_iter(record(&folder).attempts.into_iter().map(|one| (one.faults, one.outcome)))
    });
    assert_eq!(attempts[0], attempts[1]);
    assert!(
        fs::read_to_string(folder.join("target/tribunal/hunt/hunt.html"))
            .unwrap()
            .contains("href=\"./kill-after-a-call-")
    );
    let of_power =
        attempts[0].iter().flat_map(|(faults, _)| faults).filter(|(_, fault)| fault.starts_with("power loss"));
    assert_eq!(of_power.map(|(place, _)| place.contains("mover")).max(), Some(false));
}

#[test]
fn a_trial_can_end_after_its_present_episode() {
    let folder = scratch("episode-last");
    write_service(&folder, &kill_at_removal(true), "");
    fs::write(folder.join("last"), "").unwrap();
    fs::write(folder.join("order.json"), r#"{"result": "seen.json", "terms": {"last_episode_file": "last"}}"#).unwrap();
    let mut trial = command(&folder, &[&SERVE[..], &["--orders=order.json"]].concat());
    trial.env("ROLE", "0").stdout(Stdio::null()).status().unwrap();
    let seen: serde_json::Value = serde_json::from_slice(&fs::read(folder.join("seen.json")).unwrap()).unwrap();
    assert_eq!(["episodes", "violations"].map(|key| seen[key].as_array().unwrap().len()), [1, 0], "{seen}");
}

#[test]
fn an_endless_trial_ends_with_its_hunt() {
    let (folder, endless) = (scratch("episode-endless"), "while :; do echo > alive; done");
    let hunt = |budget| ["hunt", "--deterministic", "--no-report", budget, "--", "sh", "-c", endless];
    let mut killed = command(&folder, &hunt("--budget=5m")).stdout(Stdio::null()).spawn().unwrap();
    let soon = |holds: &dyn Fn() -> bool| (0..200).inspect(|_| sleep(Duration::from_millis(300))).any(|_| holds());
    assert!(soon(&|| folder.join("alive").exists()));
    killed.kill().unwrap();
    killed.wait().unwrap();
    assert!(soon(&|| fs::remove_file(folder.join("alive")).is_err()
        && fs::read_dir(folder.join("tmp")).unwrap().next().is_none()));
    check(&folder, "", &hunt("--budget=1s"), 120, &["budget"]);
    assert!(record(&folder).problem.is_some());
}

#[test]
fn output_without_an_input_does_not_keep_a_run_alive() {
    let folder = scratch("episode-heartbeat");
    let beat = r#"[[app]]
        name = "heart"
        command = ["sh", "-c", 'while sleep 1; do n=$((n + 1)); test $n = 30 && echo still running; : >$TMPDIR/outbox/beat-$n; done']"#;
    for faults in [String::new(), kill_at_removal(false)] {
        write_service(&folder, &faults, beat);
        let said = check(&folder, "0", &SERVE, 0, &[]);
        assert!(!said.contains(" 0 unmatched") && !said.contains("still running"), "{said}");
    }
}

#[test]
fn a_trial_has_the_same_trace_from_the_checkpoint_of_another() {
    let folder = scratch("episode-checkpoint");
    let (result, faults) = (
        folder.join("target/observed.json"),
        kill_at_removal(true) + ", { episode = 2, extra_instance = { of = 'app:relay' }, for = '2s' }",
    );
    fs::create_dir_all(folder.join("target")).unwrap();
    let order = r#"{"result": "target/observed.json", "shares_start": true}"#;
    let start = || {
        let mut serve = command(&folder, &[&SERVE[..], &["--orders=-"]].concat());
        let mut serve = serve.env("ROLE", "0").stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        writeln!(serve.stdin.as_mut().unwrap(), "{order}").unwrap();
        serve
    };
    let take_result = |serve: &mut std::process::Child| {
        while !result.exists() {
            assert!(serve.try_wait().unwrap().is_none());
            sleep(Duration::from_millis(20));
        }
        let text = fs::read_to_string(&result).unwrap();
        fs::remove_file(&result).unwrap();
        text
    };
    write_service(&folder, "", "");
    let mut first = start();
    take_result(&mut first);
    write_service(&folder, &faults, "");
    writeln!(first.stdin.take().unwrap(), "{order}").unwrap();
    assert!(first.wait().unwrap().success());
    let resumed = take_result(&mut first);
    let mut second = start();
    assert!(second.wait().unwrap().success());
    assert!(resumed.contains("1 missing of 5") && resumed.contains(r#""has_resumed":true"#), "{resumed}");
    assert_eq!(resumed.replace(r#""has_resumed":true"#, r#""has_resumed":false"#), take_result(&mut second));
}
