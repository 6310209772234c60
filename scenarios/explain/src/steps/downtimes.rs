//! The times in which processes were down or paused.

use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Action, Power, Stop};
use tribunal_sim::Lifecycle;

use crate::evidence::{AppChange, Happened, Signal, Turn, Weakening};
use crate::finished_run::{FinishedRun, just_before};

/// An app gets the signal of its fault within this time.
const SIGNALLED_WITHIN: Span = Span::from_millis(250);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Process<'r> {
    Node(NodeId),
    /// An instance of an app, such as `billing/0`.
    App(&'r str),
}

/// How a downtime begins.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum How {
    Stopped(Stop),
    Paused,
    /// The process has ended by itself.
    Ended,
}

/// A time in which a process is down or paused.
#[derive(Clone, Copy)]
pub(super) struct Downtime<'r> {
    pub(super) process: Process<'r>,
    pub(super) how: How,
    pub(super) from: Time,
    /// `None` if the process never returns.
    pub(super) until: Option<Time>,
    /// The fault that has caused it.
    pub(super) fault: Option<&'r Happened>,
    /// Whether the step of its fault already says so, which that of a rolling restart does not.
    pub(super) is_fault_step: bool,
}

impl Downtime<'_> {
    pub(super) fn overlaps(&self, from: Time, to: Time) -> bool {
        self.from <= to && self.until.is_none_or(|until| from <= until)
    }

    /// Whether this downtime is a stop that begins no later than another of the same process, and ends with the same start.
    fn covers(&self, other: &Downtime<'_>) -> bool {
        self.process == other.process && self.how != How::Paused && self.from <= other.from && self.until == other.until
    }
}

