//! Finds what led to a violation in a recorded run.

mod evidence;
mod lost_files;
mod refusals;

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{NodeId, Time};
use tribunal_explain::evidence::{LOST_FILE, REFUSED};
use tribunal_explain::observations;
use tribunal_model::{CauseStep, Entity, Names, Property};
use tribunal_reports::ObservationRecord;
use tribunal_reports::causal::{ChainStep, Question, Story};
use tribunal_sim::trace::{Trace, TraceKind};

use super::records::seconds;
use crate::trial::Violation;

pub(crate) use self::lost_files::{LostFiles, listing};
pub(crate) use self::refusals::Refusals;

/// Their violations name a group or a producer, but the elections and faults before them say more than its life does.
const WITH_CAUSAL_CHAIN: [tribunal_model::Property; 5] = {
    use tribunal_model::Property::*;
    [CommittedOffsetsKept, HangingTransaction, LateCommitsRefused, OneOwnerPerGeneration, TransactionEpochs]
};

/// The kind of a step that only its violation makes worth telling.
const EVIDENCE: &str = "evidence";

/// The trace and the observations of a recorded run. Empty for a run that was not recorded.
pub(crate) struct Observations<'r> {
    trace: Option<&'r Trace>,
    /// The event number of each observation, including those without a record.
    events: Vec<u64>,
    record: &'r [(Time, NodeId, Obs)],
    names: &'r Names,
    zero: Time,
    /// What neither the trace nor an observation shows. `None` for a recording of observations alone.
    unobserved: Option<(&'r LostFiles, &'r Refusals)>,
}

impl<'r> Observations<'r> {
    /// The last events of a group or a transactional id before a violation. Of each run of like events, the last one stands for all.
    fn life_of(&self, entity: &Entity, violation: &tribunal_model::Violation) -> Vec<ChainStep> {
        const STEPS: usize = 7;
        let is_about_offsets = matches!(violation.property, Property::CommittedOffsetsKept | Property::OffsetsSpec);
        let is_own = |node: NodeId, obs: &Obs| match (entity, obs) {
            (_, Obs::OffsetCommitted { .. }) if !is_about_offsets => false,
            (Entity::Transaction(own), Obs::TransactionMoved { id, .. }) => own == id,
            (
                Entity::Group(own),
                Obs::GenerationStarted { group, .. }
                | Obs::RebalanceStarted { group, .. }
                | Obs::OffsetCommitted { group, .. }
                | Obs::OffsetsExpired { group, .. }
                | Obs::Client(ClientObs::PartitionsLost { group, .. }),
            ) => own == group,
            (Entity::Group(_), Obs::CoordinatorLoaded { groups: 1.., .. }) => {
                violation.node.is_none_or(|own| own == node)
            }
            _ => false,
        };
        let mut own: Vec<_> = self
            .events
            .iter()
            .zip(self.record)
            .rev()
            .filter(|(_, (at, node, obs))| *at <= violation.at && is_own(*node, obs))
            .collect();
        own.dedup_by_key(|(_, (.., obs))| obs.kind());
        own.into_iter()
            .take(STEPS)
            .rev()
            .filter_map(|(event, (at, node, obs))| {
                Some(self.step(
                    *event,
                    EVIDENCE,
                    &CauseStep { at: *at, node: *node, text: observations::told(obs, self.names)?.text },
                ))
            })
            .collect()
    }

