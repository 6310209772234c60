"""Charges each order once at an HTTP gateway that honours idempotency keys: payments.py gateway|pay."""

import itertools
import os
import signal
import sys
import threading
import time
import uuid
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from orders import BUG, commit, order_of, subscribe

CHARGES = Path(os.environ["TMPDIR"], "charges")
LOCK, STOPPING = threading.Lock(), threading.Event()
SETTINGS: dict[str, dict[str, object]] = {
    "auto-commit": {"enable.auto.commit": True},
    "latest": {"auto.offset.reset": "latest"},
    "long-poll": {"max.poll.interval.ms": 10_000, "session.timeout.ms": 10_000},
}


class Gateway(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        order = self.path.removeprefix("/charges/")
        self.answer(200 if f"\n{order}\t" in f"\n{CHARGES.read_text()}" else 404)

    def do_POST(self) -> None:
        line = f"{self.path.removeprefix('/charges/')}\t{self.headers['Idempotency-Key']}\n"
        time.sleep(0.05)
        with LOCK, CHARGES.open("a") as charges:
            if f"\n{line}" not in f"\n{CHARGES.read_text()}":
                charges.write(line)
        self.answer(200)

    def answer(self, status: int) -> None:
        self.send_response_only(status)
        self.end_headers()


def gateway() -> None:
    server = ThreadingHTTPServer(("0.0.0.0", 8080), Gateway)
    CHARGES.touch()
    server.serve_forever()


def call(method: str, order: str, key: str) -> bool:
    connection = HTTPConnection("gateway", 8080, timeout=None if BUG == "no-timeout" else 5)
    try:
        connection.request(method, f"/charges/{order}", headers={"Idempotency-Key": key})
        return connection.getresponse().status == 200
    finally:
        connection.close()


def charge(order: str) -> bool:
    """Returns False if SIGTERM has come first."""
    key = uuid.uuid4().hex if BUG == "key-per-delivery" else order
    for attempt in range(5) if BUG == "gives-up" else itertools.count():
        if STOPPING.is_set():
            return False
        try:
            if BUG == "check-then-act":
                return call("GET", order, "") or call("POST", order, uuid.uuid4().hex)
            if call("POST", order, f"{key}-{attempt}" if BUG == "key-per-attempt" else key):
                break
        except (OSError, HTTPException) as error:
            print(f"charge of {order} failed: {error}", flush=True)
        STOPPING.wait(min(0.5 * 2**attempt, 8))
    return True


def pay() -> None:
    signal.signal(signal.SIGTERM, lambda *_: STOPPING.set())
    consumer = subscribe("payments", SETTINGS.get(BUG, {}))
    while not STOPPING.is_set():
        records = [record for record in consumer.consume(500 if BUG == "long-poll" else 10, 0.2) if not record.error()]
        oldest = (time.time() - 90) * 1000 if BUG == "drops-old-records" else 0
        orders = [order for record in records if (order := order_of(record)) and record.timestamp()[1] > oldest]
        is_done = all(charge(order) for order in orders)
        if records and (is_done or BUG == "commit-at-exit") and BUG != "auto-commit":
            commit(consumer)
    consumer.close()


if __name__ == "__main__":
    {"gateway": gateway, "pay": pay}[sys.argv[1]]()
