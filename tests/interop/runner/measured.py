"""Runs the commands of test harnesses and benchmarks, and measures their time and memory."""

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Ran:
    code: int
    text: str
    wall_s: float
    # These two include the descendants that have been waited for.
    cpu_s: float
    largest_mib: int


def run_command(
    command: Iterable[str | Path],
    cwd: Path,
    env: Mapping[str, str] | None = None,
    log: Path | None = None,
    watch: Callable[[int], None] | None = None,
    stdin: Path = Path(os.devnull),
) -> Ran:
    """Both streams go to `log`, or to a temporary file. `watch` gets the process id ten times a second."""
    began = time.monotonic()
    with (
        log.open("w+b") if log else tempfile.TemporaryFile() as output,
        stdin.open("rb") as lines,
        subprocess.Popen(list(command), cwd=cwd, env=env, stdin=lines, stdout=output, stderr=output) as process,
    ):
        try:
            while not (ended := os.wait4(process.pid, os.WNOHANG if watch else 0))[0] and watch:
                watch(process.pid)
                time.sleep(0.1)
            process.returncode = os.waitstatus_to_exitcode(ended[1])
        finally:
            process.terminate()
        output.seek(0)
        text, usage = output.read().decode(errors="replace"), ended[2]
    return Ran(process.returncode, text, time.monotonic() - began, usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10)


def memory_kib(pid: int, field: str, executable: Path | None = None) -> Iterator[tuple[int, int]]:
    """A field of /proc/PID/status by process id, for a process and its descendants, or only for those that run an executable."""
    process = Path(f"/proc/{pid}")
    # A process may end at any moment.
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if not executable or (process / "exe").samefile(executable):
            lines = (process / "status").read_text().splitlines()
            yield pid, sum(int(line.split()[1]) for line in lines if line.startswith(f"{field}:"))
        for children in process.glob("task/*/children"):
            for child in children.read_text().split():
                yield from memory_kib(int(child), field, executable)


def cpu_seconds(pid: int) -> float:
    """Those of a running process and of all its descendants."""
    seconds = 0.0
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        seconds = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for children in Path(f"/proc/{pid}").glob("task/*/children"):
            seconds += sum(cpu_seconds(int(child)) for child in children.read_text().split())
    return seconds
