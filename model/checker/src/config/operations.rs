//! `start` and `sequence`: operations whose order a configuration fixes, so that a long history has few states.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What a client, an administrator or the controller does to the partition. It uses no budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// The reassignment is cancelled, unless it is complete.
    CancelReassignment,
    /// This broker, which believes that it leads, deletes the records below its high watermark. There is at least one.
    DeleteRecords(u8),
    /// The first replica is elected, if it is in the ISR.
    ElectPreferred,
    /// The session of this broker expires.
    Fence(u8),
    /// The topic gets this `min.insync.replicas`.
    MinInsync(u8),
    /// This broker, which believes that it leads, gets a record.
    Produce(u8),
    /// The partition is reassigned to these brokers.
    Reassign(Brokers),
    /// The controller gets a heartbeat of this fenced broker.
    Unfence(u8),
}

impl Operation {
    /// What is wrong with it in a cluster of so many brokers.
    pub(super) fn mistake(self, nodes: u8) -> Option<String> {
        use Operation::*;
        match self {
            MinInsync(0) => Some("min-insync must be at least 1".to_owned()),
            Reassign(brokers) if brokers.ids().is_empty() => Some("reassign needs at least one broker".to_owned()),
            Reassign(brokers) => unknown_broker(brokers.ids(), nodes),
            DeleteRecords(id) | Fence(id) | Produce(id) | Unfence(id) => unknown_broker(&[id], nodes),
            CancelReassignment | ElectPreferred | MinInsync(_) => None,
        }
    }
}

fn unknown_broker(ids: &[u8], nodes: u8) -> Option<String> {
    let id = ids.iter().find(|id| **id >= nodes)?;
    Some(format!("there is no broker {id}: the ids are 0 to {}", nodes - 1))
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::CancelReassignment => f.write_str("an administrator cancels the reassignment"),
            Operation::DeleteRecords(id) => write!(f, "an administrator deletes the committed records at b{id}"),
            Operation::ElectPreferred => f.write_str("an administrator asks for preferred leaders"),
            Operation::Fence(id) => write!(f, "the session of b{id} expires"),
            Operation::MinInsync(least) => write!(f, "an administrator sets min.insync.replicas to {least}"),
            Operation::Produce(id) => write!(f, "a client produces to b{id}"),
            Operation::Reassign(to) => write!(f, "an administrator reassigns the partition to {:?}", to.ids()),
            Operation::Unfence(id) => write!(f, "the controller hears from b{id}"),
        }
    }
}

/// An operation before the search.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StartStep {
    #[serde(rename = "do")]
    pub(crate) operation: Operation,
    /// The brokers that get no message and no metadata after it. The others get all.
    #[serde(default)]
    pub(crate) delayed: Brokers,
}

impl StartStep {
    pub(super) fn mistake(self, nodes: u8) -> Option<String> {
        self.operation.mistake(nodes).or_else(|| unknown_broker(self.delayed.ids(), nodes))
    }
}

/// Distinct broker ids, in order. They are in an array because actions are `Copy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Vec<u8>", into = "Vec<u8>")]
pub struct Brokers {
    ids: [u8; *super::NODES.end() as usize],
    count: u8,
}

impl Brokers {
    pub(crate) fn ids(&self) -> &[u8] {
        &self.ids[..self.count.into()]
    }
}

impl TryFrom<Vec<u8>> for Brokers {
    type Error = &'static str;

    fn try_from(ids: Vec<u8>) -> Result<Brokers, Self::Error> {
        let mut brokers = Brokers { count: ids.len() as u8, ..Brokers::default() };
        brokers.ids.get_mut(..ids.len()).ok_or("more brokers than a configuration can have")?.copy_from_slice(&ids);
        let is_repeated = (0..ids.len()).any(|at| ids[..at].contains(&ids[at]));
        if is_repeated { Err("a broker is named twice") } else { Ok(brokers) }
    }
}

impl From<Brokers> for Vec<u8> {
    fn from(brokers: Brokers) -> Vec<u8> {
        brokers.ids().to_vec()
    }
}
