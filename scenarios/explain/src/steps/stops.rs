//! The stops, pauses and starts of processes, as steps of a finding.

use std::cmp::Reverse;

use tribunal_common::METADATA_LOG;
use tribunal_contract::{NodeId, SortedSet, Span, StableSort, Time};
use tribunal_language::{Action, Stop};
use tribunal_model::Property;
use tribunal_reports::Step;
use tribunal_reports::words::{count, list};

use super::candidate::{Candidate, Weight, insert_before_reactions};
use super::downtimes::{Downtime, How, Process};
use super::faults::UNFLUSHED;
use crate::finished_run::FinishedRun;
use crate::scope::{AFTERMATH, Class, Scope};
use crate::setting::Setting;

/// A finding gets at most this many stops beside those of its faults. One more step counts the rest.
const MOST_STOPS: usize = 6;

/// A downtime that matters to a finding.
struct RelevantStop<'r> {
    downtime: Downtime<'r>,
    step: Candidate,
    /// The greatest weight of a reaction that happened during it. `None` if there were only minor ones.
    weight_during: Option<Weight>,
}

impl RelevantStop<'_> {
    /// Whether a decisive step happened during it, or it has destroyed data.
    fn is_decisive(&self) -> bool {
        self.weight_during.is_some() || self.step.setting.is_some()
    }
}

