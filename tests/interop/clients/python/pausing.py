"""A correct service that copies `orders` to `invoices`, and pauses once: pausing.py RECORDS SECONDS."""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer


def main() -> None:
    records, seconds = map(int, sys.argv[1:])
    brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    producer = Producer({**brokers, "enable.idempotence": True})
    consumer = Consumer({**brokers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    copied = 0
    while True:
        order = consumer.poll(0.2)
        if order is None or order.error():
            continue
        producer.produce("invoices", order.value())
        producer.flush()
        try:
            consumer.commit(order, asynchronous=False)
        except KafkaException as error:
            print(f"commit failed: {error}", flush=True)
        copied += 1
        if copied == records:
            print(f"pausing for {seconds} s", flush=True)
            time.sleep(seconds)


if __name__ == "__main__":
    main()
