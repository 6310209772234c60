//! Gives violations their causal chains and their signatures.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_explain::evidence::{LOST_FILE, REFUSED};
use tribunal_explain::{MOST_TRACED, observations};
use tribunal_model::{CauseStep, Entity, Property, Violation};
use tribunal_reports::ObservationRecord;
use tribunal_reports::causal::{ChainStep, Past, Question, Story, step_kind};
use tribunal_sim::trace::{Trace, TraceKind};

use super::{Extent, Observations, evidence};
use crate::recording::records::seconds;
use crate::trial;

/// Their violations name a group or a producer, but the elections and faults before them say more than its life does.
const WITH_CAUSAL_CHAIN: [Property; 5] = {
    use Property::*;
    [CommittedOffsetsKept, HangingTransaction, LateCommitsRefused, OneOwnerPerGeneration, TransactionEpochs]
};

/// The kind of a step that only its violation makes worth telling.
const EVIDENCE: &str = "evidence";

/// A violation to explain.
pub(crate) struct Case<'c> {
    pub(crate) violation: &'c Violation,
    /// The number of the observation that showed it. `None` if none did.
    pub(crate) seen_at: Option<u64>,
    /// The violation as users read it. It gets the event, the chain and the signature.
    pub(crate) told: &'c mut trial::Violation,
}

impl<'c> Case<'c> {
    /// The cases of some violations. `seen_at` has the number of the observation that showed each of the first violations, or
    /// `u64::MAX` if none did.
    pub(crate) fn all(violations: &'c [Violation], seen_at: &[u64], told: &'c mut [trial::Violation]) -> Vec<Case<'c>> {
        let mut cases = Vec::new();
        for (index, (violation, told)) in violations.iter().zip(told).enumerate() {
            let seen_at = seen_at.get(index).copied().filter(|number| *number != u64::MAX);
            cases.push(Case { violation, seen_at, told });
        }
        cases
    }
}

/// The group or transactional id whose last events explain a violation. `None` if a causal chain explains it.
pub(crate) fn told_by_its_life(violation: &Violation) -> Option<&Entity> {
    if violation.partition.is_some() || WITH_CAUSAL_CHAIN.contains(&violation.property) {
        return None;
    }
    violation.subjects.first()?.entity.as_ref()
}

