#!/usr/bin/env python3
"""Measures the CPU time of builds, tests, runs and shrinking at HEAD, as ratios to an earlier commit.

Both commits run the earlier one's scenarios and plans. It needs Linux, kcat, valgrind, several hours on two cores, and about 20 GB.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from measured import run_command

ROOT = Path(__file__).resolve().parents[2]
VIOLATED = 100
QUIET = ["--no-report", "--message-format", "json"]
DEBUG_BUILD = ["cargo", "build", "--locked"]


def timed(folder: Path, *command: str | Path, codes: tuple[int, ...] = (0,)) -> tuple[float, str]:
    """The CPU seconds of a command with its children, and its output."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("CARGO_PROFILE", "CARGO_TARGET_DIR"))}
    log = folder.with_suffix(".log")
    if (ran := run_command(command, folder, env, log)).code not in codes:
        sys.exit(f"error: {' '.join(map(str, command[:6]))} exited with {ran.code}; see {log}, then continue with --resume")
    return ran.cpu_s, ran.text


@dataclass
class Side:
    """A checkout of one commit."""

    folder: Path

    @property
    def binary(self) -> Path:
        return self.folder / "target/release/tribunal"

    def kept(self, name: str, measure: Callable[[], float]) -> float:
        """A figure that --resume does not measure again."""
        file = self.folder.with_suffix(f".{name}")
        if not file.exists():
            file.write_text(f"{measure():.1f}")
        print(f"{self.folder.name}: {name}: {file.read_text()} s", file=sys.stderr, flush=True)
        return float(file.read_text())

    def cold(self, *command: str) -> float:
        shutil.rmtree(self.folder / "target", ignore_errors=True)
        return timed(self.folder, *command)[0]

    def edit(self) -> float:
        timed(self.folder, *DEBUG_BUILD)
        file = self.folder / "broker/replica/src/isr.rs"
        text = file.read_text()
        edited = re.sub(r"fn maybe_expand\b[^{]*\{", r"\g<0> std::hint::black_box(1);", text)
        if edited == text:
            sys.exit(f"error: {file} has no maybe_expand; name another function in {__file__}")
        file.write_text(edited)
        try:
            run = ["target/debug/tribunal", "run", "leader-crash-keeps-acknowledged-records", "--seed", "0"]
            return timed(self.folder, *DEBUG_BUILD)[0] + timed(self.folder, *run)[0]
        finally:
            file.write_text(text)

    def builds(self, commit: str) -> dict[str, float]:
        if not self.folder.exists():
            subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, self.folder], check=True)
            timed(self.folder, "git", "checkout", commit)
        timed(self.folder, "cargo", "fetch", "--locked")
        first, second = (line.split() for line in re.findall(r"^cargo [^#\n]*", (self.folder / "README.md").read_text(), re.MULTILINE))
        figures = {
            ".ci/run, cold": self.kept("ci", lambda: self.cold("bash", ".ci/run")),
            "README's first command, cold": (demo := self.kept("first", lambda: self.cold(*first))),
            "both README commands": demo + self.kept("second", lambda: timed(self.folder, *second)[0]),
            "edit, debug build and run": self.kept("edit", self.edit),
        }
        timed(self.folder, "cargo", "build", "--release", "--locked")
        shutil.rmtree(self.folder / "target/debug", ignore_errors=True)
        return figures


def together(folder: Path, binaries: list[Path], *arguments: str | Path) -> list[tuple[float, str]]:
    """Runs the binaries at once on one core, so that changes in the machine's speed affect all of them."""
    core = str(min(os.sched_getaffinity(0)))

    def one(index: int) -> tuple[float, str]:
        own = folder.with_name(f"runs-{index}")
        own.mkdir(exist_ok=True)
        return timed(own, "taskset", "-c", core, binaries[index], *arguments, codes=(0, VIOLATED))

    with ThreadPoolExecutor(len(binaries)) as pool:
        return list(pool.map(one, range(len(binaries))))


def show(name: str, before: float, after: float) -> None:
    print(f"| {name} | {before:.1f} | {after:.1f} | {after / before:.2f} |", flush=True)


def compare_runs(old: Side, builds: dict[str, Path]) -> None:
    catalog = sorted(old.folder.glob("scenarios/catalog/*.toml"))
    for name, files, seeds in [("standard scenario", [old.folder / "scenarios/bench/standard.toml"], 100), ("catalog", catalog, 3)]:
        run = ["--seeds", f"2..{2 + seeds}", "-j", "1", "--no-fail-fast", *QUIET]
        results = together(old.folder, [old.binary, *builds.values()], "run", *files, *run)
        if any(output.count('"type":"run"') != seeds * len(files) for _, output in results):
            sys.exit(f"error: a binary did not make every run of the {name}; see {old.folder.parent}/runs-*.log")
        for build, (seconds, _) in zip(builds, results[1:], strict=True):
            show(f"{name}, {build}", results[0][0], seconds)


