//! The remedies that shorten a timeout.

use tribunal_contract::Span;
use tribunal_language::{Aspect, Protocol, Workload};

use super::edit::{Edit, Place};
use super::list::Remedy;
use super::setup::{Setup, Strength};

const SECOND: Span = Span::from_secs(1);
/// Kafka's default of `metadata.max.age.ms`.
const METADATA_AGE: Span = Span::from_secs(300);

/// A timeout that a remedy shortens.
struct Timeout {
    /// Its key in a scenario.
    key: &'static str,
    /// Kafka's name.
    name: &'static str,
    /// Kafka's default.
    default: Span,
    /// A value that is common where failovers must be quick.
    short: Span,
}

/// The value of a timeout in one table.
struct Present {
    value: Span,
    /// The least value that the table's other keys allow.
    least: Span,
}

impl Timeout {
    /// The timeout that a remedy shortens, if it is such a remedy.
    fn of(remedy: Remedy) -> Option<Timeout> {
        let (key, name, default_s, short_s) = match remedy {
            Remedy::BrokerSession => ("session_timeout", "broker.session.timeout.ms", 9, 6),
            Remedy::GroupSession => ("session_timeout", "session.timeout.ms", 45, 10),
            Remedy::GroupHeartbeat => ("heartbeat_interval", "heartbeat.interval.ms", 3, 1),
            Remedy::MetadataAge => ("metadata_max_age", "metadata.max.age.ms", 300, 5),
            Remedy::ReplicaLag => ("replica_lag", "replica.lag.time.max.ms", 30, 10),
            Remedy::RequestTimeout => ("request_timeout", "request.timeout.ms", 30, 10),
            _ => return None,
        };
        Some(Timeout { key, name, default: Span::from_secs(default_s), short: Span::from_secs(short_s) })
    }

    /// The value that replaces the present one. `None` if it would be no shorter.
    fn shortened(&self, present: &Present, strength: Strength) -> Option<Span> {
        let wanted = match strength {
            Strength::Factor(factor) => Span::from_secs(present.value.as_millis() / factor / 1_000),
            Strength::Usual if present.value > self.default => self.default,
            Strength::Usual => self.short,
        };
        Some(wanted.max(present.least)).filter(|shorter| *shorter < present.value)
    }
}

impl Setup<'_> {
    /// The edits of a remedy that shortens a timeout. Tables that get the same value share an edit. Empty for any other remedy.
    pub(super) fn timeout_edits(&self, remedy: Remedy, strength: Strength) -> Vec<Edit> {
        let Some(timeout) = Timeout::of(remedy) else { return Vec::new() };
        let mut edits: Vec<Edit> = Vec::new();
        for (place, present) in self.present_timeouts(remedy) {
            let Some(shorter) = timeout.shortened(&present, strength) else { continue };
            let value = format!("\"{shorter:?}\"");
            match edits.iter_mut().find(|edit| edit.value == value) {
                Some(edit) => edit.places.push(place),
                None => {
                    let text = format!("{}={}", timeout.name, shorter.as_millis());
                    edits.push(Edit::new(vec![place], timeout.key, value, text));
                }
            }
        }
        edits
    }

    /// Each table that has the timeout of a remedy and may be changed, with its present value.
    fn present_timeouts(&self, remedy: Remedy) -> Vec<(Place, Present)> {
        let mut all = Vec::from_iter(self.timeout_of_cluster(remedy).map(|present| (Place::Cluster, present)));
        for (index, workload) in self.workloads.iter().enumerate() {
            let is_fixed = matches!(workload, Workload::Producer(_)) && !self.may_change(Aspect::Producers);
            if !is_fixed {
                all.extend(timeout_of_workload(remedy, workload).map(|present| (Place::Workload(index), present)));
            }
        }
        all
    }

    /// The cluster's value of the timeout of a remedy. A session needs room for two heartbeats, and a follower for two fetches.
    fn timeout_of_cluster(&self, remedy: Remedy) -> Option<Present> {
        let cluster = self.cluster;
        match remedy {
            Remedy::BrokerSession if self.may_change(Aspect::BrokerSession) => {
                Some(Present { value: cluster.session_timeout, least: cluster.heartbeat_interval.times(2) })
            }
            Remedy::ReplicaLag => {
                Some(Present { value: cluster.replica_lag, least: cluster.replica_fetch_wait.times(2) })
            }
            _ => None,
        }
    }
}

/// A workload's value of the timeout of a remedy, if its clients have that timeout. A session needs room for two heartbeats, and a
/// request for the longest wait of a fetch.
fn timeout_of_workload(remedy: Remedy, workload: &Workload) -> Option<Present> {
    let (value, least) = match (remedy, workload) {
        (Remedy::GroupSession, Workload::Group(group)) => (group.session_timeout, group.heartbeat_interval.times(2)),
        (Remedy::GroupHeartbeat, Workload::Group(group)) if group.protocol == Protocol::Classic => {
            (group.heartbeat_interval, SECOND)
        }
        (Remedy::MetadataAge, Workload::Consumer(one)) => (one.metadata_max_age.unwrap_or(METADATA_AGE), SECOND),
        (Remedy::MetadataAge, Workload::Group(one)) => (one.metadata_max_age, SECOND),
        (Remedy::MetadataAge, Workload::Producer(one)) => (one.metadata_max_age.unwrap_or(METADATA_AGE), SECOND),
        (Remedy::RequestTimeout, Workload::Consumer(one)) => (one.request_timeout, one.fetch_max_wait + SECOND),
        (Remedy::RequestTimeout, Workload::Group(one)) => (one.request_timeout, one.fetch_max_wait + SECOND),
        (Remedy::RequestTimeout, Workload::Producer(one)) => (one.request_timeout, SECOND),
        _ => return None,
    };
    Some(Present { value, least })
}
