#!/usr/bin/env python3
"""Compares two builds by the CPU time in which a hunt with one job injects 80 % of the single faults of each correct service.

It needs what run.py needs.
"""

import argparse
import fcntl
import os
import pty
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import termios
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tests/interop/runner"))

from measured import cpu_seconds

HERE = Path(__file__).resolve().parent
SERVICES = sorted(file.stem for file in HERE.glob("*.toml") if "bugs" not in file.stem)
SHARE = 0.8
# The greatest ratio of the sums that counts as a pass.
GOAL = 0.5
PROGRESS = re.compile(rb"(\d+)/(\d+) faults")


def cost(tribunal: str, service: str, folder: Path) -> float:
    """Reads the progress bar from a terminal, because an earlier build does not stop at a coverage."""
    screen, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 200, 0, 0))
    command = [tribunal, "hunt", "--deterministic", f"{service}.toml", "-j", "1", "--budget", "1h", "--no-report"]
    environment = os.environ | {"BUG": "", "TERM": "xterm"}
    with subprocess.Popen(command, cwd=folder, env=environment, stdout=terminal, stderr=terminal) as hunt:
        os.close(terminal)
        try:
            while True:
                for done, possible in PROGRESS.findall(os.read(screen, 65_536)):
                    if int(done) >= SHARE * int(possible) > 0:
                        return float(cpu_seconds(hunt.pid))
        finally:
            hunt.terminate()
            os.close(screen)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("before", type=os.path.abspath, help="a release build to compare with")
    parser.add_argument("after", type=os.path.abspath, help="a release build of this commit")
    parser.add_argument("--only", nargs="+", choices=SERVICES, default=SERVICES)
    args = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="tribunal-coverage-cost-"))
    shutil.copytree(HERE, folder, dirs_exist_ok=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", folder, "./archive"], cwd=HERE.parents[1] / "examples/go", check=True)
    print(f"{'CPU seconds':12} before  after  ratio")
    all_before = all_after = 0.0
    for service in args.only:
        before, after = cost(args.before, service, folder), cost(args.after, service, folder)
        print(f"{service:12} {before:6.0f} {after:6.0f} {after / before:6.2f}", flush=True)
        all_before += before
        all_after += after
    print(f"{'all':12} {all_before:6.0f} {all_after:6.0f} {all_after / all_before:6.2f}")
    shutil.rmtree(folder)
    return int(all_after > GOAL * all_before)


if __name__ == "__main__":
    sys.exit(main())
