"""The steps of test_transactional_clients.sh: python_transactions.py CLIENT SERVERS"""

import asyncio
import sys

NAME, SERVERS = sys.argv[1], sys.argv[2]


class Confluent:
    def __init__(self) -> None:
        import confluent_kafka

        self.lib = confluent_kafka
        self.producer = self.lib.Producer({"bootstrap.servers": SERVERS, "transactional.id": NAME})
        self.producer.init_transactions()
        self.commit, self.abort = self.producer.commit_transaction, self.producer.abort_transaction

    def write(self, value: bytes, offset: int | None) -> None:
        self.producer.begin_transaction()
        for partition in range(3):
            self.producer.produce(NAME, value, partition=partition)
        assert self.producer.flush(120) == 0
        if offset is not None:
            group = self.lib.Consumer({"group.id": NAME}).consumer_group_metadata()
            self.producer.send_offsets_to_transaction([self.lib.TopicPartition(NAME, 0, offset)], group)

    def is_fencing(self, error: Exception) -> bool:
        return error.args[0].code() == self.lib.KafkaError._FENCED


class KafkaPython:
    def __init__(self) -> None:
        import kafka

        self.lib = kafka
        self.producer = kafka.KafkaProducer(bootstrap_servers=SERVERS, transactional_id=NAME)
        self.producer.init_transactions()
        self.commit, self.abort = self.producer.commit_transaction, self.producer.abort_transaction

    def write(self, value: bytes, offset: int | None) -> None:
        self.producer.begin_transaction()
        for future in [self.producer.send(NAME, value, partition=partition) for partition in range(3)]:
            future.get(120)
        if offset is not None:
            offsets = {self.lib.TopicPartition(NAME, 0): self.lib.OffsetAndMetadata(offset, "", -1)}
            self.producer.send_offsets_to_transaction(offsets, NAME)

    def is_fencing(self, error: Exception) -> bool:
        return isinstance(error, self.lib.errors.ProducerFencedError)


class Aiokafka:
    run = asyncio.new_event_loop().run_until_complete

    def __init__(self) -> None:
        import aiokafka

        self.lib = aiokafka
        self.run(self.start())

    async def start(self) -> None:
        self.producer = self.lib.AIOKafkaProducer(bootstrap_servers=SERVERS, transactional_id=NAME)
        await self.producer.start()

    def write(self, value: bytes, offset: int | None) -> None:
        self.run(self.producer.begin_transaction())
        for partition in range(3):
            self.run(self.producer.send_and_wait(NAME, value, partition=partition))
        if offset is not None:
            self.run(self.producer.send_offsets_to_transaction({self.lib.TopicPartition(NAME, 0): offset}, NAME))

    def commit(self) -> None:
        self.run(self.producer.commit_transaction())

    def abort(self) -> None:
        self.run(self.producer.abort_transaction())

    def is_fencing(self, error: Exception) -> bool:
        return isinstance(error, self.lib.errors.ProducerFenced)


Client = {"confluent-kafka": Confluent, "kafka-python": KafkaPython, "aiokafka": Aiokafka}[NAME]
first = Client()
first.write(b"first", 2)
first.commit()
first.write(b"aborted", 4)
first.abort()
first.write(b"fenced", 6)
second = Client()
try:
    first.commit()
except Exception as error:
    if not first.is_fencing(error):
        raise
else:
    sys.exit("the fenced producer committed")
second.write(b"second", None)
second.commit()
while value := input():
    second.write(value.encode(), None)
    print(value, flush=True)
    input()
    second.commit()
    print("committed", flush=True)
