"""A confluent-kafka service that copies orders exactly once. After an error it exits, and its supervisor starts it again."""

import os

from confluent_kafka import Consumer, Producer


def main() -> None:
    brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    producer = Producer({"bootstrap.servers": brokers, "transactional.id": "relay-0"})
    producer.init_transactions()
    consumer = Consumer({
        "bootstrap.servers": brokers,
        "group.id": "relay",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    })
    consumer.subscribe(["orders"])
    while True:
        # A batch of `consume` may span a rebalance, and then holds records that are delivered again.
        order = consumer.poll(0.2)
        if order is None or order.error():
            continue
        offsets, group = consumer.position(consumer.assignment()), consumer.consumer_group_metadata()
        producer.begin_transaction()
        producer.produce("copies", order.value(), order.key())
        producer.send_offsets_to_transaction(offsets, group)
        producer.commit_transaction()


if __name__ == "__main__":
    main()
