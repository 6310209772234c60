//! Service during faults: for each promise, a cluster that keeps it, or has an excuse, and one that does not.

use std::cell::Cell;
use std::collections::BTreeMap;

use tribunal_common::{ClientObs, METADATA_LOG, Obs, QuorumRole, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{Excuse, Kept, Limits, Property, RunEvent, Scene, Service, TopicFacts, Violation};
use tribunal_protocol::{ErrorCode, Str};

use crate::common::{ORDERS, PRODUCER, Trial, append, committed, follows, leads, role, votes, with};

/// A world in which every node is undisturbed from the start, except for what a test says.
#[derive(Default)]
struct World {
    /// The nodes that nobody hears, and since when.
    silent: BTreeMap<NodeId, Time>,
    /// The disks that have failed, and until when.
    failed: BTreeMap<NodeId, Time>,
    told: BTreeMap<NodeId, Time>,
    high_watermark: i64,
    min_insync: Option<i32>,
    segments: Vec<(i64, u64)>,
    /// How often a look has asked for the high watermark of a partition.
    partition_questions: Cell<u32>,
}

impl Scene for World {
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time> {
        (!nodes.iter().any(|node| self.silent.contains_key(node))).then_some(Time(0))
    }
    fn silent_since(&self, from: NodeId, _: NodeId) -> Option<Time> {
        self.silent.get(&from).copied()
    }
    fn has_failed_since(&self, node: NodeId, since: Time) -> bool {
        self.failed.get(&node).is_some_and(|until| *until >= since)
    }
    fn told_at(&self, node: NodeId) -> Option<Time> {
        self.told.get(&node).copied()
    }
    fn high_watermark(&self, _: NodeId, _: TopicIdPartition) -> Option<i64> {
        self.partition_questions.update(|count| count + 1);
        Some(self.high_watermark)
    }
    fn min_insync(&self, _: NodeId, _: TopicIdPartition) -> Option<i32> {
        self.min_insync
    }
    fn segments(&self, _: NodeId, _: TopicIdPartition) -> Vec<(i64, u64)> {
        self.segments.clone()
    }
    fn transaction_log(&self, _: NodeId, _: &Str) -> Option<TopicIdPartition> {
        Some(ORDERS)
    }
}

/// Broker 1 leads the quorum and orders/0 in epoch 1. Each observation takes a millisecond, and every bound is 5 s.
struct Cluster {
    trial: Trial,
    service: Service,
    world: World,
}

impl Cluster {
    fn new() -> Cluster {
        let bound = Span::from_secs(5);
        let limits = Limits {
            look: Span::from_secs(1),
            acknowledge: bound,
            elect: bound,
            fence: bound,
            high_watermark: bound,
            in_sync: bound,
            log_start: bound,
            has_durable_deletions: true,
            resign: bound,
            retention: bound,
            settle: Span::from_millis(5),
            settle_quorum: Span::from_millis(5),
            lag: Span::from_millis(20),
            settle_replica: Span::from_millis(50),
            unfence: bound,
        };
        let mut cluster = Cluster { trial: Trial::quorum(0), service: Service::new(limits), world: World::default() };
        cluster.tells(1, committed(1, 1, 1, &[1, 2, 3]));
        cluster.tells(1, leads(1, 0));
        cluster.tells(2, follows(1, 1));
        cluster.tells(3, follows(1, 1));
        cluster
    }

    fn tells(&mut self, node: u32, obs: Obs) {
        self.trial.holds(node, obs.clone());
        let at = self.trial.now();
        self.service.observe(at, NodeId(node), &obs, self.trial.invariants.truth());
    }

    /// Looks once a second until `until`, in seconds.
    fn looks(&mut self, until: u64) -> Vec<Violation> {
        let looks = 1..=until;
        let truth = self.trial.invariants.truth();
        looks.flat_map(|second| self.service.look(Time::from_millis(second * 1_000), truth, &self.world)).collect()
    }

    #[track_caller]
    fn keeps(&mut self) {
        assert_eq!(self.looks(20), []);
    }

    #[track_caller]
    fn breaks(&mut self, property: Property, detail: &str) {
        let found = self.looks(20);
        let told: Vec<_> = found.iter().map(|violation| (violation.property, &violation.detail[..])).collect();
        assert_eq!(told, [(property, detail)]);
    }

    fn silences(&mut self, node: u32) {
        self.world.silent.insert(NodeId(node), Time::from_millis(1_000));
    }
}

fn appends_on_all(cluster: &mut Cluster) {
    (1..=3).for_each(|node| cluster.tells(node, append(0, 1)));
}

#[test]
fn a_high_watermark_reaches_what_the_isr_holds() {
    let mut cluster = Cluster::new();
    appends_on_all(&mut cluster);
    cluster.world.high_watermark = 1;
    cluster.keeps();
    let mut stuck = Cluster::new();
    appends_on_all(&mut stuck);
    let detail =
        "orders/0: b1 keeps its high watermark at 0, and all of its ISR (b1, b2, b3) has held offsets up to 0 for 6s";
    stuck.breaks(Property::HighWatermarkAdvances, detail);
    let mut excused = Cluster::new();
    appends_on_all(&mut excused);
    excused.silences(3);
    excused.keeps();
    let mut below = Cluster::new();
    below.tells(1, committed(2, 1, 1, &[1, 2]));
    appends_on_all(&mut below);
    below.silences(3);
    below.world.min_insync = Some(3);
    below.keeps();
}

#[test]
fn a_follower_that_has_caught_up_is_back_in_the_isr() {
    let outside = || {
        let mut cluster = Cluster::new();
        appends_on_all(&mut cluster);
        cluster.world.high_watermark = 1;
        cluster.tells(1, committed(2, 1, 1, &[1, 2]));
        cluster
    };
    let detail = "orders/0: b3 has held everything below high watermark 1 for 6s, and is not in the ISR";
    outside().breaks(Property::FollowerRejoins, detail);
    let mut excused = outside();
    excused.silences(3);
    excused.keeps();
    let mut back = outside();
    back.tells(1, committed(3, 1, 1, &[1, 2, 3]));
    back.keeps();
}

#[test]
fn a_follower_that_stands_still_breaks_its_promise_too() {
    let mut cluster = Cluster::new();
    (1..=2).for_each(|node| cluster.tells(node, append(0, 1)));
    cluster.world.high_watermark = 1;
    cluster.tells(1, committed(2, 1, 1, &[1, 2]));
    let detail = "orders/0: b3 has stood at log end 0 for 6s, and its leader's log ends at 1";
    cluster.breaks(Property::FollowerRejoins, detail);
}

#[test]
fn a_broker_that_reaches_the_controller_is_unfenced() {
    let registers = || {
        let mut cluster = Cluster::new();
        cluster.tells(1, Obs::BrokerRegistered { offset: 9, broker: 3, epoch: 9 });
        cluster
    };
    registers()
        .breaks(Property::FollowerRejoins, "b3 is still fenced, and nothing has kept it from the controller for 6s");
    let mut unfenced = registers();
    unfenced.tells(1, Obs::BrokerUnfenced { offset: 10, broker: 3 });
    unfenced.keeps();
    let mut excused = registers();
    excused.silences(3);
    excused.keeps();
}

#[test]
fn a_follower_leaves_the_isr_only_for_a_reason() {
    let shrinks = || {
        let mut cluster = Cluster::new();
        // Nothing happens for longer than a follower needs to recover.
        (0..60).for_each(|epoch| cluster.tells(2, Obs::ControllerActive { epoch }));
        cluster.tells(1, committed(2, 1, 1, &[1, 2]));
        cluster
    };
    let found = shrinks().looks(1);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0].detail.starts_with("orders/0: b3 leaves the ISR, and nothing has kept it from its leader b1 for"),
        "{found:?}"
    );
    let mut excused = shrinks();
    excused.silences(3);
    assert_eq!(excused.looks(1), []);
    let added_for = |events: i32| {
        let mut cluster = Cluster::new();
        cluster.tells(1, committed(2, 1, 1, &[1, 2]));
        (0..60).for_each(|epoch| cluster.tells(2, Obs::ControllerActive { epoch }));
        cluster.tells(1, committed(3, 1, 1, &[1, 2, 3]));
        (0..events).for_each(|epoch| cluster.tells(2, Obs::ControllerActive { epoch }));
        cluster.tells(1, committed(4, 1, 1, &[1, 2]));
        cluster.looks(1).iter().filter(|violation| violation.property == Property::NoNeedlessShrink).count()
    };
    assert_eq!((added_for(1), added_for(60)), (0, 1), "a follower that has just joined may not reach the end");
    let mut unregistered = shrinks();
    unregistered.tells(1, Obs::BrokerUnregistered { offset: 9, broker: 3 });
    unregistered.tells(1, Obs::BrokerRegistered { offset: 10, broker: 3, epoch: 10 });
    unregistered.tells(1, Obs::BrokerUnfenced { offset: 11, broker: 3 });
    assert_eq!(unregistered.looks(1), []);
    let mut fenced = shrinks();
    fenced.tells(1, Obs::BrokerFenced { offset: 9, broker: 3 });
    assert!(fenced.looks(1).iter().all(|violation| violation.property != Property::NoNeedlessShrink));
}

