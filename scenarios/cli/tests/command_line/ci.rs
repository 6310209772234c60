//! `init`, `--junit` and `--github`.

use std::fs;
use std::path::Path;

use tribunal_import::yaml;

use crate::support::{TRIBUNAL, err, out, own_broker, scratch, tribunal};

/// The exit code, the standard output and the JUnit XML of a command.
fn in_ci(folder: &Path, command: &str, rest: &[&str]) -> (i32, String, String) {
    let output = tribunal(folder, &[&[command, "--junit", "ci/junit.xml", "--github"], rest].concat());
    let xml = fs::read_to_string(folder.join("ci/junit.xml")).unwrap_or_else(|_| panic!("{}", err(&output)));
    assert_fits_jenkins(&xml);
    (output.status.code().unwrap(), out(&output), xml)
}

/// Jenkins' xUnit plugin refuses a file with an element or attribute that its junit-10.xsd lacks.
fn assert_fits_jenkins(xml: &str) {
    for tag in xml.split('<').filter(|tag| tag.starts_with(char::is_alphabetic)) {
        let (element, attributes) = tag.split('>').next().map(|tag| tag.split_once(' ').unwrap_or((tag, ""))).unwrap();
        let allowed = match element {
            "testsuites" => "name time tests failures errors",
            "testsuite" => "name time tests failures errors skipped timestamp",
            "testcase" => "name time classname",
            "failure" => "type message",
            "system-out" => "",
            _ => panic!("{element} in {xml}"),
        };
        for name in attributes.split('"').step_by(2).filter_map(|name| name.trim().strip_suffix('=')) {
            assert!(allowed.split(' ').any(|known| known == name), "{name} of {element} in {xml}");
        }
    }
}

