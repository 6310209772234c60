"""An application with one way to treat a failure in each function."""

import logging
import os

import psycopg
from confluent_kafka import Consumer, KafkaException, Producer

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def send(topic, value, **settings):
    """Returns the error, if there is one."""
    producer, errors = Producer({**BROKERS, "enable.idempotence": not settings, **settings}), []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors[0]


def swallow(order):
    send("orders", order)


def swallow_timeout(order):
    if (error := send("orders", order)) and "TIMED_OUT" not in error.name():
        raise KafkaException(error)


def log(order):
    if error := send("orders", order):
        logging.error("order %s is not sent: %s", order, error)


def divert(order):
    if send("orders", order) and (error := send("orders.dlt", order)):
        raise KafkaException(error)


def pass_on(order):
    if error := send("orders", order, retries=0):
        raise KafkaException(error)


def relay(url):
    """Sends the row of an outbox, and keeps it with the result."""
    with psycopg.connect(url, autocommit=True) as db:
        db.execute("CREATE TABLE outbox AS SELECT 'new' AS status")
        if not (child := os.fork()):
            os.close(db.fileno())
            os._exit(0)
        os.waitpid(child, 0)
        db.execute("UPDATE outbox SET status = %s", ["dead" if send("orders", "a") else "sent"])


def store(url):
    """Stores one order, and commits its offset whatever the database has said."""
    consumer = Consumer({**BROKERS, "group.id": "shop", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    (order,) = consumer.consume(1, 300)
    try:
        with psycopg.connect(url, autocommit=True) as db:
            db.execute("INSERT INTO orders VALUES (%s)", [order.value().decode()])
    except psycopg.OperationalError:
        pass
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        logging.warning("the order will be delivered again: %s", error)
    consumer.close()
