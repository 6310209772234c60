"""Damaged small files: the same damage to a folder of ours and to one of Apache Kafka, and what a start makes of it.

broker/server/tests/server/small_files.rs has every file in every state. Here are the rows in which Kafka's answer is worth having.
"""

import shutil
import subprocess
import time

from cluster import READY, Failed, Kafka, Tribunals
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from rotation import todays

TOPIC, RECORDS = "orders", 4
# All records are there; the partition is empty; the process ends.
SERVES, BEGINS, REFUSES = "serves", "begins anew", "refuses"
GARBAGE = b"\xff\xfe\x807\n\xc3\x28 x\xf0"
DAMAGE = {
    "missing": lambda path: path.unlink(),
    "empty": lambda path: path.write_bytes(b""),
    "garbage": lambda path: path.write_bytes(GARBAGE),
}
# The file, its damage, the outcome here, and the outcome in Kafka 4.1.1.
TABLE = [
    ("replication-offset-checkpoint", "garbage", SERVES, REFUSES),
    ("recovery-point-offset-checkpoint", "garbage", SERVES, REFUSES),
    ("log-start-offset-checkpoint", "garbage", SERVES, REFUSES),
    (".kafka_cleanshutdown", "empty", SERVES, SERVES),
    ("orders-0/leader-epoch-checkpoint", "garbage", SERVES, REFUSES),
    ("orders-0/00000000000000000000.index", "missing", SERVES, SERVES),
    ("orders-0/partition.metadata", "missing", BEGINS, BEGINS),
    ("orders-0/partition.metadata", "garbage", BEGINS, REFUSES),
    ("__cluster_metadata-0/quorum-state", "missing", REFUSES, SERVES),
    ("__cluster_metadata-0/quorum-state", "empty", REFUSES, REFUSES),
    # `--peers` names the cluster.
    ("meta.properties", "missing", SERVES, REFUSES),
    ("meta.properties", "empty", REFUSES, REFUSES),
]


def fill(cluster):
    """Writes the records, and shuts the cluster down."""
    with cluster:
        settings = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}
        admin = AdminClient(settings)
        admin.create_topics([NewTopic(TOPIC, 1, 1)])[TOPIC].result(READY)
        producer = Producer(settings)
        for n in range(RECORDS):
            producer.produce(TOPIC, str(n))
        if producer.flush(READY):
            raise Failed(f"{cluster.folder.name} has not acknowledged its records")
        # The files must be those of an orderly shutdown, for which Kafka may need over half a minute on a busy machine.
        cluster.processes[1].terminate()
        cluster.processes[1].wait(READY)


def outcome(cluster):
    """Starts the only broker of a cluster on the folder as it is."""
    cluster.start_node(1, wait=False)
    asker = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "nobody", "log_level": 0})
    deadline = time.monotonic() + READY
    try:
        while cluster.processes[1].poll() is None:
            try:
                _, end = asker.get_watermark_offsets(TopicPartition(TOPIC, 0), timeout=1) or (0, -1)
            except KafkaException:
                end = -1
            if end >= 0:
                return {RECORDS: SERVES, 0: BEGINS}.get(end, f"ends at {end}")
            if time.monotonic() > deadline:
                return "neither serves nor ends"
            time.sleep(0.2)
        return REFUSES
    finally:
        asker.close()
        cluster.kill(1)


def damaged(cluster, file, damage):
    data = cluster.folder / "data1"
    shutil.rmtree(data)
    shutil.copytree(cluster.folder / "whole", data)
    if damage != "missing":
        # A broker writes some of these files only once it has something to say in them.
        (data / file).touch()
    DAMAGE[damage](data / file)
    return outcome(cluster)


def refuses_kafkas_folder(ours, kafka):
    """A folder that Kafka wrote has metadata that our controller does not know. The refusal names a file and a remedy."""
    data = ours.folder / "data1"
    shutil.rmtree(data)
    shutil.copytree(kafka.folder / "whole", data)
    done = subprocess.run(ours.commands()[1], capture_output=True, text=True, timeout=READY, check=False)
    if done.returncode != 1 or done.stdout or not all(part in done.stderr for part in ["__cluster_metadata-0", "Apache Kafka"]):
        raise Failed(f"on a folder of Kafka's, serve ends with {done.returncode}:\n{done.stdout}{done.stderr}")
    if subprocess.run(["diff", "-rq", kafka.folder / "whole", data], check=False).returncode:
        raise Failed("serve has changed the folder of Kafka's that it refuses")


def judge(folder):
    ours, kafka = Tribunals(folder / "ours", brokers=1), Kafka(folder / "kafka")
    for cluster in (ours, kafka):
        fill(cluster)
        shutil.copytree(cluster.folder / "data1", cluster.folder / "whole")
    wrong = []
    for file, damage, *expected in todays(TABLE):
        found = [damaged(cluster, file, damage) for cluster in (ours, kafka)]
        print(f"{file}, {damage}: ours {found[0]}, Kafka {found[1]}", flush=True)
        if found != expected:
            wrong.append(f"{file}, {damage}: {found}, not {expected}")
    refuses_kafkas_folder(ours, kafka)
    if wrong:
        raise Failed("\n".join(wrong))