#[test]
fn only_a_follower_that_appends_and_stays_behind_may_leave_the_isr() {
    // The leader's log ends at 3, 6, 9 and so on at the looks, and the follower's at these offsets.
    let is_needless = |ends: &[i64]| {
        let mut cluster = Cluster::new();
        (0..60).for_each(|epoch| cluster.tells(2, Obs::ControllerActive { epoch }));
        let mut held = 0;
        for (look, &end) in (0..).zip(ends) {
            (3 * look..3 * look + 3).for_each(|offset| cluster.tells(1, append(offset, 1)));
            (std::mem::replace(&mut held, end)..end).for_each(|offset| cluster.tells(3, append(offset, 1)));
            assert_eq!(cluster.looks(1), []);
        }
        cluster.tells(1, committed(2, 1, 1, &[1, 2]));
        cluster.looks(1).iter().any(|violation| violation.property == Property::NoNeedlessShrink)
    };
    assert!(!is_needless(&[1, 2, 3]));
    assert!(is_needless(&[1, 2, 2]), "it has stopped fetching");
    assert!(is_needless(&[1, 6, 7]), "it was level at a look");
    assert!(!is_needless(&[1, 2, 3, 12]), "its leader may not know yet that it is level");
    assert!(is_needless(&[1, 2, 3, 12, 15]), "it has been level for two looks");
}

