#!/usr/bin/env python3
"""Crosses each excuse with the setting that permits its cause. With that setting off, the excuse must cover nothing.

For the excuses of lost records, it generates runs with two topics whose settings differ. The history says which topic has lost
records, and the scenario says why. For each other excuse, it switches the setting off in a run that has the excuse's cause.
"""

import argparse
import json
import random
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

import tomllib
from causes import ROOT, ROWS
from excuses import VIOLATED, Placed, Result, Table, harms, toml, with_causes

UNCLEAN, LAST_LEADER, WEAK = OF_LOSSES = ("unclean-election", "last-known-leader", "unreplicated-write")
STANDING = re.findall(r'^    \w+ = "([a-z-]+)", true,', (ROOT / "model/src/excuses/rules.rs").read_text(), re.MULTILINE)
SETTING = "unclean.leader.election.enable"
# Broker 1 leads and broker 2 follows.
STORIES: dict[str, list[Table]] = {
    "the follower returns first": [
        {"at": "3s", "shutdown": {"broker": "broker 2"}, "restart_after": "4s"},
        {"at": "6s", "crash": {"broker": "broker 1"}, "restart_after": "12s"},
    ],
    "the leader returns without its records": [
        {"at": "3s", "shutdown": {"broker": "broker 2"}, "restart_after": "15s"},
        {"at": "6s", "crash": {"broker": "broker 1", "power": "lost"}, "restart_after": "6s"},
    ],
    "the leader is cut off": [{"at": "3s", "partition": {"isolate": "broker 1", "clients": False}, "heal_after": "12s"}],
}
FOLLOWER_FIRST, EMPTY_LEADER, CUT_OFF = STORIES


@dataclass(frozen=True)
class Topic:
    name: str
    # The setting at the start, and from a program's change on.
    was_enabled: bool
    is_enabled: bool
    is_weak: bool
    # When an operator asks for an unclean election: while the leader runs, or while there is none.
    request: str | None

    def causes(self, story: str, has_eligible_leaders: bool) -> set[str] | None:
        """The excuses that cover its loss. None if it loses nothing."""
        weak = {WEAK} if self.is_weak else set()
        if story == FOLLOWER_FIRST:
            return {UNCLEAN} | weak if self.is_enabled or self.request == "14s" else None
        if story == CUT_OFF:
            return weak or None
        # Without eligible leader replicas the leader stays in the ISR, and nothing about its return is unclean.
        return weak | ({LAST_LEADER, *[UNCLEAN] * self.is_enabled} if has_eligible_leaders else set())


def lossy_plan(dice: random.Random, story: str, python: str | None) -> tuple[Table, list[Topic], bool]:
    has_eligible_leaders, by_default, topics = dice.random() < 0.75, dice.random() < 0.5, []
    for name in ("a", "b"):
        was_enabled = dice.random() < 0.5
        is_enabled = was_enabled != (python is not None and name == "a")
        topics.append(Topic(name, was_enabled, is_enabled, dice.random() < 0.25, dice.choice([None, None, "2s", "14s"])))
    plan: Table = {
        "name": "switches",
        "duration": "22s",
        "cluster": {"defaults": "short", "behaviour": "safe", "fault_atlas": False,
                    "brokers": 2, "dedicated_controllers": 1, "settings": {SETTING: by_default}},
        "topic": [{"name": one.name, "partitions": 1, "replication": 2, "min_insync": 1} for one in topics],
        "workload": [{"kind": "producer", "topic": one.name, "rate": "4/s", "start": "2s", "for": "3500ms"} for one in topics],
        "fault": [{"at": "0s", "elect": {"partition": f"{one.name}/0", "broker": "broker 1"}} for one in topics] + STORIES[story],
    }
    if not has_eligible_leaders:
        plan["cluster"]["features"] = {"eligible.leader.replicas.version": 0}
    for one, table, workload in zip(topics, plan["topic"], plan["workload"], strict=True):
        table |= {} if one.was_enabled == by_default else {"unclean_election": one.was_enabled}
        workload |= {"acks": 1, "idempotent": False} if one.is_weak else {}
        plan["fault"] += [{"at": one.request, "elect": {"partition": f"{one.name}/0", "kind": "unclean"}}] if one.request else []
    if python:
        action = "allow-unclean" if topics[0].is_enabled else "forbid-unclean"
        plan["serve"] = {"command": [python, str(Path(__file__).with_name("bystander.py")), action, "a", "0.5", "22"]}
    return plan, topics, has_eligible_leaders


