//! A scenario's cluster, topics and clients, as far as they decide what a fault does. `key_use` accounts for the other keys.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::{FlushPolicy, TruncationMode};
use tribunal_contract::Span;
use tribunal_explain::Harm;
use tribunal_language::{
    self, Acks, Aspect, Assignment, Client, Cluster, Commit, Group, Isolation, Producer, Protocol, Release,
    ReleaseChange, Scenario, Workload,
};

use super::stops;

const TRANSACTION_REPLICAS: &str = "transaction.state.log.replication.factor";

/// What a search asks about.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The nodes, and the settings that all topics share.
    pub layout: Layout,
    /// `__consumer_offsets`.
    pub offsets: Stored,
    /// `__transaction_state`.
    pub transactions: Stored,
    /// The topics, in the order of their names.
    pub topics: Vec<Topic>,
    /// The major and minor number of the user's release of Kafka, if it is known.
    pub release: Option<Release>,
    /// What was assumed, a sentence each.
    pub notes: Vec<String>,
}

/// The nodes of a cluster. Their ids count from 1, the brokers first.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Layout {
    /// The number of brokers.
    pub brokers: u32,
    /// The number of the first brokers that vote.
    pub combined: u32,
    /// The number of voters that are no brokers.
    pub dedicated: u32,
    /// The zone of each node. A node without one is not hit by the fault of a zone.
    pub zones: Vec<Option<String>>,
    /// The brokers whose storage does not outlive their pod.
    pub ephemeral: BTreeSet<u32>,
    /// Whether faults hit the voters. They do not if the user's files do not say where those are.
    pub voters_fail: bool,
    /// Whether the dedicated controllers stand for ZooKeeper's servers.
    pub has_zookeeper: bool,
    /// Whether it has eligible leader replicas (KIP-966).
    pub eligible_leaders: bool,
    /// The user's timeouts, if a broker's session can end before it has found the successor of a silent controller.
    pub(super) short_sessions: Option<Timeouts>,
    pub(super) truncates_by_lookup: bool,
    pub(super) transaction_version: u32,
    pub(super) verifies_transactions: bool,
}

/// The timeouts of the brokers' sessions and of the quorum, by their keys.
pub(super) type Timeouts = [(&'static str, Span); 5];

/// The settings of a topic that decide when it acknowledges a record, and who may lead it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Durability {
    /// `min.insync.replicas`. A partition with fewer replicas needs all of them.
    pub min_insync: u32,
    /// `unclean.leader.election.enable`.
    pub unclean_elections: bool,
    /// Whether every write is synced to disk.
    pub flushes: bool,
}

/// The replicas and settings of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The number of replicas; with `lists`, that of the longest.
    pub replication: u32,
    /// The replicas of each partition. `None` stands for every list that the controller may choose.
    pub lists: Option<Vec<Vec<u32>>>,
    /// Its settings.
    pub durability: Durability,
}

/// A topic of the user, with its clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The name.
    pub name: String,
    /// Its replicas and settings.
    pub stored: Stored,
    /// Its distinct producers; at least one.
    pub writers: Vec<Writer>,
    /// Its distinct groups and consumers; at least one.
    pub readers: Vec<Reader>,
    /// Whether a group may read it. That is not so if the file has only consumers without a group.
    pub has_group: bool,
    /// The stops that need no fault.
    pub stops: Vec<stops::Stop>,
    /// The client libraries that write it.
    pub writing_clients: BTreeSet<Client>,
    /// Those that read it.
    pub reading_clients: BTreeSet<Client>,
}

/// The settings of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Writer {
    /// `acks`.
    pub acks: Acks,
    /// `enable.idempotence`.
    pub idempotent: bool,
    /// `max.in.flight.requests.per.connection`.
    pub max_in_flight: u32,
    /// `retries`.
    pub retries: u32,
    /// Whether it has a `transactional.id`.
    pub is_transactional: bool,
}

/// The settings of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reader {
    /// When it commits.
    pub commit: Commit,
    /// Whether it goes to the start of a partition for which it has no valid offset.
    pub resets_to_earliest: bool,
    /// Whether it has the consumer protocol (KIP-848).
    pub has_consumer_protocol: bool,
    /// Whether its members have a `group.instance.id`.
    pub is_static: bool,
    /// Whether it commits its offsets in transactions.
    pub has_transactions: bool,
    /// Whether it reads only what transactions have committed.
    pub reads_committed: bool,
}

