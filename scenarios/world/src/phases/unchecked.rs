//! The notes of a passing run on what it did not check, and on the harm that it allowed.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::{Acks, Commit, CountedError, Expect, From, Group, Isolation, Plan, Workload};
use tribunal_model::{Account, Promises, Property};
use tribunal_reports::words::{count, list};
use tribunal_reports::{KeyFigures, Outcome, PropertyRecord};

use super::Run;
use crate::trial::Violation;

/// The properties whose harm a key figure counts for all clients, each with the noun for one case.
const COUNTED_BY_FIGURES: [(Property, &str); 3] = [
    (Property::Duplicate, "duplicated record"),
    (Property::GroupRepeated, "redelivered record"),
    (Property::SendOrder, "reordered record"),
];

/// Whether the plan's verdict needs [`Run::forbidden_figures`].
pub(super) fn forbids_figures(plan: &Plan) -> bool {
    let named = named_properties(&plan.expect);
    plan.cluster.predicts_kafka() && COUNTED_BY_FIGURES.iter().any(|(property, _)| named.contains(property))
}

impl Run<'_> {
    /// One note for each reason for which a property that the file names, or that a workload promises, was not checked.
    pub(super) fn unchecked_notes(&self, outcomes: &[PropertyRecord], promises: &Promises) -> Vec<String> {
        let (named, promised) = (named_properties(&self.plan.expect), promised(self.plan));
        let mut notes = Vec::new();
        let mut explained = SortedSet::<Property>::new();
        for workload in &self.plan.workloads {
            let Workload::Group(group @ Group { share: None, .. }) = workload else { continue };
            for (properties, why) in left_out(self.plan, group, &named) {
                explained.extend(properties);
                notes.push(format!("not checked for group {}: {}, because {why}", group.group, quoted(properties)));
            }
        }
        let mut by_reason = SortedMap::<String, Vec<Property>>::new();
        for record in outcomes {
            let Some(property) = Property::from_name(&record.property).filter(|one| !explained.contains(one)) else {
                continue;
            };
            let is_named = named.contains(&property);
            let why = match (record.outcome, self.lacks(property, promises)) {
                _ if !is_named && !promised.contains(&property) => continue,
                // The workload is only the input of a program, whose own checks are in the verdict.
                _ if !is_named && self.serving().is_some_and(|serving| !serving.checks(property)) => continue,
                (Outcome::NotChecked, _) => record.detail.clone(),
                (Outcome::Off, _) if is_named => record.detail.clone(),
                // It was checked, and nothing has failed that a consumer could have read.
                _ if property == Property::AbortedRead => continue,
                (Outcome::NotExercised, Some(needed)) => format!("needs {needed}"),
                (Outcome::NotExercised, None) if !record.detail.is_empty() => record.detail.clone(),
                (Outcome::NotExercised, None) if is_named || property == Property::ExactlyOnce => {
                    "the run had no case of it".to_owned()
                }
                _ => continue,
            };
            by_reason.entry(why).or_default().push(property);
        }
        notes.extend(by_reason.into_iter().map(|(why, all)| format!("not checked: {} ({why})", quoted(&all))));
        notes.extend(self.uncounted_errors());
        notes
    }

    fn uncounted_errors(&self) -> Option<String> {
        let mut errors = self.plan.expect.at_most.iter().filter_map(|bound| bound.error);
        let text = if self.serving().is_some() {
            errors.next().map(
                |_| "of a program's errors, `at_most` counts only those with which a send failed, and none as fatal",
            )
        } else {
            let has_library = self.plan.workloads.iter().any(|workload| workload.driver().is_some());
            (has_library && errors.any(|error| error != CountedError::Fatal))
                .then_some("of a client library's errors, `at_most` counts only those that reach the application, and none by `request`")
        };
        text.map(str::to_owned)
    }

    /// The violations for duplicates, redeliveries and reorderings that the scenario forbids by name.
    ///
    /// The usual checks skip clients to which Kafka promises nothing, such as producers without idempotence. A property that the
    /// scenario names applies to every client, so this function judges it by the run's totals.
    pub(super) fn forbidden_figures(
        &self,
        figures: &KeyFigures,
        found: &[tribunal_model::Violation],
    ) -> Vec<tribunal_model::Violation> {
        let (named, excused) = (named_properties(&self.plan.expect), self.kernel.observer().checks.excused());
        let counts = [figures.duplicated.unwrap_or(0), figures.redelivered, figures.reordered];
        let mut violations = Vec::new();
        for ((property, noun), records) in COUNTED_BY_FIGURES.into_iter().zip(counts) {
            let is_judged_already =
                found.iter().any(|one| one.property == property) || excused.iter().any(|one| one.property == property);
            if records > 0 && named.contains(&property) && !is_judged_already {
                let detail = format!("the run has {}, and the scenario forbids `{property}`", count(records, noun));
                // Kafka's own promise has held. What is broken is the user's bound of zero.
                violations.push(tribunal_model::Violation::new(Property::AtMost, None, self.kernel.now(), detail));
            }
        }
        violations
    }

    /// Why a run passes although it has lost or duplicated records. An excuse has a note of its own.
    pub(super) fn allowed_harm(&self, figures: &KeyFigures, found: &[Violation]) -> Vec<String> {
        let (plan, excused) = (self.plan, self.kernel.observer().checks.excused());
        let has_no_acks =
            plan.workloads.iter().any(|one| matches!(one, Workload::Producer(own) if own.acks == Acks::None));
        let of_loss = has_no_acks.then_some("with acks=0 no broker has acknowledged them");
        let of_loss = (self.served.results.lost > 0).then_some("their delivery promises only at-most-once").or(of_loss);
        let of_copies = Some(match self.served.results.duplicated > Some(0) && !plan.live.deliveries.is_empty() {
            true => "no delivery forbids them with the guarantee at-most-once or exactly-once",
            false => "`duplicate` checks only idempotent producers",
        });
        let of_order = match self.served.results.reordered > 0 {
            true => "no delivery has `order_per_key`",
            false => "`send-order` checks only producers that are idempotent or have one request in flight",
        };
        let harms = [
            (figures.lost, "lost record", Property::LostWrite, of_loss),
            (figures.duplicated, "duplicate", Property::Duplicate, of_copies),
            (Some(figures.reordered), "reordered record", Property::SendOrder, Some(of_order)),
        ];
        Vec::from_iter(harms.into_iter().filter_map(|(records, noun, property, otherwise)| {
            let records = count(records.filter(|records| *records > 0)?, noun);
            let why = match found.iter().any(|one| one.property == property) {
                true => format!("`{property}` is {}", self.why_off(property).unwrap_or("in `allow_on`")),
                false => otherwise.filter(|_| excused.iter().all(|one| one.property != property))?.to_owned(),
            };
            Some(format!("the run passes with {records}, because {why}"))
        }))
    }
}

