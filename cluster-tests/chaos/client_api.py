"""What client.py needs from a client library. client_native.py and client_kafka.py implement it."""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

PROPERTIES: dict[str, object] = json.loads(os.environ.get("CLIENT_PROPERTIES", "{}"))  # for security

Partition = tuple[str, int]
Place = tuple[str, int, int]  # topic, partition, offset
OnConfirm = Callable[[Place], None]
OnDelivery = Callable[[int, int | None, str | None], None]  # sequence, offset, error
OnEpochBump = Callable[[str], None]  # the reason
OnRebalance = Callable[[list[Partition], bool], None]  # True: assigned; False: revoked or lost


class ClientError(Exception):
    """An error that the library reported. The operation may or may not have taken effect."""


class FinalError(ClientError):
    """The library does not retry, and an application could not go on either. No fault may cause one."""


@dataclass
class Message:
    topic: str
    partition: int
    offset: int
    record: str  # from the header "id"
    key: bytes | None
    value: bytes | None


class Producer(Protocol):
    """Idempotent, with acks=all. It calls OnDelivery and OnEpochBump from `poll`."""

    def send(self, sequence: int, record: str, partition: int, key: bytes | None, value: bytes | None) -> None: ...
    def poll(self, seconds: float) -> None: ...
    def pending(self) -> int: ...


class Consumer(Protocol):
    """It calls OnRebalance from `poll`, and commits only when told to."""

    def poll(self, seconds: float) -> Message | None: ...
    def commit(self, offsets: dict[Partition, int], commit_id: str) -> None: ...
    def committed(self, partitions: list[Partition]) -> dict[Partition, tuple[int, str | None]]: ...


class Worker(Protocol):
    """A member of a share group. Debian's librdkafka has none.

    `commit` returns or raises when every acknowledgement has ended. OnConfirm has then been called for each success.
    """

    def poll(self, seconds: float) -> Message | None: ...
    def acknowledge(self, place: Place, verdict: str) -> None: ...
    def commit(self) -> None: ...
