"""confluent-kafka for runner/injected.py, which describes the input and output: operations.py BOOTSTRAP"""

import sys
import time

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, ElectionType, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic, OffsetSpec,
)

TIMEOUT = 40


def check(error):
    if error:
        raise KafkaException(error)


def produce(config, _):
    errors = []
    producer = Producer({**config, "enable.idempotence": False})
    # The first Metadata request then names no topic, as it otherwise does only on a busy machine.
    producer.poll(0.2)
    producer.produce("out", b"x", on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT)
    check(errors[0])


def rounds(config, name):
    producer, marks = Producer(config), {}
    for n in range(8):
        producer.produce(name, b"x", partition=n % 2, on_delivery=lambda error, _, n=n: marks.update({n: "-" if error else "+"}))
        if n % 2:
            producer.flush(TIMEOUT)
    return "".join(marks[n] for n in range(8))


def consume(config, name, start=None):
    consumer = Consumer({**config, "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "fetch.wait.max.ms": 50})
    try:
        if start:
            consumer.assign([start])
        else:
            consumer.subscribe(["in"])
        check(consumer.poll(TIMEOUT).error())
        consumer.commit(asynchronous=False)
        time.sleep(0.2)
    finally:
        consumer.close()


def transact(config, name):
    producer, consumer = Producer({**config, "transactional.id": name}), Consumer({**config, "group.id": name})
    group = consumer.consumer_group_metadata()
    consumer.close()
    producer.list_topics("out", TIMEOUT)
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce("out", b"x")
    producer.send_offsets_to_transaction([TopicPartition("in", 0, 1)], group, TIMEOUT)
    producer.commit_transaction(TIMEOUT)


def administer(config, name, api):
    admin, partition = AdminClient(config), TopicPartition("in", 0, 0)
    change = [ConfigEntry("retention.ms", "-1", incremental_operation=AlterConfigOpType.SET)]
    if api == "Metadata":
        return check(admin.list_topics("in", TIMEOUT).topics["in"].error)
    result = {
        "AlterConfigs": lambda: admin.alter_configs([ConfigResource("topic", "in")]),
        "ConsumerGroupDescribe": lambda: admin.describe_consumer_groups([name]),
        "CreatePartitions": lambda: admin.create_partitions([NewPartitions("out", 2)]),
        "CreateTopics": lambda: admin.create_topics([NewTopic(name, 1, 1)]),
        "DeleteGroups": lambda: admin.delete_consumer_groups([name]),
        "DeleteRecords": lambda: admin.delete_records([partition]),
        "DeleteTopics": lambda: admin.delete_topics(["in"]),
        "DescribeConfigs": lambda: admin.describe_configs([ConfigResource("topic", "in")]),
        "DescribeGroups": lambda: admin.describe_consumer_groups([name]),
        "ElectLeaders": lambda: admin.elect_leaders(ElectionType.PREFERRED, [partition]),
        "IncrementalAlterConfigs": lambda: admin.incremental_alter_configs(
            [ConfigResource("topic", "in", incremental_configs=change)]),
        "ListGroups": admin.list_consumer_groups,
        "ListOffsets": lambda: admin.list_offsets({partition: OffsetSpec.latest()}),
        "OffsetFetch": lambda: admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(name)]),
    }[api]()
    for future in result.values() if isinstance(result, dict) else [result]:
        for error in getattr(future.result(TIMEOUT), "errors", []):
            check(error)


OPERATIONS = {
    "produce": produce,
    "rounds": rounds,
    "consume": lambda config, name: consume({**config, "heartbeat.interval.ms": 50}, name),
    "consume-848": lambda config, name: consume({**config, "group.protocol": "consumer"}, name),
    "resume": lambda config, name: consume(config, name, TopicPartition("in", 0, 1, leader_epoch=0)),
    "transact": transact,
}

for line in sys.stdin:
    operation, name = line.split()
    config = {"bootstrap.servers": sys.argv[1], "client.id": name}
    try:
        result = OPERATIONS[operation](config, name) if operation in OPERATIONS else administer(config, name, operation)
    except Exception as error:
        result = repr(error)
    print(result or "ok", flush=True)
