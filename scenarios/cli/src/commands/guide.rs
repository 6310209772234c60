//! Tests README and the manual against the command line: every command and option that they name exists.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};
use tribunal_contract::SortedSet;

use super::args::Cli;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The pages, with their paths relative to the root.
fn pages() -> Vec<(String, String)> {
    let mut paths: Vec<String> =
        ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "scenarios/zoo.md", "scenarios/farms/README.md"]
            .map(Into::into)
            .to_vec();
    for folder in ["docs", "docs/reference"] {
        let names = fs::read_dir(root().join(folder)).unwrap().map(|entry| entry.unwrap().file_name());
        let files = names.map(|name| format!("{folder}/{}", name.to_str().unwrap()));
        paths.extend(files.filter(|path| path.ends_with(".md")));
    }
    let pages = paths.into_iter().map(|path| (path.clone(), fs::read_to_string(root().join(path)).unwrap()));
    pages.filter(|(_, page)| !page.starts_with("<!-- Generated.")).collect()
}

/// The `tribunal` commands in code blocks: whole lines in shell blocks, lines after `$` in others.
fn commands(page: &str) -> Vec<String> {
    let (mut all, mut language) = (Vec::new(), None);
    for line in page.lines().map(str::trim) {
        match (line.strip_prefix("```"), language) {
            (Some(opened), None) => language = Some(opened),
            (Some(_), Some(_)) => language = None,
            (None, Some(language)) => {
                let typed = if language == "sh" { Some(line) } else { line.strip_prefix("$ ") };
                let typed = typed.map(|typed| typed.strip_prefix("cargo run --release -- ").unwrap_or(typed));
                let typed = typed.map(|typed| typed.split(['#', '>', '|']).next().unwrap_or(typed).trim());
                all.extend(typed.filter(|typed| typed.starts_with("tribunal ")).map(str::to_owned));
            }
            (None, None) => {}
        }
    }
    all
}

/// The `tribunal` commands in running text, with placeholders in capitals.
fn mentions(page: &str) -> Vec<String> {
    let text: Vec<&str> = page.split("```").step_by(2).collect();
    let code = text.iter().flat_map(|text| text.split('`').skip(1).step_by(2));
    code.filter(|code| code.starts_with("tribunal ")).map(str::to_owned).collect()
}

#[test]
fn every_command_of_a_code_block_is_valid() {
    let known: SortedSet<String> = super::explain::names().into_iter().collect();
    let mut count = 0;
    for (path, page) in pages() {
        for command in commands(&page) {
            count += 1;
            let words = shlex(&command);
            if let Err(error) = Cli::try_parse_from(&words) {
                // clap returns the output of --help and --version as an error too.
                assert!(!error.use_stderr(), "{path}: {command}\n{error}");
            }
            let named = |word: &&String| {
                ["run", "sweep", "check", "explain"].contains(&words[1].as_str()) && !word.contains(['/', '.'])
            };
            // The words before the first option are names.
            for word in words[2..].iter().take_while(|word| !word.starts_with('-')).filter(named) {
                assert!(known.contains(word), "{path}: {command}: there is no `{word}`");
            }
        }
    }
    assert!(count >= 15, "only {count} commands were found");
}

#[test]
fn every_mentioned_command_exists_with_its_options() {
    let cli = Cli::command();
    for (path, page) in pages() {
        for mention in mentions(&page) {
            let words: Vec<&str> = mention.split_whitespace().skip(1).collect();
            let Some(first) = words.first().filter(|word| word.chars().all(|c| c.is_ascii_lowercase())) else {
                continue;
            };
            let command = cli.find_subcommand(first);
            let command = command.unwrap_or_else(|| panic!("{path}: `{mention}`: no command {first}"));
            for option in words.iter().take_while(|word| **word != "--").filter_map(|word| word.strip_prefix("--")) {
                let option = option.split('=').next().unwrap_or(option);
                let mut known = command.get_arguments().filter_map(clap::Arg::get_long);
                assert!(
                    option == "help" || known.any(|long| long == option),
                    "{path}: `{mention}`: no option --{option}"
                );
            }
        }
    }
}

#[test]
fn the_zoo_lists_every_bug() {
    let zoo = fs::read_to_string(root().join("scenarios/zoo.md")).unwrap();
    for bug in tribunal_common::Bug::ALL {
        assert!(zoo.contains(&format!("| {} | ", bug.id())), "zoo.md lacks {}", bug.id());
    }
}

/// The words of a command line, split as a shell does.
fn shlex(line: &str) -> Vec<String> {
    line.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()).collect()
}
