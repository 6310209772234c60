//! Addresses the requests of a run, so that another run can meet them again.

use std::fmt;
use tribunal_contract::{SortedMap, SortedSet};

use super::faults::Fault;
use super::observed::{Observed, REGISTRY, Request};

/// The selectors of a request fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Selector {
    pub(super) api: String,
    pub(super) client: Option<String>,
    pub(super) topic: Option<String>,
    pub(super) group: Option<String>,
}

/// A fault at one request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Injection {
    pub(super) selector: Selector,
    pub(super) nth: u32,
    pub(super) fault: Fault,
}

/// Requests that the same code has probably sent.
#[derive(Debug)]
pub(super) struct Class {
    pub(super) selector: Selector,
    /// The first of them.
    pub(super) example: Request,
    /// The `nth` of each.
    pub(super) occurrences: Vec<u32>,
}

/// For client ids, topics and groups: the names that every healthy run had, or `None` if no name differed.
#[derive(Debug)]
pub(super) struct StableNames([Option<SortedSet<String>>; 3]);

impl StableNames {
    pub(super) fn of(runs: &[Observed]) -> StableNames {
        StableNames([0, 1, 2].map(|kind| {
            let all = runs.iter().flat_map(|run| &run.names[kind]).cloned();
            let (stable, others): (SortedSet<_>, _) =
                all.partition(|name| runs.iter().all(|run| run.names[kind].contains(name)));
            (!others.is_empty()).then_some(stable)
        }))
    }

    /// The name, or `#N` for a generated one.
    fn address(&self, run: &Observed, kind: usize, name: &String) -> String {
        let is_generated = self.0[kind].as_ref().is_some_and(|stable| !stable.contains(name));
        let place = run.names[kind].iter().position(|known| is_generated && known == name);
        place.map_or_else(|| name.clone(), |place| format!("#{}", place + 1))
    }

    /// The classes of a run's requests in order of first appearance. Requests that a fault has hit do not count, as in `nth`.
    pub(super) fn classes(&self, run: &Observed) -> Vec<Class> {
        let (mut classes, mut places, mut counts) = (Vec::new(), SortedMap::new(), SortedMap::new());
        for request in run.requests.iter().filter(|request| !request.injected) {
            let any = Selector {
                api: request.api.clone(),
                client: Some(self.address(run, 0, &request.client)),
                ..Selector::default()
            };
            let topics =
                request.topics.iter().map(|topic| Selector { topic: Some(self.address(run, 1, topic)), ..any.clone() });
            let groups =
                request.groups.iter().map(|group| Selector { group: Some(self.address(run, 2, group)), ..any.clone() });
            let mut selectors: SortedSet<Selector> = match request.api.as_str() {
                "Produce" | "Fetch" | "ListOffsets" | "Metadata" => topics.collect(),
                _ => groups.take(1).collect(),
            };
            for selector in selectors.iter().chain([&any]) {
                *counts.entry(selector.clone()).or_insert(0) += 1;
            }
            if selectors.is_empty() {
                selectors.insert(any);
            }
            for selector in selectors {
                // Two clients often share an id, so their settings tell them apart.
                let settings =
                    (request.acks, request.idempotent, request.groups.is_empty(), request.is_member, request.aborts);
                let nth = counts[&selector];
                let place = *places.entry((selector.clone(), settings)).or_insert_with(|| {
                    classes.push(Class { selector, example: request.clone(), occurrences: Vec::new() });
                    classes.len() - 1
                });
                classes[place].occurrences.push(nth);
            }
        }
        if run.registry_requests > 0 {
            classes.push(Class {
                selector: Selector { api: REGISTRY.into(), ..Selector::default() },
                example: Request { api: REGISTRY.into(), ..Request::default() },
                occurrences: (1..=run.registry_requests).collect(),
            });
        }
        classes
    }
}

impl Selector {
    /// Its API with its topic or group, such as `Produce orders`.
    pub(super) fn subject(&self) -> String {
        self.topic
            .iter()
            .chain(&self.group)
            .fold(self.api.clone(), |text, name| format!("{text} {}", name.escape_debug()))
    }

    fn details(&self) -> String {
        let is_transaction = ["InitProducerId", "AddPartitionsToTxn", "EndTxn"].contains(&self.api.as_str());
        let group = if is_transaction { "transactional id" } else { "group" };
        let parts = [("topic", &self.topic), (group, &self.group), ("client", &self.client)];
        let parts = parts.iter().filter_map(|(kind, name)| {
            Some(format!("{kind} {}", name.as_ref().filter(|name| !name.is_empty())?.escape_debug()))
        });
        parts.reduce(|all, part| format!("{all}, {part}")).map(|all| format!(" ({all})")).unwrap_or_default()
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.api, self.details())
    }
}

/// Each fault's request, and the fault, in words.
pub(super) fn described(schedule: &[Injection]) -> Vec<(String, String)> {
    let request = |one: &Injection| format!("{} {}{}", one.selector.api, one.nth, one.selector.details());
    schedule.iter().map(|one| (request(one), one.fault.to_string())).collect()
}
