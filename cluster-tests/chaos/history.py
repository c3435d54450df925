"""The events of a run, stored as one JSON object a line.

Times are seconds of the machine's monotonic clock, which all processes share. A record's id is "PRODUCER:SEQUENCE".
"""

import json
import os
import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path


@dataclass(slots=True)
class Run:
    time: float
    wall_time: float  # the same moment in seconds since 1970
    seed: int
    arguments: str
    faults: list[str]  # those that were selected


@dataclass(slots=True)
class Topic:
    name: str
    is_compacted: bool


@dataclass(slots=True)
class Send:
    """Written before the record is given to the client library. Without an Ack, the record may or may not be stored."""

    time: float
    record: str
    topic: str
    partition: int
    key: str | None
    crc: int | None  # of the value; None for a tombstone


@dataclass(slots=True)
class Ack:
    time: float
    record: str
    offset: int | None  # librdkafka has none if it infers the success from that of a later batch


@dataclass(slots=True)
class EpochBump:
    """librdkafka sends its unacknowledged records again with new sequence numbers. No broker can deduplicate those."""

    time: float
    producer: str
    reason: str


@dataclass(slots=True)
class Stored:
    """A record of the log as it is read after the run."""

    record: str
    topic: str
    partition: int
    offset: int
    key: str | None
    crc: int | None


@dataclass(slots=True)
class ReadToEnd:
    """The Stored events have all of this topic. Without this event, nothing can be called lost."""

    topic: str


@dataclass(slots=True)
class Copy:
    """An exactly-once copier wrote `topic`. Its Copied events are all that a read_committed consumer gets."""

    topic: str
    source: str
    is_drained: bool  # It had committed the end of the source. Otherwise its output may end early.
    aborted_records: int


@dataclass(slots=True)
class Copied:
    record: str
    topic: str
    partition: int
    offset: int
    key: str | None
    crc: int | None


@dataclass(slots=True)
class Read:
    """A record that a group's member received during the run."""

    time: float
    client: str
    group: str
    record: str
    topic: str
    partition: int
    offset: int
    key: str | None
    crc: int | None


@dataclass(slots=True)
class Assign:
    """The member continues at the group's committed offset."""

    time: float
    client: str
    topic: str
    partition: int


@dataclass(slots=True)
class Commit:
    """Written before the request. Without a CommitAck, it may take effect at any later time, or never."""

    time: float
    id: str
    group: str
    topic: str
    partition: int
    offset: int


@dataclass(slots=True)
class CommitAck:
    """Acknowledges every Commit with this id."""

    time: float
    id: str


@dataclass(slots=True)
class Committed:
    """A committed offset that a client requested at `start` and received at `time`."""

    start: float
    time: float
    group: str
    topic: str
    partition: int
    offset: int  # -1: none
    id: str | None  # of the commit, if the client library can store it as metadata


@dataclass(slots=True)
class Job:
    """A worker of the share group had a record from `start` to `time`, and then acknowledged it.

    Without a JobAck, it may have lost the lock before, and the acknowledgement may or may not have taken effect.
    """

    start: float
    time: float
    id: str
    verdict: str  # "accept", "release" or "reject"
    record: str
    topic: str
    partition: int
    offset: int
    key: str | None
    crc: int | None


@dataclass(slots=True)
class JobAck:
    time: float
    id: str


@dataclass(slots=True)
class Letter:
    """The dead letter topic names this record after the run."""

    topic: str
    partition: int
    offset: int


@dataclass(slots=True)
class ShareEnd:
    """The share group had no backlog in the end, and the Letter events are all of its dead letters."""


@dataclass(slots=True)
class Replica:
    """What a node's files hold after the run. For a compacted topic, only the latest value of each key counts."""

    node: int
    topic: str
    partition: int
    records: int
    digest: str


@dataclass(slots=True)
class Injection:
    """A fault was active from `time` to `healed`. At `recovered`, the cluster was healthy and every client worked."""

    time: float
    healed: float
    recovered: float | None
    fault: str
    target: str
    outcome: str  # "injected", "no effect" or "skipped"
    detail: str


@dataclass(slots=True)
class Note:
    """An error that a client reported, or an exit that a fault allows. It is no anomaly."""

    time: float
    source: str
    text: str


@dataclass(slots=True)
class Problem:
    """An anomaly that the harness or a client saw itself, such as a crash."""

    time: float
    kind: str
    text: str


Event = (
    Run
    | Topic
    | Send
    | Ack
    | EpochBump
    | Stored
    | ReadToEnd
    | Copy
    | Copied
    | Read
    | Assign
    | Commit
    | CommitAck
    | Committed
    | Job
    | JobAck
    | Letter
    | ShareEnd
    | Replica
    | Injection
    | Note
    | Problem
)
EVENT_TYPES = {kind.__name__: kind for kind in Event.__args__}


def crc(value: bytes | None) -> int | None:
    return None if value is None else zlib.crc32(value)


def encode(events: Iterable[Event]) -> bytes:
    rows = (
        {"type": type(event).__name__} | {name: getattr(event, name) for name in event.__slots__} for event in events
    )
    return "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows).encode()


class Writer:
    """Collects a client's events until `flush`. A client flushes before any action that others can observe."""

    def __init__(self, path: Path) -> None:
        self._file = path.open("ab")
        self._events: list[Event] = []

    def add(self, event: Event) -> None:
        self._events.append(event)

    def flush(self) -> None:
        if self._events:
            self._file.write(encode(self._events))
            self._file.flush()
            self._events.clear()


class Reader:
    """Follows a file that grows."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._position = 0

    def read(self) -> list[Event]:
        """Returns the new events that were complete when the call began, so a faster writer cannot prolong it."""
        events = []
        with self._path.open("rb") as file:
            end = file.seek(0, os.SEEK_END)
            file.seek(self._position)
            for line in file:
                if self._position + len(line) > end or not line.endswith(b"\n"):
                    break
                self._position += len(line)
                fields = json.loads(line)
                events.append(EVENT_TYPES[fields.pop("type")](**fields))
        return events
