"""Copies a topic exactly once with librdkafka, which speaks Kafka's first transaction protocol, and aborts at random.

copier_kafka.py BOOTSTRAP INPUT OUTPUT NAME PARTITIONS RECORDS ABORT_PERCENT SEED. NAME is the group and the
transactional id. SIGTERM ends it.
"""

import random
import signal
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial

import confluent_kafka as kafka  # type: ignore
from client_api import ClientError
from client_kafka import SETTINGS, checked

ROUND_S = 0.1
CALL_S = 5


class Copier:
    def __init__(self, bootstrap: str, source: str, target: str, name: str, *numbers: str) -> None:
        self.source, self.target, self.name = source, target, name
        self.partitions, self.records_max, self.abort_percent, seed = map(int, numbers)
        self.rng = random.Random(seed)
        self.settings = SETTINGS | {"bootstrap.servers": bootstrap, "client.id": name}
        own = {"group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100}
        self.consumer = kafka.Consumer(self.settings | own | {"isolation.level": "read_committed"})
        self.is_stopping = False
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "is_stopping", True))

    def run(self) -> None:
        while not self.is_stopping:
            try:
                self.copy()
            except kafka.KafkaException as error:  # For librdkafka, a transaction that timed out is fatal.
                print(f"{time.monotonic():.3f} starting a new producer after: {error}", flush=True)

    def copy(self) -> None:
        own = {"transactional.id": self.name, "transaction.timeout.ms": 10000, "request.timeout.ms": 5000}
        producer = kafka.Producer(self.settings | own | {"socket.timeout.ms": 5000})
        repeat(lambda: producer.init_transactions(CALL_S))
        self.rewind()
        while not self.is_stopping:
            messages = [each for each in self.consumer.consume(self.records_max, ROUND_S) if not each.error()]
            if not messages:
                continue
            producer.begin_transaction()
            for each in messages:
                producer.produce(self.target, each.value(), each.key(), each.partition(), headers=each.headers())
            ends = {each.partition(): each.offset() + 1 for each in messages}
            offsets = [kafka.TopicPartition(self.source, *end) for end in ends.items()]
            group = self.consumer.consumer_group_metadata()
            repeat(partial(unless_hung, partial(producer.send_offsets_to_transaction, offsets, group, CALL_S)))
            if self.rng.randrange(100) < self.abort_percent:
                producer.flush(CALL_S)  # so that there is something to undo
                repeat(lambda: producer.abort_transaction(CALL_S))
                self.rewind()
            else:
                repeat(lambda: producer.commit_transaction(CALL_S))

    def rewind(self) -> None:
        """Only the cluster's offsets say where to continue, so a wrong one shows in the output.

        `assign` could fetch them itself, but librdkafka 2.0 then waits for ever after a NOT_COORDINATOR.
        """
        partitions = [kafka.TopicPartition(self.source, number) for number in range(self.partitions)]
        while True:
            try:
                rows = checked(lambda: self.consumer.committed(partitions, timeout=CALL_S))
                break
            except ClientError as error:
                print(f"{time.monotonic():.3f} reading the offsets again after: {error}", flush=True)
                time.sleep(ROUND_S)
        self.consumer.assign([kafka.TopicPartition(row.topic, row.partition, max(row.offset, 0)) for row in rows])


def unless_hung(call: Callable[[], None]) -> None:
    """Raises an error that is not retriable, and abandons the call, if it takes three times its timeout.

    librdkafka 2.16 can wait for ever in send_offsets_to_transaction, without sending a request, once the group's
    coordinator was missing from a Metadata response: https://github.com/confluentinc/librdkafka/issues/5511
    """
    outcome: Future[None] = Future()

    def run() -> None:
        try:
            outcome.set_result(call())
        except kafka.KafkaException as error:
            outcome.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    try:
        outcome.result(3 * CALL_S)
    except TimeoutError:
        raise kafka.KafkaException(kafka.KafkaError(kafka.KafkaError._TIMED_OUT, "the call hangs")) from None


def repeat(call: Callable[[], None]) -> None:
    while True:
        try:
            return call()
        except kafka.KafkaException as error:
            if not error.args[0].retriable():
                raise
            print(f"{time.monotonic():.3f} trying again after: {error}", flush=True)


if __name__ == "__main__":
    Copier(*sys.argv[1:]).run()
