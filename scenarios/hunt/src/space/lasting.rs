//! Scenarios with one fault that lasts longer than every bound of service.
//!
//! Other faults end within seconds, and healing then cures a cluster that would never have got on. Here timeouts are short and
//! traffic is light, so that a cheap run shows what the rest of the cluster does meanwhile. Short faults come first, because a
//! timer that is not set again or a setting that is not applied needs a past.

use tribunal_common::CleanupPolicy;
use tribunal_contract::Span;
use tribunal_language::{
    Action, AlterTopic, Cluster, Consumer, Cut, Direction, Elect, Election, Fault, Partition, Pause, Producer, Rate,
    RecordKeys, RecreateTopic, Scenario, Target, Topic, Workload,
};

use super::commit_steps::stop;
use super::draws::Draws;
use super::unrest::{isolate, slow_link};
use super::{Gene, SMALL_SEGMENT, TOPICS, lay_out, without_faults};

/// The length of the fault.
const LASTS: Span = Span::from_secs(12);

/// The scenario of a seed.
pub(crate) fn draw(seed: u64, name: &str) -> Scenario {
    let draws = &mut Draws::new(seed, "lasting fault");
    let (mut cluster, topic) = (cluster(draws), topic(draws));
    super::whole::vary_paths(seed, &mut cluster);
    let genes = genes(&topic, cluster.session_timeout, draws);
    let mut scenario = Scenario { name: name.to_owned(), ..without_faults(cluster, vec![topic], clients(draws)) };
    super::transactions::draw(seed, &mut scenario);
    lay_out(&mut scenario, genes, None);
    super::lookups::draw(seed, &mut scenario);
    scenario
}

/// The time for which a run must go on after the start of this fault. Only a lasting fault is waited for.
pub(super) fn length(fault: &Fault) -> Span {
    let is_drawn_here =
        matches!(fault.action, Action::Crash(_) | Action::Partition(_) | Action::Pause(_) | Action::Shutdown(_));
    if is_drawn_here && fault.lasts == Some(LASTS) { LASTS } else { Span::ZERO }
}

fn cluster(draws: &mut Draws) -> Cluster {
    let millis = Span::from_millis;
    let (brokers, controllers) = draws.pick(&[(3, 3), (4, 1), (4, 1), (4, 3), (5, 5)]);
    let racks = (0..draws.pick(&[0, brokers])).map(|broker| format!("r{}", broker % 3 + 1));
    Cluster {
        brokers,
        controllers,
        racks: racks.collect(),
        session_timeout: millis(draws.pick(&[1_000, 3_000])),
        heartbeat_interval: millis(250),
        replica_lag: millis(800),
        replica_fetch_wait: millis(250),
        election_timeout: millis(400),
        fetch_timeout: millis(1_200),
        request_timeout: millis(500),
        retention_check: millis(500),
        segment_bytes: SMALL_SEGMENT,
        snapshot_every: draws.pick(&[5, 100]),
        offsets_min_insync: draws.pick(&[1, 2]),
        ..Cluster::default()
    }
}

fn topic(draws: &mut Draws) -> Topic {
    use CleanupPolicy::{Compact, CompactDelete, Delete};
    let unclean_election = draws.percent(10);
    let (retention_ms, retention_bytes) =
        draws.pick(&[(None, None), (None, None), (Some(2_000), None), (None, Some(SMALL_SEGMENT))]);
    Topic {
        name: TOPICS[0].to_owned(),
        partitions: draws.pick(&[1, 1, 1, 2, 5]),
        replication: 3,
        min_insync: if unclean_election { 1 } else { draws.pick(&[1, 2]) },
        unclean_election,
        cleanup: draws.pick(&[Delete, Delete, Delete, Compact, CompactDelete]),
        retention_ms,
        retention_bytes,
        ..Topic::default()
    }
}

