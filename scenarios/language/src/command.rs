//! Command lines that the output offers for typing again.

use std::borrow::Cow;
use std::path::Path;
use std::sync::{PoisonError, RwLock};

use tribunal_common::Bug;

/// The program and the flags that select this process's world.
static WORLD: RwLock<(&str, Vec<String>)> = RwLock::new(("tribunal", Vec::new()));

/// A command line that starts with `tribunal` and a subcommand.
pub struct CommandLine(String);

impl CommandLine {
    /// A command line with a subcommand only.
    pub fn new(subcommand: &str) -> CommandLine {
        let (program, flags) = &*WORLD.read().unwrap_or_else(PoisonError::into_inner);
        let flags = flags.iter().filter(|_| ["hunt", "replay", "run", "shrink", "sweep"].contains(&subcommand));
        flags.fold(CommandLine(format!("{program} {subcommand}")), |line, flag| line.word(flag))
    }

    /// A command line that does not name the world of this process.
    pub fn in_any_world(subcommand: &str) -> CommandLine {
        CommandLine(format!("tribunal {subcommand}"))
    }

    /// Makes every later command line run in another world.
    pub fn set_world(program: &'static str, flags: Vec<String>) {
        *WORLD.write().unwrap_or_else(PoisonError::into_inner) = (program, flags);
    }

    /// Appends a word, quoted where a shell would split or expand it.
    pub fn word(mut self, word: &str) -> CommandLine {
        // A shell accepts everything except NUL, which no path contains.
        let word = shlex::try_quote(word).unwrap_or(Cow::Borrowed(word));
        self.0.push(' ');
        self.0 += &word;
        self
    }

    /// Appends a path, so that it is not taken for an option.
    pub fn path(self, path: &Path) -> CommandLine {
        let path = path.display().to_string();
        self.word(&if path.starts_with('-') { format!("./{path}") } else { path })
    }

    /// Appends an option and its value.
    pub fn option(self, name: &str, value: &str) -> CommandLine {
        self.word(name).word(value)
    }

    /// Appends an option if it was given.
    pub fn flag(self, name: &str, given: bool) -> CommandLine {
        if given { self.word(name) } else { self }
    }

    /// Appends `--bug` for each bug.
    pub fn bugs(self, bugs: &[Bug]) -> CommandLine {
        bugs.iter().fold(self, |line, bug| line.option("--bug", bug.id()))
    }

    /// The whole command line.
    pub fn finish(self) -> String {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_a_shell_would_split_are_quoted() {
        let line = CommandLine::new("replay")
            .path(Path::new("my plans/it's.toml"))
            .option("--seed", "0x2a")
            .flag("--no-report", true)
            .flag("--no-shrink", false)
            .bugs(&[Bug::Kip101])
            .finish();
        assert_eq!(line, "tribunal replay \"my plans/it's.toml\" --seed 0x2a --no-report --bug KIP-101");
        let words = shlex::split(&line).expect("a shell can read it");
        assert_eq!(words[2], "my plans/it's.toml");
    }
}
