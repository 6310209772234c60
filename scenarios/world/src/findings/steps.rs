//! Chooses the steps of a finding.

use tribunal_contract::{SortedSet, StableSort, Time};
use tribunal_language::Acks;
use tribunal_model::{CauseStep, PropertyKind};
use tribunal_reports::Step;

use super::harm::Class;
use super::remedy::Setting;
use super::{Facts, Scoped};
use crate::recording::explain::{LOST_FILE, REFUSED};
use crate::recording::records::seconds;

/// A finding has no more steps than this, unless all are essential. Stops, starts, refused requests and lost files come in addition.
const MOST_STEPS: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    Minor,
    Useful,
    Essential,
}

/// A step that may be chosen.
pub(super) struct Candidate {
    pub(super) at: Time,
    pub(super) weight: Weight,
    pub(super) text: String,
    /// Whether it is a fault, and no reaction to one.
    pub(super) is_fault: bool,
    pub(super) line: Option<u32>,
    pub(super) setting: Option<Setting>,
    /// Other settings that have decided it.
    pub(super) further_settings: Vec<Setting>,
}

impl Candidate {
    pub(super) fn new(at: Time, weight: Weight, text: String) -> Candidate {
        Candidate { at, weight, text, is_fault: false, line: None, setting: None, further_settings: Vec::new() }
    }

    pub(super) fn decided_by(self, setting: Setting) -> Candidate {
        Candidate { setting: Some(setting), weight: self.weight.max(Weight::Useful), ..self }
    }
}

/// Inserts a step after the faults of its time, and before what follows from them.
pub(super) fn insert_before_reactions(steps: &mut Vec<Candidate>, step: Candidate) {
    let place = steps.iter().rposition(|known| known.at < step.at || known.at == step.at && known.is_fault);
    steps.insert(place.map_or(0, |place| place + 1), step);
}

/// Removes steps of this weight while there are too many. The oldest go first, and of those the ones that name no setting.
fn shorten(steps: &mut Vec<Candidate>, weight: Weight) {
    for has_setting in [false, true] {
        let surplus = steps.len().saturating_sub(MOST_STEPS);
        steps
            .extract_if(.., |step| step.weight == weight && step.setting.is_some() == has_setting)
            .take(surplus)
            .for_each(drop);
    }
}

