#!/usr/bin/env python3
"""Adds random causes of excuses to failing plans, before or after the harm, on its topic or on another. The harm must still be reported.

The plans in harms/ fail whenever they begin, so each gets the cause of every row on both sides. Every record that such a plan harms
without the causes, and that the history shows as harmed with them, must be among the records of the violation.

A listed bug needs its own order of events, which an earlier cause may change. If it is missed, the test fails when an excuse has
covered more of its cases than without the bug, or when the causes came only after it.
"""

import argparse
import copy
import json
import random
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import tomllib
from causes import ROOT, ROWS, SETTINGS, Cause

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

VIOLATED = 100
# The seconds by which a plan is moved or lengthened: those of a cause, and time for the cluster to recover.
ROOM = 12
CAUSES_OF_A_TRIAL = 3
# What a deletion cannot undo, because a client or a broker has shown it before.
SEEN_AT_ONCE = {"aborted-read", "duplicate", "inconsistent-offsets", "poll-skip", "retained-as-set"}

Table = dict[str, Any]


@dataclass(frozen=True)
class Placed:
    row: str
    cause: Cause
    is_before: bool
    is_on_same_topic: bool

    def __str__(self) -> str:
        return f"{self.row} {'before' if self.is_before else 'after'} on {'the same' if self.is_on_same_topic else 'another'} topic"


@dataclass
class Bug:
    file: Path
    violates: str
    flags: list[str]

    @property
    def brokers(self) -> str:
        return "kafka" if any(flag.startswith("kafka:") for flag in self.flags) else "tribunal"

    @property
    def is_movable(self) -> bool:
        return self.file.parent.name == "harms"


@dataclass
class Result:
    line: Table
    history: list[Table]

    def has(self, name: str) -> bool:
        return any(one["property"] == name for one in self.line["violations"])

    def has_final_read(self) -> bool:
        return self.line["figures"].get("duplicated") is not None

    def excused(self, name: str) -> int:
        return sum(one["cases"] for one in self.line.get("excused", []) if one["property"] == name)

    def places(self) -> dict[str, set[tuple[str, int]]]:
        """The partitions and offsets at which clients have seen each value."""
        values = {(one["client"], one["record"]): one.get("value") for one in self.history if one["event"] == "send"}
        places: dict[str, set[tuple[str, int]]] = {}
        for one in self.history:
            if one["event"] in ("acknowledged", "polled"):
                value = one.get("value") or values.get((one["client"], one.get("record")))
                places.setdefault(str(value), set()).add((one["partition"], one["offset"]))
        return places

    def reported(self, name: str) -> Counter[tuple[str, int]]:
        own = [one for one in self.line.get("subjects", []) if one["property"] == name and "topic" in one]
        spans = [(f"{one['topic']}/{one['partition']}", span) for one in own for span in one.get("all_offsets", [])]
        return Counter((partition, offset) for partition, (first, last) in spans for offset in range(first, last + 1))

    def harmed(self, name: str) -> dict[str, tuple[str, int]]:
        """The values that the history alone shows as lost or as written twice, each with a place."""
        final = {one.get("value") for one in self.history if one["event"] == "polled" and one["client"] == "auditor"}
        if not self.has_final_read():
            final = set(self.places())
        is_harmed = {"lost-write": lambda value, _: value not in final, "duplicate": lambda _, places: len(places) > 1}.get(name)
        return {value: max(places) for value, places in self.places().items() if is_harmed and is_harmed(value, places)}


def harms(flags: list[str]) -> Iterator[Bug]:
    for file in sorted((ROOT / "tests/planted/harms").glob("*.toml")):
        violates, *bugs = re.findall(r"`([^`]+)`", file.read_text().splitlines()[0])
        if bool(bugs) != bool(flags):
            yield Bug(file, violates, flags + [flag for bug in bugs for flag in ("--bug", bug)])