impl Writer {
    /// Kafka's defaults.
    pub const USUAL: Writer = Writer {
        acks: Acks::All,
        idempotent: true,
        max_in_flight: 5,
        retries: i32::MAX as u32,
        is_transactional: false,
    };
    pub(super) const TRANSACTIONAL: Writer = Writer { is_transactional: true, ..Writer::USUAL };

    /// The value of `acks`.
    pub fn acks_value(&self) -> &'static str {
        match self.acks {
            Acks::All => "all",
            Acks::Leader => "1",
            Acks::None => "0",
        }
    }

    fn of(producer: &Producer) -> Writer {
        let Producer { acks, max_in_flight, retries, .. } = *producer;
        let (idempotent, is_transactional) = (producer.is_idempotent(), producer.transactional_id.is_some());
        Writer { acks, idempotent, max_in_flight, retries, is_transactional }
    }
}

/// The weaker producer is first.
impl Ord for Writer {
    fn cmp(&self, other: &Writer) -> std::cmp::Ordering {
        let key =
            |own: &Writer| (own.acks_value(), own.idempotent, own.max_in_flight, own.retries, own.is_transactional);
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for Writer {
    fn partial_cmp(&self, other: &Writer) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Reader {
    /// Kafka's defaults.
    const USUAL: Reader = Reader {
        commit: Commit::Auto,
        resets_to_earliest: false,
        has_consumer_protocol: false,
        is_static: false,
        has_transactions: false,
        reads_committed: false,
    };
    /// It processes a record only after its commit is acknowledged. So it repeats one only if that commit is lost, and reads
    /// nothing while it cannot commit.
    pub(super) const AT_MOST_ONCE: Reader =
        Reader { commit: Commit::Before, resets_to_earliest: true, ..Reader::USUAL };
    pub(super) const COMMITTED: Reader =
        Reader { commit: Commit::Auto, resets_to_earliest: true, reads_committed: true, ..Reader::USUAL };

    fn of(group: &Group) -> Reader {
        let in_transactions = group.commit == Commit::Transaction;
        Reader {
            commit: if in_transactions { Commit::After } else { group.commit },
            resets_to_earliest: group.from == tribunal_language::From::Earliest,
            has_consumer_protocol: group.protocol != Protocol::Classic,
            is_static: group.fixed,
            has_transactions: in_transactions,
            reads_committed: group.isolation.map_or(in_transactions, |own| own == Isolation::ReadCommitted),
        }
    }
}

impl Topic {
    /// Why a stop needs no fault, if that is so.
    pub fn always(&self, harm: Harm) -> Option<&str> {
        self.stops.iter().find(|stop| stop.harm == harm).map(|stop| stop.why.as_str())
    }

    /// The first stop that its clients have without any fault, with the reason.
    pub fn certain_stop(&self) -> Option<(Harm, &str)> {
        let needed = [
            (Harm::WritesStop, true),
            (Harm::ConsumersStop, self.has_group),
            (Harm::TransactionsStop, self.needs_transactions()),
        ];
        needed.into_iter().find_map(|(harm, is_needed)| Some((harm, self.always(harm).filter(|_| is_needed)?)))
    }

    /// Whether one of its producers or groups stops if transactions do.
    pub fn needs_transactions(&self) -> bool {
        self.has_transactions() || self.readers.iter().any(|reader| reader.has_transactions)
    }

    /// Whether one of its producers uses transactions.
    pub fn has_transactions(&self) -> bool {
        self.writers.iter().any(|writer| writer.is_transactional)
    }
}

impl Stored {
    /// The distinct numbers of replicas of its partitions, ascending.
    pub fn sizes(&self) -> BTreeSet<u32> {
        match &self.lists {
            Some(lists) => lists.iter().map(|list| list.len() as u32).collect(),
            None => BTreeSet::from([self.replication]),
        }
    }

    fn of(cluster: &Cluster, name: &str, replication: u32, durability: Durability) -> Stored {
        let lists = cluster.replicas_of(name).map(<[_]>::to_vec);
        let longest = lists.iter().flatten().map(|list| list.len() as u32).max();
        Stored { replication: longest.unwrap_or(replication), lists, durability }
    }
}

impl Layout {
    /// The ids of all nodes.
    pub fn nodes(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.brokers + self.dedicated
    }

    /// The number of voters.
    pub fn voters(&self) -> u32 {
        self.combined + self.dedicated
    }

    /// Whether a node votes.
    pub fn votes(&self, id: u32) -> bool {
        id <= self.combined || id > self.brokers
    }

    /// The zone of a node.
    pub(crate) fn zone_of(&self, id: u32) -> Option<&str> {
        self.zones[id as usize - 1].as_deref()
    }

    /// The distinct zones, in the order of their names.
    pub fn zone_names(&self) -> BTreeSet<&str> {
        self.zones.iter().flatten().map(String::as_str).collect()
    }

    /// Whether its transactions have the protocol from before KIP-890.
    pub fn has_old_transactions(&self) -> bool {
        self.transaction_version < 2
    }

    /// A node in a sentence.
    pub fn name_of(&self, id: u32) -> String {
        match id.checked_sub(self.brokers) {
            Some(nth @ 1..) if self.has_zookeeper => format!("ZooKeeper server {nth}"),
            Some(nth @ 1..) => format!("controller {}", self.combined + nth),
            _ => format!("broker {id}"),
        }
    }

    fn of(cluster: &Cluster, release: Option<Release>, notes: &mut Vec<String>) -> Layout {
        let known = cluster.deployment.as_ref();
        let is_assumed = |aspect| known.is_some_and(|known| known.assumed.contains(&aspect));
        let (voters, first) = (Vec::from_iter(cluster.first_voters()), cluster.first_brokers());
        let dedicated = Vec::from_iter(voters.iter().copied().filter(|id| *id > cluster.brokers));
        let has_zookeeper = known.is_some_and(|known| known.zookeeper == Some(true));
        let release = release.unwrap_or(cluster.unstated_release());
        let zone = |id: u32| cluster.rack_of(id).map(str::to_owned);
        let mut layout = Layout {
            brokers: first,
            combined: (voters.len() - dedicated.len()) as u32,
            dedicated: dedicated.len() as u32,
            zones: (1..=first).chain(dedicated).map(zone).collect(),
            ephemeral: cluster.ephemeral_brokers().iter().copied().filter(|id| *id <= first).collect(),
            voters_fail: true,
            has_zookeeper,
            eligible_leaders: cluster.has_eligible_leaders_in(release),
            short_sessions: short_sessions(cluster).filter(|_| !has_zookeeper),
            truncates_by_lookup: cluster.truncation == TruncationMode::Lookup,
            transaction_version: if release.has(ReleaseChange::EpochPerTransaction) {
                cluster.transaction_version
            } else {
                0
            },
            verifies_transactions: cluster.verify_transactions,
        };
        if is_assumed(Aspect::Brokers) && cluster.racks.is_empty() && layout.ephemeral.is_empty() {
            // Kafka's default for the internal topics needs three.
            layout.add_brokers(3);
        }
        layout.short_sessions.take_if(|_| is_assumed(Aspect::Controllers));
        notes.extend(layout.short_sessions.map(|_| {
            "broker.session.timeout.ms is so short that a controller's failover can fence healthy brokers, so no more than one fault \
             can be ruled out"
                .to_owned()
        }));
        let lacks_zones = layout.dedicated > 0 && cluster.controller_racks.is_none() && !cluster.racks.is_empty();
        if is_assumed(Aspect::Controllers) {
            (layout.combined, layout.dedicated, layout.voters_fail) = (0, 1, false);
            layout.zones.truncate(layout.brokers as usize);
            layout.zones.push(None);
            notes.push(
                "the files do not say how many controllers there are and where, so no fault hits them".to_owned(),
            );
        } else if lacks_zones && known.is_some() {
            layout.zones[layout.brokers as usize..].fill(None);
            notes
                .push("the files do not name the zones of the controllers, so no fault of a zone hits them".to_owned());
        }
        layout
    }

    /// This layout with only these nodes, which get new ids in their order. They include every voter.
    pub(super) fn with_only(&self, nodes: &[u32]) -> Layout {
        let kept = || (1..).zip(nodes.iter().copied());
        Layout {
            brokers: nodes.len() as u32 - self.dedicated,
            zones: kept().map(|(_, id)| self.zones[id as usize - 1].clone()).collect(),
            ephemeral: kept().filter(|(_, id)| self.ephemeral.contains(id)).map(|(new, _)| new).collect(),
            ..self.clone()
        }
    }

    /// Raises the number of brokers. The new ones take the zones in turn.
    pub(super) fn add_brokers(&mut self, brokers: u32) {
        let all_are_ephemeral = self.ephemeral.len() == self.brokers as usize;
        while self.brokers < brokers {
            let zones = Vec::from_iter(self.zones[..self.brokers as usize].iter().flatten());
            let smallest = zones.iter().min_by_key(|zone| zones.iter().filter(|other| other == zone).count());
            let zone = smallest.map(|zone| (*zone).clone());
            self.zones.insert(self.brokers as usize, zone);
            self.brokers += 1;
            self.ephemeral.extend(all_are_ephemeral.then_some(self.brokers));
        }
    }
}

impl Subject {
    /// `world` is the name of the world that the user has chosen. Its release counts unless the scenario states one.
    pub fn of(scenario: &Scenario, world: Option<&str>) -> Subject {
        let (cluster, mut notes) = (&scenario.cluster, Vec::new());
        let release = cluster.stated_release().or_else(|| world?.strip_prefix("kafka:")).and_then(Release::parse);
        let layout = Layout::of(cluster, release, &mut notes);
        let flushes = cluster.flush == FlushPolicy::EveryWrite;
        let unclean: Option<String> = cluster.settings.get("unclean.leader.election.enable");
        let unclean_elections = unclean.is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let factor = |setting| cluster.internal_replication.or(cluster.settings.get(setting));
        let internal = |name, setting, durability| {
            Stored::of(cluster, name, factor(setting).unwrap_or(3).min(layout.brokers), durability)
        };
        let of_offsets = Durability { min_insync: stops::minimum_of_offsets(cluster), unclean_elections, flushes };
        let min_insync = cluster.settings.get("transaction.state.log.min.isr").unwrap_or(2);
        let of_transactions = Durability { min_insync, unclean_elections: false, flushes };
        let transactions = internal(Assignment::TRANSACTIONS, TRANSACTION_REPLICAS, of_transactions);
        Subject {
            offsets: internal(Assignment::OFFSETS, "offsets.topic.replication.factor", of_offsets),
            transactions,
            topics: topics(scenario, release, &mut notes),
            layout,
            release,
            notes,
        }
    }

    /// The same cluster with only one of its topics.
    pub fn with_only(&self, topic: &Topic) -> Subject {
        let (layout, offsets, transactions) = (self.layout.clone(), self.offsets.clone(), self.transactions.clone());
        Subject { layout, offsets, transactions, topics: vec![topic.clone()], release: self.release, notes: Vec::new() }
    }
}

/// Tribunal's own short timeouts do not count: they stand for Kafka's, with which a session outlasts that search by far.
fn short_sessions(cluster: &Cluster) -> Option<Timeouts> {
    let timeouts = |own: &Cluster| {
        [
            ("session_timeout", own.session_timeout),
            ("heartbeat_interval", own.heartbeat_interval),
            ("election_timeout", own.election_timeout),
            ("fetch_timeout", own.fetch_timeout),
            ("request_timeout", own.request_timeout),
        ]
    };
    let is_stated = cluster.has_kafka_timeouts() || timeouts(cluster) != timeouts(&Cluster::default());
    let search = cluster.fetch_timeout + cluster.request_timeout + cluster.election_timeout;
    // Trials have the user's proportions, and no timeout above those that their steps wait for.
    let longest = timeouts(cluster).iter().map(|(_, span)| span.as_millis()).max()?.max(3_000);
    let scaled =
        timeouts(cluster).map(|(key, span)| (key, Span::from_millis((span.as_millis() * 3_000 / longest).max(1))));
    (is_stated && cluster.session_timeout < search).then_some(scaled)
}

/// The first two numbers of a version.
pub fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split(['.', '-']).map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next().flatten().unwrap_or(0)))
}

