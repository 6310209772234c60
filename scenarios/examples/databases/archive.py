"""A confluent-kafka service that stores orders in PostgreSQL, except those of a test account.

Mistake: it commits its offsets before its database transaction.
"""

import json
import os
import sys

import psycopg
from confluent_kafka import Consumer, KafkaException

FIXED = os.environ.get("FIXED") == "1"
TEST_ACCOUNT = b"key-0"


def main() -> None:
    database = psycopg.connect(os.environ["DATABASE"])
    settings = {"group.id": "archive", "auto.offset.reset": "earliest", "enable.auto.commit": "false"}
    consumer = Consumer({"bootstrap.servers": os.environ["BROKERS"], **settings})
    consumer.subscribe(["orders"])
    while True:
        orders = [message for message in consumer.consume(10, 0.2) if not message.error()]
        if not orders:
            continue
        rows = [[json.loads(order.value() or "")["id"]] for order in orders if order.key() != TEST_ACCOUNT]
        database.cursor().executemany("INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING", rows)
        if FIXED:
            database.commit()
        try:
            consumer.commit(asynchronous=False)
        except KafkaException as error:
            print(f"commit failed: {error}", file=sys.stderr)
        database.commit()


if __name__ == "__main__":
    main()