#[test]
fn a_quorum_leader_without_a_majority_resigns() {
    let mut cluster = Cluster::new();
    cluster.silences(3);
    cluster.keeps();
    cluster.silences(2);
    let detail = "b1 still leads the quorum, and has heard no majority of the voters for 6s";
    cluster.breaks(Property::IsolatedLeaderEnds, detail);
    let mut resigned = Cluster::new();
    resigned.silences(2);
    resigned.silences(3);
    resigned.tells(1, role(QuorumRole::Resigned, 1, -1));
    resigned.keeps();
}

#[test]
fn a_leader_that_the_controller_does_not_hear_is_replaced() {
    let led_by_2 = || {
        let mut cluster = Cluster::new();
        cluster.tells(1, committed(2, 2, 2, &[1, 2, 3]));
        cluster.silences(2);
        cluster
    };
    let detail = "orders/0: b2 still leads, and b1, the controller, has not heard it for 6s";
    let unheard = |mut cluster: Cluster| {
        let mut found = cluster.looks(7);
        found.retain(|violation| violation.property == Property::IsolatedLeaderEnds);
        found.into_iter().map(|violation| violation.detail).collect::<Vec<_>>()
    };
    assert_eq!(unheard(led_by_2()), [detail]);
    let mut replaced = led_by_2();
    replaced.tells(1, committed(3, 1, 3, &[1, 3]));
    assert!(unheard(replaced).is_empty());
}

#[test]
fn voters_that_reach_each_other_have_a_leader() {
    let mut cluster = Cluster::new();
    cluster.tells(1, role(QuorumRole::Resigned, 1, -1));
    let detail = "b1, b2 are a majority of the voters and reach each other, and have had no leader for 6s";
    cluster.breaks(Property::MajorityElects, detail);
}

#[test]
fn a_voter_without_its_metadata_counts_once_it_has_fetched_it() {
    let leaderless = |has_fetched: bool| {
        let mut cluster = Cluster::new();
        cluster.trial.invariants.on_crash(Time(0), NodeId(3), false);
        cluster.service.on_metadata_lost(NodeId(3));
        cluster.trial.invariants.on_start(NodeId(3));
        if has_fetched {
            let value = cluster.trial.invariants.truth().committed_end(METADATA_LOG);
            cluster.tells(3, Obs::HighWatermark { partition: METADATA_LOG, value, leader: false });
        }
        cluster.looks(1);
        cluster.tells(1, role(QuorumRole::Resigned, 1, -1));
        cluster.silences(2);
        cluster
    };
    leaderless(false).keeps();
    let detail = "b1, b3 are a majority of the voters and reach each other, and have had no leader for 6s";
    leaderless(true).breaks(Property::MajorityElects, detail);
}

#[test]
fn nobody_is_replaced_without_a_reason() {
    let elects_2 = || {
        let mut cluster = Cluster::new();
        cluster.tells(2, role(QuorumRole::Candidate, 2, -1));
        cluster.tells(3, votes(2, 2));
        cluster.tells(2, role(QuorumRole::Leader, 2, 2));
        cluster
    };
    let found = elects_2().looks(1);
    assert_eq!(found[0].property, Property::NoNeedlessElection);
    assert!(
        found[0].detail.starts_with("b2 becomes quorum leader in epoch 2, and no fault had affected b1"),
        "{found:?}"
    );
    let mut excused = elects_2();
    excused.silences(1);
    assert_eq!(excused.looks(1), []);
    let mut had_no_majority = elects_2();
    had_no_majority.silences(3);
    had_no_majority.service.on_metadata_lost(NodeId(1));
    assert_eq!(had_no_majority.looks(1), []);

    let mut fenced = Cluster::new();
    fenced.tells(1, Obs::BrokerFenced { offset: 9, broker: 2 });
    let found = fenced.looks(1);
    assert!(found[0].detail.starts_with("b2 is fenced, and nothing has kept it from the controller for"), "{found:?}");

    let mut replaced = Cluster::new();
    replaced.tells(1, committed(2, 3, 2, &[1, 2, 3]));
    let found = replaced.looks(1);
    assert!(found[0].detail.starts_with("orders/0: b3 replaces b1, which nothing has kept"), "{found:?}");
    let mut preferred = Cluster::new();
    preferred.tells(1, committed(2, 3, 2, &[1, 2, 3]));
    preferred.silences(1);
    preferred.looks(1);
    preferred.world.silent.clear();
    preferred.tells(1, committed(3, 1, 3, &[1, 2, 3]));
    assert_eq!(preferred.looks(1), []);
    preferred.service.set_preferred_elections(false);
    preferred.tells(1, committed(4, 3, 4, &[1, 2, 3]));
    preferred.silences(1);
    preferred.looks(1);
    preferred.world.silent.clear();
    preferred.tells(1, committed(5, 1, 5, &[1, 2, 3]));
    assert!(preferred.looks(1)[0].detail.starts_with("orders/0: b1 replaces b3"), "nobody has asked for it");
}

