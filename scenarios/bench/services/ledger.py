"""Books each order once in PostgreSQL, and announces it through an outbox: ledger.py book|relay."""

import json
import os
import sys
import time
from collections.abc import Callable
from functools import partial

import psycopg
from confluent_kafka import Producer
from orders import BUG, KAFKA, commit, order_of, subscribe


class Database:
    def __init__(self) -> None:
        self.connection: psycopg.Connection | None = None

    def retry(self, work: Callable[[psycopg.Connection], None]) -> None:
        while True:
            try:
                if self.connection is None or (self.connection.closed and BUG != "no-reconnect"):
                    self.connection = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=5)
                work(self.connection)
                return
            except psycopg.OperationalError as error:
                print(f"database error: {error}", flush=True)
                time.sleep(1)
                if BUG == "error-skips-batch":
                    return


def mark(database: psycopg.Connection, orders: list[str]) -> list[str]:
    rows = database.execute("INSERT INTO seen SELECT unnest(%s::text[]) ON CONFLICT DO NOTHING RETURNING id", [orders])
    return orders if BUG == "no-deduplication" else [order for (order,) in rows]


def store(batch: list[tuple[str, str]], database: psycopg.Connection) -> None:
    orders = [order for _, order in batch]
    marked = mark(database, orders) if BUG == "marker-first" else None
    last = batch if BUG == "key-twice-in-batch" else sorted(dict(batch).items())
    with database.transaction():
        new = mark(database, orders) if marked is None else marked
        database.execute("INSERT INTO entries SELECT unnest(%s::text[])", [new])
        database.execute("INSERT INTO outbox SELECT unnest(%s::text[])", [new])
        database.execute(
            "INSERT INTO accounts SELECT * FROM unnest(%s::text[], %s::text[]) "
            "ON CONFLICT (name) DO UPDATE SET last_order = excluded.last_order",
            [[name for name, _ in last], [order for _, order in last]],
        )


def book() -> None:
    database, consumer = Database(), subscribe("ledger", {})
    while True:
        records = [record for record in consumer.consume(50, 0.2) if not record.error()]
        if not records:
            continue
        if BUG == "commit-on-receipt":
            commit(consumer)
        database.retry(partial(store, [(record.key().decode(), order) for record in records if (order := order_of(record))]))
        commit(consumer)


def publish(producer: Producer, database: psycopg.Connection) -> None:
    queries = {
        "delete-before-send": "DELETE FROM outbox RETURNING id",
        "claim-stays": "UPDATE outbox SET claimed = true WHERE NOT claimed RETURNING id",
    }
    orders = [order for (order,) in database.execute(queries.get(BUG, "SELECT id FROM outbox"))]
    errors: list[object] = []
    while orders:
        errors.clear()
        for order in orders:
            producer.produce("booked", json.dumps({"id": order}), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if any(errors):
            print(f"delivery failed: {errors}", flush=True)
        if not any(errors) or BUG == "unconfirmed-send":
            database.execute("DELETE FROM outbox WHERE id = ANY(%s)", [orders])
            return


def relay() -> None:
    database, producer = Database(), Producer({**KAFKA, "enable.idempotence": True, "message.timeout.ms": 30_000})
    while True:
        database.retry(partial(publish, producer))
        time.sleep(0.5)


if __name__ == "__main__":
    {"book": book, "relay": relay}[sys.argv[1]]()
