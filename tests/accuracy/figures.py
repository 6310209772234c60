#!/usr/bin/env python3
"""Compares the figures of Tribunal's brokers and client with those of Apache Kafka and the Java client, all in simulated time.

Each seed gives a scenario; the kinds take turns. It exits with 1 if a figure differs by more than its tolerance, unless the run
has the note of a listed difference. Finished runs on Kafka in the work folder are reused.
"""

import argparse
import json
import sys
from collections.abc import Callable
from pathlib import Path
from random import Random

from runs import ON_KAFKA, WITH_JAVA, Scenario, Table, run, seeds

LOSSES = ["lost-write", "unseen", "inconsistent-offsets"]
# Linux writes a file back in the first round after it has been dirty for 30 s. The rounds of the two worlds begin at other times.
WRITE_BACK_S = 35
# The notes of docs/reference/kafka-compatibility.md, with the figures that they explain.
LISTED = {
    "Kafka would not have recognised the duplicate": {"duplicated", "verdict"},
    "notices late that request.timeout.ms has passed": {"write_outage", "availability", "send_p50_s", "send_p99_s"},
}


def stop(broker: int, at: int, seconds: int, how: str = "shutdown") -> Table:
    return {"at": f"{at}s", how: {"broker": f"broker {broker}"}, "restart_after": f"{seconds}s"}


def small_buffer(draw: Random, rate: int) -> Table:
    """A producer whose buffer holds a few seconds of records. Some sizes leave much of a batch empty."""
    size = draw.choice([2000, 9000, 20000])
    settings = {"buffer.memory": max(65536, size * rate * draw.randint(1, 6)), "max.block.ms": draw.choice([1500, 500, 3000, 60000])}
    return {"rate": f"{rate}/s", "value_size": size, "settings": settings}


def power_loss(draw: Random) -> Scenario:
    at, brokers = draw.randint(60, 240), draw.choice([1, 1, 2])
    faults = [{"at": f"{at}s", "crash": {"broker": f"broker {n + 1}", "power": "lost"}, "restart_after": "5s"} for n in range(brokers)]
    producer = {"rate": f"{draw.choice([1, 2])}/s", "for": f"{at - draw.choice([0, 0, 45])}s"}
    return Scenario(at + 10, brokers, producer, faults, draw.choice([1, 2]), expect={"allow": LOSSES})


def full_buffer(draw: Random) -> Scenario:
    """A broker can be reached, but the topic takes no writes."""
    seconds = draw.randint(12, 25)
    return Scenario(seconds + 10, 2, small_buffer(draw, 5), [stop(2, 3, seconds)], draw.choice([1, 3]), {"min_insync": 2})


def offline_partition(draw: Random) -> Scenario:
    """The records of one partition fill the buffer, and hold up those of the other."""
    seconds = draw.randint(25, 40)
    cluster = {"assignment": {"t": [[1], [2]]}}
    producer = small_buffer(draw, 4) | {"request_timeout": "1s", "partitioner": "key", "keys": 8}
    return Scenario(seconds + 10, 2, producer, [stop(2, 3, seconds)], 2, {"replication": 1}, cluster)


def no_broker(draw: Random) -> Scenario:
    seconds = draw.choice([20, 70, 140])
    producer = small_buffer(draw, 2) if draw.random() < 0.5 else {"rate": "2/s"}
    reader = [{"kind": "consumer", "topic": "t"}] * draw.randint(0, 1)
    return Scenario(seconds + 15, 1, producer, [stop(1, 4, seconds, draw.choice(["shutdown", "crash"]))], others=reader)


def delivery_timeout(draw: Random) -> Scenario:
    """An outage that is a little shorter or longer than `delivery.timeout.ms`."""
    timeout = draw.choice([20, 40])
    seconds = int(timeout * draw.choice([0.8, 1.3, 1.8]))
    producer = {"rate": "4/s", "request_timeout": "5s", "delivery_timeout": f"{timeout}s", "value_size": draw.choice([100, 9000])}
    return Scenario(seconds + 12, 2, producer, [stop(2, 3, seconds)], draw.choice([1, 2]), {"min_insync": 2})


