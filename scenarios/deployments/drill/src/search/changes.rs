//! Changes that may let a topic tolerate more faults. Whether they do is for a search to say.

use tribunal_language::{Acks, Aspect, Assignment, Commit};
use tribunal_reports::words::{count, list};

use super::subject::{Stored, Subject, Writer};

/// A change of a subject with one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// `acks=all` and idempotence.
    SafeProducers,
    /// Commits after processing.
    CommitAfter,
    /// `auto.offset.reset=earliest`.
    EarliestReset,
    /// At least this many replicas, and the brokers for them.
    Replicas(Whose, u32),
    /// The replica lists that the controller would choose.
    Reassignment(Whose),
    /// This `min.insync.replicas`.
    MinInsync(Whose, u32),
    /// No unclean elections.
    CleanElections(Whose),
    /// At least this many voters.
    Voters(u32),
    /// The brokers take at least this many zones in turn.
    SpreadBrokers(usize),
    /// So do the dedicated controllers.
    SpreadControllers(usize),
    /// Kafka's `broker.session.timeout.ms` and timeouts of the quorum.
    UsualSessions,
    /// Storage that outlives a pod.
    Volumes,
    /// Eligible leader replicas (KIP-966).
    EligibleLeaders,
}

/// The topic that a change is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whose {
    /// The user's topic.
    Topic,
    /// `__consumer_offsets`.
    Offsets,
    /// `__transaction_state`.
    Transactions,
}

/// Sets of changes with which the subject may tolerate so many faults, in one list for each way to go: with the brokers in their zones, and
/// with more zones. A later set of a list costs more, and so does a later change of a set.
pub fn candidates(subject: &Subject, faults: u8, unchangeable: &[Aspect]) -> Vec<Vec<Vec<Change>>> {
    let (layout, faults, mut all) = (&subject.layout, u32::from(faults), Vec::new());
    let (min_insync, majority) = (faults.max(2), 2 * faults + 1);
    let may = |aspect| !unchangeable.contains(&aspect);
    let has_zones = !layout.zone_names().is_empty();
    let moves_brokers = [Some(false), (has_zones && may(Aspect::Racks)).then_some(true)];
    for moves_brokers in moves_brokers.into_iter().flatten() {
        let mut sets = Vec::new();
        // Two zones need twice the minimum, so that each can write alone.
        for replicas in min_insync + faults..=(min_insync + faults).max(2 * min_insync) {
            let mut set = vec![Change::EarliestReset, Change::CommitAfter];
            set.extend(may(Aspect::Producers).then_some(Change::SafeProducers));
            for whose in [Whose::Topic, Whose::Offsets, Whose::Transactions] {
                set.extend([
                    Change::CleanElections(whose),
                    Change::MinInsync(whose, min_insync),
                    Change::Reassignment(whose),
                ]);
                set.extend(
                    (replicas <= layout.brokers || may(Aspect::Brokers)).then_some(Change::Replicas(whose, replicas)),
                );
            }
            set.extend(may(Aspect::BrokerSession).then_some(Change::UsualSessions));
            set.push(Change::Volumes);
            if may(Aspect::Controllers) && layout.voters_fail {
                set.push(Change::Voters(majority));
                set.extend(
                    (has_zones && (!moves_brokers || layout.dedicated > 0))
                        .then_some(Change::SpreadControllers(majority as usize)),
                );
            }
            set.extend(moves_brokers.then_some(Change::SpreadBrokers(majority as usize)));
            set.push(Change::EligibleLeaders);
            sets.push(set);
        }
        all.push(sets);
    }
    all
}

impl Change {
    /// Applies it. Returns it in Kafka's terms, unless it has changed nothing.
    pub fn apply(self, subject: &mut Subject) -> Option<String> {
        let step = self.apply_to_settings(subject);
        let mut stops = std::mem::take(&mut subject.topics[0].stops);
        stops.retain(|stop| stop.needs.0.of(subject).0.sizes().first().is_some_and(|fewest| *fewest < stop.needs.1));
        subject.topics[0].stops = stops;
        step
    }

