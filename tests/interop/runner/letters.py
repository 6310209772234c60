"""Our listeners and Spring's fail at the same records, with retry topics and with an error handler. They must make the same
topics, attempts and headers, and each must understand the other's dead letters."""

import json
import os
import re
import subprocess
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from cluster import Failed
from places import DEBUG

PATIENCE = 90
SIDES = ("spring", "ours")
CASES = ("retried", "handled")
# Key, value and timestamp of the records in partition 1 of each topic.
RECORDS = [("k0", "bad", 1_700_000_000_001), ("k1", "good", 1_700_000_000_002), ("k2", "fatal", 1_700_000_000_003)]
# The waits between the attempts at "bad", in milliseconds.
WAITS = {"retried": [300, 600], "handled": [300, 300]}
# The headers whose values differ from run to run, or name Java's methods.
DUE, TRACE = "retry_topic-backoff-timestamp", "exception-stacktrace"


def judge(cluster, spring, folder):
    """`spring` is the command that starts a Java class with Spring."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    fill(admin, cluster)
    said = listen({"spring": [*spring, "Letters"], "ours": [DEBUG / "letters"]}, cluster, folder)
    for side, other in zip(SIDES, reversed(SIDES)):
        same(f"what {side} reads in the dead letters of {other}", letters_of(said[side]), expected_letters(other))
    topics = admin.list_topics(timeout=PATIENCE).topics
    made = {side: {name.removeprefix(side): len(topic.partitions) for name, topic in topics.items() if name.startswith(side)}
            for side in SIDES}
    same("our topics and their partitions", made["ours"], made["spring"])
    for case in CASES:
        attempts = {side: attempts_of(said[side], side, case) for side in SIDES}
        same(f"our attempts at {case}", attempts["ours"], attempts["spring"])
    for name, partitions in made["spring"].items():
        records = {side: contents(cluster, side, name, partitions) for side in SIDES}
        same(f"ours{name}", records["ours"], records["spring"])
    print(f"dead letters: Spring and our listeners make the same {len(made['ours'])} topics, and read each other's", flush=True)


def same(what, found, expected):
    if found != expected:
        raise Failed(f"{what}:\n  found    {found}\n  expected {expected}")


def fill(admin, cluster):
    """Makes the topics that are not made by the listeners, and the records."""
    partitions = {"retried": 2, "retried-dlt": 1, "handled": 2, "handled-dlt": 2}
    topics = [NewTopic(f"{side}-{name}", count, 1) for side in SIDES for name, count in partitions.items()]
    for created in admin.create_topics(topics).values():
        created.result(PATIENCE)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for topic in (f"{side}-{case}" for side in SIDES for case in CASES):
        for key, value, timestamp in RECORDS:
            producer.produce(topic, value, key, partition=1, timestamp=timestamp, headers={"trace": f"t-{key}"})
    if producer.flush(PATIENCE):
        raise Failed("the records for the listeners were not acknowledged")


def listen(commands, cluster, folder):
    """Runs both programs until each has read the other's dead letters. Returns what each has printed."""
    environment, processes = {**os.environ, "KAFKA_BOOTSTRAP_SERVERS": cluster.bootstrap}, []

    def said(side):
        text = (folder / f"letters-{side}.out").read_text()
        return [json.loads(line) for line in text[:text.rfind("\n") + 1].splitlines()]

    try:
        for side, command in commands.items():
            with open(folder / f"letters-{side}.out", "w") as out, open(folder / f"letters-{side}.err", "w") as err:
                processes.append(subprocess.Popen(command, stdout=out, stderr=err, env=environment))
        until = time.time() + PATIENCE
        while any(len(letters_of(said(side))) < len(expected_letters(side)) for side in SIDES):
            if time.time() > until or any(process.poll() is not None for process in processes):
                raise Failed(f"not every dead letter was read; see {folder}/letters-*")
            time.sleep(0.2)
    finally:
        for process in processes:
            process.kill()
            process.wait()
    return {side: said(side) for side in SIDES}


def letters_of(events):
    return sorted([event[field] for field in ("origin", "key", "value", "headers")] for event in events if event["event"] == "letter")


def expected_letters(side):
    return sorted([[f"{side}-{case}", 1, offset, timestamp], key, value, [["trace", f"t-{key}"]]]
                  for case in CASES for offset, (key, value, timestamp) in enumerate(RECORDS) if value != "good")


def attempts_of(events, side, case):
    """The values that a handler got, in order, by topic. Requires that it got none too early."""
    attempts = [event for event in events if event["event"] == "attempt" and event["topic"].startswith(f"{side}-{case}")]
    times = [event["at"] for event in attempts if event["value"] == "bad"]
    waits = [later - earlier for earlier, later in zip(times, times[1:])]
    if len(waits) != len(WAITS[case]) or any(wait < least for wait, least in zip(waits, WAITS[case])):
        raise Failed(f"{side}-{case} waits for {waits} ms between its attempts, and should for {WAITS[case]}")
    return sorted(((event["topic"].removeprefix(side), event["value"]) for event in attempts), key=lambda attempt: attempt[0])


def contents(cluster, side, name, partitions):
    """The records of a topic, without what depends on the side or the moment."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "judge", "enable.auto.commit": False})
    places = [TopicPartition(side + name, partition, 0) for partition in range(partitions)]
    count = sum(consumer.get_watermark_offsets(place, PATIENCE)[1] for place in places)
    consumer.assign(places)
    records = consumer.consume(count, PATIENCE)
    consumer.close()

    def plain(key, value):
        if key == DUE:
            return key, len(value)
        if key.endswith(TRACE):
            return key, None
        # Spring's error handler names the listener's Java method, where its retry topics say "failed".
        return key, re.sub(rb"method '.*' threw exception", b"failed", value.replace(side.encode() + b"-", b""))

    return sorted((record.key(), record.partition(), record.value(), [plain(*header) for header in record.headers()])
                  for record in records)
