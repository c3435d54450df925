"""confluent-kafka's serializers and deserializers against `stele consume --decode` and `stele produce --subject`."""

import datetime
import decimal
import json
import os
import socket
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, message_factory
from harness import run_test, wait_for
from harness.registry import Registry, avro_record, compile_proto, read_rows

APICURIO = Path(__file__).resolve().parents[2] / "build/compat/apicurio/dist"
LARGE = 2**63 - 1
MONEY = avro_record("shop.Money", amount={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2})
ORDER = avro_record(
    "shop.Order", id="long", total="shop.Money", day={"type": "int", "logicalType": "date"}, city=["null", "string"]
)
CLICK = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Click", "type": "object"}
PROTO = """syntax = "proto3"; package shop;
message Refund { bool whole = 1; }
message Card { string last_digits = 1; int64 cents = 2; Refund refund = 3; map<string, sint32> fees = 4; }
message Payment {
  message Card { string last_digits = 1; int64 cents = 2; Refund refund = 3; map<string, sint32> fees = 4; }
}"""


def exchange(cluster, url, topic, serializer, deserializer, value, shown, *options):
    """The serializer writes offset 0, and stele copies it to offset 1."""
    cluster.create_topic(topic)
    context = SerializationContext(topic, MessageField.VALUE, [])
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    data = serializer(value, context)
    producer.produce(topic, data, headers=context.headers)
    assert producer.flush(60) == 0
    [row] = read_rows(cluster, topic, "--decode", "--registry", url)
    assert row["value"] == shown, row
    cluster.stele(
        "produce",
        topic,
        "--input",
        "json",
        "--registry",
        url,
        "--subject",
        f"{topic}-value",
        *options,
        stdin=json.dumps(row),
    )
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 1)])
    record = consumer.poll(60)
    consumer.close()
    assert (record.headers() or []) == context.headers and bool(context.headers) == bool(options), record.headers()
    assert deserializer(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers())) == value
    print(f"ok: {topic}", flush=True)


def all_formats(cluster, url, prefix, card, settings, *options):
    client = SchemaRegistryClient({"url": url})
    by_topic = {"subject.name.strategy.type": "TOPIC"}
    conf = {**by_topic, **settings}
    order = Schema(json.dumps(ORDER), "AVRO", [SchemaReference("shop.Money", "shop.Money", 1)])
    cases = {
        "avro": (
            AvroSerializer(client, order, conf=conf), AvroDeserializer(client, conf=by_topic),
            {"id": LARGE, "total": {"amount": decimal.Decimal("-12.50")}, "day": datetime.date(2024, 2, 29), "city": "Zürich"},
            {"id": LARGE, "total": {"amount": "-12.50"}, "day": "2024-02-29", "city": "Zürich"},
        ),
        "bytes": (AvroSerializer(client, '"bytes"', conf=conf), AvroDeserializer(client, conf=by_topic), b"abcabc", "YWJjYWJj"),
        "json": (JSONSerializer(json.dumps(CLICK), client, conf=conf), JSONDeserializer(json.dumps(CLICK), conf=by_topic), {"n": LARGE}, {"n": LARGE}),
        "protobuf": (
            ProtobufSerializer(card, client, conf), ProtobufDeserializer(card, by_topic),
            card(last_digits="42", cents=LARGE, refund={"whole": True}, fees={"bank": -1}),
            {"lastDigits": "42", "cents": str(LARGE), "refund": {"whole": True}, "fees": {"bank": -1}},
        ),
    }  # fmt: skip
    for name, case in cases.items():
        exchange(cluster, url, f"{prefix}-{name}", *case, *options)


def registered_as_text(cluster, url, directory):
    """Java's serializer registers text. Apicurio 3.3 responds to format=serialized with 500, or with raw bytes."""
    for topic, text in ("text-500", PROTO), ("text-raw", 'syntax = "proto3"; message Refund { bool whole = 1; }'):
        SchemaRegistryClient({"url": url}).register_schema(topic, Schema(text, "PROTOBUF"))
        compile_proto(directory, text)
        cluster.create_topic(topic)
        file = ("--descriptor", directory / "schema.desc")
        cluster.stele("produce", topic, "--registry", url, "--subject", topic, *file, stdin='{"whole":true}')
        refused = cluster.stele("consume", topic, "-e", "--decode", "--registry", url, check=False)
        assert refused.returncode == 1 and "--descriptor schema.desc" in refused.stderr, refused
        assert cluster.stele("consume", topic, "-e", *file).stdout == '{"whole":true}\n'
        print(f"ok: {topic}", flush=True)


def start_apicurio(cluster, directory):
    """By default it listens on every interface, and its settings name a public identity provider and localhost:9092."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    url, log = f"http://127.0.0.1:{port}", directory / "apicurio.log"
    management = cluster.free_address()
    properties = {
        "java.io.tmpdir": directory, "apicurio.import.work-dir": directory, "quarkus.http.host": "127.0.0.1",
        "quarkus.http.port": port, "quarkus.oidc.tenant-enabled": "false", "quarkus.oidc.auth-server-url": url,
        "quarkus.oidc.token-path": url, "apicurio.kafkasql.bootstrap.servers": cluster.bootstrap,
        "apicurio.events.kafka.config.bootstrap.servers": cluster.bootstrap,
        "quarkus.management.host": "127.0.0.1", "quarkus.management.port": management.split(":")[1],
    }  # fmt: skip
    java = [
        "java",
        "-Xmx512m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        *[f"-D{k}={v}" for k, v in properties.items()],
    ]
    with log.open("w") as out:
        process = cluster.spawn(
            [*java, "-jar", APICURIO / "quarkus-run.jar"], stdout=out, stderr=subprocess.STDOUT
        )

    def is_ready():
        assert process.poll() is None, log.read_text()[-3000:]
        try:
            return urllib.request.urlopen(f"http://{management}/health/ready", timeout=60).status == 200
        except OSError:
            return False

    wait_for("Apicurio", is_ready, timeout=240)
    return f"{url}/apis/ccompat/v7"


def serializers(cluster):
    with tempfile.TemporaryDirectory() as directory, Registry() as mock:
        serialized = compile_proto(Path(directory), PROTO)
        descriptor_pool.Default().AddSerializedFile(serialized)
        # With use.latest.version, confluent-kafka cannot write a nested type.
        types = map(descriptor_pool.Default().FindMessageTypeByName, ["shop.Card", "shop.Payment.Card"])
        card, nested_card = map(message_factory.GetMessageClass, types)

        mock.add("shop.Money", MONEY)
        mock.add("guid-avro-value", ORDER, uses=("shop.Money",))
        mock.add("guid-bytes-value", "bytes")
        mock.add("guid-json-value", CLICK, "JSON")
        mock.add("guid-protobuf-value", PROTO, "PROTOBUF", serialized=serialized)
        settings = {
            "auto.register.schemas": False,
            "use.latest.version": True,
            "schema.id.serializer": header_schema_id_serializer,
        }
        all_formats(cluster, mock.url, "guid", card, settings, "--schema-header")

        url = start_apicurio(cluster, Path(directory))
        SchemaRegistryClient({"url": url}).register_schema("shop.Money", Schema(json.dumps(MONEY), "AVRO"))
        assert (
            cluster.stele("produce", "guid-avro", "--registry", url, "--subject", "typo", check=False).returncode == 3
        )
        all_formats(cluster, url, "id", nested_card, {})
        registered_as_text(cluster, url, Path(directory))


os.environ["no_proxy"] = "127.0.0.1"
run_test(serializers, size=1)
