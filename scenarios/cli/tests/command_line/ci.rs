//! `init`, `--junit` and `--github`.

use std::fs;
use std::path::Path;

use yaml_rust2::YamlLoader;

use crate::support::{TRIBUNAL, err, out, scratch, tribunal};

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
        let jobs = &YamlLoader::load_from_str(&text).unwrap()[0];
        assert_eq!(jobs[".tribunal"]["stage"].as_str(), Some(stage));
        let rule = jobs["tribunal-scenarios"]["rules"][0]["if"].as_str().unwrap();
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
