//! How long faults last.

use tribunal_contract::Span;

use crate::{Action, After, Cluster, Fault, Trigger};

impl Action {
    /// The time after which it has ended, as it is written. It is zero for one that is over at once, or never.
    pub fn length(&self, cluster: &Cluster) -> Span {
        match self {
            Action::Clock(clock) => clock.lasts.unwrap_or_default(),
            Action::Disk(disk) => disk.lasts.unwrap_or_default(),
            Action::Crash { restart: After::Span(lasts), .. }
            | Action::FullDisk { lasts, .. }
            | Action::Kafka { lasts: Some(lasts), .. }
            | Action::Partition { heal: After::Span(lasts), .. }
            | Action::Pause { lasts, .. }
            | Action::Process { lasts, .. }
            | Action::Service { lasts, .. }
            | Action::Shutdown { restart: After::Span(lasts), .. }
            | Action::SlowCpu { lasts, .. }
            | Action::SlowDisk { lasts, .. }
            | Action::SlowLink { lasts, .. }
            | Action::StallDisk { lasts, .. } => *lasts,
            Action::Request(of) => {
                let each = [of.delay, of.down, of.late, of.throttle].into_iter().flatten().max().unwrap_or_default();
                each.times(of.times.max(1).into()).max(of.lasts.unwrap_or_default())
            }
            Action::RestartLoop(of) => (of.up + of.down).times(of.times.into()),
            Action::RollingRestart(of) => (of.every + of.down).times(of.count.unwrap_or(cluster.nodes()).into()),
            _ => Span::ZERO,
        }
    }

    /// The longest time until it has ended. Each stop of a series first waits until the broker before it is back.
    pub fn longest(&self, cluster: &Cluster) -> Span {
        let stops = match self {
            Action::RestartLoop(of) => of.times,
            Action::RollingRestart(of) => of.count.unwrap_or(cluster.nodes()),
            _ => 0,
        };
        let registration = cluster.session_timeout + cluster.heartbeat_interval;
        let comeback = registration + cluster.start_time.unwrap_or_default();
        self.length(cluster) + comeback.times(stops.into())
    }
}

impl Fault {
    /// The latest end of the fault in a run whose workloads end at `workloads_end`, if it begins in that run.
    pub(crate) fn latest_end(&self, cluster: &Cluster, workloads_end: Span) -> Span {
        let latest_trigger = match self.trigger {
            Trigger::At(at) => at,
            Trigger::When(_) => workloads_end,
            // These end before the workload, or belong to a program, which decides the end of its run.
            Trigger::Start(_) | Trigger::Episode(_) => return Span::ZERO,
        };
        // The run must also outlast the moment of a fault without a length.
        let longest = self.action.longest(cluster).max(Span::from_millis(1));
        Span(latest_trigger.0.saturating_add(self.after.0).saturating_add(longest.0))
    }
}