/// The skipped records of readers for which neither `group-skipped` nor `reader-skipped` has a note, as on compacted topics.
pub(super) fn skipped_notes(readers: &[Account]) -> impl Iterator<Item = String> {
    readers.iter().flat_map(|account| {
        account
            .skips()
            .map(|(cause, records)| format!("{} never polled {}: {cause}", account.reader, count(records, "record")))
    })
}

fn quoted(properties: &[Property]) -> String {
    list(properties.iter().map(|property| format!("`{property}`")))
}

/// The properties that the file forbids by name. A plan spells out the defaults, so a list that has all of them names only the rest.
pub(crate) fn named_properties(expect: &Expect) -> SortedSet<Property> {
    let defaults = Expect::default().never;
    let has_defaults = defaults.iter().all(|property| expect.names(*property));
    let own = expect.never.iter().filter(|property| !has_defaults || !defaults.contains(property));
    own.chain(expect.also_never.iter().flatten()).copied().collect()
}

/// The guarantees for which somebody chooses the settings of these workloads.
fn promised(plan: &Plan) -> SortedSet<Property> {
    use Property::*;
    let all = plan.workloads.iter().flat_map(|workload| match workload {
        Workload::Producer(own) if own.outbox.is_some() => &[MessageKept][..],
        Workload::Producer(own) if own.transactional_id.is_some() => &[LostWrite, Duplicate, TransactionAtomicity],
        Workload::Producer(own) if own.is_idempotent() => &[LostWrite, Duplicate, SendOrder],
        Workload::Producer(own) if own.acks == Acks::All => &[LostWrite],
        Workload::Consumer(own) if own.isolation == Isolation::ReadCommitted => &[TransactionIsolation],
        Workload::Group(own) if own.to.is_some() => &[ExactlyOnce],
        Workload::Group(own) if own.commit == Commit::Before => &[GroupRepeated],
        Workload::Group(own) if own.commit != Commit::Transaction => &[GroupMissed],
        _ => &[],
    });
    all.copied().collect()
}

/// The properties that skip this group although it promises them or the file names them, with the reason.
fn left_out(plan: &Plan, group: &Group, named: &SortedSet<Property>) -> Vec<(&'static [Property], String)> {
    use Property::*;
    let mut all = Vec::<(&[Property], String)>::new();
    if named.contains(&GroupRepeated) && group.commit != Commit::Before {
        let why = "it needs commit = \"before\"; to forbid redeliveries, write at_most = [{ records = \"redelivered\", count = 0 }]";
        all.push((&[GroupRepeated], why.to_owned()));
    }
    let compacted = plan.topics.iter().find(|topic| topic.cleanup.compacts() && group.topics.contains(&topic.name));
    let commits_after = matches!(group.commit, Commit::After | Commit::Auto);
    let why = match compacted {
        _ if !commits_after => {
            named.contains(&GroupMissed).then(|| "it needs commit = \"after\" or \"auto\"".to_owned())
        }
        _ if group.from != From::Earliest => {
            Some("the group does not begin at the earliest offsets; `group-skipped` counts what it skips".to_owned())
        }
        topic => topic.map(|topic| format!("{} is compacted; `poll-skip` checks what its members skip", topic.name)),
    };
    all.extend(why.map(|why| (&[GroupMissed][..], why)));
    all
}
