//! Topics, headers and times are those that Spring for Apache Kafka 3.3.10 and 4.0.6 made in the same case.

use bytes::Bytes;
use tribunal_contract::{Span, Time};
use tribunal_patterns::{BackOff, DeadLetters, Failure, Received, RetryTopics, Suffixes, replay};
use tribunal_protocol::Str;
use tribunal_records::{Header, TimestampType};

const NOW: Time = Time::from_millis(1_766_300_000_000);

fn record() -> Received {
    Received {
        topic: "stat".into(),
        partition: 2,
        offset: 41,
        leader_epoch: 0,
        timestamp: 1_766_299_999_000,
        timestamp_type: TimestampType::CreateTime,
        key: Some(Bytes::from_static(b"user-7")),
        value: Some(Bytes::from_static(&[0, 0xff, 7])),
        headers: vec![Header::new("trace", Some(Bytes::from_static(b"abc")))],
    }
}

fn failure() -> Failure {
    Failure::new("java.lang.IllegalStateException", "no such user")
}

/// A record as the listener of the next topic gets it.
fn arrived(sent: tribunal_client::ProducerRecord, offset: i64) -> Received {
    Received {
        topic: sent.topic,
        partition: 0,
        offset,
        leader_epoch: 0,
        timestamp: NOW.as_millis(),
        timestamp_type: TimestampType::CreateTime,
        key: sent.key,
        value: sent.value,
        headers: sent.headers,
    }
}

fn names(headers: &[Header]) -> Vec<&str> {
    headers.iter().map(|header| header.key_str().unwrap()).collect()
}

fn values<'h>(headers: &'h [Header], name: &str) -> Vec<&'h [u8]> {
    headers.iter().filter(|header| header.key == name).map(|header| &header.value.as_ref().unwrap()[..]).collect()
}

#[test]
fn a_dead_letter_has_springs_topic_partition_and_headers() {
    let group = Str::from("statGroup");
    let letter = DeadLetters::new(3).letter(&record(), &failure(), &group);
    assert_eq!((letter.topic.as_str(), letter.partition), ("stat-dlt", Some(2)));
    assert_eq!((&letter.key, &letter.value), (&record().key, &record().value));
    let expected = [
        "trace",
        "kafka_dlt-exception-fqcn",
        "kafka_dlt-exception-cause-fqcn",
        "kafka_dlt-exception-message",
        "kafka_dlt-exception-stacktrace",
        "kafka_dlt-original-topic",
        "kafka_dlt-original-partition",
        "kafka_dlt-original-offset",
        "kafka_dlt-original-timestamp",
        "kafka_dlt-original-timestamp-type",
        "kafka_dlt-original-consumer-group",
    ];
    assert_eq!(names(&letter.headers), expected);
    let value = |name: &str| values(&letter.headers, name)[0].to_vec();
    assert_eq!(value(expected[1]), b"org.springframework.kafka.listener.ListenerExecutionFailedException");
    assert_eq!(value(expected[2]), b"java.lang.IllegalStateException");
    assert_eq!(value(expected[3]), b"Listener failed; no such user");
    assert_eq!(value(expected[5]), b"stat");
    assert_eq!(value(expected[6]), 2i32.to_be_bytes());
    assert_eq!(value(expected[7]), 41i64.to_be_bytes());
    assert_eq!(value(expected[8]), 1_766_299_999_000i64.to_be_bytes());
    assert_eq!(value(expected[9]), b"CreateTime");
    assert_eq!(value(expected[10]), b"statGroup");
}

