#!/usr/bin/env python3
"""Compares the CPU time and memory of `--deterministic` between two release builds, the first of which is 29bac800's.

It needs Java, Maven, and `tests/interop/install.sh python_clients kafkajs_client`. Both builds run at once on one core, so that changes
in the machine's speed affect both.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from examples import ENVIRONMENT
from measured import Ran, run_command

HERE = Path(__file__).resolve().parent
SERVICE = """name = "service"
topic = [{{ name = "orders", partitions = 3, replication = 3 }}, {{ name = "copies", replication = 3 }}]
app = [{{ name = "service", command = {command}, env = {{ GUARANTEE = "at-least-once" }} }}]
workload = [{{ kind = "producer", topic = "orders", serializer = "json", rate = "40/s", for = "500ms" }}]
delivery = [{{ from = "orders", to = "copies", guarantee = "at-least-once", match = "json:id", within = "60s" }}]
"""
RUN, HUNT = "run --no-report", "hunt --single-faults --budget 2h --scenario"
# Each work has its command, and one that fills the cache first.
WORK = {
    "python-runs": (f"{RUN} python.toml --seeds 0..20", ""),
    "kafkajs-runs": (f"{RUN} kafkajs.toml --seeds 0..10", ""),
    "spring-run": (f"{RUN} shipping.toml --seed 0", ""),
    "kafka-runs": (f"{RUN} low-load.toml --world kafka:4.1.1 --seeds 0..3", f"{RUN} low-load.toml --world kafka:4.1.1 --seed 0"),
    "kafkajs-faults": (f"{HUNT} kafkajs.toml", ""),
    "spring-faults": (f"{HUNT} shipping.toml", ""),
}


def measure(binary: Path, words: list[str], folder: Path) -> Ran:
    command = ["taskset", "-c", str(min(os.sched_getaffinity(0))), str(binary), *words, "--deterministic", "-j", "1"]
    log = folder.with_suffix(".log")
    if (ran := run_command(command, folder, ENVIRONMENT, log)).code:
        sys.exit(f"error: {' '.join(command)} has failed; see {log}")
    return ran


def prepare(folder: Path) -> None:
    shutil.copytree(HERE / "spring", folder, dirs_exist_ok=True)
    shutil.copy(HERE / "low-load.toml", folder)
    for name, program, file in [("python", "python3", "relay.py"), ("kafkajs", "node", "relay.js")]:
        (folder / f"{name}.toml").write_text(SERVICE.format(command=json.dumps([program, str(HERE / "hunts" / file)])))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, about in [("old", "the binary of 29bac800"), ("new", "the binary to compare with it"), ("folder", "a folder for the runs")]:
        parser.add_argument(name, type=lambda path: Path(path).resolve(), help=about)
    parser.add_argument("--only", nargs="+", choices=WORK, default=list(WORK))
    args = parser.parse_args()
    if not (HERE / "spring/target/shipping.jar").exists():
        subprocess.run(["mvn", "--quiet", "package"], cwd=HERE / "spring", check=True)
    binaries, folders = [args.old, args.new], [args.folder / "old", args.folder / "new"]
    for folder in folders:
        prepare(folder)
    print("| Work | CPU seconds | Times as fast | Largest process, MiB | Faults |\n|---|---|---|---|---|")
    for name in args.only:
        words, first = (line.split() for line in WORK[name])
        for binary, folder in zip(binaries if first else [], folders, strict=False):
            measure(binary, first, folder)
        # The older build has no other faults.
        commands = [words, words + ["--requests-only"] * (words[0] == "hunt")]
        with ThreadPoolExecutor() as pool:
            old, new = pool.map(measure, binaries, commands, folders)
        faults = ", ".join(re.findall(r"(\d+) of \d+ single faults injected", old.text + new.text))
        print(f"| {name} | {old.cpu_s:.1f}, {new.cpu_s:.1f} | {old.cpu_s / new.cpu_s:.2f} | {old.largest_mib}, {new.largest_mib} | {faults} |",
              flush=True)


if __name__ == "__main__":
    main()