impl Observations<'_> {
    /// Adds to each violation its event, its causal chain and its signature.
    pub(crate) fn explain(&self, mut cases: Vec<Case<'_>>) {
        let Some(trace) = self.trace else { return };
        if cases.is_empty() {
            return;
        }
        let records = self.possible_steps(&cases);
        let story = self.story(trace, &records);
        let mut explained: SortedMap<Property, usize> = SortedMap::new();
        for case in &mut cases {
            let count = explained.entry(case.violation.property).or_default();
            *count += 1;
            let follows_messages = self.has_neighbours() && *count <= MOST_TRACED;
            self.explain_one(&story, case, follows_messages);
        }
    }

    /// Whether the recording has all that happened around its observations, and not only landmarks.
    fn has_neighbours(&self) -> bool {
        matches!(self.extent, Extent::Since(_))
    }

    /// The observations that can be steps of the chains of these cases, in words.
    fn possible_steps(&self, cases: &[Case<'_>]) -> Vec<ObservationRecord> {
        let acts = SortedSet::from_iter(cases.iter().filter_map(|case| self.place_of(case.seen_at?)));
        let mut records = Vec::new();
        for (place, (.., obs)) in self.record.iter().enumerate() {
            if step_kind(obs.name()).is_some() || acts.contains(&place) {
                records.extend(self.in_words(place));
            }
        }
        records
    }

    fn story<'t>(&self, trace: &'t Trace, records: &'t [ObservationRecord]) -> Story<'t> {
        let acting = trace.events.iter().filter(|event| !matches!(event.kind, TraceKind::Fault { .. }));
        let last_node = acting.map(|event| event.node.0.min(u16::MAX.into())).max().unwrap_or(0);
        let names = (0..=last_node).map(|id| self.names.of_node(NodeId(id))).collect();
        let story = Story::new(trace, records, self.zero.0).with_names(names);
        if matches!(self.extent, Extent::Since(0)) { story } else { story.with_gaps() }
    }

    /// Explains one violation. With `follows_messages`, its chain has only events that happen before it, and says which of its
    /// steps happen before the next.
    fn explain_one(&self, story: &Story<'_>, case: &mut Case<'_>, follows_messages: bool) {
        let violation = case.violation;
        let act = case.seen_at.and_then(|number| self.place_of(number));
        let event = act.map(|place| self.events[place]);
        let past = if follows_messages { story.cone(event) } else { story.earlier_events(event) };
        let mut until = violation.at;
        case.told.event = event;
        if let Some(entity) = told_by_its_life(violation) {
            case.told.chain = if self.has_neighbours() { self.life_of(entity, violation) } else { Vec::new() };
            case.told.signature.tuple = Vec::from_iter(first_words_of_act(violation));
        } else {
            let partition = violation.partition.map(|id| self.names.of_partition(id));
            let telling = story.tell(&self.question(story, violation, act, partition.as_deref()), &past);
            case.told.chain = telling.chain;
            case.told.signature.tuple = telling.tuple;
            if self.has_neighbours() {
                self.name_fetches(story, violation.property, &mut case.told.chain);
            }
            // A single cause may be only the beginning of a wait, or the acknowledgement of what is lost later.
            if violation.cause.len() > 1 {
                until = end_of_chain(violation, event);
            }
        }
        self.add_refusals_and_losses(story, case, &past, until);
        if follows_messages {
            story.connect(&mut case.told.chain);
        }
    }

    /// What a story must know about a violation. `act` is the place in `record` of the observation that showed it.
    fn question<'q>(
        &self,
        story: &Story<'_>,
        violation: &Violation,
        act: Option<usize>,
        partition: Option<&'q str>,
    ) -> Question<'q> {
        let event = act.map(|place| self.events[place]);
        let first_cause = violation.cause.first().and_then(|step| self.cause(story, step, "anchor"));
        // A cause that is the violation itself does not start a chain.
        let anchor =
            first_cause.filter(|step| violation.cause.len() > 1 && event.is_none_or(|event| step.event < event));
        let mut node = violation.node;
        let evidence = if let Some(act) = act {
            self.evidence(violation, act)
        } else {
            node = node.or(violation.cause.last().map(|step| step.node));
            let other_causes = violation.cause.iter().skip(usize::from(anchor.is_some()));
            other_causes.filter_map(|step| self.cause(story, step, EVIDENCE)).collect()
        };
        let until_s = seconds(end_of_chain(violation, event), self.zero);
        Question { event, partition, node: node.map(|node| node.0), anchor, evidence, until_s }
    }

    /// The last events of a group or a transactional id before a violation. Of each run of like events, the last one stands for all.
    fn life_of(&self, entity: &Entity, violation: &Violation) -> Vec<ChainStep> {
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

    /// Adds the refused requests and lost files that happen before a violation, up to `until`. A violation without an event is about
    /// something that did not happen, such as a fetch, so no message connects it with its causes, and only time bounds them.
    fn add_refusals_and_losses(&self, story: &Story<'_>, case: &mut Case<'_>, past: &Past, until: Time) {
        let Some((lost_files, refusals)) = self.unobserved else { return };
        let violation = case.violation;
        let last_causes = story.last_causes(past);
        // A replica can violate an invariant by what it lacks, before any node has heard from it.
        let files = lost_files.behind(violation, until, self.names);
        let is_before =
            |at: Time, node| at <= until && last_causes.as_ref().is_none_or(|last| last.get(&node) >= Some(&at));
        let refusals = refusals.behind(violation, is_before, self.names);
        if files.is_empty() && refusals.is_empty() {
            return;
        }
        let chain = &mut case.told.chain;
        if chain.is_empty() {
            // Readers show the check's own causes only in place of an empty chain.
            chain.extend(violation.cause.iter().filter_map(|step| self.cause(story, step, EVIDENCE)));
        }
        let all = files.iter().map(|step| (step, LOST_FILE)).chain(refusals.iter().map(|step| (step, REFUSED)));
        let steps = all.filter_map(|(step, kind)| Some(self.step(story.step_at(step.at, step.node)?, kind, step)));
        Story::insert(chain, steps);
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
    fn evidence(&self, violation: &Violation, act: usize) -> Vec<ChainStep> {
        if !self.has_neighbours() {
            return Vec::new();
        }
        let mut places = evidence::against(violation, self.record, act);
        if !places.is_empty() {
            places.push(act);
        }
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

/// The time at which the chain of a violation ends. One that is found at the end of the run has no `event`, and ends at its last cause.
fn end_of_chain(violation: &Violation, event: Option<u64>) -> Time {
    match violation.cause.last() {
        Some(last) if event.is_none() => last.at,
        _ => violation.at,
    }
}

/// The first words, without numbers, of what a broker has done wrong. They tell failures apart that no election does.
/// `None` for a violation at no node.
fn first_words_of_act(violation: &Violation) -> Option<String> {
    violation.node?;
    let words = violation.cause.last()?.text.split([' ', ',']);
    let plain_words = words.filter(|word| !word.is_empty() && !word.contains(char::is_numeric));
    Some(Vec::from_iter(plain_words.take(4)).join(" "))
}
