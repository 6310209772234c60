"""Stores each order in Redis, and queues it for the scorer."""

from concurrent.futures import ThreadPoolExecutor, as_completed

from confluent_kafka import Message
from orders import commit, order_of, subscribe

from loyalty.store import BUG, redis


def enqueue(record: Message) -> Message:
    if order := order_of(record):
        commands = [("SET", f"order:{order}", (record.key() or b"guest").decode()), ("SADD", "queue:orders", order)]
        for command in reversed(commands) if BUG == "queued-before-saved" else commands:
            redis.call(*command)
    return record


def main() -> None:
    consumer, workers = subscribe("loyalty", {}), ThreadPoolExecutor(3)
    while True:
        jobs = [workers.submit(enqueue, record) for record in consumer.consume(20, 0.2) if not record.error()]
        for job in as_completed(jobs):
            record = job.result()
            if BUG == "commit-overtakes":
                consumer.commit(message=record)
        if jobs:
            commit(consumer)


if __name__ == "__main__":
    main()
