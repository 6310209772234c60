//! Consumer groups in the space. They are drawn apart from the strategies, by the seed's hash, so that what a seed draws
//! otherwise stays the same.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{
    AlterTopic, Assignor, Commit, Condition, Crash, Cut, Fault, Group, Pause, Plan, Power, Protocol, Registries, Reset,
    Scenario, ScenarioFault, Shutdown, SlowCpu, SlowLink, SpanRange, Target, Trigger, Workload,
};

use super::commit_steps::stop;
use super::draws::Draws;
use super::static_members::amid_rebalance;

/// The percentage of scenarios with a group.
const GROUPS: u64 = 30;

/// The percentage of the other scenarios that get a group whose static members join amid a rebalance.
const STATIC: u64 = 12;

/// The percentage of scenarios with groups that have a second one, with the same topics.
const TWO: u64 = 15;

/// The percentage of groups with static members in which one returns within its session, before the coordinator changes.
const RETURNING: u64 = 70;

/// The percentage of scenarios with groups whose offsets expire within the run, if they are left alone.
const SHORT_RETENTION: u64 = 50;

/// The names of the groups.
const NAMES: [&str; 2] = ["billing", "audit"];

/// The observations of rebalances, generations, commits and coordinators for which faults wait.
const EVENTS: [ObsKind; 9] = [
    ObsKind::RebalanceStarted,
    ObsKind::GenerationStarted,
    ObsKind::GenerationStarted,
    ObsKind::PartitionsAssigned,
    ObsKind::PartitionsRevoked,
    ObsKind::PartitionsLost,
    ObsKind::CoordinatorLoaded,
    ObsKind::CommitAnswered,
    ObsKind::CommitFetched,
];

/// Adds groups with faults of their members and their coordinators, if the seed draws some.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "group");
    let statics = &mut Draws::new(seed, "static members");
    let is_ordinary = draws.percent(GROUPS);
    if !is_ordinary && !statics.percent(STATIC) {
        return;
    }
    let count = if is_ordinary && draws.percent(TWO) { 2 } else { 1 };
    let protocols = &mut Draws::new(seed, "protocol");
    let variants = &mut Draws::new(seed, "downgrade and pattern");
    let returns = &mut Draws::new(seed, "return of a static member");
    for name in &NAMES[..count] {
        let mut group = group(name, scenario, draws);
        if is_ordinary {
            group = with_variants(with_protocol(group, protocols), variants);
            scenario.faults.extend(return_and_failover(&group, returns).into_iter().flatten().map(ScenarioFault::Once));
        } else {
            let faults = amid_rebalance(&mut group, scenario.duration, statics);
            scenario.faults.extend(faults.into_iter().map(ScenarioFault::Once));
        }
        scenario.workloads.push(Workload::Group(group));
    }
    let cluster = &mut scenario.cluster;
    cluster.offsets_partitions = 1 + draws.below(3) as u32;
    // A delay would gather static members that are meant to come one by one.
    cluster.rebalance_delay = Span::from_millis(if is_ordinary { protocols.pick(&[0, 0, 100, 1_000]) } else { 0 });
    if draws.percent(40) {
        // The internal topic is compacted during the run.
        (cluster.offsets_segment_bytes, cluster.cleaner_backoff) = (4_096, Span::from_millis(300));
    }
    let last = scenario.duration.as_millis().saturating_sub(600).max(1_000);
    for _ in 0..draws.below(5) {
        let at = Span::from_millis(800 + draws.below(last - 800 + 1));
        let fault = fault(scenario, at, draws);
        scenario.faults.extend(fault.map(ScenarioFault::Once));
    }
    if draws.percent(10) {
        let at = Span::from_millis(800 + draws.below(last - 800 + 1));
        let topic = &scenario.topics[0];
        let partitions = Some(topic.partitions + 1 + draws.below(2) as u32);
        let untimed = Fault::new(AlterTopic { topic: topic.name.clone(), partitions, ..AlterTopic::default() });
        scenario.faults.push(ScenarioFault::Once(Fault { trigger: Trigger::At(at), ..untimed }));
    }
    super::make_right(scenario);
}

