"""Copies the topic `in` to the topic `out` with Bytewax."""

import os

import bytewax.operators as op
from bytewax.connectors.kafka import KafkaSink, KafkaSinkMessage, KafkaSource
from bytewax.dataflow import Dataflow

brokers = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
flow = Dataflow("relay")
records = op.input("in", flow, KafkaSource(brokers, ["in"]))
op.output("out", op.map("copy", records, lambda record: KafkaSinkMessage(record.key, record.value)), KafkaSink(brokers, "out"))
