//! Turns the violations of a run into one finding for each cause.
//!
//! Each violation has a scope: a partition or group, and a time. The faults in that scope are its possible causes. Violations
//! belong together if the same fault is closest to them, or if they damage the same partition or group.

mod bounds;
mod causes;
mod headline;
mod longest_wait;
mod sentences;
mod slow_reader;

use tribunal_contract::{SortedMap, SortedSet, StableSort, Time};
use tribunal_model::Property;
use tribunal_reports::Finding;

use crate::evidence::Failure;
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};

/// The number of violations of each property that are followed through the whole recording of a run. One cause violates a property
/// in every partition that it hits, and the order of time is enough for the others.
pub const MOST_TRACED: usize = 8;

/// A finding quotes this many of the first wrong steps.
const MOST_DETAILS: usize = 3;

/// A finding has a step for this many further partitions. With its own, those are as many as a headline names.
const MOST_REPEATS: usize = 4;

impl<'r> FinishedRun<'r> {
    /// One finding for each cause of the violations that fail the run, the worst harm first.
    pub fn findings(&self, failures: impl Iterator<Item = Failure<'r>>) -> Vec<Finding> {
        let mut counts: SortedMap<Property, usize> = SortedMap::new();
        let mut scopes = Vec::new();
        for failure in failures {
            let count = counts.entry(failure.violation.property).or_default();
            *count += 1;
            scopes.push(self.scope(failure, *count <= MOST_TRACED));
        }
        let mut causes = group_by_cause(scopes);
        for violations in &mut causes {
            violations.stable_sort_by_key(severity_order);
        }
        causes.stable_sort_by_key(|violations| severity_order(&violations[0]));
        causes.iter().map(|violations| self.finding(violations)).collect()
    }

