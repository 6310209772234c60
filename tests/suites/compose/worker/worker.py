"""Stores each order. The address of its broker is fixed, and it fails if it starts before the migration."""

import os

import psycopg
from confluent_kafka import Consumer

db = psycopg.connect(os.environ["DB"], autocommit=True)
db.execute("SELECT FROM orders")
consumer = Consumer({"bootstrap.servers": "events:29092", "group.id": "billing", "auto.offset.reset": "earliest"})
consumer.subscribe(["orders"])
while True:
    for record in consumer.consume(1, 1):
        db.execute("INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING", [record.value().decode()])
