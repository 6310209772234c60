"""Reads and rewrites the table with the last result of each part of .ci/nightly."""

import fcntl
import re
import sys
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from pathlib import Path

TABLE = Path(__file__).resolve().with_name("nightly-results.md")
PASSED, NOT_RUN = "passed", "not run"
AT_A_TIME = 2
# Each part, and whether it runs alone.
Parts = dict[str, bool]
TIME_FORMAT = "%Y-%m-%d %H:%M:%S"
HEAD = """\
# Last results of `.ci/nightly`

`.ci/nightly` rewrites this file, and [CONTRIBUTING.md](../CONTRIBUTING.md#nightly-checks) says how to run it. The day decides the seeds
and rows of a part. A commit with `+` had uncommitted changes. Most parts run two at a time, and their durations include that.
By these durations, a whole run takes {whole} after its two shared builds.

| Part | Result | Ended (UTC) | Commit | Duration | Day | Last pass before a failure |
|---|---|---|---|---|---|---|
"""


@dataclass(frozen=True)
class Result:
    verdict: str
    ended: datetime
    commit: str
    seconds: int
    day: date
    # For a failure, the date and commit of the pass before it.
    last_pass: str = ""


def duration(seconds: int) -> str:
    return f"{seconds // 60} min {seconds % 60} s"


def parse_row(cells: list[str]) -> Result:
    verdict, ended, commit, took, day, last_pass = cells
    minutes, seconds = map(int, re.findall(r"\d+", took))
    end = datetime.strptime(ended, TIME_FORMAT).replace(tzinfo=UTC)
    return Result(verdict, end, commit, 60 * minutes + seconds, date.fromisoformat(day), last_pass)


def parse(text: str) -> dict[str, Result]:
    results = {}
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("| `"):
            part, *cells = (cell.strip(" `") for cell in line.rstrip().strip("|").split("|"))
            try:
                if cells[:1] != [NOT_RUN]:
                    results[part] = parse_row(cells)
            except ValueError:
                sys.exit(f"{TABLE}:{number}: this row is damaged; restore the file with git, or delete the row")
    return results


def row(part: str, result: Result | None) -> str:
    cells = [NOT_RUN, "", "", "", "", ""]
    if result:
        ended = result.ended.strftime(TIME_FORMAT)
        cells = [result.verdict, ended, result.commit, duration(result.seconds), str(result.day), result.last_pass]
    return f"| `{part}` | {' | '.join(cells)} |\n"


def read() -> dict[str, Result]:
    if not TABLE.exists():
        return {}
    with TABLE.open() as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        return parse(file.read())


def whole_run(parts: Parts, results: dict[str, Result]) -> int:
    """The seconds that all parts take: first those that run alone, and then each other one as soon as there is room."""
    ends = [sum(result.seconds for part, result in results.items() if parts[part])] * AT_A_TIME
    for part in parts:
        if part in results and not parts[part]:
            ends[ends.index(min(ends))] += results[part].seconds
    return max(ends)


def record(parts: Parts, part: str, result: Result) -> None:
    """Replaces the row of one part. The lock lets several runs share a checkout."""
    with TABLE.open("a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        results = {name: old for name, old in parse(file.read()).items() if name in parts}
        if result.verdict != PASSED and (old := results.get(part)):
            result = replace(result, last_pass=f"{old.ended.date()} at {old.commit}" if old.verdict == PASSED else old.last_pass)
        results[part] = result
        head = HEAD.format(whole=duration(whole_run(parts, results)))
        file.truncate(0)
        file.write(head + "".join(row(name, results.get(name)) for name in parts))
