//! Kafka's values of the settings that a file leaves out.

use tribunal_common::settings;
use tribunal_contract::Span;

use super::Scope;
use super::names::Meaning;
use crate::syntax::key_by_name;
use crate::syntax::keys::{Context, Keys};
use crate::{Cluster, Consumer, Defaults, Eventually, Group, Producer, Workload};

/// The broker settings that `defaults = "short"` shortens. The table of Kafka's settings has their defaults.
const BROKER: &str = "broker.heartbeat.interval.ms broker.session.timeout.ms controller.quorum.election.timeout.ms \
    group.initial.rebalance.delay.ms leader.imbalance.check.interval.seconds log.cleaner.backoff.ms \
    log.flush.start.offset.checkpoint.interval.ms log.retention.check.interval.ms log.segment.bytes log.segment.delete.delay.ms \
    offsets.topic.num.partitions offsets.topic.segment.bytes replica.lag.time.max.ms replica.socket.timeout.ms \
    transaction.abort.timed.out.transaction.cleanup.interval.ms";

/// Those of the Java clients. Each kind of workload takes the ones that it has.
const CLIENT: [(&str, &str); 10] = [
    ("auto.commit.interval.ms", "5000"),
    ("delivery.timeout.ms", "120000"),
    ("heartbeat.interval.ms", "3000"),
    ("max.block.ms", "60000"),
    ("max.poll.interval.ms", "300000"),
    ("max.poll.records", "500"),
    ("metadata.max.age.ms", "300000"),
    ("request.timeout.ms", "30000"),
    ("session.timeout.ms", "45000"),
    ("transaction.timeout.ms", "60000"),
];

pub(super) fn of(scope: Scope) -> impl Iterator<Item = (&'static str, &'static str)> {
    let brokers = BROKER.split(' ').filter_map(|name| Some((name, settings::broker(name)?.default?)));
    let is_client = !matches!(scope, Scope::Broker | Scope::Topic);
    brokers.filter(move |_| scope == Scope::Broker).chain(CLIENT.into_iter().filter(move |_| is_client))
}

/// Gives Kafka's value to those keys of a table that are `chosen`.
pub(super) fn assume(table: &mut impl Keys, scope: Scope, chosen: impl Fn(&str) -> bool) {
    for (name, value) in of(scope) {
        if let Ok(Meaning::Key(key, text)) = scope.meaning(name, value)
            && chosen(key)
        {
            key_by_name::set(table, key, &text).expect("Kafka's defaults are valid");
        }
    }
}

impl Defaults {
    /// The cluster of a file that has only the key `defaults`.
    pub fn cluster(self) -> Cluster {
        let mut cluster: Cluster = self.table(Scope::Broker);
        (cluster.defaults, cluster.behaviour, cluster.fault_atlas) = (self, crate::Behaviour::Kafka, None);
        cluster
    }

    /// A producer without keys of its own.
    pub fn producer(self) -> Producer {
        self.table(Scope::Producer)
    }

    /// A consumer without keys of its own.
    pub(crate) fn consumer(self) -> Consumer {
        self.table(Scope::Consumer)
    }

    /// A group without keys of its own.
    pub(crate) fn group(self) -> Group {
        self.table(Scope::Group)
    }

    fn table<T: Keys>(self, scope: Scope) -> T {
        let mut table = T::default();
        if self == Defaults::Kafka {
            assume(&mut table, scope, |_| true);
        }
        table
    }
}

/// Extends the default times of `eventually`, which suit the short timeouts.
pub(super) fn allow_for_timeouts(cx: &Context, cluster: &Cluster, workloads: &[Workload], eventually: &mut Eventually) {
    let brokers = (cluster.session_timeout + cluster.replica_lag).times(2);
    let groups = workloads.iter().map(|workload| match workload {
        Workload::Group(group) => group.session_timeout + group.max_poll_interval + group.request_timeout,
        _ => Span::ZERO,
    });
    let transactions = workloads.iter().map(|workload| match workload {
        Workload::Producer(producer) if producer.transactional_id.is_some() => producer.transaction_timeout,
        Workload::Group(group) if group.to.is_some() => group.max_poll_interval,
        _ => Span::ZERO,
    });
    let readers = brokers + transactions.max().unwrap_or_default();
    for (key, within, more) in [
        ("produce_within", &mut eventually.produce_within, brokers),
        ("consume_within", &mut eventually.consume_within, readers),
        ("group_within", &mut eventually.group_within, readers + groups.max().unwrap_or_default()),
    ] {
        if !cx.has(&format!("expect.eventually.{key}")) {
            *within = (*within + more).min(crate::syntax::units::LONGEST);
        }
    }
}
