//! The defects of `docs/found-bugs.md` with which fewer faults harm a topic than on Tribunal's brokers and clients.
//!
//! Left out are those that need an operator's change or a failing disk, and those that need as many faults as the harm does anyway.

use std::ops::Range;

use tribunal_drill::search::{Subject, Topic, Writer};
use tribunal_explain::Harm;
use tribunal_language::{Client, Commit, Library, Release, ReleaseChange};

type Version = (u32, u32);

const ANY: Range<Version> = (0, 0)..(u32::MAX, 0);

const fn version_of(release: Release) -> Version {
    (release.major, release.minor)
}

const fn since(change: ReleaseChange) -> Range<Version> {
    version_of(change.since())..ANY.end
}

const fn before(change: ReleaseChange) -> Range<Version> {
    ANY.start..version_of(change.since())
}

/// A listed defect.
pub(super) struct Defect {
    /// Its ticket or its number in the list, with the version in which it was seen.
    pub(super) name: &'static str,
    /// The address of its upstream report, if it has one.
    pub(super) report: Option<&'static str>,
    pub(super) faults: u8,
    /// What it needs, and what it then does.
    pub(super) how: &'static str,
    harms: &'static [Harm],
    whose: Whose,
    /// The versions that may have it. A defect that was seen only in Kafka 4.4.0 counts for all of Kafka 4.
    versions: Range<Version>,
    applies: fn(&Subject, &Topic) -> bool,
}

enum Whose {
    Kafka,
    Producers(Library),
    Consumers(Library),
}

fn any_writer(topic: &Topic, test: fn(&Writer) -> bool) -> bool {
    topic.writers.iter().any(test)
}

fn has_batches_in_flight(_: &Subject, topic: &Topic) -> bool {
    any_writer(topic, |own| own.idempotent && own.max_in_flight > 1)
}

fn has_transactions(_: &Subject, topic: &Topic) -> bool {
    topic.has_transactions()
}

