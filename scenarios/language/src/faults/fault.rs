//! A fault as a value. Files, drills, `check` and hunts all build this one.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::random::RandomFaults;
use crate::faults::trigger::Trigger;
use crate::faults::{Action, Length};

/// A single fault.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Fault {
    /// The name that its user has given it for charts and tables.
    pub name: Option<String>,
    /// The trigger.
    pub trigger: Trigger,
    /// The delay after the trigger.
    pub after: Span,
    /// The action.
    pub action: Action,
    /// The time after which it is undone. What `None` means depends on the [`Length`] of its type.
    pub lasts: Option<Span>,
    /// The line of the scenario that it comes from, from 1. It is 0 for a fault that no file has.
    pub line: u32,
    /// Whether a seed or a hunt has chosen it. The fault atlas may weaken such a fault.
    pub is_drawn: bool,
}

/// A `[[fault]]` of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::large_enum_variant, reason = "nearly every value is the large variant, so a box would save nothing")]
pub enum ScenarioFault {
    /// A fault as it is written.
    Once(Fault),
    /// Faults that the seed draws.
    Random(RandomFaults),
}

impl Fault {
    /// The fault at the workload's zero, with the length that it has in a file which gives none.
    pub fn new(action: impl Into<Action>) -> Fault {
        let action = action.into();
        let lasts = action.profile().length.unwritten();
        Fault {
            name: None,
            trigger: Trigger::At(Span::ZERO),
            after: Span::ZERO,
            action,
            lasts,
            line: 0,
            is_drawn: false,
        }
    }

    /// The fault that begins `at` so many seconds after the workload's zero, and lasts whole seconds.
    pub fn in_seconds(at: u64, action: impl Into<Action>, lasts: u64) -> Fault {
        Fault::new(action).at(Span::from_secs(at)).lasting(Span::from_secs(lasts))
    }

    /// This fault at a time after the workload's zero.
    #[must_use]
    pub fn at(self, time: Span) -> Fault {
        Fault { trigger: Trigger::At(time), ..self }
    }

    /// This fault with a length.
    #[must_use]
    pub fn lasting(self, length: Span) -> Fault {
        Fault { lasts: Some(length), ..self }
    }

    /// Whether it is one event, and so has no end.
    pub fn is_momentary(&self) -> bool {
        if let Action::Disk(disk) = &self.action {
            return disk.once;
        }
        match self.action.profile().length {
            Length::Instant => true,
            Length::Lasting => self.lasts.is_none(),
            Length::UntilDone | Length::TwoSeconds | Length::UntilHealed | Length::UntilRestart | Length::UntilHeal => {
                false
            }
        }
    }

    /// Whether its process stays down even when the cluster is healed.
    pub fn outlasts_healing(&self) -> bool {
        self.action.profile().length == Length::UntilRestart && self.lasts.is_none()
    }

    /// The time after which it has ended, as it is written. It is zero for one that is over at once, or never.
    pub fn length(&self, cluster: &Cluster) -> Span {
        self.lasts.unwrap_or_default().max(self.action.own_length(cluster))
    }

    /// The longest time until it has ended. Each stop of a series first waits until the broker before it is back.
    pub fn longest(&self, cluster: &Cluster) -> Span {
        let stops = match &self.action {
            Action::RestartLoop(restarts) => restarts.times,
            Action::RollingRestart(restarts) => restarts.stops(cluster),
            _ => 0,
        };
        let registration = cluster.session_timeout + cluster.heartbeat_interval;
        let catch_up = match &self.action {
            Action::RollingRestart(restarts) => restarts.wait_for_isr.unwrap_or_default(),
            _ => Span::ZERO,
        };
        let comeback = registration + cluster.start_time.unwrap_or_default() + catch_up;
        self.length(cluster) + comeback.times(stops.into())
    }

    /// The times that decide how long it takes: its length, or the two that alternate in a series of restarts.
    pub fn spans_mut(&mut self) -> Vec<&mut Span> {
        match &mut self.action {
            Action::RestartLoop(restarts) => vec![&mut restarts.up, &mut restarts.down],
            Action::RollingRestart(restarts) => vec![&mut restarts.every, &mut restarts.down],
            _ => self.lasts.iter_mut().collect(),
        }
    }

    /// The latest end of the fault in a run whose workloads end at `workloads_end`, if it begins in that run.
    pub(crate) fn latest_end(&self, cluster: &Cluster, workloads_end: Span) -> Span {
        let latest_trigger = match self.trigger {
            Trigger::At(at) => at,
            Trigger::When(_) => workloads_end,
            // These end before the workload, or belong to a program, which decides the end of its run.
            Trigger::Start(_) | Trigger::Episode(_) => return Span::ZERO,
        };
        // The run must also outlast the moment of a fault without a length.
        let longest = self.longest(cluster).max(Span::from_millis(1));
        Span(latest_trigger.0.saturating_add(self.after.0).saturating_add(longest.0))
    }
}

impl Cluster {
    /// Whether the fault atlas may weaken this fault.
    pub fn protects_from(&self, fault: &Fault) -> bool {
        self.fault_atlas.unwrap_or(fault.is_drawn)
    }
}