#[test]
fn init_writes_a_passing_scenario_and_overwrites_nothing() {
    let folder = scratch("init");
    assert!(tribunal(&folder, &["init"]).status.success());
    assert!(folder.join(".github/workflows/tribunal.yml").exists());
    let (code, text, xml) = in_ci(&folder, "run", &["tribunal", "--seed", "0", "--no-report"]);
    assert_eq!((code, text.contains("::error")), (0, false), "{text}");
    assert!(xml.contains(r#"<testcase name="starter""#) && xml.contains(r#"failures="0""#), "{xml}");

    let own = ["tribunal/starter.toml", ".gitlab-ci.yml"].map(|name| folder.join(name));
    own.iter().for_each(|path| fs::write(path, "mine").unwrap());
    assert!(out(&tribunal(&folder, &["init"])).contains("- local: .gitlab/tribunal.yml"));
    assert_eq!(own.map(|path| fs::read_to_string(path).unwrap()), ["mine", "mine"]);

    let (code, text, xml) = in_ci(&folder, "run", &["tribunal"]);
    assert_eq!(code, 96);
    assert!(text.starts_with("::error file=tribunal/starter.toml,line=1,") && xml.contains("not TOML"), "{text}");
}

#[test]
fn included_jobs_fit_the_users_gitlab_pipeline() {
    for (pipeline, stage, in_merge_requests) in [
        ("unit: {script: [make]}", "test", false),
        ("stages: [build, verify]", "verify", false),
        ("stages: [unit-test, test]", "test", false),
        ("\u{feff}stages:\r\n- .pre\r\n- 'make: all'\r\n- deploy\r\n", "make: all", false),
        ("spec: {inputs: {}}\n---\n.a: &a [build, Tests]\nstages: [*a]\nb: {script: !reference [.a]}", "Tests", false),
        ("workflow: {rules: [{if: $CI_MERGE_REQUEST_IID}]}", "test", true),
    ] {
        let folder = scratch("init-gitlab");
        fs::write(folder.join(".gitlab-ci.yml"), pipeline).unwrap();
        assert!(out(&tribunal(&folder, &["init"])).contains(&format!("the stage `{stage}`")), "{pipeline}");
        let text = fs::read_to_string(folder.join(".gitlab/tribunal.yml")).unwrap();
        let jobs = &yaml::documents(&text).unwrap()[0];
        assert_eq!(jobs[".tribunal"]["stage"].text(), Some(stage));
        let rule = jobs["tribunal-scenarios"]["rules"].items()[0]["if"].text().unwrap();
        assert_eq!(!rule.contains(r#"!= "merge_request_event""#), in_merge_requests, "{pipeline}");
    }
}

#[test]
fn a_violation_is_a_failed_case_with_its_replay_command() {
    let arguments = ["writes-below-min-insync-are-refused", "--bug", "KAFKA-15583", "--seed", "0", "--no-report"];
    let (code, text, xml) = in_ci(&scratch("ci-run"), "run", &arguments);
    assert_eq!(code, 100);
    assert!(text.contains("::error file=scenarios/catalog/writes-below-min-insync-are-refused.toml,"), "{text}");
    assert!(xml.contains(r#"failures="1""#) && xml.contains("replay: tribunal replay"), "{xml}");
}

#[test]
fn an_unfinished_check_is_no_pass() {
    let (code, _, xml) = in_ci(&scratch("ci-check"), "check", &["producer", "--limit", "10"]);
    assert_eq!(code, 120);
    assert!(xml.contains(r#"<testcase name="producer""#) && xml.contains("INCONCLUSIVE"), "{xml}");
}

#[test]
fn serve_reports_the_result_of_its_command() {
    let folder = scratch("ci-serve");
    fs::write(folder.join("s.toml"), "name = \"quiet\"\n").unwrap();
    for (command, exit, failures) in [("true", 0, 0), ("false", 110, 1)] {
        let (code, _, xml) = in_ci(&folder, "serve", &["--listen=127.0.0.1:0", "--scenario=s.toml", "--", command]);
        assert_eq!(code, exit);
        assert!(xml.contains(r#"name="quiet""#) && xml.contains(&format!("failures=\"{failures}\"")), "{xml}");
    }
}

#[test]
fn users_text_starts_no_line_and_brings_no_escape() {
    let (folder, text) = (scratch("ci-text"), "x\nplanted\r::warning::\x1b[2J\u{9b}##[error]");
    let (good, quoted) = (format!("{text}.toml"), serde_json::Value::from(text));
    let start = "name='s'\nduration='1s'\n[[topic]]\nname='t'\n[[workload]]\n";
    fs::write(folder.join(&good), format!("{start}kind='producer'\ntopic='t'\n[expect]\nmust=['lost-write']")).unwrap();
    fs::write(folder.join("bad.toml"), format!("{start}kind='group'\ntopics=['t']\ngroup={quoted}")).unwrap();
    for arguments in [
        &["run", "bad.toml", "--github"][..],
        &["run", "bad.toml", "--message-format=json"],
        &["run", &good, "--seed=0", "--github", "--out", text],
        &["run", "--seed", text],
        &["validate", &good],
        &["replay", text],
        &["init", text],
        &["serve", "--listen=127.0.0.1:0", "--log=debug", "--data", text, "--", text],
    ] {
        let output = tribunal(&folder, arguments);
        let log = out(&output) + &err(&output);
        assert!(log.contains("planted") && !log.contains(['\r', '\x1b', '\u{9b}']), "{arguments:?}: {log:?}");
        assert!(!log.contains("\nplanted") && !log.contains("##["), "{arguments:?}: {log:?}");
    }
}

#[test]
fn the_step_summary_stays_within_its_limit() {
    let folder = scratch("ci-summary");
    fs::write(folder.join("s.toml"), String::from_iter((0..30).map(|n| format!("{}{n}=1\n", "k".repeat(20_000)))))
        .unwrap();
    for is_cut in [false, true, true] {
        let mut run = std::process::Command::new(TRIBUNAL);
        run.args(["run", "s.toml", "--github"]).env("GITHUB_STEP_SUMMARY", "summary.md").current_dir(&folder);
        assert_eq!(run.output().unwrap().status.code(), Some(96));
        let summary = fs::read_to_string(folder.join("summary.md")).unwrap();
        assert_eq!((summary.len() <= 1 << 20, summary.ends_with("see the job's log.\n")), (true, is_cut));
    }
}

const ORDERS: &str = "name = 'orders'\nseeds = '0..3'\ncluster = { fault_atlas = false }\n\
    topic = [{ name = 'orders', replication = 3, min_insync = 2 }]\n\
    workload = [{ kind = 'producer', topic = 'orders', acks = 1, rate = '20/s', for = '4s' }]\n\
    fault = [{ at = '1s', partition = { isolate = 'leader:orders/0' }, heal_after = '5s' }]\n";

/// The standard output and the step summary of a command.
fn with_summary(folder: &Path, words: &str) -> (String, String) {
    let mut command = std::process::Command::new(TRIBUNAL);
    command.args(words.split(' ')).arg("--github").env("GITHUB_STEP_SUMMARY", "summary.md");
    (out(&command.current_dir(folder).output().unwrap()), fs::read_to_string(folder.join("summary.md")).unwrap())
}

/// The targets of a page's links to other pages, which must all exist.
fn links(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let all = Vec::from_iter(text.split("href=\"./").skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()));
    assert!(all.iter().all(|link| page.with_file_name(link).is_file()), "{all:?}");
    all
}

#[test]
fn a_run_has_one_table_with_the_worst_first() {
    let folder = scratch("ci-table");
    fs::write(
        folder.join("a.toml"),
        own_broker(ORDERS.replacen("orders", "safe", 1).replace("acks = 1", "acks = 'all'")),
    )
    .unwrap();
    fs::write(folder.join("b.toml"), own_broker(ORDERS)).unwrap();
    let (text, summary) = with_summary(&folder, "run a.toml b.toml --no-fail-fast -j 1 --out o");
    let rows = Vec::from_iter(summary.lines().filter(|line| line.starts_with("| ")));
    assert!(rows[2].starts_with("| orders | **FAIL in 3 of 3 seeds** | **lost "), "{summary}");
    assert!(rows[3].starts_with("| safe | PASS in 3 seeds | pass, ") && summary.lines().count() < 15, "{summary}");
    let lost = rows[2].split("**lost ").skip(1).map(|cell| cell.split('*').next().unwrap().parse::<u32>().unwrap());
    assert!(lost.is_sorted_by(|worse, better| worse >= better), "{summary}");

    let outage = text.lines().find(|line| line.contains("longest outage  median")).unwrap();
    let worst = outage.rsplit_once("(seed ").unwrap().1.trim_end_matches(')');
    let links = links(&folder.join("o/run.html"));
    assert_ne!(worst, "0x0", "the first seed has a report anyway");
    assert!(
        [&format!("safe/{worst}/report.html"), "orders/0x2/report.html"]
            .iter()
            .all(|own| links.iter().any(|link| link == own)),
        "{links:?}"
    );
    assert!(out(&tribunal(&folder, &["replay", &format!("o/safe/{worst}"), "--no-report"])).contains("identical"));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_drill_has_a_table_of_topics_by_harms() {
    let folder = scratch("ci-drill-table");
    let topics = "name = 'shop'\ncluster = { session_timeout = '2s', heartbeat_interval = '500ms' }\n\
        topic = [{ name = 'bills', replication = 3, min_insync = 2 }, { name = 'logs', replication = 1 }]\n\
        workload = [{ kind = 'producer', topic = 'bills', rate = '2/s' }, { kind = 'producer', topic = 'logs', rate = '2/s' }]";
    fs::write(folder.join("s.toml"), topics).unwrap();
    let (_, summary) =
        with_summary(&folder, "drill s.toml --only broker-crash --seeds 0..1 --no-remedies -j 1 --out o");
    let rows = Vec::from_iter(summary.lines().filter(|line| line.starts_with("| ")));
    assert!(rows[2].starts_with("| logs | AT RISK | none | 1 failure | 1 failure |"), "{summary}");
    assert!(rows[3].starts_with("| bills | PASS | none |"), "{summary}");
    assert!(!links(&folder.join("o/drill.html")).is_empty());
}

#[test]
fn each_case_has_a_name_of_its_own() {
    let folder = scratch("ci-names");
    let names = |xml: &str| {
        Vec::from_iter(xml.split("<testcase name=\"").skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()))
    };
    ["a.toml", "b.toml"].iter().for_each(|file| fs::write(folder.join(file), ORDERS).unwrap());
    tribunal(&folder, &["run", "a.toml", "--seed=0", "--no-report", "--out=o"]);
    fs::copy(folder.join("o/latest/plan.toml"), folder.join("saved.toml")).unwrap();
    let (.., xml) =
        in_ci(&folder, "run", &["a.toml", "b.toml", "saved.toml", "--seed=0", "--no-fail-fast", "--no-report"]);
    assert_eq!(names(&xml), ["orders (a.toml)", "orders (b.toml)", "saved.toml"]);

    fs::write(folder.join("bad.toml"), "name = 'bad'\ncluster = { x = 1, y = 2 }").unwrap();
    assert_eq!(names(&in_ci(&folder, "run", &["bad.toml"]).2), ["bad.toml:2", "bad.toml:2 (2)"]);
}

#[test]
fn files_with_one_scenario_name_each_link_to_a_run() {
    let folder = scratch("ci-same-name");
    fs::write(folder.join("a.toml"), own_broker(ORDERS)).unwrap();
    fs::write(folder.join("b.toml"), own_broker(ORDERS.replace("acks = 1", "acks = 'all'"))).unwrap();
    with_summary(&folder, "run a.toml b.toml --seed 0 --no-fail-fast -j 1 --out o");
    assert_eq!(std::collections::BTreeSet::from_iter(links(&folder.join("o/run.html"))).len(), 2);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_drill_shows_the_stop_of_a_topic_beside_that_of_a_worse_one() {
    let folder = scratch("ci-drill-stops");
    let topics = "name = 'shop'\n\
        topic = [{ name = 'bills', replication = 3, min_insync = 2 }, { name = 'logs', replication = 2, min_insync = 2 }]\n\
        workload = [{ kind = 'producer', topic = 'bills', rate = '2/s' }, { kind = 'producer', topic = 'logs', rate = '2/s' }]";
    fs::write(folder.join("s.toml"), topics).unwrap();
    let (_, summary) =
        with_summary(&folder, "drill s.toml --only broker-isolated --seeds 0..1 --no-remedies -j 1 --out o");
    let bills = summary.lines().find(|line| line.starts_with("| bills | ")).unwrap();
    assert!(bills.contains(" | none | none | 1 failure"), "{summary}");
}
