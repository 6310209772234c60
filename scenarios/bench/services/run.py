"""Hunts the planted bugs of bugs.toml, or the services without a bug, with default flags and one job.

The printed CPU time includes the runs that shrink and save a finding, which may outlast the budget.
It needs Go, PostgreSQL, and a python3 with confluent-kafka and psycopg.
"""

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
from pathlib import Path

import tomllib

HERE = Path(__file__).resolve().parent
BUGS = tomllib.loads((HERE / "bugs.toml").read_text())["bug"]
AIM = 0.9


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def hunt(args: argparse.Namespace, service: str, bug: str) -> bool:
    """Returns whether a bug was found within the default budget of 60 s, or a correct service has passed."""
    out, before = args.folder / "hunts" / (bug or service), cpu_seconds()
    out.mkdir(parents=True, exist_ok=True)
    command = [args.tribunal, "hunt", "--deterministic", "--scenario", f"{service}.toml", "-j", "1", "--out", out, "--regressions", out]
    flags = ["--fail-fast"] if bug else ["--budget", args.budget]
    with (out / "output").open("w") as output:
        done = subprocess.run(command + flags, cwd=args.folder, env={**os.environ, "BUG": bug}, stdout=output, stderr=output, check=False)
    seconds, record = cpu_seconds() - before, json.loads((out / "hunt.json").read_text())
    causes = [finding["signature"] for finding in record["findings"]]
    is_right = bool(causes) if bug else done.returncode == 0
    result = "; ".join(causes) or record["problem"] or "nothing found"
    print(f"{'ok' if is_right else 'WRONG':5} {service:8} {bug:22} {seconds:4.0f} CPU s  {result}", flush=True)
    return is_right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["tuning", "held-out", "correct"])
    parser.add_argument("names", nargs="*", help="only these bugs or services")
    parser.add_argument("--tribunal", type=os.path.abspath, default="target/release/tribunal")
    parser.add_argument("--folder", type=lambda text: Path(text).resolve(), default="target/planted-services")
    parser.add_argument("--budget", default="5m", help="for each correct service [default: 5m]")
    args = parser.parse_args()
    shutil.copytree(HERE, args.folder, dirs_exist_ok=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", args.folder, "./archive"], cwd=HERE.parents[1] / "examples/go", check=True)
    if args.part == "correct":
        hunts = sorted({(bug["service"], "") for bug in BUGS})
    else:
        hunts = [(bug["service"], bug["name"]) for bug in BUGS if bug.get("held_out", False) == (args.part == "held-out")]
    results = [hunt(args, *one) for one in hunts if not args.names or set(one) & set(args.names)]
    print(f"{sum(results)} of {len(results)}")
    return 0 if results and sum(results) >= len(results) * (1 if args.part == "correct" else AIM) else 1


if __name__ == "__main__":
    sys.exit(main())
