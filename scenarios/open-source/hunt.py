#!/usr/bin/env python3
"""Hunts the programs whose scenarios have no fault, and confirms each finding by reading the topics with kcat.

It needs the packages of requirements.txt, and Debian's rsyslog-kafka and kcat.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

# The fault at Produce after which each program must lose records. Quix Streams must have no finding.
EXPECTED = {"bytewax": "refused", "faststream": "failover", "quixstreams": None, "rsyslog": "killed|restart"}
REPLAYS = 3


def values(topic: str) -> list[str]:
    kcat = ["kcat", "-C", "-e", "-q", "-b", os.environ["KAFKA_BOOTSTRAP_SERVERS"], "-t", topic]
    return subprocess.check_output(kcat, text=True).splitlines()


def write_missing() -> None:
    """Runs as the app's verifier, because the brokers are gone after the run."""
    inputs = [json.loads(line) for line in Path(os.environ["TRIBUNAL_INPUT"]).read_text().splitlines()]
    if "accepted" in inputs[0]:
        sent, arrived = {str(one["id"]) for one in inputs if one["accepted"]}, set(values("out"))
    else:
        sent, arrived = ({json.loads(value)["id"] for value in values(topic)} for topic in ("in", "out"))
    Path("missing.json").write_text(json.dumps(sorted(sent - arrived)))


def missing_records(tribunal: Path, folder: Path, scenario: str) -> list[str]:
    """Replays a finding until kcat shows that inputs have no output."""
    verify = '[[app]]\nverify = ["python3", "-c", "import hunt; hunt.write_missing()"]'
    (folder / "confirm.toml").write_text((folder / scenario).read_text().replace("[[app]]", verify))
    result = folder / "missing.json"
    for _ in range(REPLAYS):
        result.write_text("[]")
        serve = [str(tribunal), "serve", "--listen=127.0.0.1:0", "--no-report", "--scenario=confirm.toml"]
        subprocess.run(serve, cwd=folder, capture_output=True, check=False)
        if missing := json.loads(result.read_text()):
            return list(missing)
    return []


def hunt(tribunal: Path, folder: Path, name: str, budget: str) -> bool:
    shutil.copytree(Path(__file__).parent, folder, dirs_exist_ok=True)
    command = [str(tribunal), "hunt", f"--scenario={name}.toml", f"--budget={budget}", "--single-faults", "--out=hunt.json"]
    command += ["--real-time", "--min-coverage=0"]
    if subprocess.run(command, cwd=folder, check=False).returncode != (100 if EXPECTED[name] else 0):
        return False
    record = json.loads((folder / "hunt.json").read_text())
    missing = {found["signature"]: missing_records(tribunal, folder, found["scenario"]) for found in record["findings"]}
    for cause, records in missing.items():
        print(f"{name}: {cause}: kcat finds no output for {len(records)} inputs", flush=True)
    losses = [one for one in record["attempts"] if one["outcome"] == "failed" and "loss in delivery" in one["note"]]
    faults = [fault for one in losses for place, fault in one["faults"] if place.startswith("Produce")]
    expected = EXPECTED[name]
    return all(missing.values()) and (expected is None or any(re.search(expected, fault) for fault in faults))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--only", nargs="+", choices=EXPECTED, default=list(EXPECTED))
    parser.add_argument("--budget", default="4m")
    args = parser.parse_args()
    if failed := [name for name in args.only if not hunt(args.tribunal.resolve(), args.out / name, name, args.budget)]:
        sys.exit(f"unexpected or unconfirmed results: {', '.join(failed)}")


if __name__ == "__main__":
    main()
