#!/usr/bin/env python3
"""Checks that each figure has the value of its run's history wherever it is shown.

Each seed gives a scenario of figures.py or phases.py, or one with transactions, a killed producer or no producer. The figures of
history.py must be those of the JSON, the replay, the page's headline, tables and charts, the CSV files, a comparison and a sweep.
"""

import argparse
import csv
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from random import Random

import figures
import phases
from history import PROMPT, History, quantile
from runs import Scenario, Table, seeds

Figures = dict[str, float | None]
# Where a figure is shown, its name in JSON, and its value there: a number, or a text with a unit.
Shown = tuple[str, str, float | str | None]
# The name of each figure in a headline, and in compare.csv with the factor of its unit there.
NAMES = {
    "acknowledged": ("acknowledged", "", 1),
    "lost": ("lost", "lost", 1),
    "availability": ("availability", "availability_percent", 100),
    "write_outage_s": ("longest outage", "outage_s", 1),
    "send_p50_s": ("send p50", "p50_ms", 1000),
    "send_p99_s": ("send p99", "p99_ms", 1000),
    "consumer_stall_s": ("consumer stall", "consumer_stall_s", 1),
    "peak_lag": ("peak lag", "peak_lag", 1),
}
# No run misses these. They make it measure what the page's tables show too.
OBJECTIVES = {"latency": {"p99": "1h"}, "availability": "0.001%", "longest_outage": "1h"}


def transactions(draw: Random) -> Scenario:
    """Records wait behind a commit. The outage may outlast the workload, so that some are never sent."""
    producer = {"rate": "10/s", "transactional_id": "x", "transaction_records": draw.choice([1, 4]), "abort_percent": draw.choice([0, 30])}
    fault: Table = draw.choice(
        [
            {"pause": {"broker": "coordinator:x"}, "for": f"{draw.randint(2, 12)}s"},
            {"request": {"api": "EndTxn", "delay": f"{draw.randint(1, 12)}s"}},
        ]
    )
    reader = {"kind": "group", "group": "g", "topics": ["t"], "members": 1, "isolation": "read-committed"}
    return Scenario(14, 3, producer, [{"at": f"{draw.randint(6, 11)}s"} | fault], draw.choice([1, 3]), others=[reader])


def killed_producer(draw: Random) -> Scenario:
    """It ends while its sends wait."""
    kill = {"at": f"{draw.randint(3, 5)}s", "rolling_restart": {"of": "producers", "every": "9s", "down": "2s", "stop": "kill"}}
    pause = {"at": "2s", "pause": {"broker": "broker 1"}, "for": f"{draw.randint(4, 7)}s"}
    return Scenario(12, 2, {"rate": "5/s"}, [pause, kill], draw.choice([1, 2]), others=[{"kind": "consumer", "topic": "t"}])


def refused(draw: Random) -> Scenario:
    """Every send fails at once, so there is no latency."""
    return Scenario(3, 1, {"rate": f"{draw.randint(1, 5)}/s", "value_size": 2000}, topic={"max_message_bytes": 1024})


def of_phases(kind: Callable[[Random], phases.Case]) -> Callable[[Random], Scenario]:
    return lambda draw: kind(draw).scenario


KINDS = {kind.__name__: kind for kind in [*figures.KINDS, transactions, killed_producer, refused]}
KINDS |= {f"phase {kind.__name__}": of_phases(kind) for kind in phases.KINDS}


