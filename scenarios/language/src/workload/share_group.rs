//! `[[workload]]` with `kind = "share-group"`: the members of a share group (KIP-932).

use tribunal_contract::Span;

use super::group::Group;
use super::{Client, Library};
use crate::syntax::keys::{Entry, Keys, Value, Visitor};

/// The keys of a consumer group that a share group has too.
const OF_ANY_GROUP: &str = "client fetch_max_wait from group heartbeat_interval isolation max_poll_interval max_poll_records members \
    metadata_max_age processing request_timeout session_timeout settings start start_apart topics";

/// What the members of a share group do with their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sharing {
    /// The share of the deliveries that are released.
    pub release_percent: u32,
    /// The share of those that are rejected.
    pub reject_percent: u32,
    /// `share.record.lock.duration.ms`; none is that of the brokers.
    pub lock_duration: Option<Span>,
    /// Whether members wait for the result of their acknowledgements.
    pub commit_sync: bool,
}

impl Default for Sharing {
    fn default() -> Sharing {
        Sharing { release_percent: 0, reject_percent: 0, lock_duration: None, commit_sync: true }
    }
}

impl Keys for Sharing {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "release_percent",
            "Percentage of the deliveries that members release for another attempt.",
            &mut self.release_percent,
        );
        v.key("reject_percent", "Percentage that they reject. They accept the rest.", &mut self.reject_percent);
        v.key(
            "lock_duration",
            "share.record.lock.duration.ms, from 1s to 60s; Kafka's is 30s",
            &mut self.lock_duration,
        );
        v.key(
            "commit_sync",
            "Whether members wait for their acknowledgements. Otherwise those go with the next fetch.",
            &mut self.commit_sync,
        );
    }
}

impl Group {
    /// A share group with its defaults. Tribunal's own client has no share consumer.
    pub fn sharing(share: Sharing) -> Group {
        let client = Some(Client::Library(Library::Java, Library::Java.default_version().to_owned()));
        Group { share: Some(share), client, ..Group::default() }
    }
}

/// The table of a share group.
pub(crate) struct ShareGroup(pub(crate) Group);

impl Default for ShareGroup {
    fn default() -> ShareGroup {
        ShareGroup(Group::sharing(Sharing::default()))
    }
}

impl Keys for ShareGroup {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        self.0.keys(&mut CommonKeys(v));
        self.0.share.get_or_insert_default().keys(v);
    }
}

struct CommonKeys<'v, V>(&'v mut V);

impl<V: Visitor> Visitor for CommonKeys<'_, V> {
    fn key<T: Value>(&mut self, name: &'static str, about: &'static str, field: &mut T) {
        let about = match name {
            "client" => "\"java\" with an optional \":VERSION\" from 4.1.0 on, or \"driver:COMMAND\".",
            "from" => "share.auto.offset.reset: \"earliest\" or \"latest\"; Kafka's is the latter",
            "heartbeat_interval" => "share.heartbeat.interval.ms; that of the brokers if left out, where Kafka's is 5s",
            "isolation" => "share.isolation.level: \"read-uncommitted\" or \"read-committed\".",
            "session_timeout" => "share.session.timeout.ms; that of the brokers if left out, where Kafka's is 45s",
            _ => about,
        };
        if OF_ANY_GROUP.split(' ').any(|own| own == name) {
            self.0.key(name, about, field);
        }
    }

    fn required<T: Value>(&mut self, name: &'static str, about: &'static str, field: &mut T) {
        self.0.required(name, about, field);
    }

    fn tables<T: Entry>(&mut self, name: &'static str, about: &'static str, field: &mut Vec<T>) {
        self.0.tables(name, about, field);
    }

    fn table<T: Keys>(&mut self, name: &'static str, about: &'static str, field: &mut T) {
        self.0.table(name, about, field);
    }
}
