//! Chooses the steps of a finding. The other files of this folder propose candidates, each with a weight.
//!
//! | Steps about | File |
//! |---|---|
//! | faults, and the roles of their targets | `faults.rs`, `roles.rs` |
//! | stops, pauses and starts of processes | `downtimes.rs`, `stops.rs` |
//! | elections and the ISR | `leaders.rs` |
//! | other reactions of brokers and clients | `cluster.rs` |
//! | the causal chain, and the first lost record | `chain.rs` |
//! | single records in the replicas' logs | `logs.rs` |
//! | a wait, and the phases of a slow send | `waits.rs`, `producers.rs`, `send_phases.rs`, `attempts.rs`, `layers.rs` |
//! | open transactions, slow polls and saturated links | `stalls.rs` |
//! | rebalances, and the members that a coordinator removes | `groups.rs` |
//! | a reader that is slower than its producers | `slow_reader.rs` |
//! | the order within one instant | `order.rs` |

mod attempts;
mod candidate;
mod chain;
mod cluster;
mod downtimes;
mod faults;
mod groups;
mod layers;
mod leaders;
mod logs;
mod order;
mod producers;
mod roles;
mod send_phases;
mod slow_reader;
mod stalls;
mod stops;
mod waits;

use tribunal_contract::{SortedSet, StableSort, Time};
use tribunal_model::PropertyKind;
use tribunal_reports::Step;

use self::candidate::{Candidate, Weight, insert_before_reactions};
pub(crate) use self::layers::{length, overlap};
pub use self::logs::is_told_from_record;
pub use self::stalls::saturation_note;
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};
use crate::setting::Setting;

/// A finding has no more steps than this, unless all are essential. Stops, starts, refused requests and lost files come in addition.
const MOST_STEPS: usize = 10;

impl FinishedRun<'_> {
    /// The steps that led to a harm and to the first wrong step of the brokers, and the names of the settings that decided them.
    /// `repeats` are violations of the same property in other partitions, which get one step each.
    pub(crate) fn steps(
        &self,
        lead: &Scope<'_>,
        first_wrong: Option<&Scope<'_>>,
        repeats: &[&Scope<'_>],
    ) -> (Vec<Step>, Vec<String>) {
        let scopes = scopes_to_tell(lead, first_wrong);
        let end = scopes.iter().map(|scope| scope.to).max().unwrap_or(lead.to);

        let mut candidates = self.fault_candidates(lead, &scopes, end);
        for scope in &scopes {
            candidates.extend(self.reaction_candidates(scope, first_wrong.is_some()));
        }
        if let Some(first_wrong) = first_wrong {
            make_essential_at(&mut candidates, first_wrong.violation.at);
        }
        let mut steps = merge_repeats(candidates);
        // A setting has decided a step even if that step is left out below.
        let mut settings = deciding_settings(&steps);

        if first_wrong.is_none() && lead.group.is_some() {
            drop_recurring_minor_steps(&mut steps);
        }
        shorten(&mut steps, Weight::Minor);
        shorten(&mut steps, Weight::Useful);
        self.add_downtimes(lead, &scopes, end, &mut steps);
        settings.extend(steps.iter().filter_map(|step| step.setting));
        shorten(&mut steps, Weight::Minor);
        self.add_refusals_and_lost_files(&scopes, end, &mut steps);
        steps.extend(repeats.iter().filter_map(|scope| self.repeat_step(scope)));

        let steps = self.in_order(steps).iter().map(|(at, step)| self.stored_step(*at, step)).collect();
        (steps, settings.iter().map(|setting| setting.name().to_owned()).collect())
    }

    /// The steps for the faults of these scopes, until `end`. The two closest faults of each scope are essential.
    fn fault_candidates(&self, lead: &Scope<'_>, scopes: &[&Scope<'_>], end: Time) -> Vec<Candidate> {
        let faults = SortedSet::from_iter(scopes.iter().flat_map(|scope| scope.faults.iter().copied()));
        let mut steps = Vec::new();
        for index in faults {
            let is_close = scopes.iter().any(|scope| scope.faults.iter().take(2).any(|close| *close == index));
            let weight = if is_close { Weight::Essential } else { Weight::Useful };
            steps.extend(self.fault_steps(&self.faults[index], weight, lead, end));
        }
        steps
    }

    /// The steps for what brokers and clients did in a scope, from its first fault on. `with_epochs` adds leader epochs to elections.
    fn reaction_candidates(&self, scope: &Scope<'_>, with_epochs: bool) -> Vec<Candidate> {
        let from = self.faults_in(scope).map(|fault| fault.began).fold(scope.from, Time::min);
        // A member is removed before the rebalance of the same instant begins.
        let mut steps = self.removal_steps(scope, from);
        steps.extend(self.cluster_steps(scope, from, with_epochs));
        if let Some(slow) = &scope.slow_reader {
            return self.slow_reader_steps(scope, slow, steps);
        }
        steps.extend(self.stall_causes(scope));
        match scope.class {
            Class::Loss => steps.extend(self.first_lost(scope)),
            Class::WriteWait | Class::ReadWait => steps.extend(self.wait_steps(scope)),
            Class::WrongResult | Class::Stop | Class::Risk => {
                steps.extend(self.chain_steps(scope));
                steps.extend(self.log_steps(scope));
            }
        }
        steps
    }

    /// Adds the refused requests and lost files of the causal chains until `end`. Each replaces the steps that it includes.
    fn add_refusals_and_lost_files(&self, scopes: &[&Scope<'_>], end: Time, steps: &mut Vec<Candidate>) {
        let without_known_cause = scopes.iter().filter(|scope| scope.slow_reader.is_none());
        let additions = without_known_cause.flat_map(|scope| self.refusals_and_lost_files(scope));
        for addition in additions.filter(|addition| addition.at <= end) {
            // A refusal reads "CLIENT gets ERROR from BROKER". A producer's retry may begin with the same words already.
            let is_told = addition.text.split_once(" from ").is_some_and(|(client_gets_error, _)| {
                steps.iter().any(|known| known.at == addition.at && known.text.starts_with(client_gets_error))
            });
            if is_told {
                continue;
            }
            steps.retain(|known| !addition.includes(known));
            // A request fault comes before the error that it injects, and a reaction after it.
            insert_before_reactions(steps, addition);
        }
    }

    fn stored_step(&self, at: Time, step: &Candidate) -> Step {
        Step::exact(self.seconds(at), self.spelled(&step.text), step.line)
    }
}

