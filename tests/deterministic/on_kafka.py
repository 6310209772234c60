#!/usr/bin/env python3
"""Tests of `--world kafka:VERSION --deterministic`. They need Linux on x86-64, Java and Maven."""

import argparse
import json
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from measured import Ran, memory_kib, run_command
from rotation import todays
from run import busy_processes

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
VIOLATED = 100
LEADER = 'broker = "leader:orders/0"'
FAULTS = {
    "power-loss": f'crash = {{ {LEADER}, power = "lost" }}, restart_after = "2s"',
    "shutdown": 'shutdown = { broker = "controller" }, restart_after = "2s"',
    "partition": 'partition = { isolate = "controller" }, heal_after = "4s"',
    "full-disk": f'full_disk = {{ {LEADER}, free = 0 }}, for = "2s"',
    "stalled-disk": 'stall_disk = { broker = "controller" }, for = "4s"',
    "failing-sync": f'disk = {{ {LEADER}, fail = "sync" }}',
    "clock": f'clock = {{ {LEADER}, offset = "20s" }}',
    "slow-processor": f'slow_cpu = {{ {LEADER} }}, for = "3s"',
    "half-open": 'reset = { between = ["leader:orders/0", "all"], half_open = true }',
    "delayed-thread": 'process = { of = "follower:orders/0", delayed_thread = "ReplicaFetcher" }, for = "3s"',
}
# The goals of the benchmark, against a run in real time.
MOST_CPU_RATIO = 1.3
LEAST_FAULT_RATIO = 3
MOST_MEMORY_MIB = 2048


def tribunal(args: argparse.Namespace, folder: str, *words: str | Path, prefix: tuple[str, ...] = (), watch=None) -> Ran:
    """Runs Tribunal in a folder below the working one."""
    work = args.work / folder
    work.mkdir(parents=True, exist_ok=True)
    ran = run_command([*prefix, args.tribunal, *words], work, log=work / "log", watch=watch)
    print(f"$ tribunal {' '.join(map(str, words))}\n{ran.text}", flush=True)
    return ran


def world(release: str) -> list[str]:
    return ["--world", f"kafka:{release}", "--deterministic"]


def repeats(args: argparse.Namespace) -> Iterator[str]:
    """The third run has another folder, another cache, one processor and heavy load."""
    for release, name in todays((release, name) for name in args.names or FAULTS for release in args.releases):
        file = args.work / f"{name}.toml"
        file.write_text(
            f'name = "{name}"\nduration = "7s"\ncluster = {{ defaults = "short", behaviour = "safe", fault_atlas = false }}\n'
            'topic = [{ name = "orders", partitions = 2, replication = 3, min_insync = 2 }]\n'
            'workload = [{ kind = "producer", topic = "orders", rate = "5/s" }]\n'
            f'fault = [{{ at = "1s", {FAULTS[name]} }}]\n'
        )
        words = ["run", file, *world(release), "--no-report"]
        first = tribunal(args, "first", *words, "--check-determinism")
        elsewhere = ("env", f"TRIBUNAL_CACHE={args.work}/another-cache", "taskset", "-c", str(max(os.sched_getaffinity(0))))
        with busy_processes(args.load):
            third = tribunal(args, "another/folder", *words, prefix=elsewhere)
        if first.code or third.code:
            yield f"{name} on {release} exits with {first.code} and {third.code}"
            continue
        for kept in ["trace.bin", "broker-files.txt", "broker-1.log", "broker-2.log", "broker-3.log"]:
            paths = (args.work / folder / "target/tribunal/latest" / kept for folder in ["first", "another/folder"])
            if len({path.read_bytes() for path in paths}) > 1:
                yield f"{name} on {release} has another {kept} in its third run"


