//! What failures say. `explanations.txt` has a run, its violation and its chain for each kind of failure.

use std::fs;

use crate::support::{out, scratch, tribunal};

const KEPT: &str = include_str!("explanations.txt");

#[test]
fn each_kind_of_failure_is_explained_as_it_was() {
    let folder = scratch("explanations");
    let explain = |command: &str| {
        let arguments: Vec<&str> = command.split(' ').chain(["--no-report"]).collect();
        let said = out(&tribunal(&folder, &arguments));
        let mut lines = said.lines().skip_while(|line| !line.starts_with("FAIL")).skip(1);
        let (violation, chain) = lines.next().zip(lines.next()).unwrap_or_else(|| panic!("{command} holds:\n{said}"));
        format!("$ tribunal {command}\n{violation}\n  {}\n", chain.replace(" → ", "\n  → ").replace(" · ", "\n  · "))
    };
    let now: Vec<String> = KEPT.lines().filter_map(|line| line.strip_prefix("$ tribunal ")).map(explain).collect();
    let (now, path) = (now.join("\n"), folder.join("explanations.txt"));
    fs::write(&path, &now).unwrap();
    assert!(now == KEPT, "explanations have changed; if each still shows the wrong act, keep {}", path.display());
}
