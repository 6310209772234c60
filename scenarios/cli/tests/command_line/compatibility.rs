//! The files that releases have stored still open, as `docs/reference/upgrading.md` promises. The fixtures are in `tests/compatibility`.

mod deterministic;
mod findings;
mod plans;
mod recordings;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use tribunal::BUILD;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tribunal_protocol::messages::{FetchRequest, ListTransactionsRequest, OffsetFetchRequest};
use tribunal_protocol::{ResponseBody, Str};

use super::serve::{at_last, produce, try_call, values};
use super::serve_scenario::{Served, ask, brokers, said};
use super::support::{TRIBUNAL, err, lines, out, scratch, tribunal};

/// The first one had no groups, transactions or recordings.
const RELEASES: [&str; 8] =
    ["148cc45", "846490e0", "c53790ad", "9e9b0839", "29bac800", "fef26c1a", "8e6612b9", "ec4018cc"];

fn fixture(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/compatibility").join(release).join(name)
}

fn read(path: PathBuf) -> String {
    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.is_empty(), "{path:?}");
    text
}

/// A copy of what a release has stored.
fn stored(release: &str, test: &str) -> PathBuf {
    let folder = scratch(&format!("{release}-{test}"));
    assert!(Command::new("cp").arg("-R").args([&fixture(release, "stored/."), &folder]).status().unwrap().success());
    folder
}

/// Runs a command, which must end with one of these codes.
#[track_caller]
fn exits(folder: &Path, line: &str, codes: &[i32]) -> Output {
    let output = tribunal(folder, &line.split(' ').collect::<Vec<_>>());
    assert!(output.status.code().is_some_and(|code| codes.contains(&code)), "{folder:?}: {line}: {output:?}");
    output
}

fn serve(folder: &Path, arguments: &str) -> (Served, String) {
    let mut command = Command::new(TRIBUNAL);
    command.args(["serve", "--listen", "127.0.0.1:0"]).args(arguments.split(' '));
    command.current_dir(folder).stdout(Stdio::piped());
    Served::start(command)
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c)).any(|found| found == word)
}

#[test]
fn documented_routes_remain() {
    let (_served, ready) =
        serve(&scratch("documented-routes"), "--data d --create t:1 --console 127.0.0.1:0 --registry 127.0.0.1:0");
    for line in read(fixture("ec4018cc", "routes.txt")).lines() {
        let mut words = line.splitn(5, ' ');
        let [server, status, method, path, body] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let (found, response) = ask(said(&ready, server), method, path, "Content-Type: application/json\r\n", body);
        assert_eq!(found.to_string(), status, "{line}: {response}");
    }
}

#[test]
fn data_directories_keep_their_records() {
    for release in RELEASES {
        let (served, ready) = serve(&stored(release, "records"), "--data data");
        assert_eq!(at_last(&brokers(&ready), |broker| produce(broker, "fourth")), 3);
        assert_eq!(at_last(&brokers(&ready), values), ["first", "second", "third", "fourth"]);
        assert!(served.interrupt().status.success());
    }
}

#[test]
fn data_directories_keep_groups_transactions_and_schemas() {
    for release in &RELEASES[1..] {
        let (_served, ready) = serve(&stored(release, "state"), "--data data --registry 127.0.0.1:0");
        let offset = at_last(&brokers(&ready), |broker| {
            let request = OffsetFetchRequest { group_id: Str::from("billing"), topics: None, ..Default::default() };
            let ResponseBody::OffsetFetch(response) = try_call(broker, 7, request)? else { return None };
            (response.error_code == 0).then(|| response.topics[0].partitions[0].committed_offset)
        });
        assert_eq!(offset, 2);
        let transaction =
            at_last(&brokers(&ready), |broker| match try_call(broker, 0, ListTransactionsRequest::default())? {
                ResponseBody::ListTransactions(response) => response.transaction_states.first().cloned(),
                _ => None,
            });
        assert_eq!((&*transaction.transactional_id, &*transaction.transaction_state), ("payments", "CompleteCommit"));
        let fetched = at_last(&brokers(&ready), |broker| {
            let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
            let topics = vec![FetchTopic { topic: Str::from("tx"), partitions, ..Default::default() }];
            let request = FetchRequest { max_bytes: 1 << 20, isolation_level: 1, topics, ..Default::default() };
            let ResponseBody::Fetch(response) = try_call(broker, 11, request)? else { return None };
            Some(response.responses[0].partitions[0].clone()).filter(|partition| partition.error_code == 0)
        });
        let aborted: Vec<i64> = fetched.aborted_transactions.iter().flatten().map(|one| one.first_offset).collect();
        assert_eq!((fetched.last_stable_offset, aborted), (4, vec![0]));
        let (_, schema) = ask(said(&ready, "schema.registry.url"), "GET", "/subjects/t-value/versions/1", "", "");
        assert_eq!(schema["schema"], "\"string\"");
    }
}

#[test]
fn run_folders_hunt_records_and_plans_open() {
    for release in RELEASES {
        let folder = stored(release, "runs");
        for what in ["run", "hunt.json"] {
            let page = out(&exits(&folder, &format!("report {what}"), &[0]));
            assert!(read(folder.join(page.trim())).contains("lost-write"));
        }
        for format in ["csv", "edn", "jsonl", "perfetto", "shiviz"] {
            exits(&folder, &format!("export run --as {format}"), &[0]);
        }
        exits(&folder, "diff run run", &[0]);
        exits(&folder, "merge hunt.json", &[100]);
        assert!(out(&exits(&folder, "replay run --no-report", &[100])).contains("\nreproduced: lost-write fails"));
        // These depend on exact timing, so another build may miss the violation.
        for plan in ["plan.toml", "counterexample.toml"] {
            assert!(err(&exits(&folder, &format!("replay {plan} --no-report"), &[100, 122])).contains("another build"));
        }
    }
}

