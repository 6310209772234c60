#!/usr/bin/env python3
"""Tests of --deterministic with the programs of scenarios/examples.

They need Linux, and `tests/interop/install.sh python_clients kafkajs_client example_programs postgresql`.
"""

import argparse
import contextlib
import itertools
import json
import re
import shutil
import subprocess
import sys
import time
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop/runner"))

from checkpoints import require_same_trial  # noqa: E402
from cluster import Failed, end_in_order  # noqa: E402
from examples import ENVIRONMENT, EXAMPLES, VIOLATED, Workspace  # noqa: E402
from measured import memory_kib, run_command  # noqa: E402
from rotation import todays  # noqa: E402

# The example service of each program. The pytest suite tests its service.
PROGRAMS = {
    "confluent-kafka": "billing",
    "aiokafka": "alerts",
    "kafkajs": "tickets",
    "java": "refunds",
    "spring-kafka": "shipping",
    "spring-boot": "bookings",
    "kafka-streams": "loyalty",
    "franz-go": "ledger",
    "pytest": "billing",
}
SLOW_NODE_START = """for (let step = 0; step < 100; step++) {
  require("fs").existsSync(require("crypto").pbkdf2Sync("a", "b", 20_000, 8, "sha256").toString("hex"));
}
"""
# For an example in each language: its source, the place of a harmless edit, that edit, and the command that builds it.
EDITS = {
    "payments": ("payments.py", r"import os\n", 'print("starting"); __import__("time").sleep(%d / 1000)\n', "true"),
    "tracking": ("tracking.js", r"require\(.*\n", 'console.log("starting"); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, %d);\n', "true"),
    "clicks": ("clicks/main.go", r"func main\(\) {\n", 'println("starting", len(make([]byte, %d<<20)))\n', "go build -o built ./clicks"),
    "audit-log": ("AuditLog.java", r"void main\(.*\n", 'System.out.println("starting"); Thread.sleep(%d);\n', "javac -proc:none -d built AuditLog.java"),
}
BUILT = {"clicks": "./built", "audit-log": f"java -cp built:{ENVIRONMENT['CLASSPATH']} AuditLog"}
# The goals: how many times faster than in real time the single faults are covered, and the memory of Tribunal itself.
LEAST_SPEEDUP = {"confluent-kafka": 10, "kafkajs": 10, "spring-kafka": 3}
MOST_MEMORY_MIB = 150


