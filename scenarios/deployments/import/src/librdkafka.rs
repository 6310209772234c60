//! Recognises the settings of librdkafka, and gives such a client the defaults in which it differs from Java's.
//!
//! The workload gets no key `client`, with which a run would need the library itself.

use crate::input::is_in;
use crate::model::Entries;
use crate::remarks::Remarks;

/// librdkafka's names, with Java's.
const ALIASES: [(&str, &str); 8] = [
    ("compression.codec", "compression.type"),
    ("fetch.message.max.bytes", "max.partition.fetch.bytes"),
    ("fetch.wait.max.ms", "fetch.max.wait.ms"),
    ("max.in.flight", IN_FLIGHT),
    ("message.send.max.retries", "retries"),
    ("message.timeout.ms", "delivery.timeout.ms"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("request.required.acks", "acks"),
];

const DEFAULTS: &str = "defaults of librdkafka, where they differ from Java's";
const IN_FLIGHT: &str = "max.in.flight.requests.per.connection";
const RESET: &str = "auto.offset.reset";

/// Its own values of `auto.offset.reset`, with Java's.
const RESETS: [(&str, &str); 4] =
    [("beginning", "earliest"), ("end", "latest"), ("largest", "latest"), ("smallest", "earliest")];

/// The names that Java's producer lacks.
pub(crate) const OF_PRODUCERS: &str = "batch.num.messages compression.level delivery.report.only.error enable.gapless.guarantee \
    partitioner produce.offset.report queue.buffering.backpressure.threshold queue.buffering.max.kbytes \
    queue.buffering.max.messages queuing.strategy sticky.partitioning.linger.ms";

/// The names that Java's consumer lacks.
pub(crate) const OF_CONSUMERS: &str = "auto.commit.enable consume.callback.max.messages coordinator.query.interval.ms \
    enable.auto.offset.store enable.partition.eof fetch.error.backoff.ms fetch.queue.backoff.ms group.protocol.type \
    offset.store.method offset.store.path offset.store.sync.interval.ms queued.max.messages.kbytes queued.min.messages";

/// The names of both kinds of client that Java's lack.
const OF_BOTH: &str = "api.version.fallback.ms api.version.request api.version.request.timeout.ms broker.address.family \
    broker.address.ttl broker.version.fallback message.copy.max.bytes receive.message.max.bytes reconnect.backoff.jitter.ms \
    socket.blocking.max.ms socket.keepalive.enable socket.max.fails socket.nagle.disable socket.timeout.ms topic.blacklist \
    topic.metadata.propagation.max.ms topic.metadata.refresh.fast.cnt topic.metadata.refresh.fast.interval.ms \
    topic.metadata.refresh.interval.ms topic.metadata.refresh.sparse";

/// The same for addresses, security and monitoring, which cannot affect a result.
pub(crate) const HARMLESS: &str = "builtin.features debug enable.random.seed enable.sasl.oauthbearer.unsecure.jwt \
    enable.ssl.certificate.verification internal.termination.signal log.connection.close log.queue log.thread.name log_level \
    metadata.broker.list plugin.library.paths sasl.kerberos.keytab sasl.kerberos.principal sasl.mechanisms \
    sasl.oauthbearer.client.id sasl.oauthbearer.client.secret sasl.oauthbearer.config sasl.oauthbearer.method sasl.password \
    sasl.username ssl.ca.location ssl.ca.pem ssl.certificate.location ssl.certificate.pem ssl.crl.location ssl.curves.list \
    ssl.key.location ssl.key.pem ssl.sigalgs.list statistics.interval.ms";

/// Common settings that only Java's clients have.
const OF_JAVA: &str = "buffer.memory key.deserializer key.serializer max.block.ms max.poll.records max.request.size \
    sasl.jaas.config ssl.truststore.location value.deserializer value.serializer";

/// Whether librdkafka has this name, and Java's clients do not.
pub(crate) fn is_own_name(name: &str) -> bool {
    [OF_PRODUCERS, OF_CONSUMERS, OF_BOTH, HARMLESS].iter().any(|names| is_in(names, name))
        || ALIASES.iter().any(|(own, _)| *own == name)
}

/// Whether these settings have a name or a value that only librdkafka takes.
pub(crate) fn is_recognised(all: &Entries) -> bool {
    all.0.keys().any(|name| is_own_name(name)) || RESETS.iter().any(|(own, _)| all.get(RESET) == Some(own))
}

/// Whether a client is librdkafka's because the settings of all clients are, and its own do not contradict that.
pub(crate) fn is_implied(own: &Entries, of_all_clients: &Entries) -> bool {
    is_recognised(of_all_clients) && !own.has_any(OF_JAVA)
}

/// Gives the settings Java's names and values.
pub(crate) fn translate(all: &mut Entries, remarks: &mut Remarks) {
    for (alias, name) in ALIASES {
        if all.get(name).is_none()
            && let Some(entry) = all.0.remove(alias)
        {
            remarks.list("read under Java's names", alias);
            all.0.insert(name.to_owned(), entry);
        }
    }
    if let Some(entry) = all.0.get_mut(RESET)
        && let Some((_, value)) = RESETS.iter().find(|(own, _)| *own == entry.value)
    {
        entry.value = (*value).to_owned();
    }
}

pub(crate) fn complete_producer(producer: &mut Entries, remarks: &mut Remarks) {
    // Transactions turn idempotence on, and replace the delivery timeout by their own.
    if producer.get("transactional.id").is_some_and(|id| !id.is_empty()) {
        return;
    }
    add_default(producer, "enable.idempotence", "false", remarks);
    add_default(producer, "delivery.timeout.ms", "300000", remarks);
    if is_off(producer, "enable.idempotence") {
        // librdkafka allows 1,000,000, and a scenario at most 1,000.
        if !producer.has_any(IN_FLIGHT) {
            producer.set(IN_FLIGHT, "1000", IN_FLIGHT);
            remarks.list(DEFAULTS, format!("{IN_FLIGHT}=1000 (lowered from 1000000)"));
        }
    }
}

pub(crate) fn complete_consumer(consumer: &mut Entries, remarks: &mut Remarks) {
    add_default(consumer, "isolation.level", "read_committed", remarks);
    // A background thread may then commit a record that is still being processed. The import names that as not simulated.
    if !is_off(consumer, "enable.auto.commit") {
        add_default(consumer, "enable.auto.offset.store", "true", remarks);
    }
}

fn is_off(client: &Entries, name: &str) -> bool {
    client.get(name).is_some_and(|value| value.eq_ignore_ascii_case("false"))
}

fn add_default(client: &mut Entries, name: &str, value: &str, remarks: &mut Remarks) {
    if !client.has_any(name) {
        client.set(name, value, name);
        remarks.list(DEFAULTS, format!("{name}={value}"));
    }
}
