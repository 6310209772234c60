"""The logs of coordinators: Kafka's own decoders read ours, and our broker loads those that Kafka wrote."""

import re
import shutil
import time
from contextlib import suppress

from cluster import Failed, Tribunal
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from logs import OFFSETS, create

TOPIC = "work"
TRANSACTIONS = "__transaction_state"
# One partition of each internal topic, as the Apache Kafka of the judges has.
FLAGS = ["--config", "offsets.topic.num.partitions=1", "--config", "transaction.state.log.num.partitions=1",
         "--config", "group.initial.rebalance.delay.ms=0"]
# The states of transactions whose markers are written, in Kafka's numbers.
COMMITTED, ABORTED = "4", "5"
# How long a consumer may take to get its partitions, in seconds.
PATIENCE = 30


def consumer(bootstrap, group, **more):
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                     "enable.auto.commit": False, **more})


def join(member, group):
    """Subscribes, and waits for a partition."""
    member.subscribe([TOPIC])
    deadline = time.monotonic() + PATIENCE
    while not member.assignment():
        if time.monotonic() > deadline:
            raise Failed(f"a consumer of group {group} gets no partition")
        member.poll(0.1)


def fence(bootstrap):
    """Replaces a static member and lets it commit. Before it is refused, our coordinator writes a tombstone that Kafka does not."""
    twins = [consumer(bootstrap, "twins", **{"group.instance.id": "one", "log_level": 0}) for _ in range(2)]
    for twin in twins:
        join(twin, "twins")
    # A heartbeat may be refused first, so the error varies. The tombstone shows that the member was fenced.
    with suppress(KafkaException):
        twins[0].commit(offsets=[TopicPartition(TOPIC, 0, 1)], asynchronous=False)
    for twin in twins:
        twin.close()


def use(bootstrap):
    """Leaves records of every kind in the internal topics. Returns the committed offset of each group."""
    create(bootstrap, TOPIC, 1, 1)
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "a transaction"})
    producer.init_transactions(PATIENCE)
    committed = {}
    for group in ("members", "transactions", "aborted", "offsets", "kip-848"):
        member = consumer(bootstrap, group, **{"group.protocol": "consumer" if group == "kip-848" else "classic"})
        if group != "offsets":
            join(member, group)
        place = [TopicPartition(TOPIC, 0, 5 + len(committed), metadata=f"by {group}")]
        member.commit(offsets=place, asynchronous=False)
        committed[group] = place[0].offset
        if group in ("transactions", "aborted"):
            producer.begin_transaction()
            producer.produce(TOPIC, "in a transaction", partition=0)
            producer.flush(PATIENCE)
            place[0].offset += 100
            producer.send_offsets_to_transaction(place, member.consumer_group_metadata(), PATIENCE)
            if group == "aborted":
                producer.abort_transaction(PATIENCE)
            else:
                producer.commit_transaction(PATIENCE)
                committed[group] = place[0].offset
        member.close()
    return committed


def partition_of(folder, topic):
    """The folder of the first partition of a topic."""
    [partition] = [path for path in folder.rglob(f"{topic}-0") if path.is_dir()]
    return partition


def kafka_decodes_ours(folder, dump):
    """DumpLogSegments reads our internal topics and the snapshots of producers. `dump` runs it."""
    with Tribunal(folder, 1, FLAGS) as cluster:
        committed = use(cluster.bootstrap)
        fence(cluster.bootstrap)
    data = folder / "data"
    said = dump(sorted(partition_of(data, OFFSETS).glob("*.log")), "--offsets-decoder")
    for group, offset in committed.items():
        if not re.search(rf'"group":"{group}","topic":"{TOPIC}","partition":0.*"offset":{offset},', said):
            raise Failed(f"the decoder of offsets does not find that {group} has committed {offset}:\n{said[-3_000:]}")
    if not re.search(r'"protocolType":"consumer","generation":1,', said):
        raise Failed(f"the decoder of offsets finds no generation:\n{said[-3_000:]}")
    if not re.search(rf'"groupId":"kip-848".*"subscribedTopicNames":\["{TOPIC}"\]', said):
        raise Failed(f"the decoder of offsets finds no member of the consumer protocol:\n{said[-3_000:]}")
    if '"group":"","topic":"","partition":-1' not in said:
        raise Failed(f"the decoder of offsets finds no tombstone of a fenced member:\n{said[-3_000:]}")
    aborted = dump(sorted(partition_of(data, TOPIC).glob("*.txnindex")))
    if "firstOffset: 2 lastOffset: 3" not in aborted:
        raise Failed(f"DumpLogSegments does not find the aborted transaction in its index:\n{aborted}")
    said = dump(sorted(partition_of(data, TRANSACTIONS).glob("*.log")), "--transaction-log-decoder")
    found = set(re.findall(r'"transactionalId":"a transaction".*"transactionStatus":(\d)', said))
    if not {COMMITTED, ABORTED} <= found:
        raise Failed(f"the decoder of transactions finds only the states {found}:\n{said[-3_000:]}")
    snapshots = sorted(partition_of(data, TOPIC).glob("*.snapshot"))
    if not snapshots or not re.search(r"producerId: \d+ producerEpoch: \d+", dump(snapshots)):
        raise Failed(f"DumpLogSegments finds no producer in {snapshots}")
    print(f"Kafka's decoders read the offsets of {len(committed)} groups, transactions and {len(snapshots)} snapshots of "
          "producers that we wrote", flush=True)


def ours_loads_kafkas(kafka, folder):
    """Our broker knows the offsets in a `__consumer_offsets` that Kafka wrote."""
    committed = use(kafka.bootstrap)
    time.sleep(1)
    with Tribunal(folder, 1, FLAGS) as cluster:
        use(cluster.bootstrap)
    ours = partition_of(folder / "data", OFFSETS)
    keep = (ours / "partition.metadata").read_bytes()
    shutil.rmtree(ours)
    shutil.copytree(kafka.data_of(1) / f"{OFFSETS}-0", ours)
    # The folder must have our topic id, because both brokers chose an id of their own.
    (ours / "partition.metadata").write_bytes(keep)
    for marker in (folder / "data").rglob(".kafka_cleanshutdown"):
        marker.unlink()
    with cluster:
        for group, offset in committed.items():
            reader = consumer(cluster.bootstrap, group)
            [found] = reader.committed([TopicPartition(TOPIC, 0)], timeout=PATIENCE)
            reader.close()
            if (found.offset, found.metadata) != (offset, f"by {group}"):
                raise Failed(f"Kafka wrote that {group} has committed {offset}; our broker reads {found}")
        if "cannot load all" in cluster.log_of("serve"):
            raise Failed(f"our broker skips records that Kafka wrote:\n{cluster.log_of('serve')}")
    print(f"our broker has loaded the offsets of {len(committed)} groups that Kafka wrote", flush=True)