#[test]
fn a_broker_stops_only_for_a_reason_that_the_world_knows() {
    let offline = || {
        let mut cluster = Cluster::new();
        cluster.service.on_start(Time(7), NodeId(2));
        cluster.tells(2, Obs::LogDirOffline { why: "read a segment".into() });
        cluster
    };
    let detail = "b2 takes its log directory offline (read a segment), and no fault has made its disk fail since the process started";
    offline().breaks(Property::NoNeedlessStop, detail);
    let mut harmed = offline();
    harmed.world.failed.insert(NodeId(2), Time(8));
    harmed.keeps();
    let mut healed_before = offline();
    healed_before.world.failed.insert(NodeId(2), Time(6));
    healed_before.breaks(Property::NoNeedlessStop, detail);
    let mut halted = Cluster::new();
    halted.service.on_start(Time(1), NodeId(3));
    halted.service.on_halt(Time(9), NodeId(3), "controlled shutdown");
    halted.world.told.insert(NodeId(3), Time(5));
    halted.keeps();
    halted.service.on_start(Time(10), NodeId(3));
    halted.service.on_halt(Time(19), NodeId(3), "controlled shutdown");
    let detail =
        "b3 ends its process (controlled shutdown), and no fault has made its disk fail since the process started";
    halted.breaks(Property::NoNeedlessStop, detail);
}

#[test]
fn what_is_sent_to_a_healthy_partition_is_acknowledged() {
    let sends = || {
        let mut cluster = Cluster::new();
        let send = ClientObs::Send { id: 0, partition: ORDERS, key: None, value: None };
        cluster.tells(PRODUCER, Obs::Client(send));
        cluster
    };
    let detail = "orders/0: b8 has had nothing acknowledged for 5985ms, and no fault has affected it, the leader b1 and the ISR \
                  (b1, b2, b3)";
    let found = sends().looks(20);
    assert_eq!(found.len(), 1, "{found:?}");
    let shape = |text: &str| text.replace(|c: char| c.is_ascii_digit() || c == '.', "");
    assert_eq!((found[0].property, shape(&found[0].detail)), (Property::ServedInTime, shape(detail)));
    let mut answered = sends();
    answered.tells(PRODUCER, Obs::Client(ClientObs::Failed { id: 0, error: 10, definite: true }));
    answered.keeps();
    let mut leaderless = sends();
    leaderless.tells(1, committed(2, -1, 2, &[2]));
    let found = leaderless.looks(20);
    assert!(found.iter().any(|violation| violation.detail.contains("nobody leads")), "{found:?}");
    let mut below_min_insync = sends();
    below_min_insync.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 2, kept: None });
    below_min_insync.tells(1, committed(2, 1, 1, &[1]));
    below_min_insync.silences(2);
    below_min_insync.silences(3);
    assert!(below_min_insync.looks(20).iter().all(|violation| violation.property != Property::ServedInTime));
}

#[test]
fn a_library_with_a_full_buffer_waits_for_every_partition() {
    let is_late = |memory: u64| {
        let (mut cluster, other) = (Cluster::new(), TopicIdPartition { partition: 1, ..ORDERS });
        cluster.service.add_library_buffer(memory, 1_000);
        let state = committed(2, -1, 1, &[]);
        cluster.tells(1, with(state, |state| state.partition = other));
        for (id, partition) in [(0, other), (1, ORDERS)] {
            cluster.tells(PRODUCER, Obs::Client(ClientObs::Send { id, partition, key: None, value: None }));
        }
        let is_it = |one: &Violation| (one.property, one.partition) == (Property::ServedInTime, Some(ORDERS));
        cluster.looks(20).iter().any(is_it)
    };
    assert_eq!([is_late(2_000), is_late(2_001)], [false, true]);
}

