"""A confluent-kafka service that counts the sales of each product in SQLite.

Mistake: it counts a sale again when Kafka delivers it again.
"""

import json
import os
import sqlite3
import sys
from collections import Counter
from pathlib import Path

from confluent_kafka import Consumer, KafkaException

FIXED = os.environ.get("FIXED") == "1"


def serve(database: sqlite3.Connection) -> None:
    database.execute("CREATE TABLE IF NOT EXISTS sold (product TEXT PRIMARY KEY, count INTEGER)")
    database.execute("CREATE TABLE IF NOT EXISTS seen (sale TEXT PRIMARY KEY)")
    consumer = Consumer({
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": "stock",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    })
    consumer.subscribe(["sales"])
    while True:
        sale = consumer.poll(0.2)
        if sale is None or sale.error():
            continue
        identity, product = json.loads(sale.value() or "")["id"], (sale.key() or b"").decode()
        with database:
            if not FIXED or database.execute("INSERT OR IGNORE INTO seen VALUES (?)", [identity]).rowcount:
                database.execute("INSERT INTO sold VALUES (?, 1) ON CONFLICT DO UPDATE SET count = count + 1", [product])
        try:
            consumer.commit(message=sale, asynchronous=False)
        except KafkaException as error:
            print(f"commit failed: {error}", file=sys.stderr)


def verify(database: sqlite3.Connection) -> None:
    lines = Path(os.environ["TRIBUNAL_INPUT"]).read_text().splitlines()
    sales = dict(Counter(json.loads(line)["key"] for line in lines))
    counted = dict(database.execute("SELECT product, count FROM sold"))
    if counted != sales:
        sys.exit(f"counted {counted}, but sold {sales}")


if __name__ == "__main__":
    {"serve": serve, "verify": verify}[sys.argv[1]](sqlite3.connect(os.environ["DATABASE"]))
