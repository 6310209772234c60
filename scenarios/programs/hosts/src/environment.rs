//! The variables that a run gives to its programs, and commands that use them.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use crate::secrets::with_secrets;

/// The variables that a run gives to its programs, such as `KAFKA_BOOTSTRAP_SERVERS`.
pub type Environment = Vec<(&'static str, String)>;

/// A command with the run's variables (`ours`) and its `own`. Variables and secrets in its words and its own values are expanded.
pub fn command(words: &[String], own: &BTreeMap<String, String>, ours: &Environment) -> Command {
    let mut command = Command::new(expand(&words[0], ours));
    command.args(words[1..].iter().map(|word| expand(word, ours)));
    command.stdin(Stdio::null()).envs(ours.clone());
    command.envs(own.iter().map(|(name, value)| (name, expand(value, ours))));
    command
}

/// Replaces `${NAME}` with one of the run's variables, and `${secret:NAME}` with an inherited one.
fn expand(text: &str, ours: &Environment) -> String {
    let mut text = text.to_owned();
    for (name, value) in ours {
        text = text.replace(&format!("${{{name}}}"), value);
    }
    with_secrets(&text)
}
