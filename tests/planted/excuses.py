#!/usr/bin/env python3
"""Walks the table of excuses: a known bug must still be found when the cause of any excuse is added in a harmless form.

A cause is harmless if it is tiny, comes at the end of the run, or concerns another topic. A bug is first run with all
causes. They change the run from its start, so a bug that needs a rare order of events may not occur. Such a miss fails the walk if

- an excuse whose cause the walk adds was used for the bug's property,
- the bug is also missed with only the causes at the end, which leave its run as it was until then, or
- too many bugs are missed.
"""

import argparse
import copy
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import tomllib

ROOT = Path(__file__).resolve().parents[2]
VIOLATED = 100
# The greatest share of the bugs that may fail to occur with all causes.
MOST_ABSENT = 1 / 3

Table = dict[str, Any]


@dataclass(frozen=True)
class Cause:
    """Tables that are added to a plan. END stands for the end of its faults, TOPIC and OUTBOX for its first of each."""

    text: str
    # "kafka" or "tribunal", if only those brokers have the cause.
    brokers: str | None = None

    @property
    def needs_spare_topics(self) -> bool:
        return "spare" in self.text

    @property
    def keeps_the_run(self) -> bool:
        """Whether the run has the same events as without it, until the end of its faults."""
        return self.text.startswith("excuse") or '"END"' in self.text and not self.needs_spare_topics


def fault(at: str, action: str, brokers: str | None = None) -> Cause:
    return Cause(f'fault = [{{ at = "{at}", {action} }}]', brokers)


def workload(keys: str) -> Cause:
    return Cause(f"workload = [{{ {keys}, start = 'START' }}]")


def accepted(row: str) -> Cause:
    return Cause(f'excuse = ["{row}"]')


SPARE_TOPICS: list[Table] = [
    {"name": "spare", "unclean_election": True, "retention_bytes": 1},
    {"name": "spare-compacted", "cleanup": "compact,delete"},
    {"name": "spare-deleted"},
]
DATED_RECORDS = ROOT / "scenarios/kafka-bugs/max-timestamp-inside-batch.csv"
WEAK_WRITES = workload('kind = "producer", topic = "spare", rate = "2/s", acks = 1, idempotent = false')
ABORTS = workload(
    'kind = "producer", topic = "spare-compacted", rate = "2/s", keys = 2, null_every = 2, transactional_id = "spare", '
    "transaction_records = 1, abort_percent = 50"
)
SPARE_GROUP = workload('kind = "group", group = "spare", topics = ["spare"], members = 1')
DELETION = fault("2s", 'delete_records = { partition = "spare/0" }')
EMPTY_DELETION = fault("END", 'delete_records = { partition = "TOPIC/0", before = 0 }')
RECREATION = fault("1s", 'recreate_topic = { topic = "spare-deleted" }')
ELECTION = fault("END", 'elect = { partition = "spare/0", kind = "unclean" }')
LOST_COMMIT = fault("0s", 'request = { api = "OffsetCommit", topic = "spare", late = "1s" }')
PAUSE = fault("END", 'pause = { broker = "broker 1" }, for = "250ms"')

NEEDS_A_LOSS = "its cause is a loss of committed records, which is itself a violation"
NEEDS_A_PROGRAM = "its cause is a user's program, and these bugs are found by workloads"

