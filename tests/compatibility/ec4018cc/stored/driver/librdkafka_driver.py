"""Drives librdkafka through confluent-kafka."""

import json
import os
import re
import sys
import threading
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition, libversion
from protocol import POLL_SECONDS, Message, contents, polled, rebalanced, write

SUPPORTS = (
    "assign auto-commit commit-outcome consumer-protocol cooperative idempotence ordering "
    "pipeline seek shared-pipeline static subscribe transactions"
)
RENAMED = {
    "fetch.max.wait.ms": "fetch.wait.max.ms",
    "max.request.size": "message.max.bytes",
    "metadata.max.age.ms": "topic.metadata.refresh.interval.ms",
    "receive.buffer.bytes": "socket.receive.buffer.bytes",
    "request.timeout.ms": "socket.timeout.ms",
    "send.buffer.bytes": "socket.send.buffer.bytes",
}
# The first version with each feature that not all have.
SINCE = {"consumer-protocol": 0x020A0000}


def created(client: Any, given: Message, opened: Message) -> Any:
    """A client with the given settings. `opened` gets those that it lacks, and those that it has in another form."""
    names = {RENAMED.get(name, name): name for name in given if name != "max.poll.records" and RENAMED.get(name) not in given}
    config = {own: given[name] for own, name in names.items()}
    how = {name: own for own, name in names.items() if own != name}
    opened["ignored"] += [name for name in given if RENAMED.get(name) in given]

    def drop(own: str) -> None:
        del config[own]
        how.pop(names[own], None)
        opened["ignored"].append(names[own])

    if config.get("partition.assignment.strategy") == "sticky":
        drop("partition.assignment.strategy")
    if "buffer.memory" in config:
        config["queue.buffering.max.kbytes"] = max(config.pop("buffer.memory") // 1024, 1)
        how["buffer.memory"] = "queue.buffering.max.kbytes"
    # Java's value for the size that the system chooses.
    config |= {own: 0 for own, value in config.items() if own.endswith(".buffer.bytes") and value == -1}
    # The library refuses timeouts above that of the transaction, and derives its own.
    for own in ("delivery.timeout.ms", "socket.timeout.ms"):
        if "transactional.id" in given and config.get(own, 0) > given.get("transaction.timeout.ms", 60_000):
            drop(own)
    if client is Producer and "request.timeout.ms" in given:
        config["request.timeout.ms"] = given["request.timeout.ms"]
    while True:
        try:
            made = client(config)
        except KafkaException as error:
            lacked = re.match(r'No such configuration property: "(.+)"', error.args[0].str())
            if not lacked or lacked[1] not in names:
                raise
            drop(lacked[1])
        else:
            opened["translated"] |= how
            return made


def places(items: list[Message]) -> list[TopicPartition]:
    return [TopicPartition(**one) for one in items]


def failure(error: KafkaError) -> Message:
    outcome = "fail" if error.txn_requires_abort() else "unknown"
    if error.code() == KafkaError._INVALID_ARG:
        outcome = "unsupported"
    fatal = error.fatal() or error.code() == KafkaError._FATAL
    # Errors of the library itself have no code in Kafka's protocol. Its timeouts get the one that Java's get.
    is_timeout = error.code() in (KafkaError._MSG_TIMED_OUT, KafkaError._TIMED_OUT, KafkaError._TIMED_OUT_QUEUE)
    code = KafkaError.REQUEST_TIMED_OUT if is_timeout else max(error.code(), -1)
    return {"outcome": outcome, "error": str(error), "code": code, "fatal": fatal}


class Driver:
    def __init__(self) -> None:
        self.producer: Any = None
        self.consumer: Any = None
        self.settings: Message = {}
        self.polled: list[Any] = []

    def open(self, request: Message) -> Message:
        self.close(request)
        opened: Message = {"ignored": [], "translated": {}}
        if given := request.get("producer"):
            self.producer = created(Producer, given, opened)
            threading.Thread(target=self.report_deliveries, args=[self.producer], daemon=True).start()
            if "transactional.id" in given:
                self.producer.init_transactions()
        if given := request.get("consumer"):
            self.settings = given
            own = {"group.id": given["client.id"], "enable.auto.offset.store": False}
            self.consumer = created(Consumer, own | given, opened)
            if "assign" in request:
                self.consumer.assign(places(request["assign"]))
            else:
                self.consumer.subscribe(
                    request["subscribe"],
                    on_assign=lambda _, partitions: rebalanced("assigned", partitions),
                    on_revoke=lambda _, partitions: rebalanced("revoked", partitions),
                    on_lost=lambda _, partitions: rebalanced("lost", partitions),
                )
        return opened

    def report_deliveries(self, producer: Producer) -> None:
        while self.producer is producer:
            try:
                producer.poll(POLL_SECONDS)
            except (KafkaException, SystemError) as error:
                # The next call of the application gets a fatal error too.
                print(repr(error), file=sys.stderr)

    def send(self, request: Message) -> Message | None:
        def delivered(error: KafkaError | None, record: Any) -> None:
            if error is None:
                write(id=request["id"], outcome="ok", partition=record.partition(), offset=record.offset())
            else:
                # The Python binding does not say whether a failed record may have been written.
                write(id=request["id"], **failure(error) | {"outcome": "unknown"})

        try:
            timestamp = request.get("timestamp", 0)
            self.producer.produce(request["topic"], timestamp=timestamp, on_delivery=delivered, **contents(request))
        except BufferError as error:
            return {"outcome": "fail", "error": str(error)}
        except KafkaException as error:
            return failure(error.args[0]) | {"outcome": "fail"}
        return None

    def begin_transaction(self, _: Message) -> Message:
        self.producer.begin_transaction()
        return {}

    def commit_transaction(self, request: Message) -> Message:
        if offsets := places(request["offsets"]):
            self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata())
        self.producer.commit_transaction()
        return {}

    def abort_transaction(self, _: Message) -> Message:
        self.producer.abort_transaction()
        return {}

    def store_processed(self) -> None:
        processed, self.polled = self.polled, []
        for record in processed:
            if self.settings["enable.auto.commit"]:
                self.consumer.store_offsets(record)

    def poll(self, _: Message) -> Message:
        self.store_processed()
        # A wait for a whole batch would delay its first record, and two calls could have a rebalance between them.
        found = self.consumer.consume(self.settings.get("max.poll.records", 500), 0) or self.consumer.consume(1, POLL_SECONDS)
        self.polled = [one for one in found if one.error() is None]
        if found and not self.polled:
            return failure(found[0].error())
        records = [
            {
                "topic": one.topic(),
                "partition": one.partition(),
                "offset": one.offset(),
                "timestamp": one.timestamp()[1],
                **polled(one.key(), one.value(), one.headers()),
            }
            for one in self.polled
        ]
        return {"records": records}

    def seek(self, request: Message) -> Message:
        self.consumer.seek(*places(request["offsets"]))
        return {}

    def commit(self, request: Message) -> Message:
        results = self.consumer.commit(offsets=places(request["offsets"]), asynchronous=False)
        return next((failure(one.error) for one in results if one.error is not None), {})

    def close(self, _: Message) -> Message:
        self.store_processed()
        consumer, self.consumer, self.producer = self.consumer, None, None
        if consumer is not None:
            consumer.close()
        return {}


def main(driver: Driver) -> None:
    name, number = libversion()
    write(protocol=1, library=f"librdkafka {name}", supports=[one for one in SUPPORTS.split() if number >= SINCE.get(one, 0)])
    for request in map(json.loads, sys.stdin):
        try:
            response = getattr(driver, request["op"])(request)
        except KafkaException as error:
            response = failure(error.args[0])
        if response is not None:
            write(id=request["id"], **{"outcome": "ok"} | response)
    os._exit(0)


if __name__ == "__main__":
    main(Driver())