impl<'r> FinishedRun<'r> {
    /// Adds the stops that matter to the steps so far, each with the start that follows it by `end`. If there are many, only the
    /// decisive ones are added, and one more step counts the others.
    pub(super) fn add_downtimes(&self, lead: &Scope<'_>, scopes: &[&Scope<'_>], end: Time, steps: &mut Vec<Candidate>) {
        let stops = self.relevant_stops(lead, scopes, end, steps);
        let untold = stops.iter().map(|stop| &stop.step).filter(|step| !is_told(steps, step));
        let are_many = SortedSet::from_iter(untold.map(|step| (step.at, &step.text))).len() > MOST_STOPS;

        let mut shown = Vec::new();
        let mut left_out = Vec::new();
        let mut added = 0;
        for stop in stops {
            if is_told(steps, &stop.step) {
                shown.push(stop.downtime);
            } else if are_many && (added == MOST_STOPS || !stop.is_decisive()) {
                left_out.push(stop.downtime);
            } else {
                added += 1;
                insert_before_reactions(steps, stop.step);
                shown.push(stop.downtime);
            }
        }
        for step in self.return_steps(&shown, end) {
            self.insert_return(steps, step);
        }
        if let Some(step) = self.left_out_step(&left_out) {
            insert_before_reactions(steps, step);
        }
    }

    /// The downtimes until `end` that matter to a finding or that `steps` tell already, the most important first.
    fn relevant_stops(
        &self,
        lead: &Scope<'_>,
        scopes: &[&Scope<'_>],
        end: Time,
        steps: &[Candidate],
    ) -> Vec<RelevantStop<'r>> {
        let mut stops = Vec::new();
        for downtime in self.downtimes().into_iter().filter(|downtime| downtime.from <= end) {
            let weight_during = weight_during(&downtime, steps);
            let matters = scopes.iter().any(|scope| {
                let is_in_time = weight_during.is_some() || downtime.overlaps(self.onset(scope), scope.to);
                is_in_time && self.has_part(scope, &downtime)
            });
            // A step is costly to word, and a long run has thousands of stops.
            let may_be_told = steps.iter().any(|step| step.at == downtime.from);
            if !matters && !may_be_told {
                continue;
            }
            let step = self.stop_step(&downtime, lead);
            if matters || is_told(steps, &step) {
                stops.push(RelevantStop { downtime, step, weight_during });
            }
        }
        // What was down at a decisive step comes first, then what has destroyed data, then what is closest to the harm.
        stops.stable_sort_by_key(|stop| {
            Reverse((stop.weight_during.is_some(), stop.step.setting.is_some(), stop.weight_during, stop.downtime.from))
        });
        stops
    }

    /// The steps at which these downtimes end, until `end`. Processes that start or resume together share a step.
    fn return_steps(&self, downtimes: &[Downtime<'_>], end: Time) -> Vec<Candidate> {
        let return_of = |downtime: &Downtime<'_>| Some((downtime.until?, downtime.how == How::Paused));
        let returns = SortedSet::from_iter(downtimes.iter().filter_map(return_of).filter(|(at, _)| *at <= end));
        let mut steps = Vec::new();
        for (at, was_paused) in returns {
            let together = downtimes.iter().filter(|downtime| return_of(downtime) == Some((at, was_paused)));
            let processes = SortedSet::from_iter(together.clone().map(|downtime| downtime.process));
            let rack = self.returning_rack(&Vec::from_iter(together));
            let is_singular = rack.is_some() || processes.len() == 1;
            let who = rack.unwrap_or_else(|| self.process_names(&processes));
            let text = if was_paused {
                format!("the pause of {who} ends")
            } else if is_singular {
                format!("{who} starts again")
            } else {
                format!("{who} start again")
            };
            steps.push(Candidate::essential(at, text));
        }
        steps
    }

    /// The name of the rack that a fault has stopped, if all these downtimes are of that fault, and all its nodes return with them.
    fn returning_rack(&self, together: &[&Downtime<'_>]) -> Option<String> {
        let fault = together.first()?.fault?;
        let are_of_fault = together.iter().all(|downtime| downtime.fault.is_some_and(|own| own.fault == fault.fault));
        let returns = together[0].until;
        let all_return = self.downtimes_of_fault(fault).iter().all(|downtime| downtime.until == returns);
        if are_of_fault && all_return && together[0].is_fault_step {
            self.whole_racks(&fault.nodes, fault)
        } else {
            None
        }
    }

    /// The step that counts the stops for which a finding has no room.
    fn left_out_step(&self, left_out: &[Downtime<'_>]) -> Option<Candidate> {
        let first = left_out.iter().map(|downtime| downtime.from).min()?;
        let last = left_out.iter().map(|downtime| downtime.from).max()?;
        let stops = count(left_out.len() as u64, "more stop");
        let who = self.process_names(&left_out.iter().map(|downtime| downtime.process).collect());
        let until = Step::cut_time(self.seconds(last));
        Some(Candidate::essential(first, format!("not shown: {stops} of {who}, from now until {until:.3} s")))
    }

    /// The time from which a stop can have led to a violation.
    fn onset(&self, scope: &Scope<'_>) -> Time {
        // A violation that is found at the end of the run has no beginning, and damage may show long after its fault.
        let has_no_beginning = scope.from == scope.to;
        let earlier_faults = self
            .faults_in(scope)
            .filter(|fault| has_no_beginning || fault.ended.is_some_and(|ended| ended < scope.from));
        let recovery = if scope.class.is_wait() { AFTERMATH } else { Span::ZERO };
        earlier_faults.map(|fault| fault.began).fold(Time(scope.from.0.saturating_sub(recovery.0)), Time::min)
    }

    /// Whether the process of a downtime can have had a part in a violation. An app has none in a defect or a loss of the brokers.
    fn has_part(&self, scope: &Scope<'_>, downtime: &Downtime<'_>) -> bool {
        if scope.slow_reader.is_some() && downtime.fault.is_none_or(|fault| scope.rules_out(fault)) {
            return false;
        }
        match downtime.process {
            Process::Node(node) => self.node_has_part(scope, node, downtime.from),
            Process::App(_) => {
                let is_about_apps = scope.property() == Property::OwnProperty || scope.property().is_of_program();
                let is_about_brokers = scope.is_wrong_step() || self.loss(scope.violation).is_some();
                is_about_apps || !is_about_brokers
            }
        }
    }

    /// Whether the stop of a node at a time can have had a part in a violation.
    fn node_has_part(&self, scope: &Scope<'_>, node: NodeId, at: Time) -> bool {
        let is_voter = self.plan.cluster.controller_ids().any(|id| id == node.0);
        let halts_elections = is_voter && (self.events.controller(at) == Some(node) || self.lost_quorum(at).is_some());
        if halts_elections {
            return true;
        }
        let Some(id) = scope.partition else { return self.involves(scope, node) };
        if is_voter && !self.is_broker(node) {
            return id == METADATA_LOG;
        }
        // Without transactions, a group needs only the brokers with its partition or with its offsets.
        if self.is_broker(node)
            && !self.has_transactions
            && let Some(offsets) = self.partitions.keys().find(|id| self.stores_offsets_of(**id, scope.group))
        {
            return self.may_have_replica(node, id, at) || self.may_have_replica(node, *offsets, at);
        }
        self.involves(scope, node)
    }

    /// The step with which a downtime begins.
    fn stop_step(&self, downtime: &Downtime<'_>, scope: &Scope<'_>) -> Candidate {
        if let Some(fault) = downtime.fault
            && downtime.is_fault_step
        {
            return self.fault_step(fault, Weight::Essential, scope);
        }
        let who = match downtime.process {
            Process::App(instance) => instance.to_owned(),
            Process::Node(node) => self.with_role_at(&[node], downtime.from, downtime.fault, scope),
        };
        let is_broker = matches!(downtime.process, Process::Node(node) if self.is_broker(node));
        let loses_writes = is_broker && downtime.how == How::Stopped(Stop::PowerLoss);
        let loss = if loses_writes && !scope.class.is_wait() { UNFLUSHED } else { "" };
        let text = format!("{who} {}{}{loss}", stop_verb(downtime), self.place_in_series(downtime));
        Candidate {
            is_fault: true,
            line: downtime.fault.and_then(|fault| self.line(fault)),
            setting: (loses_writes && scope.class == Class::Loss).then_some(Setting::Flush),
            ..Candidate::essential(downtime.from, text)
        }
    }

    /// The words for the series of stops to which a downtime belongs, such as " in restart 2 of 5". Empty for a single stop.
    fn place_in_series(&self, downtime: &Downtime<'_>) -> String {
        let Some(fault) = downtime.fault else { return String::new() };
        match self.action(fault) {
            Action::RollingRestart(_) => " in the rolling restart".to_owned(),
            Action::RestartLoop(restart) => {
                let own_turns = fault.turns.iter().filter(|turn| Process::Node(turn.node) == downtime.process);
                let number = own_turns.filter(|turn| turn.at <= downtime.from).count();
                format!(" in restart {number} of {}", restart.times)
            }
            _ => String::new(),
        }
    }

    /// The names of these processes as a list in a sentence, with the nodes before the apps.
    fn process_names(&self, processes: &SortedSet<Process<'_>>) -> String {
        let mut nodes = Vec::new();
        let mut names = Vec::new();
        for process in processes {
            match *process {
                Process::Node(node) => nodes.push(node),
                Process::App(instance) => names.push(instance.to_owned()),
            }
        }
        if !nodes.is_empty() {
            names.insert(0, self.nodes(&nodes));
        }
        list(names)
    }
}

fn is_told(steps: &[Candidate], stop: &Candidate) -> bool {
    steps.iter().any(|step| step.includes(stop))
}

/// The greatest weight of the reactions among `steps` that happen during a downtime. `None` if there are only minor ones.
fn weight_during(downtime: &Downtime<'_>, steps: &[Candidate]) -> Option<Weight> {
    let reactions = steps.iter().filter(|step| !step.is_fault && downtime.overlaps(step.at, step.at));
    reactions.map(|step| step.weight).filter(|weight| *weight > Weight::Minor).max()
}

fn stop_verb(downtime: &Downtime<'_>) -> &'static str {
    match (downtime.how, downtime.process) {
        (How::Ended, Process::App(_)) => "fails",
        (How::Ended, Process::Node(_)) => "stops",
        (How::Paused, Process::App(_)) => "pauses",
        (How::Paused, Process::Node(_)) => "pauses in place of a stop",
        (How::Stopped(Stop::Clean), _) => "shuts down",
        (How::Stopped(Stop::Kill), _) => "crashes",
        (How::Stopped(Stop::PowerLoss), _) => "loses power",
    }
}
