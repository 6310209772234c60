//! The events among which the search chooses.

use serde::{Deserialize, Serialize};
use tribunal_common::named;

named! {
    /// A fault, or an administrator's operation. A fault lasts until a recovery, unless its sentence says otherwise.
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    pub enum Event
    /// The key of its budget.
    by key {
        ClientDelay = "client_delays", "The messages to and from a client are slow, but no call times out.";
        ClientPause = "client_pauses", "A client stands still, so that its session or transaction times out.";
        ClientRestart = "client_restarts", "A client is killed, and starts again at once.";
        ControllerCrash = "controller_crashes", "A controller is killed.";
        ControllerCut = "controller_cuts", "A broker is cut off from the controllers only.";
        ControllerIsolation = "controller_isolations", "A controller is cut off from the other controllers.";
        ControllerPowerLoss = "controller_power_losses", "A controller loses power.";
        ControllerStall = "controller_stalls", "No sync of a controller completes.";
        Crash = "crashes", "A broker is killed.";
        Delay = "delays", "The messages to and from a broker are slow, but no call times out.";
        Deletion = "deletions", "An administrator deletes the committed records of the first partition.";
        Departure = "departures", "A member leaves its group, and stops.";
        Isolation = "isolations", "A broker is cut off from all brokers and controllers. Clients still reach it.";
        MinInsyncChange = "min_insync_changes", "An administrator raises min.insync.replicas by one.";
        Pause = "pauses", "A broker stands still.";
        PowerLoss = "power_losses", "A broker loses power.";
        PreferredElection = "preferred_elections", "An administrator asks for preferred leaders.";
        Reassignment = "reassignments", "An administrator removes the leader of the first partition from its replicas, or adds the missing ones.";
        Recovery = "recoveries", "The faults of one node end while others last. Without a node all faults end, which needs no budget.";
        Recreation = "recreations", "An administrator deletes the topic, and creates it again. No group may read it, and transactions need version 2.";
        ReplicationCut = "replication_cuts", "A broker is cut off from the other brokers only.";
        Reset = "resets", "All connections of a broker are reset once.";
        Restart = "restarts", "A broker is killed, and starts again at once.";
        Shutdown = "shutdowns", "A broker shuts down in a controlled way.";
        Silence = "silences", "Clients get no work until their transactions have timed out, and their producer ids and idle offsets have expired.";
        Stall = "stalls", "No sync of a broker completes.";
    }
}

/// The nodes that an event can hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Broker,
    Client,
    Controller,
    Member,
    /// A node that has a fault, or none.
    Faulty,
    Nothing,
}

impl Event {
    pub(super) fn target(self) -> Target {
        use Event::*;
        match self {
            ClientDelay | ClientPause | ClientRestart => Target::Client,
            ControllerCrash | ControllerIsolation | ControllerPowerLoss | ControllerStall => Target::Controller,
            ControllerCut | Crash | Delay | Isolation | Pause | PowerLoss | ReplicationCut | Reset | Restart
            | Shutdown | Stall => Target::Broker,
            Deletion | MinInsyncChange | PreferredElection | Reassignment | Recreation | Silence => Target::Nothing,
            Departure => Target::Member,
            Recovery => Target::Faulty,
        }
    }

    /// Whether it is a fault that only a recovery ends.
    pub fn lasts(self) -> bool {
        use Event::*;
        self.target() != Target::Nothing && !matches!(self, ClientRestart | Recovery | Reset | Restart)
    }

    /// Whether it stops or pauses a process, so that a restart ends it.
    pub(super) fn is_of_process(self) -> bool {
        use Event::*;
        matches!(
            self,
            ClientPause | ControllerCrash | ControllerPowerLoss | Crash | Departure | Pause | PowerLoss | Shutdown
        )
    }

    /// It in words. `node` is the name of its node.
    pub(super) fn of(self, node: Option<&str>) -> String {
        use Event::*;
        let text = match self {
            ClientPause | Pause => "stands still",
            ClientRestart | Restart => "crashes, and starts again at once",
            ControllerCrash | Crash => "crashes",
            ControllerCut => "is cut off from the controllers",
            ControllerIsolation => "is cut off from the other controllers",
            ControllerPowerLoss | PowerLoss => "loses power",
            ControllerStall | Stall => "completes no more syncs",
            ClientDelay | Delay => "gets a slow network",
            Deletion => "an administrator deletes the committed records",
            Departure => "leaves its group",
            Isolation => "is cut off from all brokers and controllers",
            MinInsyncChange => "an administrator raises min.insync.replicas",
            PreferredElection => "an administrator asks for preferred leaders",
            Reassignment => "an administrator reassigns the first partition",
            Recovery if node.is_some() => "recovers from its faults",
            Recovery => "all faults end",
            Recreation => "an administrator deletes the topic, and creates it again",
            ReplicationCut => "is cut off from the other brokers",
            Reset => "has its connections reset",
            Shutdown => "begins a controlled shutdown",
            Silence => "the clients get no work for a long time",
        };
        node.map_or_else(|| text.to_owned(), |node| format!("{node} {text}"))
    }
}

/// An event with its node and its moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Move {
    #[serde(rename = "do")]
    pub(super) event: Event,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<u32>,
    /// The event follows so many steps in which its node has reported something, counted from the event before it. Without this,
    /// it waits until the cluster has settled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) after_steps: Option<u32>,
}

impl Move {
    pub(super) const END_OF_FAULTS: Move = Move { event: Event::Recovery, node: None, after_steps: None };
}
