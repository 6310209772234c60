#!/usr/bin/env python3
"""Compares verdicts and outages with those of Apache Kafka, on generated scenarios that have only topics, workloads and faults.

Kafka runs each scenario once in simulated time, and Tribunal's brokers run it with the five seeds of a plain `tribunal run`.
It exits with 1 if that command passes where Kafka fails, or if fewer than nine in ten outages are within a fifth of Kafka's.
Finished runs on Kafka in the work folder are reused.
"""

import argparse
import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from random import Random
from statistics import median

from runs import ON_KAFKA, Table, seeds, toml

PASSED, FAILED = 0, 100
# Two outages that differ by less are equal: a fifth of a few milliseconds says nothing.
LEAST_DIFFERENCE_S = 0.5
TARGETS = ["leader:orders/0", "leader:orders/0", "follower:orders/0", "controller"]


def draw_fault(draw: Random, at: int) -> Table:
    target, length = draw.choice(TARGETS), f"{draw.choice([3, 8, 15, 35])}s"
    actions: list[Table] = [
        {"crash": {"broker": target}, "restart_after": length},
        {"crash": {"broker": target, "power": "lost"}, "restart_after": length},
        {"crash": {"broker": "all", "power": "lost"}, "restart_after": length},
        {"crash": {"broker": "leader:orders/0", "disk": "wiped"}, "restart_after": length},
        {"shutdown": {"broker": target}, "restart_after": length},
        {"pause": {"broker": target}, "for": length},
        {"partition": {"isolate": target}, "heal_after": length},
        {"stall_disk": {"broker": target}, "for": length},
        {"slow_link": {"between": ["leader:orders/0", "all"], "latency": "300ms"}, "for": length},
    ]
    return {"at": f"{at}s"} | draw.choice(actions)


def draw_scenario(draw: Random) -> str:
    replicas = draw.choice([1, 2, 3, 3, 3])
    topic = {"name": "orders", "partitions": draw.choice([1, 3]), "replication": replicas, "min_insync": min(replicas, draw.choice([1, 2, 2]))}
    times = [6, 12][: draw.choice([1, 1, 2])]
    producer = {"kind": "producer", "topic": "orders", "rate": "4/s", "for": "45s", "acks": draw.choice(["all", "all", 1])}
    readers: list[list[Table]] = [[], [{"kind": "consumer", "topic": "orders"}], [{"kind": "group", "group": "billing", "topics": ["orders"]}]]
    tables = {"name": "plain", "topic": [topic], "workload": [producer, *draw.choice(readers)], "fault": [draw_fault(draw, at) for at in times]}
    return "".join(f"{key} = {toml(value)}\n" for key, value in tables.items())


@dataclass
class Answer:
    """What one command says about a scenario."""

    exit_code: int
    outages_s: list[float]
    violations: list[str]


def run(tribunal: Path, file: Path, world: str, flags: list[str]) -> Answer:
    command = [str(tribunal), "run", str(file), "--no-report", "--no-fail-fast", "-j", "1", "--out", str(file.with_suffix("") / world), *flags]
    done = subprocess.run([*command, "--message-format", "json"], capture_output=True, text=True, check=False)
    runs = [line for line in map(json.loads, done.stdout.splitlines()) if line["type"] == "run"]
    if not runs:
        raise SystemExit(f"{' '.join(command)} gave no verdict:\n{done.stdout}{done.stderr}")
    outages = [(one["figures"]["write_outage"] or {}).get("length_s", 0) for one in runs if one.get("figures")]
    violations = {violation["property"] for one in runs for violation in one["violations"]}
    return Answer(done.returncode, outages, sorted(violations))


def on_kafka(tribunal: Path, file: Path, text: str) -> Answer:
    kept = file.with_suffix(".json")
    if kept.exists() and file.read_text() == text:
        return Answer(**json.loads(kept.read_text()))
    kept.unlink(missing_ok=True)
    file.write_text(text)
    answer = run(tribunal, file, "kafka", ["--seed", "0", *ON_KAFKA])
    kept.write_text(json.dumps(vars(answer)))
    return answer


def is_close(ours: float, kafkas: float) -> bool:
    return abs(ours - kafkas) <= max(kafkas / 5, LEAST_DIFFERENCE_S)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("seeds", type=seeds, help="A..B")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    wrong_passes = outages = close_in_a_seed = close_in_the_median = 0
    for seed in args.seeds:
        file = args.work / f"{seed}.toml"
        kafka = on_kafka(args.tribunal, file, draw_scenario(Random(seed)))
        ours = run(args.tribunal, file, "sim", [])
        remarks = []
        if kafka.exit_code == FAILED and ours.exit_code == PASSED:
            wrong_passes += 1
            remarks.append(f"PASSES, but Kafka violates {', '.join(kafka.violations)}")
        if kafka.outages_s and ours.outages_s:
            # The seed decides which broker is the controller, so one run on Kafka is like any one of ours.
            is_met = any(is_close(outage, kafka.outages_s[0]) for outage in ours.outages_s)
            outages += 1
            close_in_a_seed += is_met
            close_in_the_median += is_close(median(ours.outages_s), kafka.outages_s[0])
            if not is_met:
                remarks.append("THE OUTAGE DIFFERS")
        shown = [" ".join(f"{outage:.1f}" for outage in answer.outages_s) for answer in (ours, kafka)]
        print(f"{file}: exit {ours.exit_code}, outages {shown[0]}; on Kafka exit {kafka.exit_code}, outage {shown[1]}", *remarks, flush=True)
    print(f"{wrong_passes} of {len(args.seeds)} scenarios pass here and fail on Kafka")
    print(f"of {outages} outages, {close_in_a_seed} are within a fifth in one of five seeds, and {close_in_the_median} in the median")
    return int(wrong_passes > 0 or 10 * close_in_a_seed < 9 * outages)


if __name__ == "__main__":
    sys.exit(main())
