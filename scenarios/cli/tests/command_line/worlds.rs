//! `--world`.

use std::fs;

use crate::support::{err, out, own_broker, scratch, tribunal};

const SCENARIO: &str =
    "name='s'\n[[topic]]\nname='t'\n[[workload]]\nkind='producer'\ntopic='t'\nfor='2s'\n[[fault]]\nat='1s'\n";

#[test]
fn a_run_in_turmoil_repeats_in_another_process() {
    let folder = scratch("turmoil");
    fs::write(
        folder.join("s.toml"),
        own_broker(format!("{SCENARIO}crash={{broker='leader:t/0'}}\nrestart_after='1s'")),
    )
    .unwrap();
    let histories = ["sim", "turmoil", "turmoil"].map(|world| {
        let output = tribunal(&folder, &["run", "s.toml", "--seed", "1", "--no-report", "--world", world]);
        assert!(output.status.success(), "{}{}", out(&output), err(&output));
        fs::read(folder.join("target/tribunal/latest/history.jsonl")).unwrap()
    });
    assert!(histories[0] != histories[1] && histories[1] == histories[2]);
    let verdict = fs::read_to_string(folder.join("target/tribunal/latest/verdict.json")).unwrap();
    assert!(verdict.contains("tribunal replay --world turmoil s.toml"), "{verdict}");
    assert!(out(&tribunal(&folder, &["replay", "target/tribunal/latest"])).contains("identical"));
}

#[test]
fn what_a_world_cannot_do_is_refused_before_any_run() {
    let folder = scratch("unsupported");
    let fault = "reset={between=['broker 1','broker 2'],half_open=true}";
    fs::write(folder.join("s.toml"), own_broker(format!("{SCENARIO}{fault}"))).unwrap();
    for (world, expected) in [("turmoil", "s.toml:11: `half_open` is not supported"), ("madsim", "cargo madsim")] {
        let output = tribunal(&folder, &["run", "s.toml", "--world", world]);
        assert!(!output.status.success() && err(&output).contains(expected), "{}", err(&output));
    }
    assert!(!folder.join("target").exists());
}
