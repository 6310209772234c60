//! Workloads with records from CSV files.

use std::fs;
use std::path::PathBuf;

use tribunal_language::checksum;
use tribunal_language::{FileRecord, Plan, Scenario, Source, Workload};

/// Loads a scenario in a folder of its own, beside a file of records.
fn load(test: &str, csv: &str, more: &str) -> Result<Scenario, String> {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("records").join(test);
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("clicks.csv"), csv).unwrap();
    let text = format!(
        "name = \"clicks\"\n[[topic]]\nname = \"clicks\"\n[[workload]]\nkind = \"producer\"\ntopic = \"clicks\"\n\
         file = \"clicks.csv\"\n{more}"
    );
    let path = folder.join("clicks.toml");
    fs::write(&path, text).unwrap();
    Scenario::load(&path).map_err(|wrong| wrong.to_string())
}

const ROWS: &str = "key,value,timestamp\ns1,a,1000\ns2,b,1500\ns1,c,4000\n";

fn lasts(scenario: &Scenario) -> String {
    match &scenario.workloads[0] {
        Workload::Producer(producer) => format!("{:?}", producer.lasts.unwrap()),
        Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => unreachable!("it is a producer"),
    }
}

#[test]
fn without_a_rate_the_timestamps_determine_the_duration() {
    assert_eq!(lasts(&load("pace", ROWS, "").unwrap()), "3001ms");
}

#[test]
fn with_a_rate_the_rows_determine_the_duration() {
    assert_eq!(lasts(&load("rate", ROWS, "rate = \"2/s\"\n").unwrap()), "1500ms");
}

#[test]
fn a_bad_row_is_reported_beside_mistakes_of_the_scenario() {
    let said = load("bad", "key,value,timestamp\ns1,a,1000\ns2,b\n", "acks = 7\n").unwrap_err();
    assert!(said.contains("error: a row of 2 columns under a header of 3\n"), "{said}");
    assert!(said.contains("clicks.csv:3:1\n") && said.contains("clicks.toml:8:8\n"), "{said}");
    assert!(said.trim_end().starts_with("error") && said.contains("2 errors in "), "{said}");
}

#[test]
fn a_partitioner_by_key_needs_keys() {
    let said = load("keys", "key,value,timestamp\n,a,1\n", "partitioner = \"key\"\n").unwrap_err();
    assert!(said.contains("the records have no keys"), "{said}");
    load("keyed", ROWS, "partitioner = \"key\"\n").unwrap();
}

#[test]
fn a_run_is_as_long_as_its_file() {
    let scenario = load("long", ROWS, "start = \"28s\"\nrate = \"1/s\"\n").unwrap();
    assert_eq!(format!("{:?}", scenario.duration), "31s");
}

fn records(workloads: &[Workload]) -> Vec<FileRecord> {
    let Workload::Producer(producer) = &workloads[0] else { unreachable!("it is a producer") };
    producer.records.to_vec()
}

#[test]
fn spreadsheet_forms_give_the_same_records() {
    let read = |csv: &str| records(&load("forms", csv, "").unwrap().workloads);
    for csv in [
        ROWS.replace(',', ";"),
        ROWS.replace(',', "\t"),
        ROWS.replace(',', ", ").replace(" b,", " \"b\","),
        ROWS.replace("key,value", "\u{feff}Key,VALUE"),
        ROWS.replace('\n', ",note\r\n"),
        ROWS.replace('\n', ",\n"),
        ROWS.replace("0\n", "0,\n"),
        ROWS.replace('\n', "\n\n,,\n  \n"),
        format!("Clicks, by key\n\n{ROWS}"),
        format!("sep=:\n{}", ROWS.replace(',', ":")),
        ROWS.replace("1500", "1970-01-01 00:00:01.5"),
    ] {
        assert_eq!(read(&csv), read(ROWS), "{csv}");
    }
    assert_eq!(read(&ROWS.replace(",a,", ", a,"))[0].value.as_deref(), Some(" a"));
    let said = load("forms", "Title\r\nkey;value;timestamp\r\n\r\na;b;soon\r\n", "").unwrap_err();
    assert!(said.contains("clicks.csv:4:5"), "{said}");
}

#[test]
fn a_file_that_is_not_text_is_refused() {
    let unmarked_utf_16 = String::from_iter(ROWS.chars().flat_map(|letter| [letter, '\0']));
    let said = load("not-text", &unmarked_utf_16, "").unwrap_err();
    assert!(said.contains("not UTF-8 text in line 1; save the file as UTF-8"), "{said}");
}

#[test]
fn a_value_may_have_a_nul() {
    let scenario = load("nul", &ROWS.replace(",a,", ",a\0,"), "").unwrap();
    assert_eq!(records(&scenario.workloads)[0].value.as_deref(), Some("a\0"));
}

#[test]
fn a_stored_checksum_may_include_the_byte_order_mark() {
    let marked = format!("\u{feff}{ROWS}");
    let plan = Plan::generate(&load("marked", &marked, "").unwrap(), 0).to_toml();
    assert!(plan.contains(&checksum(ROWS)), "{plan}");
    let stored = plan.replace(&checksum(ROWS), &checksum(&marked));
    assert_eq!(Plan::parse(Source::new("plan.toml", &*stored)).unwrap().to_toml(), stored);
}

#[test]
fn day_and_month_are_never_guessed() {
    let load = |rows: &str| load("dates", &format!("key,value,timestamp\na,b,02/01/1970\n{rows}"), "");
    let first_day = |rows| records(&load(rows).unwrap().workloads)[0].timestamp_ms / 86_400_000;
    assert_eq!([first_day("a,b,13/01/1970"), first_day("a,b,02/13/1970")], [1, 31]);
    assert!(load("").unwrap_err().contains("ambiguous"));
    assert!(load("a,b,13/01/1970\na,b,02/13/1970").is_err());
}

#[test]
fn own_column_names_survive_in_plans() {
    let columns = r#"columns = { key = "", value = "Page", timestamp = "At", timestamp_format = "%s" }"#;
    let scenario = load("columns", "At;User;Page\n1772446523;u;home\n", columns).unwrap();
    let plan = Plan::parse(Source::new("plan.toml", Plan::generate(&scenario, 0).to_toml())).unwrap();
    let record = FileRecord { key: None, value: Some("home".into()), timestamp_ms: 1_772_446_523_000, headers: vec![] };
    assert_eq!(records(&plan.workloads), [record]);
}
