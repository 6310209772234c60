//! The faults that a queue lists for made-up runs without faults.

use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_language::{PlaceEvent, Source};
use tribunal_protocol::ApiKey;
use tribunal_reports::program_hunt::{Outcome, ProgramHunt};
use tribunal_service::run::observed::{Observed, REGISTRY, Request};
use tribunal_service::run::places::SeenPlace;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;

use super::Queue;
use crate::baseline::Baseline;
use crate::fault::{Episode, Fault, requests_of};
use crate::options::Options;
use crate::program_files::ProgramFiles;
use crate::record::Record;
use crate::requests::{Effect, Injection, Owners, Scope, Selector, StableNames, is_fair, suited};
use crate::runner::Runner;
use crate::template::{ClusterFlags, Simulated, Template};
use crate::trial::Starts;

const COMMAND: &str = "name = 'x'\ncluster = { defaults = 'short', fault_atlas = true }\nserve.command = ['true']";
const SERVICE: &str = "name = 'x'
cluster = { defaults = 'short', fault_atlas = true }
topic = [{ name = 'in' }, { name = 'out' }]
app = [{ name = 'db', server = 'redis' }, { name = 'api', command = ['true'] }, { name = 'sink', command = ['true'] }]
workload = [{ kind = 'producer', topic = 'in', serializer = 'json', rate = '5/s', for = '1s' }]
delivery = [{ from = 'in', to = 'out', match = 'json:id' }]";

fn options(scenario: &str, is_simulated: bool) -> Options {
    let (source, flags) = (Source::new("s.toml", scenario), ClusterFlags::default());
    let template = match is_simulated {
        true => Template::simulated(source, &flags, Simulated::default()),
        false => Template::new(Some(source), &flags),
    };
    let (tribunal, serve_flags, command, budget, timeout, skipped_clients, regressions) = Default::default();
    Options {
        tribunal,
        template: template.unwrap_or_else(|wrong| panic!("{wrong}")),
        serve_flags,
        command,
        budget,
        timeout,
        max_delay: if is_simulated { Duration::MAX } else { Duration::from_secs(6) },
        seeds: 0..20,
        part: (1, 1),
        jobs: 1,
        fail_fast: false,
        shrink: true,
        all_faults: false,
        skipped_clients,
        regressions,
        single_faults: false,
        requests_only: false,
        min_coverage: 0,
        accepted: Default::default(),
        earlier: None,
        found_elsewhere: Default::default(),
        has_default_jobs: false,
        has_default_budget: false,
        by_test: false,
        logs: None,
        project: None,
    }
}

fn producing(topics: &[&str]) -> Observed {
    let produce = |topic: &&str| Request {
        api: "Produce".into(),
        topics: vec![topic.to_string()],
        acks: Some(-1),
        timeout_ms: Some(30_000),
        ..Request::default()
    };
    let mut names = Vec::from_iter(topics.iter().map(ToString::to_string));
    names.dedup();
    Observed { requests: topics.iter().map(produce).collect(), names: [vec![], names, vec![]], ..Observed::default() }
}

/// A run in which a program also writes to `db`, and calls `api` without a timeout.
fn calling(program: &str) -> Observed {
    let seen = |(to, text): (&str, &str)| SeenPlace {
        place: serde_json::from_value(
            serde_json::json!({ "call": "Send", "to": to, "text": text, "is_lasting": true }),
        )
        .unwrap(),
        count: 5,
        first_at: 1.0,
        timeout_ms: None,
    };
    let mut run = producing(&["out"; 5]);
    run.requests.push(Request { api: "Fetch".into(), topics: vec!["state".into()], ..Request::default() });
    run.names[1].push("state".into());
    run.survey.clients.insert(program.into());
    run.survey.places.insert(program.into(), [("db", "SET k"), ("api", "POST /a")].map(seen).into());
    run
}

