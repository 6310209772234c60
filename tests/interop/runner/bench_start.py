"""The driver of `tribunal bench start`: bench_start.py ROUNDS. It starts and stops brokers with many partitions, and with a long log.

Prints a JSON object a line: {"name", "unit", "rounds", "goal"}.
"""

import collections
import json
import sys
import tempfile
import time
from pathlib import Path

from bench_dock import timed
from cluster import Failed, Tribunal, end_in_order
from confluent_kafka import Producer

PARTITIONS = 1_000
# The long log. Its last segment is nearly full, which is the worst case: recovery reads that one.
LOG_BYTES, RECORD_BYTES = 10_100 << 20, 10_000
# A recovery point is written within 5 s of the sync of its segments.
PATIENCE = 120
WIDE = f"3 brokers × {PARTITIONS:,} partitions × 3 replicas"


def wide(folder, figures):
    """A new cluster with a large topic, its orderly end, and its next start."""
    cluster = Tribunal(folder, 3, ["--create", f"wide:{PARTITIONS}:3"])
    try:
        figures[f"{WIDE}, created and ready", 1].append(timed(cluster.start))
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        for partition in range(PARTITIONS):
            producer.produce("wide", b"a record", partition=partition)
        flush(producer)
        del producer
        figures[f"{WIDE}, shut down", 2].append(timed(cluster.stop))
        figures[f"{WIDE}, ready again", 1].append(timed(cluster.start))
    finally:
        cluster.stop()


def long(folder, rounds, figures):
    """The start after SIGKILL, with the recovery point and without it."""
    # The next process can register only when the session of the killed one is over, which would be measured instead.
    sessions = ["--config", "broker.session.timeout.ms=300", "--config", "broker.heartbeat.interval.ms=50"]
    with Tribunal(folder, 1, ["--create", "long:1:1", *sessions]) as cluster:
        producer, value = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True}), bytes(RECORD_BYTES)
        for number in range(LOG_BYTES // RECORD_BYTES):
            producer.produce("long", value)
            if number % 10_000 == 0:
                flush(producer)
        flush(producer)
        del producer
        log = folder / "data" / "broker-1" / "long-0"
        wait_for_point(log)
        for _ in range(rounds):
            cluster.kill("serve")
            figures["a log of 10 GiB after SIGKILL, ready", 1].append(timed(cluster.start))
        cluster.kill("serve")
        (log / "recovery-point").unlink()
        figures["... without its recovery point", None].append(timed(cluster.start))


def flush(producer):
    if producer.flush(PATIENCE):
        raise Failed(f"records were not acknowledged within {PATIENCE} s")


def wait_for_point(log):
    """Waits until the recovery point is at the last segment."""
    last, point = max(int(file.stem) for file in log.glob("*.log")), log / "recovery-point"
    deadline = time.monotonic() + PATIENCE
    while not point.exists() or f"\n{last} " not in point.read_text():
        if time.monotonic() > deadline:
            raise Failed(f"{point} has not reached {last} within {PATIENCE} s")
        time.sleep(0.1)


def main():
    end_in_order()
    rounds, figures = int(sys.argv[1]), collections.defaultdict(list)
    for _ in range(rounds):
        with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as folder:
            wide(Path(folder), figures)
    with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as folder:
        long(Path(folder), rounds, figures)
    for (name, most), values in figures.items():
        print(json.dumps({"name": name, "unit": "s", "rounds": values, "goal": most and {"at_most": most}}))


if __name__ == "__main__":
    main()
