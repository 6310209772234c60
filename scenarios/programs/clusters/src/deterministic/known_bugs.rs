//! The client libraries of a run, and the bugs of `docs/found-bugs.md` that its findings resemble.

use std::ops::RangeInclusive;

use tribunal_contract::SortedSet;
use tribunal_hosts::Programs;
use tribunal_language::{Client, Library, Plan};
use tribunal_reports::Answer;

struct KnownBug {
    /// Its number in the list.
    number: u32,
    library: Library,
    /// From the first release with the feature or change that it needs, to the last on which it was seen. Patch releases of that one count too.
    versions: RangeInclusive<[u32; 2]>,
    /// A finding has one text of each group.
    symptom: &'static [&'static [&'static str]],
    about: &'static str,
}

const STALL: &[&str] = &["group-stuck", "no-progress", "served-in-time", "stalled", "at the end ("];

const KNOWN: [KnownBug; 15] = [
    KnownBug {
        number: 1,
        library: Library::Librdkafka,
        versions: [1, 0]..=[2, 16],
        symptom: &[&["lost-write"], &["without an offset"], &["that no broker confirmed"]],
        about: "an idempotent producer reports its refused first batch as delivered (confluent-kafka-go #921)",
    },
    KnownBug {
        number: 2,
        library: Library::Librdkafka,
        versions: [1, 4]..=[2, 16],
        symptom: &[
            &["duplicate"],
            &["and again with sequence number 0 of epoch"],
            &["AFTER_APPEND", "after taking effect"],
        ],
        about: "it writes a record twice after it bumps its epoch (librdkafka #4953)",
    },
    KnownBug {
        number: 3,
        library: Library::Librdkafka,
        versions: [2, 10]..=[2, 16],
        symptom: &[STALL, &["send_offsets_to_transaction", "sendOffsets", "returned from `commit_transaction`"]],
        about: "`send_offsets_to_transaction` hangs after the client has discarded its group coordinator (librdkafka #5511)",
    },
    KnownBug {
        number: 4,
        library: Library::Kafkajs,
        versions: [2, 0]..=[2, 2],
        symptom: &[&["which it had given to another record"]],
        about: "an idempotent producer gives the sequence number of a failed send to another record (see kafkajs PR 1050)",
    },
    KnownBug {
        number: 5,
        library: Library::Aiokafka,
        versions: [0, 5]..=[0, 15],
        symptom: &[
            &["exactly-once"],
            &["has it 0 times", "missing"],
            &["Produce request is answered with", "Produce requests are answered with"],
        ],
        about: "it commits a transaction in which a send has failed, unless the application awaits the result of each send",
    },
    KnownBug {
        number: 6,
        library: Library::Java,
        versions: [4, 2]..=[4, 4],
        symptom: &[&["before its application has processed"]],
        about: "with group.protocol=consumer it commits records that the application has only just got; 4.1 does not",
    },
    KnownBug {
        number: 7,
        library: Library::Librdkafka,
        versions: [1, 6]..=[2, 16],
        symptom: &[STALL, &["OffsetFetch"], &["NOT_COORDINATOR"]],
        about: "it never reads a partition after OffsetFetch got NOT_COORDINATOR (librdkafka #5586)",
    },
    KnownBug {
        number: 8,
        library: Library::Librdkafka,
        versions: [2, 10]..=[2, 16],
        symptom: &[&["has no session with its coordinator"], &["BrokerHeartbeat", "shuts down"]],
        about: "it discards its only broker for good when that is fenced (librdkafka #5301)",
    },
    KnownBug {
        number: 9,
        library: Library::Sarama,
        versions: [1, 48]..=[1, 62],
        symptom: &[&["without broker"], &["has read nothing of"]],
        about: "after a rebalance a group reads nothing while one partition has no leader; 1.48.0 reads on",
    },
    KnownBug {
        number: 10,
        library: Library::Kafkajs,
        versions: [1, 0]..=[2, 2],
        symptom: &[&["KafkaJSGroupCoordinatorNotFound"]],
        about: "a consumer stops for good if FindCoordinator fails once at each broker (kafkajs #1630)",
    },
    KnownBug {
        number: 11,
        library: Library::Kafkajs,
        versions: [1, 0]..=[2, 2],
        symptom: &[&["without broker"], &["has read nothing of"]],
        about: "a consumer reads nothing while one partition of its topics has no leader",
    },
    KnownBug {
        number: 12,
        library: Library::FranzGo,
        versions: [0, 7]..=[1, 22],
        symptom: &[&["one-owner-per-generation"], &["and still holds it since generation"]],
        about: "a GroupTransactSession calls OnPartitionsRevoked only once until its next transaction ends",
    },
    KnownBug {
        number: 13,
        library: Library::Kafkajs,
        versions: [2, 2]..=[2, 2],
        symptom: &[&["at-least-once"], &["NOT_LEADER_OR_FOLLOWER"]],
        about: "after a change of leader, a `send()` to several partitions resolves without writing the records of one",
    },
    KnownBug {
        number: 14,
        library: Library::Librdkafka,
        versions: [2, 8]..=[2, 16],
        symptom: &[&["ending a transaction that it had not begun"]],
        about: "it aborts a transaction before any partition is added, and fails for good (librdkafka #4849); 2.17.0 does not",
    },
    KnownBug {
        number: 15,
        library: Library::Librdkafka,
        versions: [2, 8]..=[2, 16],
        symptom: &[&["closed without leaving its group"]],
        about: "a cooperative member without partitions sends no LeaveGroup (librdkafka PR 5613); 2.17.0 does",
    },
];

/// The client libraries of a run with their versions: as they tell the brokers, or else as their files or the plan say.
pub(super) fn versions(plan: &Plan, programs: &Programs) -> Vec<(String, String)> {
    let mut all = SortedSet::from_iter(programs.hosts.borrow().software.iter().map(|(name, version)| {
        // A wrapper adds the version of librdkafka to its own, or has the same.
        let name = match name.as_str() {
            "apache-kafka-java" => Library::Java.name(),
            "kgo" => Library::FranzGo.name(),
            _ if name.starts_with("confluent-kafka") || version.contains("rdkafka") => Library::Librdkafka.name(),
            other => other,
        };
        (name.to_owned(), version.rsplit("rdkafka-").next().unwrap_or(version).trim_start_matches('v').to_owned())
    }));
    all.retain(|(_, version)| numbers(version).is_some());
    let read = programs.direct().files_read();
    for (library, file, key) in
        [(Library::Aiokafka, "__init__.py", "__version__"), (Library::Kafkajs, "package.json", "\"version\"")]
    {
        let folder =
            read.iter().find_map(|path| path.ancestors().take(3).find(|folder| folder.ends_with(library.name())));
        let version = || {
            Some(
                std::fs::read_to_string(folder?.join(file))
                    .ok()?
                    .split_once(key)?
                    .1
                    .split(['"', '\''])
                    .nth(1)?
                    .to_owned(),
            )
        };
        all.extend(version().map(|version| (library.name().to_owned(), version)));
    }
    for client in plan.workloads.iter().filter_map(|workload| workload.driver()) {
        if let Client::Library(library, version) = client
            && all.iter().all(|(name, _)| name != library.name())
        {
            all.insert((library.name().to_owned(), version.clone()));
        }
    }
    all.into_iter().collect()
}

fn numbers(version: &str) -> Option<[u32; 2]> {
    let mut parts = version.split('.').map(str::parse);
    Some([parts.next()?.ok()?, parts.next()?.ok()?])
}

/// Says for each finding which listed bug it resembles.
pub(super) fn name(answer: &mut Answer) {
    for finding in &mut answer.findings {
        let text = finding.lines("").concat() + &finding.properties.concat();
        let mut alike =
            KNOWN.iter().filter(|bug| bug.symptom.iter().all(|group| group.iter().any(|part| text.contains(part))));
        finding.known_bug = alike.find_map(|KnownBug { number, library, versions, about, .. }| {
            let (name, version) = answer.versions.iter().find(|(name, version)| {
                name == library.name() && numbers(version).is_some_and(|own| versions.contains(&own))
            })?;
            Some(format!(
                "this resembles library bug {number} in docs/found-bugs.md, and the run has {name} {version}: {about}"
            ))
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_needs_its_library_its_version_and_its_symptom() {
        let early = "commits offset 9 before its application has processed offset 5";
        for (library, version, detail, is_named) in [
            ("java", "4.2.1", early, true),
            ("java", "4.1.1", early, false),
            ("sarama", "4.2.1", early, false),
            ("java", "4.2.1", "an offset is lost", false),
        ] {
            let mut answer = Answer::default();
            answer.versions.push((library.to_owned(), version.to_owned()));
            answer.findings.push(tribunal_reports::Finding::of_violation("committed-offsets-kept", detail, &[]));
            name(&mut answer);
            assert_eq!(answer.findings[0].known_bug.is_some(), is_named, "{library} {version} {detail}");
        }
    }
}
