"""Confluent's Python client with its serializers, as a judge of the registry.

confluent.py write|read|evolve --registry URL --bootstrap SERVERS --topic TOPIC --format avro|json|protobuf [--id-in-header]
`write` sends the orders of its input, `read` prints those of the topic, one JSON object a line. `evolve` registers a
schema that may follow, and one that may not. With `--hex`, the lines are values that another client encodes or decodes.
"""

import argparse
import json
import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import (Schema, SchemaRegistryClient, header_schema_id_serializer,
                                             prefix_schema_id_serializer)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

PATIENCE = 30


def avro(extra=()):
    fields = [{"name": "item", "type": "string"}, {"name": "count", "type": "int"}, *extra]
    return json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields})


def json_schema(count="integer"):
    return json.dumps({
        "$schema": "http://json-schema.org/draft-07/schema#", "title": "Order", "type": "object",
        "properties": {"item": {"type": "string"}, "count": {"type": count}}, "required": ["item", "count"],
        "additionalProperties": False,
    })


def order_class():
    """The class of a Protobuf message, as protoc would generate it."""
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    message = file.message_type.add(name="Order")
    field = descriptor_pb2.FieldDescriptorProto
    message.field.add(name="item", number=1, type=field.TYPE_STRING, label=field.LABEL_OPTIONAL)
    message.field.add(name="count", number=2, type=field.TYPE_INT32, label=field.LABEL_OPTIONAL)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def serializer(kind, registry, in_header):
    """The serializer, which registers the schema."""
    conf = {"schema.id.serializer": header_schema_id_serializer if in_header else prefix_schema_id_serializer}
    if kind == "avro":
        return AvroSerializer(registry, avro(), conf=conf)
    if kind == "json":
        return JSONSerializer(json_schema(), registry, conf=conf)
    order = order_class()
    inner = ProtobufSerializer(order, registry, conf=conf)
    return lambda value, context: inner(order(**value), context)


def deserializer(kind, registry):
    if kind == "avro":
        return AvroDeserializer(registry)
    if kind == "json":
        return JSONDeserializer(None, schema_registry_client=registry)
    inner = ProtobufDeserializer(order_class(), schema_registry_client=registry)
    return lambda value, context: json_format.MessageToDict(inner(value, context))


def write(args, registry):
    producer = Producer({"bootstrap.servers": args.bootstrap})
    serialize = serializer(args.format, registry, args.id_in_header)
    for line in sys.stdin:
        headers = []
        context = SerializationContext(args.topic, MessageField.VALUE, headers)
        value = bytes.fromhex(line) if args.hex else serialize(json.loads(line), context)
        producer.produce(args.topic, value, partition=0, headers=headers)
    if producer.flush(PATIENCE):
        sys.exit("not everything was delivered")


def read(args, registry):
    consumer = Consumer({"bootstrap.servers": args.bootstrap, "group.id": "registry", "auto.offset.reset": "earliest",
                         "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.subscribe([args.topic])
    deserialize = deserializer(args.format, registry)
    while (message := consumer.poll(PATIENCE)) is not None and not message.error():
        context = SerializationContext(args.topic, MessageField.VALUE, message.headers())
        value = message.value()
        print(value.hex() if args.hex else json.dumps(deserialize(value, context), sort_keys=True), flush=True)
    consumer.close()


def evolve(args, registry):
    subject = f"{args.topic}-value"
    before = registry.get_latest_version(subject)
    good, bad = {
        "avro": (avro([{"name": "note", "type": "string", "default": ""}]), avro([{"name": "price", "type": "double"}])),
        "json": (json_schema("number"), json_schema("string")),
        "protobuf": ('syntax = "proto3"; package shop; message Order { string item = 1; int32 count = 2; bool paid = 3; }',
                     'syntax = "proto3"; package shop; message Order { int32 item = 1; int32 count = 2; }'),
    }[args.format]
    kind = args.format.upper()
    if not registry.test_compatibility(subject, Schema(good, kind)) or registry.test_compatibility(subject, Schema(bad, kind)):
        sys.exit("the compatibility check is wrong")
    new = registry.register_schema(subject, Schema(good, kind))
    registry.clear_latest_caches()
    after = registry.get_latest_version(subject)
    if (after.schema_id, after.version) != (new, before.version + 1) or new == before.schema_id:
        sys.exit(f"version {after.version} with id {after.schema_id} follows {before.version} with {before.schema_id}")
    try:
        registry.register_schema(subject, Schema(bad, kind))
    except SchemaRegistryError as refused:
        if (refused.http_status_code, refused.error_code) != (409, 40901):
            raise
    else:
        sys.exit("an incompatible schema was registered")
    if subject not in registry.get_subjects() or registry.get_compatibility() != "BACKWARD":
        sys.exit("subjects or settings are wrong")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["write", "read", "evolve"])
    for name in ["registry", "bootstrap", "topic", "format"]:
        parser.add_argument(f"--{name}", required=True)
    parser.add_argument("--id-in-header", action="store_true")
    parser.add_argument("--hex", action="store_true")
    args = parser.parse_args()
    {"write": write, "read": read, "evolve": evolve}[args.command](args, SchemaRegistryClient({"url": args.registry}))


if __name__ == "__main__":
    main()
