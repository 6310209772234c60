//! Scenarios in which the leadership of one partition moves fast, its replicas' logs end at different offsets, and some
//! node learns late about new leaders.
//!
//! Each of these is common in the rest of the space, but all three at once for one partition are not, because faults
//! that are drawn separately seldom meet. Replication must make logs agree after elections, and this is the hardest
//! case.

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_language::{
    Cluster, Condition, Crash, Cut, Direction, Elect, Election, Fault, Partition, Pause, Power, Shutdown, SlowLink,
    SpanRange, Target,
};

use super::faults::Gene;
use super::{Shape, millis};

/// Further settings of these scenarios.
#[derive(Clone, Copy, Debug)]
pub(super) struct Manner {
    /// Whether timeouts are long, so that a slow node is not fenced for being slow.
    patient: bool,
    /// Whether the controller is a single broker, and more brokers hold no replica.
    apart: bool,
}

impl Manner {
    pub(super) fn shape(self, shape: Shape) -> Shape {
        match self.apart {
            true => {
                let brokers = shape.brokers.max(4);
                let racks = shape.racks.iter().cycle().take(brokers as usize).cloned().collect();
                Shape { controllers: 1, brokers, racks, ..shape }
            }
            false => shape,
        }
    }

    pub(super) fn cluster(self, cluster: &mut Cluster) {
        if self.patient {
            make_patient(cluster);
        }
    }
}

/// Gives a cluster timeouts with which a slow node is neither fenced nor taken out of an ISR.
pub(super) fn make_patient(cluster: &mut Cluster) {
    (cluster.session_timeout, cluster.heartbeat_interval) = (Span::from_secs(5), Span::from_millis(500));
    (cluster.request_timeout, cluster.replica_lag) = (Span::from_secs(6), Span::from_secs(20));
    cluster.fetch_timeout = cluster.fetch_timeout.max(Span::from_secs(8));
}

pub(super) fn manner() -> impl Strategy<Value = Manner> {
    (any::<bool>(), any::<bool>()).prop_map(|(patient, apart)| Manner { patient, apart })
}

/// The faults, all of one partition: perhaps a first move, long before the others; then links that make logs and
/// metadata uneven; then the moves.
pub(super) fn genes(shape: &Shape) -> impl Strategy<Value = Vec<Gene>> + use<> {
    shape.space(false).partition().prop_flat_map(|of| {
        let first = prop::option::weighted(0.4, goes(&of));
        let logs = prop::collection::vec((millis(0..500), uneven(&of)), 0..=2);
        let news = prop::collection::vec((millis(0..1_500), late(&of)), 1..=2);
        let gap = prop_oneof![3 => millis(20..300), 2 => millis(300..1_500), 1 => millis(1_500..3_000)];
        let back = prop::option::weighted(0.7, (gap.clone(), comes_back(&of)));
        let moves = prop::collection::vec((gap, goes(&of), back), 1..=3);
        (first, logs, news, moves).prop_map(|(first, logs, news, moves)| {
            let on_the_clock = |gap, untimed| Gene::new(gap, None, Span::ZERO, untimed);
            let mut slow: Vec<Gene> =
                logs.into_iter().chain(news).map(|(gap, untimed)| on_the_clock(gap, untimed)).collect();
            if let (Some(_), Some(next)) = (&first, slow.first_mut()) {
                next.gap = next.gap + SETTLED;
            }
            let moves = moves.into_iter().flat_map(|(gap, goes, back)| {
                let back = back.map(|(gap, (when, after, untimed))| Gene::new(gap, when, after, untimed));
                std::iter::once(on_the_clock(gap, goes)).chain(back)
            });
            let first = first.map(|untimed| on_the_clock(Span::ZERO, untimed));
            first.into_iter().chain(slow).chain(moves).collect()
        })
    })
}

/// The time after which a first move has been recovered from.
const SETTLED: Span = Span::from_secs(2);

/// Makes replicas fetch at different speeds.
fn uneven(of: &Partition) -> impl Strategy<Value = Fault> + use<> {
    let (leader, followers) = (Target::Leader(of.clone()), Target::Followers(of.clone()));
    let pairs = vec![
        [leader.clone(), followers.clone()],
        [leader, Target::Follower(of.clone())],
        [followers.clone(), followers],
    ];
    (prop::sample::select(pairs), 1..400u64, 1..12u64, 500..5_000u64)
        .prop_map(|(pair, least, spread, lasts)| slow_link(pair, least, (least * spread).min(5_000).max(least), lasts))
}

/// Makes a node miss the controller's decisions, or learn them late.
fn late(of: &Partition) -> impl Strategy<Value = Fault> + use<> {
    let (leader, follower) = (Target::Leader(of.clone()), Target::Follower(of.clone()));
    let pairs = vec![[follower.clone(), Target::Controller], [leader, Target::Controller]];
    let (cut, paused) = (follower.clone(), follower);
    prop_oneof![
        4 => (prop::sample::select(pairs), 100..2_500u64, 1..3u64, 1_500..12_000u64)
            .prop_map(|(pair, least, more, lasts)| slow_link(pair, least, least * more, lasts)),
        1 => millis(300..7_000)
            .prop_map(move |lasts| Fault::new(Pause { broker: paused.clone() }).lasting(lasts)),
        1 => (prop::sample::select(vec![Direction::Both, Direction::In]), millis(300..4_000))
            .prop_map(move |(direction, heal)| isolate(cut.clone(), direction, heal)),
    ]
}

/// Makes the leader stop, or seem to have stopped.
fn goes(of: &Partition) -> impl Strategy<Value = Fault> + use<> {
    let leader = Target::Leader(of.clone());
    let (crashed, stopped, paused, cut) = (leader.clone(), leader.clone(), leader.clone(), leader);
    prop_oneof![
        3 => millis(50..1_500).prop_map(move |span| {
            let what = Crash { broker: crashed.clone(), power: Power::Kept, ..Crash::default() };
            Fault::new(what).lasting(span)
        }),
        2 => millis(100..3_000).prop_map(move |span| {
            Fault::new(Shutdown { broker: stopped.clone() }).lasting(span)
        }),
        1 => millis(200..3_000).prop_map(move |lasts| Fault::new(Pause { broker: paused.clone() }).lasting(lasts)),
        1 => millis(200..3_000).prop_map(move |heal| isolate(cut.clone(), Direction::Both, heal)),
    ]
}

/// Elects the preferred replica: at once, or at a delay after a replica is back in sync.
fn comes_back(of: &Partition) -> impl Strategy<Value = (Option<Condition>, Span, Fault)> + use<> {
    let elect = Fault::new(Elect { partition: of.clone(), kind: Election::Preferred, broker: None });
    let (at_once, partition) = (elect.clone(), of.clone());
    prop_oneof![
        2 => Just((None, Span::ZERO, at_once)),
        3 => (1..=3u32, millis(0..60)).prop_map(move |(count, after)| {
            let condition = Condition::IsrExpanded { partition: partition.clone(), count };
            (Some(condition), after, elect.clone())
        }),
    ]
}

pub(super) fn isolate(broker: Target, direction: Direction, heal: Span) -> Fault {
    Fault::new(Cut { isolate: Some(broker), direction, ..Cut::default() }).lasting(heal)
}

/// Times are in milliseconds.
pub(super) fn slow_link(between: [Target; 2], min: u64, max: u64, lasts: u64) -> Fault {
    let latency = SpanRange { min: Span::from_millis(min), max: Span::from_millis(max) };
    Fault::new(SlowLink { between, latency, bandwidth: None }).lasting(Span::from_millis(lasts))
}