# For each row, its causes, or the reason why a plan cannot add one. model/tests/properties/excuse_rows.rs has the limits of those.
ROWS: dict[str, list[Cause] | str] = {
    "unreplicated-write": [accepted("unreplicated-write"), WEAK_WRITES],
    "unclean-election": [accepted("unclean-election"), ELECTION],
    "raised-min-insync": [accepted("raised-min-insync"), fault("1s", 'alter_topic = { topic = "spare", min_insync = REPLICAS }')],
    "late-request": [accepted("late-request"), ABORTS, fault("0s", 'request = { api = "Produce", topic = "spare-compacted", late = "1s" }')],
    "missed-tombstone": [accepted("missed-tombstone"), ABORTS],
    "superseded-member-id": [accepted("superseded-member-id")],
    "skipped-assignment": [accepted("skipped-assignment")],
    "oversized-dead-letter": [accepted("oversized-dead-letter")],
    "abandoned-commit": [WEAK_WRITES, SPARE_GROUP, LOST_COMMIT],
    "position-reset": [WEAK_WRITES, SPARE_GROUP, DELETION],
    "expired-offsets": "offsets.retention.minutes applies to all groups, from the start",
    "unconfirmed-commit": [fault("END", 'request = { api = "EndTxn", late = "1ms" }')],
    "forgotten-producer": [ABORTS, fault("1s", 'delete_records = { partition = "spare-compacted/0" }')],
    "recreated-topic": [RECREATION],
    "truncated-log": NEEDS_A_LOSS,
    "lost-records": NEEDS_A_LOSS,
    "lost-transaction-records": NEEDS_A_LOSS,
    "lost-decision": NEEDS_A_LOSS,
    "lost-pipeline-records": NEEDS_A_LOSS,
    "lost-listener-records": NEEDS_A_LOSS,
    "added-partitions": [fault("1s", 'alter_topic = { topic = "spare", partitions = 2 }')],
    "old-transaction-protocol": "transaction.version applies to all producers, from the start",
    "deleted-topic": [RECREATION],
    "recreated-topic-order": [RECREATION],
    "saturated-link": [fault("END", 'slow_link = { between = ["broker 1", "clients"], latency = "1ms", bandwidth = 1000 }, for = "300ms"')],
    "early-shutdown": "it covers one shutdown, and the restart after that would end the state that many bugs leave",
    "program-weak-acks": NEEDS_A_PROGRAM,
    "refused-commit": [fault("END", 'request = { api = "OffsetCommit", error = "COORDINATOR_LOAD_IN_PROGRESS" }')],
    "cooperative-rebalance": "it covers one handover, and the assignor applies to the whole group, from the start",
    "silent-host": [PAUSE],
    "hidden-timestamp": [WEAK_WRITES, DELETION, EMPTY_DELETION],
    "deleted-abort": [ABORTS, fault("END", 'delete_records = { partition = "spare-compacted/0" }')],
    "renumbered-batches": [ABORTS, fault("1s", 'request = { api = "Produce", topic = "spare-compacted", error = "OUT_OF_ORDER_SEQUENCE_NUMBER" }')],
    "early-reassignment": [fault("END", 'reassign = { partition = "spare-deleted/0", replicas = [1] }')],
    "harmed-disk": [fault(at, 'full_disk = { broker = "all", free = 1000000000000 }, for = "1ms"') for at in ["0s", "END"]],
    "moved-clock": [fault(at, 'clock = { broker = "all", offset = "1ms" }') for at in ["0s", "END"]],
    "file-timestamps": [workload(f'kind = "producer", topic = "spare", rate = "10/s", file = "{DATED_RECORDS}"')],
    "paused-poller": [fault("END", 'pause = { broker = "app:OUTBOX" }, for = "1ms"')],
    "several-pollers": [Cause("pollers = 2")],
    "zombie-replica": "it needs a restart, which would end the state that many bugs leave",
    "lasting-fault": [
        fault("END", 'alter_broker = { settings = { "log.cleaner.backoff.ms" = 2000 } }', "kafka"),
        fault("END", 'alter_broker = { settings = { "max.connections" = 999 } }, for = "300ms"', "kafka"),
        fault("END", 'quota = { of = "clients", producer_byte_rate = 1000000000 }', "kafka"),
    ],
    "fuzzed-topic": [Cause("cluster = { fuzz_clients = 1 }", "tribunal")],
    "polled-bound": "every run on Apache Kafka has its cause",
    "possible-loss": [ELECTION],
    "asked-deletion": [WEAK_WRITES, DELETION, EMPTY_DELETION],
    "unknown-segments": [WEAK_WRITES],
    "program-settings": NEEDS_A_PROGRAM,
    "program-administration": NEEDS_A_PROGRAM,
    "program-compaction": NEEDS_A_PROGRAM,
    "program-records": NEEDS_A_PROGRAM,
    "deleted-dead-letter": [WEAK_WRITES, DELETION],
    "disturbed-client": [PAUSE],
}
# This plan has an unclean election in the bug's own partition, after which Kafka's replicas may differ too.
NOT_HARMLESS = {"KAFKA-7164": accepted("unclean-election")}
# With DeleteRecords in its topic, a run polls the log start, and so can tell that the lost records were deleted.
ALSO_REPORTED_AS = {"kafka-17584": "retained-as-set"}


@dataclass
class Bug:
    file: Path
    violates: str
    flags: list[str]

    @property
    def brokers(self) -> str:
        return "kafka" if "--world" in self.flags else "tribunal"

    def is_in(self, result: Table) -> bool:
        return any(one["property"] in (self.violates, ALSO_REPORTED_AS.get(self.file.stem)) for one in result["violations"])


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