def toml(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{json.dumps(key)} = {toml(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)


def write_scenario(workspace: Workspace, program: str) -> str:
    """Writes the example's scenario with faults, and with input that outlasts them. Returns the file's name."""
    scenario = tomllib.loads((workspace.folder / f"{PROGRAMS[program]}.toml").read_text())
    for topic in scenario["topic"]:
        topic.update(replication=3, min_insync=2)
    for workload in scenario["workload"]:
        workload.update({"rate": "5/s", "for": "30s"})
    scenario["duration"] = "30s"
    commit = "EndTxn" if scenario["delivery"][0]["guarantee"] == "exactly-once" else "OffsetCommit"
    scenario["fault"] = [
        {"random": {"kinds": ["crash", "pause", "reset", "elect"], "mean_interval": "3s", "from": "1s", "until": "26s"}},
        # A kill at a fixed time could come before a JVM has started.
        {"at": "0s", "request": {"api": commit, "nth": 3, "event": "kill"}},
    ]
    if program == "pytest":
        shutil.copy(HERE / "test_invoices.py", workspace.folder)
        scenario["serve"] = {"command": ["sh", "-c", "pytest -q -s test_invoices.py"]}
    (workspace.folder / "faults.toml").write_text("".join(f"{key} = {toml(value)}\n" for key, value in scenario.items()))
    return "faults.toml"


def run_arguments(scenario: str, seed: int, out: str) -> list[str]:
    return ["run", scenario, "--deterministic", "--seed", str(seed), "--no-report", "--out", out, "--message-format", "json"]


def messages(workspace: Workspace, label: str, kind: str) -> list[dict[str, Any]]:
    """The complete JSON messages of one type in a log, which also has standard error."""
    lines = workspace.log(label).split("\n")[:-1]
    return [json.loads(line) for line in lines if line.startswith(f'{{"type":"{kind}"')]


@contextlib.contextmanager
def busy_processes(count: int) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(process.kill)
        yield


def run_once(workspace: Workspace, scenario: str, seed: int, label: str) -> tuple[tuple[str, str], list[bytes]]:
    """Runs the corrected twin. Returns the trace hash and the verdict, and the lines of output.jsonl."""
    with workspace.start(label, True, *run_arguments(scenario, seed, label)) as process:
        code = process.wait(600)
    runs = messages(workspace, label, "run")
    workspace.require(len(runs) == 1, label, f"{label} exited with {code} and reported {len(runs)} runs")
    run = runs[0]
    # A run that a limit ends would repeat without testing the program.
    workspace.require(run["verdict"] in ("held", "violated"), label, f"the verdict of {label} is {run['verdict']}")
    folder = workspace.folder / run["folder"]
    faults = [json.loads(line) for line in (folder / "faults.jsonl").read_text().splitlines()]
    kills = sum('event = "kill"' in fault["text"] for fault in faults)
    workspace.require(kills, label, f"{label} did not kill the app")
    workspace.require(len(faults) > kills, label, f"{label} had no broker fault")
    file = folder / "output.jsonl"
    output = file.read_bytes().splitlines() if file.exists() else []
    workspace.require(output, label, f"{label} has no output in {file}")
    return (run["trace_hash"], run["verdict"]), output


def repeats(workspace: Workspace, program: str, seeds: int) -> str:
    scenario = write_scenario(workspace, program)
    # Python lists its working folder, so each run must find the same logs there.
    for seed, repeat in itertools.product(range(seeds), ["first", "second", "loaded"]):
        (workspace.folder / f"seed-{seed}-{repeat}.log").touch()
    seed_of_hash: dict[str, int] = {}
    lines = held = 0
    for seed in range(seeds):
        result, output = run_once(workspace, scenario, seed, f"seed-{seed}-first")
        for label, busy in [(f"seed-{seed}-second", 0), (f"seed-{seed}-loaded", 2)]:
            with busy_processes(busy):
                other_result, other_output = run_once(workspace, scenario, seed, label)
            # The output is compared first, because its first difference says more than two hashes.
            for number, (first, other) in enumerate(itertools.zip_longest(output, other_output), 1):
                if first != other:
                    raise Failed(f"{label} differs from the first run at line {number} of output.jsonl\n{first!r}\n{other!r}")
            if other_result != result:
                raise Failed(f"{label} has the trace hash and verdict {other_result}, but the first run has {result}")
        trace_hash, verdict = result
        if seed_of_hash.setdefault(trace_hash, seed) != seed:
            raise Failed(f"seeds {seed_of_hash[trace_hash]} and {seed} both have the trace hash {trace_hash}")
        lines, held = lines + len(output), held + (verdict == "held")
    return f"{seeds} seeds repeat, with {lines} lines of output; {held} held"


def images(workspace: Workspace, program: str) -> str:
    """Runs a scenario as a trial of a hunt does: without images, then to make them, and then from them."""
    folder = workspace.folder / "images"
    folder.mkdir()
    if program == "kafkajs":
        # The example alone starts too quickly to be worth an image.
        script = workspace.folder / "tickets.js"
        script.write_text(SLOW_NODE_START + script.read_text())
    # That file has every request with its time in nanoseconds.
    serve = ["serve", "--deterministic", "--scenario", write_scenario(workspace, program), "--orders", "order.json"]
    runs = set()
    for shared in [None, str(folder), str(folder)]:
        (workspace.folder / "order.json").write_text(json.dumps({"result": "observed.json", "images": shared}))
        with workspace.start("serve", True, *serve) as process:
            process.wait(600)
        runs.add(((workspace.folder / "observed.json").read_text(), workspace.log("serve")))
        (workspace.folder / "observed.json").unlink()
    workspace.require(len(runs) == 1, "serve", "the requests or the output differ with images")
    used = sum(json.loads(history.read_text())["credit"] > 0 for history in folder.glob("*.json"))
    workspace.require(used, "serve", "no process has started from an image")
    return f"the same requests and output; starts from images: {used}"


def checkpoints(workspace: Workspace, program: str) -> str:
    file = workspace.folder / f"{PROGRAMS[program]}.toml"
    faults = ["input = { records = 9 }", 'request = { api = "Fetch", event = "kill" }']
    file.write_text(file.read_text() + "".join(f"\n[[fault]]\nepisode = 1\n{fault}\n" for fault in faults))
    require_same_trial(workspace.tribunal, workspace.folder, file.name, ENVIRONMENT | {"FIXED": "1"})
    return "the same trace from a checkpoint"


def hunts(workspace: Workspace, twin_budget: str) -> str:
    flags = ("--deterministic",)
    (workspace.folder / "replay.log").touch()
    record, _ = workspace.hunt("mistake", False, "3m", workspace.example.failure, *flags)
    with workspace.start("replay", False, "replay", "mistake-out/latest") as process:
        code = process.wait(600)
    workspace.require(code == VIOLATED, "replay", f"the replay exited with {code}, not {VIOLATED}")
    workspace.require("identical" in workspace.log("replay"), "replay", "the replay does not say that it is identical")
    _, _, twin = workspace.twin(twin_budget, *flags)
    return f"found in {record['wall_s']:.0f} s and replayed; twin {twin}"


def elsewhere(workspace: Workspace, *arguments: str, fixed: bool = False) -> tuple[int, str]:
    """Runs Tribunal in a copy of the folder, as another user, with other variables and a longer PATH."""
    copy = workspace.folder.with_name("another-folder-with-a-longer-name")
    shutil.copytree(workspace.folder, copy, symlinks=True, copy_function=shutil.copy, dirs_exist_ok=True, ignore=shutil.ignore_patterns("latest"))
    other = {f"LAPTOP_{number}": "x" for number in range(30)} | {"USER": "someone", "HOME": str(copy), "FIXED": str(int(fixed))}
    environment = ENVIRONMENT | other | {"PATH": f"/opt/tools/bin:{ENVIRONMENT['PATH']}:/opt/more/bin"}
    command = ["unshare", "--map-user=4711", "--map-group=4711", str(workspace.tribunal), *arguments, "--deterministic", "--no-report"]
    done = run_command(command, copy, environment)
    return done.code, done.text[-2500:]


def portable(workspace: Workspace, name: str) -> str:
    file, place, statement, build = EDITS[name]
    source = workspace.folder / file
    original = source.read_text()

    def edit(count: int) -> None:
        """Lets the program print and sleep at its start."""
        added = "".join(statement % (7 * number) for number in range(1, count + 1))
        source.write_text(re.sub(place, lambda found: found[0] + added, original, count=1))
        subprocess.run(build, shell=True, cwd=workspace.folder, env=ENVIRONMENT, check=True)

    edit(0)
    workspace.example = workspace.example._replace(command=BUILT.get(name, workspace.example.command))
    record, _ = workspace.hunt("mistake", False, "3m", workspace.example.failure, "--deterministic", "-j", "1")
    saved, run = record["findings"][0]["scenario"], (workspace.folder / "mistake-out/latest").resolve()
    code, said = elsewhere(workspace, "replay", str(run))
    if code != VIOLATED or "identical" not in said:
        raise Failed(f"the finding does not replay elsewhere\n{said}")
    for count in range(1, 6):
        edit(count)
        if (result := elsewhere(workspace, "run", saved))[0] != VIOLATED:
            raise Failed(f"the regression does not fail after edit {count}\n{result[1]}")
    if "not reproduced" not in (said := elsewhere(workspace, "replay", str(run))[1]):
        raise Failed(f"the edits have not changed the run\n{said}")
    if (result := elsewhere(workspace, "run", saved, fixed=True))[0] != 0:
        raise Failed(f"the corrected twin fails the regression\n{result[1]}")
    return "identical elsewhere, fails after five edits, and passes once fixed"


def cover_single_faults(workspace: Workspace, label: str, *flags: str) -> tuple[float, int]:
    """Hunts the twin until its single faults are done. Returns the wall time in seconds, and the faults injected."""
    arguments = ["hunt", *workspace.example.flags.split(), *flags, "--single-faults", "-j", "1", "--budget", "30m"]
    began = time.monotonic()
    with workspace.start(label, True, *arguments, "--no-report", "--out", label) as process:
        process.wait(2400)
    wall_s = time.monotonic() - began
    record = json.loads((workspace.folder / label / "hunt.json").read_text())
    workspace.require(not record["findings"], label, f"the {label} hunt blames the corrected twin")
    injected, left_out = (sum(kind[key] for kind in record["coverage"]["kinds"].values()) for key in ("injected", "left_out"))
    untried = left_out - record["coverage"]["too_slow"]
    workspace.require(injected and not untried, label, f"the {label} hunt injected {injected} faults and left out {untried}")
    return wall_s, injected


def peak_memory_mib(workspace: Workspace, program: str) -> float:
    peak_kib = 0
    earlier: dict[int, int] = {}
    with workspace.start("memory", True, *run_arguments(write_scenario(workspace, program), 0, "memory")) as process:
        deadline = time.monotonic() + 600
        while process.poll() is None and time.monotonic() < deadline:
            peaks = dict(memory_kib(process.pid, "VmHWM", workspace.tribunal))
            # Between fork and exec a child shows its parent's memory, so a process counts from its second sample.
            peak_kib, earlier = max(peak_kib, sum(kib for pid, kib in peaks.items() if pid in earlier)), peaks
            time.sleep(0.01)
    workspace.require(process.returncode == 0, "memory", f"the run exited with {process.returncode}")
    workspace.require(peak_kib, "memory", "the run ended before its memory was measured")
    return peak_kib / 1024


def benchmark(workspace: Workspace, program: str) -> str:
    memory_mib = peak_memory_mib(workspace, program)
    simulated_s, simulated_faults = cover_single_faults(workspace, "deterministic", "--deterministic")
    real_s, real_faults = cover_single_faults(workspace, "real-time", "--real-time")
    result = (
        f"real time: {real_faults} faults in {real_s:.1f} s; deterministic: {simulated_faults} faults in {simulated_s:.1f} s; "
        f"{real_s / simulated_s:.1f} times faster; {memory_mib:.0f} MiB"
    )
    if real_s < LEAST_SPEEDUP[program] * simulated_s or memory_mib > MOST_MEMORY_MIB:
        raise Failed(f"{result}; the goals are {LEAST_SPEEDUP[program]} times and {MOST_MEMORY_MIB} MiB")
    return result


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", type=Path, metavar="TRIBUNAL", help="the executable")
    parser.add_argument("work", type=Path, metavar="WORK", help="a folder for logs and runs; WORK/PART/NAME is replaced")
    subparsers = parser.add_subparsers(dest="part", required=True)
    parts: dict[str, tuple[list[str], str]] = {
        "repeats": (list(PROGRAMS), "each seed gives the same trace and output three times, once under load"),
        "images": (["kafkajs", "java", "spring-boot"], "a run has the same requests and output with and without images"),
        "checkpoints": (list(PROGRAMS)[:-1], "a trial has the same trace from a checkpoint of its start"),
        "hunts": (list(EXAMPLES), "each mistake is found and replays, and no corrected twin is blamed"),
        "portable": (list(EDITS), "a finding replays in another shell, and its regression survives harmless edits"),
        "benchmark": (list(LEAST_SPEEDUP), "the time to cover all single faults against real time, and Tribunal's memory"),
    }
    for part, (names, about) in parts.items():
        subparser = subparsers.add_parser(part, help=about)
        subparser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(names)} [default: all]")
    subparsers.choices["repeats"].add_argument("--seeds", type=int, default=10, metavar="N", help="[default: 10]")
    subparsers.choices["hunts"].add_argument("--twin-budget", default="1m", metavar="TIME", help="[default: 1m]")
    args = parser.parse_args()
    known = parts[args.part][0]
    if unknown := set(args.names) - set(known):
        parser.error(f"{args.part} has no {', '.join(sorted(unknown))}; there are {', '.join(known)}")
    if args.part == "repeats" and args.seeds < 1:
        parser.error("--seeds must be at least 1")
    args.names = args.names or todays(known)
    return args


def main() -> None:
    args = parse_arguments()
    end_in_order()
    failures = []
    for name in args.names:
        folder = args.work.resolve() / args.part / name
        shutil.rmtree(folder, ignore_errors=True)
        workspace = Workspace(folder, PROGRAMS.get(name, name), args.tribunal)
        began = time.monotonic()
        try:
            if args.part == "repeats":
                result = repeats(workspace, name, args.seeds)
            elif args.part == "images":
                result = images(workspace, name)
            elif args.part == "checkpoints":
                result = checkpoints(workspace, name)
            elif args.part == "hunts":
                result = hunts(workspace, args.twin_budget)
            elif args.part == "portable":
                result = portable(workspace, name)
            else:
                result = benchmark(workspace, name)
        except (AssertionError, Failed, subprocess.TimeoutExpired) as why:
            failures.append(f"{name}, in {workspace.folder}: {why}")
            result = f"FAILED: {str(why).splitlines()[0]}"
        print(f"{name:16} {time.monotonic() - began:4.0f} s  {result}", flush=True)
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
