"""Clients that write or commit one request after another, each in a thread, and note when a request succeeds."""

import contextlib
import importlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import confluent_kafka as kafka  # type: ignore

TOPIC = "faults"
PAUSE_S = 0.02
# The same for both products. With the defaults, librdkafka waits 30 s or more for a node that does not respond.
IMPATIENT = {
    "socket.timeout.ms": 1500,
    "socket.connection.setup.timeout.ms": 1000,
    "api.version.request.timeout.ms": 1000,
    "topic.metadata.refresh.interval.ms": 250,
    "metadata.max.age.ms": 900000,
    "reconnect.backoff.max.ms": 500,
    "retry.backoff.ms": 50,
}
# Of three partitions of __consumer_offsets, each has one of these groups.
GROUPS = ("a", "b", "c")

Attempt = Callable[[], bool]
_writes_large = threading.Event()


@contextlib.contextmanager
def large_records() -> Iterator[None]:
    """Within the block, a record needs more than one packet."""
    _writes_large.set()
    yield
    _writes_large.clear()


def value() -> bytes:
    return b"x" * (3000 if _writes_large.is_set() else 100)


class Probe:
    """The thread ends with the process."""

    def __init__(self, attempt: Attempt) -> None:
        self._successes: list[float] = []
        threading.Thread(target=self._run, args=(attempt,), daemon=True).start()

    def _run(self, attempt: Attempt) -> None:
        while True:
            if attempt():
                self._successes.append(time.monotonic())
            time.sleep(PAUSE_S)

    def works_since(self, moment: float) -> bool:
        return bool(self._successes) and self._successes[-1] > moment

    def longest_gap(self, start: float, end: float) -> tuple[float, bool]:
        """In seconds, and whether that gap lasted until `end`."""
        moments = [start, *(moment for moment in self._successes if start < moment < end), end]
        return max((later - earlier, later == end) for earlier, later in itertools.pairwise(moments))


def kafka_settings(bootstrap: str, settings: dict[str, int]) -> dict[str, object]:
    return {"bootstrap.servers": bootstrap, "socket.nagle.disable": True, "log_level": 0, **settings}


def kafka_writer(bootstrap: str, partition: int, settings: dict[str, int]) -> Attempt:
    producer = kafka.Producer(kafka_settings(bootstrap, settings) | {"acks": "all", "linger.ms": 0})

    def attempt() -> bool:
        errors: list[Any] = []
        producer.produce(TOPIC, value(), partition=partition, on_delivery=lambda error, _: errors.append(error))
        while not errors:
            producer.poll(1)
        return errors[0] is None

    return attempt


def kafka_committer(bootstrap: str, group: str) -> Attempt:
    own = {"group.id": group, "enable.auto.commit": False, "coordinator.query.interval.ms": 250}
    consumer = kafka.Consumer(kafka_settings(bootstrap, IMPATIENT) | own)

    def attempt() -> bool:
        try:
            return consumer.commit(offsets=[kafka.TopicPartition(TOPIC, 0, 1)], asynchronous=False)[0].error is None
        except kafka.KafkaException:
            return False

    return attempt


def native_writer(bootstrap: str, partition: int) -> Attempt:
    """STELE_LIBRARY must name libstele."""
    errors: list[str | None] = []
    native = importlib.import_module("client_native")
    producer = native.Producer(bootstrap, "bench", TOPIC, lambda _, __, error: errors.append(error), None)

    def attempt() -> bool:
        producer.send(0, "", partition, None, value())
        while not errors:
            producer.poll(1)
        return errors.pop() is None

    return attempt


def start_probes(bootstrap: str, has_native: bool) -> dict[str, list[Probe]]:
    """By the title of their column. Each has one probe for each node."""
    attempts = {
        "Writes": [kafka_writer(bootstrap, partition, IMPATIENT) for partition in range(3)],
        "Commits": [kafka_committer(bootstrap, group) for group in GROUPS],
        "Writes, default client": [kafka_writer(bootstrap, partition, {}) for partition in range(3)],
    }
    if has_native:
        attempts["Writes, libstele"] = [native_writer(bootstrap, partition) for partition in range(3)]
    return {title: [Probe(attempt) for attempt in each] for title, each in attempts.items()}
