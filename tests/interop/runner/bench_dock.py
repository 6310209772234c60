"""The driver of `tribunal bench dock`: bench_dock.py ROUNDS. kcat sends the same records to plain brokers, to brokers under a
scenario without faults, and to brokers that are recorded.

Prints a JSON object a line: {"name", "unit", "rounds", "goal"}.
"""

import collections
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from cluster import end_in_order
from dock import Docked, replay

RECORDS, SIZE = 1_000_000, 100
# The unit and the goal of each figure.
FIGURES = {
    "plain": ("records/s", None),
    "cost of a scenario": ("%", {"at_most": 3}),
    "cost of a recording": ("%", {"at_most": 15}),
    "recording / values": ("x", {"at_most": 1.2}),
    "speed of the replay": ("x", {"at_least": 5}),
}


def timed(work):
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def one_round(folder, lines, replicas):
    """The values of the figures, in their order."""
    def send(*flags):
        with Docked(folder, 3, ["--create", f"orders:3:{replicas}", *flags]) as cluster:
            # With a shorter queue kcat sleeps whenever the queue is full, and its sleeps would be measured.
            command = ["kcat", "-P", "-b", cluster.bootstrap, "-t", "orders", "-X", "acks=all",
                       "-X", f"queue.buffering.max.messages={RECORDS}", "-l", lines]
            return timed(lambda: subprocess.run(command, check=True, timeout=300))

    scenario, recording, replayed = folder / "empty.toml", folder / "recording", {}
    scenario.write_text('name = "empty"\n')
    plain, judged, recorded = send("--brokers", 3), send("--scenario", scenario), send("--brokers", 3, "--record", recording)
    size = sum(file.stat().st_size for file in recording.iterdir())
    took = timed(lambda: replayed.update(replay(recording, "--no-report")))
    return [RECORDS / plain, 100 * (1 - plain / judged), 100 * (1 - plain / recorded), size / RECORDS / SIZE,
            replayed["seconds"] / took]


def main():
    end_in_order()
    with tempfile.NamedTemporaryFile("w") as lines:
        lines.writelines(f"{number:0{SIZE}}\n" for number in range(RECORDS))
        lines.flush()
        for replicas, label in [(1, "1 replica"), (3, "3 replicas")]:
            rounds = collections.defaultdict(list)
            for _ in range(int(sys.argv[1])):
                with tempfile.TemporaryDirectory(prefix="tribunal-bench-") as folder:
                    for name, value in zip(FIGURES, one_round(Path(folder), lines.name, replicas), strict=True):
                        rounds[name].append(value)
            for name, (unit, goal) in FIGURES.items():
                print(json.dumps({"name": f"{label}, {name}", "unit": unit, "rounds": rounds[name], "goal": goal}))


if __name__ == "__main__":
    main()
