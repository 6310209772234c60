"""Programs in Python, Java and Node, each a producer and a member of a group, under scenarios of the catalog. What they saw
must agree with the verdict of `serve --scenario`, and with the history that a replay reads off the frames."""

import concurrent.futures
import contextlib
import itertools
import json
import subprocess
import time
import tomllib
from pathlib import Path

from clients import BY_NAME
from cluster import Failed, Tribunal
from places import DEBUG, HERE, TRIBUNAL
from program import Program, acknowledgements
from rotation import todays

# Each must end with partitions that take writes, because real brokers are not healed at the end.
SCENARIOS = [
    "leader-crash-keeps-acknowledged-records", "leader-power-loss-keeps-acknowledged-records",
    "controller-loss-elects-another-controller", "fenced-broker-stays-out-of-isr", "lagging-follower-leaves-and-rejoins-isr",
    "leaders-return-to-preferred-replicas", "quorum-survives-loss-of-a-minority", "rack-loss-keeps-acknowledged-records",
    "reassignment-under-load-loses-nothing", "rolling-restart-loses-nothing",
]
CLIENTS = ["confluent-kafka", "kafka-clients", "kafkajs"]
# Records a second of each producer, the length of a scenario, and the time that clients may take after it, in seconds.
RATE, SECONDS, DRAIN = 60, 30, 130
# Trials mostly wait, so several run side by side.
AT_ONCE = 5


class Docked(Tribunal):
    """Our brokers under a scenario, with a recording."""

    def commands(self):
        return {"serve": [str(TRIBUNAL), "serve", "--listen", f"127.0.0.1:{self.ports[0]}", *map(str, self.flags)]}


def replay(recording, *flags, build=TRIBUNAL):
    """The result of a replay, in which every promise must hold."""
    command = [build, "replay", recording, "--message-format", "json", *flags]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    if done.returncode:
        raise Failed(f"the replay of {recording} ended with {done.returncode}: {done.stdout[-3_000:]}{done.stderr[-1_000:]}")
    return json.loads(done.stdout)


def unread(member, acknowledged):
    reads = [event for event in member.read() if event["event"] == "read"]
    return acknowledged - {(read["partition"], offset) for read in reads for offset in range(read["first"], read["last"] + 1)}


def work(bootstrap, topic, folder):
    """Runs the programs until each group has read everything. Returns the partitions and offsets that were acknowledged."""
    with contextlib.ExitStack() as stack:
        def start(name, command, **options):
            program = Program(BY_NAME[name], command, folder, f"{name}-{command}", bootstrap, topic["name"], **options)
            stack.callback(program.kill)
            return program

        partitions = ",".join(map(str, range(topic.get("partitions", 1))))
        members = [start(name, "member", group=name) for name in CLIENTS]
        producers = [start(name, "load", partitions=partitions, rate=RATE, seconds=SECONDS, prefix=name) for name in CLIENTS]
        acknowledged = set()
        for producer in producers:
            producer.wait(SECONDS + DRAIN)
            acknowledged |= {(partition, offset) for partition, offset, _ in acknowledgements(producer.out) if offset is not None}
        deadline = time.monotonic() + DRAIN
        for member in members:
            while missing := unread(member, acknowledged):
                if time.monotonic() > deadline:
                    raise Failed(f"{member.label} has not read {len(missing)} acknowledged records, first {min(missing)}")
                time.sleep(0.2)
        return acknowledged


def trial(name, values, folder):
    path, recording = HERE / f"../../scenarios/catalog/{name}.toml", folder / "recording"
    scenario = tomllib.loads(path.read_text())
    topic, flags = scenario["topic"][0], ["--scenario", path, "--record", recording, "--record-values", values]
    with Docked(folder, scenario.get("cluster", {}).get("brokers", 3), flags) as cluster:
        acknowledged = work(cluster.bootstrap, topic, folder)
    # Real clients need not reach the rare states that a scenario asks of one of its many simulated runs.
    said = cluster.log_of("serve")
    missing = [line for line in said.splitlines() if line.startswith("MISSING") and not line.endswith("did not happen")]
    if "VIOLATION" in said or missing or cluster.processes["serve"].returncode not in (0, 100) or not acknowledged:
        raise Failed(f"{name}: the programs missed none of {len(acknowledged)} records, and serve says:\n{said}")
    replayed = replay(recording, "--out", folder / "runs")
    if replay(recording, "--no-report", build=DEBUG / "tribunal")["hash"] != replayed["hash"]:
        raise Failed(f"{name}: the debug build replays to another hash")
    run = Path(replayed["folder"])
    history = [json.loads(line) for line in (run / "history.jsonl").read_text().splitlines()]
    for event in ["acknowledged", "polled"]:
        told = {(int(line["partition"].split("/")[1]), line["offset"]) for line in history if line["event"] == event}
        if acknowledged - told:
            raise Failed(f"{name}: the history does not have {min(acknowledged - told)} as {event}")
    if any("kafka" in line.get("value", "") for line in history) != (values == "all"):
        raise Failed(f"{name}: the values of the history do not fit --record-values {values}")
    faults = json.loads((run / "verdict.json").read_text())["faults"]
    if not faults:
        raise Failed(f"{name}: no fault has struck:\n{said}")
    print(f"dock: {name}: {faults} faults; programs, verdict and replay agree on {len(acknowledged)} records", flush=True)


def judge(folder):
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        rows = todays(zip(SCENARIOS, itertools.cycle(["hash", "all", "none"])))
        list(pool.map(lambda row: trial(*row, folder / row[0]), rows))
