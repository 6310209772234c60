"""Copies the topic `in` to the topic `out` with Faust's exactly-once processing."""

import os
from collections.abc import AsyncIterable

import faust

brokers = [f"kafka://{address}" for address in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]
app = faust.App("relay", broker=brokers, processing_guarantee="exactly_once")
output = app.topic("out")


async def copy(records: AsyncIterable[dict[str, str]]) -> None:
    async for record in records:
        await output.send(value=record)


app.agent(app.topic("in"))(copy)
app.main()
