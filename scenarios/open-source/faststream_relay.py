"""Copies the topic `in` to the topic `out` with FastStream."""

import asyncio
import os

from faststream import FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","))


async def copy(record: dict[str, str]) -> dict[str, str]:
    return record


broker.subscriber("in", group_id="relay", auto_offset_reset="earliest")(broker.publisher("out")(copy))
asyncio.run(FastStream(broker).run())
