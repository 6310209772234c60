//! The manual's examples print what it shows, and its generated pages are current.
//!
//! The code blocks of a page run in order, in an empty folder:
//!
//! - A `toml` block whose first line is `# NAME.toml` is saved under that name.
//! - In a `text` block, a line after `$ ` is a shell command, and the lines below it are its output. `…` stands for any
//!   text in a line; alone on a line, for any number of lines.
//! - The commands of a `console` block are not run.
//! - A command must fail exactly if the page shows a line that starts with one of [`FAILING_WORDS`].
//! - A block that runs a Kafka client after ` -- ` is left to `tests/interop/runner/readme.py`, which has the clients.
//! - A block that runs Apache Kafka is left to an ignored test, because it needs Java and a download.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag, TextMergeStream};

use crate::support::{TRIBUNAL, err, out, repository, scratch, tribunal};

const FAILING_WORDS: [&str; 4] = ["FAIL", "AT RISK", "SHRINK", "error"];

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn readme_examples_run_as_shown() {
    run_examples("README.md");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn tutorial_examples_run_as_shown() {
    run_examples("docs/start.md");
}

#[test]
#[ignore = "it needs Java and Maven; `.ci/nightly documentation` runs it"]
fn tutorial_runs_on_kafka_as_shown() {
    run_blocks("docs/start.md", "tutorial-on-kafka", runs_kafka);
}

#[test]
#[ignore = "it takes minutes; `.ci/nightly documentation` runs it"]
fn how_to_examples_run_as_shown() {
    for page in ["scenarios", "plots", "checking", "drills", "reference/patterns"] {
        run_examples(&format!("docs/{page}.md"));
    }
}

#[test]
#[cfg(feature = "registry")]
fn reference_pages_are_current() {
    let (fresh, committed) = (scratch("reference"), repository().join("docs/reference"));
    let written = tribunal(&fresh, &["man", "--markdown", "."]);
    assert!(written.status.success(), "{}", err(&written));
    for entry in fs::read_dir(&fresh).unwrap().chain(fs::read_dir(&committed).unwrap()) {
        let name = entry.unwrap().file_name();
        let is_generated = fs::read(committed.join(&name)).is_ok_and(|page| page.starts_with(b"<!-- Generated."));
        if !is_generated && !fresh.join(&name).exists() {
            continue;
        }
        let current = fs::read(fresh.join(&name)).ok() == fs::read(committed.join(&name)).ok();
        assert!(current, "{} is out of date: cargo run -- man --markdown docs/reference", name.display());
    }
}

#[test]
fn the_reference_overwrites_only_its_own_pages() {
    let folder = scratch("reference-overwrite");
    let write = || tribunal(&folder, &["man", "--markdown", "pages"]);
    assert!(write().status.success());
    assert!(write().status.success());
    fs::write(folder.join("pages/faults.md"), "my notes").unwrap();
    let refused = write();
    assert_eq!(refused.status.code(), Some(1));
    assert!(err(&refused).contains("faults.md is not a generated page"), "{}", err(&refused));
    assert_eq!(fs::read_to_string(folder.join("pages/faults.md")).unwrap(), "my notes");
}

#[test]
fn only_elided_output_may_differ() {
    let shown = ["PASS […] seed 0x0", "…", "3 runs in …"];
    assert!(output_matches(&shown, &["PASS [1s] seed 0x0", "a", "b", "3 runs in 2s"]));
    assert!(output_matches(&shown, &["PASS [1s] seed 0x0", "3 runs in 2s"]));
    assert!(!output_matches(&shown, &["PASS [1s] seed 0x01", "3 runs in 2s"]));
    assert!(!output_matches(&shown, &["PASS [1s] seed 0x0", "3 runs in 2s", "more"]));
    assert!(!output_matches(&shown, &["PASS [1s] seed 0x0"]));
}

fn runs_kafka(block: &str) -> bool {
    block.lines().any(|line| line.starts_with("$ ") && line.contains("--world kafka:"))
}

fn run_examples(page: &str) {
    run_blocks(page, &page.replace(['/', '.'], "-"), |block| !block.contains(" -- ") && !runs_kafka(block));
}

fn run_blocks(page: &str, folder: &str, is_selected: fn(&str) -> bool) {
    let folder = scratch(folder);
    let path = format!("{}:{}", Path::new(TRIBUNAL).parent().unwrap().display(), env::var("PATH").unwrap());
    let (mut count, mut wrong) = (0, Vec::new());
    for (language, text) in code_blocks(&fs::read_to_string(repository().join(page)).unwrap()) {
        match language.as_str() {
            "toml" => {
                if let Some((name, _)) = text.strip_prefix("# ").and_then(|rest| rest.split_once(".toml\n")) {
                    fs::write(folder.join(format!("{name}.toml")), &text).unwrap();
                }
            }
            "sh" => text.lines().for_each(|line| run_cargo_line(line, &folder)),
            "text" if is_selected(&text) => {
                for example in format!("\n{text}").split("\n$ ").skip(1) {
                    let lines: Vec<_> = example.lines().collect();
                    let (command, shown) = lines.split_first().unwrap();
                    let script = format!("exec 2>&1; {command}");
                    let ran = Command::new("sh")
                        .args(["-c", &script])
                        .env("PATH", &path)
                        .current_dir(&folder)
                        .output()
                        .unwrap();
                    let printed = out(&ran);
                    let must_fail = shown.iter().any(|line| FAILING_WORDS.iter().any(|word| line.starts_with(word)));
                    // Only a slow machine prints its progress.
                    let results: Vec<_> = printed.lines().filter(|line| !line.starts_with("progress after ")).collect();
                    if ran.status.success() == must_fail || !output_matches(shown, &results) {
                        wrong.push(format!("$ {command}\n{printed}{}", ran.status));
                    }
                    count += 1;
                }
            }
            _ => {}
        }
    }
    assert!(count > 0, "{page} has no commands");
    assert!(wrong.is_empty(), "{page} shows other output than this:\n\n{}", wrong.join("\n\n"));
}

/// Runs `cargo run … -- ARGUMENTS` with the binary under test. `cargo test` is what is running already.
fn run_cargo_line(line: &str, folder: &Path) {
    let command = line.split('#').next().unwrap().trim();
    if let Some(arguments) = command.strip_prefix("cargo run --locked -- ") {
        let ran = tribunal(folder, &arguments.split(' ').collect::<Vec<_>>());
        assert!(ran.status.success(), "{command}\n{}{}", out(&ran), err(&ran));
    } else {
        assert_eq!(command, "cargo test --workspace --locked", "show other commands after `$ ` in a text block");
    }
}

/// The language and the text of each fenced block.
fn code_blocks(page: &str) -> Vec<(String, String)> {
    let events: Vec<_> = TextMergeStream::new(Parser::new(page)).collect();
    let blocks = events.windows(2).filter_map(|pair| match pair {
        [Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))), Event::Text(text)] => {
            Some((language.to_string(), text.to_string()))
        }
        _ => None,
    });
    blocks.collect()
}

fn output_matches(shown: &[&str], printed: &[&str]) -> bool {
    match shown.split_first() {
        None => printed.is_empty(),
        Some((line, rest)) if line.trim() == "…" => {
            (0..=printed.len()).any(|skip| output_matches(rest, &printed[skip..]))
        }
        Some((line, rest)) => printed
            .split_first()
            .is_some_and(|(first, after)| line_matches(line, first.trim_end()) && output_matches(rest, after)),
    }
}

fn line_matches(shown: &str, printed: &str) -> bool {
    let Some((start, rest)) = shown.split_once('…') else { return shown == printed };
    let Some(after) = printed.strip_prefix(start) else { return false };
    (0..=after.len()).filter_map(|skip| after.get(skip..)).any(|end| line_matches(rest, end))
}
