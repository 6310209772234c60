"""A program beside a plan's workloads. Usage: bystander.py ACTION TOPIC START END, with times in seconds."""

import os
import sys
import time

from confluent_kafka import ElectionType, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

action, topic, start, end = sys.argv[1], sys.argv[2], float(sys.argv[3]), float(sys.argv[4])
began, brokers = time.monotonic(), {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
time.sleep(start)
admin = AdminClient(dict(brokers))
CHANGES = {
    "alter": ("max.message.bytes", "2000000"),
    "allow-unclean": ("unclean.leader.election.enable", "true"),
    "forbid-unclean": ("unclean.leader.election.enable", "false"),
}
if action in CHANGES:
    entry = ConfigEntry(*CHANGES[action], incremental_operation=AlterConfigOpType.SET)
    for done in admin.incremental_alter_configs([ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[entry])]).values():
        done.exception()
elif action == "elect":
    admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition(topic, 0)]).exception()
else:
    if action == "write-elsewhere":
        topic = "of-the-program"
        admin.create_topics([NewTopic(topic, 1, 1, config={"cleanup.policy": "compact"})])[topic].exception()
    producer = Producer({**brokers, "acks": "1" if action == "write-weakly" else "all"})
    for number in range(3):
        producer.produce(topic, f"program-{number}", key="key", partition=0)
    producer.flush(4)
time.sleep(max(0.0, began + end - time.monotonic()))