def bugs(args: argparse.Namespace) -> Iterator[str]:
    """Each bug of the manual's tables fails on the oldest release, replays and shrinks, and passes on the newest."""
    heading: list[str] = []
    rows = []
    for line in (ROOT / "docs/found-bugs.md").read_text().splitlines():
        cells = [cell.strip(" `*") for cell in line.split("|")]
        heading = cells if cells[1:2] == ["Scenario"] else heading
        if "fail" in cells and (not args.names or cells[1] in args.names):
            rows.append((heading, cells))
    for heading, cells in todays(rows):
        name, violated, file = cells[1], cells[3], ROOT / f"scenarios/kafka-bugs/{cells[1]}.toml"
        affected = heading[cells.index("fail")]
        newest = [title for title in heading if title.startswith("kafka:")][-1]
        failed = tribunal(args, name, "run", file, "--world", affected, "--deterministic")
        if failed.code != VIOLATED or violated not in failed.text:
            yield f"{name} does not violate {violated} on {affected}"
        elif not args.verdicts_only:
            if "identical" not in tribunal(args, name, "replay", "target/tribunal/latest").text:
                yield f"{name} does not replay"
            if "SHRINK" not in tribunal(args, name, "shrink", "target/tribunal/latest", "--max-runs", "6").text:
                yield f"{name} does not shrink"
        fixed = tribunal(args, f"{name}-fixed", "run", file, "--world", newest, "--deterministic")
        if fixed.code or "was not injected" in fixed.text:
            yield f"{name} does not pass on a fixed release with its faults"


def hunted(args: argparse.Namespace) -> Iterator[str]:
    """Each file in the tables beside the scenarios violates its property on its release, and passes on a fixed one that its row names."""
    folder = ROOT / "scenarios/kafka-bugs"
    rows = re.findall(r"\]\(([^)]+\.toml)\) \| ([\d.]+) \| `([a-z-]+)`(?: \| ([\d.]+) \|)?", (folder / "README.md").read_text())
    for file, release, violated, fixed in todays(rows):
        if not args.names or Path(file).stem in args.names:
            if fixed and tribunal(args, f"{Path(file).stem}-fixed", "run", folder / file, *world(fixed), "--no-report").code:
                yield f"{file} does not pass on {fixed}"
            ran = tribunal(args, Path(file).stem, "run", folder / file, *world(release), "--no-report")
            if ran.code != VIOLATED or violated not in ran.text:
                yield f"{file} does not violate {violated} on {release}"


def regressions(args: argparse.Namespace) -> Iterator[str]:
    """These plans raised false alarms on Kafka 4.4.0. A `shows` line has a pattern that proves that the run has met its subject."""
    for file in todays(sorted((HERE / "regressions").glob("*.toml"))):
        ran = tribunal(args, file.stem, "run", file, *world("4.4.0"), "--no-report")
        if ran.code:
            yield f"{file.name} does not pass"
        for pattern in re.findall(r"^# shows: (.*)", file.read_text(), re.MULTILINE):
            if not re.search(pattern, ran.text):
                yield f"{file.name} does not show: {pattern}"


def checkpoints(args: argparse.Namespace) -> Iterator[str]:
    """A plan shrinks to the same plan with and without them."""
    file, plans, seconds = ROOT / "scenarios/kafka-bugs/removed-voter-stops-leader.toml", set(), []
    for folder, prefix in [("with", ()), ("without", ("env", "TRIBUNAL_NO_IMAGES=1"))]:
        ran = tribunal(args, folder, "shrink", file, "--seed", "0", *world("4.4.0"), "--max-runs", "10", prefix=prefix)
        plans.add("".join(saved.read_text() for saved in (args.work / folder).glob("scenarios/regressions/*.toml")))
        seconds.append(round(ran.cpu_s))
        if "SHRINK" not in ran.text or ("checkpoints replaced" in ran.text) != (folder == "with"):
            yield f"the plan does not shrink {folder} checkpoints"
    print(f"CPU seconds with and without checkpoints: {seconds}")
    if len(plans) > 1:
        yield "the shrunk plans differ"


def share_consumer(args: argparse.Namespace) -> Iterator[str]:
    """A user's share consumer loses jobs in a crash only if it accepts them before it does them."""
    cache = Path(os.environ.get("TRIBUNAL_CACHE") or Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "tribunal"))
    for accepts, code, text in [("early", VIOLATED, "; acknowledged to the share group"), ("late", 0, "PASS")]:
        command = ["java", "-cp", f"{cache}/kafka-4.4.0/libs/*", str(HERE / "ShareWorker.java"), accepts]
        file = args.work / f"{accepts}.toml"
        file.write_text(
            'name = "jobs"\ncluster = { defaults = "short", fault_atlas = true, brokers = 1 }\ntopic = [{ name = "jobs" }, { name = "done" }]\n'
            f'app = [{{ name = "worker", command = {json.dumps(command)} }}]\n'
            'workload = [{ kind = "producer", topic = "jobs", serializer = "json", rate = "5/s", for = "8s" }]\n'
            'delivery = [{ from = "jobs", to = "done", guarantee = "at-least-once", match = "json:id", within = "40s" }]\n'
            'fault = [{ at = "9s", crash = { broker = "app:worker" }, restart_after = "1s" }]\n'
        )
        ran = tribunal(args, accepts, "run", file, *world("4.4.0"), "--seed", "0", "--no-report")
        if ran.code != code or text not in ran.text:
            yield f"a consumer that accepts {accepts} exits with {ran.code}, or lacks `{text}`"


