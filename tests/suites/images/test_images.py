"""What Docker would do with the other images, and what the stand-in must refuse."""

import docker
import pymysql
import pytest
import redis
import requests
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from testcontainers.core.container import DockerContainer
from testcontainers.kafka import KafkaContainer, RedpandaContainer
from testcontainers.mysql import MySqlContainer
from testcontainers.redis import RedisContainer


def is_written(brokers, topic):
    producer, errors = Producer({"bootstrap.servers": brokers, "message.timeout.ms": 3000}), []
    producer.produce(topic, "1", on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors[0] is None


def test_kafka_is_fresh_and_can_be_paused():
    with KafkaContainer() as kafka:
        brokers = kafka.get_bootstrap_server()
        assert is_written(brokers, "first")
        kafka.get_wrapped_container().pause()
        assert not is_written(brokers, "first")
        kafka.get_wrapped_container().unpause()
        assert is_written(brokers, "first")
        assert kafka.exec("kafka-acls --list").exit_code == 127
    with KafkaContainer().with_kraft() as kafka:
        admin = AdminClient({"bootstrap.servers": kafka.get_bootstrap_server()})
        assert "first" not in admin.list_topics(timeout=10).topics


def test_redpanda_has_its_registry():
    with RedpandaContainer() as redpanda:
        assert is_written(redpanda.get_bootstrap_server(), "second")
        assert requests.get(redpanda.get_schema_registry_address() + "/subjects", timeout=10).json() == []


def test_redpanda_answers_at_its_admin_port():
    with RedpandaContainer().with_exposed_ports(9644) as redpanda:
        assert requests.get(f"http://localhost:{redpanda.get_exposed_port(9644)}/", timeout=10).status_code == 404


def test_mysql_checks_its_password():
    with MySqlContainer("mysql:8.4", username="clerk", password="secret", dbname="shop") as server:
        login = {"host": "127.0.0.1", "port": int(server.get_exposed_port(3306)), "user": "clerk", "database": "shop"}
        with pymysql.connect(**login, password="secret") as db, db.cursor() as cursor:
            cursor.execute("SELECT HOUR(CONVERT_TZ('2026-07-01 12:00', 'UTC', 'Europe/Berlin'))")
            assert cursor.fetchone() == (14,)
        with pytest.raises(pymysql.OperationalError, match="denied"):
            pymysql.connect(**login, password="wrong")


def test_redis_stops_with_its_container():
    with RedisContainer(password="secret") as server:
        client = server.get_client()
        assert client.incr("x") == 1
        assert server.exec(["sh", "-c", "curl localhost; true"]).exit_code == 127
        server.get_wrapped_container().stop()
        with pytest.raises(redis.ConnectionError):
            client.ping()


def test_an_unknown_image_is_refused():
    with pytest.raises(docker.errors.DockerException, match="nothing stands for the image mongo:7"):
        DockerContainer("mongo:7").start()