def planted() -> Iterator[Bug]:
    for file in sorted((ROOT / "tests/planted").glob("*.toml")):
        yield Bug(file, file.read_text().splitlines()[0].split()[-1].rstrip("."), ["--bug", file.stem])


def kafka() -> Iterator[Bug]:
    folder = ROOT / "scenarios/kafka-bugs"
    rows = re.findall(r"\]\(([^)]+)\.toml\) \| ([\d.]+) \| `([a-z-]+)`", (folder / "README.md").read_text())
    heading: list[str] = []
    for line in (ROOT / "docs/found-bugs.md").read_text().splitlines():
        cells = [cell.strip(" `*") for cell in line.split("|")]
        heading = cells if cells[1:2] == ["Scenario"] else heading
        if "fail" in cells:
            rows.append((cells[1], heading[cells.index("fail")].removeprefix("kafka:"), cells[3]))
    for name, release, violates in rows:
        yield Bug(folder / f"{name}.toml", violates, ["--world", f"kafka:{release}", "--deterministic"])
    yield from harms(["--world", "kafka:4.1.1", "--deterministic"])


def libraries() -> Iterator[Bug]:
    commands = (ROOT / "scenarios/client-bugs/README.md").read_text()
    for name, flags in re.findall(r"^tribunal run (\S+) (.*?)(?: --seeds? \S+)?$", commands, re.MULTILINE):
        yield Bug(ROOT / name, (ROOT / name).read_text().split("`")[1], flags.split())