    /// The finding for the violations of one cause, of which the worst is first.
    fn finding(&self, violations: &[Scope<'_>]) -> Finding {
        let wrong_steps = first_wrong_steps(violations);
        // An invariant has a better causal chain than a specification.
        let first_wrong = wrong_steps.iter().find(|step| !step.is_specification()).or(wrong_steps.first()).copied();
        let lead = leading_violation(violations, first_wrong);

        let missed_objectives = violations.iter().filter(|scope| scope.class.is_wait());
        // The chosen step comes first. `distinct_details` drops it where it comes again.
        let shown_steps = first_wrong.into_iter().chain(wrong_steps.into_iter().take(MOST_DETAILS));
        let mut details = distinct_details([lead].into_iter().chain(shown_steps).chain(missed_objectives));
        // Without a headline of its own, the leading violation's detail takes that place.
        let harm = self.headline(lead, violations).unwrap_or_else(|| details.remove(0));
        details.extend(self.harm_by_partition(lead, violations));

        let (steps, settings) = self.steps(lead, first_wrong, &repeats(lead, violations));
        Finding {
            harm,
            steps,
            settings,
            details,
            properties: property_names(violations),
            partition: lead.partition.filter(|id| id.partition >= 0).map(|id| self.names.of_partition(id)),
            slow_group: lead.slow_reader.as_ref().and(lead.group).map(|group| group.group.clone()),
            line: self.closest_fault(lead).and_then(|fault| self.line(fault)),
            ..Finding::default()
        }
    }
}

/// Puts violations that share a cause into one list. A violation that shares one with several lists joins them.
fn group_by_cause(violations: Vec<Scope<'_>>) -> Vec<Vec<Scope<'_>>> {
    let mut causes: Vec<Vec<Scope<'_>>> = Vec::new();
    for violation in violations {
        let mut related = causes.extract_if(.., |cause| cause.iter().any(|other| share_a_cause(&violation, other)));
        // The first list grows in place, because one cause may have a violation for each of thousands of partitions.
        let mut joined = related.next().unwrap_or_default();
        joined.extend(related.flatten());
        joined.push(violation);
        causes.push(joined);
    }
    causes
}

/// Whether two violations belong in the same finding.
fn share_a_cause(a: &Scope<'_>, b: &Scope<'_>) -> bool {
    let have_same_closest_fault = a.faults.first() == b.faults.first();
    if have_same_closest_fault {
        return true;
    }
    if a.class.is_wait() || b.class.is_wait() {
        return false;
    }
    let have_same_partition = a.partition.is_some() && a.partition == b.partition;
    let have_same_group = a.group.is_some() && a.group == b.group;
    // A wrong step of the brokers is one defect, wherever it shows. A specification notices it long before it does harm.
    let are_same_defect = (a.property() == b.property() && a.class != Class::Loss)
        || (a.is_wrong_step() && b.is_wrong_step())
        || a.is_specification()
        || b.is_specification();
    have_same_partition || have_same_group || are_same_defect
}

/// The key that sorts the worst violation first, and of two equal ones the earlier.
fn severity_order(scope: &Scope<'_>) -> (Class, u8, Time) {
    (scope.class, rank_in_class(scope.property()), scope.violation.at)
}

/// The order of properties within a class of violations. The lowest rank says most to a user.
fn rank_in_class(property: Property) -> u8 {
    use Property as P;
    match property {
        P::LostWrite | P::Panic | P::OwnProperty | P::OutageObjective | P::ServedInTime => 0,
        _ if property.is_of_program() => 0,
        P::ExactlyOnce
        | P::GroupMissed
        | P::GroupRepeated
        | P::Duplicate
        | P::TransactionAtomicity
        | P::TransactionIsolation => 1,
        _ if tribunal_oracles::SPECIFICATIONS.contains(&property) => 3,
        _ => 2,
    }
}

/// The first wrong step of the brokers for each property, in the order of time.
fn first_wrong_steps<'s, 'r>(violations: &'s [Scope<'r>]) -> Vec<&'s Scope<'r>> {
    let mut wrong_steps = Vec::from_iter(violations.iter().filter(|scope| scope.is_wrong_step()));
    wrong_steps.stable_sort_by_key(|step| step.violation.at);
    let mut seen = SortedSet::new();
    wrong_steps.retain(|step| {
        // A program's violations count as one here, because its results add all of them later.
        let kind = if step.property().is_of_program() { None } else { Some(step.property()) };
        seen.insert(kind)
    });
    wrong_steps
}

/// The violation in which a finding's steps end: the worst one, and if possible on the partition of the first wrong step.
fn leading_violation<'s, 'r>(violations: &'s [Scope<'r>], first_wrong: Option<&Scope<'_>>) -> &'s Scope<'r> {
    let worst = &violations[0];
    let Some(first_wrong) = first_wrong else { return worst };
    let fits = |scope: &&Scope<'_>| scope.property() == worst.property() && scope.partition == first_wrong.partition;
    violations.iter().find(fits).unwrap_or(worst)
}

/// The first violation in each of a few other partitions in which the brokers have repeated the wrong step of `lead`.
fn repeats<'s, 'r>(lead: &Scope<'_>, violations: &'s [Scope<'r>]) -> Vec<&'s Scope<'r>> {
    if !lead.is_wrong_step() || lead.partition.is_none() {
        return Vec::new();
    }
    let mut seen = SortedSet::from_iter([lead.partition]);
    let of_property = violations.iter().filter(|scope| scope.property() == lead.property());
    of_property.filter(|scope| seen.insert(scope.partition)).take(MOST_REPEATS).collect()
}

/// The names of the violated properties, each once.
fn property_names(violations: &[Scope<'_>]) -> Vec<String> {
    let mut seen = SortedSet::new();
    let names = violations.iter().map(|scope| scope.property().name());
    names.filter(|name| seen.insert(*name)).map(str::to_owned).collect()
}

/// What the checks have said about these violations, each sentence once.
fn distinct_details<'s>(violations: impl Iterator<Item = &'s Scope<'s>>) -> Vec<String> {
    let mut details = Vec::new();
    for scope in violations {
        let detail = format!("{}: {}", scope.property().name(), scope.detail_in_words());
        if !details.contains(&detail) {
            details.push(detail);
        }
    }
    details
}
