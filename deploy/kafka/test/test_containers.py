"""Starts the image with the Testcontainers Kafka module, or takes a running cluster, and uses it with librdkafka.

test_containers.py [BOOTSTRAP NODE_ID...]
"""

import sys
import time

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer


def use(name, servers, node_ids):
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("greetings", b"hello")
    assert producer.flush(60) == 0
    metadata = producer.list_topics(timeout=60)
    assert sorted(metadata.brokers) == node_ids, metadata.brokers
    start = time.monotonic()
    consumer = Consumer(
        {"bootstrap.servers": servers, "group.id": "g", "auto.offset.reset": "earliest"}
    )
    consumer.subscribe(["greetings"])
    record = consumer.poll(60)
    assert record is not None and record.value() == b"hello", record
    print(
        f"Python, {name}: first group read in {(time.monotonic() - start) * 1000:.0f} ms"
    )
    consumer.close()


if len(sys.argv) > 1:
    use(sys.argv[1], sys.argv[1], [int(word) for word in sys.argv[2:]])
else:
    with KafkaContainer("stele-kafka") as kafka:
        use("KafkaContainer", kafka.get_bootstrap_server(), [1])
    # This mode takes the tag for a version of Confluent Platform.
    with KafkaContainer("stele-kafka:8.0.0").with_kraft() as kafka:
        use("KafkaContainer with KRaft", kafka.get_bootstrap_server(), [1])
