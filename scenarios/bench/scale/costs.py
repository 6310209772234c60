"""Measures what each command of a build costs for one scenario."""

import re
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tests/interop/runner"))

from measured import run_command

COMMANDS = ("run", "replay", "shrink", "report", "export", "compare", "check")
EXPORT_FORMATS = ("csv", "perfetto")
HELD, VIOLATED = 0, 100
LINES_OF_AN_ERROR = 5


@dataclass(frozen=True)
class Case:
    """A scenario, and the commands that are timed for it."""

    name: str
    # The scenario's file. It is empty for a command that takes none.
    text: str
    commands: Sequence[str] = COMMANDS
    # The options of `run` and `hunt`.
    options: Sequence[str] = ()


@dataclass(frozen=True)
class Cost:
    """What one command has used, with its child processes."""

    cpu_s: float
    peak_mib: int
    written_bytes: int
    exit_code: int
    # Whether the limit has ended it, so that the whole command costs more.
    was_stopped: bool

    @property
    def has_answered(self) -> bool:
        return self.exit_code in (HELD, VIOLATED)


@dataclass(frozen=True)
class Build:
    """A binary, and the CPU seconds after which each of its commands is stopped."""

    binary: Path
    limit_s: int

    def costs(self, case: Case, chosen: Sequence[str]) -> dict[str, Cost]:
        """The cost of each chosen command of a case, by the command's name. What the commands write is deleted."""
        commands = [command for command in case.commands if command in chosen]
        with tempfile.TemporaryDirectory(prefix="tribunal-scale-") as folder:
            return dict(Session(self, case, Path(folder)).measure(commands))


@dataclass(frozen=True)
class Session:
    """The commands of one build for one case, which share a working directory."""

    build: Build
    case: Case
    folder: Path

    def measure(self, commands: Sequence[str]) -> Iterator[tuple[str, Cost]]:
        (self.folder / "scenario.toml").write_text(self.case.text)
        if {"run", "replay", "shrink", "report", "export"}.intersection(commands):
            run = self.time("run", "scenario.toml", *self.case.options)
            if "run" in commands:
                yield "run", run
            if run.has_answered:
                yield from self.measure_on_run_folder(commands, has_failed=run.exit_code == VIOLATED)
        if "compare" in commands:
            (self.folder / "copy.toml").write_text(renamed(self.case.text))
            yield "compare", self.time("compare", "scenario.toml", "copy.toml", "--seed", "0")
        if "check" in commands:
            yield "check", self.time("check", "scenario.toml")
        if "hunt" in commands:
            yield "hunt", self.time("hunt", *self.case.options)

    def measure_on_run_folder(self, commands: Sequence[str], has_failed: bool) -> Iterator[tuple[str, Cost]]:
        """Times the commands that take the folder of the latest run. Only a failure can be shrunk."""
        run_folder = str((self.folder / "target/tribunal/latest").resolve())
        if "report" in commands:
            yield "report", self.time("report", run_folder)
        if "export" in commands:
            for export_format in EXPORT_FORMATS:
                yield f"export {export_format}", self.time("export", run_folder, "--as", export_format)
        if "replay" in commands:
            yield "replay", self.time("replay", run_folder)
        if "shrink" in commands and has_failed:
            yield "shrink", self.time("shrink", run_folder)

    def time(self, *arguments: str) -> Cost:
        """Runs the binary once, and says on standard error what that has cost."""
        limit_s = self.build.limit_s
        files_before = self.files()
        ran = run_command(["prlimit", f"--cpu={limit_s}", self.build.binary, *arguments], self.folder)
        written_bytes = sum(file.size for file in self.files() - files_before)
        # The kernel counts in ticks, so it may end a process shortly before the limit.
        was_stopped = ran.code < 0 and ran.cpu_s > limit_s - 1
        cost = Cost(ran.cpu_s, ran.largest_mib, written_bytes, ran.code, was_stopped)
        print(f"{self.case.name}: {self.build.binary} {arguments[0]}: {cost.cpu_s:.2f} s", file=sys.stderr, flush=True)
        if not cost.has_answered and not was_stopped:
            print(*ran.text.splitlines()[-LINES_OF_AN_ERROR:], sep="\n", file=sys.stderr)
        return cost

    def files(self) -> set[FileVersion]:
        statuses = {path: path.lstat() for path in self.folder.rglob("*") if path.is_file()}
        return {FileVersion(path, status.st_mtime_ns, status.st_size) for path, status in statuses.items()}


@dataclass(frozen=True)
class FileVersion:
    """A file as it is at one moment."""

    path: Path
    modified_ns: int
    size: int


def renamed(scenario: str) -> str:
    """The same scenario with the name "copy", because `compare` takes no two with one name."""
    return re.sub(r"^name *=.*$", 'name = "copy"', scenario, count=1, flags=re.MULTILINE)
