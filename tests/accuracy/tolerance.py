#!/usr/bin/env python3
"""Measures `tribunal check` for eight usual configurations, and requires that each counterexample shows as a scenario.

Usage: tolerance.py TRIBUNAL WORK [--world kafka:VERSION] [NAME...]. With a world, the scenarios also run there in simulated time.
model/checker/tests/checker/tolerance.rs has the expected answers.
"""

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

MOST_CPU_SECONDS = 120
MOST_MIB = 4096
# The keys of the topic, and those of its producer.
CONFIGURATIONS: dict[str, tuple[str, str]] = {
    "one-replica": ("replication = 1", "acks = 'all'"),
    "two-of-two": ("replication = 2, min_insync = 2", "acks = 'all'"),
    "one-of-three": ("replication = 3", "acks = 'all'"),
    "two-of-three": ("replication = 3, min_insync = 2", "acks = 'all'"),
    "unclean": ("replication = 3, unclean_election = true", "acks = 'all'"),
    "flushed": ("replication = 3, min_insync = 2, flush = 'every-write'", "acks = 'all'"),
    "acks-1": ("replication = 3, min_insync = 2", "acks = 1"),
    "not-idempotent": ("replication = 3, min_insync = 2", "idempotent = false, max_in_flight = 1"),
}


def check(tribunal: Path, work: Path, name: str, world: str | None) -> bool:
    """Prints the answers for a configuration. Returns whether all is as it should be."""
    topic, producer = CONFIGURATIONS[name]
    file = work / f"{name}.toml"
    file.write_text(f"name = '{name}'\ntopic = [{{ name = 'orders', {topic} }}]\n"
                    f"workload = [{{ kind = 'producer', topic = 'orders', {producer} }}]\n")
    command = [str(tribunal), "check", str(file), "--out", str(work), "--message-format", "json"]
    command += ["--world", world, "--deterministic"] if world else []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        assert child.stdout is not None
        records = [json.loads(line) for line in child.stdout]
        usage = os.wait4(child.pid, 0)[2]
    (answer,) = (record for record in records if record["type"] == "tolerance")
    seconds, mib = usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024
    faults = ", ".join(f"{harm['harm']} {harm['faults'] or 'never'}" for harm in answer["harms"])
    print(f"{name}: {faults}; {answer['distinct_states']} states, {seconds:.1f} CPU s, {mib} MiB", flush=True)
    wrong = [f"{harm['harm']} was cut short" for harm in answer["harms"] if harm["cut_short"]]
    wrong += [f"{harm['harm']} did not show on {run['world']}" for harm in answer["harms"] for run in harm["runs"] if not run["showed"]]
    if not world and (seconds > MOST_CPU_SECONDS or mib > MOST_MIB):
        wrong.append(f"the limits are {MOST_CPU_SECONDS} CPU s and {MOST_MIB} MiB")
    for line in wrong:
        print(f"  {line}", flush=True)
    return not wrong


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("names", nargs="*", default=list(CONFIGURATIONS))
    parser.add_argument("--world")
    args = parser.parse_intermixed_args()
    args.work.mkdir(parents=True, exist_ok=True)
    results = [check(args.tribunal, args.work, name, args.world) for name in todays(args.names)]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
