//! The kinds of topics of a scenario: those that faults do the same to.

use tribunal_checker::tolerance::{Acks, Settings};
use tribunal_common::FlushPolicy;
use tribunal_language::internal::{self, Aspect, Producer, Scenario, Topic, Workload};
use tribunal_reports::words::{count, list};

/// Topics with the same settings, and with producers that have the same.
pub(super) struct Kind {
    pub(super) topics: Vec<String>,
    pub(super) settings: Settings,
    /// What was assumed or left out.
    pub(super) notes: Vec<String>,
}

/// An error says why the scenario cannot be checked. The fault of a scenario that is not written by the user is only an example.
pub(super) fn of(scenario: &Scenario, is_written: bool) -> Result<Vec<Kind>, String> {
    let mut kinds: Vec<Kind> = Vec::new();
    for topic in &scenario.topics {
        if topic.replication > u32::from(Settings::MOST_REPLICAS) {
            let (name, most) = (&topic.name, Settings::MOST_REPLICAS);
            return Err(format!(
                "{name} has {} replicas, and a check takes at most {most}: use `drill`",
                topic.replication
            ));
        }
        let producers = scenario.workloads.iter().filter_map(|workload| match workload {
            Workload::Producer(producer) => Some(producer),
            _ => None,
        });
        let mut own = Vec::from_iter(producers.clone().filter(|producer| producer.topic == topic.name).map(Some));
        let mut notes = Vec::from_iter(
            (is_written && !scenario.faults.is_empty())
                .then(|| "the check chooses its own faults; `tribunal run` injects the file's".to_owned()),
        );
        if !scenario.live.commands().is_empty() {
            notes.push("the check starts none of the file's programs; `tribunal hunt` tests them".to_owned());
        }
        if own.is_empty() {
            // As in a drill. A deployment has the settings of producers, but not their topics.
            own.push(producers.clone().next());
            let whose = if own[0].is_some() { "the first producer's settings" } else { "Kafka's default settings" };
            notes.push(format!("a topic without a producer gets one with {whose}"));
        }
        for producer in own {
            let settings = settings(scenario, topic, producer, &mut notes);
            let at = kinds.iter().position(|kind| kind.settings == settings).unwrap_or(kinds.len());
            if at == kinds.len() {
                kinds.push(Kind { topics: Vec::new(), settings, notes: Vec::new() });
            }
            add_new(&mut kinds[at].topics, std::slice::from_ref(&topic.name));
            add_new(&mut kinds[at].notes, &notes);
        }
    }
    if kinds.is_empty() { Err("it has no [[topic]]: add the one to check".to_owned()) } else { Ok(kinds) }
}

fn add_new(known: &mut Vec<String>, more: &[String]) {
    for one in more {
        if !known.contains(one) {
            known.push(one.clone());
        }
    }
}

fn settings(scenario: &Scenario, topic: &Topic, producer: Option<&Producer>, notes: &mut Vec<String>) -> Settings {
    let (cluster, mut settings) = (&scenario.cluster, Settings::default());
    (settings.replicas, settings.min_insync) = (topic.replication as u8, topic.min_insync.min(topic.replication) as u8);
    settings.unclean_elections = topic.unclean_election;
    settings.flushes = topic.flush.unwrap_or(cluster.flush) == FlushPolicy::EveryWrite;
    if !cluster.ephemeral_brokers().is_empty() {
        settings.flushes = false;
        notes.push(
            "some brokers have ephemeral storage, so replacing a pod does what a power loss does here".to_owned(),
        );
    }
    let assumed = |aspect| cluster.deployment.iter().any(|known| known.assumed.contains(&aspect));
    notes.extend(
        assumed(Aspect::Topics).then(|| "the files name no topic, so this one has the brokers' defaults".to_owned()),
    );
    notes.extend(
        assumed(Aspect::Producers)
            .then(|| "the files have no producer's settings, so these are Kafka's defaults".to_owned()),
    );
    let release = cluster.deployment.iter().find_map(|known| known.release.as_deref());
    if let Some(release) =
        release.filter(|release| ["0.", "1.", "2.", "3.", "4.0"].iter().any(|old| release.starts_with(old)))
    {
        notes.push(format!(
            "this assumes eligible leader replicas (KIP-966), which Kafka {release} lacks by default: there, a power loss of the \
             last in-sync replica can lose records with any min.insync.replicas"
        ));
    }
    if !cluster.ignored_settings.is_empty() {
        notes.push(format!("not simulated: {}", list(&cluster.ignored_settings)));
    }
    if let Some(producer) = producer {
        settings.acks = match producer.acks {
            internal::Acks::All => Acks::All,
            internal::Acks::Leader => Acks::Leader,
            internal::Acks::None => Acks::None,
        };
        settings.idempotent = producer.is_idempotent();
        (settings.max_in_flight, settings.retries) = (producer.max_in_flight.min(255) as u8, producer.retries);
        notes.extend(producer.transactional_id.as_ref().map(|_| "transactions are left out".to_owned()));
    }
    settings
}

/// The value of `acks`.
pub(super) fn acks(settings: &Settings) -> &'static str {
    match settings.acks {
        Acks::All => "all",
        Acks::Leader => "1",
        Acks::None => "0",
    }
}

/// The settings in Kafka's terms. Unusual ones are named only if they are set.
pub(super) fn in_words(settings: &Settings) -> Vec<String> {
    let usual = Settings::default();
    let mut words = vec![
        count(settings.replicas.into(), "replica"),
        format!("min.insync.replicas={}", settings.min_insync),
        format!("acks={}", acks(settings)),
        if settings.idempotent { "idempotent" } else { "not idempotent" }.to_owned(),
    ];
    words.extend(settings.unclean_elections.then(|| "unclean elections".to_owned()));
    words.extend(settings.flushes.then(|| "flush.messages=1".to_owned()));
    let in_flight = format!("{} in flight", count(settings.max_in_flight.into(), "request"));
    words.extend((settings.max_in_flight != usual.max_in_flight).then_some(in_flight));
    words.extend((settings.retries != usual.retries).then(|| format!("retries={}", settings.retries)));
    words
}

/// The usual safe settings that are nearest to these, and the changes that lead to them.
pub(super) fn safer(own: &Settings) -> (Settings, Vec<String>) {
    let (mut safer, mut changes) = (*own, Vec::new());
    safer.replicas = own.replicas.max(3);
    safer.min_insync = own.min_insync.clamp(2, safer.replicas - 1);
    (safer.acks, safer.idempotent, safer.unclean_elections) = (Acks::All, true, false);
    (safer.max_in_flight, safer.retries) = (own.max_in_flight.min(5), own.retries.max(1));
    let before = in_words(own);
    changes.extend(in_words(&safer).into_iter().filter(|word| !before.contains(word)));
    changes
        .iter_mut()
        .filter(|word| *word == "idempotent")
        .for_each(|word| *word = "enable.idempotence=true".to_owned());
    changes.extend(own.unclean_elections.then(|| "unclean.leader.election.enable=false".to_owned()));
    (safer, changes)
}
