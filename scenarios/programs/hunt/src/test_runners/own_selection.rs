//! Recognises a command that selects tests in a way that the hunt's option for one test would replace or disturb.

use super::{Kind, pattern};

const OF_GO: &str = "--run --test.run -C -run -test.run";
/// With some of these, a runner also reports in its own way.
const OF_JAVASCRIPT: &str =
    "-R -f -g -t --fgrep --grep --json --outputFile --reporter --shard --test-name-pattern --testNamePattern";
const OF_NODE: &str = "--test-name-pattern --test-shard";
/// The beginnings of the names of the files in which Jest, Mocha and Vitest have their settings.
const SETTINGS: [&str; 5] = [".mocharc", "jest.config", "package.json", "vite.config", "vitest.config"];

pub(super) fn is_made(kind: Kind, command: &[String]) -> bool {
    match kind {
        Kind::Go => has_option(command, OF_GO) || has_option(&go_flags(command), OF_GO),
        Kind::GoBinary => has_option(command, OF_GO),
        Kind::Jest | Kind::Mocha | Kind::Vitest => {
            has_option(command, OF_JAVASCRIPT) || settings_files(command).iter().any(|text| selects_by_name(text))
        }
        // Maven's selection is read with its POM, and pytest combines any two.
        Kind::Maven | Kind::Pytest => false,
        Kind::Node => has_option(command, OF_NODE),
    }
}

fn has_option(words: &[String], options: &str) -> bool {
    let mut names = words.iter().filter_map(|word| word.split('=').next());
    names.any(|name| options.split(' ').any(|option| option == name))
}

/// The options that `go` takes from its environment.
fn go_flags(command: &[String]) -> Vec<String> {
    let inherited = std::env::var("GOFLAGS").unwrap_or_default();
    let given = command.iter().find_map(|word| word.strip_prefix("GOFLAGS="));
    given.unwrap_or(&inherited).split_whitespace().map(String::from).collect()
}

/// The texts of the usual files, and of the one that the command names.
fn settings_files(command: &[String]) -> Vec<String> {
    let entries = std::fs::read_dir(".").into_iter().flatten().flatten();
    let mut names = Vec::from_iter(entries.filter_map(|entry| entry.file_name().into_string().ok()));
    names.retain(|name| SETTINGS.iter().any(|start| name.starts_with(start)));
    let words = Vec::from_iter(command.iter().flat_map(|word| word.splitn(2, '=')));
    let named = words.windows(2).filter(|pair| ["--config", "-c"].contains(&pair[0]));
    names.extend(named.map(|pair| pair[1].to_owned()));
    names.iter().filter_map(|name| std::fs::read_to_string(name).ok()).collect()
}

fn selects_by_name(settings: &str) -> bool {
    pattern(r#"(?m)(^|[\s{,])["']?(f?grep|testNamePattern)["']?\s*:"#).is_match(settings)
}

#[cfg(test)]
mod tests {
    use super::selects_by_name;

    #[test]
    fn a_pattern_for_names_in_a_file_of_settings_is_a_selection() {
        for settings in ["grep: slow\ninvert: true", r#"{"mocha":{"fgrep":"x"}}"#, "{ test: { testNamePattern: /x/ } }"]
        {
            assert!(selects_by_name(settings), "{settings}");
        }
        assert!(!selects_by_name(r#"{"scripts":{"test:grep":"mocha --grep x"}}"#));
    }
}
