//! Tells the work of a service from what it writes of its own accord, such as a heartbeat. That must not keep a run alive.

use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_model::delivery::Compared;
use tribunal_server::GroupView;

use super::Service;
use super::reader::Reader;

type Offsets = Vec<(String, i32, i64)>;

#[derive(Default)]
pub(super) struct Relevance {
    /// The counts of the deliveries, and the commits of their input.
    of_checks: (Vec<(usize, usize, usize)>, Offsets),
    /// The records in topics that are no output, and the commits of topics that are no input. They may be on their way.
    elsewhere: (usize, Offsets),
    /// When the first has last changed.
    changed: Option<Instant>,
}

impl Relevance {
    /// Whether what has moved since the last call may still change the verdict.
    pub(super) fn is_news(
        &mut self,
        service: &Service,
        (reader, groups, compared): (&Reader, &[&GroupView], &[Compared]),
        (now, within): (Instant, Duration),
    ) -> bool {
        let is_input =
            |topic: &String| service.inputs.contains(topic) || service.deliveries.iter().any(|one| one.from == *topic);
        let (of_inputs, of_others) =
            groups.iter().flat_map(|group| group.offsets.clone()).partition(|(topic, ..)| is_input(topic));
        let counts = |one: &Compared| (one.missing, one.duplicates, one.checks.iter().map(|check| check.cases).sum());
        let of_checks = (compared.iter().map(counts).collect(), of_inputs);
        let outputs = SortedSet::from_iter(service.deliveries.iter().map(|one| &one.to));
        let written: usize = outputs.into_iter().flat_map(|topic| reader.undecoded(topic).values()).map(Vec::len).sum();
        let elsewhere = (reader.records - written, of_others);
        let has_changed = std::mem::replace(&mut self.of_checks, of_checks) != self.of_checks;
        let has_moved_elsewhere = std::mem::replace(&mut self.elsewhere, elsewhere) != self.elsewhere;
        self.changed = if has_changed { Some(now) } else { self.changed };
        // Only a verifier knows what it waits for.
        let may_matter = !service.verified.is_empty() || self.changed.is_some_and(|changed| now < changed + within);
        let has_all = !compared.is_empty() && compared.iter().all(|one| one.missing == 0);
        !has_all || has_changed || has_moved_elsewhere && may_matter
    }
}