#[test]
fn a_record_passes_through_springs_retry_topics_to_its_dead_letter() {
    // @RetryableTopic(attempts = "5", backoff = @Backoff(delay = 2000, multiplier = 2), dltTopicSuffix = "-dlt")
    let topics = RetryTopics::new(BackOff::exponential(Span::from_secs(2), 200, Span::from_secs(30), 4));
    let chain = ["stat-retry-2000", "stat-retry-4000", "stat-retry-8000", "stat-retry-16000", "stat-dlt"];
    assert_eq!(topics.topics("stat"), chain);

    let group = Str::from("statGroup");
    let first = topics.next(&record(), &failure(), false, &group, NOW);
    assert_eq!(first.partition, None, "a retry topic has one partition, and the record is of the third");
    let expected = [
        "trace",
        "kafka_exception-fqcn",
        "kafka_exception-cause-fqcn",
        "kafka_exception-message",
        "kafka_exception-stacktrace",
        "kafka_original-topic",
        "kafka_original-partition",
        "kafka_original-offset",
        "kafka_original-timestamp",
        "kafka_original-timestamp-type",
        "kafka_dlt-original-consumer-group",
        "retry_topic-original-timestamp",
        "retry_topic-attempts",
        "retry_topic-backoff-timestamp",
    ];
    assert_eq!(names(&first.headers), expected);
    assert_eq!(values(&first.headers, "retry_topic-original-timestamp")[0], &1_766_299_999_000i64.to_be_bytes()[2..]);

    let mut current = record();
    for (hop, topic) in chain.into_iter().enumerate() {
        let group = Str::from(format!("statGroup-hop-{hop}"));
        let failure = Failure::new("java.lang.IllegalStateException", &format!("attempt {hop}"));
        let sent = topics.next(&current, &failure, false, &group, NOW);
        assert_eq!(sent.topic, topic);
        current = arrived(sent, hop as i64);
    }
    assert_eq!((&current.key, &current.value), (&record().key, &record().value));
    let attempts: Vec<_> = (2..=6i32).map(|attempt| attempt.to_be_bytes().to_vec()).collect();
    assert_eq!(values(&current.headers, "retry_topic-attempts"), attempts);
    let due: Vec<_> =
        [2_000, 4_000, 8_000, 16_000, 0].map(|delay: i64| (NOW.as_millis() + delay).to_be_bytes()).to_vec();
    let due: Vec<_> = due.iter().map(|bytes| &bytes[2..]).collect();
    assert_eq!(values(&current.headers, "retry_topic-backoff-timestamp"), due);
    assert_eq!(values(&current.headers, "retry_topic-original-timestamp").len(), 5);
    assert_eq!(values(&current.headers, "kafka_exception-message"), [b"Listener failed; attempt 4"]);
    assert_eq!(values(&current.headers, "kafka_original-topic"), [b"stat"]);
    assert_eq!(values(&current.headers, "kafka_original-offset"), [41i64.to_be_bytes()]);
    assert_eq!(values(&current.headers, "kafka_dlt-original-consumer-group"), [b"statGroup-hop-0"]);
}

#[test]
fn a_fatal_failure_skips_the_retry_topics() {
    let topics = RetryTopics::new(BackOff::fixed(Span::from_secs(1), 4));
    let letter = topics.next(&record(), &failure(), true, &"g".into(), NOW);
    assert_eq!(letter.topic, "stat-dlt");
    assert_eq!(values(&letter.headers, "retry_topic-attempts"), [2i32.to_be_bytes()]);
    assert_eq!(values(&letter.headers, "retry_topic-backoff-timestamp")[0], &NOW.as_millis().to_be_bytes()[2..]);
}

#[test]
fn retry_topics_are_named_by_delay_or_number() {
    let second = Span::from_secs(1);
    let capped = RetryTopics::new(BackOff::exponential(second, 200, second.times(4), 5));
    let names = |topics: &RetryTopics| topics.topics("t").iter().map(|topic| topic[1..].to_owned()).collect::<Vec<_>>();
    assert_eq!(names(&capped), ["-retry-1000", "-retry-2000", "-retry-4000", "-dlt"]);
    let apart = RetryTopics { reuse: false, ..capped.clone() };
    let all = ["-retry-1000", "-retry-2000", "-retry-4000-0", "-retry-4000-1", "-retry-4000-2", "-dlt"];
    assert_eq!(names(&apart), all);
    let numbered = RetryTopics { suffixes: Suffixes::Index, ..capped };
    assert_eq!(names(&numbered), ["-retry-0", "-retry-1", "-retry-2", "-dlt"]);
    let fixed = RetryTopics::new(BackOff::fixed(second, 3));
    assert_eq!(names(&fixed), ["-retry", "-dlt"]);
    assert_eq!(names(&RetryTopics { reuse: false, ..fixed }), ["-retry-0", "-retry-1", "-retry-2", "-dlt"]);
}

#[test]
fn a_replayed_dead_letter_is_the_record_it_was() {
    let group = Str::from("g");
    let direct = DeadLetters::new(3).letter(&record(), &failure(), &group);
    let retried = RetryTopics::new(BackOff::NONE).next(&record(), &failure(), false, &group, NOW);
    for letter in [direct, retried] {
        let again = replay(&arrived(letter, 9)).unwrap();
        let original = record();
        assert_eq!((again.topic, again.partition), (original.topic, Some(original.partition)));
        assert_eq!((again.key, again.value, again.headers), (original.key, original.value, original.headers));
    }
    assert_eq!(replay(&record()), None, "it is no dead letter");
}
