"""Compares simulated outages and latencies with those of real brokers. See docs/accuracy.md.

Run it on an idle machine. Finished real runs in the output folder are reused. It exits with 1 if an error is beyond its tolerance.
"""

import argparse
import csv
import subprocess
import sys
from pathlib import Path
from statistics import median

SCENARIO = """\
name = "{name}"
duration = "{seconds}s"
fault = [{faults}]
topic = [{{ name = "orders", partitions = {partitions}, replication = 3, min_insync = 2 }}]
workload = [
    {{ kind = "producer", topic = "orders", rate = "50/s" }},
    {{ kind = "group", group = "billing", topics = ["orders"], {group} }},
]

[cluster]
defaults = "kafka"
controllers = {controllers}
{calibration}
"""

# Seconds, controllers, partitions and faults. With one controller, on broker 1, a fault of another broker never hits it by chance.
INCIDENTS = {
    "healthy": (25, 1, 3, ""),
    "leader-kill": (40, 1, 3, '{ at = "10s", crash = { broker = "broker 2" } }'),
    "controller-kill": (45, 3, 3, '{ at = "10s", crash = { broker = "controller" } }'),
    "rolling-restart": (40, 3, 3, '{ at = "10s", rolling_restart = { every = "10s", down = "1s" } }'),
    "isolated-follower": (
        30,
        1,
        1,
        """{ at = "1s", reassign = { partition = "orders/0", replicas = [2, 1, 3] } },
        { at = "3s", elect = { partition = "orders/0" } },
        { at = "10s", partition = { isolate = "broker 3" }, heal_after = "15s" }""",
    ),
    "member-crash": (25, 1, 3, '{ at = "10s", crash = { broker = "member 0 of billing" } }'),
    "slow-link": (25, 1, 3, '{ at = "10s", slow_link = { between = ["broker 2", "broker 3"], latency = "300ms" }, for = "8s" }'),
}

# The keys of the group, in the rows that restart its members. These rows compare the consumer stall.
PROTOCOLS = {
    "consumers-eager": 'assignor = "range"',
    "consumers-cooperative": 'assignor = "cooperative-sticky"',
    "consumers-kip-848": 'protocol = "consumer", assignor = "uniform"',
}
# A stall depends on the time to the next heartbeat. The fault counts from an assignment, so that this is alike in both worlds.
ROLL_MEMBERS = """{ when = { event = "partitions-assigned" }, after = "11s", \
rolling_restart = { of = "members:billing", every = "7s", down = "3500ms" } }"""
INCIDENTS |= dict.fromkeys(PROTOCOLS, (42, 1, 6, ROLL_MEMBERS))


def write(out: Path, name: str, calibration: str) -> Path:
    seconds, controllers, partitions, faults = INCIDENTS[name]
    path = out / f"{name}.toml"
    shape = {"seconds": seconds, "controllers": controllers, "partitions": partitions}
    group = f"members = 3, {PROTOCOLS[name]}" if name in PROTOCOLS else 'members = 2, commit = "auto"'
    path.write_text(SCENARIO.format(name=name, group=group, faults=faults, calibration=calibration, **shape))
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
    for name in args.only:
        scenario, runs = write(args.out, name, fitted.read_text().splitlines()[-1]), []
        for seed in range(args.runs):
            for world, folder in [(args.world, args.out / "real"), ("sim", args.out / "sim")]:
                runs.append(folder / name / hex(seed))
                if world == "sim" or not (runs[-1] / "verdict.json").exists():
                    tribunal("run", scenario, "--seed", seed, "--world", world, "--out", folder, "--no-report")
        tribunal("report", "--compare", *runs, "--out", args.out / name, "--png")
        # A member's crash stops no producer: its outage is that of the readers.
        outage = "slowest_delivery_s" if name == "member-crash" else "outage_s"
        wait = ("consumer_stall_s", 0.2, 0.5) if name in PROTOCOLS else (outage, 0.2, 0.3)
        cells = []
        for column, share, least in [wait, ("p50_ms", 0.25, 0.0), ("p99_ms", float("inf"), 0.0)]:
            real, simulated = medians(args.out / name / "compare.csv", column)
            is_off = abs(simulated - real) > max(share * real, least)
            missed |= is_off
            cells.append(f"{real:,.2f} / {simulated:,.2f} ({simulated / real - 1:+.0%}){' MISSED' * is_off}")
        print(f"| {name} | {' | '.join(cells)} |", flush=True)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
