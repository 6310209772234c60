//! Other spellings of commands: a file without its flag, and `run` for a program in real time.
//!
//! The spelling decides which flags exist and which of them conflict, so it is settled before the command line is parsed. Nothing
//! here checks a command line: one that is wrong stays wrong.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::{Arg, CommandFactory};

use super::command::Cli;
use super::outline::{is_real, outlines_of};
use super::select;

/// The index of the first word after the names of the program and of the command.
const FIRST_ARGUMENT: usize = 2;

/// The command line in the spelling that is parsed.
pub(super) fn usual(mut words: Vec<OsString>) -> Vec<OsString> {
    let is_toml = |path: &Path| path.extension().is_some_and(|ending| ending == "toml");
    let is_for_import = |path: &Path| !path.is_dir() && path.extension().is_some() && !is_toml(path);
    match words.get(1).and_then(|command| command.to_str()) {
        Some("check") => add_flag(&mut words, "check", "--from", select::is_of_deployment),
        Some("drill") => add_flag(&mut words, "drill", "--from", is_for_import),
        Some("run") => respell_as_serve(&mut words),
        Some("serve") => add_flag(&mut words, "serve", "--scenario", is_toml),
        _ => {}
    }
    words
}

/// Puts `flag` before the first operand of `command`, if that operand is a file that `needs_flag` and the flag is not given.
fn add_flag(words: &mut Vec<OsString>, command: &str, flag: &str, needs_flag: impl Fn(&Path) -> bool) {
    if own_words(words).iter().any(|word| word.as_encoded_bytes().starts_with(flag.as_bytes())) {
        return;
    }
    if let Some(&first) = operands(words, &[command]).first()
        && needs_flag(Path::new(&words[first]))
    {
        words.insert(first, flag.into());
    }
}

/// Turns `run FILE` into `serve --scenario FILE` if the file has a program in real time. It then takes the flags of `serve`.
fn respell_as_serve(words: &mut Vec<OsString>) {
    if own_words(words).iter().any(|word| word == "--deterministic" || word == "--help" || word == "-h") {
        return;
    }
    let [at] = operands(words, &["run", "serve"])[..] else { return };
    // `run` reads the words after `--` as further files.
    if words.len() > own_words(words).len() + 1 {
        return;
    }
    let [file] = &outlines_of([words[at].clone().into()])[..] else { return };
    if file.has_programs() && is_real(file.states("time")) && !file.is_plan() {
        words.splice(at..=at, ["--scenario".into(), file.name().into()]);
        words[1] = "serve".into();
    }
}

/// The words before `--`.
fn own_words(words: &[OsString]) -> &[OsString] {
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    &words[..end]
}

/// The indexes of the words before `--` that are neither a flag nor the value of a flag of one of these commands.
fn operands(words: &[OsString], commands: &[&str]) -> Vec<usize> {
    let cli = Cli::command();
    let flags = commands.iter().filter_map(|name| cli.find_subcommand(name)).flat_map(clap::Command::get_arguments);
    let flags: Vec<&Arg> = flags.collect();
    let mut operands = Vec::new();
    for at in FIRST_ARGUMENT..own_words(words).len() {
        let is_flag = words[at].as_encoded_bytes().starts_with(b"-");
        let is_value = flags.iter().any(|flag| is_followed_by_value(flag, &words[at - 1]));
        if !is_flag && !is_value {
            operands.push(at);
        }
    }
    operands
}

/// Whether `word` is this flag, and the next word is therefore its value.
fn is_followed_by_value(flag: &Arg, word: &OsStr) -> bool {
    let is_long_name = flag.get_long().is_some_and(|long| *word == *format!("--{long}"));
    let is_short_name = flag.get_short().is_some_and(|short| *word == *format!("-{short}"));
    (is_long_name || is_short_name) && flag.get_action().takes_values() && !flag.is_require_equals_set()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_is_added_before_an_operand_and_not_before_a_value() {
        let lines = [
            ("check --junit j.json a.yml b.yml", "check --junit j.json --from a.yml b.yml"),
            ("check own.toml a.yml", "check own.toml a.yml"),
            ("drill --fail-on-stop -j 2 a.yml", "drill --fail-on-stop -j 2 --from a.yml"),
            ("drill --whole a.yml", "drill --whole --from a.yml"),
            ("serve --deterministic s.toml -- cat t.toml", "serve --deterministic --scenario s.toml -- cat t.toml"),
            ("serve -- cat t.toml", "serve -- cat t.toml"),
        ];
        let words = |line: &str| Vec::from_iter(format!("tribunal {line}").split(' ').map(OsString::from));
        for (typed, parsed) in lines {
            assert_eq!(usual(words(typed)), words(parsed));
        }
    }
}
