#!/usr/bin/env python3
"""Compares verdicts and outages with those of Apache Kafka, on generated scenarios that have only topics, workloads and faults.

Kafka runs each scenario once in simulated time. Its verdict is compared with that of a plain `tribunal run`. Its outage is compared
with that of the first seed in which the active controller has the same role and is hit by the same faults.
It exits with 1 if the plain command passes where Kafka fails, and with 100 scenarios or more also if fewer than nine in ten
outages are within a fifth of Kafka's. Finished runs on Kafka in the work folder are reused.
"""

import argparse
import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from random import Random

from runs import ON_KAFKA, Table, seeds, toml

PASSED, FAILED = 0, 100
# Two outages that differ by less are equal: a fifth of a few milliseconds says nothing.
LEAST_DIFFERENCE_S = 0.5
# The share of a smaller sample is mostly chance.
LEAST_SAMPLE = 100
# Far more than the roles that three brokers allow.
SEEDS_TO_TRY = range(30)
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


@dataclass
class Roles:
    """What chance decides in a run, and an outage depends on."""

    # The place of the first active controller among the replicas of orders/0.
    place_of_controller: int | None
    controller_leads: bool
    # For each fault, whether it hits the node that is the active controller then.
    faults_hit_controller: list[bool]


def json_lines(file: Path) -> list[Table]:
    return [json.loads(line) for line in file.read_text().splitlines()]


def roles(run_folder: Path) -> Roles:
    events = json_lines(run_folder / "cluster.jsonl")

    def controller_at(time_s: float) -> str:
        elected: list[str] = [event["node"] for event in events if event["event"] == "controller" and event["time_s"] <= time_s]
        return elected[-1]

    first_controller = int(controller_at(0).removeprefix("b"))
    partitions = {event["partition"]: event for event in events if event["time_s"] <= 0 and event.get("partition", "").startswith("orders/")}
    replicas = partitions["orders/0"]["replicas"]
    faults = json_lines(run_folder / "faults.jsonl")
    return Roles(
        place_of_controller=replicas.index(first_controller) if first_controller in replicas else None,
        controller_leads=any(partition["leader"] == first_controller for partition in partitions.values()),
        faults_hit_controller=[controller_at(fault["began_s"]) in fault["nodes"] for fault in faults],
    )


def with_roles_of_kafka(tribunal: Path, file: Path) -> Answer:
    """The first run with the roles of the one on Kafka, or the last run that was tried."""
    folders = file.with_suffix("")
    wanted = roles(folders / "kafka/latest")
    for seed in SEEDS_TO_TRY:
        answer = run(tribunal, file, "paired", ["--seed", str(seed)])
        if roles(folders / "paired/latest") == wanted:
            break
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
    wrong_passes = close_outages = 0
    for seed in args.seeds:
        file = args.work / f"{seed}.toml"
        kafka = on_kafka(args.tribunal, file, draw_scenario(Random(seed)))
        plain = run(args.tribunal, file, "sim", [])
        [ours], [kafkas] = with_roles_of_kafka(args.tribunal, file).outages_s, kafka.outages_s
        remarks = []
        if kafka.exit_code == FAILED and plain.exit_code == PASSED:
            wrong_passes += 1
            remarks.append(f"PASSES, but Kafka violates {', '.join(kafka.violations)}")
        if is_close(ours, kafkas):
            close_outages += 1
        else:
            remarks.append("THE OUTAGE DIFFERS")
        print(f"{file}: exit {plain.exit_code}, outage {ours:.1f} s; on Kafka exit {kafka.exit_code}, outage {kafkas:.1f} s", *remarks, flush=True)
    print(f"of {len(args.seeds)} scenarios, {wrong_passes} pass here and fail on Kafka, and {close_outages} have an outage within a fifth")
    has_too_many_misses = len(args.seeds) >= LEAST_SAMPLE and 10 * close_outages < 9 * len(args.seeds)
    return int(wrong_passes > 0 or has_too_many_misses)


if __name__ == "__main__":
    sys.exit(main())
