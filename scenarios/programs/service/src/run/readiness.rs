//! Decides when the processes of a service have started. Input waits for that, and so does a verdict on missing records.

use tribunal_contract::SortedSet;
use tribunal_hosts::excerpt::error_line;
use tribunal_hosts::{Programs, Role};
use tribunal_language::{Live, Workload};
use tribunal_protocol::ApiKey;

use super::apps::Instance;
use super::context::Context;
use super::request_summary::RequestSummary;

/// A member without partitions does not fetch.
const CONSUMING: [ApiKey; 3] = [ApiKey::ConsumerGroupHeartbeat, ApiKey::Fetch, ApiKey::SyncGroup];

impl Context {
    /// Whether a process is not ready yet, and still has time for that.
    pub(crate) fn is_app_starting(&self) -> bool {
        self.apps.borrow().is_any_waiting()
            || self.apps.borrow().running().any(|one| match one.app.ready {
                Some(_) => !one.is_ready.get(),
                None => one.is_young() && self.awaited_request(one).is_some(),
            })
    }

    /// A sentence for each process without `ready` whose time to start is over.
    pub(crate) fn late_starts(&self) -> Vec<String> {
        let apps = self.apps.borrow();
        let late = apps.running().filter(|one| one.app.ready.is_none() && !one.is_young()).filter_map(|one| {
            let (name, request, limit) = (&one.name, self.awaited_request(one)?, one.allowance());
            let printed = Programs::current().map(|all| all.last_output(|role| *role == Role::App(name.clone())));
            let refusal = Programs::current().and_then(|all| all.hosts.borrow().refused_versions().next());
            let error = printed.and_then(|printed| Some(format!("it logs: {:.240}", error_line(&printed)?)));
            let why = refusal.or(error).unwrap_or_else(|| "raise its `starts_within`, or give it `ready`".to_owned());
            Some(format!("app {name} has sent no {request} within {limit:?}; {why}"))
        });
        late.collect()
    }

    /// The request that would show that a process without `ready` has started, unless it has come.
    fn awaited_request(&self, process: &Instance) -> Option<String> {
        if self.cluster.last_share_fetch() > Some(process.runs_since) {
            return None;
        }
        let (live, workloads) = (self.scenario.live(), &self.scenario.plan.workloads);
        let sources = Vec::from_iter(live.deliveries.iter().map(|one| &one.from).filter(|from| !from.is_empty()));
        let is_fed =
            |topic: &String| workloads.iter().any(|one| matches!(one, Workload::Producer(of) if of.topic == *topic));
        let requests = self.request_summary();
        let has_seen = |api| requests.has_since(api, process.runs_since);
        let is_working = || {
            let works = |api| api == ApiKey::Produce || CONSUMING.contains(&api);
            process.is_ready.update(|is_ready| is_ready || has_sent(process, &requests, works));
            process.is_ready.get()
        };
        // An app beside others need not use Kafka at all, so only one that asks for it is awaited on its own.
        if own_apps(live) > 1 && process.app.starts_within.is_some() && !is_working() {
            return Some("Fetch or Produce".to_owned());
        }
        if workloads.is_empty() && sources.is_empty() {
            // A service that gets its input from a command may connect only at the first input.
            let has_started = !live.deliveries.is_empty()
                || has_seen(ApiKey::Fetch)
                || has_seen(ApiKey::Produce) && (!self.has_command.get() || is_working());
            return (!has_started).then(|| "Fetch or Produce".to_owned());
        }
        // A framework first reads topics of its own.
        match sources.iter().find(|topic| is_fed(topic) && !requests.fetched.contains(**topic)) {
            Some(topic) => Some(format!("Fetch for {topic}")),
            None => (!has_seen(ApiKey::Fetch)).then(|| "Fetch".to_owned()),
        }
    }

    /// Whether missing records may be waiting for a process that the requests of others have made look ready. It has not connected
    /// yet, or it does not consume although it was restarted or a topic on the way is unread.
    pub(crate) fn is_stage_starting(&self) -> bool {
        let (live, apps, requests) = (self.scenario.live(), self.apps.borrow(), self.request_summary());
        let mut on_the_way = SortedSet::from_iter(&requests.produced);
        for delivery in &live.deliveries {
            on_the_way.retain(|topic| **topic != delivery.to && Some(*topic) != delivery.dead_letters.as_ref());
        }
        on_the_way.extend(live.deliveries.iter().map(|delivery| &delivery.from).filter(|from| !from.is_empty()));
        let has_unread = on_the_way.iter().any(|topic| !requests.fetched.contains(*topic));
        apps.running().filter(|one| one.app.ready.is_none() && one.is_young()).any(|one| match own_apps(live) {
            1 => requests.last.is_none_or(|last| last <= one.runs_since),
            _ => !has_sent(one, &requests, |api| CONSUMING.contains(&api) || one.starts == 1 && !has_unread),
        })
    }
}

/// The number of apps that are the user's programs.
fn own_apps(live: &Live) -> usize {
    live.apps.iter().filter(|app| app.server.is_none()).count()
}

/// Whether an open connection of the process has carried such a request. Where the system cannot tell, any connection counts.
fn has_sent(process: &Instance, requests: &RequestSummary, is_wanted: impl Fn(ApiKey) -> bool) -> bool {
    let own = process.ports();
    requests.ports(is_wanted).any(|port| !cfg!(target_os = "linux") || own.contains(&port))
}