/// Shortens `offsets.retention.minutes` in some scenarios whose workloads are all drawn. Only plain groups have a right answer
/// then: pipelines and listeners rely on their offsets.
pub(super) fn shorten_retention(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "retention of offsets");
    let names: Vec<&str> = groups_of(scenario).map(|group| group.group.as_str()).collect();
    if !names.is_empty() && names.iter().all(|name| NAMES.contains(name)) && draws.percent(SHORT_RETENTION) {
        scenario.cluster.offsets_retention = Span::from_millis(draws.pick(&[400, 400, 1_500]));
    }
}

/// The time at which the last member of all groups starts.
pub(super) fn last_start(scenario: &Scenario) -> Option<Span> {
    groups_of(scenario).map(|group| group.start + group.start_apart.times(u64::from(group.members) - 1)).max()
}

fn groups_of(scenario: &Scenario) -> impl Iterator<Item = &Group> {
    scenario.workloads.iter().filter_map(|workload| match workload {
        Workload::Group(group) => Some(group),
        _ => None,
    })
}

/// A static member that returns causes no rebalance, so only its own record tells the next coordinator of it.
fn return_and_failover(group: &Group, draws: &mut Draws) -> Option<[Fault; 2]> {
    if !group.fixed || !draws.percent(RETURNING) {
        return None;
    }
    let member = Target::Member(group.group.clone(), draws.below(u64::from(group.members)) as u32);
    let back = stop(member, Span::from_millis(50), draws);
    let moved = stop(Target::Coordinator(group.group.clone()), Span::from_millis(700), draws);
    let at = 1_000 + draws.below(1_500);
    let fault = |(at, untimed)| Fault { trigger: Trigger::At(Span::from_millis(at)), ..untimed };
    Some([(at, back), (at + draws.pick(&[60, 300, 600]), moved)].map(fault))
}

fn group(name: &str, scenario: &Scenario, draws: &mut Draws) -> Group {
    let millis = Span::from_millis;
    let (members, fixed) = (1 + draws.below(5) as u32, draws.percent(25));
    let instances = (fixed && members > 1 && draws.percent(30)).then_some(members - 1);
    Group {
        group: name.to_owned(),
        topics: scenario.topics.iter().map(|topic| topic.name.clone()).collect(),
        members,
        start_apart: millis(draws.pick(&[0, 0, 300])),
        assignor: draws.pick(&[Assignor::Range, Assignor::RoundRobin, Assignor::Sticky, Assignor::CooperativeSticky]),
        fixed,
        instances,
        commit: draws.pick(&[Commit::After, Commit::After, Commit::Auto, Commit::Before]),
        commit_interval: millis(draws.pick(&[200, 500])),
        processing: SpanRange { min: Span::ZERO, max: millis(draws.pick(&[0, 0, 1, 5])) },
        max_poll_records: draws.pick(&[50, 50, 5]),
        session_timeout: millis(draws.pick(&[1_000, 2_000])),
        heartbeat_interval: millis(300),
        max_poll_interval: millis(draws.pick(&[1_500, 4_000])),
        metadata_max_age: millis(draws.pick(&[1_000, 5_000])),
        ..Group::default()
    }
}

/// Chooses the group's protocol, which is the classic one in half of all cases. The other one has assignors of its own.
fn with_protocol(group: Group, draws: &mut Draws) -> Group {
    let protocol = draws.pick(&[
        Protocol::Classic,
        Protocol::Classic,
        Protocol::Classic,
        Protocol::Consumer,
        Protocol::Consumer,
        Protocol::Upgrade,
    ]);
    let assignor = match protocol {
        Protocol::Consumer => draws.pick(&[Assignor::Uniform, Assignor::Range]),
        Protocol::Classic | Protocol::Upgrade | Protocol::Downgrade => group.assignor,
    };
    Group { protocol, assignor, ..group }
}

