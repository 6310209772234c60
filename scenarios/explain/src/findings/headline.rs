//! The first line of a finding, which says what the harm is.

use std::cmp::Reverse;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedSet, StableSort};
use tribunal_model::{LostRecords, Measure, Measured, Property};
use tribunal_reports::words::{count, duration, list};
use tribunal_reports::{Finding, KeyFigures, thousands};

use super::sentences::sentence;
use crate::finished_run::FinishedRun;
use crate::harm::LOSSES;
use crate::scope::{Class, Scope};

/// A headline names this many partitions.
const MOST_NAMED: usize = 5;
/// The details list this many partitions, and add up the rest.
const MOST_LISTED: usize = 100;

impl FinishedRun<'_> {
    /// The first line of the finding for some violations, of which `lead` is the one that its steps explain. `None` where the
    /// check's own sentence says it best.
    pub(super) fn headline(&self, lead: &Scope<'_>, violations: &[Scope<'_>]) -> Option<String> {
        if violations.iter().all(|scope| scope.property() == Property::AtMost) {
            return None;
        }
        if lead.class == Class::Loss {
            return Some(self.loss_headline(violations));
        }
        if let Some(missed) = self.missed(lead.violation) {
            return Some(self.objective_headline(lead, missed));
        }
        if self.detail_names_client(lead) {
            return None;
        }
        self.property_headline(lead, violations)
    }

    /// Whether the detail of a violation names a client, which the usual sentence of its property would hide.
    fn detail_names_client(&self, scope: &Scope<'_>) -> bool {
        let violation = scope.violation;
        let is_at_client = violation.node.is_some_and(|node| node.0 > self.plan.cluster.nodes());
        let is_reported_by_library = self.libraries.violated.contains(&violation.property) && violation.node.is_none();
        let is_stalled_client = match violation.property {
            Property::NoProgress => is_at_client || self.libraries.has_stalled,
            Property::ServedInTime => is_at_client && violation.partition.is_none(),
            _ => false,
        };
        is_reported_by_library || is_stalled_client
    }

    /// The sentence for the property of `lead`, with the partitions and the number of cases in which it was violated.
    fn property_headline(&self, lead: &Scope<'_>, violations: &[Scope<'_>]) -> Option<String> {
        let property = lead.property();
        let partitions = partitions_of(property, violations);
        let cases = partitions.iter().filter_map(|id| self.measures.cases.get(&(property, *id))).sum::<u64>().max(1);
        let names = self.places(&partitions.iter().flatten().copied().collect());
        let place = if names.is_empty() { "a partition" } else { &names };
        let group = lead.group.map_or("a group".to_owned(), |group| format!("group {}", group.group));
        match property {
            Property::GroupStuck if lead.group.is_some() && self.first_overrun(lead.group).is_some() => Some(format!(
                "{group} does not catch up, and a member needs longer than max.poll.interval.ms for one poll"
            )),
            // The usual sentences of these two speak of faults that have ended.
            Property::GroupStuck if self.faults.is_empty() || lead.slow_reader.is_some() => {
                Some(format!("{group} does not catch up"))
            }
            Property::NoProgress if self.faults.is_empty() => None,
            Property::RetainedAsSet if lead.violation.needs_named_excuse() => {
                let records = count(cases, "acknowledged record");
                Some(format!("a moved clock made retention delete {records} of {place} too early"))
            }
            _ => sentence(property, cases, place, &group),
        }
    }

    /// Says how many acknowledged records these violations have lost, and from which partitions.
    fn loss_headline(&self, violations: &[Scope<'_>]) -> String {
        let partitions = partitions_with_losses(violations);
        let losses = Vec::from_iter(partitions.iter().filter_map(|id| self.measures.losses.get(id)));
        let lost: u64 = losses.iter().map(|loss| loss.count).sum();
        let offsets = match losses[..] {
            [only] => lost_offsets(only),
            _ => String::new(),
        };
        let acknowledged = count(self.measures.acknowledged, "acknowledged record");
        let were = if lost == 1 { "was" } else { "were" };
        let places = self.places(&partitions);
        format!("{} of {acknowledged} {were} lost from {places}{offsets}", thousands(lost))
    }

    /// The names of partitions, or their number and their topics if they are too many for a headline.
    fn places(&self, partitions: &SortedSet<TopicIdPartition>) -> String {
        if partitions.len() <= MOST_NAMED {
            return list(partitions.iter().map(|id| self.place(*id)));
        }
        let topics = SortedSet::from_iter(partitions.iter().filter_map(|id| self.names.of_topic(*id)));
        format!("{} of {}", count(partitions.len() as u64, "partition"), list(topics))
    }

    /// The line that divides a harm among its partitions, the worst first. `None` if the headline says as much.
    pub(super) fn harm_by_partition(&self, lead: &Scope<'_>, violations: &[Scope<'_>]) -> Option<String> {
        if lead.class == Class::Loss {
            let lost_in = |id: &TopicIdPartition| Some((*id, self.measures.losses.get(id)?.count));
            let losses = Vec::from_iter(partitions_with_losses(violations).iter().filter_map(lost_in));
            // The headline has the count of a single partition.
            return (losses.len() > 1).then(|| format!("lost records: {}", self.worst_first(losses)));
        }
        let mut cases = Vec::new();
        for id in partitions_of(lead.property(), violations).iter().flatten() {
            // A violation that was added after the cases were counted is one case.
            let count = self.measures.cases.get(&(lead.property(), Some(*id))).copied().unwrap_or(1);
            cases.push((*id, count));
        }
        let headline_names_all = cases.len() <= MOST_NAMED;
        (!headline_names_all).then(|| format!("cases: {}", self.worst_first(cases)))
    }

    /// Lists a count for each partition, the greatest first. If they are too many, the rest is added up.
    fn worst_first(&self, mut counts: Vec<(TopicIdPartition, u64)>) -> String {
        counts.stable_sort_by_key(|(_, number)| Reverse(*number));
        let (listed, rest) = counts.split_at(counts.len().min(MOST_LISTED));
        let mut parts =
            Vec::from_iter(listed.iter().map(|(id, number)| format!("{} in {}", thousands(*number), self.place(*id))));
        if !rest.is_empty() {
            let sum = thousands(rest.iter().map(|(_, number)| number).sum());
            parts.push(format!("{sum} in {}", count(rest.len() as u64, "more partition")));
        }
        parts.join(" · ")
    }

    /// Adds the run's whole loss to the first line of each finding that has only a part of it, and to that of the first finding.
    /// That line is also the headline of a hunt, a test case or a ticket, so it must not understate the loss.
    pub fn add_whole_loss(&self, findings: &mut [Finding], figures: &KeyFigures) {
        let Some(lost) = figures.lost.filter(|lost| *lost > 0) else { return };
        let is_lost_by_program = self.measures.losses.is_empty() && !findings.iter().any(is_about_loss);
        if is_lost_by_program {
            return;
        }
        for (index, finding) in findings.iter_mut().enumerate() {
            let names_whole_loss = finding.harm.starts_with(&format!("{} ", thousands(lost)));
            if (index == 0 || is_about_loss(finding)) && !names_whole_loss {
                finding.harm += &format!("; the run has lost {} in all", count(lost, "record"));
            }
        }
    }

    /// Says which objective was missed, with the measured value and the allowed one.
    fn objective_headline(&self, lead: &Scope<'_>, missed: &Measured) -> String {
        let measure = missed.objective.measure;
        let [value, allowed] = value_and_limit(missed);
        let place = lead.partition.map_or("a partition".to_owned(), |id| self.place(id));
        let reader = match lead.group {
            _ if let Some(slow) = &lead.slow_reader => slow.name.clone(),
            Some(group) if !lead.violation.subjects.is_empty() => format!("group {}", group.group),
            _ => "a consumer".to_owned(),
        };
        let topic = missed.objective.focus.topic.as_ref();
        let [to_topic, in_topic] =
            ["to", "in"].map(|word| topic.map_or(String::new(), |topic| format!(" {word} {topic}")));
        let harm = match measure {
            Measure::Availability => {
                let within_s = self.plan.expect.objectives.available_within().as_secs_f64();
                format!("only {value} of the sends{to_topic} were acknowledged within {within_s} s")
            }
            Measure::Delivery(_) => format!("the {} was {value}, from a send to its poll", missed.objective.name()),
            Measure::Lag => format!("{reader} fell {value} behind{in_topic}"),
            Measure::Latency(_) => format!("the {} of sends{to_topic} was {value}", measure.name()),
            Measure::Stall => format!("{reader} got nothing from {place} for {value}"),
            Measure::Outage => format!("{place} acknowledged no write for {value}"),
            Measure::Rebalance => format!("a partition of {reader} had no consumer for {value}"),
        };
        format!("{harm}; the objective is {allowed}")
    }
}