#[test]
fn a_compressed_run_folder_reads_as_its_plain_form() {
    let folder = stored("c53790ad", "compressed");
    let [plain, compressed] = ["run", "compressed-run"].map(|run| {
        exits(&folder, &format!("report {run}"), &[0]);
        exits(&folder, &format!("export {run} --as edn --out {run}.edn"), &[0]);
        (read(folder.join(run).join("report.html")), read(folder.join(format!("{run}.edn"))))
    });
    assert!(plain == compressed);
    exits(&folder, "diff run compressed-run", &[0]);
}

#[test]
fn a_program_hunts_record_opens_and_its_regression_fails_again() {
    for release in &RELEASES[2..] {
        let folder = stored(release, "program-hunt");
        let page = out(&exits(&folder, "report program-hunt.json", &[0]));
        assert!(read(folder.join(page.trim())).contains("the order is written twice"));
        assert!(out(&exits(&folder, "merge program-hunt.json", &[110])).contains("lost response"));
        let replayed = crate::program_hunts::replay(&folder, "program-regression.toml");
        assert_eq!((replayed.status.code(), err(&replayed).contains("twice")), (Some(110), true), "{replayed:?}");
    }
}

#[test]
fn a_plan_keeps_its_branches() {
    for release in &RELEASES[3..] {
        let folder = stored(release, "branches");
        let path = folder.join("branched-plan.toml");
        let branches = |text: &str| -> Vec<String> {
            text.split("\n\n").filter(|table| table.starts_with("[[branch]]")).map(str::to_owned).collect()
        };
        let written = branches(&read(path.clone()));
        assert!(!written.is_empty());
        assert_eq!(branches(&tribunal_language::Plan::load(&path).unwrap().to_toml()), written);
        // The hunt had a planted bug, and the replay has none.
        assert!(err(&exits(&folder, "replay branched-plan.toml --no-report", &[0])).contains("another build"));
    }
}

#[test]
fn drill_rows_run_with_their_faults_and_remedies() {
    for (release, count) in [("9e9b0839", 22), ("29bac800", 18), ("fef26c1a", 34), ("8e6612b9", 37), ("ec4018cc", 40)] {
        let folder = stored(release, "drill");
        let rows = Vec::from_iter(fs::read_dir(folder.join("drill")).unwrap().map(|row| row.unwrap().path()));
        assert_eq!(rows.len(), count);
        for row in rows {
            let faults = read(row.clone()).matches("[[fault]]").count();
            assert!(faults > 0, "{row:?}");
            assert_eq!(tribunal_language::Scenario::load(&row).unwrap().faults.len(), faults, "{row:?}");
        }
        assert!(out(&exits(&folder, "run drill/broker-isolated.toml --no-report", &[100])).contains("lost-write"));
        exits(&folder, "run drill/broker-isolated-remedy.toml --no-report", &[0]);
    }
}

/// `tests/drivers/run.py` runs the release's driver, because that needs its library.
#[test]
fn a_run_through_a_driver_opens() {
    for release in &RELEASES[3..] {
        let folder = stored(release, "driver");
        let page = out(&exits(&folder, "report driver-run", &[0]));
        assert!(read(folder.join(page.trim())).contains("librdkafka"));
        for format in ["csv", "edn", "jsonl"] {
            exits(&folder, &format!("export driver-run --as {format}"), &[0]);
        }
        let plan = tribunal_language::Plan::load(&folder.join("driver-run/plan.toml")).unwrap();
        assert!(plan.to_toml().contains("client = \"librdkafka"));
    }
}

#[test]
fn another_builds_plan_is_compared_by_property() {
    let folder = stored(RELEASES[0], "diverged");
    let mut plan = tribunal::plan::Plan::load(&folder.join("run/plan.toml")).unwrap();
    for (build, property, code) in
        [("0.1.0", "lost-write", 100), ("0.1.0", "log-matching", 122), (BUILD, "lost-write", 122)]
    {
        plan.tribunal = build.to_owned();
        plan.found =
            Some(tribunal::plan::Found { signature: format!("{property}: x"), bugs: Vec::new(), trace_hash: 1 });
        fs::write(folder.join("plan.toml"), plan.to_toml()).unwrap();
        let replayed = exits(&folder, "replay plan.toml --no-report --message-format json", &[code]);
        let fails_again = lines(&replayed, "other-build").first().and_then(|line| line["fails_again"].as_bool());
        assert_eq!(fails_again, (build != BUILD).then_some(code == 100));
    }
}

#[test]
fn new_files_name_the_build() {
    let folder = scratch("build-id");
    fs::copy(fixture("", "scenario.toml"), folder.join("scenario.toml")).unwrap();
    assert_eq!(out(&exits(&folder, "--version", &[0])), format!("tribunal {BUILD}\n"));
    let hunted = out(&exits(&folder, "hunt scenario.toml --seeds 0..1", &[100]));
    exits(&folder, "run scenario.toml", &[100]);
    serve(&folder, "--data data --record recording").0.interrupt();
    for file in [
        &*hunted.split_whitespace().rfind(|word| word.ends_with(".html")).unwrap().replace(".html", ".json"),
        "target/tribunal/latest/plan.toml",
        "target/tribunal/latest/verdict.json",
        "data/broker-1/meta.properties",
        "recording/broker-1-0001.events",
    ] {
        assert!(String::from_utf8_lossy(&fs::read(folder.join(file)).unwrap()).contains(BUILD), "{file}");
    }
}