def power(args: argparse.Namespace) -> Iterator[str]:
    """A broker recovers from power losses at 20 events. Without syncs it recovers too, and lacks acknowledged records."""
    unsynced = args.work / "unsynced.toml"
    unsynced.write_text((HERE / "power-loss.toml").read_text().replace('flush = "every-write", ', ""))
    for release in args.releases:
        for seed in todays(range(20)):
            if tribunal(args, "power", "run", HERE / "power-loss.toml", *world(release), "--seed", str(seed)).code:
                yield f"{release} does not recover from the power loss of seed {seed}"
        ran = tribunal(args, "unsynced", "run", unsynced, *world(release))
        if "lost-write" not in ran.text or "no-progress" in ran.text:
            yield f"{release} does not lose just its unsynced records"


def benchmark(args: argparse.Namespace) -> Iterator[str]:
    """Compares a run and a hunt with those in real time. The first run in each world fills the cache."""
    worlds = [world(args.releases[0])[:2], world(args.releases[0])]
    run = ["run", "leader-crash-keeps-acknowledged-records", "--no-report"]
    for flags in worlds:
        tribunal(args, "benchmark", "run", "latest-is-before-an-open-transaction", *flags)
    real, kib = tribunal(args, "benchmark", *run, *worlds[0]), []
    simulated = tribunal(args, "benchmark", *run, *worlds[1], watch=lambda pid: kib.append(sum(dict(memory_kib(pid, "VmRSS")).values())))
    memory_mib = max(kib) >> 10
    rates = []
    for flags in worlds:
        ran = tribunal(args, "benchmark", "hunt", *flags, "--seeds", "0..4", "--no-shrink", "--no-report", "-j", "2")
        record = json.loads((args.work / "benchmark" / ran.text.split("record: ")[-1].split()[0]).read_text())
        rates.append(sum(one["faults"] for one in record["runs"].values()) * 3600 / ran.wall_s)
    print(f"CPU seconds of a run: {real.cpu_s:.0f} in real time, {simulated.cpu_s:.0f} simulated, in {memory_mib} MiB")
    print(f"faults per hour of a hunt: {rates[0]:.0f} in real time, {rates[1]:.0f} simulated")
    if real.code or simulated.code or simulated.cpu_s > MOST_CPU_RATIO * real.cpu_s or memory_mib > MOST_MEMORY_MIB:
        yield "a run fails, or needs too much processor time or memory"
    if not 0 < LEAST_FAULT_RATIO * rates[0] <= rates[1]:
        yield "a hunt gets through too few faults"


def main() -> int:
    parts = {part.__name__: part for part in [repeats, bugs, hunted, regressions, checkpoints, share_consumer, power, benchmark]}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=lambda path: Path(path).resolve())
    parser.add_argument("work", type=lambda path: Path(path).resolve())
    parser.add_argument("part", choices=parts)
    parser.add_argument("names", nargs="*", help="the faults of `repeats` or the scenarios of `bugs` and `hunted`; by default all")
    parser.add_argument("--releases", nargs="+", default=["4.1.1"])
    parser.add_argument("--load", type=int, default=2 * len(os.sched_getaffinity(0)), help="busy processes beside a third run")
    parser.add_argument("--verdicts-only", action="store_true", help="`bugs` neither replays nor shrinks")
    args = parser.parse_args()
    args.work /= args.part
    shutil.rmtree(args.work, ignore_errors=True)
    args.work.mkdir(parents=True)
    wrong = list(parts[args.part](args))
    print("\n".join(f"FAILED: {why}" for why in wrong) or f"{args.part}: passed")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