fn partitions_with_losses(violations: &[Scope<'_>]) -> SortedSet<TopicIdPartition> {
    violations.iter().filter(|scope| scope.class == Class::Loss).filter_map(|scope| scope.partition).collect()
}

/// The partitions in which a property is violated. `None` stands for violations without one.
fn partitions_of(property: Property, violations: &[Scope<'_>]) -> SortedSet<Option<TopicIdPartition>> {
    violations.iter().filter(|scope| scope.property() == property).map(|scope| scope.violation.partition).collect()
}

fn is_about_loss(finding: &Finding) -> bool {
    finding.properties.first().is_some_and(|first| LOSSES.iter().any(|loss| loss.name() == first))
}

/// The offsets of a partition's lost records, in parentheses. Empty if the records never had offsets.
fn lost_offsets(loss: &LostRecords) -> String {
    let [first, last] = loss.offsets;
    let has_no_gap = first.abs_diff(last) + 1 == loss.count;
    if first < 0 {
        String::new()
    } else if loss.count == 1 {
        format!(" (offset {first})")
    } else if has_no_gap {
        format!(" (offsets {first} to {last})")
    } else {
        format!(" (between offsets {first} and {last})")
    }
}

/// The measured value of a missed objective and its limit, in words. Times are rounded unless both would then look the same.
fn value_and_limit(missed: &Measured) -> [String; 2] {
    let measure = missed.objective.measure;
    let both = [missed.value, missed.objective.allowed];
    if measure == Measure::Lag {
        return both.map(|records| count(records, "record"));
    }
    let rounded = both.map(|nanos| duration(nanos as f64 / 1e9));
    if measure != Measure::Availability && rounded[0] != rounded[1] {
        return rounded;
    }
    both.map(|value| {
        let (number, unit) = measure.shown(value);
        format!("{number} {unit}")
    })
}
