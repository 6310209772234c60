#!/usr/bin/env python3
"""Checks what a finding says of a slow send against the cause that its scenario was given.

Each seed gives a scenario with one cause of slow sends, and often with a harmless fault at the same time. The finding must name that
cause's phase first, its phases must add up to the send's time, and it must neither blame nor change anything else.
"""

import argparse
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import NamedTuple

from runs import ON_KAFKA, WITH_JAVA, Scenario, Table, run, seeds

QUEUE, NETWORK, REPLICATION, DISK = "in the producer's queue", "on the network", "for replication", "for the leader's disk"
# The words that blame something, each with the phases that it may explain.
BLAMES = {"which is in the ISR": {REPLICATION}, "waits for a sync": {DISK, REPLICATION}, "linger.ms": {"for its batch to fill"}}


class Case(NamedTuple):
    scenario: Scenario
    # The longest phase, and for a wait behind earlier records what they wait for.
    phase: str
    bottleneck: str = ""
    # The keys of which a remedy must change one. Without any, it may only shorten a timeout.
    remedies: tuple[str, ...] = ()


def slow_link(one: str, other: str, millis: int) -> Table:
    return {"at": "1s", "slow_link": {"between": [one, other], "latency": f"{millis}ms"}, "for": "5s"}


def scenario(draw: Random, producer: Table, faults: list[Table], flushes: bool = False) -> Scenario:
    """Without further keys, the sends are so rare that none waits for another."""
    harmless: list[Table] = [slow_link("broker 1", "broker 3", 2), {"at": "1s", "slow_disk": {"broker": "broker 3", "factor": 2}, "for": "5s"}]
    expect = draw.choice([{"latency": {"p99": "300ms"}}, {"latency": {"max": "300ms"}}])
    topic = {"min_insync": 2} | ({"flush": "every-write"} if flushes or draw.random() < 0.3 else {})
    faults = faults + draw.sample(harmless, draw.randint(0, 2))
    return Scenario(7, 3, {"rate": "0.5/s"} | producer, faults, topic=topic, cluster={"sync_latency": "700us"}, expect=expect)


def overloaded(draw: Random) -> Table:
    """It needs 60 or more batches a second."""
    return {"rate": f"{draw.randint(60, 90)}/s", "value_size": 9000}


def distant(draw: Random) -> Case:
    return Case(scenario(draw, {}, [slow_link("producers", "all", draw.randint(200, 600))]), NETWORK)


def distant_and_overloaded(draw: Random) -> Case:
    producer = overloaded(draw) | {"max_in_flight": draw.choice([2, 5])}
    faults = [slow_link("producers", draw.choice(["all", "broker 1"]), draw.randint(60, 70))]
    return Case(scenario(draw, producer, faults), QUEUE, NETWORK, ("batch_size", "max_in_flight"))


def slow_follower(draw: Random) -> Case:
    faults = [slow_link("broker 1", "broker 2", draw.randint(250, 450)), slow_link("producers", "all", draw.choice([1, 20]))]
    return Case(scenario(draw, {}, draw.sample(faults, 2)), REPLICATION)


def slow_follower_and_overloaded(draw: Random) -> Case:
    faults = [slow_link("broker 1", "broker 2", draw.randint(15, 25))]
    return Case(scenario(draw, overloaded(draw), faults), QUEUE, REPLICATION, ("batch_size",))


def slow_disk(draw: Random) -> Case:
    broker = draw.choice([1, 1, 2])
    fault = {"at": "1s", "slow_disk": {"broker": f"broker {broker}", "factor": draw.randint(200, 400)}, "for": "5s"}
    return Case(scenario(draw, {}, [fault], flushes=True), DISK if broker == 1 else REPLICATION)


def lingering(draw: Random) -> Case:
    """A fault may make a few sends slower still, but the median does not depend on it."""
    own = scenario(draw, {"rate": "2/s", "linger": f"{draw.randint(350, 450)}ms"}, [])
    if draw.random() < 0.5:
        own.faults.append({"at": "5s", "pause": {"broker": "broker 2"}, "for": "1500ms"})
        own.expect = {"latency": {"p50": "300ms"}}
    return Case(own, "for its batch to fill", remedies=("linger",))


def throttled(draw: Random) -> Case:
    fault = {"at": "1s", "request": {"api": "Produce", "throttle": f"{draw.randint(1, 3)}s"}}
    return Case(scenario(draw, {"rate": "10/s"}, [fault]), "for a quota")


def refused(draw: Random) -> Case:
    fault = {"at": "1s", "request": {"api": "Produce", "error": "NOT_ENOUGH_REPLICAS", "times": draw.randint(3, 5)}}
    return Case(scenario(draw, {}, [fault]), "in retries")


def long_backoff(draw: Random) -> Case:
    fault = {"at": "1s", "request": {"api": "Produce", "error": "NOT_ENOUGH_REPLICAS"}}
    return Case(scenario(draw, {"retry_backoff": f"{draw.randint(600, 900)}ms"}, [fault]), "in retries", remedies=("retry_backoff",))


