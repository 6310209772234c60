"""Tests that pass whatever becomes of their records, and one that cannot pass."""

import random
import uuid

import psycopg
import pytest
import shop
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic


@pytest.mark.parametrize("way", ["swallow", "swallow_timeout", "log", "divert", "pass_on"])
def test_send(way):
    getattr(shop, way)(str(uuid.uuid4()))


def test_short_lived_topic():
    admin, topic = AdminClient(shop.BROKERS), "".join(random.choices("abcdefghijklmnop", k=12))
    admin.create_topics([NewTopic(topic, 1)])[topic].result()
    shop.send(topic, "a")
    admin.delete_topics([topic])[topic].result()


def test_health():
    assert AdminClient(shop.BROKERS).list_topics(timeout=10).brokers


def test_own_reader():
    shop.divert("a")
    reader = Consumer({**shop.BROKERS, "group.id": "test", "client.id": "reader"})
    assert reader.get_watermark_offsets(TopicPartition("orders", 0), timeout=120)[1] <= 1


def test_mail():
    raise ConnectionRefusedError("no mail server")


def test_outbox():
    shop.relay("postgresql://clerk:clerks-own@localhost:15432/shop")


def test_store():
    """It expects the Compose project to run."""
    url = "postgresql://clerk:clerks-own@localhost:15432/shop"
    with psycopg.connect(url) as db:
        assert db.execute("SELECT count(*) FROM orders").fetchone() == (0,)
    assert len(Consumer({"bootstrap.servers": "localhost:29092", "group.id": "a"}).list_topics().topics["audit"].partitions) == 4
    assert shop.send("orders", "a") is None
    shop.store(url)
