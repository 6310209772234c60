"""Stands between Tribunal and any driver, and adds one mistake: misreporting.py MISTAKE OPERATION NUMBER CODE COMMAND…

The mistake is made at the request of that operation with that number. `gives-up` waits for a later one that is slow, as it is while
the library backs off. A failure carries CODE as Kafka's error code, unless that is `none`.
"""

import json
import os
import queue
import subprocess
import sys
import threading
import time
from collections import Counter
from typing import IO, Any

Message = dict[str, Any]

MISTAKE, OPERATION, NUMBER, CODE, *COMMAND = sys.argv[1:]
# A healthy call takes less, and a back-off more.
PATIENCE_S = 0.04


class Relay:
    def __init__(self, to_driver: IO[str]) -> None:
        self.to_driver = to_driver
        self.output = threading.Lock()
        self.counts: Counter[str] = Counter()
        self.is_made = False
        self.owned: list[Message] = []
        # The request whose response this process waits for.
        self.awaited: int | None = None
        self.responses: queue.Queue[Message] = queue.Queue()

    def write(self, message: Message) -> None:
        with self.output:
            print(json.dumps(message), flush=True)

    def forward(self, request: Message) -> None:
        print(json.dumps(request), file=self.to_driver, flush=True)

    def read_driver(self, lines: IO[str]) -> None:
        for message in map(json.loads, lines):
            if "event" in message:
                others = [one for one in self.owned if one not in message["partitions"]]
                self.owned = others + message["partitions"] * (message["event"] == "assigned")
            if "id" in message and message["id"] == self.awaited:
                self.responses.put(message)
            else:
                self.write(message)
        os._exit(1)

    def fail(self, request: Message, **more: Any) -> None:
        code = {} if CODE == "none" else {"code": int(CODE)}
        self.write({"id": request["id"], "outcome": "unknown", "error": "the library's own words", **code, **more})

    def call(self, request: Message) -> None:
        self.awaited = request["id"]
        self.forward(request)

    def make_mistake(self, request: Message) -> bool:
        """Answers the request, and returns whether the mistake is made."""
        if MISTAKE == "fails":
            self.fail(request)
        elif MISTAKE == "fails-when-assigned" and self.owned:
            time.sleep(PATIENCE_S)
            self.fail(request)
        elif MISTAKE == "fails-when-assigned":
            self.forward(request)
            return False
        elif MISTAKE == "ends":
            self.fail(request, fatal=True)
        elif MISTAKE == "pretends":
            self.write({"id": request["id"], "outcome": "ok"})
        elif MISTAKE == "blocks":
            self.call(request)
            response = self.responses.get()
            time.sleep(20)
            self.write(response)
        elif MISTAKE == "loses-partitions":
            owned = self.owned
            for event in ("lost", "assigned") * bool(owned):
                self.write({"event": event, "partitions": owned})
            self.forward(request)
            return bool(owned)
        elif MISTAKE == "skips":
            self.call(request)
            response = self.responses.get()
            records = response.get("records", [])
            # Without an earlier record there is no gap.
            is_made = bool(records) and records[0]["offset"] > 0
            self.write(response | {"records": records[is_made:]})
            return is_made
        elif MISTAKE == "gives-up":
            self.call(request)
            try:
                self.write(self.responses.get(timeout=PATIENCE_S))
                return False
            except queue.Empty:
                self.fail(request)
                self.responses.get()
        else:
            raise ValueError(MISTAKE)
        return True

    def serve(self) -> None:
        for request in map(json.loads, sys.stdin):
            self.counts[request["op"]] += 1
            if request["op"] == OPERATION and self.counts[OPERATION] >= int(NUMBER) and not self.is_made:
                self.is_made = self.make_mistake(request)
            else:
                self.forward(request)


with subprocess.Popen(COMMAND, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as driver:
    assert driver.stdin
    relay = Relay(driver.stdin)
    threading.Thread(target=relay.read_driver, args=[driver.stdout], daemon=True).start()
    relay.serve()
    os._exit(0)