def toml(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{json.dumps(key)} = {toml(one)}" for key, one in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)


def seconds(span: str) -> float:
    number, unit = re.findall(r"([\d.]+)([a-z]+)", span)[0]
    return float(number) * {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}[unit]


def span(length: float) -> str:
    return f"{length * 1000:.0f}ms"


def with_causes(bug: Bug, causes: list[Placed], python: str) -> Table:
    plan = tomllib.loads(bug.file.read_text())
    length, cluster, first = seconds(plan["duration"]), plan.setdefault("cluster", {}), plan["topic"][0]
    lead = ROOM if bug.is_movable else 0
    for table, key in [*((one, "at") for one in plan.get("fault", [])), *((one, "start") for one in plan.get("workload", []))] * bool(lead):
        table[key] = span(seconds(table.get(key, "0s")) + lead)
    if lead or any(not one.is_before for one in causes):
        plan["duration"] = span(lead + length + ROOM)
    brokers = cluster.get("brokers", 3) - cluster.get("join_later", 0)
    spare = {"name": "spare", "replication": min(2, brokers), "min_insync": 1}
    outboxes = [one["outbox"] for one in plan.get("workload", []) if "outbox" in one]
    for one in causes:
        topic, start = first if one.is_on_same_topic else spare, 0.5 if one.is_before else lead + length
        words = {f"T{second}": span(start + second) for second in range(6)} | {
            "TOPIC": topic["name"],
            "OUTBOX": outboxes[0]["name"] if outboxes else "",
            "REPLICAS": topic.get("replication", 1),
            "FIRST_BROKERS": list(range(1, topic.get("replication", 1) + 1)),
            "MIN_INSYNC": topic.get("min_insync", 1),
            "MORE_PARTITIONS": topic.get("partitions", 1) + 1,
            "RETENTION": topic.get("retention_ms", 604_800_000),
        }
        text = re.sub(rf"\b({'|'.join(words)})\b", lambda word: str(words[word[0]]), one.cause.text)  # noqa: B023
        if "spare" in text and spare not in plan["topic"]:
            plan["topic"].append(spare)
        for key, value in tomllib.loads(text).items():
            if key == "cluster":
                cluster.update(value)
            elif key == "pollers":
                for outbox in outboxes:
                    outbox[key] = max(outbox[key], value)
            elif key == "program":
                arguments = [*value[:2], str(start), str(seconds(plan["duration"]))]
                plan["serve"] = {"command": [python, str(Path(__file__).with_name("bystander.py")), *arguments]}
            else:
                known = (plan.setdefault("expect", {}) if key == "excuse" else plan).setdefault(key, [])
                known += [copy.deepcopy(item) for item in value if item not in known]
    return plan


def run(args: argparse.Namespace, bug: Bug, causes: list[Placed], has_bug: bool = True) -> Result | str:
    """One run with the bug's own seed, or the error with which its plan is refused."""
    plan, flags = with_causes(bug, causes, args.python), bug.flags
    if not has_bug and "--bug" in flags:
        flags = flags[: flags.index("--bug")]
    elif not has_bug:
        plan["fault"] = plan.get("fault", [])[len(tomllib.loads(bug.file.read_text()).get("fault", [])) :]
    more = max((one.cause.flags for one in causes), key=len, default=())
    flags = [*flags, *(more if "--deterministic" not in flags else ())]
    if "seed" not in plan:
        flags = [*flags, "--seed", plan.get("seeds", "0").split("..")[0]]
    for one in plan.get("workload", []):
        if "file" in one:
            one["file"] = str(bug.file.parent / one["file"])
    file = args.work / bug.file.name
    file.write_text("".join(f"{key} = {toml(value)}\n" for key, value in plan.items()))
    command = [args.tribunal, "run", file, *flags, "--no-report", "--out", args.work / "runs", "--message-format", "json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith('{"type":"run"')]
    if done.returncode not in (0, VIOLATED) or not lines:
        return f"exit code {done.returncode}: {done.stderr}{done.stdout}"[:400]
    history = Path(lines[0]["folder"], "history.jsonl")
    return Result(lines[0], [json.loads(line) for line in history.read_text().splitlines()] if history.exists() else [])


def place(bug: Bug, row: str, is_before: bool, dice: random.Random) -> Placed | None:
    """A cause of the row in a place where it cannot touch the bug's records. None if this plan cannot have one."""
    text = bug.file.read_text()
    fitting = [one for one in ROWS.get(row, SETTINGS) if one.brokers in (None, bug.brokers) and ("OUTBOX" not in one.text or "outbox" in text)]
    # A listed bug has a fixed world, and needs the whole cluster as its plan has it.
    fitting = [one for one in fitting if bug.is_movable or not (one.flags or one.is_global and (is_before or "fault =" not in one.text))]
    fitting = [one for one in fitting if is_before or not (one.removes_records and one.is_global) or bug.violates in SEEN_AT_ONCE]
    if not fitting:
        return None
    cause = dice.choice(fitting)
    may_share = bug.is_movable if is_before else not cause.removes_records or bug.violates in SEEN_AT_ONCE
    return Placed(row, cause, is_before, may_share and dice.random() < 0.75)


def trials(bug: Bug, args: argparse.Namespace) -> Iterator[list[Placed]]:
    """Every row comes once on each side, a few at a time. `--trials` takes only some."""
    dice, found = random.Random(f"{args.seed} {bug.file.stem}"), []
    for is_before in (True, False):
        rows = dice.sample([*ROWS, "settings", "settings"], len(ROWS) + 2)
        placed = [one for row in rows if (one := place(bug, row, is_before, dice))]
        # Those that restart brokers or change the world would keep each other from happening.
        alone, others = [one for one in placed if one.cause.is_global], [one for one in placed if not one.cause.is_global]
        found += [[one] for one in alone] + [others[at : at + CAUSES_OF_A_TRIAL] for at in range(0, len(others), CAUSES_OF_A_TRIAL)]
    yield from dice.sample(found, min(len(found), args.trials or len(found)))


def judge(args: argparse.Namespace, bug: Bug, causes: list[Placed], before: Result, result: Result) -> str | None:
    name = bug.violates
    if bug.is_movable:
        was_reported = before.reported(name)
        earlier = {value for value, at in before.harmed(name).items() if was_reported[at]}
        hidden = Counter(at for value, at in result.harmed(name).items() if value in earlier) - result.reported(name)
        if hidden:
            return f"the records at {sorted(hidden)} are harmed and not reported"
        is_gone = earlier and not earlier & result.harmed(name).keys()
        return None if result.has(name) or is_gone and (causes[0].is_before or not result.has_final_read()) else f"{name} is not reported"
    if result.has(name):
        return None
    if result.excused(name) > before.excused(name):
        control = run(args, bug, causes, has_bug=False)
        if isinstance(control, Result) and result.excused(name) > before.excused(name) + control.excused(name):
            return f"{name} is missed, and excuses have covered it: {result.line['excused']}"
    # Further clients or topics change the run from its start.
    keeps_the_run = all(not one.is_before and one.is_on_same_topic and "workload" not in one.cause.text for one in causes)
    times = [one["time_s"] for one in before.line["violations"] if one["property"] == name]
    is_earlier = min(times) < seconds(tomllib.loads(bug.file.read_text())["duration"])
    return f"{name} is missed although the causes came later" if keeps_the_run and is_earlier and name in SEEN_AT_ONCE else None


def check(args: argparse.Namespace, bug: Bug, tried: set[str]) -> Iterator[str]:
    before = run(args, bug, [])
    if isinstance(before, str) or not before.has(bug.violates):
        yield f"{bug.file.stem} is missed even without additions: {before if isinstance(before, str) else ''}"
        return
    waiting, runs, shown = list(trials(bug, args)), 0, 0
    while waiting:
        causes = waiting.pop()
        result = run(args, bug, causes)
        if isinstance(result, str):
            # Some causes exclude each other, such as two groups of one name.
            waiting += [[one] for one in causes if len(causes) > 1]
            if len(causes) == 1 and args.verbose:
                print(f"  {causes[0]} is refused: {result}")
            continue
        tried.update(one.row for one in causes)
        runs, shown = runs + 1, shown + result.has(bug.violates)
        if why := judge(args, bug, causes, before, result):
            kept = args.work / f"{bug.file.stem}-{runs}.toml"
            (args.work / bug.file.name).rename(kept)
            yield f"{kept} with {'; '.join(map(str, causes))}: {why}"
    print(f"{bug.file.stem:<40} {bug.violates} in {shown} of {runs} runs", flush=True)
    if bug.is_movable and shown * 4 < runs * 3:
        yield f"{bug.file.stem} shows in too few runs to test anything"


def main() -> int:
    kinds = {"harms": lambda: harms([]), "planted": planted, "kafka": kafka, "libraries": libraries}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("bugs", choices=kinds)
    parser.add_argument("names", nargs="*", help="the names of the bugs' files, without .toml; by default all")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--trials", type=int, help="the most runs of each plan; by default as many as try every row")
    parser.add_argument("--python", default=sys.executable, help="a Python with confluent-kafka, for the causes that are programs")
    parser.add_argument("--verbose", action="store_true", help="print the causes that a plan cannot have")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    table = set(re.findall(r'^    \w+ = "([a-z-]+)",', (ROOT / "model/src/excuses/rules.rs").read_text(), re.MULTILINE))
    wrong = [f"the excuse {row} has no entry in ROWS" for row in sorted(table - set(ROWS))]
    wrong += [f"{row} in ROWS is no excuse" for row in sorted(set(ROWS) - table)]
    bugs = [bug for bug in kinds[args.bugs]() if not args.names or bug.file.stem in args.names]
    if len(bugs) < max(1, len(args.names)):
        parser.error(f"the {args.bugs} bugs are: {', '.join(bug.file.stem for bug in kinds[args.bugs]())}")
    tried: set[str] = set()
    for bug in todays(bugs):
        for why in check(args, bug, tried):
            wrong.append(why)
    if args.bugs == "harms" and not args.trials:
        # The other plans have an outbox, or run on Apache Kafka.
        possible = {row for row, causes in ROWS.items() if any(one.brokers != "kafka" and "OUTBOX" not in one.text for one in causes)}
        wrong += [f"no run has had a cause of {row}" for row in sorted(possible - tried)]
    print("".join(f"FAILED: {why}\n" for why in wrong), end="")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
