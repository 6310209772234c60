#!/usr/bin/env python3
"""Compares what `tribunal check` says of generated deployments with a random search on each file as it is.

Usage: whole_cluster.py TRIBUNAL WORK A..B [--runs N] [--limit N]   the deployments of these seeds
       whole_cluster.py TRIBUNAL WORK large                         the time and memory for 12 brokers and 500 topics
       whole_cluster.py TRIBUNAL WORK kafka [HARM...]               counterexamples of the whole cluster on Apache Kafka

The random search shares no code with `check`. It keeps the file's timeouts, clients and placement, and draws the kinds, targets and
times of its faults, and the seed of each run. It must never do a harm with fewer faults than `check` says are needed.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from deployments import Deployment, generate, large
from rotation import todays

MOST_CPU_SECONDS = 120
MOST_MIB = 2048
# With the short timeouts: the seconds for which all faults last together, if a run is to show a stop.
HOLD = 48
TOPIC = "topic = [{ name = 'orders', replication = 3, min_insync = 2 }]\n"
TWO_ZONES = "brokers = 4, racks = ['east', 'west'], dedicated_controllers = 3, controller_racks = ['east', 'west', 'witness']"
# A cluster for each kind of counterexample, and the file of that kind.
ON_KAFKA = {
    "one-controller": (f"cluster = {{ controllers = 1 }}\n{TOPIC}", "writes-stop"),
    "commit-lost": (f"cluster = {{ internal_replication = 1 }}\n{TOPIC}", "commit-lost"),
    "skipped": (f"cluster = {{ internal_replication = 1 }}\n{TOPIC}", "skipped"),
    "consumers-stop": (f"cluster = {{ internal_replication = 1 }}\n{TOPIC}", "consumers-stop"),
    "transactions-stop": (f"cluster = {{ internal_replication = 1 }}\n{TOPIC}", "transactions-stop"),
    "two-zones": (f"cluster = {{ {TWO_ZONES} }}\n{TOPIC.replace('= 3', '= 4')}", "lost-zones"),
    "no-eligible-leaders": (f"cluster = {{ deployment = {{ release = '3.9.1' }} }}\n{TOPIC}", "lost"),
}

Record = dict[str, Any]


@dataclass(frozen=True)
class Trial:
    unit: str
    faults: int
    text: str
    # The seconds between which a client must get nothing for a stop. None if the faults do not last, or clients still reach a target.
    stop: tuple[float, float] | None
    # Whether the faults come before the groups' first commit. A group without an offset can skip records at any rebalance.
    is_early: bool


def records(command: list[str]) -> list[Record]:
    done = subprocess.run([*command, "--message-format", "json"], capture_output=True, text=True, check=False)
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    if done.returncode not in (0, 100, 120):
        sys.exit(f"{command} exited with {done.returncode}: {done.stdout[-2000:]}{done.stderr[-2000:]}")
    return lines


def fault(deployment: Deployment, kind: str, nodes: list[str], times: tuple[float, float]) -> str:
    """The tables of one fault of a broker or zone."""
    start, length = f"[[fault]]\nat = '{int(times[0] * 1000)}ms'\n", f"'{int((times[1] - times[0]) * 1000)}ms'\n"
    if kind == "isolate":
        others = [name for name, _ in deployment.nodes if name not in nodes]
        return f"{start}partition = {{ groups = {json.dumps([nodes, others])} }}\nheal_after = {length}" if others else ""
    text = ""
    for node in nodes:
        wipe = ", disk = 'wiped'" if node in (f"broker {id_}" for id_ in deployment.ephemeral) else ""
        text += start + {
            "crash": f"crash = {{ broker = '{node}' }}\nrestart_after = ",
            "power": f"crash = {{ broker = '{node}', power = 'lost'{wipe} }}\nrestart_after = ",
            "pause": f"pause = {{ broker = '{node}' }}\nfor = ",
        }[kind] + length
    return text


def draw_trial(draw: random.Random, deployment: Deployment, unit: str, faults: int) -> Trial:
    by_target: dict[str, list[str]] = {}
    for name, zone in deployment.nodes:
        by_target.setdefault(name if unit == "brokers" else str(zone), []).append(name)
    pace, lasts = deployment.pace, draw.random() < 0.5
    starts = sorted(pace * (5 + draw.choice([0.2, 4, 12]) * faults * draw.random()) for _ in range(faults))
    if lasts and draw.random() < 0.25:
        starts = [pace * 1.5] * faults  # before the producers' start
    until = starts[-1] + pace * HOLD
    ends = [until + pace * draw.uniform(0, 12) if lasts else start + pace * draw.choice([0.5, 4, 20]) * draw.uniform(0.1, 1) for start in starts]
    kinds = [draw.choice(["crash", "power", "power", "isolate", "pause"]) for _ in starts]
    targets = [draw.choice(list(by_target.values())) for _ in starts]
    text = "".join(fault(deployment, *one) for one in zip(kinds, targets, zip(starts, ends, strict=True), strict=True))
    stop = (until - pace * HOLD * 0.5, until) if lasts and "isolate" not in kinds else None
    return Trial(unit, faults, f"duration = '{int(max(ends) + pace * 8)}s'\n{deployment.text}{text}", stop, starts[0] < pace * 5)


def harms_of(run: Record, trial: Trial) -> set[tuple[str, str | None]]:
    """Each harm, with its topic if the run names one."""
    found: set[tuple[str, str | None]] = {(harm, None) for harm in ("lost", "duplicated", "reordered", "skipped") if run.get("figures", {}).get(harm)}
    if trial.is_early:
        found.discard(("skipped", None))
    for topic, own in run.get("topics", {}).items():
        if topic == "__consumer_offsets" and own["lost_offsets"]:
            found.add(("commit-lost", None))
        elif not topic.startswith("__"):
            found |= {(harm, topic) for harm, figure in [("lost", "lost"), ("offset-changed", "lost_offsets")] if own[figure]}
            for harm, wait in [("writes-stop", own["write_outage"]), ("consumers-stop", own["consumer_stall"]), ("transactions-stop", own["transaction_gap"])]:
                if wait and trial.stop and wait["start_s"] <= trial.stop[0] and wait["start_s"] + wait["length_s"] >= trial.stop[1]:
                    found.add((harm, topic))
    return found


def needed(answers: list[Record], harm: str, topic: str | None, unit: str) -> int:
    """The fewest faults that `check` allows for a harm."""
    # A transactional producer waits alike for its partitions and for its coordinator.
    names = {"writes-stop", "transactions-stop"} if harm in ("writes-stop", "transactions-stop") else {harm}
    own = (answer for answer in answers if topic is None or topic in answer["topics"])
    lines = (line for answer in own for line in answer["harms"] if line["harm"] in names and line["counts"])
    return int(min(line[unit]["needs_at_least"] for line in lines))


def compare(args: argparse.Namespace, seed: int, tally: Counter[str]) -> list[str]:
    """Returns what is wrong with the answers for one deployment."""
    deployment, folder, tribunal = generate(seed), args.work / f"deployment-{seed}", str(args.tribunal)
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "trials").mkdir(parents=True)
    (folder / "deployment.toml").write_text(f"name = 'deployment'\n{deployment.text}")
    limit = ["--limit", str(args.limit)] if args.limit else []
    answers = [one for one in records([tribunal, "check", str(folder / "deployment.toml"), "--out", str(folder), *limit]) if one["type"] == "tolerance"]
    units = ["brokers", "zones"] if deployment.nodes[0][1] else ["brokers"]
    cells = [(line["harm"], line[unit]) for answer in answers for line in answer["harms"] for unit in units]
    wrong = []
    for file, (harm, cell) in {cell["scenario"]: (harm, cell) for harm, cell in cells if cell["scenario"]}.items():
        verdict = next(one["verdict"] for one in records([tribunal, "run", file, "--no-report", "--out", str(folder / "runs")]) if one["type"] == "run")
        tally["counterexamples"] += 1
        # No expectation of a scenario forbids reordered records.
        if not cell["runs"][0]["showed"] or verdict == "held" and harm != "reordered":
            wrong.append(f"{file} does not show its harm")
    draw, trials = random.Random(seed), {}
    for number in range(args.runs // (4 if deployment.pace > 1 else 1)):
        trials[f"t{number}"] = draw_trial(draw, deployment, draw.choice(units), draw.choice([1, 1, 2, 2, 2, 3]))
        (folder / f"trials/t{number}.toml").write_text(f"name = 't{number}'\nseeds = '{number}..{number + 1}'\n{trials[f't{number}'].text}")
    reached = set()
    for run in records([tribunal, "run", str(folder / "trials"), "-j", "1", "--no-fail-fast", "--no-report", "--out", str(folder / "runs")]):
        if run["type"] == "run":
            trial = trials[run["scenario"]]
            tally["runs"] += 1
            for harm, topic in harms_of(run, trial):
                least = needed(answers, harm, topic, trial.unit)
                reached |= {(harm, trial.unit)} if trial.faults == least else set()
                wrong += [f"{run['path']}: {harm} after {trial.faults} of {trial.unit}, where check needs {least}"] * (trial.faults < least)
    tally["answers that the random search has reached"] += len(reached)
    if not wrong:
        shutil.rmtree(folder)
    return wrong


def generated(args: argparse.Namespace) -> bool:
    first, end = (int(number) for number in args.what.split(".."))
    tally: Counter[str] = Counter()
    for seed in range(first, end):
        wrong = compare(args, seed, tally)
        tally.update({"deployments": 1, "wrong": bool(wrong)})
        print("".join(f"{line}\n" for line in wrong[:6]), end="", flush=True)
    print(", ".join(f"{name}: {number}" for name, number in tally.items()))
    # A search that does no harm at all would agree with any answer.
    return not tally["wrong"] and tally["answers that the random search has reached"] >= tally["deployments"]


def measure_large(args: argparse.Namespace) -> bool:
    (args.work / "large.toml").write_text(large())
    command = [str(args.tribunal), "check", str(args.work / "large.toml"), "--tolerate", "2", "--out", str(args.work), "--message-format", "json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        assert child.stdout is not None
        answers = [one for one in map(json.loads, child.stdout) if one["type"] == "tolerance"]
        usage = os.wait4(child.pid, 0)[2]
    seconds, mib = usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024
    cells = [line[unit] for answer in answers for line in answer["harms"] for unit in ("brokers", "zones")]
    unanswered = sum(cell["needs_at_least"] <= 2 and cell["faults"] != cell["needs_at_least"] for cell in cells)
    topics = sum(len(answer["topics"]) for answer in answers)
    print(f"{topics} topics with {len(answers)} distinct answers, {unanswered} open for two faults: {seconds:.0f} CPU s, {mib} MiB")
    return topics == 500 and not unanswered and seconds <= MOST_CPU_SECONDS and mib <= MOST_MIB


def on_kafka(args: argparse.Namespace, name: str) -> bool:
    """Whether Kafka violates what Tribunal's brokers do in a counterexample."""
    (text, harm), folder = ON_KAFKA[name], args.work / name
    folder.mkdir(exist_ok=True)
    (folder / "cluster.toml").write_text(f"name = 'cluster'\n{text}")
    records([str(args.tribunal), "check", str(folder / "cluster.toml"), "--limit", "3000", "--out", str(folder)])
    violated = []
    for world in ([], ["--world", "kafka:4.1.1", "--deterministic"]):
        command = [str(args.tribunal), "run", str(folder / f"cluster/{harm}.toml"), "--no-report", "--out", str(folder / "runs"), *world]
        run = next(one for one in records(command) if one["type"] == "run")
        violated.append({one["property"] for one in run["violations"]})
    print(f"{name}: both violate {sorted(violated[0] & violated[1])}, and only Kafka {sorted(violated[1] - violated[0])}", flush=True)
    return bool(violated[0] & violated[1])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("what")
    parser.add_argument("names", nargs="*", default=list(ON_KAFKA))
    parser.add_argument("--runs", type=int, default=200, help="random runs for each deployment")
    parser.add_argument("--limit", type=int, help="--limit of `tribunal check`")
    args = parser.parse_intermixed_args()
    args.work.mkdir(parents=True, exist_ok=True)
    if args.what == "kafka":
        results = [on_kafka(args, name) for name in todays(args.names)]
        return 0 if all(results) else 1
    return 0 if (measure_large if args.what == "large" else generated)(args) else 1


if __name__ == "__main__":
    sys.exit(main())