/// The distinct settings and libraries of some clients.
#[derive(Clone)]
struct Clients<T>(BTreeSet<T>, BTreeSet<Client>);

impl<T> Default for Clients<T> {
    fn default() -> Clients<T> {
        Clients(BTreeSet::new(), BTreeSet::new())
    }
}

impl<T: Ord> Clients<T> {
    fn add(&mut self, settings: T, workload: &Workload) {
        self.0.insert(settings);
        self.1.extend(workload.driver().cloned());
    }
}

/// A topic without a producer gets each producer of the file, because a deployment's files do not say which one writes to it. The
/// same holds for groups.
fn topics(scenario: &Scenario, release: Option<Release>, notes: &mut Vec<String>) -> Vec<Topic> {
    let (mut writers, mut readers) =
        (BTreeMap::<&str, Clients<Writer>>::new(), BTreeMap::<&str, Clients<Reader>>::new());
    let (mut all_writers, mut all_groups, mut has_consumers) = (Clients::default(), Clients::default(), false);
    for workload in &scenario.workloads {
        match workload {
            Workload::Producer(producer) => {
                writers.entry(&producer.topic).or_default().add(Writer::of(producer), workload);
                all_writers.add(Writer::of(producer), workload);
            }
            Workload::Group(group) if group.share.is_none() => {
                group
                    .topics
                    .iter()
                    .for_each(|topic| readers.entry(topic).or_default().add(Reader::of(group), workload));
                all_groups.add(Reader::of(group), workload);
                group.to.iter().for_each(|to| writers.entry(to).or_default().add(Writer::TRANSACTIONAL, workload));
            }
            Workload::Consumer(consumer) => {
                let reader =
                    Reader { reads_committed: consumer.isolation == Isolation::ReadCommitted, ..Reader::COMMITTED };
                readers.entry(&consumer.topic).or_default().add(reader, workload);
                has_consumers = true;
            }
            Workload::Group(_) | Workload::Registry(_) => {}
        }
    }
    let has_group = !all_groups.0.is_empty() || !has_consumers;
    let lacks = |has: &dyn Fn(&str) -> bool| scenario.topics.iter().any(|topic| !has(&topic.name));
    for (is_lacking, client, known) in [
        (lacks(&|name| writers.contains_key(name)), "producer", all_writers.0.len()),
        (lacks(&|name| readers.contains_key(name)), "group", all_groups.0.len()),
    ] {
        notes.extend(is_lacking.then(|| match known {
            0 => format!("a topic without a {client} gets one with Kafka's default settings"),
            _ => format!("a topic without a {client} of its own is checked with each {client} of the file"),
        }));
    }
    for workload in &scenario.workloads {
        if let Workload::Group(Group { group, to: Some(to), .. }) = workload {
            notes.push(format!(
                "the group {group} writes to {to}, so it also stops where the answer for {to} says that writes stop"
            ));
        }
    }
    all_writers.0.extend(all_writers.0.is_empty().then_some(Writer::USUAL));
    all_groups.0.extend(all_groups.0.is_empty().then_some(Reader::USUAL));
    let of_cluster = stops::of_cluster(scenario, release);
    let topic = |topic: &tribunal_language::Topic| {
        let Clients(writers, writing_clients) = writers.get(&*topic.name).unwrap_or(&all_writers).clone();
        let Clients(readers, reading_clients) = readers.get(&*topic.name).unwrap_or(&all_groups).clone();
        let flushes = topic.flush.unwrap_or(scenario.cluster.flush) == FlushPolicy::EveryWrite;
        let durability =
            Durability { min_insync: stops::stated_minimum(topic), unclean_elections: topic.unclean_election, flushes };
        Topic {
            name: topic.name.clone(),
            stored: Stored::of(&scenario.cluster, &topic.name, topic.replication, durability),
            stops: of_cluster
                .iter()
                .cloned()
                .chain(stops::of_topic(&scenario.cluster, topic, &writers, release))
                .collect(),
            writers: writers.into_iter().collect(),
            readers: readers.into_iter().collect(),
            has_group,
            writing_clients,
            reading_clients,
        }
    };
    BTreeMap::from_iter(scenario.topics.iter().map(|own| (&own.name, topic(own)))).into_values().collect()
}
