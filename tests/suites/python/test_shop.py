"""A Testcontainers suite that knows nothing of Tribunal. The planted bug: the producer of orders is not idempotent."""

from pathlib import Path

import psycopg
import pytest
from confluent_kafka import Consumer, Producer
from testcontainers.kafka import KafkaContainer
from testcontainers.postgres import PostgresContainer


@pytest.fixture(scope="module")
def brokers():
    with KafkaContainer() as kafka:
        address = {"bootstrap.servers": kafka.get_bootstrap_server()}
        # Set-up code that any fault would break.
        seeding, errors = Producer({**address, "retries": 0}), []
        seeding.produce("prices", "1", on_delivery=lambda error, _: errors.append(error))
        assert seeding.flush(30) == 0 and errors[0] is None
        yield address


def test_the_database_has_its_user_and_tables():
    server = PostgresContainer("postgres:16", username="clerk", password="it's me", dbname="shop", driver=None)
    with server.with_volume_mapping(Path(__file__).with_name("shop.sql"), "/docker-entrypoint-initdb.d/shop.sql"):
        with psycopg.connect(server.get_connection_url()) as db:
            assert db.execute("SELECT user, current_database(), count(*) FROM orders").fetchone() == ("clerk", "shop", 0)
        with pytest.raises(psycopg.OperationalError, match="password"):
            psycopg.connect(server.get_connection_url(), password="wrong")


def test_every_order_arrives_once(brokers):
    producer = Producer(brokers)
    for order in "abc":
        producer.produce("orders", order)
        assert producer.flush(300) == 0
    consumer = Consumer({**brokers, "group.id": "shop", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert b"".join(record.value() for record in consumer.consume(3, 300)) == b"abc"
    consumer.close()
