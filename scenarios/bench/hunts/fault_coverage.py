#!/usr/bin/env python3
"""Measures the share of the single faults that a hunt injects into ten correct services.

It needs `tests/interop/install.sh python_clients kafkajs_client example_programs`, and a release build or TRIBUNAL.
"""

import argparse
import concurrent.futures
import json
import statistics
import subprocess
import sys
import tempfile
import typing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tests/interop/runner"))

from examples import ENVIRONMENT
from measured import run_command
from places import REPO, TRIBUNAL
from rotation import todays

HERE = Path(__file__).resolve().parent
# The goals, in percent.
MEDIAN_INJECTED, LEAST_INJECTED, MOST_MISSED = 80, 40, 10


class Service(typing.NamedTuple):
    command: list[str]
    source: str = "orders"
    sink: str = "copies"
    identity: str = "json:id"


class Result(typing.NamedTuple):
    """Percentages: of the possible faults, and of those that were aimed at a request."""

    injected: float
    missed: float
    exit_code: int


SERVICES = {
    "python-at-least-once": Service(["python3", str(REPO / "scenarios/examples/python/billing.py")], sink="invoices"),
    "go-at-least-once": Service(["relay"]),
    "spring-at-least-once": Service(["java", "Shipping"], sink="shipments", identity="json:order.id"),
    "javascript-at-least-once": Service(["node", str(HERE / "relay.js")]),
    "python-exactly-once": Service(["python3", str(HERE / "relay.py")]),
    "streams-at-least-once": Service(["java", "StreamsRelay"]),
    "go-exactly-once": Service(["ledger"], "payments", "entries"),
    "javascript-exactly-once": Service(["node", str(HERE / "relay.js")]),
    "spring-exactly-once": Service(["java", "SpringRelay"]),
    "streams-exactly-once": Service(["java", "StreamsRelay"]),
}

# The goals are those of short timers. With Kafka's, real time mostly measures how long a group waits for its members.
SCENARIO = """name = "{name}"
cluster = {{ defaults = "short", fault_atlas = true }}
topic = [{{ name = "{source}", partitions = 3, replication = 3 }}, {{ name = "{sink}", replication = 3 }}]
app = [{{ name = "service", command = {command}, env = {{ FIXED = "1", GUARANTEE = "{guarantee}" }} }}]
delivery = [{{ from = "{source}", to = "{sink}", guarantee = "{guarantee}", match = "json:id", match_output = "{identity}" }}]

[[workload]]
kind = "producer"
topic = "{source}"
serializer = "json"
keys = 5
partitioner = "key"
rate = "40/s"
for = "500ms"
"""


def hunt(name: str, budget: str, folder: Path, environment: dict[str, str]) -> Result:
    fields = SERVICES[name]._asdict() | {"command": json.dumps(SERVICES[name].command)}
    (folder / f"{name}.toml").write_text(SCENARIO.format(name=name, guarantee=name.partition("-")[2], **fields))
    command = [TRIBUNAL.resolve(), "hunt", "--scenario", f"{name}.toml", "--budget", budget, "--out", f"{name}.json"]
    command += ["--real-time", "--min-coverage", "0"]
    code = run_command(command, folder, environment, folder / f"{name}.log").code
    record = json.loads((folder / f"{name}.json").read_text())
    kinds = record["coverage"]["kinds"].values()
    injected, missed, left_out = (sum(kind[key] for kind in kinds) for key in ("injected", "not_injected", "left_out"))
    possible = injected + missed + left_out
    result = Result(100 * injected / max(possible, 1), 100 * missed / max(injected + missed, 1), code)
    print(f"{name:25} {possible:8} {injected:8} {int(result.injected):4} % {missed:12} {record['trials']:6} "
          f"{record['wall_s']:4.0f} s {code:4}", flush=True)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SERVICE", help=f"of {', '.join(SERVICES)} [default: all]")
    parser.add_argument("--budget", default="3m", metavar="TIME", help="for each hunt [default: 3m]")
    parser.add_argument("--side-by-side", type=int, default=1, metavar="N", help="hunts at a time, each without -j [default: 1]")
    args = parser.parse_args()
    if unknown := set(args.names) - set(SERVICES):
        parser.error(f"no service is called {', '.join(sorted(unknown))}; there are {', '.join(SERVICES)}")
    folder = Path(tempfile.mkdtemp(prefix="tribunal-coverage-"))
    print(f"logs and reports: {folder}")
    environment = ENVIRONMENT | {"CLASSPATH": f"{folder}:{ENVIRONMENT['CLASSPATH']}"}
    subprocess.run(["javac", "-d", folder, *HERE.glob("*.java")], env=environment, check=True)
    print("service                   possible injected  share not injected trials   time exit", flush=True)
    with concurrent.futures.ThreadPoolExecutor(args.side_by_side) as pool:
        results = list(pool.map(lambda name: hunt(name, args.budget, folder, environment), args.names or todays(SERVICES)))
    shares, missed = [result.injected for result in results], max(result.missed for result in results)
    print(f"injected: median {int(statistics.median(shares))} %, least {int(min(shares))} %; not injected: at most {missed:.0f} %")
    if any(result.exit_code for result in results):
        sys.exit("a hunt has blamed a correct service, or has no verdict")
    # The goal for the median is about all ten. Some of them have several times as many faults as the others.
    is_median_low = len(results) == len(SERVICES) and statistics.median(shares) < MEDIAN_INJECTED
    if is_median_low or min(shares) < LEAST_INJECTED or missed > MOST_MISSED:
        sys.exit(f"the goals are a median of {MEDIAN_INJECTED} %, at least {LEAST_INJECTED} %, and at most {MOST_MISSED} %")


if __name__ == "__main__":
    main()
