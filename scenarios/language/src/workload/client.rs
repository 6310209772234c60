//! `client`: the library through which a workload runs.

use std::fmt;
use std::str::FromStr;

use crate::syntax::units::string_value;

/// The description of the key.
pub(crate) const CLIENT_KEY: &str = "A client library, which needs --deterministic for simulated time, or --world processes or kafka:VERSION for real time: \"java\", \"librdkafka\", \"aiokafka\", \"kafkajs\", \"franz-go\" or \"sarama\", each with an optional \":VERSION\" or \":./PATH\" of your own build, or \"driver:COMMAND\". \"tribunal\" if left out.";

/// The client of a workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Client {
    /// Tribunal's own.
    Own,
    /// A library with a built-in driver, and its version.
    Library(Library, String),
    /// The same with the path of the user's own build.
    Local(Library, String),
    /// The user's driver.
    Command(String),
}

/// A library with a built-in driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum Library {
    Aiokafka,
    FranzGo,
    Java,
    Kafkajs,
    Librdkafka,
    Sarama,
}

/// Each library, in the order of the variants, with its name and its default version.
const LIBRARIES: [(Library, &str, &str); 6] = [
    (Library::Aiokafka, "aiokafka", "0.15.0"),
    (Library::FranzGo, "franz-go", "1.22.5"),
    (Library::Java, "java", "4.4.0"),
    (Library::Kafkajs, "kafkajs", "2.2.4"),
    (Library::Librdkafka, "librdkafka", "2.16.2"),
    (Library::Sarama, "sarama", "1.62.0"),
];

impl Library {
    /// Its name in files and flags.
    pub fn name(self) -> &'static str {
        LIBRARIES[self as usize].1
    }

    /// The version that runs if none is given.
    pub fn default_version(self) -> &'static str {
        LIBRARIES[self as usize].2
    }
}

/// Why a text names no client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// `driver` is not followed by a command.
    #[error("give a command with closed quotes, such as driver:./my-driver")]
    NoCommand,
    /// No library has the name.
    #[error("the clients are {}, tribunal and driver:COMMAND", LIBRARIES.map(|known| known.1).join(", "))]
    UnknownLibrary,
    /// What follows the library's name is neither a version nor a path.
    #[error(
        "a version has three numbers, such as {name}:{default}, and the path of a build a slash, such as {name}:./build"
    )]
    InvalidVersion {
        /// The library's name.
        name: &'static str,
        /// Its default version.
        default: &'static str,
    },
}

impl FromStr for Client {
    type Err = ClientError;

    /// Parses `tribunal`, `driver:COMMAND`, or a library's name, which a colon and a version or a path may follow.
    fn from_str(text: &str) -> Result<Client, ClientError> {
        let (name, rest) = text.split_once(':').map_or((text, None), |(name, rest)| (name, Some(rest)));
        match (name, rest) {
            ("tribunal", None) => Ok(Client::Own),
            ("driver", Some(command)) if is_command(command) => Ok(Client::Command(command.to_owned())),
            ("driver", _) => Err(ClientError::NoCommand),
            _ => library_client(name, rest),
        }
    }
}

/// The client of the library of this name. `build` is a version or a path. Without it, the default version is meant.
fn library_client(name: &str, build: Option<&str>) -> Result<Client, ClientError> {
    let known = LIBRARIES.iter().find(|known| known.1 == name);
    let &(library, name, default) = known.ok_or(ClientError::UnknownLibrary)?;
    let version = match build {
        Some(path) if is_path(path) => return Ok(Client::Local(library, path.to_owned())),
        Some(version) => version.strip_prefix('v').unwrap_or(version),
        None => default,
    };
    if !is_version(version) {
        return Err(ClientError::InvalidVersion { name, default });
    }
    Ok(Client::Library(library, version.to_owned()))
}

fn is_command(text: &str) -> bool {
    shlex::split(text).is_some_and(|words| !words.is_empty())
}

fn is_path(text: &str) -> bool {
    let has_folder = text.contains('/') && !text.starts_with(|c: char| c.is_ascii_digit());
    has_folder || text.ends_with(".jar") || text == "."
}

fn is_version(text: &str) -> bool {
    // A version becomes a part of a folder's name and of a package manager's arguments.
    let is_plain = text.len() <= 64 && text.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    is_plain && text.starts_with(|c: char| c.is_ascii_digit()) && text.split('.').count() >= 3
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Client::Own => f.write_str("tribunal"),
            Client::Library(library, build) | Client::Local(library, build) => write!(f, "{}:{build}", library.name()),
            Client::Command(command) => write!(f, "driver:{command}"),
        }
    }
}

string_value! {
    Client, "a client, such as \"librdkafka\" or \"java:3.9.1\"", str::parse, Client::to_string;
}
