//! No command replaces a user's file, loses a finding to a full disk, or leaves a process when it is killed.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::answers::words;
use crate::drill_risks::folder_with;
use crate::support::{TRIBUNAL, err, out, scratch};

/// The leader acknowledges records while it is cut off.
const LOSS: &str = r#"name = "s"
duration = "8s"
cluster = { defaults = "short" }
topic = [{ name = "t", replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "t", acks = 1, rate = "10/s", for = "3s" }]
fault = [{ at = "2s", partition = { isolate = "leader:t/0" }, heal_after = "5s" }]
"#;

#[test]
fn shrinking_keeps_an_earlier_regression() {
    let folder = folder_with("kept-regression", "s.toml", LOSS);
    let shrink = || out(&words(&folder, "shrink s.toml --seed 0 --max-runs 3 --regressions r"));
    assert!(shrink().contains("saved r/lost-write-0.toml"));
    let first = folder.join("r/lost-write-0.toml");
    let commented = fs::read_to_string(&first).unwrap() + "# Keep this test.\n";
    fs::write(&first, &commented).unwrap();
    assert!(shrink().contains("saved r/lost-write-0.toml"));
    for (setting, file) in [("min_insync = 1", "r/s-lost-write-0.toml"), ("min_insync = 3", "r/s-lost-write-0.2.toml")]
    {
        fs::write(folder.join("s.toml"), LOSS.replace("min_insync = 2", setting)).unwrap();
        let said = shrink();
        assert!(said.contains(&format!("saved {file}")), "{said}");
    }
    assert_eq!(fs::read_to_string(&first).unwrap(), commented);
}

#[test]
fn a_drill_replaces_only_its_unedited_files() {
    let folder = folder_with("kept-drill", "s.toml", LOSS);
    let drill = || out(&words(&folder, "drill s.toml --only slow-link --seed 0 --no-remedies --out ."));
    fs::write(folder.join("drill.html"), "mine").unwrap();
    drill();
    assert!(drill().contains("drill.2.html") && !folder.join("slow-link.2.toml").exists());
    let edited = fs::read_to_string(folder.join("slow-link.toml")).unwrap().replace("Drill of", "My test of");
    fs::write(folder.join("slow-link.toml"), &edited).unwrap();
    drill();
    assert_eq!(fs::read_to_string(folder.join("slow-link.toml")).unwrap(), edited);
    assert_eq!(fs::read_to_string(folder.join("drill.html")).unwrap(), "mine");
    assert!(folder.join("slow-link.2.toml").exists());
}

#[test]
fn a_named_output_replaces_only_its_own_kind() {
    let folder = folder_with("kept-named", "s.toml", LOSS);
    fs::write(folder.join("mine.json"), "{}").unwrap();
    let exports = ["edn", "jsonl", "perfetto", "shiviz", "ticket"].map(|format| format!("export --as {format} --out"));
    let others = ["run s.toml --seed 0 --no-report --junit", "hunt s.toml --seeds 0..1 --no-shrink --no-report --out"];
    for (number, command) in others.map(String::from).into_iter().chain(exports).enumerate() {
        let refused = words(&folder, &format!("{command} mine.json"));
        assert!(err(&refused).contains("mine.json: this file is no earlier output"), "{command}: {refused:?}");
        for _ in 0..2 {
            let written = words(&folder, &format!("{command} {number}.json"));
            assert!(!err(&written).contains("error"), "{command}: {written:?}");
        }
    }
    assert_eq!(fs::read_to_string(folder.join("mine.json")).unwrap(), "{}");
}

#[test]
fn a_hunt_reports_its_finding_on_a_full_disk() {
    let folder = folder_with("kept-finding", "s.toml", LOSS);
    // A limit on the size of files stands for the full disk.
    let script = r#"trap '' XFSZ; ulimit -f 16; exec "$0" hunt s.toml --seeds 0..1 --no-shrink --junit j.xml"#;
    let hunted = Command::new("sh").args(["-c", script, TRIBUNAL]).current_dir(&folder).output().unwrap();
    assert_eq!(hunted.status.code(), Some(100), "{hunted:?}");
    assert!(out(&hunted).contains("replay s.toml --seed 0x0") && err(&hunted).contains("error: "), "{hunted:?}");
    assert!(fs::read_to_string(folder.join("j.xml")).unwrap().contains("<failure"));
}

#[test]
#[cfg(target_os = "linux")]
fn a_killed_serve_leaves_no_process() {
    let folder = scratch("kept-no-process");
    // The command, an orphan, and a child without the command's variables.
    let script = "(sleep 60 & echo $! > part); env -i sleep 60 & echo $$ $! >> part; mv part ids; wait";
    let mut serve = Command::new(TRIBUNAL);
    serve.args(["serve", "--listen", "127.0.0.1:0", "--", "sh", "-c", script]).current_dir(&folder);
    let mut serve = serve.env("TMPDIR", &folder).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let happens = |condition: &dyn Fn() -> bool| {
        let began = Instant::now();
        while !condition() && began.elapsed() < Duration::from_secs(30) {
            std::thread::sleep(Duration::from_millis(200));
        }
        condition()
    };
    let has_started = happens(&|| folder.join("ids").exists());
    serve.kill().unwrap();
    serve.wait().unwrap();
    assert!(has_started);
    for id in fs::read_to_string(folder.join("ids")).unwrap().split_whitespace() {
        let runs = || fs::read_to_string(format!("/proc/{id}/stat")).is_ok_and(|stat| !stat.contains(") Z "));
        assert!(happens(&|| !runs()), "process {id} still runs");
    }
}