impl Facts<'_> {
    /// The steps to a harm and to the first wrong step of the brokers, and the settings that decided them.
    pub(super) fn steps(&self, lead: &Scoped<'_>, first_wrong: Option<&Scoped<'_>>) -> (Vec<Step>, Vec<String>) {
        // Some harms are only counted at the end of the run, and have no time of their own.
        let has_time = |one: &&Scoped<'_>| {
            first_wrong.is_none()
                || one.class == Class::Loss
                || !one.found.cause.is_empty() && one.told.property.kind() != PropertyKind::Liveness
                || one.told.event.is_some()
        };
        let scopes = || [lead].into_iter().filter(has_time).chain(first_wrong);
        let faults: SortedSet<usize> = scopes().flat_map(|one| one.faults.iter().copied()).collect();
        let end = scopes().map(|one| one.to).max().unwrap_or(lead.to);
        let mut all = Vec::new();
        for place in faults {
            let is_close = scopes().any(|one| one.faults.iter().take(2).any(|own| *own == place));
            self.fault_steps(
                &self.faults[place],
                if is_close { Weight::Essential } else { Weight::Useful },
                lead,
                end,
                &mut all,
            );
        }
        for one in scopes() {
            let first_fault = one.faults.iter().map(|place| self.faults[*place].began).min();
            self.cluster_steps(
                one,
                first_fault.map_or(one.from, |began| began.min(one.from)),
                first_wrong.is_some(),
                &mut all,
            );
            all.extend(self.stall_causes(one));
            match one.class {
                Class::Loss => all.extend(self.first_lost(one)),
                Class::WriteWait | Class::ReadWait => all.extend(self.wait(one)),
                _ => all.extend(self.chain(one).into_iter().chain(self.log_steps(one))),
            }
        }
        for step in all.iter_mut().filter(|step| first_wrong.is_some_and(|wrong| wrong.found.at == step.at)) {
            step.weight = Weight::Essential;
        }
        all.stable_sort_by_key(|step| step.at);
        let mut chosen: Vec<Candidate> = Vec::new();
        for step in all {
            match chosen
                .iter_mut()
                .rev()
                .take_while(|known| known.at == step.at)
                .find(|known| known.text.starts_with(&step.text))
            {
                Some(known) => known.weight = known.weight.max(step.weight),
                None => chosen.push(step),
            }
        }
        let mut settings: SortedSet<Setting> =
            chosen.iter().flat_map(|step| step.setting.iter().chain(&step.further_settings)).copied().collect();
        // A group that rebalances again and again would fill the steps.
        let mut kinds = SortedSet::new();
        chosen.retain(|step| {
            step.weight > Weight::Minor
                || first_wrong.is_some()
                || kinds.insert(step.text.replace(char::is_numeric, ""))
                || lead.group.is_none()
        });
        [Weight::Minor, Weight::Useful].into_iter().for_each(|weight| shorten(&mut chosen, weight));
        self.add_downtimes(lead, &Vec::from_iter(scopes()), end, &mut chosen);
        settings.extend(chosen.iter().filter_map(|step| step.setting));
        shorten(&mut chosen, Weight::Minor);
        for step in scopes().flat_map(|one| self.refusals_and_losses(one)).filter(|step| step.at <= end) {
            // A producer's retry is told with its error already.
            let is_told = |(gets, _)| chosen.iter().any(|known| known.at == step.at && known.text.starts_with(gets));
            if step.text.split_once(" from ").is_some_and(is_told) {
                continue;
            }
            chosen.retain(|known| known.at != step.at || !step.text.starts_with(&known.text));
            // A request fault comes before the error that it injects, and a reaction after it.
            insert_before_reactions(&mut chosen, step);
        }
        let step = |step: Candidate| {
            Step::new(Step::cut_time(seconds(step.at, self.zero)), self.spelled(&step.text), step.line)
        };
        (chosen.into_iter().map(step).collect(), settings.iter().map(|setting| setting.name().to_owned()).collect())
    }

    /// A missed objective has its clients' errors already, and no refusal explains a loss that the settings allow.
    fn refusals_and_losses(&self, one: &Scoped<'_>) -> Vec<Candidate> {
        let is_allowed = one.class == Class::Loss && self.first_lost(one).is_some_and(|step| step.setting.is_some());
        let steps = one.told.chain.iter().filter(|_| self.missed(one.found).is_none());
        let steps = steps.filter(|step| step.kind == LOST_FILE || step.kind == REFUSED && !is_allowed);
        steps.map(|step| Candidate::new(self.time(step.time_s), Weight::Essential, step.sentence())).collect()
    }

    fn cause(&self, step: &CauseStep, weight: Weight) -> Candidate {
        Candidate::new(step.at, weight, format!("{} {}", self.names.of_node(step.node), step.text))
    }

    /// What the check and the trace know beyond faults and elections.
    fn chain(&self, one: &Scoped<'_>) -> Vec<Candidate> {
        if one.told.chain.is_empty() {
            return one.found.cause.iter().map(|step| self.cause(step, Weight::Useful)).collect();
        }
        let steps = one.told.chain.iter().filter_map(|step| {
            let at = self.time(step.time_s);
            let weight = match &*step.kind {
                // The change of leader or ISR has a step of its own.
                _ if one.told.event == Some(step.event)
                    && one.partition.is_some_and(|id| self.events.changes(id).any(|(own, _)| own == at)) =>
                {
                    return None;
                }
                _ if at < one.from => return None,
                // These are the last events of a group or transactional id, whatever their part in it.
                "evidence" if one.partition.is_none() && !one.found.subjects.is_empty() => Weight::Useful,
                "act" | "anchor" | "evidence" => Weight::Essential,
                _ if one.told.event == Some(step.event) => Weight::Essential,
                "isr-expanded" | "quorum-elected" | "snapshot" | "voted" => Weight::Minor,
                _ => return None,
            };
            Some(Candidate::new(at, weight, step.sentence()))
        });
        let act = one.found.cause.last().filter(|_| one.is_specification());
        steps.chain(act.map(|act| self.cause(act, Weight::Essential))).collect()
    }

    /// The acknowledgement of the first lost record, and what made it unsafe.
    fn first_lost(&self, one: &Scoped<'_>) -> Option<Candidate> {
        let (id, lost) = self.loss(one.found)?;
        let (at, offset) = (lost.acknowledged[0], lost.offsets[0]);
        if self.libraries.unstored.contains(&id) {
            let text = format!(
                "the library of {} reports a record as delivered that no broker has stored",
                self.names.of_node(lost.producer)
            );
            return Some(Candidate::new(at, Weight::Essential, text));
        }
        let state = self.state(id, at)?;
        let acknowledged =
            format!("offset {offset} of {} is acknowledged to {}", self.place(id), self.names.of_node(lost.producer));
        let step = |why: &str| Candidate::new(at, Weight::Essential, format!("{acknowledged}{why}"));
        Some(match self.producer(lost.producer).map(|producer| producer.acks) {
            _ if state.replicas.len() == 1 => {
                step(" by the only replica (replication.factor=1)").decided_by(Setting::Replication)
            }
            Some(Acks::Leader) => step(" without waiting for followers, because of acks=1").decided_by(Setting::Acks),
            Some(_) if state.isr.len() == 1 && self.min_insync(id, at) == Some(1) => {
                step(" by the only in-sync replica, because of min.insync.replicas=1").decided_by(Setting::MinInsync)
            }
            Some(_) => step(" with acks=all"),
            None => step(""),
        })
    }
}
