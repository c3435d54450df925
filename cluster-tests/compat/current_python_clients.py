"""A current Python client works while a node is killed: current_python_clients.py CLIENT SERVERS NODE_PID

It creates a topic, produces with every codec, consumes and commits in a group, and kills the node. It then produces
again, and the same consumer has to get every record.
"""

import asyncio
import contextlib
import os
import signal
import sys

NAME, SERVERS, NODE_PID = sys.argv[1], sys.argv[2], int(sys.argv[3])
CODECS = [None, "gzip", "snappy", "lz4", "zstd"]
BATCH = 100
HALF = BATCH * len(CODECS)


def value_of(number: int) -> bytes:
    return b"%0200d" % number  # worth compressing


class Confluent:
    def __init__(self, protocol: str) -> None:
        import confluent_kafka.admin

        self.lib, self.version = confluent_kafka, confluent_kafka.__version__
        self.config = {"bootstrap.servers": SERVERS, "log_level": 2}
        self.admin = confluent_kafka.admin.AdminClient(self.config)
        self.admin.create_topics([confluent_kafka.admin.NewTopic(NAME, 3, 3)])[NAME].result()
        group = {"group.id": NAME, "group.protocol": protocol, "auto.offset.reset": "earliest"}
        self.consumer = confluent_kafka.Consumer(self.config | group)
        self.consumer.subscribe([NAME])

    def produce(self, codec: str | None, numbers: range) -> None:
        producer = self.lib.Producer(self.config | {"compression.type": codec or "none", "enable.idempotence": True})
        for number in numbers:
            producer.produce(NAME, value_of(number), partition=number % 3)
        assert producer.flush(60) == 0

    def poll(self) -> list[bytes]:
        return [record.value() for record in self.consumer.consume(BATCH, 0.2) if not record.error()]

    def finish(self) -> None:
        admin, lib = self.admin, self.lib
        assert len(admin.describe_consumer_groups([NAME])[NAME].result().members) == 1
        self.consumer.close()  # commits
        offsets = admin.list_consumer_group_offsets([lib.ConsumerGroupTopicPartitions(NAME)])[NAME].result()
        assert sum(entry.offset for entry in offsets.topic_partitions) == 2 * HALF
        assert NAME in [group.group_id for group in admin.list_consumer_groups().result().valid]
        topic = lib.admin.ConfigResource("topic", NAME)
        assert admin.describe_configs([topic])[topic].result()["cleanup.policy"].value == "delete"
        admin.delete_consumer_groups([NAME])[NAME].result()
        admin.delete_topics([NAME])[NAME].result()


class KafkaPython:
    def __init__(self) -> None:
        import kafka

        self.lib, self.version = kafka, kafka.__version__
        admin = kafka.KafkaAdminClient(bootstrap_servers=SERVERS)
        admin.create_topics({NAME: {"num_partitions": 3, "replication_factor": 3}})
        admin.close()
        self.consumer = kafka.KafkaConsumer(
            NAME, bootstrap_servers=SERVERS, group_id=NAME, auto_offset_reset="earliest"
        )

    def produce(self, codec: str | None, numbers: range) -> None:
        producer = self.lib.KafkaProducer(bootstrap_servers=SERVERS, compression_type=codec, linger_ms=20)
        for future in [producer.send(NAME, value_of(number), partition=number % 3) for number in numbers]:
            future.get(60)
        producer.close()

    def poll(self) -> list[bytes]:
        return [record.value for records in self.consumer.poll(200).values() for record in records]

    def finish(self) -> None:
        self.consumer.commit()
        assert sum(self.consumer.committed(partition) for partition in self.consumer.assignment()) == 2 * HALF
        self.consumer.close()
        admin = self.lib.KafkaAdminClient(bootstrap_servers=SERVERS)  # an older one would ask the killed node
        assert NAME in str(admin.list_groups())
        assert "Empty" in str(admin.describe_groups([NAME]))
        admin.delete_topics([NAME])


class Aiokafka:
    def __init__(self) -> None:
        import aiokafka.admin

        self.lib, self.version = aiokafka, aiokafka.__version__
        self.run = asyncio.new_event_loop().run_until_complete
        self.run(self.start())

    async def start(self) -> None:
        admin = self.lib.admin.AIOKafkaAdminClient(bootstrap_servers=SERVERS)
        await admin.start()
        await admin.create_topics([self.lib.admin.NewTopic(NAME, 3, 3)])
        await admin.close()
        self.consumer = self.lib.AIOKafkaConsumer(
            NAME, bootstrap_servers=SERVERS, group_id=NAME, auto_offset_reset="earliest"
        )
        await self.consumer.start()

    async def send(self, codec: str | None, numbers: range) -> None:
        options = {"compression_type": codec, "enable_idempotence": True, "linger_ms": 20}
        async with self.lib.AIOKafkaProducer(bootstrap_servers=SERVERS, **options) as producer:
            await asyncio.gather(*[await producer.send(NAME, value_of(n), partition=n % 3) for n in numbers])

    async def stop(self) -> None:
        await self.consumer.commit()
        # After it has left the group, stop() cancels its fetches. One that is backing off from the killed node lets
        # the CancelledError escape.
        with contextlib.suppress(asyncio.CancelledError):
            await self.consumer.stop()
        admin = self.lib.admin.AIOKafkaAdminClient(bootstrap_servers=SERVERS)
        await admin.start()
        assert sum(entry.offset for entry in (await admin.list_consumer_group_offsets(NAME)).values()) == 2 * HALF
        assert (NAME, "consumer") in [tuple(group[:2]) for group in await admin.list_consumer_groups()]
        await admin.delete_topics([NAME])
        await admin.close()

    def produce(self, codec: str | None, numbers: range) -> None:
        self.run(self.send(codec, numbers))

    def poll(self) -> list[bytes]:
        return [one.value for records in self.run(self.consumer.getmany(timeout_ms=200)).values() for one in records]

    def finish(self) -> None:
        self.run(self.stop())


client = {
    "confluent-kafka": lambda: Confluent("classic"),
    "confluent-kafka-848": lambda: Confluent("consumer"),
    "kafka-python": KafkaPython,
    "aiokafka": Aiokafka,
}[NAME]()
seen: set[int] = set()
for start in (0, HALF):
    if start > 0:
        os.kill(NODE_PID, signal.SIGKILL)
    for index, name in enumerate(CODECS):
        client.produce(name, range(start + index * BATCH, start + (index + 1) * BATCH))
    while len(seen) < start + HALF:
        seen.update(int(value) for value in client.poll())
assert seen == set(range(2 * HALF))
client.finish()
print(f"{NAME} {client.version}: {len(seen)} records")