def tribunal(program: Path, *arguments: object) -> str:
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, text=True, check=False)
    if done.returncode not in (0, 100, 120):
        raise SystemExit(f"{done.args} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def records(program: Path, kind: str, *arguments: object) -> list[Table]:
    lines = tribunal(program, *arguments, "--message-format", "json").splitlines()
    return [one for one in map(json.loads, lines) if one["type"] == kind]


def rows(file: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(file.read_text().splitlines()))


def tables(page: str) -> Iterator[dict[str, str]]:
    """Each row of a page's tables, by its headers."""
    for table in re.findall(r"<table.*?</table>", page, re.DOTALL):
        header, *body = (re.findall(r"<t[hd](?: [^>]*)?>(.*?)</t[hd]>", row) for row in table.split("</tr>"))
        yield from (dict(zip(header, row, strict=False)) for row in body if row)


def charts(page: str) -> dict[str, Table]:
    return {panel["id"]: panel for panel in json.loads(page.split('id="data">')[1].split("</script>")[0])["panels"]}


def agrees(shown: float | str | None, value: float | None) -> bool:
    """A text may be rounded to its last digit, and a share rounded down."""
    if shown in (None, "", "–") or value is None:
        return shown in (None, "", "–") and value is None
    if not isinstance(shown, str):
        return abs(float(shown or 0) - value) <= 2e-6 + 1e-5 * value
    number, decimals, unit = re.findall(r"([\d,]+(?:\.(\d+))?) ?(ms|s|%)?", shown)[0]
    scale = {"ms": 1e-3, "%": 1e-2}.get(unit, 1)
    return bool(abs(float(number.replace(",", "")) * scale - value) <= (1 if unit == "%" else 0.5) * scale * 10 ** -len(decimals) + 2e-6)


def of_json(given: Table) -> Figures:
    waits = {f"{name}_s": (given[name] or {}).get("length_s") for name in ("write_outage", "consumer_stall")}
    return {"unsent": 0, "availability": None} | given | waits


def of_headline(place: str, pairs: list[tuple[str, str]]) -> Iterator[Shown]:
    yield from ((place, key, dict(pairs).get(name)) for key, (name, _, _) in NAMES.items())


def of_run(folder: Path) -> Iterator[Shown]:
    page = (folder / "report.html").read_text()
    yield from of_headline("the page's headline", re.findall(r"<dt>(.*?)</dt><dd>(.*?)</dd>", page))
    all_rows, panels = list(tables(page)), charts(page)
    send = next((row for row in all_rows if row.get("operation") == "send" and "p99" in row), {})
    yield from (("the table of latency", f"send_{name}_s", send.get(name)) for name in ("p50", "p99", "max"))
    yield "the table of latency", "timed", send.get("count", 0)
    yield "the page's text", "availability", next(iter(re.findall(r"<strong>([\d.]+%)</strong> of the sends", page)), None)
    longest = [row["longest"] for row in all_rows if row.get("longest", "–") != "–"]
    yield "the table of partitions", "long_outage_s", max(longest, key=lambda text: float(text.split()[0]), default=None)
    cells = [cell["to"] - cell["from"] for cell in panels.get("outages", {"cells": []})["cells"] if cell["shows_text"]]
    yield "the chart of outages", "long_outage_s", max(cells, default=None)
    peaks = [ms / 1e3 for layer in panels.get("quantiles", {"layers": []})["layers"] if layer["name"] == "max" for ms in layer["points"][1::2] if ms]
    yield "the chart of percentiles", "send_max_s", max(peaks, default=None)
    yield "unavailable.csv", "long_outage_s", max((float(row["length_s"]) for row in rows(folder / "csv/unavailable.csv")), default=None)
    bins = [row for row in rows(folder / "csv/latency.csv") if row["of"] == "all"]
    yield "latency.csv", "send_max_s", max((float(row["max_ms"]) / 1e3 for row in bins), default=None)
    yield "latency.csv", "timed", sum(int(row["sends"]) for row in bins)
    shares = [row for row in rows(folder / "csv/availability.csv") if row["of"] == "all"]
    if shares:
        yield "availability.csv", "availability", sum(int(row["available"]) for row in shares) / sum(int(row["sends"]) for row in shares)
    times = [float(row["latency_ms"]) / 1e3 for row in rows(folder / "operations.csv") if row["client"] != "prober" and is_timed(row)]
    yield "operations.csv", "send_p99_s", quantile(times, 990)


def is_timed(row: dict[str, str]) -> bool:
    return row["operation"] in ("send", "unsent", "slow-commit") and (row["outcome"] == "ok" or round(float(row["latency_ms"]), 6) > PROMPT * 1e3)


def of_comparison(place: str, folder: Path, ranges: Table) -> Iterator[Shown]:
    """The first side has one run."""
    page, row = (folder / "compare.html").read_text(), rows(folder / "compare.csv")[0]
    cells = {name: cell for own in reversed(list(tables(page))) for name, cell in own.items()}
    for key, (name, column, factor) in NAMES.items():
        if column:
            yield f"{place}'s compare.csv", key, float(row[column]) / factor if row[column] else None
            yield f"{place}'s JSON", key, ranges[column]["median"] / factor if column in ranges else None
            yield f"{place}'s table", key, cells.get(name)
    medians = [layer["points"] for layer in charts(page).get("outage", {"layers": []})["layers"] if layer["name"] == "median"]
    yield f"{place}'s chart", "write_outage_s", medians[0][1] if medians else None


def unscheduled(scenario: Scenario, history: History) -> list[str]:
    """The due times in the history are Tribunal's own, so they are compared with the rate. Only a client's start is left out."""
    sends = [write for write in history.writes if write.event == "send"]
    if not sends or any("rolling_restart" in fault for fault in scenario.faults):
        return []
    start, interval = float(scenario.producer.get("start", "0s")[:-1]), 1 / float(scenario.producer["rate"].removesuffix("/s"))
    ready = min(write.sent for write in sends)
    late = [(write, start + (write.record or 0) * interval) for write in sends]
    wrong = [(write, due) for write, due in late if not due - 1e-5 <= write.due <= max(due, ready) + 1e-5]
    return [f"history.jsonl has record {write.record} due at {write.due} s, and its rate at {due} s" for write, due in wrong[:1]]


def mistakes(program: Path, scenario: Scenario, work: Path, flags: list[str]) -> Iterator[str]:
    work.mkdir(parents=True, exist_ok=True)
    file = work / "generated.toml"
    has_readers = bool(scenario.others)
    objectives = OBJECTIVES | ({"delivery_latency": {"p99": "1h"}} if has_readers else {})
    file.write_text(replace(scenario, expect={"allow": scenario.expect.get("allow", [])} | objectives).text())
    verdict = records(program, "run", "run", file, "--seed", 0, "--out", work, *flags)[0]
    folder = Path(verdict["folder"])
    history, given = History(folder), of_json(verdict["figures"])
    recomputed, times = history.figures(), history.latencies()
    # test_key_figures.py recomputes those of readers. Here they must be the same everywhere.
    right = {key: given[key] for key in ("consumer_stall_s", "peak_lag")} | recomputed
    outage = recomputed["write_outage_s"] or 0
    right |= {"timed": len(times), "send_max_s": max(times, default=None), "long_outage_s": outage if round(outage, 9) >= PROMPT else None}
    stored = json.loads((folder / "verdict.json").read_text())
    shown: list[Shown] = [(place, key, own[key]) for place, own in [("the JSON", given), ("verdict.json", of_json(stored["figures"]))] for key in recomputed]
    shown += of_run(folder)
    measured = {one["name"]: one["measured"] and one["measured"] / {"ms": 1e3, "%": 100}.get(one["unit"], 1) for one in stored["objectives"]}
    shown.append(("the objective", "send_p99_s", measured["p99 latency"]))
    if has_readers:
        right["delivery_p99_s"] = measured["p99 delivery latency"]
        delivery = next((row for row in tables((folder / "report.html").read_text()) if row.get("operation") == "delivery"), {})
        shown.append(("the table of latency", "delivery_p99_s", delivery.get("p99")))
    line = next(line for line in tribunal(program, "replay", folder, "--out", work / "replay", "--no-report").splitlines() if " · lost " in line)
    shown += of_headline("the replay", re.findall(r"\s*(\D+?(?:p\d\d)?) (\d[^·]*)·?", line))
    sides = records(program, "written", "report", "--compare", folder, folder, "--out", work / "comparison")[0]["groups"]
    shown += of_comparison("a comparison", work / "comparison", sides[0]["figures"])
    sweep = ["sweep", file, "--knob", "cluster.brokers", "--values", scenario.brokers, "--seed", 0, "--out", work / "sweep", *flags]
    ranges = records(program, "sweep-point", *sweep)[0]["figures"]
    shown += of_comparison("a sweep", work / "sweep/generated", ranges)
    yield from (f"{place} has {key} = {value!r}, not {right[key]}" for place, key, value in shown if not agrees(value, right[key]))
    # A client library's start delays its first records in other ways.
    yield from unscheduled(scenario, history) if not flags else []


def drill_mistakes(program: Path, work: Path) -> Iterator[str]:
    """A drill of one seed has the figures of the run that each row links to."""
    work.mkdir(parents=True, exist_ok=True)
    scenario = replace(transactions(Random(0)), faults=[], topic={"min_insync": 2})
    (work / "drilled.toml").write_text(scenario.text())
    only = ["--only", "broker-crash,transaction-coordinator-crash", "--no-remedies", "--seeds", "0..1", "-j", 1]
    all_rows = records(program, "drill-row", "drill", work / "drilled.toml", *only, "--out", work)
    yield from ["the drill has no rows"] * (not all_rows)
    for row in all_rows:
        right = History(Path(row["report"]).parent).figures()
        for key in right.keys() & row["figures"].keys():
            value = (row["figures"][key] or {}).get("worst")
            if not agrees(value, right[key]):
                yield f"the row {row['name']} has {key} = {value}, not {right[key]}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("seeds", type=seeds, nargs="+", help="A..B")
    parser.add_argument("--drill", action="store_true", help="also check the rows of a drill")
    parser.add_argument("--flags", type=str.split, default=[], help="of each run, such as those of another world in simulated time")
    args = parser.parse_args()
    wrong = checked = 0
    for seed in (seed for some in args.seeds for seed in some):
        name = list(KINDS)[seed % len(KINDS)]
        found = list(mistakes(args.tribunal, KINDS[name](Random(seed)), args.work / str(seed), args.flags))
        wrong, checked = wrong + bool(found), checked + 1
        print("".join(f"{args.work / str(seed)} ({name}): {mistake}\n" for mistake in found), end="", flush=True)
    found = list(drill_mistakes(args.tribunal, args.work / "drill")) if args.drill else []
    print(*found, f"{checked - wrong} of {checked} runs have the figures of their history everywhere", sep="\n")
    return int(wrong > 0 or bool(found))


if __name__ == "__main__":
    sys.exit(main())