def small_buffer(draw: Random) -> Case:
    producer = {"rate": "40/s", "value_size": 9000, "settings": {"buffer.memory": draw.choice([16384, 32768])}}
    return Case(scenario(draw, producer, [slow_link("producers", "all", 50)]), "for buffer memory", NETWORK, ("buffer.memory",))


def late_metadata(draw: Random) -> Case:
    fault = {"at": "0s", "request": {"api": "Metadata", "delay": f"{draw.randint(1, 3)}s"}}
    return Case(scenario(draw, {"start": "1s"}, [fault]), "for metadata")


def late_partition_of_transaction(draw: Random) -> Case:
    fault = {"at": "1s", "request": {"api": "AddPartitionsToTxn", "delay": f"{draw.randint(800, 1500)}ms"}}
    own = scenario(draw, {"transactional_id": "t", "transaction_records": 1}, [fault])
    own.cluster |= {"transaction_version": 0}
    return Case(own, "for its AddPartitionsToTxn request")


def crashed_leader(draw: Random) -> Case:
    return Case(scenario(draw, {}, [{"at": "1s", "crash": {"broker": "broker 1"}, "restart_after": "20s"}]), "for a leader")


def paused_leader(draw: Random) -> Case:
    return Case(scenario(draw, {}, [{"at": "1s", "pause": {"broker": "broker 1"}, "for": f"{draw.randint(2, 4)}s"}]), "at broker 1")


KINDS: list[Callable[[Random], Case]] = [
    *(distant, distant_and_overloaded, slow_follower, slow_follower_and_overloaded, slow_disk, lingering, throttled),
    *(refused, long_backoff, small_buffer, late_metadata, crashed_leader, paused_leader, late_partition_of_transaction),
]
# Requests do not show what a client library waits for before it sends them.
OF_THE_BUILT_IN_CLIENT = [small_buffer, late_metadata]


def mistakes(case: Case, verdict: Table, is_rerun: bool) -> list[str]:
    finding = next(iter(verdict.get("findings", [])), {"steps": []})
    begins = next((step for step in finding["steps"] if re.search(r"send to \S+ .*begins", step["text"])), None)
    ends = next((step for step in finding["steps"] if step["text"].startswith("that send ends, after")), None)
    if not begins or not ends:
        return ["no finding splits a send"]
    phases = re.findall(r"([\d.]+) (m?s) (.+?)(?:, | and |$)", ends["text"])
    times = [float(number) / (1000 if unit == "ms" else 1) for number, unit, _ in phases]
    took, bottleneck, remedy = ends["time_s"] - begins["time_s"], case.bottleneck or case.phase, finding.get("remedy") or ""
    checks = {
        f"the longest phase is not '{case.phase}'": phases[0][2] == case.phase and times[0] == max(times),
        f"the phases do not add up to {took:.3f} s": abs(sum(times) - took) <= 0.06 * took + 0.002,
        f"the earlier records do not wait '{case.bottleneck}'": case.bottleneck in begins["text"],
        "it blames a follower that is well": not re.search("when broker [13], which", begins["text"]),
        f"the remedy is '{remedy}'": any(key in remedy for key in case.remedies or ["_timeout"])
        or not (remedy or (case.remedies and is_rerun)),
    }
    checks |= {f"it says '{words}'": words not in begins["text"] or bottleneck in own for words, own in BLAMES.items()}
    return [f"{mistake}: {begins['text']} … {ends['text']}" for mistake, holds in checks.items() if not holds]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("seeds", type=seeds, help="A..B")
    parser.add_argument("--kafka", action="store_true", help="on Apache Kafka in simulated time")
    parser.add_argument("--java", action="store_true", help="with the Java client")
    args = parser.parse_args()
    flags = list(dict.fromkeys(ON_KAFKA * args.kafka + WITH_JAVA * args.java))
    wrong = checked = 0
    for seed in args.seeds:
        kind, file = KINDS[seed % len(KINDS)], args.work / f"{seed}.toml"
        if args.java and kind in OF_THE_BUILT_IN_CLIENT:
            continue
        case = kind(Random(seed))
        verdict = run(args.tribunal, case.scenario, file, flags)
        found = mistakes(case, verdict, is_rerun=not flags)
        if found and "batch_size" in case.remedies:
            # A remedy is printed only if its rerun meets the objective, which the round trips alone may miss.
            cured = replace(case.scenario, producer=case.scenario.producer | {"batch_size": 1_000_000})
            is_curable = run(args.tribunal, cured, file.with_suffix(".cured.toml"), flags)["verdict"] == "held"
            found = mistakes(case, verdict, is_rerun=is_curable and not flags)
        wrong, checked = wrong + bool(found), checked + 1
        for mistake in found:
            print(f"{file} ({kind.__name__}): {mistake}", flush=True)
    print(f"{checked - wrong} of {checked} findings name the phase of their cause")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