#[rustfmt::skip]
static DEFECTS: [Defect; 17] = [
    Defect {
        name: "Kafka defect 14, seen in 4.4.0", harms: &[Harm::Lost], faults: 1, whose: Whose::Kafka, versions: since(ReleaseChange::RecoveryDefects),
        report: None,
        how: "a power loss just after a segment has rolled leaves a gap in a replica, which later leads",
        applies: |_, topic| !topic.stored.durability.flushes,
    },
    Defect {
        name: "Kafka defect 2, seen in 4.4.0", harms: &[Harm::Lost], faults: 1, whose: Whose::Kafka, versions: since(ReleaseChange::RecoveryDefects),
        report: None,
        how: "with flush.messages=1, a power loss just after a segment has rolled lets retention delete new records",
        applies: |_, topic| topic.stored.durability.flushes,
    },
    Defect {
        name: "Kafka defect 3, seen in 4.4.0", harms: &[Harm::WritesStop], faults: 1, whose: Whose::Kafka, versions: since(ReleaseChange::RecoveryDefects),
        report: None,
        how: "the only controller loses power and committed metadata, and the brokers exit",
        applies: |Subject { layout, .. }, _| layout.voters() == 1 && !layout.has_zookeeper,
    },
    Defect {
        name: "KAFKA-12207", harms: &[Harm::Duplicated], faults: 2, whose: Whose::Kafka, versions: ANY,
        report: Some("https://issues.apache.org/jira/browse/KAFKA-12207"),
        how: "responses are lost, and the only replica restarts and forgets all but the last batch",
        applies: |subject, topic| has_batches_in_flight(subject, topic) && topic.stored.sizes().contains(&1),
    },
    Defect {
        name: "KAFKA-12207", harms: &[Harm::Duplicated], faults: 3, whose: Whose::Kafka, versions: ANY,
        report: Some("https://issues.apache.org/jira/browse/KAFKA-12207"),
        how: "responses are lost, and a replica that has restarted and forgotten all but the last batch then leads",
        applies: |subject, topic| has_batches_in_flight(subject, topic) && !topic.stored.sizes().contains(&1),
    },
    Defect {
        name: "KAFKA-14561", harms: &[Harm::ConsumersStop], faults: 1, whose: Whose::Kafka, versions: before(ReleaseChange::VerifiedTransactions),
        report: Some("https://issues.apache.org/jira/browse/KAFKA-14561"),
        how: "a late Produce request begins a transaction that never ends", applies: has_transactions,
    },
    Defect {
        name: "KAFKA-17754", harms: &[Harm::Lost], faults: 1, whose: Whose::Kafka, versions: ANY,
        report: Some("https://issues.apache.org/jira/browse/KAFKA-17754"),
        how: "without transaction.version=2, a late EndTxn request ends the next transaction",
        applies: |subject, topic| topic.has_transactions() && subject.layout.has_old_transactions(),
    },
    Defect {
        name: "KAFKA-19446", harms: &[Harm::Lost], faults: 1, whose: Whose::Kafka, versions: before(ReleaseChange::RejectedLateMarkers),
        report: Some("https://issues.apache.org/jira/browse/KAFKA-19446"),
        how: "a late transaction marker ends the next transaction", applies: has_transactions,
    },
    Defect {
        name: "library defect 1, seen in librdkafka 2.16.0", harms: &[Harm::Lost], faults: 1,
        report: Some("https://github.com/confluentinc/confluent-kafka-go/issues/921"),
        whose: Whose::Producers(Library::Librdkafka), versions: ANY, applies: has_batches_in_flight,
        how: "a producer's first batch gets a retriable error, and is reported as written (KAFKA-15591)",
    },
    Defect {
        name: "library defect 2, seen in librdkafka 2.16.0", harms: &[Harm::Duplicated], faults: 2,
        report: Some("https://github.com/confluentinc/librdkafka/issues/4953"),
        whose: Whose::Producers(Library::Librdkafka), versions: ANY, applies: has_batches_in_flight,
        how: "a stored batch gets a retriable error and the next one is refused, so the producer writes it again",
    },
    Defect {
        name: "library defect 3, seen in librdkafka 2.16.0", harms: &[Harm::TransactionsStop], faults: 1,
        report: Some("https://github.com/confluentinc/librdkafka/issues/5511"),
        whose: Whose::Producers(Library::Librdkafka), versions: ANY, applies: has_transactions,
        how: "the group's coordinator leaves the metadata, and sending offsets to a transaction hangs",
    },
    Defect {
        name: "library defect 7, seen in librdkafka 2.16.0", harms: &[Harm::ConsumersStop], faults: 1,
        report: Some("https://github.com/confluentinc/librdkafka/issues/5586"),
        whose: Whose::Consumers(Library::Librdkafka), versions: ANY, applies: |_, _| true,
        how: "OffsetFetch gets NOT_COORDINATOR, and the consumer never reads that partition",
    },
    Defect {
        name: "library defects 4 and 13, seen in KafkaJS 2.2.4", harms: &[Harm::Lost, Harm::Duplicated], faults: 1,
        report: None,
        whose: Whose::Producers(Library::Kafkajs), versions: ANY, applies: |_, _| true,
        how: "after a failed request, a retry omits partitions or reuses a sequence number",
    },
    Defect {
        name: "library defect 10, seen in KafkaJS 2.2.4", harms: &[Harm::ConsumersStop], faults: 1,
        report: Some("https://github.com/tulios/kafkajs/issues/1630"),
        whose: Whose::Consumers(Library::Kafkajs), versions: ANY, applies: |_, _| true,
        how: "FindCoordinator fails once at each broker, and the consumer stops for good",
    },
    Defect {
        name: "library defect 5, seen in aiokafka 0.15.0", harms: &[Harm::Lost], faults: 1,
        report: None,
        whose: Whose::Producers(Library::Aiokafka), versions: ANY, applies: has_transactions,
        how: "a send fails, and its transaction is committed all the same",
    },
    Defect {
        name: "library defect 6, seen in the Java client 4.4.0", harms: &[Harm::Skipped], faults: 1,
        report: None,
        whose: Whose::Consumers(Library::Java), versions: (4, 2)..ANY.end,
        how: "the consumer commits records before they are processed, and then crashes",
        applies: |_, topic| topic.readers.iter().any(|own| own.has_consumer_protocol && own.commit == Commit::Auto),
    },
    Defect {
        name: "a defect of franz-go 1.20.7", harms: &[Harm::Lost], faults: 1,
        report: None,
        whose: Whose::Producers(Library::FranzGo), versions: (0, 0)..(1, 22),
        how: "a stored batch times out, and new records get its sequence number",
        applies: |_, topic| any_writer(topic, |own| own.idempotent),
    },
];

/// The defects that do a harm with fewer faults than it `needs` without them.
pub(super) fn lowering(subject: &Subject, topic: &Topic, harm: Harm, needs: u8) -> Vec<&'static Defect> {
    let is_used = |defect: &Defect| {
        // An unknown version may be any.
        let may_have = |version: Option<Version>| version.is_none_or(|version| defect.versions.contains(&version));
        let (library, mut clients) = match defect.whose {
            Whose::Kafka => return may_have(Some(version_of(subject.release.unwrap_or(Release::DEFAULT)))),
            Whose::Producers(library) => (library, topic.writing_clients.iter()),
            Whose::Consumers(library) => (library, topic.reading_clients.iter()),
        };
        clients.any(|client| match client {
            Client::Library(own, version) => {
                *own == library && may_have(tribunal_drill::search::major_and_minor(version))
            }
            Client::Local(own, _) => *own == library,
            Client::Own | Client::Command(_) => false,
        })
    };
    let lowers = |defect: &&Defect| defect.harms.contains(&harm) && defect.faults < needs;
    DEFECTS.iter().filter(lowers).filter(|defect| is_used(defect) && (defect.applies)(subject, topic)).collect()
}
