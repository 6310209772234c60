import os
import time

from confluent_kafka import Consumer, Producer

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


def test_every_order_arrives():
    delivered = []
    producer = Producer({"bootstrap.servers": BROKERS, "acks": "all", "enable.idempotence": True})
    for n in range(600):
        producer.produce("orders", value=str(n), on_delivery=lambda error, message: delivered.append(error))
        producer.poll(0.01)
    assert producer.flush(30) == 0
    assert [error for error in delivered if error] == []
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    seen = set()
    until = time.time() + 30
    while len(seen) < 600 and time.time() < until:
        message = consumer.poll(1)
        if message and not message.error():
            seen.add(int(message.value()))
    consumer.close()
    assert seen == set(range(600))
