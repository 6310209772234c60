#!/usr/bin/env python3
"""Crosses each rule for client libraries with each driver, in generated runs.

The second method knows what was on the wire, because a run has at most one fault, and that fault hits one request. No library has a
limit of no retries. So a send, poll or commit that fails after a retriable error is wrong, whatever the driver calls that error, and one
that fails after another error is right. Where a library makes no mistake, misreporting.py adds one to its driver.
"""

import argparse
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
CLIENTS = ["aiokafka", "franz-go", "java", "kafkajs", "librdkafka", "sarama"]
STOP = "no-needless-stop"
CALLS = {"send", "poll", "commit", "commit_transaction"}
# What a driver may call an error: nothing, UNKNOWN_SERVER_ERROR, and two errors that no broker has sent.
WRONG_CODES = ["none", "-1", "29", "87"]

OF_COORDINATORS = ["COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"]
OF_TRANSACTIONS = [*OF_COORDINATORS, "CONCURRENT_TRANSACTIONS"]
OF_LEADERS = ["KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER"]
# For each role and API: the errors that may be retried, and one that may not.
ERRORS = {
    ("producer", "Produce"): ([*OF_LEADERS, "NOT_ENOUGH_REPLICAS", "REQUEST_TIMED_OUT"], "TOPIC_AUTHORIZATION_FAILED"),
    ("transactions", "EndTxn"): (OF_TRANSACTIONS, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
    ("member", "Fetch"): (OF_LEADERS, "TOPIC_AUTHORIZATION_FAILED"),
    ("member", "Heartbeat"): (OF_COORDINATORS[1:], "UNKNOWN_MEMBER_ID"),
    ("member", "OffsetCommit"): (OF_COORDINATORS, "OFFSET_METADATA_TOO_LARGE"),
    ("member", "OffsetFetch"): (OF_COORDINATORS, "GROUP_AUTHORIZATION_FAILED"),
    ("pipeline", "TxnOffsetCommit"): (OF_COORDINATORS, "GROUP_AUTHORIZATION_FAILED"),
}
# The library does not say whether this call has succeeded, so every outcome is unknown.
WITHOUT_RESULT = ("sarama", "commit")

Table = dict[str, Any]


@dataclass
class Trial:
    """A run of one client, and what its verdict must be."""

    role: str
    # The API, the error (None closes the connection), and the number of the request.
    fault: tuple[str, str | None, int] | None = None
    # The arguments of misreporting.py before the command.
    mistake: tuple[str, str, int, str] | None = None
    keys: dict[str, object] = field(default_factory=dict)
    # A property that must be violated, with a part of its sentence.
    violates: tuple[str, str] | None = None
    is_retriable: bool = True
    # Faults that are a cause for any failure, in a cluster of three brokers.
    disturbances: list[str] | None = None


def real_error(dice: random.Random, _: str, role: str, api: str, kind: str) -> Trial:
    retriable, other = ERRORS[role, api]
    error = {"retriable": dice.choice(retriable), "refused": other, "closed": None}[kind]
    return Trial(role, (api, error, 1 if api == "OffsetFetch" else dice.randint(2, 3)), is_retriable=kind != "refused")


def gives_up(dice: random.Random, role: str, api: str, call: str) -> Trial:
    """The driver fails a call under a wrong name while its library backs off."""
    error = dice.choice([one for one in ERRORS[role, api][0] if one in ("COORDINATOR_LOAD_IN_PROGRESS", "NOT_ENOUGH_REPLICAS")])
    return Trial(role, (api, error, 5), ("gives-up", call, 4, dice.choice(WRONG_CODES)), {"idempotent": False} if call == "send" else {})


def gives_up_poll(dice: random.Random) -> Trial:
    mistake = ("fails-when-assigned", "poll", 1, dice.choice(WRONG_CODES))
    return Trial("member", ("OffsetFetch", "COORDINATOR_LOAD_IN_PROGRESS", 1), mistake, violates=(STOP, "failed `poll`"))


def mistaken(dice: random.Random, role: str, mistake: str, call: str, violates: tuple[str, str], first: int = 3) -> Trial:
    return Trial(role, None, (mistake, call, first + dice.randint(0, 3), dice.choice(WRONG_CODES)), violates=violates)


def rebalance(dice: random.Random, client: str) -> Trial:
    """Members join without a fault, so none may lose its partitions."""
    is_cooperative = client in ("franz-go", "java", "librdkafka") and dice.random() < 0.7
    keys: dict[str, object] = {"members": dice.randint(2, 3), "start_apart": f"{dice.randint(1000, 2000)}ms", "processing": "5ms..20ms"}
    return Trial("member", keys=keys | ({"assignor": "cooperative-sticky"} if is_cooperative else {}))


DISTURBANCES = {
    "coordinator-crash": 'crash = { broker = "coordinator:billing" }, restart_after = "2s"',
    "pause": 'pause = { broker = "member 0 of billing" }, for = "8s"',
    "isolation": 'partition = { isolate = "member 0 of billing" }, heal_after = "8s"',
    "other-member-crash": 'crash = { broker = "member 1 of billing" }, restart_after = "1s"',
    "added-partitions": 'alter_topic = { topic = "orders", partitions = 7 }',
    "slow-processing": None,
}


def disturbed(dice: random.Random, client: str, name: str) -> Trial:
    keys = rebalance(dice, client).keys | {"members": 2, "start_apart": "0s", "session_timeout": "6s", "heartbeat_interval": "1s"}
    keys["metadata_max_age"] = "2s"
    if fault := DISTURBANCES[name]:
        return Trial("member", keys=keys, disturbances=[f'{{ at = "{dice.randint(4000, 5000)}ms", {fault} }}'])
    return Trial("member", keys=keys | {"max_poll_interval": "6s", "max_poll_records": 1, "processing": "0s..7s"}, disturbances=[])


RULES: dict[str, Callable[[random.Random, str], Trial]] = {
    **{
        f"{kind}-{api}": partial(real_error, role=role, api=api, kind=kind)
        for role, api in ERRORS
        for kind in ("retriable", "refused", "closed")
    },
    "gives-up-send": lambda dice, _: gives_up(dice, "producer", "Produce", "send"),
    "gives-up-commit": lambda dice, _: gives_up(dice, "member", "OffsetCommit", "commit"),
    "gives-up-transaction": lambda dice, _: gives_up(dice, "transactions", "EndTxn", "commit_transaction"),
    "gives-up-poll": lambda dice, _: gives_up_poll(dice),
    "fails-poll": lambda dice, _: mistaken(dice, "member", "fails", "poll", (STOP, "failed `poll`"), 40),
    "loses-partitions": lambda dice, _: mistaken(dice, "member", "loses-partitions", "poll", (STOP, "has lost its partitions")),
    "ends": lambda dice, _: mistaken(dice, "producer", "ends", "send", (STOP, "had to be replaced")),
    "blocks": lambda dice, _: mistaken(dice, "transactions", "blocks", "commit_transaction", ("served-in-time", "blocked in")),
    "loses-record": lambda dice, _: mistaken(dice, "producer", "pretends", "send", ("lost-write", "lacks")),
    "loses-commit": lambda dice, _: mistaken(dice, "member", "pretends", "commit", ("committed-offsets-kept", "as committed")),
    "skips-record": lambda dice, _: mistaken(dice, "member", "skips", "poll", ("poll-skip", "")),
    "rebalance": rebalance,
    **{name: partial(disturbed, name=name) for name in DISTURBANCES},
}


def driver_command(client: str) -> list[str]:
    """That of the default version, which an earlier run has installed."""
    cache = Path(os.environ.get("TRIBUNAL_CACHE", Path.home() / ".cache/tribunal"))
    folders = [one for one in cache.glob(f"client-{client}-*.*-*") if one.is_dir()]
    folder = max(folders, key=lambda one: ([int(part) for part in one.name.split("-")[-2].split(".")], one.stat().st_mtime))
    return {
        "java": ["java", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", f"{folder}:{folder}/*", "Driver"],
        "kafkajs": ["node", f"{folder}/driver.js"],
        "aiokafka": ["python3", "-B", f"{folder}/aiokafka_driver.py"],
        "librdkafka": ["python3", "-B", f"{folder}/librdkafka_driver.py"],
    }.get(client, [f"{folder}/driver"])


def table(keys: dict[str, object]) -> str:
    return "{ " + ", ".join(f"{key} = {json.dumps(value)}" for key, value in keys.items()) + " }"


def scenario(trial: Trial, client: str) -> str:
    if trial.mistake:
        client = "driver:" + shlex.join(["python3", str(HERE / "misreporting.py"), *map(str, trial.mistake), *driver_command(client)])
    is_disturbed = trial.disturbances is not None
    # Until a poll is empty, a library may still report an error of its start.
    needs_empty_poll = trial.mistake is not None and trial.mistake[0] == "fails"
    rate = 1 if "max_poll_interval" in trial.keys or needs_empty_poll else 40 if "members" in trial.keys and not is_disturbed else 3
    producer: dict[str, object] = {"kind": "producer", "topic": "orders", "rate": f"{rate}/s"}
    member: dict[str, object] = {"kind": "group", "group": "billing", "topics": ["orders"], "members": 1}
    *others, own = {
        "producer": [producer],
        "transactions": [producer | {"transactional_id": "shop", "transaction_records": 1}],
        "member": [producer, member],
        "pipeline": [producer, member | {"commit": "transaction", "to": "bills"}],
    }[trial.role]
    workloads = [*others, own | trial.keys | {"client": client}]
    # Sarama's commits take up to a second, so its member may poll only once in each.
    seconds = 14 if trial.disturbances else max(8, trial.mistake[2] if trial.mistake else 0)
    text = f"""name = "rule"
duration = "{seconds}s"
cluster = {{ defaults = "short", fault_atlas = true, brokers = {3 if trial.disturbances else 1} }}
topic = [{{ name = "orders", partitions = {6 if "members" in trial.keys else 1} }}, {{ name = "bills", partitions = 1 }}]
workload = [{", ".join(map(table, workloads))}]
"""
    if trial.fault:
        api, error, nth = trial.fault
        effect = {"error": error} if error else {"close": True}
        request = {"api": api, "client_id": "member 0 of billing" if others else "producer 0", "nth": nth} | effect
        text += f'fault = [{{ at = "0s", request = {table(request)} }}]\n'
    return text + (f"fault = [{', '.join(trial.disturbances)}]\n" if trial.disturbances else "")


def run(args: argparse.Namespace, file: Path, seed: int) -> Table | str:
    shutil.rmtree(args.work / "runs", ignore_errors=True)
    command = [args.tribunal, "run", file, "--deterministic", "--seed", str(seed), "--no-report", "--out", args.work / "runs"]
    command += ["--world", args.world] if args.world else []
    done = subprocess.run([*command, "--message-format", "json"], capture_output=True, text=True, check=False)
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith('{"type":"run"')]
    return lines[0] if lines and done.returncode in (0, 100) else f"exit code {done.returncode}: {done.stderr}{done.stdout}"[:600]


def judge(trial: Trial, client: str, line: Table) -> str | None:
    """What is wrong with the verdict."""
    found = [(one["property"], one["detail"]) for one in line["violations"]]
    failed = [one for one in line.get("errors", []) if one["operation"] in CALLS and (client, one["operation"]) != WITHOUT_RESULT]
    gave_up = [detail for name, detail in found if name == STOP and " failed " in detail and "had to be replaced" not in detail]
    lost = [detail for name, detail in found if name == STOP and "has lost its partitions" in detail]
    if trial.violates:
        name, text = trial.violates
        if any(name in one and text in detail for one, detail in found):
            unsent = [one for one in failed if not one["error"].startswith('"') and one["error"] not in (trial.fault or ())]
            return f"no broker has sent {unsent}" if unsent else None
        return f"{name} is not reported"
    if trial.disturbances is not None:
        # A library may still give up on an error that it has got, or trip over its own commit.
        return next((detail for detail in gave_up + lost if "it met no fault" in detail), None)
    if not trial.fault:
        has_lost = "partitions-lost" in line["reached"]
        return None if has_lost == bool(lost) and not gave_up else f"a member has lost its partitions: {has_lost}"
    error = trial.fault[1]
    if lost:
        return "the fault is a cause for the loss of partitions"
    if error and failed and error not in {one["error"] for one in failed}:
        return f"the error on the wire was {error}, and not {failed}"
    # A client that says that it cannot go on violates the same property in other words.
    if trial.is_retriable and failed and not any(name == STOP for name, _ in found):
        return f"{failed} is not reported"
    if gave_up and not (trial.is_retriable and failed):
        return "the library has not given up on an error that may be retried"
    return None if all((error or "NETWORK_EXCEPTION") in detail for detail in gave_up[:1]) else f"the violation does not name {error}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--clients", nargs="+", choices=CLIENTS, default=CLIENTS)
    parser.add_argument("--rules", nargs="+", choices=RULES, default=list(RULES))
    parser.add_argument("--world", help="other brokers, such as kafka:4.1.1")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    wrong, tripped = 0, set()
    for client in args.clients:
        (file := args.work / "install.toml").write_text(scenario(Trial("producer"), client))
        if isinstance(line := run(args, file, args.seed), str):
            sys.exit(line)
        for rule in args.rules:
            trial = RULES[rule](random.Random(f"{args.seed} {rule} {client}"), client)
            if client == "sarama" and rule == "gives-up-commit":
                continue
            (file := args.work / f"{client}-{rule}.toml").write_text(scenario(trial, client))
            line = run(args, file, args.seed)
            why = line if isinstance(line, str) else judge(trial, client, line)
            details = [] if isinstance(line, str) else [f"{one['property']}: {one['detail']:.330}" for one in line["violations"]]
            print(f"{'WRONG' if why else 'ok'} {client} {rule} {trial.fault or ''} {why or ''}", *details[:2], sep="\n    ", flush=True)
            wrong += bool(why)
            tripped |= {rule} if details else set()
            if not why:
                file.unlink()
    # A library that retries at once gives misreporting.py no time to give up.
    idle = [rule for rule in args.rules if rule.startswith("gives-up") and rule not in tripped]
    print("".join(f"WRONG no driver has tripped {rule}\n" for rule in idle), end="")
    return bool(wrong or idle)


if __name__ == "__main__":
    sys.exit(main())
