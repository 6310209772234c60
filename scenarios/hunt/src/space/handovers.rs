//! Scenarios in which an operator hands a partition from replica to replica, faster than the news reaches one of them.
//!
//! A leader that fails is replaced after a timeout, so other scenarios have few leader epochs, and a replica is seldom more than
//! one behind. Here it misses several, and may find its old leader again with another log. Nothing else happens, so a run is cheap.

use tribunal_common::TruncationMode;
use tribunal_contract::Span;
use tribunal_language::{
    Acks, Action, Cluster, Consumer, Elect, Election, Fault, From, Partition, Producer, Rate, Reassign, Scenario,
    ScenarioFault, Target, Topic, Trigger, Workload,
};

use super::draws::Draws;
use super::unrest::{make_patient, slow_link};
use super::{Gene, TOPICS, lay_out, without_faults};

/// The percentage of these scenarios with consumers that begin right after elections.
const LOOKUPS: u64 = 25;
/// Broker 1 is the controller and holds no replica, so that a slow link to it delays only metadata.
const REPLICAS: [u32; 3] = [2, 3, 4];
/// The time that a reassignment gets before its first replica is elected, in milliseconds.
const REORDERED: u64 = 30;

/// The scenario of a seed.
pub(crate) fn draw(seed: u64, name: &str) -> Scenario {
    let draws = &mut Draws::new(seed, "handovers");
    let truncation = draws.pick(&[TruncationMode::Fetch, TruncationMode::Lookup]);
    let mut cluster = Cluster { brokers: 4, controllers: 1, truncation, ..Cluster::default() };
    make_patient(&mut cluster);
    super::whole::vary_paths(seed, &mut cluster);
    let min_insync = draws.pick(&[1, 2]);
    let topic = Topic { name: TOPICS[0].to_owned(), partitions: 1, replication: 3, min_insync, ..Topic::default() };
    let mut scenario = Scenario { name: name.to_owned(), ..without_faults(cluster, vec![topic], clients(draws)) };
    lay_out(&mut scenario, genes(draws), None);
    if draws.percent(LOOKUPS) {
        look_up_after_elections(&mut scenario, draws);
    }
    scenario
}

/// Lets consumers ask for the latest offset when a leader is new, and does not know yet what was committed (KIP-207).
fn look_up_after_elections(scenario: &mut Scenario, draws: &mut Draws) {
    for fault in &scenario.faults {
        // A neighbour may lose the later faults, and with them the time after them.
        if let ScenarioFault::Once(Fault { trigger: Trigger::At(at), action: Action::Elect(_), .. }) = fault
            && *at < Span::from_millis(3_500)
        {
            let start = *at + Span::from_millis(5 + draws.below(40));
            let consumer = Consumer { topic: TOPICS[0].to_owned(), from: From::Latest, start, ..Consumer::default() };
            scenario.workloads.push(Workload::Consumer(consumer));
        }
    }
}

fn clients(draws: &mut Draws) -> Vec<Workload> {
    let acks = draws.pick(&[Acks::All, Acks::Leader]);
    let producer = Producer {
        topic: TOPICS[0].to_owned(),
        rate: Some(Rate { count: draws.pick(&[20, 50]), per: Span::from_secs(1) }),
        acks,
        idempotent: Some(acks == Acks::All && draws.percent(75)),
        ..Producer::default()
    };
    let consumer = draws.percent(30).then(|| Consumer { topic: TOPICS[0].to_owned(), ..Consumer::default() });
    [Workload::Producer(producer)].into_iter().chain(consumer.map(Workload::Consumer)).collect()
}

/// The replicas are put in their places, two links become slow, and then the leaders take turns.
fn genes(draws: &mut Draws) -> Vec<Gene> {
    let after = |millis, untimed| Gene::new(Span::from_millis(millis), None, Span::ZERO, untimed);
    let partition = Partition { topic: TOPICS[0].to_owned(), index: 0 };
    let prefer = |first: u32| {
        let replicas = [first].into_iter().chain(REPLICAS.into_iter().filter(|id| *id != first)).collect();
        Fault::new(Reassign { partition: partition.clone(), replicas, cancel: false, throttle: None })
    };
    let [late, one, other] = REPLICAS;
    let (news, records, pace) =
        (draws.pick(&[150, 400, 900]), draws.pick(&[20, 80, 250]), draws.pick(&[200, 500, 900]));
    let (turns, uneven) = (6 + draws.below(7), [draws.pick(&[late, other]), one].map(Target::Broker));
    let lasts = turns * (2 * REORDERED + pace / 2) + news;
    let mut genes = vec![
        after(0, prefer(draws.pick(&REPLICAS))),
        after(300, slow_link([Target::Broker(late), Target::Controller], news / 2, news, lasts)),
        after(0, slow_link(uneven, records / 4, records, lasts)),
    ];
    // The replica that is late either takes its turns too, or only follows.
    let leaders = draws.pick(&[&REPLICAS[..], &REPLICAS[1..]]);
    let mut turn = draws.below(leaders.len() as u64);
    for _ in 0..turns {
        turn += 1 + draws.below(leaders.len() as u64 - 1);
        genes.push(after(REORDERED + draws.below(pace), prefer(leaders[turn as usize % leaders.len()])));
        genes.push(after(
            REORDERED,
            Fault::new(Elect { partition: partition.clone(), kind: Election::Preferred, broker: None }),
        ));
    }
    genes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{mutate, space};

    #[test]
    fn handovers_and_their_neighbours_are_valid_files() {
        let drawn: Vec<Scenario> = (0..200).map(|seed| draw(seed, "drawn")).collect();
        for (parent, seed) in drawn.into_iter().zip(0..) {
            for scenario in [mutate::neighbour(&parent, seed, "child"), parent] {
                space::whole::written(&scenario, "drawn.toml")
                    .unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
            }
        }
    }
}
