//! What a scenario decides in place of flags.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::answers::{with_scenario, words};
use crate::support::{err, out, own_broker};

const PLAIN: &str =
    "name = 's'\ntopic = [{ name = 't' }]\nworkload = [{ kind = 'producer', topic = 't', rate = '5/s', for = '1s' }]\n";

#[test]
fn a_file_states_its_world_and_a_flag_overrides_that_with_a_note() {
    let folder = with_scenario("stated-world", &format!("{PLAIN}world = 'turmoil'"));
    let world = || fs::read_to_string(folder.join("target/tribunal/latest/world.txt")).unwrap_or_default();
    assert!(words(&folder, "run s.toml --seed 0 --deterministic").status.success());
    assert_eq!(world().trim(), "turmoil");
    assert!(err(&words(&folder, "run s.toml --seed 0 --world sim")).contains("\"turmoil\", but --world decides"));
    assert_ne!(world().trim(), "turmoil");
    fs::write(folder.join("other.toml"), own_broker(PLAIN)).unwrap();
    let mixed = words(&folder, "run .");
    assert!(mixed.status.code() == Some(2) && err(&mixed).contains("separate commands"), "{mixed:?}");
}

#[test]
fn a_wrong_time_or_world_is_a_mistake_at_its_line() {
    for key in ["time = '30s'", "world = 'kafka'"] {
        let folder = with_scenario("wrong-world", &format!("{PLAIN}{key}"));
        for line in ["validate s.toml", "run s.toml"] {
            let refused = words(&folder, line);
            assert!(refused.status.code() == Some(96) && err(&refused).contains("s.toml:4:"), "{refused:?}");
        }
    }
}

#[test]
fn a_program_needs_no_flag_in_any_command() {
    let folder = with_scenario("implied-time", "name = 's'\nserve.command = ['false']");
    assert!(words(&folder, "validate s.toml").status.success());
    assert!(out(&words(&folder, "run s.toml")).contains("simulated] s seed 0x0\n  program: the command has failed"));
    assert!(err(&words(&folder, "hunt s.toml --single-faults")).contains("the program fails without faults"));
    assert!(err(&words(&folder, "hunt s.toml --seeds 0..1")).contains("the program fails without faults"));
}

#[test]
fn other_commands_take_a_file_with_programs() {
    let folder = with_scenario("programs-elsewhere", &format!("{PLAIN}serve.command = ['false']"));
    let drilled = words(&folder, "drill s.toml --only slow-link --seed 0 --no-remedies");
    assert!(drilled.status.success() && out(&drilled).contains("starts none of the file's programs"), "{drilled:?}");
    fs::write(folder.join("plain.toml"), own_broker(PLAIN.replace("'s'", "'plain'"))).unwrap();
    let compared = words(&folder, "compare plain.toml s.toml --seed 0");
    assert!(compared.status.code() == Some(100) && out(&compared).contains("the command has failed"), "{compared:?}");
}

#[test]
fn a_file_needs_no_flag_that_its_kind_implies() {
    let folder = with_scenario("implied-files", "name = 's'\ntopic = [{ name = 't' }]");
    fs::write(folder.join("server.properties"), "node.id=1\nprocess.roles=broker,controller\n").unwrap();
    let checked = words(&folder, "check --junit j.json server.properties --limit 1");
    assert_eq!(out(&checked), out(&words(&folder, "check --from server.properties --limit 1")));
    assert!(folder.join("j.json").is_file() && out(&checked).contains("1 replica"), "{checked:?}");
    let served = words(&folder, "serve --deterministic s.toml --no-report -- false");
    assert!(out(&served).contains("] s seed 0x0"), "{served:?}");
    assert!(err(&words(&folder, "run server.properties")).contains("`drill` and `check` take a deployment's files"));
    assert!(err(&words(&folder, "run -- pytest")).contains("`tribunal serve -- COMMAND`"));
}

#[test]
fn a_command_without_a_run_takes_the_latest() {
    let folder = with_scenario("latest-run", PLAIN);
    assert!(err(&words(&folder, "replay --sed 3 s.toml")).contains("unexpected argument '--sed'"));
    assert!(err(&words(&folder, "replay 0x3")).contains("FILE --seed 0x3"));
    assert!(words(&folder, "run s.toml --seed 3 --no-report").status.success());
    let replayed = out(&words(&folder, "replay --no-report"));
    assert!(replayed.contains("] s seed 0x3 ") && replayed.contains("identical"), "{replayed}");
    assert!(out(&words(&folder, "export --as jsonl")).starts_with("target/tribunal/"));
    assert_eq!(words(&folder, "report --compare").status.code(), Some(2));
    assert!(out(&words(&folder, "hunt s.toml --seed 3 --no-report")).starts_with("hunting seeds 0x3..0x4"));
}
