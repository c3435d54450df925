"""The benchmark of bench/decode.sh. Both readers write a file, which must equal the input. Python's start is not timed."""

import json
import os
import subprocess
import tempfile
import time
from typing import IO

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness import Cluster, run_test
from harness.registry import Registry, avro_record

RECORDS = int(os.environ.get("RECORDS", "1000000"))
ORDER = avro_record(
    "Order", id="long", customer="string", total="double", note=["null", "string"],
    state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
    lines={"type": "array", "items": avro_record("Line", sku="string", count="int")},
)  # fmt: skip
to_json = json.JSONEncoder(separators=(",", ":")).encode


def order(n: int) -> str:
    lines = [{"sku": f"sku-{n % 997 + k}", "count": k + 1} for k in range(1 + n % 3)]
    note = None if n % 4 else "leave at the door"
    return to_json(
        {
            "id": n * 7919,
            "customer": f"user-{n}",
            "total": n % 99991 / 100,
            "note": note,
            "state": "PAID",
            "lines": lines,
        }
    )


def stele(cluster: Cluster, url: str, out: IO[str]) -> None:
    subprocess.run(
        cluster.command("consume", "orders", "-e", "--decode", "--registry", url), stdout=out, check=True, timeout=600
    )


def confluent_kafka(cluster: Cluster, url: str, out: IO[str]) -> None:
    decode = AvroDeserializer(SchemaRegistryClient({"url": url}), conf={"subject.name.strategy.type": "TOPIC"})
    context, left = SerializationContext("orders", MessageField.VALUE), RECORDS
    settings = {"group.id": "unused", "enable.auto.commit": False, "fetch.queue.backoff.ms": 10}
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, **settings})
    consumer.assign([TopicPartition("orders", 0, 0)])
    while left > 0:
        records = consumer.consume(min(left, 1000), 60)
        assert records
        out.writelines(to_json(decode(record.value(), context)) + "\n" for record in records)
        left -= len(records)
    consumer.close()


def decode_speed(cluster: Cluster) -> None:
    lines = "".join(order(n) + "\n" for n in range(RECORDS))
    with Registry() as registry:
        registry.add("orders-value", ORDER)
        cluster.create_topic("orders")
        cluster.stele(
            "produce", "orders", "--registry", registry.url, "--subject", "orders-value", stdin=lines, timeout=600
        )
        for reader in [stele, confluent_kafka]:
            with tempfile.TemporaryFile("w+") as out:
                start, start_cpu = time.monotonic(), sum(os.times()[:4])
                reader(cluster, registry.url, out)
                seconds, cpu = time.monotonic() - start, sum(os.times()[:4]) - start_cpu
                out.seek(0)
                assert out.read() == lines, f"{reader.__name__} printed other lines"
            print(f"{reader.__name__:16} {RECORDS / seconds:10,.0f} records/s {seconds:7.2f} s {cpu:7.2f} CPU s")


os.environ["no_proxy"] = "127.0.0.1"
run_test(decode_speed, size=1)