#[test]
fn a_healthy_partition_does_not_keep_refusing_valid_records() {
    // A record a second, for 10 s. Only the one with this number is acknowledged.
    let refused = |error: ErrorCode, acknowledged: Option<u64>, silent: Option<u32>| {
        let mut cluster = Cluster::new();
        silent.into_iter().for_each(|node| cluster.silences(node));
        let (truth, mut found) = (cluster.trial.invariants.truth(), Vec::new());
        for id in 0..10 {
            let at = Time::from_millis(1_000 * (id + 1));
            let outcome = match Some(id) == acknowledged {
                true => ClientObs::Acknowledged { id, partition: ORDERS, offset: 0 },
                false => ClientObs::Failed { id, error: error.code(), definite: true },
            };
            for obs in [ClientObs::Send { id, partition: ORDERS, key: None, value: None }, outcome] {
                cluster.service.observe(at, NodeId(PRODUCER), &Obs::Client(obs), truth);
            }
            found.extend(cluster.service.look(at, truth, &cluster.world));
        }
        found.into_iter().map(|violation| violation.detail).collect::<Vec<_>>()
    };
    let detail = "orders/0: b8 has had nothing acknowledged for 6s, its records fail with NOT_ENOUGH_REPLICAS, and no fault has \
                  affected it, the leader b1 and the ISR (b1, b2, b3)";
    assert_eq!(refused(ErrorCode::NotEnoughReplicas, None, None), [detail]);
    assert!(refused(ErrorCode::NotEnoughReplicas, Some(5), None).is_empty());
    assert!(refused(ErrorCode::NotEnoughReplicas, None, Some(3)).is_empty());
    assert!(refused(ErrorCode::MessageTooLarge, None, None).is_empty());
}

#[test]
fn retention_keeps_and_deletes_what_its_settings_say() {
    let with = |kept: Kept, segments: &[(i64, u64)]| {
        let mut cluster = Cluster::new();
        cluster.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 1, kept: Some(kept) });
        appends_on_all(&mut cluster);
        (1..=3).for_each(|node| cluster.tells(node, append(1, 1)));
        cluster.tells(1, crate::common::exposes(2));
        cluster.world.high_watermark = 2;
        cluster.world.segments = segments.to_vec();
        cluster
    };
    let deletes = |cluster: &mut Cluster| cluster.tells(1, Obs::LogStart { log: ORDERS, start: 1, emptied: false });
    let mut unasked = with(Kept::default(), &[(1, 80)]);
    deletes(&mut unasked);
    let detail = "orders/0: b1 deletes the records before offset 1: no setting lets it delete anything";
    unasked.breaks(Property::RetainedAsSet, detail);
    let mut too_much = with(Kept { bytes: Some(100), ..Kept::default() }, &[(1, 80)]);
    deletes(&mut too_much);
    let detail = "orders/0: b1 deletes the records before offset 1: keeps 80 bytes, and retention.bytes is 100";
    let steps: Vec<_> =
        too_much.service.clone().look(Time(0), too_much.trial.invariants.truth(), &too_much.world).remove(0).cause;
    assert!(matches!(&steps[..], [step] if step.text == "deletes the records before offset 1"), "{steps:?}");
    too_much.breaks(Property::RetainedAsSet, detail);
    let mut enough = with(Kept { bytes: Some(80), largest: Some(80), ..Kept::default() }, &[(1, 80)]);
    deletes(&mut enough);
    enough.keeps();
    for (bytes, by_age) in [(80, 0), (100, 1)] {
        let mut both = with(Kept { age: Some(Span::from_secs(1)), bytes: Some(bytes), ..Kept::default() }, &[(1, 80)]);
        deletes(&mut both);
        both.keeps();
        assert_eq!(both.service.deleted_by_age().len(), by_age, "retention.bytes is {bytes}");
    }
    let mut too_little = with(Kept { bytes: Some(80), largest: Some(80), ..Kept::default() }, &[(0, 50), (1, 80)]);
    let detail = "orders/0: b1 has kept its segment from offset 0 on for 6s too long: 80 bytes are behind it, and \
                  retention.bytes is 80";
    too_little.breaks(Property::RetainedAsSet, detail);
}

#[test]
fn a_coordinator_ends_a_transaction_after_its_timeout() {
    let moved = |state| Obs::TransactionMoved { id: "shop".into(), producer: (7, 0), state, partitions: Vec::new() };
    let open = |seconds| {
        let mut cluster = Cluster::new();
        cluster.world.min_insync = Some(2);
        cluster.service.set_transaction_timeout("shop".into(), Span::from_secs(seconds));
        cluster.tells(1, moved(TransactionState::Open));
        cluster
    };
    let found: Vec<_> = open(2).looks(20).iter().map(|violation| (violation.property, violation.at)).collect();
    assert_eq!(found, [(Property::TransactionTimesOut, Time::from_millis(8_000))]);
    open(60).keeps();
    let mut ended = open(2);
    ended.tells(1, moved(TransactionState::Aborting));
    ended.keeps();
    let mut held_up = open(2);
    held_up.trial.invariants.on_crash(Time(0), NodeId(3), false);
    held_up.trial.invariants.on_start(NodeId(3));
    assert!(held_up.looks(20).iter().all(|violation| violation.property != Property::TransactionTimesOut));
    let mut excused = open(2);
    excused.silences(3);
    excused.keeps();
}

