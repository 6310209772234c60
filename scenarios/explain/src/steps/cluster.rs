//! How brokers and clients reacted to faults, as steps of a finding.

use tribunal_common::{ClientObs, Obs, ObsKind};
use tribunal_contract::{NodeId, SortedSet, Time};
use tribunal_language::{Action, AtMost};
use tribunal_model::Property;
use tribunal_protocol::ErrorCode;

use super::candidate::{Candidate, Weight};
use super::groups::rebalance_step;
use super::leaders::StateChange;
use crate::evidence::Happened;
use crate::evidence::events::{Event, What};
use crate::finished_run::{FinishedRun, just_before};
use crate::observations;
use crate::scope::Scope;
use crate::setting::Setting;

/// A finding shows this many of the events that exceed an `at_most` bound.
const MOST_BEYOND_BOUND: usize = 3;

/// The kinds of client errors that have a step: the code, the setting that decided it, and whether the send failed for good.
type ToldErrors = SortedSet<(i16, Option<Setting>, bool)>;

impl FinishedRun<'_> {
    /// The steps for the events of a scope, from `from` on. Leader epochs matter only to a defect of the brokers.
    pub(super) fn cluster_steps(&self, scope: &Scope<'_>, from: Time, with_epochs: bool) -> Vec<Candidate> {
        let mut steps = Vec::new();
        if scope.property() == Property::AtMost {
            steps.extend(self.plan.expect.at_most.iter().flat_map(|bound| self.steps_beyond_bound(bound, scope)));
        }
        let mut told_errors = ToldErrors::new();
        for event in self.events.all.iter().filter(|event| (from..=scope.to).contains(&event.at)) {
            match &event.what {
                What::Changed(states) => {
                    steps.extend(self.state_steps(StateChange::new(event.at, states), scope, with_epochs));
                }
                What::Observed(Obs::Client(error @ (ClientObs::Retried { .. } | ClientObs::Failed { .. }))) => {
                    steps.extend(self.new_error_step(event, error, scope, &mut told_errors));
                }
                What::Observed(obs) => steps.extend(self.reaction_step(event, obs, scope)),
                What::Process => steps.extend(self.quorum_step(event.at, scope)),
            }
        }
        steps
    }

    /// The steps for a new leader and a new ISR of the scope's partition, or of the one that has the offsets of a waiting group.
    fn state_steps(&self, change: StateChange<'_>, scope: &Scope<'_>, with_epochs: bool) -> Vec<Candidate> {
        let id = change.before.partition;
        let matters = scope.partition == Some(id) || (scope.class.is_wait() && self.stores_offsets_of(id, scope.group));
        if !matters {
            return Vec::new();
        }
        self.leader_step(change, scope, with_epochs).into_iter().chain(self.isr_step(change, scope)).collect()
    }

    /// The first few events that exceed the number that an `at_most` bound allows.
    fn steps_beyond_bound(&self, bound: &AtMost, scope: &Scope<'_>) -> Vec<Candidate> {
        let begins = self.zero + bound.from.unwrap_or_default();
        let is_within = |at: Time| begins <= at && bound.until.is_none_or(|until| at < self.zero + until);
        let counted: Box<dyn Iterator<Item = Candidate>> = if bound.event == Some(ObsKind::LeaderElected) {
            let events = self.events.all.iter().filter(|event| is_within(event.at));
            Box::new(events.filter_map(|event| self.step_if_election(event, scope)))
        } else {
            let observed =
                self.all_observations().filter(|(at, _, obs)| bound.event == Some(obs.kind()) && is_within(*at));
            Box::new(observed.filter_map(|(at, node, obs)| self.observation_step(at, node, obs, Weight::Essential)))
        };
        let beyond = counted.skip(bound.count as usize).take(MOST_BEYOND_BOUND);
        beyond.map(|step| Candidate { weight: Weight::Essential, ..step }).collect()
    }

    fn step_if_election(&self, event: &Event, scope: &Scope<'_>) -> Option<Candidate> {
        let What::Changed(states) = &event.what else { return None };
        let change = StateChange::new(event.at, states);
        if change.after.leader < 0 { None } else { self.leader_step(change, scope, false) }
    }

    /// Every observation if the run was recorded, and else the few that every run keeps.
    fn all_observations(&self) -> Box<dyn Iterator<Item = (Time, NodeId, &Obs)> + '_> {
        if self.record.is_empty() {
            Box::new(self.events.observations())
        } else {
            Box::new(self.record.iter().map(|(at, node, obs)| (*at, *node, obs)))
        }
    }

    fn observation_step(&self, at: Time, node: NodeId, obs: &Obs, weight: Weight) -> Option<Candidate> {
        let does = observations::told(obs, self.names)?.text;
        Some(Candidate::new(at, weight, format!("{} {does}", self.names.of_node(node))))
    }

    /// The step for a client's error, unless `told` has one of its kind already. The first error of a scope is essential.
    fn new_error_step(
        &self,
        event: &Event,
        obs: &ClientObs,
        scope: &Scope<'_>,
        told: &mut ToldErrors,
    ) -> Option<Candidate> {
        let errors_matter = scope.class.is_wait_or_stop() || scope.property() == Property::Duplicate;
        if !errors_matter || event.at < scope.from {
            return None;
        }
        let (step, code, is_final) = match *obs {
            ClientObs::Retried { partition, error } if Some(partition) == scope.partition => {
                (self.retry_step(event, ErrorCode::from_code(error), scope), error, false)
            }
            ClientObs::Failed { error, .. } if self.involves(scope, event.node) => {
                (self.failed_send_step(event, error), error, true)
            }
            _ => return None,
        };
        let is_new_kind = told.insert((code, step.setting, is_final));
        let weight = if told.len() == 1 { Weight::Essential } else { Weight::Useful };
        is_new_kind.then_some(Candidate { weight, ..step })
    }

    /// The step at which a producer retries a batch, with its request timeout if that has expired.
    fn retry_step(&self, &Event { at, node, .. }: &Event, error: ErrorCode, scope: &Scope<'_>) -> Candidate {
        let who = self.names.of_node(node);
        // Without a response there is no error code.
        let has_no_response = error == ErrorCode::None;
        let got = if has_no_response { "no response" } else { error.name() };
        if let Some(producer) = self.producer(node) {
            let has_waited_out =
                has_no_response && scope.class.is_wait() && at >= scope.from + producer.request_timeout;
            if error == ErrorCode::RequestTimedOut || has_waited_out {
                let timeout = Setting::RequestTimeout.millis(producer.request_timeout);
                let text = format!("{who} gets {got} ({timeout}), and retries");
                return Candidate::useful(at, text).decided_by(Setting::RequestTimeout);
            }
            // A library's retry is seen when it is sent, which is after its back-off.
            if producer.client.is_some() {
                return Candidate::useful(at, format!("{who} retries after {got}"));
            }
        }
        Candidate::useful(at, format!("{who} gets {got}, and retries"))
    }

    /// The step at which a producer gives up a send, with the reason if the send timed out before it entered a batch.
    fn failed_send_step(&self, &Event { at, node, .. }: &Event, error: i16) -> Candidate {
        let fails = format!("{} fails sends with {}", self.names.of_node(node), self.errors.name("send", error));
        if error == ErrorCode::RequestTimedOut.code()
            && let Some(blocked) = self.blocked_until_timeout(node, at)
            && let Some(why) = self.block_reason(node, blocked)
        {
            let step = Candidate::useful(at, format!("{fails}: {why}"));
            return if blocked.lacked_memory { step.decided_by(Setting::BufferMemory) } else { step };
        }
        Candidate::useful(at, fails)
    }

    /// The step for an observation of a broker or a group, if it concerns the scope.
    fn reaction_step(&self, &Event { at, node, .. }: &Event, obs: &Obs, scope: &Scope<'_>) -> Option<Candidate> {
        let is_wait = scope.class.is_wait();
        let is_own_group = |name: &str| scope.group.is_some_and(|group| group.group == name);
        let is_damaged_log = |log| scope.partition == Some(log) && !is_wait;
        let step = |weight| self.observation_step(at, node, obs, weight);
        match obs {
            Obs::BrokerFenced { broker, .. } => self.fencing_step(at, *broker, scope),
            Obs::RebalanceStarted { group, .. } | Obs::GenerationStarted { group, .. } if is_own_group(group) => {
                if is_wait {
                    Some(rebalance_step(at, group, obs))
                } else {
                    step(Weight::Minor)
                }
            }
            Obs::OffsetsExpired { group, .. } | Obs::Client(ClientObs::PartitionsLost { group, .. })
                if is_own_group(group) =>
            {
                step(Weight::Useful)
            }
            Obs::Client(ClientObs::Reset { partition: log, .. }) | Obs::Truncated { log, .. }
                if is_damaged_log(*log) =>
            {
                step(Weight::Useful)
            }
            Obs::RecordsLost { log, from, .. } if is_damaged_log(*log) => self.lost_tail_step(at, node, *from),
            Obs::LogDirOffline { .. } | Obs::StartRefused { .. } if self.involves(scope, node) => step(Weight::Useful),
            Obs::ControllerActive { .. } if scope.class.is_wait_or_stop() => step(Weight::Minor),
            Obs::CoordinatorLoaded { .. } if scope.group.is_some() => step(Weight::Minor),
            _ => None,
        }
    }

    /// The step at which a broker finds that its log has lost its end, unless a truncation at that moment tells it.
    fn lost_tail_step(&self, at: Time, node: NodeId, from_offset: i64) -> Option<Candidate> {
        let mut observations = self.events.observations();
        if observations.any(|(seen, by, obs)| seen == at && by == node && matches!(obs, Obs::Truncated { .. })) {
            return None;
        }
        let who = self.names.of_node(node);
        Some(Candidate::useful(at, format!("{who} finds that its log lacks the records from offset {from_offset} on")))
    }

    /// The step at which a broker's session expires, if a waiting partition had that broker in its ISR.
    fn fencing_step(&self, at: Time, broker: i32, scope: &Scope<'_>) -> Option<Candidate> {
        let state = self.state(scope.partition?, scope.from)?;
        let was_awaited = scope.class.is_wait() && state.isr.contains(&broker);
        if !was_awaited || self.has_asked_to_be_fenced(broker, at) {
            return None;
        }
        let who = self.names.of_broker(broker);
        let timeout = Setting::BrokerSession.millis(self.plan.cluster.session_timeout);
        let text = format!("the controller fences {who}, whose session has expired ({timeout})");
        // The metadata log has the fencing after the changes that it causes.
        Some(Candidate::useful(just_before(at), text).decided_by(Setting::BrokerSession))
    }

    /// Whether a broker that is fenced at this time has made a controlled shutdown since its last fault.
    fn has_asked_to_be_fenced(&self, id: i32, at: Time) -> bool {
        let hits_it = |fault: &&Happened| fault.began <= at && fault.nodes.contains(&NodeId(id as u32));
        let Some(fault) = self.faults.iter().rfind(hits_it) else { return false };
        let is_sudden = matches!(self.action(fault), Action::Crash(_) | Action::Partition(_) | Action::Pause(_));
        // Real brokers may not show their controlled shutdown, so the kind of fault decides.
        if !self.has_truth && !is_sudden {
            return true;
        }
        let mut since_fault = self.events.observations().filter(|(seen, ..)| (fault.began..=at).contains(seen));
        since_fault.any(|(.., obs)| matches!(*obs, Obs::ControlledShutdown { broker, .. } if broker == id))
    }
}
