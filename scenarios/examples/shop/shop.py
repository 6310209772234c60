"""A shop in three programs: shop.py web|relay|shipping.

The front end stores an order together with its outbox row. The relay moves outbox rows to Kafka, and shipping stores what it reads
there. The last two end at an error of the database, and their supervisor starts them again.
"""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from confluent_kafka import Consumer, Producer

KAFKA = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def connect() -> psycopg.Connection:
    """Without keep-alive, a query whose server has lost power would wait for hours."""
    while True:
        try:
            return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=3, keepalives_idle=2, keepalives_interval=1)
        except psycopg.OperationalError:
            time.sleep(1)


class Orders(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(204)
        self.end_headers()

    def do_PUT(self) -> None:
        order = int(self.path.removeprefix("/orders/"))
        with connect() as database, database.transaction():
            if database.execute("INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING", [order]).rowcount:
                database.execute("INSERT INTO outbox VALUES (%s)", [order])
        self.send_response(204)
        self.end_headers()


def web() -> None:
    ThreadingHTTPServer(("0.0.0.0", 8080), Orders).serve_forever()


def relay() -> None:
    database, producer = connect(), Producer({**KAFKA, "enable.idempotence": True})
    errors: list[object] = []
    while True:
        orders = [order for (order,) in database.execute("SELECT id FROM outbox ORDER BY id")]
        errors.clear()
        for order in orders:
            producer.produce("orders", json.dumps({"id": order}), str(order), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if orders and not any(errors):
            database.execute("DELETE FROM outbox WHERE id = ANY(%s)", [orders])
        time.sleep(0.5)


def shipping() -> None:
    database = connect()
    consumer = Consumer({**KAFKA, "group.id": "shipping", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    while True:
        record = consumer.poll(1)
        if record is not None and not record.error():
            database.execute("INSERT INTO shipments VALUES (%s) ON CONFLICT DO NOTHING", [json.loads(record.value())["id"]])
            consumer.commit(record, asynchronous=False)


if __name__ == "__main__":
    {"web": web, "relay": relay, "shipping": shipping}[sys.argv[1]]()