#[test]
fn a_log_start_survives_a_restart_once_there_was_time_to_write_it() {
    let restarted = |seconds: u64, start: i64| {
        let mut cluster = Cluster::new();
        let tell = |cluster: &mut Cluster, obs| {
            cluster.service.observe(Time(0), NodeId(2), &obs, cluster.trial.invariants.truth())
        };
        tell(&mut cluster, Obs::LogStart { log: ORDERS, start: 7, emptied: false });
        assert_eq!(cluster.looks(seconds), []);
        tell(&mut cluster, Obs::LogOpened { log: ORDERS, start, kept: 0 });
        // What the leader says afterwards is no excuse.
        let told = Obs::LogStart { log: ORDERS, start: 8, emptied: false };
        cluster.service.observe(Time(1), NodeId(2), &told, cluster.trial.invariants.truth());
        cluster
    };
    restarted(10, 7).keeps();
    restarted(4, 0).keeps();
    restarted(10, 0)
        .breaks(Property::DeletedAsAsked, "orders/0: the log start of b2 goes back from 7 to 0 at a restart");
    let mut wiped = restarted(10, 0);
    wiped.trial.invariants.note(Time(0), RunEvent::HarmedDisk(NodeId(2)));
    wiped.keeps();
}

/// A cluster whose leader has acknowledged the deletion of the first record, which these brokers have deleted.
fn deleted_on(brokers: &[u32], isr: &[i32]) -> Cluster {
    let mut cluster = Cluster::new();
    appends_on_all(&mut cluster);
    cluster.tells(1, crate::common::exposes(1));
    cluster.world.high_watermark = 1;
    cluster.tells(1, committed(2, 1, 1, isr));
    brokers.iter().for_each(|&node| cluster.tells(node, Obs::LogStart { log: ORDERS, start: 1, emptied: false }));
    cluster.tells(1, Obs::DeletionAcknowledged { partition: ORDERS, epoch: 1, start: 1 });
    cluster
}

fn undeleted(mut cluster: Cluster) -> Option<String> {
    cluster.looks(1).into_iter().find(|found| found.property == Property::DeletedAsAsked).map(|found| found.detail)
}

#[test]
fn the_isr_has_an_acknowledged_log_start_on_disk() {
    assert_eq!(undeleted(deleted_on(&[1, 2], &[1, 2])), None);
    let detail = "orders/0: b3 is in the ISR with log start 0, and the deletion before 1 is acknowledged";
    assert_eq!(undeleted(deleted_on(&[1, 2], &[1, 2, 3])).as_deref(), Some(detail));
    let mut restarted = deleted_on(&[1, 2], &[1, 2]);
    let opened = Obs::LogOpened { log: ORDERS, start: 0, kept: 0 };
    restarted.service.observe(Time(0), NodeId(2), &opened, restarted.trial.invariants.truth());
    let detail = "orders/0: the log start of b2 goes back from 1 to 0 at a restart";
    assert_eq!(undeleted(restarted).as_deref(), Some(detail));
}

#[test]
fn a_later_leader_has_an_acknowledged_log_start() {
    let led_by = |leader: i32| {
        let mut cluster = deleted_on(&[1, 2], &[1, 2]);
        cluster.tells(1, committed(3, 1, 1, &[1, 2, 3]));
        cluster.tells(1, committed(4, leader, 2, &[1, 2, 3]));
        cluster.tells(leader as u32, leads(2, 1));
        cluster
    };
    assert_eq!(undeleted(led_by(2)), None);
    let detail = "orders/0: b3 leads with log start 0, and the deletion before 1 is acknowledged";
    assert_eq!(undeleted(led_by(3)).as_deref(), Some(detail));
    let mut harmed = led_by(3);
    harmed.trial.invariants.note(Time(0), RunEvent::HarmedDisk(NodeId(3)));
    assert_eq!(undeleted(harmed), None);
}

#[test]
fn a_committed_record_has_reached_min_insync_replicas() {
    let commits = |before: &dyn Fn(&mut Cluster)| {
        let mut cluster = Cluster::new();
        cluster.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 2, kept: None });
        cluster.tells(1, committed(2, 1, 1, &[1]));
        cluster.tells(1, append(0, 1));
        before(&mut cluster);
        cluster.tells(1, crate::common::exposes(1));
        cluster.looks(1).pop().map(|found| found.detail)
    };
    let detail = "orders/0: b1 commits offset 0, which has reached only b1, and min.insync.replicas is 2";
    assert_eq!(commits(&|_| ()).as_deref(), Some(detail));
    assert_eq!(commits(&|cluster| cluster.tells(2, append(0, 1))), None);
    assert_eq!(commits(&|cluster| cluster.service.on_zombie(NodeId(2))), None);
    let loses_it = |cluster: &mut Cluster| {
        cluster.tells(2, append(0, 1));
        cluster.tells(2, Obs::LogOpened { log: ORDERS, start: 0, kept: 0 });
    };
    assert_eq!(commits(&loses_it), None);
}

