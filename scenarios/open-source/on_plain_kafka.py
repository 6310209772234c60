#!/usr/bin/env python3
"""Shows a defect of this folder without Tribunal. It exits with 100 if records are lost or duplicated.

It needs a JDK, kcat, the programs of install.sh, and the loopback ports 23000 to 23004.
"""

import argparse
import json
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

HERE = Path(__file__).resolve().parent
CONTROLLER_PORT, DATABASE_PORT = 23000, 23004
BOOTSTRAP = "127.0.0.1:23001"


class Cluster:
    """Broker 1 is also the controller, has the input and the internal topics, and never fails."""

    def __init__(self, kafka: Path, cleanup: ExitStack) -> None:
        self.java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{kafka}/libs/*"]
        self.cleanup = cleanup
        self.sent: list[str] = []
        self.admin = AdminClient({"bootstrap.servers": BOOTSTRAP, "log_level": 0})
        self.start_broker(1)
        self.create("in", [[1]])
        self.group = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "relay", "log_level": 0})
        cleanup.callback(self.group.close)
        # This creates the offsets topic while there is only one broker.
        self.is_committed()

    def start(self, name: str, *command: str | Path) -> subprocess.Popen[bytes]:
        with open(f"{name}.log", "ab") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        return process

    def start_broker(self, node: int) -> subprocess.Popen[bytes]:
        controller = f"127.0.0.1:{CONTROLLER_PORT}"
        settings = {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "listeners": f"PLAINTEXT://127.0.0.1:{CONTROLLER_PORT + node}" + (f",CONTROLLER://{controller}" if node == 1 else ""),
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{controller}",
            "log.dirs": f"data-{node}",
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
        }
        file = Path(f"{node}.properties")
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        if not Path(f"data-{node}").exists():
            output(*self.java, "kafka.tools.StorageTool", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAZA", "--config", file)
        process = self.start(f"broker-{node}", *self.java, "kafka.Kafka", file)
        wait_until(lambda: node in self.admin.list_topics(timeout=120).brokers)
        return process

    def create(self, topic: str, replicas: list[list[int]]) -> None:
        self.admin.create_topics([NewTopic(topic, len(replicas), replica_assignment=replicas)])[topic].result()

    def send(self) -> None:
        """Writes four more records in one batch."""
        ids = [f"r{len(self.sent) + index}" for index in range(4)]
        lines = "".join(json.dumps({"id": one}) + "\n" for one in ids)
        subprocess.run(["kcat", "-P", "-b", BOOTSTRAP, "-t", "in"], input=lines, text=True, check=True)
        self.sent += ids

    def is_committed(self) -> bool:
        try:
            return bool(self.group.committed([TopicPartition("in", 0)], timeout=120)[0].offset == len(self.sent))
        except KafkaException:
            # The coordinator is still starting.
            return False

    def relay(self) -> None:
        """Sends records, and waits until the program has committed all its input."""
        self.send()
        wait_until(self.is_committed)


def output(*command: str | Path) -> list[str]:
    return subprocess.check_output(command, text=True, timeout=120).splitlines()


def arrived() -> list[str]:
    settings = ["-X", "isolation.level=read_committed", "-X", "fetch.wait.max.ms=10"]
    return [json.loads(line)["id"] for line in output("kcat", "-Ceq", "-b", BOOTSTRAP, "-t", "out", *settings)]


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("no progress for 180 s; see the logs")
        time.sleep(0.2)


def faust(cluster: Cluster) -> list[str]:
    cluster.create("out", [[1]])
    command = [sys.executable, str(HERE / "faust_relay.py"), "worker", "--without-web"]
    worker = cluster.start("faust", *command)
    cluster.relay()
    # Faust has just committed, and does so every 2.8 s.
    cluster.send()
    wait_until(lambda: len(arrived()) == len(cluster.sent))
    worker.kill()
    cluster.start("faust", *command)
    cluster.relay()
    return arrived()


def kafkajs(cluster: Cluster) -> list[str]:
    second = cluster.start_broker(2)
    cluster.create("out", [[1, 2], [2, 1]])
    cluster.start("kafkajs", "node", HERE / "kafkajs_relay.js")
    cluster.relay()
    second.terminate()
    second.wait()
    # Broker 2 returns as a follower, while the producer still takes it for a leader.
    cluster.start_broker(2)
    cluster.relay()
    cluster.relay()
    return arrived()


def forward(client: socket.socket, armed: threading.Event) -> None:
    """Connects a client to PostgreSQL. Once armed, it resets the connection at the next COPY."""
    with client, socket.socket(socket.AF_UNIX) as server:
        server.connect("postgres/.s.PGSQL.5432")
        while True:
            source = select.select([client, server], [], [])[0][0]
            if not (data := source.recv(65536)):
                return
            if source is client and armed.is_set() and b"copy " in data:
                armed.clear()
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return
            (server if source is client else client).sendall(data)


def proxy(listener: socket.socket, armed: threading.Event) -> None:
    while True:
        threading.Thread(target=forward, args=(listener.accept()[0], armed), daemon=True).start()


def telegraf(cluster: Cluster) -> list[str]:
    postgres = HERE.parent / "examples/databases/postgres.sh"
    cluster.cleanup.callback(output, postgres, "stop")
    if cluster.start("postgres", postgres, "start", "SELECT 1").wait():
        sys.exit("PostgreSQL does not start; see postgres.log")
    armed = threading.Event()
    threading.Thread(target=proxy, args=(socket.create_server(("127.0.0.1", DATABASE_PORT)), armed), daemon=True).start()
    os.environ.update(BROKER=BOOTSTRAP, DATABASE_URL=f"postgres://postgres@127.0.0.1:{DATABASE_PORT}/postgres")
    cluster.start("telegraf", "telegraf", "--config", HERE / "telegraf.conf")
    cluster.relay()
    armed.set()
    cluster.relay()
    cluster.relay()
    return output(postgres, "query", "SELECT id FROM kafka_consumer")


def watermill(cluster: Cluster) -> list[str]:
    leader, follower = cluster.start_broker(2), cluster.start_broker(3)
    cluster.create("out", [[2, 3]])
    cluster.start("watermill", "watermill-relay")
    cluster.relay()
    wait_until(lambda: len(arrived()) == len(cluster.sent))
    follower.send_signal(signal.SIGSTOP)
    # The follower's waiting fetch must end empty. The pause is too short to remove it from the ISR.
    time.sleep(1)
    cluster.send()
    time.sleep(1)
    leader.kill()
    follower.send_signal(signal.SIGCONT)
    cluster.relay()
    return arrived()


def main() -> None:
    cases = {case.__name__: case for case in (faust, kafkajs, telegraf, watermill)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kafka", type=Path, help="the folder of a Kafka release")
    parser.add_argument("program", choices=cases)
    args = parser.parse_args()
    kafka, folder = args.kafka.resolve(), tempfile.mkdtemp()
    # PostgreSQL may run as another user.
    os.chmod(folder, 0o711)
    os.chdir(folder)
    os.environ.update(KAFKA_BOOTSTRAP_SERVERS=BOOTSTRAP, TMPDIR=folder)
    print(f"the logs are in {folder}", flush=True)
    with ExitStack() as cleanup:
        cluster = Cluster(kafka, cleanup)
        counts = Counter(cases[args.program](cluster))
    lost = [one for one in cluster.sent if counts[one] == 0]
    duplicated = [one for one in cluster.sent if counts[one] > 1]
    print(f"{len(cluster.sent)} inputs are committed; lost: {lost}; duplicated: {duplicated}")
    sys.exit(100 if lost or duplicated else 0)


if __name__ == "__main__":
    main()
