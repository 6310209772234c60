"""Reserves stock for each order, picks its two items, ships it once and announces that: warehouse.py intake|picker|feed."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Callable
from functools import partial
from queue import LifoQueue
from typing import Any

import psycopg
from confluent_kafka import Producer
from orders import BUG, KAFKA, commit, order_of, subscribe
from schedule import await_tick

POOL_SIZE = 2


class Session:
    def __init__(self) -> None:
        self.connect()

    def connect(self) -> None:
        keepalive = "keepalives=0" if BUG == "silent-listener" else "keepalives_idle=10&keepalives_interval=2&keepalives_count=3"
        url = f"{os.environ['DATABASE_URL']}?{keepalive}"
        self.connection = psycopg.connect(url, autocommit=True, connect_timeout=5, tcp_user_timeout=40_000)

    def run(self, statement: str, *values: object) -> list[tuple[Any, ...]]:
        try:
            cursor = self.connection.execute(statement, values)
        except psycopg.OperationalError:
            if BUG != "reconnect-in-transaction":
                raise
            self.connect()
            cursor = self.connection.execute(statement, values)
        return cursor.fetchall() if cursor.description else []


class Pool:
    def __init__(self) -> None:
        self.slots: LifoQueue[Session | None] = LifoQueue()
        for _ in range(POOL_SIZE):
            self.slots.put(None)

    def retry(self, work: Callable[[Session], None]) -> None:
        while True:
            session = self.slots.get()
            try:
                session = session or Session()
                work(session)
                self.slots.put(session)
                return
            except psycopg.Error as error:
                print(f"database error: {error}", flush=True)
                if session:
                    session.connection.close()
                if not (session and BUG == "pool-leak"):
                    self.slots.put(None)
                time.sleep(1)


def accept(orders: list[str], db: Session) -> None:
    db.run("BEGIN")
    new = db.run("INSERT INTO orders SELECT unnest(%s::text[]) ON CONFLICT DO NOTHING RETURNING id", orders)
    db.run("INSERT INTO tasks (order_id, item) SELECT * FROM unnest(%s::text[]), generate_series(1, 2)", [row[0] for row in new])
    [(reserved,)] = db.run("SELECT reserved FROM stock" + ("" if BUG == "lost-update" else " FOR UPDATE"))
    db.run("UPDATE stock SET reserved = %s", reserved + len(new))
    db.run("COMMIT")


def intake() -> None:
    pool, consumer = Pool(), subscribe("warehouse", {})
    while True:
        if records := [record for record in consumer.consume(20, 0.2) if not record.error()]:
            pool.retry(partial(accept, sorted(order for record in records if (order := order_of(record)))))
            commit(consumer)


def finish(db: Session, task: int, order: str, attempt: int) -> None:
    db.run("BEGIN")
    if BUG != "last-two-tasks":
        db.run("SELECT id FROM orders WHERE id = %s FOR UPDATE", order)
    is_owner = db.run("DELETE FROM tasks WHERE id = %s AND attempt = %s RETURNING id", task, attempt) or BUG == "expired-lease"
    if is_owner and not db.run("SELECT id FROM tasks WHERE order_id = %s", order):
        if BUG != "sequence-gap":
            # The feed needs positions to become visible in their order.
            db.run("SELECT pg_advisory_xact_lock(1)")
        db.run("INSERT INTO shipments (order_id) VALUES (%s) RETURNING pg_notify('shipments', '')", order)
    db.run("COMMIT")


def pick(db: Session) -> None:
    while claimed := db.run(
        "UPDATE tasks SET attempt = attempt + 1, due = now() + interval '8 s' WHERE id = "
        "(SELECT id FROM tasks WHERE due <= now() ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, order_id, attempt"
    ):
        finish(db, *claimed[0])


def picker() -> None:
    pool = Pool()
    while True:
        await_tick(int(os.environ["TRIBUNAL_INSTANCE"]) / 2)
        pool.retry(pick)


class Feed:
    def __init__(self) -> None:
        self.producer = Producer({**KAFKA, "enable.idempotence": True})
        self.has_started = False

    def send(self, orders: list[str]) -> bool:
        errors: list[object] = []
        for order in orders:
            self.producer.produce("shipped", json.dumps({"id": order}), on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        return not any(errors)

    def catch_up(self, db: Session) -> None:
        while rows := db.run("SELECT * FROM shipments WHERE position > (SELECT position FROM feed) ORDER BY position LIMIT 500"):
            if self.send([order for _, order in rows]):
                db.run("UPDATE feed SET position = greatest(position, %s)", rows[-1][0])
            else:
                time.sleep(1)

    def follow(self, db: Session) -> None:
        listener = db.connection
        listener.execute("LISTEN shipments")
        if not (self.has_started and BUG == "no-catch-up"):
            self.catch_up(db)
        self.has_started = True
        while True:
            list(listener.notifies(stop_after=1))
            self.catch_up(db)


def feed() -> None:
    Pool().retry(Feed().follow)


if __name__ == "__main__":
    {"intake": intake, "picker": picker, "feed": feed}[sys.argv[1]]()