def with_causes(original: Table, causes: list[Cause]) -> Table:
    plan = copy.deepcopy(original)
    length = plan["duration"]
    millis = float(length.removesuffix("ms")) if length.endswith("ms") else 1000 * float(length.removesuffix("s"))
    topics = plan.setdefault("topic", [])
    cluster = plan.setdefault("cluster", {})
    replicas = min(2, cluster.get("brokers", 3) - cluster.get("join_later", 0))
    if any(cause.needs_spare_topics for cause in causes):
        topics += [{"partitions": 1, "replication": replicas, "min_insync": 1, **topic} for topic in SPARE_TOPICS]
    outboxes = [one["outbox"] for one in plan.get("workload", []) if "outbox" in one]
    words = {"END": f"{millis - 400:.0f}ms", "REPLICAS": str(replicas), "TOPIC": topics[0]["name"]}
    # The faults of a written scenario often count requests, among which those of other clients must not come first.
    words["START"] = "0s" if "seed" in plan else words["END"]
    words["OUTBOX"] = outboxes[0]["name"] if outboxes else ""
    for cause in causes:
        if "OUTBOX" in cause.text and not outboxes:
            continue
        for key, value in tomllib.loads(re.sub(rf"\b({'|'.join(words)})\b", lambda word: words[word[0]], cause.text)).items():
            if key == "cluster":
                cluster.update(value)
            elif key == "pollers":
                for outbox in outboxes:
                    outbox[key] = max(outbox[key], value)
            else:
                known = (plan.setdefault("expect", {}) if key == "excuse" else plan).setdefault(key, [])
                known += [item for item in value if item not in known]
    return plan


def run(args: argparse.Namespace, bug: Bug, causes: list[Cause]) -> Table:
    """The result of one run, with the bug's own seed."""
    plan, flags = with_causes(tomllib.loads(bug.file.read_text()), causes), bug.flags
    if "seed" not in plan:
        flags = [*flags, "--seed", plan.get("seeds", "0").split("..")[0]]
    for one in plan.get("workload", []):
        if "file" in one:
            one["file"] = str(bug.file.parent / one["file"])
    file = args.work / bug.file.name
    file.write_text("".join(f"{key} = {toml(value)}\n" for key, value in plan.items()))
    command = [args.tribunal, "run", file, *flags, "--no-report", "--out", args.work / "runs", "--message-format", "json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode not in (0, VIOLATED):
        sys.exit(f"{file}: exit code {done.returncode}\n{done.stderr}{done.stdout}")
    return next(line for line in map(json.loads, done.stdout.splitlines()) if line["type"] == "run")


def walk(args: argparse.Namespace, bugs: list[Bug]) -> Iterator[str]:
    rows = {cause: row for row, causes in ROWS.items() if isinstance(causes, list) for cause in causes}
    absent = []
    for bug in bugs:
        name, causes = bug.file.stem, [cause for cause in rows if cause.brokers in (None, bug.brokers)]
        if "client =" in bug.file.read_text():
            # Libraries report no topic ids, so their runs refuse this fault.
            causes.remove(RECREATION)
        causes = [cause for cause in causes if cause != NOT_HARMLESS.get(name)]
        result = run(args, bug, causes)
        print(f"{name:<40} {bug.violates if bug.is_in(result) else 'not seen'} with all causes", flush=True)
        if bug.is_in(result):
            continue
        absent.append(name)
        for one in result.get("excused", []):
            if one["property"] == bug.violates and "spare" not in one["event"] and isinstance(ROWS[one["excuse"]], list):
                yield f"{name} is missed, and {one['excuse']} has covered {bug.violates}: {one['event']}"
        late = [cause for cause in causes if cause.keeps_the_run]
        if bug.is_in(run(args, bug, late)):
            print(f"{name:<40} {bug.violates} with the causes at the end", flush=True)
            continue
        if not bug.is_in(run(args, bug, [])):
            yield f"{name} is missed even without additions"
            continue
        hiding = [rows[cause] for cause in late if not bug.is_in(run(args, bug, [cause]))]
        yield f"{name} is missed with the cause of {', '.join(hiding) or 'several excuses together'}"
    if not args.names and len(absent) > MOST_ABSENT * len(bugs):
        yield f"too many bugs do not occur with all causes: {', '.join(absent)}"


def main() -> int:
    kinds = {kind.__name__: kind for kind in [planted, kafka, libraries]}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("bugs", choices=kinds)
    parser.add_argument("names", nargs="*", help="the names of the bugs' files, without .toml; by default all")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    table = set(re.findall(r'^    \w+ = "([a-z-]+)",', (ROOT / "model/src/excuses/rules.rs").read_text(), re.MULTILINE))
    wrong = [f"the excuse {row} has no entry in ROWS" for row in sorted(table - set(ROWS))]
    wrong += [f"{row} in ROWS is no excuse" for row in sorted(set(ROWS) - table)]
    bugs = [bug for bug in kinds[args.bugs]() if not args.names or bug.file.stem in args.names]
    if len(bugs) < max(1, len(args.names)):
        parser.error(f"the {args.bugs} bugs are: {', '.join(bug.file.stem for bug in kinds[args.bugs]())}")
    has_failed = False
    for why in wrong or walk(args, bugs):
        print(f"FAILED: {why}", flush=True)
        has_failed = True
    return has_failed


if __name__ == "__main__":
    sys.exit(main())