    /// Lets explanations also name lost files and refused requests.
    pub(crate) fn with_unobserved(self, lost_files: &'r LostFiles, refusals: &'r Refusals) -> Observations<'r> {
        Observations { unobserved: Some((lost_files, refusals)), ..self }
    }

    /// The observations of a recorded trace.
    pub(crate) fn of(
        trace: Option<&'r Trace>,
        record: &'r [(Time, NodeId, Obs)],
        names: &'r Names,
        zero: Time,
    ) -> Observations<'r> {
        let observed = trace.iter().flat_map(|trace| &trace.events);
        let observed = observed.filter(|event| matches!(event.kind, TraceKind::Observed { .. }));
        let events: Vec<u64> = observed.map(|event| event.seq).collect();
        Observations { trace, events, record, names, zero, unobserved: None }
    }

    /// The lines of `observations.jsonl`.
    pub(crate) fn records(&self) -> impl Iterator<Item = ObservationRecord> {
        let (names, zero) = (self.names, self.zero);
        self.events.iter().zip(self.record).filter_map(move |(&event, (at, node, obs))| {
            let told = observations::told(obs, names)?;
            Some(ObservationRecord {
                event,
                time_s: (at.0 as f64 - zero.0 as f64) / 1e9,
                node: node.0,
                name: names.of_node(*node),
                observation: obs.name().to_owned(),
                partition: told.partition.map(|id| names.of_partition(id)),
                epoch: told.epoch,
                offset: told.offset,
                text: told.text,
            })
        })
    }

    /// Adds to each violation its event, its causal chain and its signature. `seen_at` has the number of the
    /// observation that showed each of the first violations.
    pub(crate) fn explain(&self, violations: &[tribunal_model::Violation], seen_at: &[u64], told: &mut [Violation]) {
        let Some(trace) = self.trace.filter(|_| !violations.is_empty()) else { return };
        let records: Vec<_> = self.records().collect();
        let started = trace.events.iter().filter(|event| matches!(event.kind, TraceKind::Started { .. }));
        let nodes = started.map(|event| event.node.0.min(u16::MAX.into())).max().unwrap_or(0);
        let names = (0..=nodes).map(|id| self.names.of_node(NodeId(id))).collect();
        let story = Story::new(trace, &records, self.zero.0).with_names(names);
        for (n, (violation, told)) in violations.iter().zip(told).enumerate() {
            let event = seen_at.get(n).and_then(|&nth| self.events.get(nth as usize)).copied();
            if let Some(entity) = violation
                .subjects
                .first()
                .and_then(|subject| subject.entity.as_ref())
                .filter(|_| violation.partition.is_none() && !WITH_CAUSAL_CHAIN.contains(&violation.property))
            {
                (told.event, told.chain) = (event, self.life_of(entity, violation));
                // No elections tell these failures apart, so the first words of what the broker did must.
                let words = |step: &CauseStep| {
                    Vec::from_iter(
                        step.text
                            .split([' ', ','])
                            .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
                            .take(4),
                    )
                    .join(" ")
                };
                told.signature.tuple.extend(violation.cause.last().filter(|_| violation.node.is_some()).map(words));
                self.add_refusals_and_losses(&story, violation, violation.at, told);
                continue;
            }
            let partition = violation.partition.map(|id| self.names.of_partition(id));
            let cause = |step: &CauseStep, kind| self.cause(&story, step, kind);
            let anchor = violation.cause.first().and_then(|step| cause(step, "anchor"));
            // A cause that is the violation itself does not start a chain.
            let at = |step: &ChainStep| event.is_none_or(|event| step.event < event) && violation.cause.len() > 1;
            let anchor = anchor.filter(at);
            // A violation found at the end of the run has no event, so its last cause ends the chain.
            let last = violation.cause.last().filter(|_| event.is_none());
            let node = violation.node.or(last.map(|step| step.node));
            let until = last.map_or(violation.at, |step| step.at);
            let evidence = match event {
                Some(_) => self.evidence(violation, seen_at[n] as usize),
                None => violation
                    .cause
                    .iter()
                    .skip(usize::from(anchor.is_some()))
                    .filter_map(|step| cause(step, EVIDENCE))
                    .collect(),
            };
            let question = Question {
                event,
                partition: partition.as_deref(),
                node: node.map(|node| node.0),
                anchor,
                evidence,
                until_s: seconds(until, self.zero),
            };
            told.event = event;
            told.chain = story.chain(&question);
            self.name_fetches(&story, violation.property, &mut told.chain);
            told.signature.tuple = story.tuple(&question);
            // A cause may be only the beginning of a wait, or the acknowledgement of what is lost later.
            let until = if violation.cause.len() > 1 { until } else { violation.at };
            self.add_refusals_and_losses(&story, violation, until, told);
        }
    }

    /// Adds the refused requests and lost files that happen before a violation. One without an event is about something that did
    /// not happen, such as a fetch, so no message connects it with its causes, and only time bounds them.
    fn add_refusals_and_losses(
        &self,
        story: &Story<'_>,
        violation: &tribunal_model::Violation,
        until: Time,
        told: &mut Violation,
    ) {
        let Some((lost_files, refusals)) = self.unobserved else { return };
        let known = told.event.map(|event| story.last_causes(event));
        // A replica can violate an invariant by what it lacks, before any node has heard from it.
        let files = lost_files.behind(violation, until, self.names);
        let is_before =
            |at: Time, node| at <= until && known.as_ref().is_none_or(|known| known.get(&node) >= Some(&at));
        let refusals = refusals.behind(violation, is_before, self.names);
        if files.is_empty() && refusals.is_empty() {
            return;
        }
        if told.chain.is_empty() {
            // Readers show the check's own causes only in place of an empty chain.
            told.chain.extend(violation.cause.iter().filter_map(|step| self.cause(story, step, EVIDENCE)));
        }
        let all = files.iter().map(|step| (step, LOST_FILE)).chain(refusals.iter().map(|step| (step, REFUSED)));
        story.insert(
            &mut told.chain,
            all.filter_map(|(step, kind)| Some(self.step(story.step_at(step.at, step.node)?, kind, step))),
        );
    }

    fn cause(&self, story: &Story<'_>, step: &CauseStep, kind: &str) -> Option<ChainStep> {
        Some(self.step(story.event_at(step.at.0, step.node)?, kind, step))
    }

    /// Adds the fetch that was counted to each growth of an ISR, and to a wrong high watermark. It may be a stale one.
    fn name_fetches(&self, story: &Story<'_>, property: Property, chain: &mut [ChainStep]) {
        for step in chain.iter_mut().filter(|step| {
            step.kind == "isr-expanded" || step.kind == "act" && property == Property::ValidHighWatermark
        }) {
            if let Some(("Fetch", sender, sent_s)) = story.request_behind(step.event) {
                step.text += &format!(" on a fetch that {} sent at {sent_s:.3} s", self.names.of_node(sender));
            }
        }
    }

    /// The observation at `act` with those that it contradicts. Empty if none of those is known.
    fn evidence(&self, violation: &tribunal_model::Violation, act: usize) -> Vec<ChainStep> {
        let mut places = evidence::against(violation, self.record, act);
        places.extend((!places.is_empty()).then_some(act));
        let step = |place: usize| {
            let (at, node, obs) = &self.record[place];
            let text = match obs {
                Obs::Client(ClientObs::Polled { offset, .. }) => format!("reads offset {offset}"),
                other => observations::told(other, self.names)?.text,
            };
            Some(self.step(*self.events.get(place)?, EVIDENCE, &CauseStep { at: *at, node: *node, text }))
        };
        places.into_iter().filter_map(step).collect()
    }

    fn step(&self, event: u64, kind: &str, cause: &CauseStep) -> ChainStep {
        let (time_s, node) = ((cause.at.0 as f64 - self.zero.0 as f64) / 1e9, self.names.of_node(cause.node));
        ChainStep { event, time_s, node, kind: kind.to_owned(), text: cause.text.clone(), follows: false }
    }
}
