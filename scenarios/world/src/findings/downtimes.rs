//! The stops, pauses and starts of processes, as steps of a finding.

use std::cmp::Reverse;

use tribunal_contract::{NodeId, SortedSet, Span, StableSort, Time};
use tribunal_language::{Action, Power, Stop};
use tribunal_model::Property;
use tribunal_reports::words::{count, list};
use tribunal_sim::Lifecycle;

use super::harm::Class;
use super::remedy::Setting;
use super::steps::{Candidate, Weight, insert_before_reactions};
use super::{AFTERMATH, Facts, Scoped, just_before};
use crate::external::{AppChange, Signal};
use crate::faults::fault_log::Happened;
use crate::faults::weakening::Weakening;
use crate::recording::records::seconds;

/// A finding gets at most this many stops beside those of its faults. One more step counts the rest.
const MOST_STOPS: usize = 6;
/// An app gets the signal of its fault within this time.
const SIGNALLED_WITHIN: Span = Span::from_millis(250);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Process<'r> {
    Node(NodeId),
    /// An instance of an app, such as `billing/0`.
    App(&'r str),
}

#[derive(Clone, Copy, PartialEq)]
enum How {
    Stopped(Stop),
    Paused,
    /// It has ended by itself.
    Ended,
}

/// A time in which a process is down or paused.
#[derive(Clone, Copy)]
struct Downtime<'r> {
    process: Process<'r>,
    how: How,
    from: Time,
    /// `None` if the process never returns.
    until: Option<Time>,
    fault: Option<&'r Happened>,
    /// Whether the step of its fault already says so, which that of a rolling restart does not.
    is_fault_step: bool,
}

impl Downtime<'_> {
    fn overlaps(&self, from: Time, to: Time) -> bool {
        self.from <= to && self.until.is_none_or(|until| from <= until)
    }
}

