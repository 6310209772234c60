"""Compares simulated drills with drills on Apache Kafka: drill.py TRIBUNAL OUT [CLUSTER...].

It runs the failure that decides each cluster's answer in drill-answers.json.
It fails if the two disagree on whether a failure loses records, stops writes or stops consumers.
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

TRIBUNAL, OUT, *CLUSTERS = sys.argv[1:]
ANSWERS = json.loads(Path(__file__).with_name("drill-answers.json").read_text())


def drill(cluster: str, world: str, *flags: str) -> dict[str, Any]:
    """The figures of each row, or None if the world cannot run it. A search that finds no loss has no row."""
    file, out = Path(__file__).with_name("clusters") / f"{cluster}.toml", Path(OUT, cluster, world.replace(":", "-"))
    only = ["--only", ANSWERS[cluster]["failure"]]
    command = [TRIBUNAL, "drill", str(file), "--world", world, "--no-remedies", "--out", str(out), "--message-format", "json"]
    done = subprocess.run([*command, *only, *flags], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode in (0, 100), done.stdout
    (out / "drill.jsonl").write_text(done.stdout)
    return {row["failure"]: row.get("figures") for row in map(json.loads, done.stdout.splitlines()) if row["type"] == "drill-row"}


def answer(figures: dict[str, Any]) -> tuple[bool, ...]:
    return (figures["lost"]["worst"] > 0, figures["writes_stop"], figures["consumers_stop"]) if figures else ()


def text(figures: dict[str, Any]) -> str:
    if not figures:
        return "no loss found"
    writes, reads = ("stop" if figures[stop] else f"wait {figures[wait]['median']:.1f} s"
                     for stop, wait in [("writes_stop", "write_outage_s"), ("consumers_stop", "consumer_stall_s")])
    return f"lost {figures['lost']['worst']}, duplicated {figures['duplicated']['worst']}, writes {writes}, consumers {reads}"


different = []
for name in CLUSTERS or todays(ANSWERS):
    simulated, real = drill(name, "sim"), drill(name, "kafka:4.1.1", "--deterministic")
    for failure in simulated | real:
        ours, kafkas = simulated.get(failure, {}), real.get(failure, {})
        if kafkas is not None:
            print(f"| {name} | {failure} | {text(kafkas)} | {text(ours)} |", flush=True)
            if answer(kafkas) != answer(ours):
                different.append(f"{name}: {failure}")
sys.exit("\n".join(different) or None)
