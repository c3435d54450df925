"""Prints the records of partition 0 of each topic, for test_log_shapes.sh: python_readers.py CLIENT SERVERS TOPIC..."""

import asyncio
import sys

NAME, SERVERS, TOPICS = sys.argv[1], sys.argv[2], sys.argv[3:]
OPTIONS = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}


def show(topic: str, offset: int, key: bytes, value: bytes) -> None:
    sys.stdout.write(f"{topic} {offset} {key.decode()} {value.decode()}\n")


def read_confluent() -> None:
    import confluent_kafka as lib

    consumer = lib.Consumer({"bootstrap.servers": SERVERS, "group.id": NAME, "check.crcs": True})
    consumer.assign([lib.TopicPartition(topic, 0, lib.OFFSET_BEGINNING) for topic in TOPICS])
    while True:
        if (record := consumer.poll(1)) is not None:
            assert record.error() is None, record.error()
            show(record.topic(), record.offset(), record.key(), record.value())


def read_kafka_python() -> None:
    import kafka

    options = {name: value for name, value in OPTIONS.items() if name in kafka.KafkaConsumer.DEFAULT_CONFIG}
    consumer = kafka.KafkaConsumer(bootstrap_servers=SERVERS.split(","), **options)
    consumer.assign([kafka.TopicPartition(topic, 0) for topic in TOPICS])
    for record in consumer:
        show(record.topic, record.offset, record.key, record.value)


async def read_aiokafka() -> None:
    import aiokafka

    async with aiokafka.AIOKafkaConsumer(*TOPICS, bootstrap_servers=SERVERS, **OPTIONS) as consumer:
        async for record in consumer:
            show(record.topic, record.offset, record.key, record.value)


{
    "confluent-kafka": read_confluent,
    "kafka-python": read_kafka_python,
    "aiokafka": lambda: asyncio.run(read_aiokafka()),
}[NAME]()
