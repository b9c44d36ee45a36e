"""Writes or reads orders with confluent-kafka. clients_test.go describes the arguments."""

import json
import sys
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

action, brokers, url, descriptors, argument = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
files = descriptor_pb2.FileDescriptorSet.FromString(Path(descriptors).read_bytes()).file
Order = message_factory.GetMessages(files)["shop.Order"]


def with_reference(kind: str, extension: str, name: str) -> Schema:
    subject = f"customer.{extension}"
    registry.register_schema(subject, Schema(Path("testdata", subject).read_text(), kind))
    return Schema(Path("testdata", f"order.{extension}").read_text(), kind, [SchemaReference(name, subject, 1)])


def write(order: dict[str, Any]) -> None:
    producer = Producer({"bootstrap.servers": brokers})
    for conf in ({}, {"schema.id.serializer": header_schema_id_serializer}):
        for topic, serializer, value in (
            ("avro", AvroSerializer(registry, with_reference("AVRO", "avsc", "shop.Customer"), conf=conf), order),
            ("protobuf", ProtobufSerializer(Order, registry, conf), json_format.ParseDict(order, Order())),
            ("json", JSONSerializer(with_reference("JSON", "json", "customer.json"), registry, conf=conf), order),
        ):
            context = SerializationContext(topic, MessageField.VALUE, [])
            data = serializer(value, context)
            producer.produce(topic, data, headers=context.headers)
    if producer.flush(60):
        sys.exit("not all records were written")


def read(count: int) -> None:
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "python", "enable.auto.commit": False})
    deserializers = {
        "avro": AvroDeserializer(registry),
        "protobuf": ProtobufDeserializer(Order, schema_registry_client=registry),
        "json": JSONDeserializer(None, schema_registry_client=registry),
    }
    consumer.assign([TopicPartition(topic, 0, 0) for topic in deserializers])
    for _ in range(count):
        record = consumer.poll(60)
        if record is None or record.error():
            sys.exit(f"no record: {record and record.error()}")
        topic = str(record.topic())
        order = deserializers[topic](record.value(), SerializationContext(topic, MessageField.VALUE, record.headers()))
        if topic == "protobuf":
            order = {"id": order.id, "customer": {"name": order.customer.name}, "labels": dict(order.labels)}
        print(json.dumps({"topic": topic, "order": order}))
    consumer.close()


if action == "write":
    write(json.loads(argument))
else:
    read(int(argument))
