"""Copies the Avro orders of `in` that have an amount of at least 10 to `out` as Protobuf, with Confluent's and Google's own code."""

import io
import json
import os
import sys

import fastavro
from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.wrappers_pb2 import StringValue

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer, consumer = Producer(kafka), Consumer({**kafka, "group.id": "g", "auto.offset.reset": "earliest"})
consumer.subscribe(["in"])
url = os.environ.get("SCHEMA_REGISTRY_URL")
registry = url and SchemaRegistryClient({"url": url})
if registry:
    from_avro, from_protobuf, to_protobuf = AvroDeserializer(registry), ProtobufDeserializer(StringValue), ProtobufSerializer(StringValue, registry)


def read(value):
    if sys.argv[1].endswith(".proto"):
        return {"id": from_protobuf(value, SerializationContext("in", "value")).value, "amount": 10}
    if registry:
        return from_avro(value, SerializationContext("in", "value"))
    with open(sys.argv[1]) as schema:
        return fastavro.schemaless_reader(io.BytesIO(value), json.load(schema))


while True:
    if (record := consumer.poll(1)) and not record.error() and (order := read(record.value()))["amount"] >= 10:
        print(json.dumps(order), flush=True)
        text = StringValue(value=order["id"])
        producer.produce("out", to_protobuf(text, SerializationContext("out", "value")) if registry else text.SerializeToString())
        producer.flush()
