//! Addresses the requests of a run, so that another run can meet them again.

use std::fmt;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::{Api, RequestFault};
use tribunal_protocol::ApiKey;
use tribunal_service::run::observed::{Observed, REGISTRY, Request};

use super::Owners;
use super::effect::Effect;

/// A fault below requests has a time and no request, so only a trial shows which request it meets.
pub(crate) const AT_USUAL_TIME: &str = "the usual time of ";

/// The selectors of a request fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Selector {
    pub(crate) api: String,
    pub(crate) client: Option<String>,
    pub(crate) topic: Option<String>,
    pub(crate) group: Option<String>,
}

/// A fault at one request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Injection {
    pub(crate) selector: Selector,
    pub(crate) nth: u32,
    pub(crate) effect: Effect,
}

/// Requests that the same code has probably sent.
#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) selector: Selector,
    /// The first of them.
    pub(crate) example: Request,
    /// The `nth` of each.
    pub(crate) occurrences: Vec<u32>,
    /// Whether they are those of a test's own client.
    pub(crate) is_spared: bool,
}

const CLIENT: usize = 0;
const TOPIC: usize = 1;
const GROUP: usize = 2;

/// The names that can address a request in another run, and where they are needed.
#[derive(Debug)]
pub(crate) struct StableNames {
    /// For client ids, topics and groups: the names that every healthy run had, or `None` if no name differed.
    stable: [Option<SortedSet<String>>; 3],
    /// The clients that have sent the requests of each selector.
    senders: SortedMap<Selector, SortedSet<String>>,
    skipped_clients: Vec<String>,
    pub(crate) owners: Owners,
}

impl StableNames {
    pub(crate) fn of(runs: &[Observed], skipped_clients: &[String], owners: Owners) -> StableNames {
        let stable = [CLIENT, TOPIC, GROUP].map(|kind| {
            let all = runs.iter().flat_map(|run| &run.names[kind]).cloned();
            let (stable, others): (SortedSet<_>, _) =
                all.partition(|name| runs.iter().all(|run| run.names[kind].contains(name)));
            (!others.is_empty()).then_some(stable)
        });
        let mut names =
            StableNames { stable, senders: SortedMap::new(), skipped_clients: skipped_clients.to_vec(), owners };
        for (run, request) in runs.iter().flat_map(|run| run.requests.iter().map(move |request| (run, request))) {
            for selector in names.subjects(run, request).into_iter().chain([Selector::any(request)]) {
                names.senders.entry(selector).or_default().insert(request.client.clone());
            }
        }
        names
    }

    fn is_generated(&self, kind: usize, name: &String) -> bool {
        self.stable[kind].as_ref().is_some_and(|stable| !stable.contains(name))
    }

    /// The text with `*` in place of each topic of this run whose name is generated.
    pub(crate) fn without_generated_topics(&self, run: &Observed, text: &str) -> String {
        let generated = run.names[TOPIC].iter().filter(|name| self.is_generated(TOPIC, name));
        generated.fold(text.to_owned(), |text, name| text.replace(name, "*"))
    }

    /// The name, or `#N` for a generated one.
    fn address(&self, run: &Observed, kind: usize, name: &String) -> String {
        let place = run.names[kind].iter().position(|known| known == name).filter(|_| self.is_generated(kind, name));
        place.map_or_else(|| name.clone(), |place| format!("#{}", place + 1))
    }

    /// A request's selectors without a client. A generated group or transactional id is left out: their order varies, and a
    /// restarted process has a new one.
    fn subjects(&self, run: &Observed, request: &Request) -> SortedSet<Selector> {
        let any = Selector::any(request);
        let topics = request.topics.iter().map(|topic| Some(self.address(run, TOPIC, topic)));
        let group = request.groups.first().filter(|group| !self.is_generated(GROUP, group)).cloned();
        match request.api.as_str() {
            "Produce" | "Fetch" | "ListOffsets" | "Metadata" if request.topics.is_empty() => [any].into(),
            "Produce" | "Fetch" | "ListOffsets" | "Metadata" => {
                topics.map(|topic| Selector { topic, ..any.clone() }).collect()
            }
            _ => [Selector { group, ..any }].into(),
        }
    }

    /// Whether a selector must name its client. Generated ids appear in any order, so they serve only to spare a skipped client.
    fn needs_client(&self, selector: &Selector, client: &String) -> bool {
        let mut others = self.senders.get(selector).into_iter().flatten().filter(|other| *other != client);
        match self.is_generated(CLIENT, client) {
            true => others.any(|other| self.skipped_clients.contains(other)),
            false => !self.skipped_clients.is_empty() || others.next().is_some(),
        }
    }

    /// The classes of a run's requests in order of first appearance. Requests that a fault has hit do not count, as in `nth`.
    pub(crate) fn classes(&self, run: &Observed) -> Vec<Class> {
        let (mut classes, mut places, mut counts) = (Vec::new(), SortedMap::new(), SortedMap::new());
        for request in run.requests.iter().filter(|request| !request.injected) {
            let (subjects, client) = (self.subjects(run, request), self.address(run, CLIENT, &request.client));
            let of_client = |selector: &Selector| Selector { client: Some(client.clone()), ..selector.clone() };
            let matching = subjects.iter().cloned().chain([Selector::any(request)]);
            for selector in SortedSet::from_iter(matching.flat_map(|selector| [of_client(&selector), selector])) {
                *counts.entry(selector).or_insert(0) += 1;
            }
            let is_spared = self.owners.is_spared(request);
            for subject in subjects {
                let selector = if self.needs_client(&subject, &request.client) { of_client(&subject) } else { subject };
                // Two clients often share an id, so their settings tell them apart.
                let settings =
                    (request.acks, request.idempotent, request.groups.is_empty(), request.is_member, request.aborts);
                let nth = counts[&selector];
                let place = *places.entry((selector.clone(), settings, is_spared)).or_insert_with(|| {
                    classes.push(Class { selector, example: request.clone(), occurrences: Vec::new(), is_spared });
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
                is_spared: false,
            });
        }
        classes
    }
}

impl Injection {
    /// `None` if it is no `request` fault.
    pub(crate) fn request_fault(&self) -> Option<RequestFault> {
        let Selector { api, client: client_id, topic, group } = self.selector.clone();
        let api = Api::Ours(ApiKey::ALL.into_iter().find(|key| key.name() == api)?);
        Some(RequestFault { api, client_id, topic, group, nth: self.nth, ..self.effect.request_fault()? })
    }
}

impl Selector {
    fn any(request: &Request) -> Selector {
        Selector { api: request.api.clone(), ..Selector::default() }
    }

    /// Its API with its topic or group, such as `Produce orders`.
    pub(crate) fn subject(&self) -> String {
        self.topic
            .iter()
            .chain(&self.group)
            .fold(self.api.clone(), |text, name| format!("{text} {}", name.escape_debug()))
    }

    /// One of its requests, such as `Produce 1 (topic orders)`.
    pub(crate) fn numbered(&self, nth: u32) -> String {
        format!("{} {nth}{}", self.api, self.details())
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
pub(crate) fn described(schedule: &[Injection]) -> Vec<(String, String)> {
    let request = |one: &Injection| match one.effect {
        Effect::Below(..) => format!("{AT_USUAL_TIME}{}", one.selector.numbered(one.nth)),
        _ => one.selector.numbered(one.nth),
    };
    schedule.iter().map(|one| (request(one), one.effect.to_string())).collect()
}
