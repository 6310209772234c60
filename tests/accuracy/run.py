"""Compares simulated outages and latencies with those of real brokers. See docs/reference/accuracy.md.

Run it on an idle machine. Finished real runs in the output folder are reused. It exits with 1 if an error is beyond its tolerance.
"""

import argparse
import csv
import math
import subprocess
import sys
from pathlib import Path
from statistics import median
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

SCENARIO = """\
name = "{name}"
duration = "{seconds}s"
fault = [{faults}]
topic = [{{ name = "orders", partitions = {partitions}, replication = {replication}, min_insync = 2 }}]
workload = [
    {{ kind = "producer", topic = "orders", rate = "50/s" }},
    {{ kind = "group", group = "billing", topics = ["orders"], {group} }},
]

[cluster]
{cluster}
{calibration}
"""


class Incident(NamedTuple):
    seconds: int
    faults: str
    # With one controller, on broker 1, a fault of another broker never hits it by chance.
    cluster: str = "controllers = 1"
    partitions: int = 3
    replication: int = 3
    group: str = 'members = 2, commit = "auto"'
    # The column that is compared, and the error in seconds that is always allowed.
    figure: str = "outage_s"
    allowed: float = 0.3
    # The median send is not judged where it may fall on either side of the outage, or the JVMs outnumber those of the calibration.
    judges_p50: bool = True


def zone_loss(controller_racks: list[str]) -> Incident:
    """Zone a has a broker. Where it lacks a majority, it has a standby controller, so that the active one is not hit by chance."""
    targets = ["rack:a"] if "a" in controller_racks else ["rack:a", "standby controller"]
    faults = ", ".join(f'{{ at = "12s", crash = {{ broker = "{target}" }}, restart_after = "20s" }}' for target in targets)
    cluster = f'racks = ["a", "b", "c"]\ndedicated_controllers = 3\ncontroller_racks = {controller_racks}'
    return Incident(40, faults, cluster, allowed=0.5, judges_p50=False)


def consumer_restart(protocol: str) -> Incident:
    """A stall depends on the time to the next heartbeat. The fault counts from an assignment, so that this is alike in both worlds."""
    fault = """{ when = { event = "partitions-assigned" }, after = "11s", \
rolling_restart = { of = "members:billing", every = "7s", down = "3500ms" } }"""
    return Incident(42, fault, partitions=6, group=f"members = 3, {protocol}", figure="consumer_stall_s", allowed=0.5)


INCIDENTS = {
    "healthy": Incident(25, ""),
    "leader-kill": Incident(40, '{ at = "10s", crash = { broker = "broker 2" } }'),
    "controller-kill": Incident(45, '{ at = "10s", crash = { broker = "controller" } }', "controllers = 3"),
    "rolling-restart": Incident(40, '{ at = "10s", rolling_restart = { every = "10s", down = "1s" } }', "controllers = 3"),
    "isolated-follower": Incident(
        30,
        """{ at = "1s", reassign = { partition = "orders/0", replicas = [2, 1, 3] } },
        { at = "3s", elect = { partition = "orders/0" } },
        { at = "10s", partition = { isolate = "broker 3" }, heal_after = "15s" }""",
        partitions=1,
    ),
    # A member's crash stops no producer: its outage is that of the readers.
    "member-crash": Incident(25, '{ at = "10s", crash = { broker = "member 0 of billing" } }', figure="slowest_delivery_s"),
    "slow-link": Incident(25, '{ at = "10s", slow_link = { between = ["broker 2", "broker 3"], latency = "300ms" }, for = "8s" }'),
    "zone-minority": zone_loss(["b", "c", "d"]),
    "zone-majority": zone_loss(["a", "a", "b"]),
    "dedicated-controller": Incident(
        25, '{ at = "10s", crash = { broker = "controller" } }', "dedicated_controllers = 3", allowed=0.5, judges_p50=False
    ),
    "no-spare-replica": Incident(
        55,
        '{ at = "5s", rolling_restart = { every = "17s", down = "8s" } }',
        "dedicated_controllers = 1",
        replication=2,
        allowed=0.5,
        judges_p50=False,
    ),
    "consumers-eager": consumer_restart('assignor = "range"'),
    "consumers-cooperative": consumer_restart('assignor = "cooperative-sticky"'),
    "consumers-kip-848": consumer_restart('protocol = "consumer", assignor = "uniform"'),
}


def write(out: Path, name: str, calibration: str) -> Path:
    path = out / f"{name}.toml"
    path.write_text(SCENARIO.format(name=name, calibration=calibration, **INCIDENTS[name]._asdict()))
    return path


def medians(table: Path, column: str) -> tuple[float, float]:
    """The median of a figure over the real runs, and over the simulated ones."""
    rows = list(csv.DictReader(table.read_text().splitlines()))
    real = [float(row[column]) for row in rows if not row["run"].endswith(" sim")]
    simulated = [float(row[column]) for row in rows if row["run"].endswith(" sim")]
    return median(real), median(simulated)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal")
    parser.add_argument("out", type=Path)
    parser.add_argument("--world", default="kafka:4.1.1")
    parser.add_argument("--runs", type=int, default=5)
    rows = list(INCIDENTS)[1:]
    parser.add_argument("--only", nargs="+", choices=rows, default=rows, metavar="ROW", help=f"some of: {', '.join(rows)}")
    args = parser.parse_args()

    def tribunal(*words: object) -> str:
        done = subprocess.run([args.tribunal, *map(str, words)], stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(done.stdout)
        return done.stdout

    args.out.mkdir(parents=True, exist_ok=True)
    fitted = args.out / "calibration.txt"
    if not fitted.exists():
        fitted.write_text(tribunal("calibrate", write(args.out, "healthy", ""), "--world", args.world))
    print(fitted.read_text(), "\nKafka / simulated (error) of outage or stall (s), p50 (ms) and p99 (ms)", flush=True)
    missed = False
    for name in todays(args.only):
        scenario, runs = write(args.out, name, fitted.read_text().split("[cluster]")[-1]), []
        for seed in range(args.runs):
            for world, folder in [(args.world, args.out / "real"), ("sim", args.out / "sim")]:
                runs.append(folder / name / hex(seed))
                if world == "sim" or not (runs[-1] / "verdict.json").exists():
                    tribunal("run", scenario, "--seed", seed, "--world", world, "--out", folder, "--no-report")
        tribunal("report", "--compare", *runs, "--out", args.out / name, "--png")
        incident, cells = INCIDENTS[name], []
        p50 = ("p50_ms", 0.25 if incident.judges_p50 else math.inf, 0.0)
        for column, share, least in [(incident.figure, 0.2, incident.allowed), p50, ("p99_ms", math.inf, 0.0)]:
            real, simulated = medians(args.out / name / "compare.csv", column)
            is_off = abs(simulated - real) > max(share * real, least)
            missed |= is_off
            cells.append(f"{real:,.2f} / {simulated:,.2f} ({simulated / real - 1:+.0%}){' MISSED' * is_off}")
        print(f"| {name} | {' | '.join(cells)} |", flush=True)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