def compare_instructions(folder: Path, binaries: list[Path]) -> None:
    def count(binary: Path) -> float:
        _, output = timed(folder, binary, "bench", "scenario", "--rounds", "1", "--message-format", "json")
        return float(json.loads(next(line for line in output.splitlines() if "instructions/event" in line))["median"])

    show("instructions per event", *map(count, binaries))


def compare_serving(folder: Path, binaries: list[Path], rounds: int = 15) -> None:
    """The median time in which kcat sends records to `serve --scenario`. The binaries take turns."""
    (folder / "served.toml").write_text('name = "served"\ntopic = [{ name = "t", partitions = 3, replication = 3 }]\n')
    for records, batch in [(2_000_000, 10_000), (6_000_000, 10_000), (200_000, 10)]:
        (folder / "records").write_text("".join(f"{number:0100}\n" for number in range(records)))
        send = f"TIMEFORMAT='took %R'; time kcat -P -b $TRIBUNAL_BOOTSTRAP -t t -l records -X acks=all -X batch.num.messages={batch}"
        serve = ["serve", "--listen=127.0.0.1:0", "--scenario=served.toml", "--", "bash", "-c", f"{send} -X queue.buffering.max.messages={records}"]
        times = [[float(re.findall(r"took (\S+)", timed(folder, binary, *serve)[1])[0]) for binary in binaries] for _ in range(rounds)]
        show(f"serve --scenario, wall ms for {records:,} records in batches of {batch:,}", *(1e3 * median(one) for one in zip(*times, strict=True)))


def compare_shrinking(old: Side, new: Side, every: int) -> None:
    known = re.findall(r'\[(\S+)]="(\S+) (\S+)"', (old.folder / ".ci/bugs.sh").read_text())[::every]
    pairs, sizes = [], []
    for bug, seeds, scenario in known:
        _, output = timed(old.folder, old.binary, "run", scenario, "--bug", bug, "--seeds", seeds, "-j", "1", *QUIET, codes=(VIOLATED,))
        found = json.loads(next(line for line in output.splitlines() if '"verdict":"violated"' in line))
        plan = shutil.copy(old.folder / found["folder"] / "plan.toml", old.folder.with_name(f"{bug}.toml"))
        if '"verdict":"violated"' not in timed(old.folder, new.binary, "run", plan, "--bug", bug, *QUIET, codes=(0, VIOLATED))[1]:
            print(f"{bug}: left out, because its plan holds at HEAD", file=sys.stderr)
            continue
        results = together(old.folder, [old.binary, new.binary], "shrink", plan, "--bug", bug, "--message-format", "json")
        pairs.append([seconds for seconds, _ in results])
        shrunk = [json.loads(next(line for line in output.splitlines() if '"type":"shrunk"' in line)) for _, output in results]
        sizes.append([(one["faults"][1], one["operations"][1]) for one in shrunk])
        print(f"{bug}: seconds {pairs[-1]}; faults and records left {sizes[-1]}", file=sys.stderr)
    show(f"shrinking {len(pairs)} findings", sum(pair[0] for pair in pairs), sum(pair[1] for pair in pairs))
    print(f"\nShrunk plans at HEAD: {sum(after > before for before, after in sizes)} larger, {sum(after < before for before, after in sizes)} smaller.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="a new folder outside the checkout, for two clones and their builds")
    parser.add_argument("--base", default="9e9b0839", help="the earlier commit (default: %(default)s)")
    parser.add_argument("--packaged", type=Path, help="also measure this result of packaging/optimise.sh")
    parser.add_argument("--every", type=int, default=1, choices=range(1, 11), metavar="N", help="shrink only every Nth planted bug")
    parser.add_argument("--resume", action="store_true", help="keep the builds that an interrupted run has measured")
    args = parser.parse_args()
    if args.folder.exists() and not args.resume:
        parser.error(f"{args.folder} exists; name a new folder, or give --resume")
    old, new = Side(args.folder.resolve() / "base"), Side(args.folder.resolve() / "head")
    before, after = old.builds(args.base), new.builds("HEAD")
    print(f"| CPU seconds | {args.base} | HEAD | Ratio |\n|---|---|---|---|")
    for name, seconds in before.items():
        show(name, seconds, after[name])
    compare_runs(old, {"release build": new.binary} | ({"packaged build": args.packaged.resolve()} if args.packaged else {}))
    compare_instructions(old.folder, [old.binary, new.binary])
    compare_serving(old.folder, [old.binary, new.binary])
    compare_shrinking(old, new, args.every)


if __name__ == "__main__":
    main()
