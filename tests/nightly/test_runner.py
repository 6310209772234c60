"""Runs .ci/nightly in a repository whose parts only note that they have run."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PARTS = """
note() { echo "$1" >>target/notes; }
alone+=(first table)
part_first() { check note first; }
part_second() { check test ! -e target/broken; check note "second $DAY"; }
part_table() { rows 2 each_of_todays note a b c d e; }
part_waits() { [[ ! -e target/broken ]] || { timeout 60 sleep 60 & echo $! >target/pid; wait; }; }
"""


class Checkout:
    def __init__(self, folder):
        self.folder, self.table = folder, folder / ".ci/nightly-results.md"
        shutil.copytree(ROOT / ".ci", folder / ".ci", ignore=shutil.ignore_patterns("parts", self.table.name, "linters"))
        for name in [".ci/parts", "tests/interop/runner", "target"]:
            (folder / name).mkdir(parents=True)
        shutil.copy(ROOT / "tests/interop/runner/rotation.py", folder / "tests/interop/runner")
        (folder / ".ci/parts/parts.sh").write_text(PARTS)
        (folder / ".gitignore").write_text("target\n")
        script = "git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a && git rev-parse --short=8 HEAD"
        self.commit = subprocess.check_output(script, shell=True, cwd=folder, text=True).strip()

    def run(self, *words, code=0):
        (self.folder / "target/notes").write_text("")
        environment = {**os.environ, "TRIBUNAL": "unused", "CARGO_TARGET_DIR": "target"}
        done = subprocess.run([self.folder / ".ci/nightly", *words], env=environment, capture_output=True, text=True, check=False)
        self.said = done.stdout + done.stderr
        assert done.returncode == code, self.said
        return (self.folder / "target/notes").read_text().splitlines()

    def row(self, part):
        (line,) = (line for line in self.table.read_text().splitlines() if line.startswith(f"| `{part}`"))
        return [cell.strip() for cell in line.split("|")[2:-1]]

    def edit(self, part, column, value):
        cells = self.row(part)
        old = f"`{part}` | " + " | ".join(cells)
        cells[column] = value
        self.table.write_text(self.table.read_text().replace(old, f"`{part}` | " + " | ".join(cells)))


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_a_run_replaces_only_its_rows_and_marks_uncommitted_changes(checkout):
    checkout.run("first", "second")
    second = checkout.row("second")
    assert (second[0], second[2], checkout.row("table")[0]) == ("passed", checkout.commit, "not run")
    (checkout.folder / "new").touch()
    assert checkout.run("first") == ["first"]
    assert (checkout.row("first")[2], checkout.row("second")) == (checkout.commit + "+", second)


def test_a_failure_stops_nothing_and_keeps_its_day_until_it_passes(checkout):
    checkout.run("second")
    (checkout.folder / "target/broken").touch()
    assert checkout.run("second", "first", "--day", "1970-01-08", code=1) == ["first", "second 7"]
    assert checkout.run("second", code=1) == ["second 7"]
    assert checkout.row("second")[0] == "FAILED" and checkout.row("second")[5].endswith(f"at {checkout.commit}")
    (checkout.folder / "target/broken").unlink()
    assert checkout.run("second") == ["second 7"]
    assert checkout.run("second") != ["second 7"]


def test_the_oldest_parts_run_first_if_they_fit(checkout):
    checkout.run("first", "second", "waits")
    checkout.edit("second", 1, "2001-01-01 00:00:00")
    checkout.edit("waits", 1, "2000-01-01 00:00:00")
    checkout.edit("waits", 3, "11 min 0 s")
    assert checkout.run("--for", "10m", "--day", "1970-01-01") == ["a", "b", "second 0", "first"]
    assert "no time for waits" in checkout.said
    checkout.run("--for", "10m", "waits", code=1)


def test_two_parts_run_at_a_time_unless_one_must_be_alone(checkout):
    checkout.run("second", "first", "waits")
    events = [" ".join(line.split()[:2]) for line in checkout.said.splitlines()]
    assert events[:3] == ["== first", "-- first:", "== second"]
    (checkout.folder / ".ci/parts/pair.sh").write_text(
        "part_reads() { until [[ -e target/written ]]; do sleep 0.05; done; }\npart_writes() { touch target/written; }\n"
    )
    checkout.run("reads", "writes", "--limit", "1m")


def test_days_take_turns_through_a_table(checkout):
    assert [checkout.run("table", "--day", f"1970-01-0{day}") for day in (2, 3)] == [["c", "d"], ["a", "e"]]
    before = checkout.table.read_text()
    assert checkout.run("table", "--all-rows") == list("abcde")
    assert checkout.table.read_text() == before


def test_a_part_is_stopped_at_its_limit_with_its_children(checkout):
    (checkout.folder / "target/broken").touch()
    checkout.run("waits", "--limit", "2s", code=1)
    assert checkout.row("waits")[0] == "TIMED OUT"
    state = Path("/proc", (checkout.folder / "target/pid").read_text().strip(), "stat")
    time.sleep(0.2)
    assert not state.exists() or state.read_text().split()[2] == "Z"


def test_bad_input_is_refused_before_anything_runs(checkout):
    for words, text in [(["first", "frist"], "there is no part frist"), (["--for", "45"], "write it like 45m")]:
        assert checkout.run(*words, code=2) == [] and text in checkout.said
    checkout.run("first")
    checkout.edit("first", 3, "long")
    damaged = checkout.table.read_text()
    assert checkout.run("second", code=1) == [] and "nightly-results.md:9: " in checkout.said
    assert checkout.table.read_text() == damaged