impl<'r> FinishedRun<'r> {
    /// Every downtime of the run: those that faults have caused, the other stops of nodes, and those of apps.
    pub(super) fn downtimes(&self) -> Vec<Downtime<'r>> {
        let mut all = Vec::from_iter(self.faults.iter().flat_map(|fault| self.downtimes_of_fault(fault)));
        for &(at, node, change) in &self.events.lifecycles {
            if let Some(downtime) = self.downtime_of_lifecycle(at, node, change)
                && !all.iter().any(|known| known.covers(&downtime))
            {
                all.push(downtime);
            }
        }
        all.extend((0..self.events.apps.len()).filter_map(|index| self.downtime_of_app(index)));
        all
    }

    /// The downtime that begins when a node's process stops. `None` for a start, and for a client that has done its work.
    fn downtime_of_lifecycle(&self, from: Time, node: NodeId, change: Lifecycle) -> Option<Downtime<'r>> {
        let how = match change {
            Lifecycle::Started(_) => return None,
            Lifecycle::Crashed => How::Stopped(Stop::Kill),
            Lifecycle::Halted(_) => How::Ended,
            Lifecycle::PowerLost => How::Stopped(Stop::PowerLoss),
        };
        let until = self.next_start(node, from);
        let is_client = !(1..=self.plan.cluster.nodes()).contains(&node.0);
        if is_client && until.is_none() {
            return None;
        }
        Some(Downtime { process: Process::Node(node), how, from, until, fault: None, is_fault_step: false })
    }

    /// The downtimes that a fault has caused in brokers and in the clients of workloads. Those of apps are found from their signals.
    pub(super) fn downtimes_of_fault(&self, fault: &'r Happened) -> Vec<Downtime<'r>> {
        let is_aimed_at_app = fault.processes.is_some();
        if is_aimed_at_app {
            return Vec::new();
        }
        let planned = match self.action(fault) {
            Action::Crash(what) if what.power == Power::Lost => Some(How::Stopped(Stop::PowerLoss)),
            Action::Crash(_) => Some(How::Stopped(Stop::Kill)),
            Action::Pause(_) => Some(How::Paused),
            Action::Shutdown(_) => Some(How::Stopped(Stop::Clean)),
            Action::RestartLoop(_) | Action::RollingRestart(_) => {
                return fault.turns.iter().filter_map(|turn| self.downtime_of_turn(fault, turn)).collect();
            }
            // Other faults stop no process, unless a pause has taken their place.
            _ => None,
        };
        fault.nodes.iter().filter_map(|node| self.downtime_of_target(fault, *node, planned)).collect()
    }

    /// The downtime of a node that a fault stops at its beginning. The protection of data may have put a pause in place of `planned`.
    fn downtime_of_target(&self, fault: &'r Happened, node: NodeId, planned: Option<How>) -> Option<Downtime<'r>> {
        let is_paused_instead = fault.weakened.contains(&(node, Weakening::Paused));
        let how = if is_paused_instead { How::Paused } else { planned? };
        if !self.takes_down(node, fault.began, how) {
            return None;
        }
        Some(Downtime {
            process: Process::Node(node),
            how,
            from: fault.began,
            until: if how == How::Paused { fault.ended } else { self.next_start(node, fault.began) },
            fault: Some(fault),
            is_fault_step: !is_paused_instead || fault.has_only_paused(),
        })
    }

    /// The downtime of one stop in a series, such as a rolling restart.
    fn downtime_of_turn(&self, fault: &'r Happened, turn: &Turn) -> Option<Downtime<'r>> {
        let how = match turn.weakened {
            Some(Weakening::Paused) => How::Paused,
            Some(Weakening::KeptData | Weakening::FailedAppend) => How::Stopped(Stop::Kill),
            None => How::Stopped(turn.stop),
        };
        if !self.takes_down(turn.node, turn.at, how) {
            return None;
        }
        let planned_end = turn.at + turn.down;
        let pause_end = fault.ended.map_or(planned_end, |ended| ended.min(planned_end));
        let until = if how == How::Paused { Some(pause_end) } else { self.next_start(turn.node, turn.at) };
        let process = Process::Node(turn.node);
        Some(Downtime { process, how, from: turn.at, until, fault: Some(fault), is_fault_step: false })
    }

    /// Whether a stop or a pause at this time has an effect on a node. On one that is down, only a power loss has.
    fn takes_down(&self, node: NodeId, at: Time, how: How) -> bool {
        how == How::Stopped(Stop::PowerLoss)
            || self.events.is_up(node, just_before(at))
            // A process may stop in the instant in which it has started.
            || self.events.lifecycles.iter().any(|(changed, own, _)| *changed == at && *own == node)
    }

    /// The downtime that begins with the change of an app at this index of `events.apps`, if one does.
    fn downtime_of_app(&self, index: usize) -> Option<Downtime<'r>> {
        let ((at, instance, change), later) = self.events.apps[index..].split_first()?;
        let how = match change {
            AppChange::Failed => How::Ended,
            AppChange::Running => return None,
            AppChange::Signalled(Signal::Kill) => How::Stopped(Stop::Kill),
            AppChange::Signalled(Signal::Pause) => How::Paused,
            AppChange::Signalled(Signal::Terminate) => How::Stopped(Stop::Clean),
        };
        let until = time_of_return(instance, how, later);
        let downtime =
            Downtime { process: Process::App(instance), how, from: *at, until, fault: None, is_fault_step: false };
        if how == How::Ended {
            return Some(downtime);
        }
        if let Some(of_fault) = self.faults.iter().find_map(|fault| self.attribute_to(fault, instance, downtime)) {
            return Some(of_fault);
        }
        // Every app is paused or terminated when its run ends.
        let is_end_of_run = until.is_none() && matches!(how, How::Stopped(Stop::Clean) | How::Paused);
        if is_end_of_run { None } else { Some(downtime) }
    }

    /// An app's downtime with the time and the cause of a fault, if that fault has sent a signal at about its beginning.
    fn attribute_to(&self, fault: &'r Happened, instance: &str, downtime: Downtime<'r>) -> Option<Downtime<'r>> {
        let is_near = |at: Time| at.0.abs_diff(downtime.from.0) <= SIGNALLED_WITHIN.0;
        if let Action::RollingRestart(rolling) = self.action(fault) {
            let (from, _) = fault.app_turns.iter().find(|(from, stopped)| stopped == instance && is_near(*from))?;
            return Some(Downtime { how: How::Stopped(rolling.stop), from: *from, fault: Some(fault), ..downtime });
        }
        let has_signalled = fault.processes.is_some() && is_near(fault.began);
        has_signalled.then_some(Downtime { from: fault.began, fault: Some(fault), is_fault_step: true, ..downtime })
    }

    /// The first start of a node after a stop at this time. A start in the same instant counts only if it follows the stop.
    fn next_start(&self, node: NodeId, at: Time) -> Option<Time> {
        let changes = self.events.lifecycles.iter().filter(|(changed, own, _)| *own == node && *changed >= at);
        let mut has_stopped = false;
        for (changed, _, change) in changes {
            if !matches!(change, Lifecycle::Started(_)) {
                has_stopped = true;
            } else if has_stopped || *changed > at {
                return Some(*changed);
            }
        }
        None
    }
}

/// When an instance of an app runs again, among the `later` changes of all apps.
fn time_of_return(instance: &str, how: How, later: &[(Time, String, AppChange)]) -> Option<Time> {
    for (at, _, change) in later.iter().filter(|(_, name, _)| name == instance) {
        if *change == AppChange::Running {
            return Some(*at);
        }
        // A paused process that is killed never resumes.
        if how == How::Paused {
            return None;
        }
    }
    None
}
