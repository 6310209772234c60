//! Tests that README and the manual show only what exists: commands, options, scenario keys, and Rust that a test compiles.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};
use tribunal_contract::SortedSet;

use super::command::Cli;

/// The options of other programs that running text names, such as Cargo, Docker, Slurm and Kafka's tools.
const OTHER_OPTIONS: [&str; 10] = [
    "all",
    "cfg",
    "git",
    "no-default-features",
    "no-initial-controllers",
    "password",
    "replica-assignment",
    "rev",
    "security-opt",
    "time",
];
/// The tables of a scenario whose keys are names of other things, such as topics, Kafka's settings or a drill's failures.
const OPEN_TABLES: [&str; 5] = ["assignment", "env", "failures", "settings", "upgrade_features"];
/// The pages whose Rust blocks are doctests, each with the file that includes it.
const DOCTESTS: [(&str, &str); 3] = [
    ("docs/local-brokers.md", "scenarios/cli/src/lib.rs"),
    ("docs/own-protocols.md", "scenarios/cli/src/lib.rs"),
    ("docs/reference/turmoil-and-madsim.md", "sim/turmoil/src/lib.rs"),
];
/// The tests that have the text of every other Rust block.
const COMPILED_FRAGMENTS: [&str; 2] =
    ["tests/tests/acceptance/manual.rs", "tests/tests/acceptance/serializers/orders.rs"];
/// The pages whose links to Rust files lead to programs that users may copy.
const PAGES_WITH_EXAMPLES: [&str; 2] = ["docs/reference/rust.md", "docs/reference/turmoil-and-madsim.md"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(root().join(path)).unwrap()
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
    let pages = paths.into_iter().map(|path| (path.clone(), read(&path)));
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

/// The pieces of code in running text.
fn code_spans(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").step_by(2).flat_map(|text| text.split('`').skip(1).step_by(2))
}

/// The text of each fenced block whose language starts with this word.
fn blocks<'p>(page: &'p str, language: &'p str) -> impl Iterator<Item = &'p str> {
    let fenced = page.split("```").skip(1).step_by(2).filter(move |block| block.starts_with(language));
    fenced.filter_map(|block| Some(block.split_once('\n')?.1))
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
        for mention in code_spans(&page).filter(|code| code.starts_with("tribunal ")) {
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
fn every_option_in_running_text_exists() {
    let mut cli = Cli::command();
    cli.build();
    let arguments = cli.get_arguments().chain(cli.get_subcommands().flat_map(clap::Command::get_arguments));
    let known: Vec<&str> = arguments.filter_map(clap::Arg::get_long).chain(OTHER_OPTIONS).collect();
    for (path, page) in pages().into_iter().filter(|(path, _)| path != "CONTRIBUTING.md") {
        for option in code_spans(&page).filter_map(|code| code.strip_prefix("--")?.split([' ', '=']).next()) {
            assert!(option.is_empty() || known.contains(&option), "{path}: no command has --{option}");
        }
    }
}

/// Users' scripts have these from the manual, which now shows other spellings.
#[test]
fn documented_spellings_remain() {
    for command in ["tribunal shrink run --out shrunk", "tribunal bench dock"] {
        assert!(Cli::try_parse_from(shlex(command)).is_ok(), "{command}");
    }
}

/// Adds the keys of a value's tables, at any depth.
fn collect_keys<'v>(value: &'v toml::Value, keys: &mut Vec<&'v str>) {
    match value {
        toml::Value::Array(items) => items.iter().for_each(|item| collect_keys(item, keys)),
        toml::Value::Table(table) => {
            for (key, inner) in table {
                keys.push(key);
                if !OPEN_TABLES.contains(&key.as_str()) {
                    collect_keys(inner, keys);
                }
            }
        }
        _ => {}
    }
}

#[test]
fn every_key_of_a_scenario_exists() {
    let listing = tribunal_language::reference();
    let first_words = listing.lines().filter_map(|line| line.split_whitespace().next());
    let known: Vec<&str> = first_words.map(|word| word.trim_matches(['[', ']'])).collect();
    let mut count = 0;
    for (path, page) in pages() {
        for block in blocks(&page, "toml").filter(|block| !block.starts_with("[[accept]]")) {
            let file = toml::Value::Table(block.parse().unwrap_or_else(|error| panic!("{path}: {error}")));
            let mut keys = Vec::new();
            collect_keys(&file, &mut keys);
            count += keys.len();
            keys.retain(|key| !known.contains(key));
            assert!(keys.is_empty(), "{path}: `tribunal list keys` lacks {keys:?}");
        }
    }
    assert!(count >= 300, "only {count} keys were found");
}

#[test]
fn every_rust_block_is_compiled() {
    let without_spaces = |text: &str| text.split_whitespace().collect::<String>();
    let compiled = without_spaces(&COMPILED_FRAGMENTS.map(read).concat());
    let mut count = 0;
    for (path, page) in pages() {
        let doctest = DOCTESTS.iter().find(|(own, _)| *own == path);
        if let Some((_, library)) = doctest {
            assert!(read(library).contains(&format!("/{path}\")]")), "{library} does not include {path}");
        }
        let language = if doctest.is_some() { "rust,ignore" } else { "rust" };
        for block in blocks(&page, language) {
            count += 1;
            assert!(compiled.contains(&without_spaces(block)), "{path}: none of {COMPILED_FRAGMENTS:?} has\n{block}");
        }
    }
    assert!(count >= 4, "only {count} blocks were found");
}

/// The paths of the Rust files to which a page in `docs/reference` links.
fn linked_programs(page: &str) -> Vec<String> {
    let targets = page.split("](../../").skip(1).filter_map(|link| Some(link.split_once(')')?.0));
    targets.filter(|target| target.ends_with(".rs")).map(str::to_owned).collect()
}

/// The tests that compile the examples can see internal crates, which a user's crate cannot.
#[test]
fn examples_name_only_public_crates() {
    let upgrading = read("docs/reference/upgrading.md");
    let (_, section) = upgrading.split_once("## Crates that you may depend on").unwrap();
    let table = section.split("\n## ").next().unwrap().lines().filter(|line| line.starts_with('|'));
    let public: Vec<String> = table.flat_map(code_spans).map(|name| name.replace('-', "_")).collect();

    let mut files = Vec::from(COMPILED_FRAGMENTS.map(str::to_owned));
    files.extend(PAGES_WITH_EXAMPLES.into_iter().flat_map(|page| linked_programs(&read(page))));
    assert!(files.len() >= 12, "only {files:?} were found");
    let mut examples: Vec<(String, String)> = files.into_iter().map(|path| (path.clone(), read(path))).collect();
    examples.extend(pages().into_iter().map(|(path, page)| (path, blocks(&page, "rust").collect())));

    for (path, code) in examples {
        let paths = code.split(|one: char| !one.is_alphanumeric() && !"_:".contains(one));
        let crates = paths.filter_map(|path| Some(path.split_once("::")?.0));
        for name in crates.filter(|name| name.starts_with("tribunal")) {
            assert!(public.iter().any(|own| own == name), "{path} uses the internal crate {name}");
        }
    }
}

#[test]
fn the_zoo_lists_every_bug() {
    let zoo = read("scenarios/zoo.md");
    for bug in tribunal_common::Bug::ALL {
        assert!(zoo.contains(&format!("| {} | ", bug.id())), "zoo.md lacks {}", bug.id());
    }
}

/// The words of a command line, split as a shell does.
fn shlex(line: &str) -> Vec<String> {
    line.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()).collect()
}