fn with_queue<T>(options: &Options, run: Observed, act: impl FnOnce(&mut Queue<'_>) -> T) -> T {
    let runner = Runner {
        options,
        baseline: &Baseline::of_run(options, run),
        record: &Record::new(ProgramHunt::default(), &|_, _, _| {}),
        files: &ProgramFiles::of(options),
        starts: &Starts::default(),
        started: Instant::now(),
        interrupted: &AtomicBool::new(false),
        saving: Default::default(),
        covered_at: Default::default(),
    };
    let mut queue = Queue::new(&runner);
    queue.move_requests_to_episodes();
    act(&mut queue)
}

fn assert_valid(queue: &Queue<'_>, fault: &Fault, can: Capabilities) -> LiveScenario {
    let text = queue.runner.scenario(&[Episode::of(fault.clone())]);
    LiveScenario::read_for(Source::new("trial", text.clone()), can).unwrap_or_else(|wrong| panic!("{wrong}\n{text}"))
}

#[test]
fn trials_hold_each_single_fault_once_and_pairs_follow() {
    with_queue(&options("name = 'x'", false), producing(&["orders"; 9]), |queue| {
        let (all, mut trials) = (requests_of(&queue.waiting), 0);
        while let Some(draft) = queue.with_fixed_input() {
            let schedule = requests_of(draft.faults());
            assert!(is_fair(&schedule) && schedule.windows(2).all(|pair| pair[0].nth != pair[1].nth));
            draft.faults().for_each(|one| queue.settle(one, one.attempt(Outcome::Passed, "")));
            trials += 1;
        }
        assert!(trials < all.len() && queue.combinations.survived.len() == all.len());
        assert_eq!(SortedSet::from_iter(all.iter().map(|one| one.nth)), [1, 5, 9].into());
        let too_slow = Vec::from_iter(requests_of(&queue.too_slow).iter().map(|one| one.effect));
        assert_eq!(too_slow, [Effect::SlowResponse(30_500); 3]);
        let first = queue.combinations.survived[0].clone();
        assert_eq!((first.effect, queue.combinations.next()), (Effect::LostResponse, Some(vec![first.clone(), first])));
    });
}

#[test]
fn checked_topics_and_a_kill_of_each_group_come_first() {
    let mut run = producing(&["status", "status", "out"]);
    let commit = |group: &str| Request { api: "OffsetCommit".into(), groups: vec![group.into()], ..Request::default() };
    run.requests.extend(["first", "second"].map(commit));
    let own_fault = format!("{SERVICE}\nfault = [{{ at = '9s', request = {{ api = 'Fetch', close = true }} }}]")
        .replace("server = 'redis'", "command = ['true']");
    let order = with_queue(&options(&own_fault, false), run, |queue| {
        let drafts = std::iter::from_fn(|| queue.with_fixed_input());
        Vec::from_iter(drafts.flat_map(|draft| requests_of(draft.faults())).filter(|one| !one.effect.is_refusal()))
    });
    let first_at = |topic| order.iter().position(|one| one.selector.topic.as_deref() == Some(topic)).unwrap();
    assert!(first_at("out") < first_at("status"));
    let kills = order.iter().filter(|one| one.effect == Effect::Kill { applied: false }).take(3);
    assert_eq!(Vec::from_iter(kills.filter_map(|one| one.selector.group.as_deref())), ["first", "second"]);
}

#[test]
fn parts_divide_the_single_faults() {
    let [whole, one, two] = [(1, 1), (1, 2), (2, 2)].map(|part| {
        with_queue(&Options { part, ..options(SERVICE, true) }, calling("sink"), |queue| {
            SortedSet::from_iter(queue.waiting.iter().map(|one| (one.kind, one.attempt(Outcome::Passed, "").faults)))
        })
    });
    assert!(one.is_disjoint(&two) && !one.is_empty() && !two.is_empty());
    assert_eq!(SortedSet::from_iter(one.iter().chain(&two).cloned()), whole);
}

#[test]
fn requests_of_a_recovery_become_targets() {
    with_queue(&options("name = 'x'", false), producing(&["orders"; 9]), |queue| {
        let cause = queue.waiting[0].request.clone().unwrap();
        for class in StableNames::of(&[], &[], Owners::default()).classes(&producing(&["orders", "dead"])) {
            queue.combinations.learn(&queue.profile, &class, &cause);
        }
        let pair = queue.combinations.next().unwrap();
        assert_eq!((&pair[0], pair[1].selector.topic.as_deref(), pair[1].nth), (&cause, Some("dead"), 1));
    });
}

#[test]
fn the_first_trial_of_a_service_fails_every_peer_and_leaves_a_call_unanswered() {
    with_queue(&options(SERVICE, true), calling("sink"), |queue| {
        let opening = queue.opening().unwrap();
        assert!(opening.episodes.iter().all(|one| one.faults.len() == 1) && queue.opening().is_none());
        let has = |peer: &str, event| {
            opening.faults().flat_map(|one| &one.at_place).any(|at| (&*at.seen.place.to, at.event) == (peer, event))
        };
        assert!(has("db", PlaceEvent::Reset) && has("api", PlaceEvent::Reset) && has("api", PlaceEvent::NoReply));
    });
}

#[test]
fn a_service_and_a_command_get_these_kinds_of_faults_in_valid_scenarios() {
    let command =
        format!("{COMMAND}\napp = [{{ name = 'db', server = 'redis' }}, {{ name = 'api', command = ['true'] }}]");
    let of_both = ["call that keeps failing", "lost reply", "outage of a dependency", "rolling restart"];
    for (scenario, program, own) in [
        (
            SERVICE,
            "sink",
            &["exhausted pool", "fault in a recovery", "hours without input", "kill during a late call"][..],
        ),
        (&command, tribunal_language::PlaceFault::COMMAND, &["broker restart", "brokers unreachable"]),
    ] {
        with_queue(&options(scenario, true), calling(program), |queue| {
            let kinds = SortedSet::from_iter(queue.waiting.iter().map(|one| one.kind));
            assert!(of_both.iter().chain(own).all(|kind| kinds.contains(kind)), "{kinds:?}");
            queue.waiting.iter().for_each(|one| drop(assert_valid(queue, one, Capabilities::ANY_DETERMINISTIC)));
        });
    }
}

#[test]
fn every_fault_at_a_request_is_valid_after_the_scenarios_own() {
    let own = "name = 'x'\ncluster = { defaults = 'short', fault_atlas = true }\nfault = [{ at = '1s', request = { api = 'Fetch', close = true } }]\n[[app]]\nname = 'a'\ncommand = ['true']";
    with_queue(&options(own, false), Observed::default(), |queue| {
        for api in ApiKey::ALL.map(ApiKey::name).into_iter().chain([REGISTRY]) {
            let request = Request {
                api: api.into(),
                acks: Some(-1),
                version: 9,
                has_leader_epoch: true,
                asks_for_latest: true,
                groups: vec!["g".into()],
                is_member: api != "JoinGroup",
                ..Request::default()
            };
            for (_, effect) in suited(
                &request,
                Scope { apps: true, refusals: true, counts_records: false, all: true, is_simulated: false },
            ) {
                let selector = Selector { api: api.into(), client: Some("a \"b\"\n".into()), ..Selector::default() };
                let fault = queue.profile.fixed(Injection { selector, nth: 2, effect }, 0);
                let read = assert_valid(queue, &fault, Capabilities::IN_PROCESS);
                assert_eq!(read.plan.request_faults().count() + read.live().outages.len(), 2);
                assert_eq!(read.plan.request_faults().next().unwrap().1.nth, 1);
            }
        }
    });
}

#[test]
fn a_client_is_named_only_where_needed() {
    let named = |runs: [[&str; 2]; 2], skipped: &[String]| {
        let runs = runs.map(|clients| {
            let mut run = producing(&["orders"; 2]);
            run.requests.iter_mut().zip(clients).for_each(|(request, client)| request.client = client.into());
            run.names[0] = clients.map(String::from).to_vec();
            run
        });
        let classes = StableNames::of(&runs, skipped, Owners::default()).classes(&runs[0]);
        Vec::from_iter(classes.into_iter().map(|class| class.selector.client.unwrap_or_default()))
    };
    assert_eq!(named([["a", "a"], ["a", "a"]], &[]), [""]);
    assert_eq!(named([["a", "b"], ["b", "a"]], &[]), ["a", "b"]);
    assert_eq!(named([["a1", "b1"], ["b2", "a2"]], &[]), [""]);
    assert_eq!(named([["a", "b1"], ["a", "b2"]], &["a".into()]), ["a", "#2"]);
}

#[test]
fn generated_names_are_addressed_by_their_order() {
    let runs = [producing(&["orders", "test-17"]), producing(&["orders", "test-93"])];
    let classes = StableNames::of(&runs, &[], Owners::default()).classes(&runs[0]);
    assert_eq!(Vec::from_iter(classes.into_iter().flat_map(|class| class.selector.topic)), ["orders", "#2"]);
}

#[test]
fn a_lost_producer_id_joins_no_other_disconnect() {
    let at =
        |api: &str, effect| Injection { selector: Selector { api: api.into(), ..Selector::default() }, nth: 1, effect };
    let [init, fetch, produce] = ["InitProducerId", "Fetch", "Produce"].map(|api| at(api, Effect::LostResponse));
    assert!(!is_fair(&[fetch.clone(), init.clone()]));
    assert!(is_fair(&[fetch, produce]) && is_fair(&[init, at("OffsetCommit", Effect::Rebalance)]));
}
