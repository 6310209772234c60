"""An aiokafka job that indexes documents, and commits after each batch.

Mistake: it does not expect a commit to fail, as it does when the group rebalances.
"""

import asyncio
import os

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

FIXED = os.environ.get("FIXED") == "1"
BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


async def build_index(count: int) -> dict[bytes, bytes]:
    index: dict[bytes, bytes] = {}
    async with AIOKafkaConsumer(
        "documents", bootstrap_servers=BROKERS, group_id="indexer", auto_offset_reset="earliest", enable_auto_commit=False
    ) as consumer:
        while len(index) < count:
            for records in (await consumer.getmany(timeout_ms=500, max_records=5)).values():
                index.update((record.key, record.value) for record in records)
                try:
                    await consumer.commit()
                except KafkaError as error:
                    if not FIXED:
                        raise
                    print(f"the batch may be indexed again: {error!r}")
    return index


async def main() -> None:
    documents = {b"doc-%d" % n: b"text %d" % n for n in range(20)}
    async with AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True) as producer:
        await asyncio.gather(*[await producer.send("documents", text, key) for key, text in documents.items()])
    assert await build_index(len(documents)) == documents


if __name__ == "__main__":
    asyncio.run(main())
