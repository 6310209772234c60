//! Why a failure of a drill has no runs.

use std::fmt;

/// Why a failure of a drill has no runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotRun {
    /// The drill was interrupted before its first run ended.
    Interrupted,
    /// It restarts each broker once all replicas are in sync, and some are not.
    NeverInSync,
    /// It hits the members of a group, and no workload is a group.
    NoGroup,
    /// It hits a zone, and the cluster has none.
    NoRacks,
    /// It hits a follower, and no partition has one.
    NoSecondReplica,
    /// The cluster has nothing that a failure of the selected kinds could hit.
    NoTarget,
    /// The user has selected other failures.
    NotSelected,
    /// It hits the links between brokers, and there is only one broker.
    OneBroker,
    /// The chosen world cannot inject it. This is the world's own sentence.
    Refused(String),
    /// It hits a zone that this variant of the cluster lacks.
    ZoneIsGone,
}

impl fmt::Display for NotRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NotRun::Interrupted => "the drill was interrupted",
            NotRun::NeverInSync => "it would wait for the replicas that are out of sync now",
            NotRun::NoGroup => "no consumer is in a group",
            NotRun::NoRacks => "the brokers have no racks (broker.rack)",
            NotRun::NoSecondReplica => "no topic has a second replica",
            NotRun::NoTarget => "this cluster has no target for it",
            NotRun::NotSelected => "--only leaves it out",
            NotRun::OneBroker => "the cluster has one broker",
            NotRun::Refused(why) => why,
            NotRun::ZoneIsGone => "no such zone is left",
        })
    }
}

impl std::error::Error for NotRun {}
