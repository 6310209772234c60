"""A pytest test of a kafka-python producer, with brokers from the pytest helper.

Mistake: retries are off "to avoid duplicates", and nobody reads the futures. flush() does not raise for a failed send.
"""

import os

import pytest
import tribunal_kafka as tribunal
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

FIXED = os.environ.get("FIXED") == "1"


def announce(brokers, users):
    producer = KafkaProducer(bootstrap_servers=brokers, acks="all", enable_idempotence=False, retries=1000 if FIXED else 0)
    futures = [producer.send("signups", user) for user in users]
    producer.flush()
    if FIXED:
        for future in futures:
            future.get()
    producer.close()


@pytest.fixture
def brokers(request):
    return tribunal.start(request, "--brokers", "3", "--create", "signups:1:3").bootstrap.split(",")


def test_every_signup_is_announced(brokers):
    missing = {b"user-%d" % n for n in range(20)}
    announce(brokers, sorted(missing))

    consumer = KafkaConsumer(bootstrap_servers=brokers, auto_offset_reset="earliest", consumer_timeout_ms=10_000)
    consumer.assign([TopicPartition("signups", 0)])
    for record in consumer:
        missing.discard(record.value)
        if not missing:
            break
    consumer.close()
    assert not missing
