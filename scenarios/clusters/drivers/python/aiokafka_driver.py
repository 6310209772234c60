"""Drives aiokafka."""

import asyncio
import contextlib
import importlib.util
import json
import logging
import os
import sys
from typing import Any

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition, __version__, errors
from protocol import POLL_SECONDS, Message, contents, polled, rebalanced, write

# Its automatic commits cover records that are still being processed, and its transactions carry no generation (KIP-447).
SUPPORTS = "assign commit-outcome idempotence ordering pipeline seek subscribe transactions"
ASSIGNORS = {
    "range": ("range", "RangePartitionAssignor"),
    "roundrobin": ("roundrobin", "RoundRobinPartitionAssignor"),
    "sticky": ("sticky.sticky_assignor", "StickyPartitionAssignor"),
}
# Before 0.9 the library took its assignors from kafka-python.
PACKAGE = "aiokafka" if importlib.util.find_spec("aiokafka.coordinator") else "kafka"
# The last two are for calls in a wrong state.
ERRORS = (errors.KafkaError, asyncio.TimeoutError, errors.IllegalOperation, AssertionError)
CLOSE_SECONDS = 5


def translated(client: Any, given: Message, opened: Message) -> Message:
    config: Message = {}
    how = opened["translated"]
    for name, value in given.items():
        own = "max_batch_size" if name == "batch.size" else name.replace(".", "_")
        if own not in client.__init__.__kwdefaults__:
            opened["ignored"].append(name)
        elif name == "partition.assignment.strategy":
            module, assignor = ASSIGNORS[value]
            config[own] = [getattr(importlib.import_module(f"{PACKAGE}.coordinator.assignors.{module}"), assignor)]
        elif (name, value) != ("compression.type", "none"):
            config[own] = value
    if "batch.size" in given:
        how["batch.size"] = "max_batch_size"
    if "max.poll.interval.ms" in given:
        how["max.poll.interval.ms"] = "max_poll_interval_ms and rebalance_timeout_ms"
        config["rebalance_timeout_ms"] = given["max.poll.interval.ms"]
        # The one request timeout also bounds a JoinGroup.
        if given.get("request.timeout.ms", sys.maxsize) <= given["max.poll.interval.ms"]:
            config["request_timeout_ms"] += given["max.poll.interval.ms"]
            how["request.timeout.ms"] = f"{config['request_timeout_ms']} in groups, to outlast a JoinGroup"
    return config


def offsets(request: Message) -> dict[TopicPartition, int]:
    return {TopicPartition(one["topic"], one["partition"]): one["offset"] for one in request["offsets"]}


def failure(error: BaseException) -> Message:
    fatal = isinstance(error, errors.ProducerFenced | errors.OutOfOrderSequenceNumber | errors.ProducerClosed | errors.IllegalOperation)
    return {"outcome": "unknown", "error": repr(error), "code": getattr(error, "errno", None), "fatal": fatal}


class Driver(ConsumerRebalanceListener):  # type: ignore[misc, unused-ignore]
    def __init__(self) -> None:
        self.producer: Any = None
        self.consumer: Any = None
        self.group: str | None = None
        self.processed = asyncio.Event()

    async def on_partitions_revoked(self, revoked: set[TopicPartition]) -> None:
        # Rebalances run in a task of their own.
        await self.processed.wait()
        rebalanced("revoked", revoked)

    def on_partitions_assigned(self, assigned: set[TopicPartition]) -> None:
        rebalanced("assigned", assigned)

    async def open(self, request: Message) -> Message:
        await self.close(request)
        opened: Message = {"ignored": [], "translated": {}}
        try:
            if given := request.get("producer"):
                self.producer = AIOKafkaProducer(**translated(AIOKafkaProducer, given, opened))
            if given := request.get("consumer"):
                self.consumer = AIOKafkaConsumer(**translated(AIOKafkaConsumer, given, opened))
                self.group = given.get("group.id")
        except (ValueError, RuntimeError) as error:
            return {"outcome": "unsupported", "error": str(error)}
        if "subscribe" in request:
            self.consumer.subscribe(request["subscribe"], listener=self)
        for client in filter(None, (self.producer, self.consumer)):
            await client.start()
        if "assign" in request:
            self.consumer.assign([TopicPartition(**one) for one in request["assign"]])
        return opened

    async def send(self, request: Message) -> None:
        def delivered(future: asyncio.Future[Any]) -> None:
            if error := asyncio.CancelledError() if future.cancelled() else future.exception():
                write(id=request["id"], **failure(error))
            else:
                write(id=request["id"], outcome="ok", offset=getattr(future.result(), "offset", None))

        future = await self.producer.send(request["topic"], timestamp_ms=request.get("timestamp"), **contents(request))
        future.add_done_callback(delivered)

    async def begin_transaction(self, _: Message) -> Message:
        await self.producer.begin_transaction()
        return {}

    async def commit_transaction(self, request: Message) -> Message:
        if request["offsets"]:
            await self.producer.send_offsets_to_transaction(offsets(request), self.group)
        await self.producer.commit_transaction()
        return {}

    async def abort_transaction(self, _: Message) -> Message:
        await self.producer.abort_transaction()
        return {}

    async def poll(self, _: Message) -> Message:
        self.processed.set()
        batches = await self.consumer.getmany(timeout_ms=POLL_SECONDS * 1000)
        records = [
            {name: getattr(one, name) for name in ("topic", "partition", "offset", "timestamp")} | polled(one.key, one.value, one.headers)
            for batch in batches.values()
            for one in batch
        ]
        if records:
            self.processed.clear()
        return {"records": records}

    async def seek(self, request: Message) -> Message:
        self.consumer.seek(*offsets(request).popitem())
        return {}

    async def commit(self, request: Message) -> Message:
        await self.consumer.commit(offsets(request))
        return {}

    async def close(self, _: Message) -> Message:
        self.processed.set()
        for client in filter(None, (self.consumer, self.producer)):
            with contextlib.suppress(*ERRORS, asyncio.CancelledError):
                await asyncio.wait_for(client.stop(), CLOSE_SECONDS)
        self.consumer = self.producer = None
        return {}


async def main() -> None:
    logging.basicConfig(level=logging.WARNING)
    driver, lines = Driver(), asyncio.StreamReader(limit=sys.maxsize)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    static = ["static"] if "group_instance_id" in AIOKafkaConsumer.__init__.__kwdefaults__ else []
    write(protocol=1, library=f"aiokafka {__version__}", supports=SUPPORTS.split() + static)
    async for line in lines:
        request = json.loads(line)
        try:
            response = await getattr(driver, request["op"])(request)
        except ERRORS as error:
            response = failure(error)
        if response is not None:
            write(id=request["id"], **{"outcome": "ok"} | response)
    os._exit(0)


asyncio.run(main())
