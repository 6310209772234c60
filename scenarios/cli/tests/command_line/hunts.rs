//! Hunts as processes: finds do not depend on the number of jobs, parts can be merged, and finds are shrunk and
//! replayed.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};

use tribunal_reports::hunt::HuntRecord;

use super::support::{TRIBUNAL, err, lines, out, scratch, tribunal, with_failover};
use crate::support::own_broker;

/// A bug that is found within a few seeds.
const BUG: &str = "KIP-101";

/// A record without the values that depend on the machine.
fn timeless(path: &Path) -> HuntRecord {
    let mut record = HuntRecord::read(path).unwrap();
    for shard in record.shards.values_mut() {
        (shard.wall_s, shard.cpu_s) = (0.0, 0.0);
    }
    record
}

/// The folder of a run of `failover.toml`.
fn a_run(folder: &Path) -> String {
    let scenario = "leader-crash-keeps-acknowledged-records";
    let made = tribunal(folder, &["run", "failover.toml", "--seed", "3", "--no-report"]);
    assert_eq!(made.status.code(), Some(0), "{made:?}");
    format!("target/tribunal/{scenario}/0x3")
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn the_finds_of_a_hunt_do_not_depend_on_jobs() {
    let folder = scratch("jobs");
    let hunt = |jobs: &str| {
        let arguments = ["hunt", "--seeds", "0..40", "--bug", BUG, "--no-shrink", "-j", jobs, "--out", "hunt"];
        let output = tribunal(&folder, &arguments);
        assert_eq!(output.status.code(), Some(100), "{output:?}");
        timeless(&folder.join("hunt/hunt.json"))
    };
    let (one, three) = (hunt("1"), hunt("3"));
    assert_eq!(one, three);
    assert_eq!(one.runs_done(), 40);
    assert!(!one.failures.is_empty() && !one.marks.is_empty() && !one.reached.is_empty());
}

#[test]
fn fail_fast_ends_a_hunt_at_the_failing_seed_with_any_number_of_jobs() {
    let folder = scratch("fail-fast-hunt");
    let [one, four] = ["1", "4"].map(|jobs| {
        let hunt = ["hunt", "--seeds", "0..40", "--bug", BUG, "--fail-fast", "--no-shrink", "--no-report"];
        let output = tribunal(&folder, &[&hunt[..], &["-j", jobs, "--out", "hunt"]].concat());
        assert_eq!(output.status.code(), Some(100), "{output:?}");
        let record = timeless(&folder.join("hunt/hunt.json"));
        assert!(out(&output).contains(&format!("×1 (first {:#x})", record.runs_done() - 1)), "{output:?}");
        record
    });
    assert_eq!(one, four);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn the_parts_of_a_hunt_merge_in_any_order() {
    let folder = scratch("parts");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../farms/local.sh");
    let farm = Command::new("bash")
        .arg(script)
        .args(["3", "0..60", "farm", "--no-shrink"])
        .env("TRIBUNAL", TRIBUNAL)
        .current_dir(&folder)
        .output()
        .unwrap();
    assert_eq!(farm.status.code(), Some(0), "{farm:?}");
    let merged = timeless(&folder.join("farm/merged.json"));
    assert_eq!((merged.runs_done(), merged.shards.len()), (60, 3));
    let parts = ["farm/part-3.json", "farm/part-1.json", "farm/part-2.json", "farm/part-1.json"];
    let again = tribunal(&folder, &[&["merge"], &parts[..], &["--out", "again.json"]].concat());
    assert_eq!(again.status.code(), Some(0), "{again:?}");
    assert_eq!(timeless(&folder.join("again.json")), merged);
    let missing = tribunal(&folder, &["merge", "farm/part-1.json", "farm/part-3.json"]);
    assert_eq!(missing.status.code(), Some(96));
    assert!(err(&missing).contains("parts are missing: 0x0..0x3c 2/3"), "{missing:?}");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_find_shrinks_to_a_regression_that_replays() {
    let folder = scratch("shrink");
    let hunt = ["hunt", "--seeds", "0..400", "--bug", BUG, "--fail-fast", "--message-format", "json"];
    let output = tribunal(&folder, &[&hunt[..], &["--regressions", "small", "--junit", "hunt.xml"]].concat());
    assert_eq!(output.status.code(), Some(100), "{output:?}");
    let shrunk = lines(&output, "shrunk");
    // Operations are the records of producers, and a scenario of registries has none.
    let shrunk = shrunk.iter().find(|find| find["operations"][0] != 0).expect("a find has a producer");
    let path = shrunk["path"].as_str().unwrap();
    let [before, after] = [0, 1].map(|n| shrunk["operations"][n].as_u64().unwrap());
    assert!(after < before && after <= 10, "{before} → {after} operations");
    assert!(shrunk["faults"][1].as_u64().unwrap() <= 3);
    assert!(fs::read_to_string(folder.join("hunt.xml")).unwrap().contains(r#"<testsuite name="hunt""#));
    // The regression file has the bug and the trace hash.
    let replayed = tribunal(&folder, &["replay", path]);
    assert_eq!(replayed.status.code(), Some(100), "{replayed:?}");
    assert!(out(&replayed).contains("identical"), "{replayed:?}");
    let held = tribunal(&folder, &["run", path]);
    assert_eq!(held.status.code(), Some(0), "{held:?}");
    let text = fs::read_to_string(folder.join(path)).unwrap();
    let hash = text.lines().find(|line| line.starts_with("trace_hash")).unwrap();
    fs::write(folder.join("other.toml"), text.replace(hash, "trace_hash = \"0x1\"")).unwrap();
    let parted = tribunal(&folder, &["replay", "other.toml"]);
    assert_eq!(parted.status.code(), Some(122), "a trace that is not the file's: {parted:?}");
    let elder = text.replace(hash, "trace_hash = \"0x1\"").replace("tribunal = \"", "tribunal = \"0.0.");
    fs::write(folder.join("elder.toml"), elder).unwrap();
    let of_another_version = tribunal(&folder, &["replay", "elder.toml"]);
    assert_eq!(of_another_version.status.code(), Some(100), "it fails as it did: {of_another_version:?}");
    assert!(err(&of_another_version).contains("note: found by tribunal 0.0."), "{of_another_version:?}");
    fs::write(folder.join("half.toml"), text.replace(hash, "")).unwrap();
    let half = tribunal(&folder, &["validate", "half.toml"]);
    assert_eq!(half.status.code(), Some(96));
    assert!(err(&half).contains("a regression without `trace_hash`"), "{half:?}");
}

#[test]
fn a_find_with_the_records_of_a_file_shrinks_to_a_few() {
    let hunt = ["hunt", "clickstream-arrives-complete-and-in-order", "--seeds", "0..20", "--bug", BUG, "--fail-fast"];
    let output = tribunal(&scratch("shrink-file"), &[&hunt[..], &["--no-report", "--message-format", "json"]].concat());
    assert!(lines(&output, "shrunk")[0]["operations"][1].as_u64().unwrap() <= 10, "{output:?}");
}

/// A disk that is full after more than a hundred records.
const FULL_DISK: &str = r#"
name = "a-disk-fills"
duration = "8s"
fault = [
    { at = "2s", pause = { broker = "broker 3" }, for = "300ms" },
    { at = "3s", full_disk = { broker = "leader:orders/0", free = 20000 }, for = "6s" },
]
[cluster]
brokers = 3
controllers = 1
[[topic]]
name = "orders"
replication = 2
[[workload]]
kind = "producer"
topic = "orders"
rate = "100/s"
for = "8s"
[expect]
eventually = { produce_within = "10s", consume_within = "10s", after = "heal" }
"#;

#[test]
fn a_find_with_many_bytes_shrinks_to_few_records() {
    let folder = scratch("bytes");
    fs::write(folder.join("full.toml"), own_broker(FULL_DISK)).unwrap();
    let shrink = ["shrink", "full.toml", "--seed", "0", "--bug", "KAFKA-10778", "--out", "small"];
    let output = tribunal(&folder, &[&shrink[..], &["--message-format", "json"]].concat());
    let shrunk = lines(&output, "shrunk");
    assert_eq!(shrunk[0]["operations"][0], 800, "{output:?}");
    assert!(shrunk[0]["operations"][1].as_u64().unwrap() <= 3, "{output:?}");
    assert_eq!(shrunk[0]["faults"][1], 1, "{output:?}");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn reruns_show_when_a_failure_became_inevitable() {
    let folder = scratch("inevitable");
    let shrink = ["shrink", "fast-failovers-lose-nothing-by-lookup-truncation", "--seed", "0", "--bug", BUG];
    let output = tribunal(&folder, &[&shrink[..], &["--message-format", "json"]].concat());
    let explained = &lines(&output, "explained")[0];
    let reruns = explained["reruns"].as_array().unwrap_or_else(|| panic!("{explained}"));
    let (first, last) = (&reruns[0], &reruns[reruns.len() - 1]);
    assert!(first["failed_if_healed"] == 0 && last["failed_if_healed"] == last["runs"], "{reruns:?}");
    assert!(explained["findings"].to_string().contains("→ from here"), "{explained}");
    assert!(
        fs::read_to_string(folder.join(explained["report"].as_str().unwrap())).unwrap().contains("became inevitable")
    );
}

#[test]
fn two_runs_are_compared_event_by_event() {
    let folder = with_failover("diff");
    let run = a_run(&folder);
    let plan = format!("{run}/plan.toml");
    let equal = tribunal(&folder, &["diff", &run, &plan]);
    assert_eq!(equal.status.code(), Some(0), "{equal:?}");
    let text = fs::read_to_string(folder.join(&plan)).unwrap();
    fs::write(folder.join("other.toml"), text.replace("restart_after = \"5s\"", "restart_after = \"4s\"")).unwrap();
    let parted = tribunal(&folder, &["diff", &run, "other.toml", "--message-format", "json"]);
    assert_eq!(parted.status.code(), Some(100), "{parted:?}");
    let diff = &lines(&parted, "diff")[0];
    assert!(diff["event"].as_u64().unwrap() > 1_000, "both are the same until the broker starts again: {diff}");
    assert_ne!(diff["a"], diff["b"]);
    let dropped = tribunal(&folder, &["replay", &plan, "--drop-fault", "1", "--no-report"]);
    assert_eq!(dropped.status.code(), Some(0), "{dropped:?}");
    assert!(out(&dropped).contains(" 0 faults"), "{dropped:?}");
    let none = tribunal(&folder, &["replay", &plan, "--drop-fault", "9"]);
    assert_eq!((none.status.code(), err(&none).as_str()), (Some(2), "error: there is no fault 9: the plan has 1\n"));
}

#[test]
fn an_array_job_merges_after_its_last_task() {
    let folder = scratch("array");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../farms/slurm.sh");
    let task = |task: &str| {
        let variables = [
            ("SLURM_ARRAY_JOB_ID", "7"),
            ("SLURM_ARRAY_TASK_ID", task),
            ("SLURM_ARRAY_TASK_COUNT", "2"),
            ("TRIBUNAL", TRIBUNAL),
            ("SEEDS", "0..30"),
            ("BUDGET", "10m"),
        ];
        let output = Command::new("bash").arg(&script).envs(variables).current_dir(&folder).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{output:?}");
    };
    task("2");
    assert!(!folder.join("tribunal-7/merged.json").exists(), "a part is missing");
    task("1");
    assert_eq!(timeless(&folder.join("tribunal-7/merged.json")).runs_done(), 30);
    assert!(fs::read_to_string(folder.join("tribunal-7/junit.xml")).unwrap().contains("<testsuite"));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn an_interrupted_hunt_keeps_its_finds_and_can_continue() {
    let folder = scratch("interrupted");
    let mut hunt = Command::new(TRIBUNAL)
        .args(["hunt", "--seeds", "0..1000000", "--bug", BUG, "--no-shrink", "--out", "hunt"])
        .current_dir(&folder)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut printed = BufReader::new(hunt.stdout.take().unwrap());
    let mut line = String::new();
    while !line.contains("strong-isr") {
        line.clear();
        assert_ne!(printed.read_line(&mut line).unwrap(), 0, "the hunt ended");
    }
    assert!(Command::new("kill").args(["-INT", &hunt.id().to_string()]).status().unwrap().success());
    let mut rest = String::new();
    printed.read_to_string(&mut rest).unwrap();
    assert_eq!(hunt.wait().unwrap().code(), Some(100), "{rest}");
    let record = timeless(&folder.join("hunt/hunt.json"));
    assert!(!record.failures.is_empty() && record.runs_done() > 0);
    let next = record.shards.values().next().unwrap().done_until;
    let says = |what: &str| rest.lines().find_map(|line| line.strip_prefix(what)).unwrap();
    let again = format!("tribunal hunt --seeds {next:#x}..0xf4240 --bug {BUG} --no-shrink --out hunt-{next:x}");
    assert_eq!(says("interrupted; to continue: "), again, "{rest}");
    // The rest of the hunt with fewer seeds, and both records together.
    let end = format!("{:#x}", next + 4);
    let rest_of_it: Vec<String> = again.replace("0xf4240", &end).split(' ').skip(1).map(str::to_owned).collect();
    let went_on = tribunal(&folder, &rest_of_it.iter().map(String::as_str).collect::<Vec<_>>());
    assert!(folder.join(format!("hunt-{next:x}/hunt.json")).exists(), "{went_on:?}");
    let merge: Vec<&str> = says("then combine both: ").split(' ').skip(1).collect();
    let both = tribunal(&folder, &merge);
    assert_eq!(both.status.code(), Some(100), "{both:?}");
    assert!(out(&both).contains(&format!(" {} seeds ", next + 4)), "{both:?}");
}

#[test]
fn a_replay_can_end_early_and_print_a_brokers_events() {
    let folder = with_failover("until");
    let run = a_run(&folder);
    let part = |until: &str| {
        let output = tribunal(&folder, &["replay", &run, "--until", until, "--log", "broker2=trace", "--no-report"]);
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        out(&output)
    };
    let log = |text: &str| -> Vec<u64> {
        let lines = text.lines().filter(|line| line.contains(" s  broker 2  "));
        lines.filter_map(|line| line.strip_suffix(')')?.rsplit_once("(event ")?.1.parse().ok()).collect()
    };
    let (short, long) = (part("500ms"), part("1s"));
    let (few, more) = (log(&short), log(&long));
    assert!(few.len() > 10 && more.len() > few.len() && more.starts_with(&few), "{} {}", few.len(), more.len());
    assert!(!short.contains("identical"), "there is nothing to compare a part with: {short}");
    let to_event = log(&part(&few[few.len() - 1].to_string()));
    assert_eq!(to_event, few, "the number of an event says as much as its time");
    for (arguments, said) in [
        (["--until", "999999999"], "there is no event"),
        (["--until", "9h"], "32400s is after the end: the run ends at 3"),
        (["--log", "broker9"], "no broker 9"),
    ] {
        let output = tribunal(&folder, &[&["replay", &run], &arguments[..]].concat());
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(err(&output).contains(said), "{output:?}");
    }
}

#[test]
fn a_replay_that_ends_early_prints_the_cluster_and_no_pass() {
    let folder = scratch("until-state");
    let plan = format!("{}/../../tests/planted/KIP-903.toml", env!("CARGO_MANIFEST_DIR"));
    let until = |time: &str| tribunal(&folder, &["replay", &plan, "--bug", "KIP-903", "--until", time]);
    let words = |text: String| Vec::from_iter(text.split_whitespace()).join(" ");
    let json = tribunal(&folder, &["replay", &plan, "--bug", "KIP-903", "--until", "3.4s", "--message-format", "json"]);
    let summary = &lines(&json, "summary")[0];
    assert_eq!((json.status.code(), &summary["exit"], &summary["held"]), (Some(0), &0.into(), &0.into()));
    let early = until("3.4s");
    let said = words(out(&early));
    assert_eq!(early.status.code(), Some(0), "{early:?}");
    assert!(said.starts_with("the cluster at 3.400 s") && said.contains("broker 4 down since 3.400 s"), "{said}");
    assert!(said.contains("broker 2 leader 0 11 11 in") && said.contains("broker 4 down 0 11"), "{said}");
    let page = std::fs::read_to_string(folder.join("target/tribunal/replay/latest/report.html")).unwrap();
    assert!(!said.to_lowercase().contains("pass") && !page.contains(">PASS<"), "{said}");

    // Broker 4 has returned with an empty disk, and joins the ISR within this millisecond.
    let late = until("5.208s");
    assert_eq!(late.status.code(), Some(100), "{late:?}");
    assert!(words(out(&late)).contains("broker 4 follower 0 0 0 in lacks committed offsets 0 to 10"), "{late:?}");
}

#[test]
fn impossible_hunts_are_refused_with_the_reason() {
    let folder = scratch("refused");
    let cases: [(&[&str], i32, &str); 6] = [
        (&["hunt", "--partition", "hash:1/4"], 2, "--seeds"),
        (&["hunt", "--seeds", "0..9", "--partition", "hash:5/4"], 2, "parts are counted from 1 to 4"),
        (&["hunt", "--budget", "5"], 2, "needs a unit"),
        (&["hunt", "--budget", "0s"], 2, "the time must be more than 0"),
        (&["hunt", "--bug", "KIP-100"], 2, "did you mean KIP-101?"),
        (&["merge", "nowhere.json"], 96, "nowhere.json"),
    ];
    for (arguments, code, said) in cases {
        let output = tribunal(&folder, arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
        assert!(err(&output).contains(said), "{arguments:?}: {}", err(&output));
    }
}

#[test]
fn the_commands_of_the_kubernetes_job_continue_a_task_and_wait_for_it() {
    let folder = scratch("hunt-kubernetes");
    let manifest = include_str!("../../../farms/kubernetes.yaml").replace("/farm", "farm").replace("16", "2");
    let scripts = Vec::from_iter(
        manifest
            .split("- |\n")
            .skip(1)
            .map(|rest| Vec::from_iter(rest.lines().take_while(|line| line.starts_with("              "))).join("\n")),
    );
    let run = |script: usize, index: &str, seeds: &str| {
        let script = scripts[script].replace("tribunal ", "\"$TRIBUNAL\" ").replace("0..1000000", seeds);
        let variables = [("TRIBUNAL", env!("CARGO_BIN_EXE_tribunal")), ("JOB_COMPLETION_INDEX", index)];
        std::process::Command::new("sh").args(["-c", &script]).envs(variables).current_dir(&folder).output().unwrap()
    };
    assert!(run(0, "0", "0..8").status.success() && run(0, "1", "0..4").status.success());
    // The second task has died after half of the seeds.
    std::fs::remove_file(folder.join("farm/task-2-of-2.done")).unwrap();
    let early = run(1, "", "");
    assert!(!early.status.success() && err(&early).contains("these tasks have not finished: 2"), "{}", err(&early));
    assert!(run(0, "1", "0..8").status.success() && run(1, "", "").status.success());
    assert_eq!(tribunal_reports::hunt::HuntRecord::read(&folder.join("farm/merged.json")).unwrap().runs_done(), 8);
}
