"""Writes the fixtures of a release: make.py BINARY FOLDER [PART...]."""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from compression import zstd
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

BINARY, FOLDER = (Path(argument).resolve() for argument in sys.argv[1:3])
HERE = Path(__file__).resolve().parent
STORED = FOLDER / "stored"
ANY = "127.0.0.1:0"
SCHEMA = json.dumps({"schema": '"string"'})
ROUTES = {
    "console": [
        *(f"GET /{path}" for path in ["", "state", "metrics", "wait?until=in-sync"]),
        'POST /faults {"pause": {"broker": "leader:t/0"}, "for": "1h"}',
        "DELETE /faults",
        'POST /attach ["--create", "attached:1"]',
    ],
    "schema.registry.url": [
        f"POST /subjects/s/versions {SCHEMA}",
        f"POST /subjects/s {SCHEMA}",
        f"POST /compatibility/subjects/s/versions {SCHEMA}",
        f"POST /compatibility/subjects/s/versions/1 {SCHEMA}",
        *(f'PUT /config{s} {{"compatibility": "FULL"}}' for s in ["", "/s"]),
        *(f'PUT /mode{s} {{"mode": "READWRITE"}}' for s in ["", "/s"]),
        *(f"GET /{path}" for path in ["", "contexts", "subjects", "schemas", "schemas/types"]),
        *(f"GET /{path}" for path in ["config", "config/s", "mode", "mode/s"]),
        *(f"GET /v1/metadata/{what}" for what in ["id", "version"]),
        *(f"GET /subjects/s/versions{end}" for end in ["", "/latest", "/1/schema", "/1/referencedby"]),
        *(f"GET /schemas/ids/1{end}" for end in ["", "/schema", "/subjects", "/versions"]),
        *(f"DELETE /{path}" for path in ["config/s", "mode/s", "subjects/s/versions/1", "subjects/s?permanent=true"]),
    ],
}


def tribunal(line):
    # A deterministic run stores the names of its variables, and those of this machine do not belong in a fixture.
    env = {name: os.environ[name] for name in ["HOME", "PATH"]} if "--deterministic" in line else None
    return subprocess.run([BINARY, *line.split()], stdout=subprocess.PIPE, text=True, check=False, env=env).stdout


def write(name, lines):
    (FOLDER / name).write_text("".join(f"{line}\n" for line in lines))


@contextlib.contextmanager
def serve(line):
    command = [BINARY, "serve", "--listen", ANY, "--create", "t:1", *line.split()]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield dict(re.findall(r"(\S+)=(\S+?),?\s", process.stdout.readline()))
        finally:
            process.send_signal(signal.SIGINT)


def request(url, method, path, body=""):
    connection = http.client.HTTPConnection(url.split("/")[2], timeout=60)
    connection.request(method, path, body, {"Content-Type": "application/json"})
    return connection.getresponse().status


def produce(served):
    config = {"bootstrap.servers": served["bootstrap.servers"]}
    producer = Producer(config)
    for value in ["first", "second", "third"]:
        producer.produce("t", value)
        assert producer.flush(30) == 0
    return config


