"""Hunts the planted bugs of bugs.toml and more-bugs.toml, or the services without a bug, with default flags and one job.

A bug is found if a trial fails within 60 CPU seconds, and becomes a finding. The second time in a row includes shrinking and saving.
It needs Go, PostgreSQL, Redis, and a python3 with confluent-kafka and psycopg.
"""

import argparse
import json
import math
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import tomllib

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tests/interop/runner"))

from measured import cpu_seconds, run_command
from rotation import todays

HERE = Path(__file__).resolve().parent
BUGS = [bug for file in ("bugs.toml", "more-bugs.toml") for bug in tomllib.loads((HERE / file).read_text())["bug"]]
# docs/reference/performance.md lists these as missed. Every other bug must be found.
MISSED = {"expired-lease", "long-poll", "silent-listener"}
CPU_SECONDS = 60


def hunt(args: argparse.Namespace, service: str, bug: str) -> bool:
    """Returns whether a bug was found in time, or a correct service has passed."""
    out = args.folder / "hunts" / (bug or service)
    out.mkdir(parents=True, exist_ok=True)
    command = [args.tribunal, "hunt", "--deterministic", "--scenario", f"{service}.toml", "-j", "1", "--out", out, "--regressions", out]
    command += ["--fail-fast", "--budget", "10m"] if bug else ["--budget", args.budget, "--seeds", args.seeds, "--partition", args.partition]
    command += ["--min-coverage", "0"]
    log, failed_at = out / "output", math.inf

    def watch(pid: int) -> None:
        nonlocal failed_at
        if failed_at == math.inf and ((used := cpu_seconds(pid)) > CPU_SECONDS or b"a trial has failed" in log.read_bytes()):
            failed_at = used
            if args.quick or used > CPU_SECONDS:
                os.kill(pid, signal.SIGTERM)

    ran = run_command(command, args.folder, {**os.environ, "BUG": bug}, log, watch if bug else None)
    seconds, record = ran.cpu_s, json.loads((out / "hunt.json").read_text())
    causes = [one["detail"] if args.quick else f"{one['signature']} (faults: {len(one['faults'])})" for one in record["findings"]]
    is_right = bool(causes) and min(failed_at, seconds) <= CPU_SECONDS if bug else ran.code == 0
    result = "; ".join(causes) or record["problem"] or next(line for line in log.read_text().splitlines() if line.startswith("HUNT"))
    times = f"{min(failed_at, seconds):3.0f} of {seconds:3.0f} CPU s"
    print(f"{'ok' if is_right else 'missed' if bug in MISSED else 'WRONG':6} {service:8} {bug:22} {times}  {result}", flush=True)
    return is_right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["tuning", "held-out", "correct"])
    parser.add_argument("names", nargs="*", help="only these bugs or services")
    parser.add_argument("--tribunal", type=os.path.abspath, default="target/release/tribunal")
    parser.add_argument("--folder", type=lambda text: Path(text).resolve(), default="target/planted-services")
    parser.add_argument("--budget", default="5m", help="for each correct service [default: 5m]")
    parser.add_argument("--seeds", default="0..100000", metavar="A..B", help="for each correct service [default: 0..100000]")
    parser.add_argument("--partition", default="hash:1/1", metavar="hash:M/N", help="the share of each correct service's faults [default: all]")
    parser.add_argument("--quick", action="store_true", help="interrupt each hunt at its first failure, which is then not shrunk")
    args = parser.parse_args()
    shutil.copytree(HERE, args.folder, dirs_exist_ok=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", args.folder, "./archive"], cwd=HERE.parents[1] / "examples/go", check=True)
    if args.part == "correct":
        hunts = sorted({(bug["service"], "") for bug in BUGS})
    else:
        hunts = [(bug["service"], bug["name"]) for bug in BUGS if bug.get("held_out", False) == (args.part == "held-out")]
    results = {one: hunt(args, *one) for one in todays(one for one in hunts if not args.names or set(one) & set(args.names))}
    wrong = [bug or service for (service, bug), is_right in results.items() if not is_right and bug not in MISSED]
    print(f"{sum(results.values())} of {len(results)}" + f"; FAILED: {', '.join(wrong)}" * bool(wrong))
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
