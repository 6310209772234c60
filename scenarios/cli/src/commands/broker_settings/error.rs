//! The mistakes in `--config` and in `--config-file`. None of them holds a value, which may be a secret.

use std::path::PathBuf;
use std::{fmt, io};

use tribunal_common::settings::{Support, broker};
use tribunal_language::nearest::nearest;
use tribunal_server::settings;

use crate::commands::wrong::Cause;

/// Why the settings for brokers are refused.
#[derive(Debug)]
pub(in crate::commands) enum SettingsError {
    AtLine { path: PathBuf, line: usize, mistake: Mistake },
    NoValue,
    OfFlag(Mistake),
    SetByWorld { name: String },
    Syntax(Cause),
    Unreadable { path: PathBuf, error: io::Error },
}

impl fmt::Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtLine { path, line, mistake } => write!(f, "{}:{line}: {mistake}", path.display()),
            Self::NoValue => write!(f, "--config: write NAME=VALUE"),
            Self::OfFlag(mistake) => write!(f, "{mistake}"),
            Self::SetByWorld { name } => {
                write!(f, "`{name}`: with --world, Tribunal sets the brokers' addresses and folders; leave it out")
            }
            Self::Syntax(cause) => write!(f, "{cause}"),
            Self::Unreadable { path, error } => write!(f, "--config-file {}: {error}", path.display()),
        }
    }
}

impl std::error::Error for SettingsError {}

/// What is wrong with one setting. `permitted` says which values the brokers accept.
#[derive(Debug)]
pub(in crate::commands) enum Mistake {
    ClientFile,
    ControllerFile,
    ListenerAddress,
    ListenerForm,
    ListenerSecurity { missing: Vec<&'static str> },
    NoSetting,
    RemoteAuthorizer { name: String, permitted: String },
    TooManyUnknown,
    Unknown { name: String },
    Value { name: String, permitted: String },
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClientFile => write!(f, "this is a client's file; give a broker's"),
            Self::ControllerFile => write!(f, "this is a dedicated controller's file; give a broker's"),
            Self::ListenerAddress => write!(f, "the listener has no usable HOST:PORT; correct it, or give --listen"),
            Self::ListenerForm => write!(f, "a listener is NAME://HOST:PORT"),
            Self::ListenerSecurity { missing } => write!(
                f,
                "a listener asks for {}, which only these flags set up; give them, or remove the listener",
                missing.join(" and ")
            ),
            Self::NoSetting => write!(
                f,
                "this is no setting of Kafka 4.1; remove it, or end the line above with \\ if it continues a value"
            ),
            Self::RemoteAuthorizer { name, permitted } => {
                write!(f, "{name}: {permitted}, or leave out --allow-remote and --peers")
            }
            Self::TooManyUnknown => write!(f, "too many names are unknown; give a broker's server.properties"),
            Self::Unknown { name } => write!(f, "{}", unknown(name)),
            Self::Value { name, permitted } => write!(f, "{name}: {permitted}"),
        }
    }
}

impl std::error::Error for Mistake {}

/// The message for a name that `--config` does not accept.
fn unknown(name: &str) -> String {
    match (flag_of(name), nearest(name, settings::names())) {
        (Some(flag), _) => format!("`{name}` is given by {flag}"),
        (None, Some(near)) => format!("`{name}` is no setting of these brokers; did you mean {near}?"),
        (None, None) => {
            format!("`{name}` is no setting of these brokers; they have Kafka 4.1's, such as message.max.bytes")
        }
    }
}

/// The flag of `serve` that stands for a setting, if there is one.
pub(super) fn flag_of(name: &str) -> Option<&'static str> {
    match broker(name)?.support {
        Support::Flag(flag, _) => Some(flag),
        _ => None,
    }
}
