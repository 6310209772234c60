#!/usr/bin/env python3
"""Checks that each scenario with a written fault shows its defect, and passes without that fault.

It needs PostgreSQL and the programs of install.sh.
"""

import argparse
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
# What each finding must say.
EXPECTED = {
    "faust": ["violated: at-most-once", "outside a transaction"],
    "kafkajs": ["violated: at-least-once", "NOT_LEADER_OR_FOLLOWER"],
    "telegraf": ["violated: at-least-once", "connection reset by peer"],
    "watermill": ["violated: lost-write, at-least-once", "acks=1"],
}


def check(tribunal: Path, out: Path, name: str, scenario: str, texts: list[str]) -> bool:
    """The scenario must fail with these texts, or pass if there are none."""
    file = out / f"{name}.toml"
    file.write_text(scenario)
    command = [str(tribunal), "run", str(file), "--deterministic", "--seed=0", "--no-report", f"--out={out / name}"]
    done = subprocess.run(command, cwd=HERE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    is_right = done.returncode == (100 if texts else 0) and all(text in done.stdout for text in texts)
    print(f"ok {name}" if is_right else f"WRONG {name}: expected {texts or 'a pass'}\n{done.stdout}", flush=True)
    return is_right


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--only", nargs="+", choices=EXPECTED, default=list(EXPECTED))
    args = parser.parse_args()
    args.out.mkdir(parents=True, exist_ok=True)
    cases: list[tuple[str, str, list[str]]] = []
    for name in args.only:
        scenario = (HERE / f"{name}.toml").read_text()
        cases += [(name, scenario, EXPECTED[name]), (f"{name}-without-fault", scenario.partition("[[fault]]")[0], [])]
        if name == "watermill":
            cases.append(("watermill-acks-all", scenario.replace("[[app]]", '[[app]]\nenv = { ACKS = "all" }'), []))
    results = [check(args.tribunal.resolve(), args.out.resolve(), *case) for case in cases]
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
