//! The `java` command, with the user's options and ours.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, io};

use tribunal_hosts::excerpt::quoted;

const VARIABLE: &str = "TRIBUNAL_JAVA_OPTS";
/// The option that sets the level of whichever logger a build of Kafka has.
const LOG_LEVEL: &str = "-Dtribunal.log=";
/// The variables that Java reads by itself.
const INHERITED: [&str; 3] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"];

/// For a short life on few cores.
const DEFAULTS: [&str; 11] = [
    "-Xms96m",
    "-Xmx384m",
    "-XX:+IgnoreUnrecognizedVMOptions",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Djava.net.preferIPv4Stack=true",
    "-Dorg.apache.logging.log4j.level=INFO",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
];

/// Why Kafka's JVM cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum JvmError {
    /// The user's options cannot be split into words.
    #[error("{VARIABLE} has an open quote: close it")]
    OpenQuote,
    /// Java is missing.
    #[error("Kafka needs Java, which cannot be run ({0}): install Java 17 or later, or set JAVA_HOME")]
    NotRun(io::Error),
    /// Java rejects its options.
    #[error("Java does not start: check {VARIABLE}, {}{quote}", INHERITED.join(", "))]
    Failed {
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// Java's folder is unknown, so a simulated host cannot show it.
    #[error("Java does not name its folder: set JAVA_HOME to an OpenJDK")]
    NoHome,
}

/// Java as the environment describes it. It runs in the current folder, to which the user's paths are relative.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Jvm {
    /// `JAVA_HOME`, absolute.
    pub(super) home: Option<PathBuf>,
    given: Vec<String>,
    inherited: Vec<String>,
}

/// What an option decides. Java refuses two collectors, and a heap whose bounds cross.
#[derive(PartialEq)]
enum Subject<'o> {
    ClassArchive,
    Collector,
    /// A file of more options.
    File,
    Heap,
    Named(&'o str),
}

impl Jvm {
    pub(super) fn from_environment() -> Result<Jvm, JvmError> {
        let text = |name| env::var(name).unwrap_or_default();
        let inherited = INHERITED.map(text).join(" ").replace(['"', '\''], "");
        Ok(Jvm {
            home: env::var_os("JAVA_HOME").and_then(|home| std::path::absolute(home).ok()),
            given: shlex::split(&text(VARIABLE)).ok_or(JvmError::OpenQuote)?,
            inherited: inherited.split_whitespace().map(String::from).collect(),
        })
    }

    /// Starts Java with only the user's options, because ours would hide a misspelt one.
    pub(super) fn check(&self) -> Result<(), JvmError> {
        self.run_with("-showversion").map(drop)
    }

    /// The same with the folder that Java itself names as its home. The command may be a link or a script.
    pub(super) fn with_real_home(self) -> Result<Jvm, JvmError> {
        let said = self.run_with("-XshowSettings:properties")?;
        let home = said.lines().find_map(|line| line.trim_start().strip_prefix("java.home = "));
        Ok(Jvm { home: Some(home.ok_or(JvmError::NoHome)?.into()), ..self })
    }

    /// The same for a process that inherits no variables, and finds its home at this path.
    pub(super) fn isolated(&self, home: &Path) -> Jvm {
        Jvm { home: Some(home.to_owned()), given: [&self.inherited[..], &self.given].concat(), inherited: Vec::new() }
    }

    /// Returns what it prints on standard error.
    fn run_with(&self, option: &str) -> Result<String, JvmError> {
        let output = self.java().args(&self.given).args([option, "-version"]).output().map_err(JvmError::NotRun)?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        let quote = quoted(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
        Err(JvmError::Failed { quote })
    }

    pub(super) fn has_options(&self) -> bool {
        !self.given.is_empty() || !self.inherited.is_empty()
    }

    /// The command with the defaults and `more`, except those whose subject the user has decided.
    pub(super) fn command(&self, more: &[String]) -> Command {
        let decided: Vec<_> = self.given.iter().chain(&self.inherited).map(|option| subject(option)).collect();
        let is_open = |option: &&str| match subject(option) {
            // It must come before the options that need it.
            Subject::Named("UnlockDiagnosticVMOptions") => true,
            named @ Subject::Named(_) => !decided.contains(&named),
            exclusive => !decided.contains(&exclusive) && !decided.contains(&Subject::File),
        };
        let mut command = self.java();
        command.args(DEFAULTS.into_iter().chain(more.iter().map(String::as_str)).filter(is_open)).args(&self.given);
        let properties = ["org.apache.logging.log4j.level", "org.slf4j.simpleLogger.defaultLogLevel"];
        command.args(self.log_level().iter().flat_map(|level| properties.map(|name| format!("-D{name}={level}"))));
        command
    }

    pub(super) fn log_level(&self) -> Option<&str> {
        self.given.iter().find_map(|option| option.strip_prefix(LOG_LEVEL))
    }

    fn java(&self) -> Command {
        Command::new(self.home.as_ref().map_or("java".into(), |home| home.join("bin/java")))
    }
}

fn subject(option: &str) -> Subject<'_> {
    let name = option.split('=').next().unwrap_or(option);
    match name.strip_prefix("-XX:").map(|flag| flag.trim_start_matches(['+', '-'])) {
        Some("UseEpsilonGC" | "UseG1GC" | "UseParallelGC" | "UseSerialGC" | "UseShenandoahGC" | "UseZGC") => {
            Subject::Collector
        }
        Some("Flags" | "VMOptionsFile") => Subject::File,
        Some(flag) if flag.ends_with("HeapSize") || flag.contains("RAM") => Subject::Heap,
        Some(flag) if flag.contains("Archive") || flag.starts_with("AOT") => Subject::ClassArchive,
        Some(flag) => Subject::Named(flag),
        None if name.starts_with('@') => Subject::File,
        None if ["-Xmn", "-Xms", "-Xmx"].iter().any(|start| name.starts_with(start)) => Subject::Heap,
        None if name.starts_with("-Xshare") => Subject::ClassArchive,
        None => Subject::Named(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_users_option_replaces_those_that_conflict() {
        for (option, expected) in [
            ("-XX:+UseG1GC", "-XX:+UseSerialGC"),
            ("-Xms1g", "-Xms96m -Xmx384m"),
            ("-XX:MaxRAMPercentage=50", "-Xms96m -Xmx384m"),
            ("-XX:+UsePerfData", "-XX:-UsePerfData"),
            ("@options", "-Xms96m -Xmx384m -XX:+UseSerialGC"),
            ("-XX:+UnlockDiagnosticVMOptions", ""),
            ("-XX:+DisableExplicitGC", ""),
        ] {
            let command = Jvm { inherited: vec![option.into()], ..Jvm::default() }.command(&[]);
            let replaced = DEFAULTS.into_iter().filter(|own| command.get_args().all(|kept| kept != *own));
            assert_eq!(Vec::from_iter(replaced).join(" "), expected, "{option}");
        }
    }
}