    fn apply_to_settings(self, subject: &mut Subject) -> Option<String> {
        let (topic, layout) = (&mut subject.topics[0], &mut subject.layout);
        match self {
            Change::SafeProducers => {
                let before = topic.writers.clone();
                for own in &mut topic.writers {
                    let (max_in_flight, retries) = (own.max_in_flight.min(5), own.retries.max(1));
                    *own = Writer { acks: Acks::All, idempotent: true, max_in_flight, retries, ..*own };
                }
                let differs = |test: fn(&Writer) -> bool, text| before.iter().any(test).then_some(text);
                let steps = [
                    differs(|own| own.acks != Acks::All, "acks=all"),
                    differs(|own| !own.idempotent, "enable.idempotence=true"),
                    differs(|own| own.max_in_flight > 5, "max.in.flight.requests.per.connection=5"),
                    differs(|own| own.retries == 0, "retries above 0"),
                ];
                (before != topic.writers).then(|| list(steps.into_iter().flatten()) + " for producers")
            }
            Change::CommitAfter => {
                let early = topic.readers.iter_mut().filter(|own| own.commit == Commit::Before);
                (early.map(|own| own.commit = Commit::After).count() > 0).then(|| "commits after processing".to_owned())
            }
            Change::EarliestReset => {
                let late = topic.readers.iter_mut().filter(|own| !own.resets_to_earliest);
                (late.map(|own| own.resets_to_earliest = true).count() > 0)
                    .then(|| "auto.offset.reset=earliest for groups".to_owned())
            }
            Change::Replicas(whose, replicas) => {
                let (stored, name) = whose.of(subject);
                stored.sizes().first().filter(|fewest| **fewest < replicas)?;
                (stored.replication, stored.lists) = (stored.replication.max(replicas), None);
                let (replicas, brokers) = (stored.replication, subject.layout.brokers);
                subject.layout.add_brokers(replicas);
                let more = if brokers < replicas { format!(", on {replicas} brokers") } else { String::new() };
                Some(format!("{replicas} replicas for each partition of {name}{more}"))
            }
            Change::Reassignment(whose) => {
                let how = if layout.zone_names().is_empty() { "" } else { ", spread over the zones" };
                let (stored, name) = whose.of(subject);
                let replicas = count(stored.replication.into(), "replica");
                stored.lists.take().map(|_| format!("a reassignment of {name} to {replicas} for each partition{how}"))
            }
            Change::MinInsync(whose, least) => {
                let (stored, name) = whose.of(subject);
                let before = std::mem::replace(&mut stored.durability.min_insync, least);
                (before != least).then(|| format!("min.insync.replicas={least} for {name}"))
            }
            Change::CleanElections(whose) => {
                let (stored, name) = whose.of(subject);
                std::mem::take(&mut stored.durability.unclean_elections)
                    .then(|| format!("unclean.leader.election.enable=false for {name}"))
            }
            Change::Voters(voters) => {
                // An even number tolerates no more than the odd one below it, and cannot be spread as well.
                let wanted = layout.voters().max(voters) | 1;
                let more = wanted.checked_sub(layout.voters()).filter(|more| *more > 0)?;
                let combined = if layout.dedicated == 0 { more.min(layout.brokers - layout.combined) } else { 0 };
                let mut places =
                    Vec::from_iter((1..=combined).map(|nth| format!("on broker {}", layout.combined + nth)));
                layout.combined += combined;
                for _ in combined..more {
                    let voters = |zone: &&str| {
                        layout.nodes().filter(|id| layout.votes(*id) && layout.zone_of(*id) == Some(zone)).count()
                    };
                    let is_known = layout.zones.last().is_some_and(Option::is_some);
                    let zone =
                        layout.zone_names().into_iter().min_by_key(voters).filter(|_| is_known).map(str::to_owned);
                    places.extend(zone.iter().map(|zone| format!("in zone {zone}")));
                    layout.zones.push(zone);
                    layout.dedicated += 1;
                }
                let voters = if layout.has_zookeeper { "ZooKeeper servers" } else { "controllers" };
                let new = if more == 1 { "the new one" } else { "the new ones" };
                let places = (!places.is_empty() && !layout.zone_names().is_empty())
                    .then(|| format!(", {new} {}", list(places)));
                Some(format!("{wanted} {voters}{}", places.unwrap_or_default()))
            }
            Change::SpreadBrokers(zones) => {
                let who = if layout.combined > 0 { "brokers and controllers" } else { "brokers" };
                layout.add_brokers(zones as u32);
                let zones = spread(subject, zones, 0..subject.layout.brokers as usize)?;
                Some(format!("{who} spread evenly over {zones} zones"))
            }
            Change::SpreadControllers(zones) => {
                layout.zones.last()?.as_ref()?;
                let who = if layout.combined > 0 { "dedicated controllers" } else { "controllers" };
                // Voters on brokers can reach a zone without brokers only as nodes of their own.
                (layout.dedicated, layout.combined) = (layout.voters(), 0);
                layout.zones.resize((layout.brokers + layout.dedicated) as usize, None);
                let nodes = layout.brokers as usize..layout.zones.len();
                spread(subject, zones, nodes).map(|zones| format!("{who} spread evenly over {zones} zones"))
            }
            Change::UsualSessions => layout.short_sessions.take().map(|_| {
                "Kafka's defaults for broker.session.timeout.ms and the timeouts of the controller quorum".to_owned()
            }),
            Change::Volumes => (!std::mem::take(&mut layout.ephemeral).is_empty())
                .then(|| "persistent volumes for the brokers".to_owned()),
            Change::EligibleLeaders => (!std::mem::replace(&mut layout.eligible_leaders, true)).then(|| {
                "eligible leader replicas (Kafka 4.1 or later, with eligible.leader.replicas.version=1)".to_owned()
            }),
        }
    }
}

impl Whose {
    fn of(self, subject: &mut Subject) -> (&mut Stored, &'static str) {
        match self {
            Whose::Topic => (&mut subject.topics[0].stored, "the topic"),
            Whose::Offsets => (&mut subject.offsets, Assignment::OFFSETS),
            Whose::Transactions => (&mut subject.transactions, Assignment::TRANSACTIONS),
        }
    }
}

/// Gives the nodes at these positions at least so many zones in turn. Returns the number of those that they use, if any node has moved.
fn spread(subject: &mut Subject, zones: usize, nodes: std::ops::Range<usize>) -> Option<usize> {
    let mut names = Vec::from_iter(subject.layout.zone_names().into_iter().map(str::to_owned));
    let added = (1..).map(|nth| format!("added-{nth}")).filter(|name| !names.contains(name));
    let added = Vec::from_iter(added.take(zones.saturating_sub(names.len())));
    names.extend(added);
    let after = Vec::from_iter(names.iter().cloned().map(Some).cycle().take(nodes.len()));
    let before = Vec::from_iter(subject.layout.zones.splice(nodes, after.clone()));
    (before != after).then_some(names.len().min(after.len()))
}
