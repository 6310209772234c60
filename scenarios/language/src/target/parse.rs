//! Reads targets and partitions from their text.

use super::{ClientKind, Partition, Target, rack_name};
use crate::nearest::UnknownName;

/// The words that may stand before a colon.
const ROLES: [&str; 9] =
    ["leader", "follower", "followers", "isr", "rack", "coordinator", "members", "producers", "app"];

/// The forms among which the nearest is suggested for an unknown target.
const FORMS: [&str; 16] = [
    "broker 1",
    "leader:…",
    "follower:…",
    "controller",
    "controller 1",
    "standby controller",
    "coordinator:…",
    "client producer 0",
    "member 0 of …",
    "members:…",
    "producers",
    "app:…",
    "subject",
    "any",
    "all",
    "clients",
];

/// A text that is no partition.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a partition is a topic and a number, such as \"orders/0\"")]
pub struct PartitionError;

/// Why a text is no target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TargetError {
    #[error(transparent)]
    Partition(#[from] PartitionError),
    #[error(transparent)]
    Unknown(#[from] UnknownName),
    #[error("a rack has a name, such as \"rack:a\"")]
    InvalidRack,
    #[error("which application? such as \"app:payments\"")]
    EmptyApp,
    #[error("needs its name, such as \"app:payments\"")]
    NoAppName,
    #[error("of which group? such as \"{role}:payments\"")]
    NoGroup { role: String },
    #[error("which one? such as \"member 0 of payments\"")]
    NoMember,
    #[error("needs a partition, such as \"{role}:orders/0\"")]
    NoPartition { role: String },
    #[error("needs its name or number, such as \"{example}\"")]
    NoName { example: &'static str },
    #[error("`{0}` is not a broker id")]
    NotABrokerId(String),
    #[error("`{0}` is not a number")]
    NotANumber(String),
}

/// Parses a partition such as `orders/0`.
pub fn parse_partition(text: &str) -> Result<Partition, PartitionError> {
    let (topic, index) = text.trim().rsplit_once('/').ok_or(PartitionError)?;
    let index = index.parse::<u32>().map_err(|_| PartitionError)?;
    if topic.is_empty() { Err(PartitionError) } else { Ok(Partition { topic: topic.to_owned(), index }) }
}

/// Parses a target such as `leader:orders/0` or `broker 2`.
pub(crate) fn parse_target(text: &str) -> Result<Target, TargetError> {
    match text.split_once(':') {
        Some((role, name)) => target_of_role(role.trim(), name.trim()),
        None => target_of_words(text.trim()),
    }
}

/// The target that is written as `ROLE:NAME`. The name is that of a partition, a group, a rack, a topic or an application.
fn target_of_role(role: &str, name: &str) -> Result<Target, TargetError> {
    match role {
        "leader" => Ok(Target::Leader(parse_partition(name)?)),
        "follower" => Ok(Target::Follower(parse_partition(name)?)),
        "followers" => Ok(Target::Followers(parse_partition(name)?)),
        "isr" => Ok(Target::Isr(parse_partition(name)?)),
        "coordinator" | "members" if name.is_empty() => Err(TargetError::NoGroup { role: role.to_owned() }),
        "coordinator" => Ok(Target::Coordinator(name.to_owned())),
        "members" => Ok(Target::Members(name.to_owned())),
        "rack" if rack_name(name) => Ok(Target::Rack(name.to_owned())),
        "rack" => Err(TargetError::InvalidRack),
        "producers" => Ok(Target::Producers(Some(name.to_owned()))),
        "app" if name.is_empty() => Err(TargetError::EmptyApp),
        "app" => Ok(Target::App(name.to_owned())),
        _ => Err(UnknownName::new(role, &ROLES).into()),
    }
}

/// The target that is written as words without a colon, such as `client producer 0`.
fn target_of_words(text: &str) -> Result<Target, TargetError> {
    let words = Vec::from_iter(text.split_whitespace());
    match words[..] {
        ["all"] => Ok(Target::All),
        ["any"] => Ok(Target::Any),
        ["clients"] => Ok(Target::Clients),
        ["controller"] => Ok(Target::Controller),
        ["controller", index] => Ok(Target::Voter(parse_number(index)?)),
        ["controllers"] => Ok(Target::Voters),
        ["standby", "controller"] => Ok(Target::Standby),
        ["producers"] => Ok(Target::Producers(None)),
        ["subject"] => Ok(Target::Subject),
        ["broker", id] => id.parse().map(Target::Broker).map_err(|_| TargetError::NotABrokerId(id.to_owned())),
        ["client", kind, index] => Ok(Target::Client(parse_client_kind(kind)?, parse_number(index)?)),
        ["member", index, "of", group] => Ok(Target::Member(group.to_owned(), parse_number(index)?)),
        _ => Err(incomplete_or_unknown(text)),
    }
}

/// The error for words that are no target. If the first word is known, the error says what must follow it.
fn incomplete_or_unknown(text: &str) -> TargetError {
    match text.split_whitespace().next().unwrap_or_default() {
        "member" => TargetError::NoMember,
        role @ ("coordinator" | "members") => TargetError::NoGroup { role: role.to_owned() },
        role @ ("leader" | "follower" | "followers" | "isr") => TargetError::NoPartition { role: role.to_owned() },
        "app" => TargetError::NoAppName,
        "rack" => TargetError::NoName { example: "rack:a" },
        "client" => TargetError::NoName { example: "client producer 0" },
        "broker" => TargetError::NoName { example: "broker 2" },
        _ => UnknownName::new(text, &FORMS).into(),
    }
}

fn parse_client_kind(word: &str) -> Result<ClientKind, UnknownName> {
    match word {
        "consumer" => Ok(ClientKind::Consumer),
        "producer" => Ok(ClientKind::Producer),
        _ => Err(UnknownName::new(word, &["producer", "consumer"])),
    }
}

fn parse_number<N: std::str::FromStr>(word: &str) -> Result<N, TargetError> {
    word.parse().map_err(|_| TargetError::NotANumber(word.to_owned()))
}
