"""What the logs of a topic hold in the end."""

import struct
import time

from cluster import Failed
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

# How long reading a topic may take, in seconds.
PATIENCE = 90
OFFSETS = "__consumer_offsets"


def create(bootstrap, topic, partitions, replicas):
    """Creates a topic, once the cluster can. A record is acknowledged by a majority of its replicas."""
    admin = AdminClient({"bootstrap.servers": bootstrap})
    config = {"min.insync.replicas": str(replicas // 2 + 1), "retention.ms": "-1"}
    new = NewTopic(topic, partitions, replicas, config=config)
    admin.create_topics([new], operation_timeout=30)[topic].result(60)


def messages(bootstrap, topic, partitions, isolation="read_uncommitted"):
    """The messages of each partition up to its end, in order."""
    consumer = Consumer({
        "bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True,
        "isolation.level": isolation,
    })
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    found = {partition: [] for partition in range(partitions)}
    unread, deadline = set(found), time.monotonic() + PATIENCE
    while unread:
        if time.monotonic() > deadline:
            raise Failed(f"{topic}: partitions {unread} were not read to their end in {PATIENCE} s")
        for message in consumer.consume(1_000, 1.0):
            if not message.error():
                found[message.partition()].append(message)
            elif message.error().code() == KafkaError._PARTITION_EOF:  # noqa: SLF001, the library's name
                unread.discard(message.partition())
    consumer.close()
    return found


def contents(bootstrap, topic, partitions, isolation="read_uncommitted"):
    """The records of each partition up to its end, in order: offset and value."""
    return {partition: [(message.offset(), message.value().decode()) for message in found]
            for partition, found in messages(bootstrap, topic, partitions, isolation).items()}


def commits(bootstrap, group, topic):
    """The commits of a group for a topic that are in `__consumer_offsets`, in order: time in seconds, partition, offset."""
    partitions = len(AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=30).topics[OFFSETS].partitions)
    # OffsetCommitKey in version 1, up to its partition. Every version of OffsetCommitValue begins with the offset.
    key = struct.pack(">h", 1) + b"".join(struct.pack(">h", len(name)) + name.encode() for name in (group, topic))
    return [(message.timestamp()[1] / 1_000, *struct.unpack(">i", message.key()[len(key):]), *struct.unpack(">q", message.value()[2:10]))
            for found in messages(bootstrap, OFFSETS, partitions).values() for message in found
            if message.key().startswith(key) and message.value()]
