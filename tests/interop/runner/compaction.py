"""A compacted topic under transactions that commit and abort, with tombstones and every codec. Once the cleaner has removed most
records, a reader of committed records still gets the newest value of each key, at its offset and with its timestamp."""

import random
import time

from cluster import Failed
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
BROKER = {"log.cleaner.backoff.ms": "100"}
TOPIC = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "100"}
TRANSACTIONS, RECORDS, KEYS, PATIENCE = 40, 30, 100, 60


def content(record):
    return record.offset(), record.timestamp(), record.key(), record.value()


def write(cluster, codec):
    """Returns the committed records, in order."""
    producer = Producer({**cluster, "transactional.id": codec, "compression.type": codec})
    producer.init_transactions(PATIENCE)
    committed, delivered, dice = [], [], random.Random(codec)
    for number in range(TRANSACTIONS):
        producer.begin_transaction()
        for place in range(RECORDS):
            value = None if place % 9 == 0 else f"{number}.{place}" * 20
            producer.produce(codec, value, str(dice.randrange(KEYS)), on_delivery=lambda _, one: delivered.append(content(one)))
        producer.flush(PATIENCE)
        if number % 3 == 1:
            producer.abort_transaction(PATIENCE)
        else:
            producer.commit_transaction(PATIENCE)
            committed += delivered
        delivered.clear()
        # Segments roll by the timestamps of their records.
        time.sleep(0.03)
    return committed


def read(cluster, topic):
    consumer = Consumer({**cluster, "group.id": topic, "check.crcs": True, "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    records = []
    while (record := consumer.poll(PATIENCE)) is not None and not record.error():
        records.append(content(record))
    consumer.close()
    if record is None or record.error().code() != KafkaError._PARTITION_EOF:
        raise Failed(f"{topic}: the reader does not reach the end: {None if record is None else record.error()}")
    return records


def table(records):
    newest = {key: value for _, _, key, value in records}
    return {key: value for key, value in newest.items() if value is not None}


def judge(bootstrap):
    cluster = {"bootstrap.servers": bootstrap}
    admin = AdminClient(cluster)
    for created in admin.create_topics([NewTopic(codec, 1, 1, config=TOPIC) for codec in CODECS]).values():
        created.result(PATIENCE)
    for codec in CODECS:
        committed, deadline = write(cluster, codec), time.monotonic() + PATIENCE
        # The last marker may follow the answer to the commit.
        while len(left := read(cluster, codec)) > len(committed) / 2 or left[-1:] != committed[-1:]:
            if time.monotonic() > deadline:
                raise Failed(f"{codec}: {len(left)} of {len(committed)} records are left after {PATIENCE} s, the last is {left[-1:]}")
        if left != [record for record in committed if record in left]:
            raise Failed(f"{codec}: records have moved, or were never committed: {set(left) - set(committed)}")
        if table(left) != table(committed):
            raise Failed(f"{codec}: keys have other values than their newest: {table(left).items() ^ table(committed).items()}")
        print(f"compaction: {codec}: {len(left)} of {len(committed)} records are left, with the newest of each key", flush=True)