/// The violations whose scopes a finding tells: the leading one, and the brokers' first wrong step if there is one. Some harms are
/// only counted at the end of the run and have no time of their own, so the wrong step alone stands for them.
fn scopes_to_tell<'s, 'r>(lead: &'s Scope<'r>, first_wrong: Option<&'s Scope<'r>>) -> Vec<&'s Scope<'r>> {
    let Some(first_wrong) = first_wrong else { return vec![lead] };
    let has_time = |scope: &Scope<'_>| {
        let has_timed_cause = !scope.violation.cause.is_empty() && scope.property().kind() != PropertyKind::Liveness;
        scope.class == Class::Loss || has_timed_cause || scope.event.is_some()
    };
    if has_time(lead) { vec![lead, first_wrong] } else { vec![first_wrong] }
}

fn make_essential_at(steps: &mut [Candidate], at: Time) {
    for step in steps.iter_mut().filter(|step| step.at == at) {
        step.weight = Weight::Essential;
    }
}

/// Sorts steps by time, and drops each that an earlier one includes. The earlier one gets the greater of their weights.
fn merge_repeats(mut steps: Vec<Candidate>) -> Vec<Candidate> {
    steps.stable_sort_by_key(|step| step.at);
    let mut merged: Vec<Candidate> = Vec::new();
    for step in steps {
        let mut simultaneous = merged.iter_mut().rev().take_while(|known| known.at == step.at);
        match simultaneous.find(|known| known.includes(&step)) {
            Some(known) => known.weight = known.weight.max(step.weight),
            None => merged.push(step),
        }
    }
    merged
}

fn deciding_settings(steps: &[Candidate]) -> SortedSet<Setting> {
    steps.iter().flat_map(|step| step.setting.iter().chain(&step.further_settings)).copied().collect()
}

/// Of the minor steps that differ only in numbers, keeps the first. A group that rebalances again and again would fill the steps.
fn drop_recurring_minor_steps(steps: &mut Vec<Candidate>) {
    let mut seen = SortedSet::new();
    steps.retain(|step| step.weight > Weight::Minor || seen.insert(step.text.replace(char::is_numeric, "")));
}

/// Removes steps of this weight while there are too many. Those that name no setting go first, and of those the oldest.
fn shorten(steps: &mut Vec<Candidate>, weight: Weight) {
    for has_setting in [false, true] {
        let surplus = steps.len().saturating_sub(MOST_STEPS);
        let removable = steps.extract_if(.., |step| step.weight == weight && step.setting.is_some() == has_setting);
        removable.take(surplus).for_each(drop);
    }
}
