#!/usr/bin/env python3
"""Requires that ten times the brokers, partitions, members, groups, rate or duration cost at most twelve times the CPU time.

It grows a small scenario along one axis at a time, for each workload and through each command. It needs Linux.
"""

import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import options
from cases import AXES, WORKLOADS, Size, sized
from costs import Build, Cost

MOST_GROWTH = 12
# Other work on the machine only adds to a CPU time, so a step that grows too much is measured again, and its best attempt counts.
ATTEMPTS = 3


@dataclass(frozen=True)
class Step:
    """One workload, from a size to ten times that size on one axis."""

    workload: str
    axis: str
    start: Size

    def text(self) -> str:
        amount = getattr(self.start, self.axis)
        return f"{self.workload} | {self.axis} | {amount:,} to {10 * amount:,}"


@dataclass(frozen=True)
class Row:
    """One command before and after a step."""

    step: Step
    command: str
    small: Cost
    large: Cost

    @property
    def growth(self) -> float:
        return self.large.cpu_s / self.small.cpu_s

    @property
    def problem(self) -> str:
        """Why the row fails. It is empty if the row passes."""
        for cost in (self.small, self.large):
            if not cost.has_answered:
                return "stopped at the limit" if cost.was_stopped else f"exit code {cost.exit_code}"
        return f"more than {MOST_GROWTH} times" if self.growth > MOST_GROWTH else ""

    def text(self) -> str:
        cpu = f"{self.small.cpu_s:.2f} to {self.large.cpu_s:.2f}"
        memory = f"{self.small.peak_mib:,} to {self.large.peak_mib:,}"
        return f"| {self.step.text()} | {self.command} | {self.growth:.1f} | {cpu} | {memory} | {self.problem} |"


@dataclass
class Bench:
    """Measures steps. The steps of one workload share the costs of their common sizes."""

    build: Build
    commands: Sequence[str]
    known: dict[tuple[str, Size], dict[str, Cost]] = field(default_factory=dict)

    def rows(self, step: Step) -> Iterator[Row]:
        small = self.costs(step.workload, step.start)
        large = self.costs(step.workload, step.start.tenfold(step.axis))
        for command in filter(small.__contains__, large):
            yield self.best_attempt(Row(step, command, small[command], large[command]))

    def costs(self, workload: str, size: Size) -> dict[str, Cost]:
        if (workload, size) not in self.known:
            self.known[workload, size] = self.measure(workload, size, self.commands)
        return self.known[workload, size]

    def measure(self, workload: str, size: Size, commands: Sequence[str]) -> dict[str, Cost]:
        print(f"{workload}, {size}", file=sys.stderr)
        return dict(self.build.costs(sized(workload, WORKLOADS[workload], size), commands))

    def best_attempt(self, row: Row) -> Row:
        """Repeats the row's command at the larger size while it grows too much, and returns the row with the least growth."""
        step = row.step
        # The name of an export also has its format.
        command = row.command.split()[0]
        for _ in range(ATTEMPTS - 1):
            if row.growth <= MOST_GROWTH or not row.large.has_answered:
                break
            again = self.measure(step.workload, step.start.tenfold(step.axis), [command]).get(row.command)
            if again and again.cpu_s < row.large.cpu_s:
                row = Row(step, row.command, row.small, again)
        return row


def steps_of(workloads: Sequence[str], axes: Sequence[str], count: int) -> Iterator[Step]:
    """For each workload and axis, `count` steps from the base, each of which starts where the one before has ended."""
    for workload in workloads:
        for axis in axes:
            size = Size()
            for _ in range(count):
                yield Step(workload, axis, size)
                size = size.tenfold(axis)


def print_table(rows: list[Row]) -> None:
    print("| Workload | Axis | Step | Command | Growth | CPU s | Peak MiB | Failure |")
    print("|---" * 8 + "|")
    for row in sorted(rows, key=lambda row: (not row.problem, -row.growth)):
        print(row.text())


def main() -> None:
    parser = options.parser(__doc__)
    options.add_choices(parser, "--workloads", WORKLOADS)
    options.add_choices(parser, "--axes", AXES)
    parser.add_argument("--steps", type=options.positive, default=1, metavar="N", help="2 goes on to 100 times the base (default: 1)")
    args = parser.parse_args()
    bench = Bench(Build(args.tribunal, args.limit), args.commands)
    rows: list[Row] = []
    try:
        for step in steps_of(args.workloads, args.axes, args.steps):
            rows.extend(bench.rows(step))
    finally:
        print_table(rows)
    if not rows:
        sys.exit("error: none of these commands applies to these workloads")
    if failed := [row for row in rows if row.problem]:
        sys.exit(f"FAILED: {len(failed)} of {len(rows)} rows; the table has them first")


if __name__ == "__main__":
    main()
