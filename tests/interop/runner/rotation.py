#!/usr/bin/env python3
"""Chooses the rows of a long table that a night runs: rotation.py ROW...

`.ci/nightly` sets ROTATION to DAY:COUNT. Each day takes the COUNT rows after those of the day before. Without it, all rows run.
"""

import os
import sys
from collections.abc import Iterable
from typing import TypeVar

Row = TypeVar("Row")


def todays(table: Iterable[Row]) -> list[Row]:
    rows = list(table)
    # A table that is read from a page or a folder may become empty, and a loop over it would then pass.
    if not rows:
        sys.exit("the table has no rows")
    if not (rotation := os.environ.get("ROTATION")):
        return rows
    day, count = map(int, rotation.split(":"))
    chosen = sorted({(day * count + step) % len(rows) for step in range(count)})
    print(f"{len(chosen)} of {len(rows)} rows run today: {' '.join(str(index + 1) for index in chosen)}", file=sys.stderr, flush=True)
    return [rows[index] for index in chosen]


if __name__ == "__main__":
    print(*todays(sys.argv[1:]), sep="\n")