#[test]
fn kafka_before_3_7_owes_copies_only_to_acks_all() {
    // The leader alone is in sync when it exposes the record. These followers have it when the producer is told.
    let acknowledges = |producer: u32, followers: &[u32]| {
        let mut cluster = Cluster::new();
        cluster.service.set_strict_min_insync(false);
        cluster.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 2, kept: None });
        for obs in [committed(2, 1, 1, &[1]), append(0, 1), crate::common::exposes(1)] {
            cluster.tells(1, obs);
        }
        followers.iter().for_each(|&follower| cluster.tells(follower, append(0, 1)));
        cluster.tells(producer, Obs::Client(ClientObs::Acknowledged { id: 0, partition: ORDERS, offset: 0 }));
        cluster.looks(1).pop().map(|found| (found.property, found.detail))
    };
    let detail = "orders/0: b8 gets offset 0 acknowledged with acks=all, which has reached only b1, and min.insync.replicas is 2";
    assert_eq!(acknowledges(PRODUCER, &[]), Some((Property::MinInsyncHeld, detail.to_owned())));
    assert_eq!(acknowledges(PRODUCER, &[2]), None);
    assert_eq!(acknowledges(PRODUCER + 1, &[]), None, "acks=1 promises no copies");
}

/// A cluster whose partition has one committed record, in a segment that is due at an age of 7 s.
fn idle_with_one_record() -> Cluster {
    let mut cluster = Cluster::new();
    let kept = Kept { oldest: Some(Span::from_secs(7)), ..Kept::default() };
    cluster.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 1, kept: Some(kept) });
    appends_on_all(&mut cluster);
    cluster.tells(1, crate::common::exposes(1));
    cluster.world.high_watermark = 1;
    cluster.world.segments = vec![(0, 80)];
    cluster
}

#[test]
fn an_idle_partition_is_not_looked_at_again() {
    let mut cluster = idle_with_one_record();
    assert_eq!(cluster.looks(1), []);
    assert!(cluster.world.partition_questions.take() > 0);
    assert_eq!(cluster.looks(7), []);
    assert_eq!(cluster.world.partition_questions.get(), 0);
}

#[test]
fn the_segment_of_an_idle_partition_becomes_too_old() {
    let found = idle_with_one_record().looks(20);
    let found = Vec::from_iter(found.iter().map(|violation| (violation.property, violation.at)));
    assert_eq!(found, [(Property::RetainedAsSet, Time::from_millis(14_000))]);
}

#[test]
fn a_follower_of_an_idle_partition_is_due_once_it_is_unfenced() {
    let mut cluster = Cluster::new();
    cluster.tells(1, Obs::BrokerRegistered { offset: 9, broker: 3, epoch: 9 });
    cluster.tells(1, committed(2, 1, 1, &[1, 2]));
    assert_eq!(cluster.looks(2), []);
    cluster.tells(1, Obs::BrokerUnfenced { offset: 10, broker: 3 });
    let detail = "orders/0: b3 has held everything below high watermark 0 for 6s, and is not in the ISR";
    cluster.breaks(Property::FollowerRejoins, detail);
}

#[test]
fn a_follower_that_fetches_nothing_leaves_the_isr() {
    let stalled = || {
        let mut cluster = Cluster::new();
        (1..=2).for_each(|node| cluster.tells(node, append(0, 1)));
        cluster.silences(3);
        cluster
    };
    stalled().breaks(
        Property::StalledFollowerLeaves,
        "orders/0: b1 keeps b3 in the ISR with log end 0 for 1s, and its own log ends at 1",
    );
    let mut shrunk = stalled();
    shrunk.tells(1, committed(2, 1, 1, &[1, 2]));
    shrunk.world.high_watermark = 1;
    shrunk.keeps();
    let mut without_controller = stalled();
    without_controller.silences(2);
    assert_eq!(without_controller.looks(4), []);
}

#[test]
fn new_replicas_are_on_as_many_racks_as_there_are() {
    let placed = |replicas: [i32; 2], unfenced: i32| {
        let mut cluster = Cluster::new();
        cluster.service.set_racks((1..).map(NodeId).zip(["a", "a", "b"].map(str::to_owned)));
        for (offset, broker) in (10..).step_by(2).zip(1..=unfenced) {
            cluster.tells(1, Obs::BrokerRegistered { offset, broker, epoch: offset });
            cluster.tells(1, Obs::BrokerUnfenced { offset: offset + 1, broker });
        }
        let created = crate::common::with(committed(20, 1, 0, &replicas), |state| {
            (state.partition.partition, state.partition_epoch, state.replicas) = (1, 0, replicas.to_vec());
        });
        cluster.tells(1, created);
        cluster.looks(1).pop().map(|found| found.detail)
    };
    assert_eq!(placed([1, 2], 3).as_deref(), Some("orders/1: its replicas b1, b2 are on 1 of 2 racks"));
    assert_eq!((placed([1, 3], 3), placed([1, 2], 2)), (None, None));
}

