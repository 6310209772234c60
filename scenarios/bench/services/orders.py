"""What the Python services share. The variable BUG names the planted bug of bugs.toml, if there is one."""

import json
import os

from confluent_kafka import Consumer, KafkaException, Message

BUG = os.environ.get("BUG", "")
KAFKA = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def subscribe(group: str, settings: dict[str, object]) -> Consumer:
    consumer = Consumer({**KAFKA, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False, **settings})
    consumer.subscribe(["orders"])
    return consumer


def order_of(record: Message) -> str | None:
    if record.value() is None and BUG != "tombstone":
        return None
    try:
        return str(json.loads(record.value())["id"])
    except ValueError:
        return None


def commit(consumer: Consumer) -> None:
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        print(f"commit failed: {error}", flush=True)
