#!/usr/bin/env python3
"""Compares the CPU time of services with `--deterministic` between two release builds, the first of which is fef26c1a's.

It needs Go, Java, Maven, curl, and `tests/interop/install.sh python_clients postgresql`. Both builds run at once on one core, so that
changes in the machine's speed affect both.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from examples import ENVIRONMENT
from measured import cpu_seconds, run_command

HERE = Path(__file__).resolve().parent
IDLE = f"""name = "idle"
cluster = {{ defaults = "short", fault_atlas = true }}
topic = [{{ name = "orders", partitions = 3, replication = 3 }}, {{ name = "copies", replication = 3 }}]
app = [{{ name = "relay", command = ["python3", "{HERE}/hunts/relay.py"] }}]
workload = [{{ kind = "producer", topic = "orders", serializer = "json", rate = "10/s", for = "1s" }}]
delivery = [{{ from = "orders", to = "copies", match = "json:id" }}]
fault = [{{ episode = 1, after = "600s", input = {{ records = 1 }} }}]
"""
RESTARTS = 3


@dataclass
class Build:
    binary: Path
    folder: Path
    # Whether one process runs several trials of a hunt.
    has_workers: bool

    def serve(self, *flags: str) -> list[str]:
        core = str(min(os.sched_getaffinity(0)))
        return ["taskset", "-c", core, str(self.binary), "serve", "--deterministic", "--scenario", "run/s.toml", *flags]

    def run(self, scenario: str, *flags: str) -> float:
        """Returns the CPU seconds of one run."""
        (self.folder / "run/s.toml").write_text(scenario)
        ran = run_command(self.serve(*flags), self.folder, ENVIRONMENT)
        assert ran.code == 0, ran.text
        return float(ran.cpu_s)

    def trials(self, scenarios: list[str]) -> list[float]:
        """Runs scenarios as a hunt runs its trials, the first of which has no faults. Returns the CPU seconds of each."""
        observed, images = self.folder / "run/observed.json", self.folder / "run/images"
        shutil.rmtree(images, ignore_errors=True)
        images.mkdir()
        # The old build takes flags in place of an order.
        flags = ["--observed", str(observed), "--images", str(images), "--early-starts"]
        order = {"result": str(observed), "images": str(images), "has_early_starts": True, "shares_start": True}
        seconds: list[float] = []
        worker = None
        for scenario in scenarios:
            observed.unlink(missing_ok=True)
            if not self.has_workers:
                seconds.append(self.run(scenario, *flags))
            else:
                (self.folder / "run/s.toml").write_text(scenario)
                if not worker:
                    command = self.serve("--orders", "-")
                    worker = subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
                print(json.dumps(order), file=worker.stdin, flush=True)
                while not observed.exists() and worker.poll() is None:
                    time.sleep(0.05)
                seconds.append(cpu_seconds(worker.pid) - sum(seconds))
            result = json.loads(observed.read_text())
            assert result["ending"] == "Passed" and not result["violations"], (result["ending"], result["violations"])
        if worker:
            worker.communicate()
        return seconds


def faults_at_calls(seed: int, apps: list[str], count: int, trigger: str, seconds: int) -> str:
    """Resets and delays at random sends to the database."""
    draw, tables = random.Random(seed), ""
    for _ in range(count):
        event, applied = draw.choice(["delay", "reset"]), draw.choice(["true", "false"])
        tables += f'\n[[fault]]\n{trigger.format(ms=draw.randrange(1000 * seconds))}\n'
        tables += f'place = {{ of = "app:{draw.choice(apps)}", to = "db", nth = {draw.randint(1, 3)}, event = "{event}", applied = {applied} }}\n'
        tables += f'for = "{draw.randint(200, 1500)}ms"\n' * (event == "delay")
    return tables


def spring_trial(more: str) -> str:
    return f'{(HERE / "spring/shipping.toml").read_text()}\n[[fault]]\nepisode = 1\ninput = {{ records = 20, batch = 1, every = "300ms" }}\n{more}'


def python_idle(build: Build) -> float:
    return build.run(IDLE, "--no-report")


def go_dense_trial(build: Build) -> float:
    faults = faults_at_calls(0, ["book", "announce", "confirm"], 60, 'at = "{ms}ms"', 12)
    healthy = (HERE / "go/booking.toml").read_text().replace('for = "2s"', 'for = "12s"').replace('guarantee', 'within = "60s", guarantee')
    return sum(build.trials([healthy, *[healthy + faults] * 3])[1:]) / 3


def spring_ten_trials(build: Build) -> float:
    trials = [spring_trial(faults_at_calls(seed, ["shipping"], 6, 'episode = 1\nafter = "{ms}ms"', 4)) for seed in range(10)]
    return sum(build.trials([spring_trial(""), *trials])[1:])


def spring_restart(build: Build) -> float:
    """What kills add to a trial, once earlier trials have made the images of the restarts and dropped those that do not fit."""
    kill = '[[fault]]\nepisode = {}\ncrash = {{ broker = "app:shipping" }}\nrestart_after = "1s"\n'
    with_kills = spring_trial("".join(kill.format(2 + number) for number in range(RESTARTS)))
    *_, without, with_them = build.trials([spring_trial(""), with_kills, with_kills, spring_trial(""), with_kills])
    return (with_them - without) / RESTARTS


def main() -> None:
    work: dict[str, Callable[[Build], float]] = {one.__name__: one for one in [python_idle, go_dense_trial, spring_ten_trials, spring_restart]}
    parser = argparse.ArgumentParser(description=__doc__)
    for name, about in [("old", "the binary of fef26c1a"), ("new", "the binary to compare with it"), ("folder", "a folder for the runs")]:
        parser.add_argument(name, type=lambda path: Path(path).resolve(), help=about)
    parser.add_argument("--only", nargs="+", choices=work, default=list(work))
    args = parser.parse_args()
    if not (HERE / "spring/target/shipping.jar").exists():
        subprocess.run(["mvn", "--quiet", "package"], cwd=HERE / "spring", check=True)
    builds = [Build(args.old, args.folder / "old", False), Build(args.new, args.folder / "new", True)]
    for build in builds:
        shutil.copytree(HERE / "spring", build.folder, dirs_exist_ok=True)
        shutil.copy(HERE / "go/booking.sql", build.folder)
        (build.folder / "run").mkdir(exist_ok=True)
        subprocess.run(["go", "build", "-buildvcs=false", "-o", build.folder / "booking"], cwd=HERE / "go", check=True)
        # This fills the cache with an empty database.
        build.run((HERE / "go/booking.toml").read_text(), "--no-report")
    print("| Work | CPU seconds | Times as fast |\n|---|---|---|")
    for name in args.only:
        with ThreadPoolExecutor() as pool:
            old, new = pool.map(work[name], builds)
        print(f"| {name} | {old:.1f}, {new:.1f} | {old / new:.2f} |", flush=True)


if __name__ == "__main__":
    main()