#[test]
fn a_record_of_a_transaction_is_due_while_every_partition_can_be_written_to() {
    let is_late = |other_has_no_leader: bool| {
        let mut cluster = Cluster::new();
        if other_has_no_leader {
            cluster.tells(1, crate::common::with(committed(2, -1, 0, &[]), |state| state.partition.partition = 1));
        }
        cluster.tells(PRODUCER, Obs::Client(ClientObs::TransactionBegun { number: 0 }));
        cluster.tells(PRODUCER, Obs::Client(ClientObs::Send { id: 0, partition: ORDERS, key: None, value: None }));
        cluster.looks(20).iter().any(|violation| violation.property == Property::ServedInTime)
    };
    assert_eq!((is_late(false), is_late(true)), (true, false));
}

/// The excuses of time bounds, for `excuse_rows.rs`. Each bound is 5 s, and each excuse adds about 4 s.
pub(crate) fn excused_bounds(inside: bool) {
    for rule in [Excuse::SaturatedLink, Excuse::PolledBound, Excuse::RenumberedBatches] {
        let (mut cluster, mut property) = (Cluster::new(), Property::HighWatermarkAdvances);
        appends_on_all(&mut cluster);
        match rule {
            Excuse::SaturatedLink => {
                let link = RunEvent::SaturatedLink(NodeId(1), NodeId(if inside { 2 } else { 9 }));
                cluster.trial.invariants.note(Time::from_millis(8_000), link);
            }
            Excuse::PolledBound => {
                cluster.trial.invariants.note(Time(0), RunEvent::PolledBrokers);
                cluster.service.set_allowance(Span::from_millis(if inside { 4_000 } else { 1 }));
            }
            _ => {
                property = Property::ServedInTime;
                cluster.service.set_retry_backoff(Span::from_secs(1));
                cluster
                    .tells(PRODUCER, Obs::Client(ClientObs::Send { id: 0, partition: ORDERS, key: None, value: None }));
                let refused =
                    ClientObs::Retried { partition: ORDERS, error: ErrorCode::OutOfOrderSequenceNumber.code() };
                cluster.tells(if inside { PRODUCER } else { 9 }, Obs::Client(refused));
            }
        }
        let found = cluster.looks(9);
        crate::excuse_rows::expect(rule, inside, cluster.trial.invariants.truth(), property, &found);
        assert!(!inside || cluster.looks(20).iter().any(|late| late.property == property), "{rule:?} has an end");
    }
}

pub(crate) fn excused_acts(inside: bool) {
    let expect = |mut cluster: Cluster, event: Option<RunEvent>, rule, property| {
        event.into_iter().for_each(|event| cluster.trial.invariants.note(Time(0), event));
        let found = cluster.looks(9);
        crate::excuse_rows::expect(rule, inside, cluster.trial.invariants.truth(), property, &found);
    };
    let node = NodeId(if inside { 3 } else { 4 });
    expect(
        deleted_on(&[1, 2], &[1, 2, 3]),
        Some(RunEvent::HarmedDisk(node)),
        Excuse::HarmedDisk,
        Property::DeletedAsAsked,
    );

    let mut stuck = Cluster::new();
    appends_on_all(&mut stuck);
    expect(stuck, Some(RunEvent::LastingFault(node)), Excuse::LastingFault, Property::HighWatermarkAdvances);

    let mut outside = Cluster::new();
    outside.tells(1, committed(2, 1, 1, &[1, 2]));
    expect(outside, Some(RunEvent::LastingFault(node)), Excuse::LastingFault, Property::FollowerRejoins);

    let mut elected = Cluster::new();
    elected.service.set_preferred_elections(false);
    elected.tells(PRODUCER, Obs::Client(ClientObs::Opened(tribunal_common::ClientKind::Admin)));
    let state = committed(2, if inside { 3 } else { 2 }, 2, &[1, 2, 3]);
    elected.tells(1, crate::common::with(state, |state| state.replicas.reverse()));
    expect(elected, None, Excuse::ProgramAdministration, Property::NoNeedlessElection);

    let mut alone = Cluster::new();
    alone.service.set_topic(ORDERS.topic, TopicFacts { min_insync: if inside { 2 } else { 3 }, kept: None });
    alone.service.on_zombie(NodeId(2));
    [committed(2, 1, 1, &[1]), append(0, 1), crate::common::exposes(1)].into_iter().for_each(|obs| alone.tells(1, obs));
    expect(alone, None, Excuse::ZombieReplica, Property::MinInsyncHeld);

    // A moved clock excuses a segment that is too old, but not a log that is too large.
    let mut retained = Cluster::new();
    appends_on_all(&mut retained);
    retained.tells(1, crate::common::exposes(1));
    (retained.world.high_watermark, retained.world.segments) = (1, vec![(0, 100), (1, 100)]);
    let kept = Kept { oldest: inside.then_some(Span::ZERO), largest: (!inside).then_some(100), ..Kept::default() };
    retained.service.set_topic(ORDERS.topic, TopicFacts { min_insync: 1, kept: Some(kept) });
    expect(retained, Some(RunEvent::MovedClock(node)), Excuse::MovedClock, Property::RetainedAsSet);
}