fn clients(draws: &mut Draws) -> Vec<Workload> {
    use tribunal_language::From::{Earliest, Latest};
    let (request, delivery) = draws.pick(&[(600, 1_000), (600, 3_000), (600, 20_000), (2_000, 20_000)]);
    let idempotent = draws.percent(60);
    let producer = Producer {
        topic: TOPICS[0].to_owned(),
        rate: Some(Rate { count: draws.pick(&[5, 20]), per: Span::from_secs(1) }),
        record_keys: RecordKeys::Distinct(draws.pick(&[20, 1_000])),
        batch_size: draws.pick(&[256, 2_048]),
        idempotent: Some(idempotent),
        max_in_flight: if idempotent { 5 } else { 1 },
        request_timeout: Span::from_millis(request),
        delivery_timeout: Span::from_millis(delivery),
        ..Producer::default()
    };
    let consumer =
        Consumer { topic: TOPICS[0].to_owned(), from: draws.pick(&[Earliest, Latest]), ..Consumer::default() };
    vec![Workload::Producer(producer), Workload::Consumer(consumer)]
}

fn genes(topic: &Topic, session: Span, draws: &mut Draws) -> Vec<Gene> {
    let partition = Partition { topic: topic.name.clone(), index: 0 };
    let (leader, follower) = (Target::Leader(partition.clone()), Target::Follower(partition.clone()));
    let pause = |broker, lasts| Fault::new(Pause { broker }).lasting(lasts);
    let apart = |one, other| {
        let what = Cut { groups: Some(vec![vec![one], vec![other]]), ..Cut::default() };
        Fault::new(what).lasting(LASTS)
    };
    let mut genes = Vec::new();
    let mut after = |millis, untimed| genes.push(Gene::new(Span::from_millis(millis), None, Span::ZERO, untimed));
    if draws.percent(30) {
        let (retention_ms, retention_bytes) = draws.pick(&[(Some(1_000), None), (None, Some(0))]);
        after(
            0,
            Fault::new(AlterTopic {
                topic: topic.name.clone(),
                retention_ms,
                retention_bytes,
                ..AlterTopic::default()
            }),
        );
    }
    if draws.percent(15) {
        after(200, Fault::new(RecreateTopic { topic: topic.name.clone() }));
    }
    if draws.percent(70) {
        let short = session + Span::from_millis(500);
        after(200, if draws.percent(60) { pause(leader.clone(), short) } else { stop(leader.clone(), short, draws) });
        if draws.percent(50) {
            after(
                short.as_millis() + 1_000,
                Fault::new(Elect { partition: partition.clone(), kind: Election::Preferred, broker: None }),
            );
        }
    }
    // After a long rest, nothing that the short faults have done is an excuse.
    let rest = draws.pick(&[300, 2_000, 8_000]);
    if topic.unclean_election {
        after(rest, pause(Target::Followers(partition), Span::from_secs(4)));
        after(3_000, stop(leader, LASTS, draws));
        return genes;
    }
    let victim = draws.pick(&[&leader, &follower, &Target::Controller]).clone();
    let lasting = match draws.below(8) {
        0..3 => apart(leader.clone(), follower),
        3 => apart(draws.pick(&[&leader, &follower]).clone(), Target::Controller),
        4 => pause(victim, LASTS),
        5 => stop(victim, LASTS, draws),
        _ => isolate(victim, draws.pick(&[Direction::Both, Direction::In, Direction::Out]), LASTS),
    };
    after(rest, lasting);
    // The request with which the leader reacts times out.
    if draws.percent(40) {
        after(500, slow_link([leader, Target::Controller], 600, 900, 1_000));
    }
    genes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{mutate, space};

    #[test]
    fn runs_outlast_their_fault_and_have_valid_neighbours() {
        let drawn: Vec<Scenario> = (0..200).map(|seed| draw(seed, "drawn")).collect();
        for (parent, seed) in drawn.iter().zip(0..) {
            assert!(parent.duration > LASTS);
            space::whole::written(parent, "drawn.toml").unwrap();
            space::whole::written(&mutate::neighbour(parent, seed, "child"), "drawn.toml").unwrap();
        }
    }
}
