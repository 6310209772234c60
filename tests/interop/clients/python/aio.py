"""aiokafka."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition
from aiokafka.consumer.group_coordinator import GroupCoordinator
from aiokafka.errors import GroupLoadInProgressError, KafkaError, ProducerFenced, for_code
from aiokafka.protocol.commit import OffsetFetchRequest

import line


async def ask_coordinator(coordinator, request, send=GroupCoordinator._send_req):
    """aiokafka 0.14 reads only the errors of partitions in an answer to OffsetFetch. It takes a refusal of the whole request for
    "nothing is committed" and begins anew, with Apache Kafka too. Here the refusal is raised, so that the library asks again."""
    answer = await send(coordinator, request)
    if isinstance(request, OffsetFetchRequest) and answer.error_code:
        if answer.error_code != GroupLoadInProgressError.errno:
            coordinator.coordinator_dead()
        raise for_code(answer.error_code)()
    return answer


GroupCoordinator._send_req = ask_coordinator


async def produce(args):
    producer = AIOKafkaProducer(
        bootstrap_servers=args.bootstrap, max_request_size=line.MAX_REQUEST, linger_ms=20, enable_idempotence=True,
        max_batch_size=line.MAX_REQUEST, compression_type=None if args.compression == "none" else args.compression,
    )
    await producer.start()
    try:
        futures = [
            await producer.send(args.topic, value=value, key=key, headers=headers, partition=args.partition,
                                timestamp_ms=timestamp)
            for key, value, headers, timestamp in line.records(args.input)
        ]
        for sent in await asyncio.wait_for(asyncio.gather(*futures), line.PATIENCE):
            line.say(partition=sent.partition, offset=sent.offset)
    finally:
        await producer.stop()


async def consume(args):
    consumer = AIOKafkaConsumer(
        bootstrap_servers=args.bootstrap, group_id=None, enable_auto_commit=False,
        max_partition_fetch_bytes=line.MAX_REQUEST, check_crcs=True,
    )
    await consumer.start()
    try:
        partitions = [TopicPartition(args.topic, p) for p in args.partitions]
        consumer.assign(partitions)
        if args.start == "start":
            await consumer.seek_to_beginning(*partitions)
        elif args.start == "timestamp":
            found = await consumer.offsets_for_times({partition: args.timestamp for partition in partitions})
            for partition, at in found.items():
                if at is None:
                    line.fail(f"no offset for {partition}")
                consumer.seek(partition, at.offset)
        else:
            await consumer.seek_to_end(*partitions)
            for partition in partitions:
                await consumer.position(partition)
            line.say(ready=True)
        for _ in range(args.count):
            record = await asyncio.wait_for(consumer.getone(), line.PATIENCE)
            line.say_record(record.partition, record.offset, record.timestamp, record.key, record.value,
                            record.headers)
    finally:
        await consumer.stop()


async def load(args):
    producer = AIOKafkaProducer(
        bootstrap_servers=args.bootstrap, enable_idempotence=True, linger_ms=5, request_timeout_ms=5_000,
    )
    await producer.start()
    delivered = []
    for wait, partition, value in line.paced(args):
        await asyncio.sleep(wait)
        sent = await producer.send(args.topic, value=value.encode(), partition=partition)

        def report(done, value=value):
            if not done.exception():
                line.acknowledged(done.result().partition, done.result().offset, value)

        sent.add_done_callback(report)
        delivered.append(sent)
    await asyncio.wait_for(asyncio.gather(*delivered, return_exceptions=True), line.DELIVERY)
    await producer.stop()


def group(args, **more):
    """A member that does not commit by itself."""
    return AIOKafkaConsumer(
        args.topic, bootstrap_servers=args.bootstrap, group_id=args.group, auto_offset_reset="earliest",
        enable_auto_commit=False, session_timeout_ms=line.SESSION_MS, heartbeat_interval_ms=line.HEARTBEAT_MS, **more,
    )


async def member(args):
    go_on = line.until_terminated()
    consumer, read, owned = group(args), line.Read(), set()
    # The library rebalances in a task of its own, also while records are being processed here. It must not wait for a poll,
    # which itself waits for the end of the rebalance.
    processing = asyncio.Lock()

    async def commit():
        offsets = read.take()
        if not offsets:
            return
        line.event("commit", offsets=offsets)
        try:
            await consumer.commit({TopicPartition(args.topic, p): offset for p, offset in offsets.items()})
        except KafkaError as error:
            line.event("failed", why=repr(error))
        else:
            line.event("committed")

    class Listener(ConsumerRebalanceListener):
        async def on_partitions_revoked(self, revoked):
            async with processing:
                owned.clear()
                line.event("revoked", partitions=[place.partition for place in revoked])

        async def on_partitions_assigned(self, assigned):
            owned.update(assigned)
            line.event("assigned", partitions=[place.partition for place in assigned])

    consumer.subscribe([args.topic], listener=Listener())
    await consumer.start()
    while go_on():
        found = await consumer.getmany(timeout_ms=200)
        async with processing:
            for place in owned.intersection(found):
                for record in found[place]:
                    read.add(place.partition, record.offset)
            await commit()
    line.event("leaving")
    await consumer.stop()


async def transact(args):
    consumer = group(args, isolation_level="read_committed")
    await consumer.start()
    producer, count = None, 0
    while True:
        found = await consumer.getmany(timeout_ms=200, max_records=line.TRANSACTION_RECORDS)
        if not any(found.values()):
            continue
        count += 1
        aborts = count % line.ABORTED == 0
        try:
            if producer is None:
                producer = AIOKafkaProducer(bootstrap_servers=args.bootstrap, transactional_id=args.id, linger_ms=5,
                                            transaction_timeout_ms=line.TRANSACTION_MS)
                await producer.start()
            await producer.begin_transaction()
            sent = [await producer.send(args.to, f"{'x' * aborts}{place.partition}:{record.offset}".encode(),
                                        partition=place.partition)
                    for place, records in found.items() for record in records]
            if not aborts:
                offsets = {place: records[-1].offset + 1 for place, records in found.items() if records}
                await producer.send_offsets_to_transaction(offsets, args.group)
                await producer.commit_transaction()
                line.event("transaction", outcome="committed")
                continue
            await asyncio.gather(*sent)
            await producer.abort_transaction()
            line.event("transaction", outcome="aborted")
        except KafkaError as error:
            line.event("transaction", outcome="failed", why=repr(error))
            try:
                if isinstance(error, ProducerFenced):
                    raise
                await producer.abort_transaction()
            except KafkaError:
                await producer.stop()
                producer = None
        committed = await consumer.seek_to_committed()
        # Where nothing is committed yet, the library leaves the position after the aborted records.
        if uncommitted := [place for place, offset in committed.items() if not offset]:
            await consumer.seek_to_beginning(*uncommitted)


if __name__ == "__main__":
    arguments = line.arguments()
    commands = {"produce": produce, "consume": consume, "load": load, "member": member, "transact": transact}
    asyncio.run(commands[arguments.command](arguments))