def transact(config):
    producer = Producer({**config, "transactional.id": "payments"})
    producer.init_transactions(60)
    for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("tx", value)
        producer.flush(30)
        end(30)
    consumer = Consumer({**config, "group.id": "billing", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    assert len(consumer.consume(3, 60)) == 3
    consumer.commit(offsets=[TopicPartition("t", 0, 2)], asynchronous=False)
    consumer.close()


def runs():
    shutil.copy(HERE / "scenario.toml", ".")
    tribunal("run scenario.toml --no-report")
    shutil.copytree("target/tribunal/latest", STORED / "run")
    for line, name in [
        ("shrink target/tribunal/latest", "plan.toml"),
        ("check replica --bug KIP-101", "counterexample.toml"),
    ]:
        path = Path(re.findall(r"tribunal replay (\S+)", tribunal(line))[-1])
        shutil.copy(path / "plan.toml" if path.is_dir() else path, STORED / name)
    page = Path(re.findall(r"\S+\.html", tribunal("hunt scenario.toml --seeds 0..2"))[-1])
    shutil.copy(page.with_suffix(".json"), STORED / "hunt.json")


LOSSY = """
name = "{name}"
duration = "20s"
cluster = {{ fault_atlas = false, {cluster} }}
topic = [{{ name = "t", partitions = 2, replication = 3 }}]
workload = [
    {{ kind = "producer", topic = "t", acks = 1, rate = "5/s" }},
    {{ kind = "group", group = "billing", topics = ["t"] }},
]
fault = [{{ at = "1s", partition = {{ isolate = "leader:t/0", clients = false }}, heal_after = "15s" }}]
"""
CLUSTERS = {
    "default-settings": "brokers = 3",
    "kafka-defaults": 'defaults = "kafka"',
    "replica-lists": "brokers = 4, assignment = { t = [[4, 2, 1], [3, 4]] }",
}


def plans() -> None:
    """The plans and verdicts of runs that lose records, with each way to give a cluster its settings and replicas."""
    for name, cluster in CLUSTERS.items():
        Path("lossy.toml").write_text(LOSSY.format(name=name, cluster=cluster))
        tribunal("run lossy.toml --seed 0 --no-report --out planned")
        folder = STORED / "plans" / name
        folder.mkdir(parents=True)
        for file in ["plan.toml", "verdict.json"]:
            shutil.copy(Path("planned/latest", file), folder)


def counterexample_with_operations() -> None:
    """A counterexample whose steps include writes and a DeleteRecords."""
    tribunal("check delete-records --bug KAFKA-9491 --out operations")
    shutil.copy("operations/delete-records/plan.toml", STORED / "counterexample-with-operations.toml")


SMALL = (
    "--create tx:1 --config offsets.topic.num.partitions=1 --config transaction.state.log.num.partitions=1"
    " --config group.initial.rebalance.delay.ms=0"
)


def data():
    with serve(f"--data data {SMALL} --registry {ANY}") as served:
        transact(produce(served))
        assert request(served["schema.registry.url"], "POST", "/subjects/t-value/versions", SCHEMA) == 200
    shutil.copytree("data", STORED / "data")


def recording():
    with serve(f"--brokers 2 --data recorded --record recording {SMALL}") as served:
        transact(produce(served))
    shutil.copytree("recording", STORED / "recording")


PRODUCER = """
import os
from confluent_kafka import Producer
offsets, producer = [], Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "client.id": f"shop-{os.getpid()}"})
producer.produce("orders", "order", on_delivery=lambda _, record: offsets.append(record.offset()))
producer.flush(30)
raise SystemExit(None if offsets == [0] else "the order is written twice")
"""


def program_hunt():
    Path("shop.py").write_text(PRODUCER)
    tribunal("hunt --brokers 1 --create orders:1:1 --budget 3m --fail-fast --regressions found -- python3 shop.py")
    record = Path("target/tribunal/hunt/hunt.json").read_text()
    (STORED / "program-hunt.json").write_text(record.replace(f"{sys.prefix}/", "").replace(f"{HERE.parents[1]}/", ""))
    shutil.copy(next(Path("found").iterdir()), STORED / "program-regression.toml")


def branched_plan():
    """The plan of a hunt's first find that has a branch."""
    tribunal("hunt --bug KIP-101 --seeds 0..300 --no-shrink --no-report --out branched")
    plans = sorted(Path("branched").rglob("plan.toml"))
    shutil.copy(next(plan for plan in plans if "[[branch]]" in plan.read_text()), STORED / "branched-plan.toml")


DRILLED = """
name = "shop"
cluster = { racks = ["a", "b", "c"], offsets_partitions = 1, settings = { "min.insync.replicas" = 2 } }
topic = [{ name = "orders", partitions = 1, replication = 3 }]
workload = [{ kind = "producer", topic = "orders", rate = "5/s", acks = 1 }]
"""


def drill():
    Path("shop.toml").write_text(DRILLED)
    tribunal("drill shop.toml --seeds 0..1 --out drill")
    (STORED / "drill").mkdir()
    for row in Path("drill").glob("*.toml"):
        shutil.copy(row, STORED / "drill")


def driver():
    """The driver that the release installs, and the folder of a run through it."""
    os.environ["TRIBUNAL_CACHE"] = str(Path("cache").resolve())
    shutil.copy(HERE / "scenario.toml", ".")
    tribunal("run scenario.toml --client librdkafka --repeats 0 --no-report --out driven")
    shutil.copytree("driven/latest", STORED / "driver-run")
    (STORED / "driver").mkdir()
    for name in ["librdkafka_driver.py", "protocol.py"]:
        shutil.copy(next(Path("cache").glob(f"client-librdkafka-*/{name}")), STORED / "driver")


def without_local_paths(text: str) -> str:
    """Replaces the names of the working folder, the home folder, and the folders of toolchains in /opt."""
    text = text.replace(str(Path.cwd()), ".").replace(f"{Path.home()}/", "~/")
    return re.sub(r"/opt/[\w.-]+", "/usr", text)


def copy_run(source: str, name: str) -> None:
    """Stores a folder without what `report` computes from it, and without the paths of this machine."""
    shutil.copytree(source, STORED / name, symlinks=True, ignore=shutil.ignore_patterns("charts", "csv", "*.html", "latest"))
    for inputs in (STORED / name).rglob("inputs.json"):
        inputs.write_text(without_local_paths(inputs.read_text()))
    for calls in (STORED / name).rglob("system-calls.txt.zst"):
        text = without_local_paths(zstd.decompress(calls.read_bytes()).decode())
        calls.write_bytes(zstd.compress(text.encode()))


def deterministic_hunt() -> None:
    """A service's first finding with its run, the record of a whole hunt, and a file that accepts its causes."""
    shutil.copytree(HERE / "relay", ".", dirs_exist_ok=True)
    subprocess.run(["cc", "relay.c", "-o", "relay"], check=True)
    hunt = "hunt --deterministic --scenario relay.toml --single-faults -j 1"
    tribunal(f"{hunt} --fail-fast --regressions first")
    shutil.copy(next(Path("first").iterdir()), STORED / "deterministic-finding.toml")
    copy_run("target/tribunal/latest", "deterministic-run")
    causes = re.findall(r"cause: +(.*)", tribunal(hunt))
    shutil.copy("target/tribunal/hunt/hunt.json", STORED / "deterministic-hunt.json")
    write("stored/accept.toml", (f'[[accept]]\ncause = "{cause}"\nreason = "The relay may lose records."' for cause in causes))


def first_finding(name: str, arguments: str) -> str:
    """Stores the first finding of a hunt in simulated time, its run and the hunt's record. Returns its cause."""
    printed = tribunal(f"hunt --deterministic --fail-fast -j 1 --budget 5m --regressions {name}-found {arguments}")
    [finding] = Path(f"{name}-found").iterdir()
    shutil.copy(finding, STORED / f"{name}-finding.toml")
    copy_run("target/tribunal/latest", f"{name}-run")
    shutil.copy("target/tribunal/hunt/hunt.json", STORED / f"{name}-hunt.json")
    return re.findall(r"cause: +(.*)", printed)[0]


def dense_hunt() -> None:
    """A finding of a dense trial, before and after shrinking, with the path of the lost record."""
    shutil.copytree(HERE / "relay", ".", dirs_exist_ok=True)
    subprocess.run(["cc", "relay.c", "-o", "relay"], check=True)
    with ThreadPoolExecutor() as pool:
        hunt = pool.submit(first_finding, "dense", "--scenario relay.toml")
        # The hunt deletes this file once it has shrunk the trial.
        while not (unshrunk := next(Path().glob("dense-found/unshrunk-*.toml"), None)) and not hunt.done():
            time.sleep(0.01)
        assert unshrunk, "the hunt has saved no trial"
        shutil.copy(unshrunk, STORED / "dense-trial.toml")
        hunt.result()


def suite_hunt() -> None:
    """A finding in one test of a suite, and a file that accepts its cause."""
    subprocess.run(["cc", HERE / "suite/suite.c", "-o", "shop.test"], check=True)
    cause = first_finding("suite", "--brokers 1 --create orders:1:1 -- ./shop.test")
    write("stored/suite-accept.toml", ["[[accept]]", f'cause = "{cause}"', 'reason = "This mistake is known."'])


CHECKED = """
name = "orders"
topic = [{ name = "orders", replication = 2 }]
workload = [{ kind = "producer", topic = "orders", acks = 1 }]
"""


def check() -> None:
    """The folder of `check`, with the counterexamples of a user's topic and of a configuration."""
    Path("orders.toml").write_text(CHECKED)
    tribunal("check orders.toml --out checked")
    tribunal("check replica --bug KIP-101 --out checked")
    copy_run("checked", "check")


def compare() -> None:
    """The folders of `compare`: for a scenario that loses records and one that does not, and for the first in two worlds."""
    lossy = (HERE / "scenario.toml").read_text()
    Path("lossy.toml").write_text(lossy)
    Path("safe.toml").write_text(lossy.replace("isolated-leader", "all-replicas").replace("acks = 1", 'acks = "all"'))
    tribunal("compare lossy.toml safe.toml --out compared")
    tribunal("compare lossy.toml --world turmoil --seeds 0..1 --out compared")
    copy_run("compared", "compare")


def kafka_run() -> None:
    """The folder of a run on Apache Kafka in simulated time."""
    shutil.copy(HERE / "scenario.toml", ".")
    tribunal("run scenario.toml --world kafka:4.1.1 --deterministic --no-report --out on-kafka")
    copy_run("on-kafka/latest", "kafka-run")


WITH_DATABASE = """
name = "invoices"
cluster = { brokers = 1 }
topic = [{ name = "in" }, { name = "out" }]
app = [{ name = "db", server = "postgres" }, { name = "relay", command = ["./relay"] }]
workload = [{ kind = "producer", topic = "in", idempotent = false, rate = "4/s", for = "3s" }]
delivery = [{ from = "in", to = "out", guarantee = "at-least-once" }]
fault = [{ at = "1s", crash = { broker = "app:db", power = "lost" }, restart_after = "500ms" }]
"""


def postgres_run() -> None:
    """The folder of a run in which PostgreSQL loses power and recovers."""
    subprocess.run(["cc", HERE / "relay/relay.c", "-o", "relay"], check=True)
    Path("invoices.toml").write_text(WITH_DATABASE)
    tribunal("run invoices.toml --deterministic --seed 0 --no-report --out with-database")
    copy_run("with-database/latest", "postgres-run")


def routes():
    with serve(f"--console {ANY} --registry {ANY}") as served:
        asked = [(server, route) for server in reversed(ROUTES) for route in ROUTES[server]]
        write("routes.txt", (f"{to} {request(served[to], *route.split(' ', 2))} {route}" for to, route in asked))


STORED.mkdir(parents=True, exist_ok=True)
with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
    on_kernel = [runs, plans, counterexample_with_operations, branched_plan, drill, check, compare]
    simulated = [deterministic_hunt, dense_hunt, suite_hunt, postgres_run, kafka_run]
    for part in [data, recording, program_hunt, *on_kernel, *simulated, driver, routes]:
        if part.__name__ in sys.argv[3:] or not sys.argv[3:]:
            part()
