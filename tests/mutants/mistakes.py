#!/usr/bin/env python3
"""Plants the mistakes of tests/mutants/mistakes in the brokers, and asks whether the model checker and a hunt catch them.

mistakes/tuning.toml has those with which the judges may be improved. mistakes/held-out.toml measures them on mistakes that they
were not tuned on, so its names are printed only on request. mistakes/beliefs.toml tests the rules about beliefs.
In each, `wrong` replaces `correct`, which occurs once in `file`, inside a function.
A judge that misses a mistake fails the run, unless the mistake lists it: missed_by = ["check"].

    tests/mutants/mistakes.py --set all --judge check

It works in OUT/copy, so nothing here changes. One build has all mistakes, and the variable MUTANT switches one on.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
import switches  # noqa: E402

HERE = Path(__file__).resolve().parent
REPO = HERE.parent.parent
SETS = ("tuning", "held-out", "beliefs")
JUDGES = {
    "check": ["check", "--order", "breadth", "--budget", "2s", "--fail-fast"],
    "hunt": ["hunt", "--seeds=0..384", "--fail-fast", "--no-shrink", "--no-report", "--jobs=1"],
}
# Exit codes of tribunal. A search that uses up its budget is inconclusive, and exits with 120.
CAUGHT, MISSED = 100, {"check": (0, 120), "hunt": (0,)}
FINDINGS = {
    "check": re.compile(r"^FAIL (?P<where>[^:\n]+):.*\n +(?P<property>[^:\n]+):", re.M),
    "hunt": re.compile(r"^FAIL (?:\[.*?\] )?(?P<property>.+) (?P<where>seed \w+)", re.M),
}
# A mistake may loop for ever. A judge gets so many seconds.
PATIENCE = 900
FUNCTION = re.compile(r"^(?P<indent> *)(pub(\(.*\))? )?(const )?fn ", re.M)


@dataclass
class Mistake:
    """An entry of a set. Its number is the value of MUTANT that switches it on."""

    number: int
    set: str
    name: str
    area: str
    harm: str
    file: str
    correct: str
    wrong: str
    missed_by: list[str] = field(default_factory=list)


@dataclass
class Verdict:
    """The outcome is caught, missed or error. The detail is the finding or the error."""

    outcome: str
    detail: str
    seconds: float


def load() -> list[Mistake]:
    """The mistakes of all sets, numbered from 1."""
    mistakes: list[Mistake] = []
    for of in SETS:
        for entry in tomllib.loads((HERE / "mistakes" / f"{of}.toml").read_text())["mistake"]:
            try:
                mistake = Mistake(len(mistakes) + 1, of, **entry)
            except TypeError as error:
                sys.exit(f"{entry.get('name', of)}: {error}")
            if not set(mistake.missed_by) <= set(JUDGES):
                sys.exit(f"{mistake.name}: missed_by must be a list of judges: {', '.join(JUDGES)}")
            if any(other.name == mistake.name for other in mistakes):
                sys.exit(f"{mistake.name}: two mistakes have this name")
            mistakes.append(mistake)
    return mistakes


def span(text: str, start: int, end: int) -> dict[str, dict[str, int]]:
    """A range of the text as a span of cargo-mutants."""
    places = {"start": start, "end": end}
    return {key: {"line": text.count("\n", 0, at) + 1, "column": at - text.rfind("\n", 0, at)} for key, at in places.items()}


def as_mutant(mistake: Mistake, text: str) -> dict[str, Any]:
    """The mistake as cargo-mutants would list it, which is what the switches take."""
    if (count := text.count(mistake.correct)) != 1:
        sys.exit(f"{mistake.name}: its `correct` text occurs {count} times in {mistake.file}, and must occur once")
    first = text.index(mistake.correct)
    last = first + len(mistake.correct)
    mutant = {"id": mistake.number, "file": mistake.file, "span": span(text, first, last), "replacement": mistake.wrong}
    for function in FUNCTION.finditer(text, 0, first):
        # rustfmt closes a function at the indentation of its signature.
        closing = f"\n{function['indent']}}}"
        start, end = function.end("indent"), text.find(closing, function.end()) + len(closing)
        returns = "".join(text[start : text.find("{\n", start)].partition("-> ")[1:])
        mutant["function"] = {"span": span(text, start, end), "return_type": returns}
        body = switches.body(text, mutant)  # type: ignore[no-untyped-call]
        if body and body[0] <= first and last <= body[1]:
            return mutant
    sys.exit(f"{mistake.name}: its `correct` text is not inside the body of a function that can be switched")


def plant(mistakes: list[Mistake], copy: Path) -> Any:
    """Writes the copy with every mistake behind its switch. Returns the ranges of the switches."""
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    paths = subprocess.run(listing, cwd=REPO, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    sources = {path: (REPO / path).read_bytes() for path in paths if (REPO / path).is_file()}
    mutants = [as_mutant(mistake, sources.get(mistake.file, b"").decode()) for mistake in mistakes]
    return switches.plant(sources, copy, mutants)  # type: ignore[no-untyped-call]


def build(mistakes: list[Mistake], copy: Path, ranges: Any, target: Path) -> None:
    """Builds the copy. Warnings are not shown, because they would quote held-out mistakes."""
    command = ["cargo", "build", "--release", "--locked", "-p", "tribunal"]
    print(f"{' '.join(command)} in {copy}", file=sys.stderr, flush=True)
    os.environ["CARGO_TARGET_DIR"] = str(target)
    done = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)
    if done.returncode:
        refused = switches.refused(copy, ["--package=tribunal"], ranges)  # type: ignore[no-untyped-call]
        sys.exit("\n".join(f"{one.name}: {refused[one.number]}" for one in mistakes if one.number in refused) or done.stderr)


def attempt(judge: str, command: list[str], number: int) -> Verdict:
    """Runs a judge with the mistake of this number. No mistake has the number 0."""
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="tribunal-mistake-") as scratch:
        try:
            done = subprocess.run(
                command,
                cwd=scratch,
                env=os.environ | {"MUTANT": str(number), "NO_COLOR": "1"},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                errors="replace",
                timeout=PATIENCE,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return Verdict("error", f"no end after {PATIENCE} s", PATIENCE)
    seconds = time.monotonic() - began
    if done.returncode in MISSED[judge]:
        return Verdict("missed", "", seconds)
    if done.returncode == CAUGHT:
        found = FINDINGS[judge].search(done.stdout)
        return Verdict("caught", f"{found['property']} in {found['where']}" if found else "no property is named", seconds)
    return Verdict("error", " | ".join([f"exit code {done.returncode}", *done.stdout.strip().splitlines()[-3:]]), seconds)


def judge_all(mistakes: list[Mistake], commands: dict[str, list[str]], jobs: int) -> list[str]:
    """Prints the verdicts and the scores. Returns what fails the run."""
    trials = [(mistake, judge) for mistake in mistakes for judge in commands]
    caught: dict[tuple[str, str], list[bool]] = {}
    wrong = []
    with ThreadPoolExecutor(jobs) as pool:
        # A judge that finds nothing takes minutes, so the trials do not wait for it.
        without_mistake = pool.map(lambda judge: attempt(judge, commands[judge], 0), commands)
        verdicts = pool.map(lambda trial: attempt(trial[1], commands[trial[1]], trial[0].number), trials)
        for judge, verdict in zip(commands, without_mistake, strict=True):
            if verdict.outcome != "missed":
                pool.shutdown(cancel_futures=True)
                sys.exit(f"{judge} fails without a mistake: {verdict.detail}")
        for (mistake, judge), verdict in zip(trials, verdicts, strict=True):
            print(f"{judge}\t{verdict.outcome}\t{mistake.name}\t{verdict.detail or '-'}\t{verdict.seconds:.1f} s", flush=True)
            caught.setdefault((mistake.set, judge), []).append(verdict.outcome == "caught")
            if verdict.outcome == "error":
                wrong.append(f"{mistake.name}: {judge} gives no verdict: {verdict.detail}")
            elif verdict.outcome == "missed" and judge not in mistake.missed_by:
                wrong.append(f"{mistake.name}: {judge} misses it, and its missed_by does not say so")
    for (of, judge), results in caught.items():
        print(f"{of}: {judge} catches {sum(results)} of {len(results)}", flush=True)
    return wrong


def absolute(path: str) -> Path:
    return Path(path).resolve()


def main() -> None:
    """Plants all mistakes, and judges the chosen ones."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--set", choices=(*SETS, "all"), help="the mistakes to judge [default: tuning; all with --only]")
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME", help="only these mistakes")
    parser.add_argument("--judge", choices=(*JUDGES, "both"), default="both", help="[default: both]")
    parser.add_argument("--plant-only", action="store_true", help="write the copy, and print the value of MUTANT for each name")
    parser.add_argument("--no-build", action="store_true", help="take the program of the last build")
    parser.add_argument("--binary", type=absolute, metavar="PATH", help="take this build of the copy, and do not build")
    parser.add_argument("--out", type=absolute, default=REPO / "target/mistakes", metavar="DIR", help="default: target/mistakes")
    # The budget of a search is real time, so judges that share a core catch less.
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="judges at a time [default: 1]")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    mistakes, of = load(), args.set or ("all" if args.only else "tuning")
    chosen = [one for one in mistakes if of in (one.set, "all") and (not args.only or one.name in args.only)]
    if unknown := set(args.only) - {one.name for one in chosen}:
        parser.error(f"not in the set `{of}`: {', '.join(sorted(unknown))}")
    copy = args.out / "copy"
    ranges = plant(mistakes, copy)
    if args.plant_only:
        print("\n".join(f"{one.number}\t{one.name}" for one in chosen))
        return
    target = Path(os.environ.get("CARGO_TARGET_DIR") or copy / "target").resolve()
    if not (args.no_build or args.binary):
        build(mistakes, copy, ranges, target)
    binary = args.binary or target / "release/tribunal"
    if not (binary.is_file() and os.access(binary, os.X_OK)):
        sys.exit(f"{binary} is not a program")
    commands = {judge: [str(binary), *JUDGES[judge]] for judge in JUDGES if args.judge in (judge, "both")}
    sys.exit("\n".join(judge_all(chosen, commands, args.jobs)) or None)


if __name__ == "__main__":
    main()