def run(args: argparse.Namespace, plan: Table, flags: list[str]) -> Result:
    (file := args.work / "switch.toml").write_text("".join(f"{key} = {toml(value)}\n" for key, value in plan.items()))
    seed = [] if "seed" in plan or "--seed" in flags else ["--seed", str(args.seed)]
    command = [args.tribunal, "run", file, *flags, *seed, "--no-report", "--out", args.work / "runs", "--message-format", "json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith('{"type":"run"')]
    if done.returncode not in (0, VIOLATED) or not lines:
        sys.exit(f"{file}: exit code {done.returncode}: {done.stderr}{done.stdout}"[:600])
    history = Path(lines[0].get("folder") or "", "history.jsonl")
    return Result(lines[0], [json.loads(line) for line in history.read_text().splitlines()] if history.exists() else [])


def losses(args: argparse.Namespace, number: int, seen: set[tuple[str, bool]]) -> Iterator[str]:
    dice, story = random.Random(f"{args.seed} {number}"), list(STORIES)[number % len(STORIES)]
    has_program = story != CUT_OFF and number % 4 == 0
    plan, topics, has_eligible_leaders = lossy_plan(dice, story, args.python if has_program else None)
    flags = ["--world", args.world, "--deterministic"] if args.world else ["--deterministic"] * has_program
    for excuse in OF_LOSSES:
        result = run(args, plan | {"expect": {"excuse": [excuse]}}, flags)
        lost = {partition for partition, _ in result.harmed("lost-write").values()}
        reported = {partition for partition, _ in result.reported("lost-write")}
        for topic in topics:
            causes, partition = topic.causes(story, has_eligible_leaders), f"{topic.name}/0"
            expected = (causes is not None, causes is not None and excuse not in causes)
            seen.update([(excuse, partition in reported)] if partition in lost else [])
            if (partition in lost, partition in reported) != expected:
                kept = (args.work / "switch.toml").with_stem(f"losses-{number}-{excuse}")
                kept.write_text((args.work / "switch.toml").read_text())
                yield f"{kept}: {story}, {topic}: (lost, reported) is {partition in lost, partition in reported}, not {expected}"


def setting(section: str, key: str, value: object) -> Callable[[Table], None]:
    """Sets a key of the cluster, or of each table of a list that has it. Topics get it in any case."""

    def switch(plan: Table) -> None:
        for table in [plan.setdefault(section, {})] if section == "cluster" else plan[section]:
            if section != "workload" or key in table:
                table[key] = value

    return switch


def no_raise(plan: Table) -> None:
    plan["fault"] = [one for one in plan["fault"] if "min_insync" not in one.get("alter_topic", {})]


@dataclass(frozen=True)
class Switch:
    turn_off: Callable[[Table], None]
    # A plan in which the excuse covers something. Without one, a harm of harms/ gets the cause from causes.py.
    file: str | None = None
    flags: tuple[str, ...] = ()
    # A planted bug for the run without the setting, and the property that the excuse would hide.
    bug: tuple[str, str] | None = None


def of_program(action: str) -> Callable[[Table], None]:
    return lambda plan: plan["serve"]["command"].__setitem__(2, action)


OWN, REGRESSIONS = "tests/planted/switches", "scenarios/regressions"
NEW_TRANSACTIONS, NOT_STATIC = setting("cluster", "transaction_version", 2), setting("workload", "static", False)
SWITCHES = {
    "cooperative-rebalance": Switch(setting("workload", "assignor", "range")),
    "expired-offsets": Switch(
        setting("cluster", "offsets_retention", "10080m"), f"{REGRESSIONS}/late-member-of-an-expired-group-counted-as-an-owner.toml"
    ),
    "file-timestamps": Switch(setting("topic", "log_append_time", True), f"{OWN}/file-timestamps.toml", bug=("early-retention", "retained-as-set")),
    "fuzzed-topic": Switch(setting("cluster", "fuzz_clients", 0), f"{REGRESSIONS}/fuzzed-producer-expired-at-once.toml"),
    "late-request": Switch(NEW_TRANSACTIONS, f"{REGRESSIONS}/late-marker-on-another-connection.toml"),
    "missed-tombstone": Switch(
        setting("topic", "delete_retention_ms", 86_400_000), f"{OWN}/missed-tombstone.toml", bug=("KAFKA-4529", "deleted-key-returns")
    ),
    "old-transaction-protocol": Switch(NEW_TRANSACTIONS),
    "oversized-dead-letter": Switch(setting("topic", "max_message_bytes", 1_000_000)),
    "program-compaction": Switch(of_program("write")),
    "program-weak-acks": Switch(of_program("write")),
    "raised-min-insync": Switch(no_raise, f"{REGRESSIONS}/stale-leader-commits-below-raised-min-insync.toml"),
    "skipped-assignment": Switch(NOT_STATIC),
    "superseded-member-id": Switch(NOT_STATIC, f"{REGRESSIONS}/consumer-group-fences-an-unstored-id.toml"),
    "unknown-segments": Switch(
        setting("topic", "retention_bytes", 1_000_000_000), f"{OWN}/unknown-segments.toml", ("--world", "processes", "--deterministic")
    ),
}
# No setting permits the causes of these. They are faults, requests, or losses that another property reports.
WITHOUT_SETTING = """
abandoned-commit added-partitions asked-deletion deleted-abort deleted-dead-letter deleted-topic disturbed-client early-reassignment
early-shutdown forgotten-producer harmed-disk hidden-timestamp lasting-fault lost-decision lost-listener-records lost-pipeline-records
lost-records lost-transaction-records moved-clock paused-poller polled-bound position-reset possible-loss program-administration
program-records program-settings recreated-topic recreated-topic-order refused-commit renumbered-batches saturated-link several-pollers
silent-host truncated-log unconfirmed-commit zombie-replica commit-before-processing deleted-unread reset-to-end
"""


def cases(result: Result, row: str) -> int:
    return sum(one["cases"] for one in result.line.get("excused", []) if one["excuse"] == row)


def switched(args: argparse.Namespace, row: str, switch: Switch) -> Iterator[str]:
    flags, violates = list(switch.flags), None
    if switch.file:
        plan = tomllib.loads((ROOT / switch.file).read_text())
        for workload in plan["workload"]:
            workload |= {"file": str((ROOT / switch.file).parent / workload["file"])} if "file" in workload else {}
        if row not in STANDING:
            plan.setdefault("expect", {}).setdefault("excuse", [row])
        if not cases(run(args, plan, flags), row):
            yield f"{row} covers nothing in {switch.file}, so its setting is not tested"
    else:
        harm = random.Random(f"{args.seed} {row}").choice(list(harms([])))
        cause = ROWS[row][0]
        plan = with_causes(harm, [Placed(row, cause, is_before=True, is_on_same_topic=False)], args.python)
        flags, violates = [*harm.flags, *cause.flags, "--seed", "0"], harm.violates
    if switch.bug:
        flags, violates = [*flags, "--bug", switch.bug[0]], switch.bug[1]
    switch.turn_off(plan)
    result = run(args, plan, flags)
    if cases(result, row):
        yield f"{row} covers {cases(result, row)} cases without its setting"
    if violates and not result.has(violates):
        yield f"{violates} is not reported without the setting of {row}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--losses", type=int, default=24, help="the number of generated scenarios that lose records")
    parser.add_argument("--rows", nargs="*", choices=SWITCHES, default=list(SWITCHES), help="the other excuses; by default all")
    parser.add_argument("--world", help="the brokers of the generated scenarios, such as kafka:4.1.1")
    parser.add_argument("--python", default=sys.executable, help="a Python with confluent-kafka, for the programs that change settings")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    decided = {*OF_LOSSES, *SWITCHES, *WITHOUT_SETTING.split()}
    undecided = [f"{row} is no excuse, or is in neither SWITCHES nor WITHOUT_SETTING" for row in sorted(decided ^ ROWS.keys())]
    seen: set[tuple[str, bool]] = set()
    of_losses = (why for number in range(args.losses) for why in losses(args, number, seen))
    is_wrong = False
    for why in chain(undecided, of_losses, (why for row in args.rows for why in switched(args, row, SWITCHES[row]))):
        print(f"FAILED: {why}", flush=True)
        is_wrong = True
    print(f"{args.losses} scenarios gave {len(seen)} of {2 * len(OF_LOSSES)} pairs of excuse and verdict; {len(args.rows)} other excuses")
    return is_wrong


if __name__ == "__main__":
    sys.exit(main())
