#!/usr/bin/env python3
"""Times large scenarios through each command, beside another build, and lists the smallest speed-up first. It needs Linux."""

import argparse
import math
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import cases
import options
from costs import Build, Case, Cost


@dataclass(frozen=True)
class Row:
    """One command for one case."""

    case: str
    command: str
    own: Cost
    # None if there is no other build, or if that has not reached this command.
    other: Cost | None

    @property
    def speed_up(self) -> float:
        return self.other.cpu_s / self.own.cpu_s if self.other else math.inf

    @property
    def problem(self) -> str:
        """Why the row shows a defect and not a cost. It is empty for a usual row."""
        if not self.own.has_answered and not self.own.was_stopped:
            return f"exit code {self.own.exit_code}"
        if self.other and self.other.has_answered and self.own.has_answered and self.other.exit_code != self.own.exit_code:
            return f"exit code {self.own.exit_code}, and {self.other.exit_code} in the other build"
        return ""

    def speed_up_text(self) -> str:
        """The speed-up, as a bound if one build has not finished the command."""
        if not self.other or self.problem:
            return self.problem
        if self.other.has_answered:
            return f"{'< ' if self.own.was_stopped else ''}{self.speed_up:.1f}"
        if not self.other.was_stopped:
            return f"exit code {self.other.exit_code} in the other build"
        return f"> {self.speed_up:.1f}" if self.own.has_answered else ""

    def text(self) -> str:
        cells = [self.case, self.command, self.speed_up_text(), *cells_of(self.own), *cells_of(self.other)]
        return f"| {' | '.join(cells)} |"


def cells_of(cost: Cost | None) -> list[str]:
    """CPU time, peak memory and the size of the written files."""
    if not cost:
        return ["", "", ""]
    return [f"{'> ' if cost.was_stopped else ''}{cost.cpu_s:.2f}", f"{cost.peak_mib:,}", f"{cost.written_bytes / 1e6:,.1f}"]


def cases_named(name: str) -> list[Case]:
    """The built-in case with this name, or else the scenario in this file or those in this folder."""
    if case := cases.built_in().get(name):
        return [case]
    path = Path(name)
    files = [path] if path.is_file() else sorted(path.glob("*.toml"))
    if not files:
        raise argparse.ArgumentTypeError(f"{name} is not a built-in case, a file or a folder with scenarios")
    return [Case(file.stem, file.read_text()) for file in files]


def measure(case: Case, commands: Sequence[str], own: Build, other: Build | None) -> Iterator[Row]:
    own_costs = own.costs(case, commands)
    other_costs = other.costs(case, commands) if other else {}
    for command, cost in own_costs.items():
        yield Row(case.name, command, cost, other_costs.get(command))


def print_table(rows: list[Row]) -> None:
    print("| Case | Command | Speed-up | CPU s | Peak MiB | Written MB | Other: CPU s | Peak MiB | Written MB |")
    print("|---" * 9 + "|")
    for row in sorted(rows, key=lambda row: (row.speed_up, -row.own.cpu_s)):
        print(row.text())


def main() -> None:
    parser = options.parser(__doc__)
    parser.add_argument("cases", nargs="*", type=cases_named, metavar="CASE",
                        help=f"a scenario file, a folder of them, or one of {', '.join(cases.built_in())} (default: all of these)")
    parser.add_argument("--other", type=options.binary, metavar="BINARY", help="the release build to compare with")
    args = parser.parse_intermixed_args()
    chosen = [case for named in args.cases for case in named] or list(cases.built_in().values())
    own = Build(args.tribunal, args.limit)
    other = Build(args.other, args.limit) if args.other else None
    rows: list[Row] = []
    try:
        for case in chosen:
            rows.extend(measure(case, args.commands, own, other))
    finally:
        print_table(rows)
    if not rows:
        sys.exit("error: none of these commands applies to these cases")
    if any(row.problem for row in rows):
        sys.exit("error: a command has failed, or the builds disagree; the table has the exit codes")


if __name__ == "__main__":
    main()
