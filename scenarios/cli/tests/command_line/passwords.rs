//! No file that a command writes has a password, and replays work through the references.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::answers::words;
use crate::drill_risks::folder_with;
use crate::support::{TRIBUNAL, err, out, scratch};

/// Requires that no file below a folder has the text `anary`, which is in every password of these tests.
fn assert_no_password(folder: &Path) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            assert_no_password(&path);
            continue;
        }
        let plain = if path.extension().is_some_and(|ending| ending == "zst") { path.with_extension("") } else { path };
        let bytes = tribunal_reports::stored::read(&plain).unwrap();
        assert!(!String::from_utf8_lossy(&bytes).contains("anary"), "{} has a password", plain.display());
    }
}

fn in_shell(folder: &Path, arguments: &[&str]) -> Output {
    let variables = [
        ("DB_PASSWORD", "Canary-4711"),
        ("DATABASE_URL", "postgres://shop:Canary-0815@db/shop"),
        ("CACHE_URL", "redis://default:canaryword@cache"),
        ("JAVA_OPTS", "-Dssl.password=Canary-99"),
    ];
    Command::new(TRIBUNAL).args(arguments).envs(variables).current_dir(folder).output().unwrap()
}

#[test]
#[cfg(target_os = "linux")]
fn arguments_and_inherited_passwords_become_references() {
    let folder = scratch("passwords-arguments");
    let script = r#"echo "$@" $DATABASE_URL $CACHE_URL $JAVA_OPTS; test "$2 $3" = "$DB_PASSWORD $DATABASE_URL""#;
    fs::write(folder.join("check.sh"), script).unwrap();
    let serve = "serve --deterministic --out o --junit o/j.xml -- sh check.sh --password Canary-4711 \
                 postgres://shop:Canary-0815@db/shop --token=Canary-4711 PGPASSWORD=Canary-4711";
    let served = in_shell(&folder, &Vec::from_iter(serve.split(' ')));
    assert!(out(&served).contains("--password [hidden]"), "{}{}", out(&served), err(&served));
    let plan = fs::read_to_string(folder.join("o/latest/plan.toml")).unwrap();
    assert!(plan.contains(r#""--password", "${secret:DB_PASSWORD}", "${secret:DATABASE_URL}""#), "{plan}");

    let replayed = in_shell(&folder, &["replay", "o/latest", "--out", "o/replay"]);
    assert!(replayed.status == served.status && out(&replayed).contains("identical"), "{replayed:?}");
    assert_no_password(&folder.join("o"));
    let elsewhere = words(&folder, "replay o/latest --no-report");
    assert!(err(&elsewhere).contains("set the environment variable DB_PASSWORD"), "{elsewhere:?}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_replay_takes_a_written_password_from_its_scenario() {
    let scenario = "name = 's'\nserve.command = ['sh', '-c', 'echo $0 has ${#0} letters', 'a://u:Canary-7&x@db/ab']";
    let folder = folder_with("passwords-written", "s.toml", scenario);
    words(&folder, "run s.toml --seed 0 --out o");
    let replayed = words(&folder, "replay o/latest --out o/replay --no-report");
    assert!(out(&replayed).contains("a://u:[hidden]@db/ab has 22 letters"), "{replayed:?}");
    assert_no_password(&folder.join("o"));
}

#[test]
fn a_drill_copies_no_password_of_the_settings() {
    let scenario = "name = 's'\ncluster = { settings = { 'ssl.key.password' = 'canary' } }\n\
                    topic = [{ name = 't', replication = 3, min_insync = 2 }]\n\
                    workload = [{ kind = 'producer', topic = 't', rate = '1/s' }]";
    let folder = folder_with("passwords-drill", "s.toml", scenario);
    let drilled = words(&folder, "drill s.toml --only slow-link --seed 0 --no-remedies --out o");
    assert_no_password(&folder.join("o"));
    assert!(words(&folder, "validate o/slow-link.toml").status.success(), "{drilled:?}");
}