def distant_producer(draw: Random) -> Scenario:
    """It offers up to three times what its round trips carry."""
    latency, in_flight, size = draw.choice([250, 500]), draw.choice([1, 2, 5]), draw.choice([6000, 9000])
    rate = int(in_flight * 1000 / (2 * latency) * (16000 // size) * draw.uniform(1.5, 3))
    producer = (small_buffer(draw, rate) if draw.random() < 0.5 else {}) | {"rate": f"{rate}/s", "value_size": size}
    slow = {"at": "2s", "slow_link": {"between": ["producers", "all"], "latency": f"{latency}ms"}, "for": "12s"}
    return Scenario(15, 1, producer | {"max_in_flight": in_flight}, [slow])


def slow_replica(draw: Random) -> Scenario:
    slow = {"at": "2s", "slow_link": {"between": ["broker 1", "broker 2"], "latency": f"{draw.choice([50, 150, 400])}ms"}, "for": "10s"}
    producer = {"rate": f"{draw.choice([5, 20])}/s", "value_size": draw.choice([100, 9000]), "acks": draw.choice(["all", "all", 1])}
    return Scenario(14, 2, producer | {"linger": draw.choice(["0s", "5ms", "100ms"])}, [slow])


def slow_disk(draw: Random) -> Scenario:
    slow = {"at": "2s", "slow_disk": {"broker": "broker 1", "factor": draw.choice([30, 100])}, "for": "10s"}
    producer = {"rate": f"{draw.choice([5, 20])}/s", "value_size": draw.choice([100, 9000])}
    return Scenario(14, draw.choice([1, 2]), producer, [slow], topic={"flush": "every-write"}, cluster={"sync_latency": "3ms"})


def silent_leader(draw: Random) -> Scenario:
    seconds = draw.choice([6, 20, 45])
    fault: Table = draw.choice(
        [
            {"pause": {"broker": "broker 1"}, "for": f"{seconds}s"},
            {"partition": {"isolate": "broker 1"}, "heal_after": f"{seconds}s"},
            {"crash": {"broker": "broker 1"}, "restart_after": f"{seconds}s"},
        ]
    )
    producer = small_buffer(draw, 4) if draw.random() < 0.5 else {"rate": "4/s"}
    return Scenario(seconds + 10, 2, producer | {"request_timeout": draw.choice(["5s", "30s"])}, [{"at": "3s"} | fault])


def slow_consumers(draw: Random) -> Scenario:
    group = {"kind": "group", "group": "g", "topics": ["t"], "members": draw.choice([1, 2]), "max_poll_records": draw.choice([5, 50])}
    group |= {"processing": f"{draw.choice([150, 300])}ms", "commit": draw.choice(["after", "auto"])}
    return Scenario(draw.choice([20, 40]), 1, {"rate": "15/s", "start": "5s"}, partitions=2, others=[group])


KINDS: list[Callable[[Random], Scenario]] = [
    *(power_loss, full_buffer, no_broker, delivery_timeout, distant_producer),
    *(slow_replica, slow_disk, silent_leader, slow_consumers, offline_partition),
]


def figures(verdict: Table) -> dict[str, float]:
    given = verdict["figures"]
    waits = {name: (given[name] or {}).get("length_s", 0) for name in ["write_outage", "consumer_stall"]}
    others = ["acknowledged", "failed", "lost", "duplicated", "peak_lag", "availability", "send_p50_s", "send_p99_s"]
    return {"verdict": verdict["verdict"] == "held"} | waits | {name: given.get(name) or 0 for name in others}


def notes(verdict: Table) -> list[str]:
    return [*verdict.get("notes", []), *verdict.get("cautions", [])]


def tolerance(name: str, scenario: Scenario, greater: float) -> float:
    """A stop or a start takes the two kinds of broker up to 3 s more or less, and each second has its records."""
    rate = int(scenario.producer["rate"].removesuffix("/s"))
    seconds = 3 if any("for" not in fault or "pause" in fault for fault in scenario.faults) else 0.5
    return {
        "verdict": 0,
        "duplicated": 0,
        "lost": WRITE_BACK_S * rate if greater else 0,
        "acknowledged": max(seconds * rate, 0.1 * greater),
        "failed": max(seconds * rate, 0.2 * greater),
        # After an outage the lag depends on whether the producer or the consumer reconnects first.
        "peak_lag": greater if scenario.faults else max(rate, 0.2 * greater),
        "availability": 0.05 + 2 * seconds / scenario.seconds,
    }.get(name, max(seconds, 0.2 * greater))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("seeds", type=seeds, nargs="+", help="A..B")
    parser.add_argument("--reference", type=Path, help="another build of Tribunal that runs Kafka")
    args = parser.parse_args()
    differing = 0
    for seed in (seed for some in args.seeds for seed in some):
        kind = KINDS[seed % len(KINDS)]
        scenario, file = kind(Random(seed)), args.work / f"{seed}.toml"
        kept = file.with_suffix(".json")
        if not kept.exists() or file.read_text() != scenario.text():
            kept.unlink(missing_ok=True)
            kept.write_text(json.dumps(run(args.reference or args.tribunal, scenario, file, ON_KAFKA + WITH_JAVA[:2])))
        verdict = run(args.tribunal, scenario, file, [])
        ours, theirs = figures(verdict), figures(json.loads(kept.read_text()))
        listed = {name for words, names in LISTED.items() if any(words in note for note in notes(verdict)) for name in names}
        far = [name for name in ours if abs(ours[name] - theirs[name]) > tolerance(name, scenario, max(ours[name], theirs[name]))]
        shown = [f"{name} {ours[name]:.4g}/{theirs[name]:.4g}" for name in ours if ours[name] or theirs[name]]
        far = [name for name in far if name not in listed]
        differing += bool(far)
        print(f"{seed} {kind.__name__}: {', '.join(shown)}" + f"\n    {file} DIFFERS in {', '.join(far)}" * bool(far), flush=True)
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