impl<'r> Facts<'r> {
    /// Adds the stops that matter to the steps so far, each with the start that follows it by `end`.
    pub(super) fn add_downtimes(
        &self,
        lead: &Scoped<'_>,
        scopes: &[&Scoped<'_>],
        end: Time,
        steps: &mut Vec<Candidate>,
    ) {
        let weight_during = |own: &Downtime<'_>| {
            let during = steps.iter().filter(|step| !step.is_fault && own.overlaps(step.at, step.at));
            during.map(|step| step.weight).filter(|weight| *weight > Weight::Minor).max()
        };
        let is_told = |steps: &[Candidate], stop: &Candidate| {
            steps.iter().any(|step| step.at == stop.at && step.text.starts_with(&stop.text))
        };
        let all = self.downtimes();
        let mut matter = Vec::from_iter(all.iter().filter(|own| own.from <= end).filter_map(|own| {
            let weight = weight_during(own);
            let matters = |one: &&Scoped<'_>| {
                (weight.is_some() || own.overlaps(self.onset(one), one.to)) && self.has_part(one, own)
            };
            let does_matter = scopes.iter().any(matters);
            // A step is costly to word, and a long run has thousands of stops.
            let may_be_told = steps.iter().any(|step| step.at == own.from);
            let stop = (does_matter || may_be_told).then(|| self.stop_step(own, lead))?;
            (does_matter || is_told(steps, &stop)).then_some((own, stop, weight))
        }));
        // What was down at a decisive step comes first, then what has destroyed data, then what is closest to the harm.
        matter.stable_sort_by_key(|(own, stop, weight)| {
            Reverse((weight.is_some(), stop.setting.is_some(), *weight, own.from))
        });
        let untold = matter.iter().filter(|(_, stop, _)| !is_told(steps, stop));
        let are_few = SortedSet::from_iter(untold.map(|(_, stop, _)| (stop.at, &stop.text))).len() <= MOST_STOPS;
        let (mut shown, mut left_out, mut added) = (Vec::new(), Vec::new(), 0);
        for (own, stop, weight) in matter {
            if !is_told(steps, &stop) {
                if !are_few && (added == MOST_STOPS || weight.is_none() && stop.setting.is_none()) {
                    left_out.push(own);
                    continue;
                }
                added += 1;
                insert_before_reactions(steps, stop);
            }
            shown.push(own);
        }
        let returns = shown.iter().filter_map(|own| Some((own.until?, own.how == How::Paused)));
        for (at, was_paused) in SortedSet::from_iter(returns.filter(|(at, _)| *at <= end)) {
            let same = shown.iter().filter(|own| (own.until, own.how == How::Paused) == (Some(at), was_paused));
            let text = match self.processes(same.copied()) {
                (who, _) if was_paused => format!("the pause of {who} ends"),
                (who, 1) => format!("{who} starts again"),
                (who, _) => format!("{who} start again"),
            };
            insert_before_reactions(steps, Candidate::new(at, Weight::Essential, text));
        }
        let times = || left_out.iter().map(|own| own.from);
        if let Some((first, last)) = times().min().zip(times().max()) {
            let text = format!(
                "not shown: {} of {}, from now until {:.3} s",
                count(left_out.len() as u64, "more stop"),
                self.processes(left_out.iter().copied()).0,
                tribunal_reports::Step::cut_time(seconds(last, self.zero))
            );
            insert_before_reactions(steps, Candidate::new(first, Weight::Essential, text));
        }
    }

    /// The time from which a stop can have led to a violation.
    fn onset(&self, one: &Scoped<'_>) -> Time {
        // A violation that is found at the end of the run has no beginning, and damage may show long after its fault.
        let faults = one.faults.iter().map(|place| &self.faults[*place]);
        let earlier = faults.filter(|fault| one.from == one.to || fault.ended.is_some_and(|ended| ended < one.from));
        let recovery = if one.class.is_wait() { AFTERMATH } else { Span::ZERO };
        earlier.map(|fault| fault.began).fold(Time(one.from.0.saturating_sub(recovery.0)), Time::min)
    }

    fn has_part(&self, one: &Scoped<'_>, own: &Downtime<'_>) -> bool {
        let Process::Node(node) = own.process else {
            return one.told.property == Property::OwnProperty
                || one.told.property.is_of_program()
                || !one.is_wrong_step() && self.loss(one.found).is_none();
        };
        let is_controller = self.plan.cluster.controller_ids().any(|id| id == node.0);
        let halts_elections =
            is_controller && (self.events.controller(own.from) == Some(node) || self.lost_quorum(own.from).is_some());
        let holds = |id| self.state(id, own.from).is_none_or(|state| state.replicas.contains(&(node.0 as i32)));
        let offsets = self.partitions.keys().find(|id| self.has_offsets_of(**id, one));
        halts_elections
            || match (one.partition, offsets) {
                (Some(id), Some(offsets)) if self.is_broker(node) && !crate::build::has_transactions(self.plan) => {
                    holds(id) || holds(*offsets)
                }
                (Some(id), _) if is_controller && !self.is_broker(node) => id == tribunal_common::METADATA_LOG,
                _ => self.involves(one, node),
            }
    }

    /// Every downtime of the run.
    fn downtimes(&self) -> Vec<Downtime<'r>> {
        let mut all = Vec::from_iter(self.faults.iter().flat_map(|fault| self.downtimes_of(fault)));
        for &(from, node, change) in &self.events.lifecycles {
            let (process, until) = (Process::Node(node), self.next_start(node, from));
            let how = match change {
                Lifecycle::Started(_) => continue,
                // A client that has done its work ends too.
                _ if until.is_none() && !(1..=self.plan.cluster.nodes()).contains(&node.0) => continue,
                Lifecycle::Crashed => How::Stopped(Stop::Kill),
                Lifecycle::Halted(_) => How::Ended,
                Lifecycle::PowerLost => How::Stopped(Stop::PowerLoss),
            };
            let is_known = |own: &Downtime<'_>| {
                own.process == process && own.how != How::Paused && own.from <= from && own.until == until
            };
            if !all.iter().any(is_known) {
                all.push(Downtime { process, how, from, until, fault: None, is_fault_step: false });
            }
        }
        all.extend((0..self.events.apps.len()).filter_map(|place| self.downtime_of_app(place)));
        all
    }

    /// Those that a fault has caused in the brokers and in the clients of workloads.
    fn downtimes_of(&self, fault: &'r Happened) -> Vec<Downtime<'r>> {
        let downtime = |node: NodeId, from: Time, how: How, pause_end: Option<Time>, is_fault_step: bool| {
            let until = if how == How::Paused { pause_end } else { self.next_start(node, from) };
            let has_effect = how == How::Stopped(Stop::PowerLoss) || self.events.is_up(node, just_before(from));
            // A process may stop in the instant in which it has started.
            let has_effect = has_effect || self.events.lifecycles.iter().any(|own| (own.0, own.1) == (from, node));
            has_effect.then_some(Downtime {
                process: Process::Node(node),
                how,
                from,
                until,
                fault: Some(fault),
                is_fault_step,
            })
        };
        if fault.processes.is_some() {
            return Vec::new();
        }
        let how = match &self.plan.faults[fault.fault].action {
            Action::Crash(what) if what.power == Power::Lost => Some(How::Stopped(Stop::PowerLoss)),
            Action::Crash(_) => Some(How::Stopped(Stop::Kill)),
            Action::FullDisk(_) => None,
            Action::Pause(_) => Some(How::Paused),
            Action::Shutdown(_) => Some(How::Stopped(Stop::Clean)),
            _ => {
                let turns = fault.turns.iter().filter_map(|turn| {
                    let pause_end = fault.ended.into_iter().chain([turn.at + turn.down]).min();
                    let how = match turn.weakened {
                        Some(Weakening::Paused) => How::Paused,
                        Some(Weakening::KeptData | Weakening::FailedAppend) => How::Stopped(Stop::Kill),
                        None => How::Stopped(turn.stop),
                    };
                    downtime(turn.node, turn.at, how, pause_end, false)
                });
                return turns.collect();
            }
        };
        let of_node = |node: &NodeId| match fault.weakened.contains(&(*node, Weakening::Paused)) {
            true => downtime(*node, fault.began, How::Paused, fault.ended, fault.has_only_paused()),
            false => downtime(*node, fault.began, how?, fault.ended, true),
        };
        fault.nodes.iter().filter_map(of_node).collect()
    }

    /// The one that begins with a change of an app, by its place among all of them.
    fn downtime_of_app(&self, place: usize) -> Option<Downtime<'r>> {
        let ((at, instance, change), later) = self.events.apps[place..].split_first()?;
        let how = match change {
            AppChange::Failed => How::Ended,
            AppChange::Running => return None,
            AppChange::Signalled(Signal::Kill) => How::Stopped(Stop::Kill),
            AppChange::Signalled(Signal::Pause) => How::Paused,
            AppChange::Signalled(Signal::Terminate) => How::Stopped(Stop::Clean),
        };
        let mut later = later.iter().filter(|(_, own, _)| own == instance);
        // A paused process that is killed never resumes.
        let next = if how == How::Paused { later.next() } else { later.find(|own| own.2 == AppChange::Running) };
        let until = next.filter(|own| own.2 == AppChange::Running).map(|own| own.0);
        let is_near = |other: Time| how != How::Ended && other.0.abs_diff(at.0) <= SIGNALLED_WITHIN.0;
        let own =
            Downtime { process: Process::App(instance), how, from: *at, until, fault: None, is_fault_step: false };
        let of_fault = self.faults.iter().find_map(|fault| match &self.plan.faults[fault.fault].action {
            Action::RollingRestart(rolling) => {
                let (from, _) = fault.app_turns.iter().find(|(from, own)| own == instance && is_near(*from))?;
                Some(Downtime { how: How::Stopped(rolling.stop), from: *from, fault: Some(fault), ..own })
            }
            _ => (fault.processes.is_some() && is_near(fault.began)).then_some(Downtime {
                from: fault.began,
                fault: Some(fault),
                is_fault_step: true,
                ..own
            }),
        });
        match how {
            // This is how every app ends with its run.
            How::Stopped(Stop::Clean) | How::Paused if until.is_none() => of_fault,
            _ => of_fault.or(Some(own)),
        }
    }

    /// The first start of a node after a stop at this time.
    fn next_start(&self, node: NodeId, at: Time) -> Option<Time> {
        let mut own = self.events.lifecycles.iter().filter(|(changed, own, _)| *own == node && *changed >= at);
        let is_start = |change: &Lifecycle| matches!(change, Lifecycle::Started(_));
        let mut has_stopped = false;
        own.find_map(|(changed, _, change)| {
            has_stopped |= !is_start(change);
            (is_start(change) && (has_stopped || *changed > at)).then_some(*changed)
        })
    }

    fn stop_step(&self, own: &Downtime<'_>, one: &Scoped<'_>) -> Candidate {
        let action = own.fault.map(|fault| &self.plan.faults[fault.fault].action);
        if let Some(fault) = own.fault.filter(|_| own.is_fault_step) {
            return self.fault_step(fault, Weight::Essential, one);
        }
        let who = match own.process {
            Process::App(instance) => instance.to_owned(),
            Process::Node(node) => self.with_role_at(&[node], own.from, own.fault, one),
        };
        let does = match (own.how, own.process) {
            (How::Ended, Process::App(_)) => "fails",
            (How::Ended, Process::Node(_)) => "stops",
            (How::Paused, Process::App(_)) => "pauses",
            (How::Paused, Process::Node(_)) => "pauses in place of a stop",
            (How::Stopped(Stop::Clean), _) => "shuts down",
            (How::Stopped(Stop::Kill), _) => "crashes",
            (How::Stopped(Stop::PowerLoss), _) => "loses power",
        };
        let series = match (action, own.fault) {
            (Some(Action::RollingRestart(_)), _) => " in the rolling restart".to_owned(),
            (Some(Action::RestartLoop(restart)), Some(fault)) => {
                let earlier =
                    fault.turns.iter().filter(|turn| Process::Node(turn.node) == own.process && turn.at <= own.from);
                format!(" in restart {} of {}", earlier.count(), restart.times)
            }
            _ => String::new(),
        };
        let loses_writes = own.how == How::Stopped(Stop::PowerLoss)
            && matches!(own.process, Process::Node(node) if self.is_broker(node));
        let loss = if loses_writes && !one.class.is_wait() { super::fault_steps::UNFLUSHED } else { "" };
        Candidate {
            is_fault: true,
            line: own.fault.and_then(|fault| self.line(fault)),
            setting: (loses_writes && one.class == Class::Loss).then_some(Setting::Flush),
            ..Candidate::new(own.from, Weight::Essential, format!("{who} {does}{series}{loss}"))
        }
    }

    /// The names of the processes, and their number.
    fn processes<'d>(&self, downtimes: impl Iterator<Item = &'d Downtime<'d>>) -> (String, usize) {
        let (all, mut nodes, mut apps) =
            (SortedSet::from_iter(downtimes.map(|own| own.process)), Vec::new(), Vec::new());
        for process in &all {
            match process {
                Process::Node(node) => nodes.push(*node),
                Process::App(instance) => apps.push((*instance).to_owned()),
            }
        }
        (list((!nodes.is_empty()).then(|| self.nodes(&nodes)).into_iter().chain(apps)), all.len())
    }
}
