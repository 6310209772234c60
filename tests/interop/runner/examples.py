"""Hunts the programs of scenarios/examples: each mistake must be found, and no corrected twin blamed."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import typing
from collections.abc import Iterator
from pathlib import Path

from cluster import Failed
from places import INSTALLED, REPO, SHORT, TRIBUNAL
from rotation import todays

COMMAND_FAILED, VIOLATED, INCONCLUSIVE = 110, 100, 120
# A finding reproduces in most runs, not in all.
REPLAYS = 3

Record = dict[str, typing.Any]


class Example(typing.NamedTuple):
    language: str
    flags: str
    # A service has none.
    command: str = ""
    # Otherwise only the command's exit status shows the mistake.
    harms_records: bool = True

    @property
    def failure(self) -> int:
        """The exit code of a hunt that finds the mistake."""
        return VIOLATED if self.harms_records else COMMAND_FAILED


EXAMPLES = {
    "payments": Example("python", "", "python3 payments.py"),
    "signups": Example("python", "", "pytest -q -p no:cacheprovider test_signups.py"),
    "indexer": Example("python", "--create documents:1:3", "python3 indexer.py", harms_records=False),
    "billing": Example("python", "--scenario billing.toml"),
    "alerts": Example("python", "--scenario alerts.toml"),
    "audit-log": Example("java", "--create audit:1:3", "java AuditLog"),
    "transfers": Example("java", "--create transfers:1:3", "java Transfers", harms_records=False),
    "refunds": Example("java", "--scenario refunds.toml"),
    "shipping": Example("java", "--scenario shipping.toml"),
    "bookings": Example("java", "--scenario bookings.toml"),
    "loyalty": Example("java", "--scenario loyalty.toml"),
    "clicks": Example("go", "--create clicks:1:3", "clicks"),
    "profiles": Example("go", "--create profiles:1:3 --registry 127.0.0.1:0", "profiles", harms_records=False),
    "ledger": Example("go", "--scenario ledger.toml"),
    "tracking": Example("javascript", "--create parcels:1:3", "node tracking.js"),
    "mailer": Example("javascript", "--create purchases:1:3", "node mailer.js", harms_records=False),
    "tickets": Example("javascript", "--scenario tickets.toml"),
    "stock": Example("databases", "--scenario stock.toml"),
    "archive": Example("databases", "--scenario archive.toml"),
}
QUICK = ["payments", "ledger"]

ENVIRONMENT = {
    **os.environ,
    "PATH": f"{INSTALLED}/python/bin:{INSTALLED}/examples:{os.environ['PATH']}",
    "PYTHONPATH": f"{REPO}/packaging/python:{INSTALLED}/psycopg",
    "CLASSPATH": f"{INSTALLED}/examples:{INSTALLED}/examples/libs/*",
    "JDK_JAVA_OPTIONS": " ".join([*SHORT, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]),
    "NODE_PATH": str(INSTALLED / "kafkajs/node_modules"),
}


class Workspace:
    """A copy of an example, with the logs and records of its runs."""

    def __init__(self, folder: Path, name: str, tribunal: Path = TRIBUNAL) -> None:
        self.example, self.folder, self.tribunal = EXAMPLES[name], folder / name, tribunal.resolve()
        shutil.copytree(REPO / "scenarios/examples" / self.example.language, self.folder)

    @contextlib.contextmanager
    def start(self, label: str, fixed: bool, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        """Starts Tribunal with only these arguments."""
        environment = {**ENVIRONMENT, "FIXED": str(int(fixed))}
        with open(self.folder / f"{label}.log", "w") as log, subprocess.Popen(
            [self.tribunal, *arguments], cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        ) as process:
            try:
                yield process
            finally:
                process.terminate()

    def run(self, label: str, fixed: bool, *arguments: str) -> int:
        command = ["--", *self.example.command.split()] if self.example.command else []
        with self.start(label, fixed, *arguments, *command) as process:
            return process.wait(3600)

    def log(self, label: str) -> str:
        return (self.folder / f"{label}.log").read_text(errors="replace")

    def require(self, holds: object, label: str, problem: str) -> None:
        if not holds:
            raise Failed(f"{problem}\n{self.log(label)[-2500:]}")

    def hunt(self, label: str, fixed: bool, budget: str, expected: int, *flags: str) -> tuple[Record, list[Record]]:
        code = self.run(label, fixed, "hunt", *self.example.flags.split(), *flags, "--budget", budget, "--fail-fast",
                        "--regressions", label, "--out", f"{label}-out")
        self.require(code == expected, label, f"the hunt of the {label} exited with {code}, not {expected}")
        record = json.loads((self.folder / f"{label}-out/hunt.json").read_text())
        return record, [attempt for attempt in record["attempts"] if attempt["outcome"] != "left-out"]

    def mistake(self):
        expected = self.example.failure
        record, trials = self.hunt("mistake", False, "3m", expected, "--real-time")
        finding = record["findings"][0]
        self.require(1 <= len(finding["faults"]) <= 2, "mistake", f"the finding has {len(finding['faults'])} faults")
        serve = ["serve", "--listen", "127.0.0.1:0", "--scenario", finding["scenario"]]
        # `serve` compares no records with those of a healthy run, apart from lost ones.
        is_loss = not self.example.command or finding["property"] in ("lost-write", "silent-loss")
        fails = any(self.run("replay", False, *serve) == (VIOLATED if is_loss else COMMAND_FAILED) for _ in range(REPLAYS))
        self.require(fails, "replay", "the saved scenario does not fail")
        code = self.run("replay-twin", True, *serve)
        # The correction may remove the request that the fault waits for.
        lacks_request = code == INCONCLUSIVE and "did not happen" in self.log("replay-twin")
        self.require(code == 0 or lacks_request, "replay-twin", "the twin fails the saved scenario")
        faults = "; ".join(f"{fault} at {request}" for request, fault in finding["faults"])
        return record, trials, faults

    def twin(self, budget: str, *flags: str) -> tuple[Record, list[Record], str]:
        record, trials = self.hunt("twin", True, budget, 0, "--min-coverage", "0", *flags)
        passed = sum(trial["outcome"] == "passed" for trial in trials)
        self.require(passed, "twin", "the twin passed no trial")
        return record, trials, f"not blamed, {passed} passed"


def check(folder, names, twin_budget, jobs=2, only=None):
    """Prints a row for each hunt, and the overhead of all trials."""
    overheads, failures = [], []

    def example(name):
        workspace = Workspace(folder, name)
        hunts = {"mistake": workspace.mistake, "twin": lambda: workspace.twin(twin_budget, "--real-time")}
        for label in [only] if only else hunts:
            try:
                record, trials, result = hunts[label]()
            except Failed as why:
                failures.append(f"{name}: {why}")
                print(f"{name:10} {label:8} FAILED: {str(why).splitlines()[0]}", flush=True)
                continue
            # The faults of one trial all have its overhead.
            overheads.extend({trial["overhead_s"] for trial in trials} - {0})
            print(f"{name:10} {label:8} {record['healthy_s']:5.1f} s {record['wall_s']:4.0f} s {len(trials):6}  {result}",
                  flush=True)

    print("example    program  healthy   hunt faults  result", flush=True)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        list(pool.map(example, names))
    if overheads:
        print(f"overhead per trial: p50 {statistics.median(overheads):.2f} s, mean {statistics.mean(overheads):.2f} s, "
              f"max {max(overheads):.2f} s in {len(overheads)} trials")
    if failures:
        raise Failed("\n".join(failures))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="EXAMPLE", help=f"of {', '.join(EXAMPLES)} [default: all]")
    parser.add_argument("--twin-budget", default="3m", metavar="TIME", help="for each twin, under an hour [default: 3m]")
    parser.add_argument("--only", choices=["mistake", "twin"], help="hunt only this form of each program")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="hunts at a time [default: 1]")
    args = parser.parse_args()
    if unknown := set(args.names) - set(EXAMPLES):
        parser.error(f"no example is called {', '.join(sorted(unknown))}; there are {', '.join(EXAMPLES)}")
    folder = Path(tempfile.mkdtemp(prefix="tribunal-examples-"))
    print(f"logs and reports: {folder}")
    try:
        check(folder, dict.fromkeys(args.names or todays(EXAMPLES)), args.twin_budget, args.jobs, args.only)
    except Failed as why:
        sys.exit(str(why))


if __name__ == "__main__":
    main()
