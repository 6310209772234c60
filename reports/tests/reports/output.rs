//! The output of programs, in a run's folder and on its page. In the run, broker 1 is down from 3 s to 6 s.

use std::fs;

use tribunal_reports::{OutputLine, ReportOptions, RunFolder, write_report};

/// A run with this output, and a violation at 6.911 s.
fn run(test: &str, lines: &[OutputLine]) -> RunFolder {
    let folder = crate::report::folder(test);
    folder.write_verdict(&crate::folder::verdict()).unwrap();
    folder.write_output(lines).unwrap();
    folder
}

fn page(folder: &RunFolder) -> String {
    fs::read_to_string(write_report(folder, ReportOptions::default()).unwrap()).unwrap()
}

fn between<'t>(text: &'t str, from: &str, to: &str) -> &'t str {
    text.split_once(from).unwrap().1.split_once(to).unwrap().0
}

fn section(folder: &RunFolder) -> String {
    between(&page(folder), "<section id=\"output\">", "</section>").to_owned()
}

/// The time, the host, the level and the text of each row.
fn rows(section: &str) -> Vec<(f64, String, u8, String)> {
    let log: serde_json::Value = serde_json::from_str(between(section, "id=\"log-data\">", "</script>")).unwrap();
    let rows: Vec<(f64, String, String, u8, String)> = serde_json::from_value(log["rows"].clone()).unwrap();
    rows.into_iter().map(|(at, _, host, level, text)| (at, host, level, text)).collect()
}

#[test]
fn output_reads_back_until_the_run_repeats() {
    let lines =
        [OutputLine::new(-0.5, "the command", true, "\x1b[31m\"é\"\n"), OutputLine::new(1.0, "app a/0", false, "")];
    let folder = run("output-file", &lines);
    assert_eq!(folder.read_output().unwrap(), lines);
    assert_eq!(RunFolder::create(folder.path()).unwrap().read_output().unwrap(), []);
}

#[test]
fn damaged_output_names_its_line() {
    let folder = run("output-damaged", &[]);
    folder.write_text("output.jsonl", "{\"time_s\": 1}\n").unwrap();
    let error = write_report(&folder, ReportOptions::default()).unwrap_err().to_string();
    assert!(error.contains("output.jsonl: line 1"), "{error}");
}

#[test]
fn a_silent_run_has_no_section() {
    assert!(!page(&run("output-none", &[])).contains("id=\"output\""));
}

#[test]
fn lines_merge_with_faults_and_violations() {
    let lines = [
        OutputLine::new(6.911, "the command", false, "1 failed"),
        OutputLine::new(-0.25, "app billing/0", false, "started"),
        OutputLine::new(3.0, "app billing/0", true, "disconnected"),
        OutputLine::new(3.0, "app billing/0", false, "connecting"),
        OutputLine::new(9.0, "app billing/0", false, "stopped"),
    ];
    let section = section(&run("output-merged", &lines));
    let expected = [
        "-0.250 s|app billing/0|started",
        "3.000 s|fault|crash b1 begins",
        "3.000 s|app billing/0|disconnected",
        "3.000 s|app billing/0|connecting",
        "6.000 s|fault|crash b1 ends",
        "6.911 s|the command|1 failed",
        "6.911 s|violation|lost-write: orders/0 offset 517",
        "9.000 s|app billing/0|stopped",
    ];
    assert_eq!(
        Vec::from_iter(rows(&section).iter().map(|(at, host, _, text)| format!("{at:.3} s|{host}|{text}"))),
        expected
    );
}

#[test]
fn every_line_is_kept_as_text() {
    let lines = vec![OutputLine::new(0.0, "app <b>/0", false, "\x1b[31m</script><!--\x1b[0m\0&"); 5_000];
    let rows = rows(&section(&run("output-text", &lines)));
    assert_eq!(rows.iter().filter(|row| row.3 == "</script><!--&").count(), 5_000);
}

#[test]
fn a_line_has_the_level_that_its_logger_names() {
    let cases = [
        (1, "5 [main] INFO kafka.Log - no ERROR here"),
        (3, "6 [main] ERROR kafka.Log - failed"),
        (3, "\tat kafka.Log.roll(Log.scala:7)"),
        (1, "processed 3 records without error"),
        (2, "%4|1735689601.1|REQTMOUT|rdkafka"),
        (2, r#"{"level":"warn","msg":"slow"}"#),
        (3, r#"{"level":50,"msg":"down"}"#),
        (0, "time=1 level=debug msg=x"),
        (3, "2025-01-01 00:00:01 UTC [101] FATAL:  the database is starting"),
        (3, "KeyError: 'id'"),
    ];
    let rows =
        rows(&section(&run("output-levels", &cases.map(|(_, text)| OutputLine::new(0.0, "app a/0", true, text)))));
    assert_eq!(Vec::from_iter(rows.iter().take(cases.len()).map(|row| (row.2, &*row.3))), cases);
}
