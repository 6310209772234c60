//! A run says where the broker was safer than Kafka.

use std::fs;

use tribunal_common::SaferPath;

use crate::support::{err, out, repository, scratch, tribunal};

/// The paths whose notes a passing command prints for a scenario, which it finds in `s.toml`.
fn noted(test: &str, scenario: &str, command: &str) -> Vec<SaferPath> {
    let folder = scratch(&format!("safer-{test}"));
    fs::write(folder.join("s.toml"), scenario).unwrap();
    let output = tribunal(&folder, &Vec::from_iter(command.split(' ')));
    let text = out(&output) + &err(&output);
    assert!(output.status.success(), "{command}: {text}");
    SaferPath::ALL.iter().copied().filter(|path| text.contains(path.about())).collect()
}

/// The first cells of the tables' rows.
fn situations(text: &str) -> Vec<&str> {
    let cells = text.lines().filter_map(|line| Some(line.strip_prefix("| ")?.split_once(" |")?.0));
    cells.filter(|cell| *cell != "Situation").collect()
}

#[test]
fn each_row_has_a_note_or_a_reason() {
    let page = fs::read_to_string(repository().join("docs/kafka-compatibility.md")).unwrap();
    let section = page.split("\n## ").find(|one| one.starts_with("Where the broker is safer")).unwrap();
    let (rows, exceptions) = section.split_once("### Situations without a note").unwrap();
    let exceptions = situations(exceptions);
    let (silent, noted): (Vec<_>, Vec<_>) = situations(rows).into_iter().partition(|row| exceptions.contains(row));
    assert_eq!(silent, exceptions);
    assert_eq!(noted, Vec::from_iter(SaferPath::ALL.iter().map(|path| path.situation())));
}
