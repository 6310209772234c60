//! The single faults of a client library: those of a program, at each request that the library sends in each of its roles.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_clusters::drivers::request_log::requests_during;
use tribunal_contract::{SortedMap, Span, StableSort};
use tribunal_faults::can_throttle;
use tribunal_hunt::space::roles;
use tribunal_language::{Diagnostics, Plan, RequestFault, Scenario};
use tribunal_protocol::ErrorCode;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::{Observed, Request};
use tribunal_world::run::{How, HuntScope, SingleFault, World, cancellable};

use crate::requests::{Effect, Injection, Owners, RequestClass as Class, Scope, Selector, StableNames, suited};

/// The real time after which a run without faults is given up.
const ENDS_WITHIN: Duration = Duration::from_secs(60);
/// The length of a fault that lasts. It exceeds the request, session and delivery timeouts of the roles.
const LASTS: Span = Span::from_secs(4);
/// What a fault adds to its rank for each earlier role that has it too.
const PER_ROLE: u32 = 15;
/// The highest rank of a role's first fault. The next ones follow it, so that a short hunt meets every role.
const FIRST_OF_ROLE: u32 = 6;
/// With at most so many requests, hardly any follows a fault.
const FEW: usize = 4;

/// Runs each role of the scope's library once, and lists the faults of its requests. No role begins after the time `within`.
pub fn add_single_faults(
    scope: &mut HuntScope,
    world: &dyn World,
    within: Option<Duration>,
) -> Result<(), Diagnostics> {
    let Some(library) = &mut scope.library else { return Ok(()) };
    let (mut ranked, mut roles_with) = (Vec::new(), SortedMap::new());
    let (all, began) = (roles(library), Instant::now());
    let count = all.len();
    for (done, (role, client)) in all.into_iter().enumerate() {
        if done > 0 && within.is_some_and(|limit| began.elapsed() > limit) {
            eprintln!(
                "note: only {done} of the library's {count} roles get single faults, because their runs without faults took half as long as the budget; raise --budget"
            );
            break;
        }
        let (role, first) = (Arc::new(role), ranked.len());
        for class in classes(&role, world)? {
            for (rank, fault) in faults(&class.example) {
                let is_last = class.selector.api == "Produce" && class.occurrences.len() <= FEW;
                let earlier: &mut u32 = roles_with.entry((class.selector.api.clone(), is_last, fault)).or_default();
                let all = variants(&class, fault, &client).into_iter();
                ranked.extend(all.map(|(later, request, lasts)| {
                    (rank / 4 + later + *earlier * PER_ROLE, SingleFault { role: role.clone(), request, lasts })
                }));
                *earlier += 1;
            }
        }
        let mut own = ranked.split_off(first);
        own.stable_sort_by_key(|(rank, _)| *rank);
        ranked.extend(own.into_iter().zip(FIRST_OF_ROLE..).map(|((rank, single), most)| (rank.min(most), single)));
    }
    ranked.stable_sort_by_key(|(rank, _)| *rank);
    library.single_faults = ranked.into_iter().map(|(_, single)| single).collect();
    Ok(())
}

/// The requests of its first client. If the role fails even without faults, the runs of its faults report that.
fn classes(role: &Scenario, world: &dyn World) -> Result<Vec<Class>, Diagnostics> {
    let written = tribunal_hunt::space::written(&Scenario { name: "role".to_owned(), ..role.clone() }, &role.name);
    let (plan, began) = (Plan::generate(&written?, 0), Instant::now());
    let log = requests_during(|| cancellable(&|| began.elapsed() > ENDS_WITHIN, || world.run(&plan, &How::default())));
    let mut run = Observed::of(&log, began, Ending::Passed, Vec::new());
    let first = run.requests.first().map(|first| first.client.clone()).unwrap_or_default();
    run.requests.retain(|one| one.client == first);
    // A fault names only the API and the client.
    for request in &mut run.requests {
        request.topics.clear();
        request.groups.fill(String::new());
    }
    Ok(StableNames::of(&[], &[], Owners::default()).classes(&run))
}

/// A library must also survive the retriable errors that a program is spared because some library does not.
fn faults(request: &Request) -> Vec<(u32, Effect)> {
    let mut all = suited(request, Scope { all: true, refusals: true, ..Scope::default() });
    all.retain(|(_, fault)| match fault {
        // To a consumer the first two may mean that the topic was deleted.
        Effect::Error(ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition) => request.api == "Produce",
        Effect::Error(
            ErrorCode::GroupAuthorizationFailed | ErrorCode::MessageTooLarge | ErrorCode::TopicAuthorizationFailed,
        )
        | Effect::Burst(_) => false,
        _ => true,
    });
    let further = [(60, Effect::LostRequest), (70, Effect::LostResponse), (80, Effect::SlowResponse(2_500))];
    let lacks = |new: &Effect| all.iter().all(|(_, old)| std::mem::discriminant(old) != std::mem::discriminant(new));
    all.extend(Vec::from_iter(further.into_iter().filter(|(_, fault)| lacks(fault))));
    all
}

/// The fault at a middle request, at the first two, for some seconds, and at the first alone. Each has what it adds to the rank,
/// and its length.
fn variants(class: &Class, fault: Effect, client: &str) -> Vec<(u32, RequestFault, Option<Span>)> {
    let selector = Selector { api: class.selector.api.clone(), client: Some(client.to_owned()), ..Selector::default() };
    let (first, middle) = (class.occurrences[0], class.occurrences[class.occurrences.len() / 3]);
    let Some(once) = Injection { selector, nth: middle, effect: fault }.request_fault() else { return Vec::new() };
    let can_repeat = once.close || once.error.is_some_and(|error| error.is_retriable());
    let is_steady = class.occurrences.len() > FEW;
    let lasts = fault.length();
    let mut all = vec![(0, once.clone(), lasts)];
    if can_repeat {
        let rank = if is_steady || class.selector.api == "Produce" { 4 } else { 20 };
        all.push((rank, RequestFault { nth: first, times: 2, ..once.clone() }, lasts));
    }
    if can_repeat && is_steady {
        all.push((8, RequestFault { nth: 1, times: 0, ..once.clone() }, Some(LASTS)));
    }
    if first != middle {
        all.push((24, RequestFault { nth: first, ..once.clone() }, lasts));
    }
    if fault == Effect::LostRequest && once.api.ours().is_some_and(can_throttle) {
        all.push((8, RequestFault { close: false, throttle: Some(Span::from_millis(2_500)), ..once }, lasts));
    }
    all
}
