//! The configuration of a search for what a user's topic tolerates.

use super::{CheckConfig, Clients, Cluster, Machines, Replication, Syncs, classes_of};
use crate::tolerance::Settings;
use crate::world::{Budget, UNLIMITED};

impl CheckConfig {
    /// That search has its own bounds and questions, so nothing is limited or judged here.
    pub(crate) fn of_topic(settings: &Settings) -> CheckConfig {
        let free = vec![Budget::Backoffs, Budget::ClientBackoffs, Budget::Fences, Budget::Lags, Budget::Polls];
        CheckConfig {
            name: String::new(),
            promise: String::new(),
            machines: Machines::Replicas,
            nodes: settings.replicas,
            clients: Clients::Producer,
            syncs: Syncs::Eager,
            replication: Replication::Any,
            until: None,
            budgets: [UNLIMITED; Budget::ALL.len()],
            classes: classes_of(&free),
            free,
            cluster: Cluster {
                min_insync: Some(settings.min_insync.into()),
                flush_every_write: settings.flushes,
                unclean_election: settings.unclean_elections,
                eligible_leaders: Some(settings.eligible_leaders),
                ..Cluster::default()
            },
            start: Vec::new(),
            operations: Vec::new(),
            states: None,
            limit: u64::MAX,
            sometimes: Vec::new(),
            liveness_every: 0,
            nightly: false,
            bugs: Vec::new(),
            without: None,
            is_judged: false,
        }
    }
}
