"""librdkafka, through confluent-kafka. Its consumer uses the classic group protocol."""

import logging
from collections.abc import Callable
from typing import Any

import confluent_kafka as kafka  # type: ignore
from client_api import PROPERTIES, ClientError, FinalError, Message, OnDelivery, OnEpochBump, OnRebalance, Partition

SETTINGS = {
    "socket.timeout.ms": 10000,
    "socket.connection.setup.timeout.ms": 3000,
    "reconnect.backoff.max.ms": 1000,
    "topic.metadata.refresh.interval.ms": 2000,
    "metadata.max.age.ms": 900000,
} | PROPERTIES
FINAL_NAMES = ("AUTHENTICATION", "AUTHENTICATION_FAILED", "AUTHORIZATION_FAILED", "UNKNOWN_TOPIC_OR_PART")


def watch_log(on_epoch_bump: OnEpochBump) -> logging.Logger:
    """librdkafka reports an epoch bump only in its debug log."""

    def watch(record: logging.LogRecord) -> bool:
        if " epoch bump for " in (text := record.getMessage()):
            on_epoch_bump(text.partition("in-flight requests: ")[2])
        return True

    logging.basicConfig(level=logging.DEBUG, format="%(asctime)s %(message)s")
    logger = logging.getLogger("librdkafka")
    logger.addFilter(watch)
    return logger


class Producer:
    def __init__(
        self, bootstrap: str, name: str, topic: str, on_delivery: OnDelivery, on_epoch_bump: OnEpochBump
    ) -> None:
        # The backlog of an outage must not become one batch that is larger than the topic's small segments.
        own: dict[str, object] = {
            "enable.idempotence": True,
            "request.timeout.ms": 5000,
            "linger.ms": 5,
            "batch.size": 16384,
        }
        own |= {"bootstrap.servers": bootstrap, "client.id": name, "debug": "eos", "logger": watch_log(on_epoch_bump)}
        self._producer = kafka.Producer(SETTINGS | own)
        self._topic, self._on_delivery = topic, on_delivery

    def send(self, sequence: int, record: str, partition: int, key: bytes | None, value: bytes | None) -> None:
        def delivered(error: Any, message: Any) -> None:
            self._on_delivery(sequence, message.offset(), None if error is None else error.str())

        try:
            self._producer.produce(self._topic, value, key, partition, on_delivery=delivered, headers={"id": record})
        except kafka.KafkaException as error:
            raise FinalError(str(error)) from None
        except BufferError as error:
            raise ClientError(str(error)) from None

    def poll(self, seconds: float) -> None:
        self._producer.poll(seconds + 0.001)  # It rounds down to milliseconds.

    def pending(self) -> int:
        return len(self._producer)


class Consumer:
    def __init__(self, bootstrap: str, name: str, group: str, topics: list[str], on_rebalance: OnRebalance) -> None:
        own = {
            "group.id": group,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "check.crcs": True,
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 500,
        }
        self._consumer = kafka.Consumer(SETTINGS | own | {"bootstrap.servers": bootstrap, "client.id": name})
        self._consumer.subscribe(
            topics,
            on_assign=lambda _, rows: on_rebalance([(row.topic, row.partition) for row in rows], True),
            on_revoke=lambda _, rows: on_rebalance([(row.topic, row.partition) for row in rows], False),
        )

    def poll(self, seconds: float) -> Message | None:
        message = self._consumer.poll(seconds)
        if message is None:
            return None
        if error := message.error():
            if error.code() == kafka.KafkaError.NOT_COORDINATOR:
                self._fetch_offsets_again()
            raise (FinalError if error.fatal() or error.name().endswith(FINAL_NAMES) else ClientError)(error.str())
        record = dict(message.headers() or []).get("id", b"").decode(errors="replace")
        return Message(message.topic(), message.partition(), message.offset(), record, message.key(), message.value())

    def _fetch_offsets_again(self) -> None:
        """If the coordinator moves right after a rebalance, librdkafka reports that and never starts to fetch."""
        if all(row.offset < 0 for row in self._consumer.position(self._consumer.assignment())):
            self._consumer.assign(self._consumer.assignment())

    def commit(self, offsets: dict[Partition, int], commit_id: str) -> None:
        rows = [kafka.TopicPartition(*partition, offset) for partition, offset in offsets.items()]
        checked(lambda: self._consumer.commit(offsets=rows, asynchronous=False))

    def committed(self, partitions: list[Partition]) -> dict[Partition, tuple[int, str | None]]:
        rows = checked(
            lambda: self._consumer.committed([kafka.TopicPartition(*each) for each in partitions], timeout=2)
        )
        return {(row.topic, row.partition): (max(row.offset, -1), None) for row in rows}


def checked(call: Callable[[], list[Any]]) -> list[Any]:
    try:
        rows = call()
    except kafka.KafkaException as error:
        raise ClientError(error.args[0].str()) from None
    for row in rows:
        if row.error:
            raise ClientError(row.error.str())
    return rows
