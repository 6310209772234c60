//! What a scenario decides in place of flags.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::answers::{with_scenario, words};
use crate::support::{err, out};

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
    fs::write(folder.join("other.toml"), PLAIN).unwrap();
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
    assert!(
        err(&words(&folder, "hunt s.toml --seeds 0..1 --no-shrink"))
            .contains("`tribunal hunt --scenario s.toml` adds faults")
    );
}
