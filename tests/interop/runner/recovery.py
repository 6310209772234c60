"""Checks the limits of the excuse `recovery` in real time, with a service that pauses after the fault of an episode."""

import concurrent.futures
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from measured import run_command
from places import HERE, INSTALLED, TRIBUNAL

EXCUSED = "excused by `recovery`"
VIOLATED = 100


class Case(NamedTuple):
    name: str
    pause_s: int
    delivery_keys: str
    passes: bool


# `within` is 10 s by default, and the excuse adds 70 s.
CASES = [
    Case("short-pause", 15, "", passes=True),
    Case("long-pause", 95, "", passes=False),
    Case("chosen-within", 15, 'within = "8s"', passes=False),
]

# The pause follows the second record of the episode, so the group has committed offsets and uncommitted input.
SCENARIO = """name = "{case.name}"
cluster = {{ defaults = "short", fault_atlas = true, brokers = 1 }}
topic = [{{ name = "orders" }}, {{ name = "invoices" }}]
workload = [{{ kind = "producer", topic = "orders", rate = "5/s", for = "1s" }}]
app = [{{ name = "billing", command = ['{python}', '{program}', "7", "{case.pause_s}"] }}]
fault = [
    {{ episode = 1, input = {{ records = 10 }} }},
    {{ episode = 1, request = {{ api = "OffsetCommit", error = "COORDINATOR_LOAD_IN_PROGRESS" }} }},
]

[[delivery]]
from = "orders"
to = "invoices"
{case.delivery_keys}
"""


def holds(case: Case) -> bool:
    with tempfile.TemporaryDirectory(prefix="tribunal-recovery-") as name:
        folder = Path(name)
        text = SCENARIO.format(case=case, python=INSTALLED / "python/bin/python3", program=HERE / "clients/python/pausing.py")
        (folder / "service.toml").write_text(text)
        ran = run_command([TRIBUNAL, "serve", "--listen=127.0.0.1:0", "--no-report", "--scenario=service.toml"], folder)
    if case.passes:
        is_right = ran.code == 0 and EXCUSED in ran.text
    else:
        is_right = ran.code == VIOLATED and "8 missing of 15" in ran.text and EXCUSED not in ran.text
    print(f"{'ok' if is_right else 'FAILED'} {case.name}: exit code {ran.code} after {ran.wall_s:.0f} s", flush=True)
    if not is_right:
        print(ran.text, flush=True)
    return is_right


if __name__ == "__main__":
    with concurrent.futures.ThreadPoolExecutor(len(CASES)) as pool:
        sys.exit(0 if all(list(pool.map(holds, CASES))) else 1)