/// Makes some upgrades downgrades, and lets some groups subscribe by pattern.
fn with_variants(group: Group, draws: &mut Draws) -> Group {
    let is_downgrade = draws.percent(35) && group.protocol == Protocol::Upgrade;
    let protocol = if is_downgrade { Protocol::Downgrade } else { group.protocol };
    Group { protocol, by_pattern: draws.percent(8), ..group }
}

/// A fault of a member or of a coordinator, at this time or some time after an event of a group. `None` if the scenario
/// has no group.
pub(crate) fn fault(scenario: &Scenario, at: Span, draws: &mut Draws) -> Option<Fault> {
    let groups: Vec<&Group> = groups_of(scenario).collect();
    let group = *groups.get(draws.below(groups.len().max(1) as u64) as usize)?;
    let waits = draws.percent(45);
    let (trigger, after) = match waits {
        true => {
            let (event, count) = (draws.pick(&EVENTS), 1 + draws.below(6) as u32);
            let after = draws.pick(&[0, 0, 5, 50, 400]);
            (Trigger::When(Condition::Observed { event, of: None, count }), Span::from_millis(after))
        }
        false => (Trigger::At(at), Span::ZERO),
    };
    Some(Fault { trigger, after, ..action(group, waits, draws) })
}

fn action(group: &Group, waits: bool, draws: &mut Draws) -> Fault {
    let coordinator = Target::Coordinator(group.group.clone());
    let member = Target::Member(group.group.clone(), draws.below(u64::from(group.members)) as u32);
    let is_member = draws.percent(55);
    let broker = match (waits && draws.percent(20), is_member) {
        (true, _) => Target::Subject,
        (false, true) => member.clone(),
        (false, false) => coordinator.clone(),
    };
    let lasts = Span::from_millis(draws.pick(&[50, 700, 2_500]));
    match draws.below(8) {
        0 | 1 => {
            let power = draws.pick(&[Power::Kept, Power::Lost]);
            Fault::new(Crash { broker, power, ..Crash::default() }).lasting(lasts)
        }
        2 | 3 => Fault::new(Pause { broker }).lasting(lasts),
        4 => Fault::new(Shutdown { broker }).lasting(lasts),
        5 => Fault::new(Cut { isolate: Some(broker), ..Cut::default() }).lasting(lasts),
        6 => match draws.percent(50) {
            true => Fault::new(Reset { between: [member, coordinator], half_open: draws.percent(30) }),
            false => {
                let latency = SpanRange { min: Span::from_millis(20), max: Span::from_millis(draws.pick(&[100, 900])) };
                Fault::new(SlowLink { between: [member, coordinator], latency, bandwidth: None }).lasting(lasts)
            }
        },
        _ => Fault::new(SlowCpu { broker, event: Span::from_millis(draws.pick(&[1, 5])) }).lasting(lasts),
    }
}

/// Drops the faults that name a group which the plan has no more.
pub(crate) fn drop_orphans(plan: &mut Plan) {
    let known = |name: &String| {
        plan.workloads.iter().any(|workload| match workload {
            Workload::Group(group) => {
                group.group == *name || (0..group.members).any(|member| group.transactional_id(member) == *name)
            }
            Workload::Producer(producer) => producer.transactional_ids().contains(name),
            Workload::Consumer(_) => false,
            Workload::Registry(_) => *name == Registries::NAME,
        })
    };
    let of = |fault: &Fault| match &fault.trigger {
        Trigger::When(Condition::Observed { of, .. }) => of.clone(),
        _ => None,
    };
    let named = |target: &Target| match target {
        Target::Coordinator(group) | Target::Member(group, _) | Target::Members(group) => known(group),
        _ => true,
    };
    let faults = std::mem::take(&mut plan.faults);
    plan.faults =
        faults.into_iter().filter(|fault| fault.action.targets().into_iter().chain(&of(fault)).all(named)).collect();
}
