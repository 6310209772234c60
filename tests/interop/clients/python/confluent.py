"""confluent-kafka (librdkafka)."""

import time

from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, Consumer, KafkaException, Producer, TopicPartition

import line

# So many records of a load always fit into one batch.
BATCH_RECORDS = 1_000


def produce(args):
    producer = Producer({
        "bootstrap.servers": args.bootstrap, "compression.type": args.compression,
        "message.max.bytes": line.MAX_REQUEST, "message.timeout.ms": line.PATIENCE * 1000, "linger.ms": 20,
        "enable.idempotence": True,
    })
    reports = []
    sent = 0
    for key, value, headers, timestamp in line.records(args.input):
        more = {} if timestamp is None else {"timestamp": timestamp}
        producer.produce(args.topic, value=value, key=key, headers=headers, partition=args.partition,
                         on_delivery=lambda error, message: reports.append((error, message)), **more)
        sent += 1
    if producer.flush(line.PATIENCE) or len(reports) != sent:
        line.fail("not everything was delivered")
    for error, message in reports:
        if error:
            line.fail(error)
        line.say(partition=message.partition(), offset=message.offset())


def consume(args):
    consumer = Consumer({
        "bootstrap.servers": args.bootstrap, "group.id": "unused", "enable.auto.commit": False,
        "enable.auto.offset.store": False, "fetch.message.max.bytes": line.MAX_REQUEST, "check.crcs": True,
    })
    partitions = [TopicPartition(args.topic, p) for p in args.partitions]
    if args.start == "timestamp":
        partitions = [TopicPartition(args.topic, p, args.timestamp) for p in args.partitions]
        partitions = consumer.offsets_for_times(partitions, timeout=line.PATIENCE)
    elif args.start == "end":
        for partition in partitions:
            _, partition.offset = consumer.get_watermark_offsets(partition, timeout=line.PATIENCE)
    else:
        for partition in partitions:
            partition.offset = OFFSET_BEGINNING
    for partition in partitions:
        if partition.offset < 0 and partition.offset not in (OFFSET_BEGINNING, OFFSET_END):
            line.fail(f"no offset for {partition}")
    consumer.assign(partitions)
    if args.start == "end":
        line.say(ready=True)
    left, deadline = args.count, time.monotonic() + line.PATIENCE
    while left and time.monotonic() < deadline:
        message = consumer.poll(1.0)
        if message is None:
            continue
        if message.error():
            line.fail(message.error())
        line.say_record(message.partition(), message.offset(), message.timestamp()[1], message.key(), message.value(),
                        message.headers() or [])
        left -= 1
    consumer.close()
    if left:
        line.fail(f"{left} records did not come")


def load(args):
    """With `--one-batch`, records linger until a flush sends them, and no more are added until it has ended.

    `max.in.flight=1` would not do: librdkafka still builds the next request, and sends it before a retry.
    """
    producer = Producer({
        "bootstrap.servers": args.bootstrap, "enable.idempotence": True, "linger.ms": 30_000 if args.one_batch else 5,
        "message.timeout.ms": line.DELIVERY * 1000, "request.timeout.ms": 5_000, "reconnect.backoff.max.ms": 200,
        "retry.backoff.max.ms": 200, "queue.buffering.max.messages": 1_000_000, "log_level": 2,
    })

    def delivered(error, message):
        if error is None:
            line.acknowledged(message.partition(), message.offset(), message.value().decode())

    def flush() -> None:
        if producer.flush(line.DELIVERY):
            line.fail("not everything was delivered or failed")

    for wait, partition, value in line.paced(args):
        producer.poll(wait)
        producer.produce(args.topic, value=value, partition=partition, on_delivery=delivered)
        if args.one_batch and (wait or len(producer) >= BATCH_RECORDS):
            flush()
    flush()


def group(args, **more):
    """A member that does not commit by itself."""
    protocol = {"session.timeout.ms": line.SESSION_MS, "heartbeat.interval.ms": line.HEARTBEAT_MS}
    if getattr(args, "protocol", "classic") == "consumer":
        protocol = {"group.protocol": "consumer"}
    return Consumer({
        "bootstrap.servers": args.bootstrap, "group.id": args.group, "auto.offset.reset": "earliest",
        "enable.auto.commit": False, "reconnect.backoff.max.ms": 500, "log_level": 2, **protocol, **more,
    })


def member(args):
    go_on = line.until_terminated()
    consumer, read = group(args), line.Read()

    def commit():
        offsets = read.take()
        places = [TopicPartition(args.topic, partition, offset) for partition, offset in offsets.items()]

        def send():
            for place in consumer.commit(offsets=places, asynchronous=False):
                if place.error:
                    raise KafkaException(place.error)

        line.committing(offsets, send)

    def revoked(_, partitions):
        commit()
        line.event("revoked", partitions=[place.partition for place in partitions])

    def lost(_, partitions):
        read.take()
        line.event("lost", partitions=[place.partition for place in partitions])

    def assigned(_, partitions):
        line.event("assigned", partitions=[place.partition for place in partitions])

    consumer.subscribe([args.topic], on_assign=assigned, on_revoke=revoked, on_lost=lost)
    while go_on():
        message = consumer.poll(0.2)
        while message is not None:
            if not message.error():
                read.add(message.partition(), message.offset())
            # What is polled counts as read, so nothing is polled that this commit would leave out.
            message = consumer.poll(0) if read.count() < 500 else None
        commit()
    line.event("leaving")
    consumer.close()


def transact(args):
    consumer = group(args, **{"isolation.level": "read_committed"})
    consumer.subscribe([args.topic])
    producer, count = None, 0
    while True:
        messages = [message for message in consumer.consume(line.TRANSACTION_RECORDS, 0.2) if not message.error()]
        if not messages:
            continue
        count += 1
        aborts = count % line.ABORTED == 0
        try:
            if producer is None:
                producer = Producer({
                    "bootstrap.servers": args.bootstrap, "transactional.id": args.id, "linger.ms": 5, "log_level": 2,
                    "transaction.timeout.ms": line.TRANSACTION_MS, "reconnect.backoff.max.ms": 500,
                })
                again(producer.init_transactions)
            again(producer.begin_transaction)
            for message in messages:
                value = f"{'x' * aborts}{message.partition()}:{message.offset()}"
                producer.produce(args.to, value=value, partition=message.partition())
            if not aborts:
                after = {message.partition(): message.offset() + 1 for message in messages}
                offsets = [TopicPartition(args.topic, partition, offset) for partition, offset in after.items()]
                again(producer.send_offsets_to_transaction, offsets, consumer.consumer_group_metadata())
                again(producer.commit_transaction)
                line.event("transaction", outcome="committed")
                continue
            producer.flush()
            again(producer.abort_transaction)
            line.event("transaction", outcome="aborted")
        except KafkaException as error:
            line.event("transaction", outcome="failed", why=str(error))
            try:
                if not error.args[0].txn_requires_abort():
                    raise
                again(producer.abort_transaction)
            except KafkaException:
                producer = None
        rewind(consumer)


def again(call, *arguments):
    """Repeats a call of the transactional producer as long as its error says that it may succeed."""
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def rewind(consumer):
    """Continues each partition at its committed offset."""
    partitions = again(consumer.committed, consumer.assignment())
    for place in partitions:
        consumer.seek(TopicPartition(place.topic, place.partition, max(place.offset, 0)))


if __name__ == "__main__":
    arguments = line.arguments()
    commands = {"produce": produce, "consume": consume, "load": load, "member": member, "transact": transact}
    commands[arguments.command](arguments)
